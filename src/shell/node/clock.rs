//! The time with which the core stamps writes under last-writer-wins.

/// A larger step back of the machine's clock is a correction. A leap second is not.
const MAX_LEAD_US: u64 = 2_000_000;

/// Returns the next stamp after `latest_us`. Stamps wait for a clock that steps back a little, and
/// follow one that is corrected. Otherwise this node's writes would beat all later ones of other nodes.
pub(super) fn stamp_after(latest_us: u64, clock_us: u64) -> u64 {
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
