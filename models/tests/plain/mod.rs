//! A short notation for the table `[cluster]`.

use dynamo_models::scenario::Scenario;

/// Expands a text such as `nodes=3 n=3 r=2 w=2`. The defaults are strict quorums and no
/// anti-entropy.
pub(crate) fn cluster(settings: &str) -> String {
    let mut lines = settings.replace(' ', "\n");
    for (key, value) in
        [("quorum", "\"strict\""), ("anti-entropy", "\"off\""), ("partitions", "64")]
    {
        if !settings.contains(key) {
            lines += &format!("\n{key}={value}");
        }
    }
    lines
}

/// Builds a scenario from a short notation. `cluster` has the settings, as for the function above.
/// Each of the `scripts` has one client's steps, separated by `|`. `rest` is further TOML.
pub(crate) fn scenario(cluster: &str, scripts: &[&str], rest: &str) -> Scenario {
    let mut text =
        format!("format=1\ntitle=\"t\"\n{rest}\n[cluster]\n{}\n", self::cluster(cluster));
    for script in scripts {
        let steps: Vec<String> = script.split('|').map(|step| format!("{step:?}")).collect();
        text += &format!("[[client]]\nsteps=[{}]\n", steps.join(","));
    }
    Scenario::parse(&text, "test.toml").unwrap_or_else(|error| panic!("{error}\n{text}"))
}
