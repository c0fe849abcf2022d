//! A short notation for the table `[cluster]`.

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
