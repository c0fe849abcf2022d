//! Positions the text labels of a sequence diagram. A label that would overlap another one is moved
//! to the nearest free position.

use super::{HEAD, MARGIN, Picture};
use unicode_width::UnicodeWidthStr as _;

/// Labels are moved in steps of this many pixels.
const GRID: f64 = 4.0;

/// The priority of a label. Labels of an earlier variant are positioned first, so they are less
/// likely to be moved.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    /// The label belongs to a frame that is already drawn, so it is never moved.
    Framed,
    /// The label names an arrow or a symbol.
    Name,
    /// The label says that a message is late, or that a node is cut off.
    Remark,
}

pub(super) struct Label {
    rank: Rank,
    class: &'static str,
    at: (f64, f64),
    anchor: &'static str,
    text: String,
    /// The SVG group that the label belongs to, as the arguments `sent` and `step` of
    /// [`Picture::group`].
    group: Option<(usize, usize)>,
}

/// The horizontal space that a label occupies. `y` is the baseline of its text.
#[derive(Clone, Copy)]
struct Span {
    left: f64,
    right: f64,
    y: f64,
}

impl Picture<'_> {
    /// Queues a label for the position `at`. [`Picture::place_labels`] later draws all labels, and
    /// moves those that would overlap.
    pub(super) fn label(
        &mut self,
        rank: Rank,
        class: &'static str,
        at: (f64, f64),
        anchor: &'static str,
        text: &str,
    ) {
        let text = self.trace.model.labelled(text);
        self.labels.push(Label { rank, class, at, anchor, text, group: self.open_group });
    }

    pub(super) fn label_width(&self, text: &str) -> f64 {
        self.sizes.letter.0 * text.width() as f64
    }

    pub(super) fn place_labels(&mut self) {
        let mut labels = std::mem::take(&mut self.labels);
        labels.sort_by_key(|it| it.rank);
        let mut moves = Vec::from_iter((-30..=30).flat_map(|x| (-12..=12).map(move |y| (x, y))));
        // Try the nearest positions first. A vertical move costs more than a horizontal one,
        // because it can take the label out of its step's row.
        moves.sort_by_key(|(x, y): &(i32, i32)| x * x + 6 * y * y);
        let mut taken = Vec::new();
        for Label { rank, class, at: (x, y), anchor, text, group } in labels {
            let width = self.label_width(&text);
            let left = match anchor {
                "start" => x,
                "middle" => x - width / 2.0,
                _ => x - width,
            };
            let span = |(dx, dy)| Span { left: left + dx, right: left + dx + width, y: y + dy };
            let (dx, dy) = moves
                .iter()
                .map(|(x, y)| (GRID * f64::from(*x), GRID * f64::from(*y)))
                .find(|it| rank == Rank::Framed || self.is_free(span(*it), &taken))
                .unwrap_or_default();
            taken.push(span((dx, dy)));
            let draw = |picture: &mut Self| picture.text(class, x + dx, y + dy, anchor, &text);
            match group {
                Some((sent, step)) => self.group(sent, step, draw),
                None => draw(self),
            }
        }
    }

    fn is_free(&self, span: Span, taken: &[Span]) -> bool {
        let (space, height) = self.sizes.letter;
        let is_apart = |it: &Span| {
            (it.y - span.y).abs() >= height
                || it.right + space <= span.left
                || span.right + space <= it.left
        };
        span.left >= 0.0
            && span.right <= self.text_column() - MARGIN
            && (HEAD + height..self.end_y()).contains(&span.y)
            && taken.iter().all(is_apart)
    }
}
