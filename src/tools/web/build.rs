//! Finds the folder of the scenarios that the web page embeds. The folder is in the package
//! `dynamo-models`, whose location depends on Cargo.

fn main() {
    let models = std::env::var("DEP_DYNAMO_MODELS_FOLDER").expect("dynamo-models announces it");
    println!("cargo::rerun-if-changed={models}/scenarios");
    println!("cargo::rerun-if-changed={models}/museum");
    println!("cargo::rustc-env=DYNAMO_MODELS={models}");
}
