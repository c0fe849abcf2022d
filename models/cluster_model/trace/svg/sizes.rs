//! The spacing of a diagram in a file, in the Explorer and in the web page's player.

/// Where a diagram is shown. This determines its spacing, and which texts it includes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Medium {
    File,
    /// The Explorer, the browser view of a model. Its page already shows the title and the cause,
    /// so the diagram omits them. Long step texts are wrapped, so that the browser need not scale
    /// the diagram down.
    Explorer,
    /// The trace player on the web page. The page shows all texts itself, so the diagram has only
    /// its short labels, in a larger font.
    Player,
}

/// The spacing of a diagram, in pixels.
pub(super) struct Sizes {
    /// The distance between the vertical lines (lanes) of two neighbouring clients or nodes.
    pub(super) lane: f64,
    /// The margin on both sides of the vertical lines: to the left of the first line, and between
    /// the last line and the step texts.
    pub(super) side: f64,
    /// The height of a line of text.
    pub(super) line: f64,
    /// The distance from the top of a row to its arrow.
    pub(super) rise: f64,
    /// The vertical distance between a step's arrow and the arrow of the answer sent in that step.
    pub(super) answer: f64,
    /// The gap between two rows.
    pub(super) gap: f64,
    /// The width and the height of a letter in a label.
    pub(super) letter: (f64, f64),
}

impl Medium {
    pub(super) fn sizes(self) -> Sizes {
        match self {
            Medium::File => Sizes {
                lane: 120.0,
                side: 60.0,
                line: 15.0,
                rise: 18.0,
                answer: 13.0,
                gap: 14.0,
                letter: (6.7, 13.0),
            },
            Medium::Explorer => Sizes { lane: 84.0, side: 50.0, ..Medium::File.sizes() },
            Medium::Player => Sizes {
                lane: 120.0,
                side: 54.0,
                line: 20.0,
                rise: 25.0,
                answer: 18.0,
                gap: 18.0,
                letter: (9.4, 19.0),
            },
        }
    }
}

/// Breaks `text` at spaces into lines of at most `columns` characters. A longer word stays whole.
pub(super) fn wrapped(text: &str, columns: usize) -> Vec<String> {
    let options = textwrap::Options::new(columns).break_words(false);
    let lines = textwrap::wrap(text, options.word_splitter(textwrap::WordSplitter::NoHyphenation));
    lines.into_iter().map(String::from).collect()
}
