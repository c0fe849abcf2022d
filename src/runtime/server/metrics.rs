//! Records the latencies of a node's answers, and formats all its metrics for Prometheus.

use crate::storage::Usage;
use dynamo_protocol::message::Answer;
use dynamo_transport::counters::Counters;
use std::fmt::{Display, Write as _};
use std::time::Duration;

/// The upper bounds of the buckets of the latency histograms, in microseconds.
const BOUNDS_US: [u64; 14] = [
    100, 250, 500, 1_000, 2_500, 5_000, 10_000, 25_000, 50_000, 100_000, 250_000, 500_000,
    1_000_000, 2_500_000,
];

const OPERATIONS: [&str; 2] = ["get", "put"];
const RESULTS: [&str; 3] = ["ok", "refused", "failed"];

/// Counts and latencies of the answered requests of one kind, get or put.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Requests {
    results: [u64; RESULTS.len()],
    buckets: [u64; BOUNDS_US.len() + 1],
    sum: Duration,
}

impl Requests {
    pub(crate) fn count(&mut self, answer: &Answer) {
        self.results[match answer {
            Answer::Stored { .. } | Answer::Found { .. } | Answer::NotFound { .. } => 0,
            Answer::Refused(_) => 1,
            Answer::QuorumUnavailable { .. } | Answer::TimedOut | Answer::OtherSession { .. } => 2,
        }] += 1;
    }

    pub(crate) fn took(&mut self, latency: Duration) {
        let us = latency.as_micros() as u64;
        self.buckets[BOUNDS_US.partition_point(|bound| *bound < us)] += 1;
        self.sum += latency;
    }
}

/// A snapshot of a node's metrics.
#[derive(Clone, Debug)]
pub struct Metrics {
    /// Why the node is not ready; `None` if it is.
    pub unready: Option<&'static str>,
    /// Each gauge as `(name, help text, value)`.
    pub(crate) gauges: Vec<(&'static str, &'static str, f64)>,
    pub(crate) requests: [Requests; OPERATIONS.len()],
    pub(crate) counters: Counters,
}

impl Metrics {
    /// Adds the disk's metrics. The driver supplies them, because only the driver knows the size of
    /// the log and the free space.
    #[must_use]
    pub fn with_disk(mut self, usage: Usage, free_bytes: Option<u64>) -> Metrics {
        self.gauges.extend([
            ("keys", "Keys with a copy here, tombstones included.", usage.objects as f64),
            ("disk_bytes", "The length of the store's files.", usage.bytes as f64),
            ("disk_live_bytes", "The records that compaction keeps.", usage.live_bytes as f64),
        ]);
        let help = "Free on the file system of the data folder.";
        self.gauges.extend(free_bytes.map(|free| ("disk_free_bytes", help, free as f64)));
        self
    }

    pub fn text(&self) -> String {
        let mut out = Text::default();
        for (name, help, value) in &self.gauges {
            out.family(name, "gauge", help);
            out.sample("", value);
        }
        out.family("events_total", "counter", "The counters that docs/formats.md explains.");
        let mut counters = Counters::zeros();
        counters.add_all(&self.counters);
        for (event, count) in counters.iter() {
            out.sample(&format!("{{event=\"{event}\"}}"), &count);
        }
        let requests =
            || OPERATIONS.iter().map(|it| format!("operation=\"{it}\"")).zip(&self.requests);
        out.family("requests_total", "counter", "Answers to clients. A failed put may be applied.");
        for (label, requests) in requests() {
            for (result, count) in RESULTS.iter().zip(&requests.results) {
                out.sample(&format!("{{{label},result=\"{result}\"}}"), count);
            }
        }
        let help = "From reading a request to sending its answer, refusals left out.";
        out.family("request_duration_seconds", "histogram", help);
        for (label, requests) in requests() {
            let bounds = BOUNDS_US.iter().map(|us| (*us as f64 / 1e6).to_string());
            let mut count = 0;
            for (bound, more) in bounds.chain(["+Inf".into()]).zip(requests.buckets) {
                count += more;
                out.sample(&format!("_bucket{{{label},le=\"{bound}\"}}"), &count);
            }
            out.sample(&format!("_sum{{{label}}}"), &requests.sum.as_secs_f64());
            out.sample(&format!("_count{{{label}}}"), &count);
        }
        out.lines
    }
}

#[derive(Default)]
struct Text {
    lines: String,
    family: &'static str,
}

impl Text {
    fn family(&mut self, name: &'static str, kind: &str, help: &str) {
        self.family = name;
        let _ = writeln!(self.lines, "# HELP dynamo_{name} {help}\n# TYPE dynamo_{name} {kind}");
    }

    fn sample(&mut self, suffix: &str, value: &dyn Display) {
        let _ = writeln!(self.lines, "dynamo_{}{suffix} {value}", self.family);
    }
}
