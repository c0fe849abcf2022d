//! The core workloads of YCSB (Cooper and others, SoCC 2010), and how they choose keys.

use rand::RngExt as _;
use rand::rngs::SmallRng;
use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum BenchOperation {
    Read,
    Update,
    Insert,
    Scan,
    ReadModifyWrite,
}

impl BenchOperation {
    pub fn name(self) -> &'static str {
        ["read", "update", "insert", "scan", "read-modify-write"][self as usize]
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Workload {
    /// 50 % reads, 50 % updates
    A,
    /// 95 % reads, 5 % updates
    B,
    /// Reads only
    C,
    /// 95 % reads, mostly of new keys, 5 % inserts
    D,
    /// 95 % scans of up to 100 keys, 5 % inserts
    E,
    /// 50 % reads, 50 % read-modify-writes
    F,
    /// Inserts only
    Insert,
}

impl Workload {
    pub(super) fn draw(self, random: &mut SmallRng) -> BenchOperation {
        use BenchOperation::{Insert, Read, ReadModifyWrite, Scan, Update};
        let (share, usual, other) = match self {
            Workload::A => (0.5, Read, Update),
            Workload::B => (0.95, Read, Update),
            Workload::C => return Read,
            Workload::D => (0.95, Read, Insert),
            Workload::E => (0.95, Scan, Insert),
            Workload::F => (0.5, Read, ReadModifyWrite),
            Workload::Insert => return Insert,
        };
        if random.random_bool(share) { usual } else { other }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Distribution {
    Uniform,
    /// 80 % of the requests go to 20 % of the keys
    Hotspot,
    /// Zipf's law with exponent 0.99
    Zipfian,
}

/// Running sums of the keys' popularity weights, starting with the most popular key. A binary
/// search in these sums picks a random key.
pub(super) struct Ranks(Vec<f64>);

impl Ranks {
    pub(super) fn new(distribution: Distribution, keys: u64) -> Ranks {
        let mut sum = 0.0;
        let cumulate = |rank: u64| {
            sum += match distribution {
                Distribution::Hotspot if rank <= keys / 5 => 16.0,
                Distribution::Hotspot | Distribution::Uniform => 1.0,
                Distribution::Zipfian => (rank as f64).powf(-0.99),
            };
            sum
        };
        Ranks((1..=keys).map(cumulate).collect())
    }

    pub(super) fn draw(&self, random: &mut SmallRng) -> u64 {
        let drawn = random.random::<f64>() * self.0[self.0.len() - 1];
        self.0.partition_point(|sum| *sum < drawn) as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng as _;

    #[test]
    fn the_popular_fifth_of_the_keys_gets_its_share() {
        let random = &mut SmallRng::seed_from_u64(0);
        for (distribution, share) in [
            (Distribution::Uniform, 0.2),
            (Distribution::Hotspot, 0.8),
            (Distribution::Zipfian, 0.779),
        ] {
            let ranks = Ranks::new(distribution, 1000);
            let found = (0..20_000).filter(|_| ranks.draw(random) < 200).count() as f64 / 20_000.0;
            assert!((found - share).abs() < 0.01, "{distribution:?}: {found}");
        }
    }
}
