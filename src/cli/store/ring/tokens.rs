//! `dynamo ring --token`: a small ring with given tokens, as in a textbook exercise.

use super::{NamedRing, RingArgs};
use anyhow::{Context as _, Result, ensure};
use dynamo_protocol::ids::NodeId;
use dynamo_protocol::ring::{Member, Position, Ring};

/// Maps positions on a small example ring to positions on the real 128-bit ring. The field is the
/// number of positions on the small ring.
#[derive(Clone, Copy)]
pub(super) struct Scale(u64);

impl Scale {
    pub(super) fn of(args: &RingArgs) -> Scale {
        Scale(args.size.unwrap_or(100))
    }

    /// Returns the size of the real 128-bit ring divided by the size of the small example ring,
    /// rounded up.
    fn unit(self) -> u128 {
        u128::MAX / u128::from(self.0) + 1
    }

    pub(super) fn position(self, number: u64) -> Result<Position> {
        let last = self.0 - 1;
        ensure!(
            number <= last,
            "the ring has the positions 0 to {last}, not {number}; raise --size"
        );
        Ok(Position(u128::from(number) * self.unit()))
    }

    pub(super) fn number(self, position: Position) -> u128 {
        position.0 / self.unit()
    }
}

/// Builds a ring from the tokens given with `--token`, plus those of `joiner` if there is one.
pub(super) fn ring(args: &RingArgs, joiner: Option<&str>) -> Result<NamedRing> {
    let scale = Scale::of(args);
    let (mut members, mut tokens) = (Vec::<Member>::new(), Vec::new());
    for (id, given) in (0..).map(NodeId).zip(args.given.iter().map(String::as_str).chain(joiner)) {
        let form = || format!("{given:?} is not a node with tokens; write it as A=10 or A=10,60");
        let parts = given.split_once('=').filter(|(name, _)| !name.is_empty());
        let (name, numbers) = parts.with_context(form)?;
        let is_new = members.iter().all(|member| member.name != name);
        ensure!(is_new, "{name} is named twice; give all its tokens at once, as in {name}=10,60");
        let mut weight = 0;
        for number in numbers.split(',') {
            let position = scale.position(number.parse().ok().with_context(form)?)?;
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
