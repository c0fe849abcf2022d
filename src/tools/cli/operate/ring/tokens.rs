//! `dynamo ring --token`: a ring with given tokens, from a textbook exercise or from Cassandra.

use super::{NamedRing, RingArgs};
use anyhow::{Context as _, Result, ensure};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Member, Position, Ring};
use std::net::IpAddr;

/// Maps the user's positions to positions on the real 128-bit ring.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scale {
    /// A ring with this many positions, numbered from 0. A token's range ends just before the
    /// token.
    Sized(u128),
    /// A ring with the signed 64-bit positions of Cassandra's `Murmur3Partitioner`. A token's range
    /// ends at the token, and includes it.
    Signed,
}

impl Scale {
    pub(super) fn of(args: &RingArgs) -> Scale {
        let lists = args.given.iter().chain(&args.join).filter_map(|it| it.split_once('='));
        let is_signed = lists.flat_map(|(_, list)| list.split(',')).any(|it| it.starts_with('-'));
        match args.size {
            None if is_signed => Scale::Signed,
            size => Scale::Sized(size.unwrap_or(100)),
        }
    }

    /// Returns the lowest and the highest position of the user's ring.
    fn bounds(self) -> (i128, i128) {
        match self {
            Scale::Sized(size) => (0, (size - 1) as i128),
            Scale::Signed => (i64::MIN.into(), i64::MAX.into()),
        }
    }

    /// Scales a position of the user's ring, given as `steps` from its lowest position, to the real
    /// 128-bit ring. The result is `steps * 2^128 / size`, rounded up. It uses long division,
    /// because the product does not fit in 128 bits.
    fn stretched(self, steps: u128) -> u128 {
        let (first, last) = self.bounds();
        let size = last.abs_diff(first) + 1;
        let divide =
            |(quotient, rest): (u128, u128), _| (2 * quotient + 2 * rest / size, 2 * rest % size);
        let (quotient, rest) = (0..u128::BITS).fold((0, steps), divide);
        quotient + u128::from(rest > 0)
    }

    pub(super) fn position(self, number: i128) -> Result<Position> {
        let (first, last) = self.bounds();
        let remedy = match self {
            Scale::Signed => "use signed numbers of 64 bits",
            _ if number < 0 => "for Cassandra's ring, give a negative token and no --size",
            _ => "raise --size",
        };
        ensure!(
            (first..=last).contains(&number),
            "the ring has the positions {first} to {last}, not {number}; {remedy}"
        );
        Ok(Position(self.stretched(number.abs_diff(first))))
    }

    /// Converts the user's token `number` to a token of the real ring. On the real ring a range
    /// excludes its token, but on Cassandra's it includes it. So a signed token is placed one
    /// position later.
    fn token(self, number: i128) -> Result<Position> {
        Ok(Position(self.position(number)?.0 + u128::from(self == Scale::Signed)))
    }

    pub(super) fn number(self, position: Position) -> i128 {
        let (first, last) = self.bounds();
        let fits =
            |steps: &u128| *steps <= last.abs_diff(first) && self.stretched(*steps) <= position.0;
        let add_bit = |steps: u128, bit: u32| Some(steps | 1 << bit).filter(fits).unwrap_or(steps);
        (0..u128::BITS).rev().fold(0, add_bit) as i128 + first
    }
}

/// Parses `--size`. The limit is 2^127, the size of the ring of Cassandra's `RandomPartitioner`.
pub(super) fn size(text: &str) -> Result<u128, String> {
    const MOST: u128 = 1 << 127;
    let size = text.parse().ok().filter(|size| (2..=MOST).contains(size));
    size.ok_or_else(|| format!("write a number from 2 to 2^127, which is {MOST}"))
}

/// Whether `name` looks like `NAME:WEIGHT[:ZONE]`, the syntax of `--node`, which `--token` does not
/// accept. A network address such as `10.0.0.1:7000` also contains a colon, but is a valid name.
fn has_weight_or_zone(name: &str) -> bool {
    let is_port = |text: &str| text.len() > 3 && text.parse::<u16>().is_ok();
    let is_address = name.starts_with('[') || name.parse::<IpAddr>().is_ok();
    !is_address && name.split_once(':').is_some_and(|(_, rest)| !is_port(rest))
}

/// Builds a ring from the tokens given with `--token`, plus those of `joiner` if there is one.
pub(super) fn ring(args: &RingArgs, joiner: Option<&str>) -> Result<NamedRing> {
    let scale = Scale::of(args);
    ensure!(
        scale != Scale::Signed || args.keys.is_empty(),
        "--key hashes with MD5, but negative tokens come from Murmur3; give the result of Cassandra's token(KEY) to --position"
    );
    let (mut members, mut tokens) = (Vec::<Member>::new(), Vec::new());
    for (id, given) in (0..).map(NodeId).zip(args.given.iter().map(String::as_str).chain(joiner)) {
        let form = || format!("{given:?} is not a node with tokens; write it as A=10 or A=10,60");
        let parts = given.split_once('=').filter(|(name, _)| !name.is_empty());
        let (name, numbers) = parts.with_context(form)?;
        ensure!(
            !has_weight_or_zone(name),
            "--token takes no weight and no zone, but {name:?} has one; write NAME=POSITION, or use --node NAME:WEIGHT:ZONE for a ring with zones"
        );
        let is_new = members.iter().all(|member| member.name != name);
        ensure!(is_new, "{name} is named twice; give all its tokens at once, as in {name}=10,60");
        let mut weight = 0;
        for number in numbers.split(',') {
            let position = scale.token(number.parse().ok().with_context(form)?)?;
            let is_free = tokens.iter().all(|(taken, _)| *taken != position);
            ensure!(is_free, "two tokens are at {number}; move one of them");
            tokens.push((position, id));
            weight += 1;
        }
        members.push(Member { id, name: name.into(), weight, zone: None, address: String::new() });
    }
    let ring = Ring::from_tokens(args.n, &tokens).context("these options give no ring")?;
    Ok(NamedRing { ring, members, scale: Some(scale) })
}
