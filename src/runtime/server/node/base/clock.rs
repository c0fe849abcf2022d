//! Computes the timestamps that the core gives to writes under last-writer-wins.

/// How far timestamps may be ahead of the machine's clock, in microseconds. If the clock goes back
/// further, the node assumes that a wrong clock was corrected. A leap second stays below this
/// limit.
const MAX_LEAD_US: u64 = 2_000_000;

/// Returns the next timestamp, given the previous one (`latest_us`) and the machine's clock.
///
/// If the clock goes back a little, the timestamp stays at `latest_us` until the clock catches up.
/// If the clock goes back a lot, the timestamp goes back too. Otherwise a clock that was once far
/// ahead would make this node's writes win over later writes of other nodes.
pub(crate) fn stamp_after(latest_us: u64, clock_us: u64) -> u64 {
    if latest_us.saturating_sub(clock_us) > MAX_LEAD_US {
        clock_us
    } else {
        latest_us.max(clock_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stamps_go_back_only_with_a_corrected_clock() {
        assert_eq!(stamp_after(5, 7), 7);
        assert_eq!(stamp_after(7 + MAX_LEAD_US, 7), 7 + MAX_LEAD_US);
        assert_eq!(stamp_after(8 + MAX_LEAD_US, 7), 7);
    }
}
