//! Parses delays as people write them: with a unit, a decimal comma, or thousands separators.

/// Each time unit, as its accepted names and its length in milliseconds.
const UNITS: [(&[&str], f64); 4] = [
    (&["ns", "nsec", "nsecs", "nano", "nanosec", "nanos", "nanosecond", "nanoseconds"], 1e-6),
    (
        &[
            "us",
            "µs",
            "μs",
            "usec",
            "usecs",
            "µsec",
            "μsec",
            "micro",
            "microsec",
            "micros",
            "microsecond",
            "microseconds",
        ],
        1e-3,
    ),
    (&["ms", "msec", "msecs", "milli", "millisec", "millis", "millisecond", "milliseconds"], 1.0),
    (&["s", "sec", "secs", "second", "seconds"], 1e3),
];

/// Characters that can only be thousands separators, never decimal marks.
const SPACES: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];

/// Returns the length of the unit `name` in milliseconds.
pub(super) fn unit(name: &str) -> Option<f64> {
    UNITS.iter().find(|(names, _)| names.contains(&name)).map(|(_, unit)| *unit)
}

/// Returns the symbol of the unit that is `length` milliseconds long.
pub(super) fn symbol(length: f64) -> &'static str {
    UNITS.iter().find(|(_, unit)| *unit == length).map_or("ms", |(names, _)| names[0])
}

/// The two possible values of a cell, in milliseconds: read with a decimal point, and read with a
/// decimal comma. For example, `1,250` has both readings.
#[derive(Clone, Copy, Debug)]
pub(super) struct Number {
    pub(super) with_point: Option<f64>,
    pub(super) with_comma: Option<f64>,
}

impl Number {
    /// Parses a cell; `None` if it is not a delay. A number without a unit gets the unit `usual`.
    pub(super) fn of(cell: &str, usual: f64) -> Option<Number> {
        let digits = cell.trim_end_matches(char::is_alphabetic);
        let unit = match &cell[digits.len()..] {
            "" => usual,
            name => unit(name)?,
        };
        let read = |decimal, thousands| {
            let delay = value(digits.trim(), decimal, thousands)? * unit;
            (0.0..f64::INFINITY).contains(&delay).then_some(delay)
        };
        let (with_point, with_comma) = (read('.', ','), read(',', '.'));
        with_point.or(with_comma).map(|_| Number { with_point, with_comma })
    }
}

pub(super) fn is_number(cell: &str) -> bool {
    Number::of(cell, 1.0).is_some()
}

/// Parses `digits` with the given decimal mark and thousands separator. Each thousands separator
/// must be followed by three digits.
fn value(digits: &str, decimal: char, thousands: char) -> Option<f64> {
    let is_rollback_counter = |c| c == thousands || SPACES.contains(&c);
    let (whole, fraction) = digits.split_once(decimal).unwrap_or((digits, ""));
    if let Some((first, rest)) = whole.split_once(is_rollback_counter) {
        let is_grouped = (1..=3).contains(&first.len())
            && !first.starts_with('0')
            && rest.split(is_rollback_counter).all(|group| group.len() == 3);
        if !is_grouped {
            return None;
        }
    }
    let point = if digits.contains(decimal) { "." } else { "" };
    format!("{}{point}{fraction}", whole.replace(is_rollback_counter, "")).parse().ok()
}

/// The decimal marks and thousands separators seen in a column's unambiguous numbers. They decide
/// what `1,250` and `1.250` mean in that column.
#[derive(Debug, Default)]
pub(super) struct Separators {
    decimal_point: bool,
    decimal_comma: bool,
    thousands_comma: bool,
}

impl Separators {
    pub(super) fn learn(&mut self, cell: &str, number: Number) {
        self.decimal_point |= number.with_comma.is_none();
        self.decimal_comma |= number.with_point.is_none();
        self.thousands_comma |= number.with_comma.is_none() && cell.contains(',');
    }

    /// Returns a cell's value in milliseconds; `None` if its decimal mark is ambiguous in this
    /// column.
    pub(super) fn resolve(&self, cell: &str, number: Number) -> Option<f64> {
        match (number.with_point, number.with_comma) {
            (Some(point), Some(comma)) if point != comma => match cell.contains(',') {
                true if self.decimal_comma && !self.decimal_point => Some(comma),
                true => (self.thousands_comma && !self.decimal_comma).then_some(point),
                false => (!self.decimal_comma).then_some(point),
            },
            (point, comma) => point.or(comma),
        }
    }
}
