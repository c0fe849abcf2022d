//! Finds the scenarios that the page embeds. They are in the package `dynamo-models`, wherever
//! Cargo has put it.

fn main() {
    let models = std::env::var("DEP_DYNAMO_MODELS_FOLDER").expect("dynamo-models announces it");
    println!("cargo::rerun-if-changed={models}/scenarios");
    println!("cargo::rerun-if-changed={models}/museum");
    println!("cargo::rustc-env=DYNAMO_MODELS={models}");
}
