//! Formats measured numbers.

use dynamo_simulator::pbs::Quantile;

/// Formats milliseconds with four significant digits, which is the precision of the histograms.
pub fn ms(value: f64) -> String {
    let whole_digits = if value >= 1.0 { value.log10() as usize + 1 } else { 0 };
    let decimals = if value == 0.0 { 0 } else { 4usize.saturating_sub(whole_digits) };
    format!("{value:.decimals$}")
}

pub fn interval(quantile: &Quantile) -> String {
    let high = quantile.high.map_or("? (too few samples)".into(), ms);
    format!("{} to {high}", ms(quantile.low))
}

/// Formats a probability with six digits. A value near 0 or 1 is never rounded to exactly 0 or 1.
pub fn share(p: f64) -> String {
    match format!("{p:.6}").as_str() {
        "1.000000" if p < 1.0 => "> 0.999999".into(),
        "0.000000" if p > 0.0 => "< 0.000001".into(),
        text => text.into(),
    }
}

#[cfg(test)]
mod tests {
    use super::{ms, share};

    #[test]
    fn four_digits_count() {
        let cases = [(0.0, "0"), (0.2351, "0.2351"), (1.0, "1.000"), (45.514, "45.51")];
        for (value, text) in cases.into_iter().chain([(1364.2, "1364"), (123_456.0, "123456")]) {
            assert_eq!(ms(value), text);
        }
    }

    #[test]
    fn what_is_nearly_certain_is_not_certain() {
        assert_eq!(
            [1.0, 0.999_999_9, 0.5, 0.0].map(share).join(" "),
            "1.000000 > 0.999999 0.500000 0.000000"
        );
    }
}
