//! Inserts deliberate bugs (mistakes) into source text. Each bug becomes an expression such as
//! `if crate::planted(7) { new } else { old }`.

use crate::list::Mistake;
use regex_lite::Regex;
use std::ops::Range;

/// The source files in which mistakes are planted: name and text.
pub(crate) type Sources = [(String, String)];

/// A planted mistake: the position of the source text that it replaces, and the new text.
pub(crate) struct Place {
    /// The index of the file in the sources.
    pub(crate) file: usize,
    text: Range<usize>,
    number: usize,
    new: String,
}

/// Finds the text that a mistake replaces.
///
/// # Errors
/// The number of times that the text occurs, if that is not once.
pub(crate) fn find(sources: &Sources, number: usize, mistake: &Mistake) -> Result<Place, usize> {
    let wanted = regex(&mistake.old);
    let mut places = Vec::new();
    for (file, (name, source)) in sources.iter().enumerate() {
        // Fast path: skip a file that lacks one of the pattern's words. Most files do, and this
        // test is much cheaper than the regular expression.
        let mut words = mistake.old.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
        let is_its_place = mistake.paths().iter().any(|path| name.starts_with(path));
        if !is_its_place || !words.all(|word| source.contains(word)) {
            continue;
        }
        for part in parts(source, mistake.function.as_deref()) {
            for found in wanted.captures_iter(&source[part.clone()]) {
                let old = found.name("old").expect("the pattern has this group").range();
                let text = part.start + old.start..part.start + old.end;
                if continues_a_path(&source[..text.start]) {
                    continue;
                }
                let receiver = found.name("receiver").map_or("self", |found| found.as_str());
                let new = mistake.new.replace('@', receiver);
                places.push(Place { file, text, number, new });
            }
        }
    }
    match places.len() {
        1 => Ok(places.remove(0)),
        count => Err(count),
    }
}

/// Returns whether `before` ends with the dot of a field access or method call. A full stop at the
/// end of a comment does not count.
fn continues_a_path(before: &str) -> bool {
    let before = before.trim_end();
    let is_comment = before.lines().last().is_some_and(|line| line.trim_start().starts_with("//"));
    before.ends_with('.') && !is_comment
}

/// Converts `old`, the pattern for the source text that a planted bug replaces, to a regular
/// expression. README.md describes the pattern's syntax.
fn regex(old: &str) -> Regex {
    let marked = if old.contains('«') { old.to_owned() } else { format!("«{old}»") };
    let token = Regex::new(r"[[:word:]]+|\S").expect("a valid expression");
    let (mut expression, mut has_receiver, mut space) = (String::new(), false, "");
    for token in token.find_iter(&marked).map(|token| token.as_str()) {
        // The replaced text must not begin or end with a space.
        if token != "»" {
            expression += space;
        }
        space = if token == "«" { "" } else { r"\s*" };
        expression += &match token {
            "«" => "(?<old>".to_owned(),
            "»" => ")".to_owned(),
            "…" => "[^;{}]*?".to_owned(),
            "@" => {
                let name = if has_receiver { "?:" } else { "?<receiver>" };
                has_receiver = true;
                format!(r"({name}\b[[:word:]]+(?:\s*\.[[:word:]]+)*?)")
            }
            word if word.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_') => {
                format!(r"\b{word}\b")
            }
            other => regex_lite::escape(other),
        };
    }
    Regex::new(&expression).expect("a valid expression")
}

/// Returns the byte ranges of all functions named `function`, or the whole source for `None`. A
/// function's range ends where the next function begins.
fn parts(source: &str, function: Option<&str>) -> Vec<Range<usize>> {
    let Some(function) = function else { return std::iter::once(0..source.len()).collect() };
    let begins = Regex::new(r"\bfn\s+([[:word:]]+)").expect("a valid expression");
    let mut parts: Vec<(&str, Range<usize>)> = Vec::new();
    for found in begins.captures_iter(source) {
        let start = found.get(0).expect("the whole match").start();
        if let Some((_, last)) = parts.last_mut() {
            last.end = start;
        }
        parts.push((found.get(1).expect("the name").as_str(), start..source.len()));
    }
    parts.into_iter().filter(|(name, _)| *name == function).map(|(_, part)| part).collect()
}

/// Returns `source` with a deliberate bug inserted at each of `places`.
pub(crate) fn weave(source: &str, mut places: Vec<&Place>) -> String {
    // Sort the replaced ranges by their start. If one range contains another, the outer one comes
    // first.
    places.sort_by_key(|place| (place.text.start, usize::MAX - place.text.end));
    planted(source, 0..source.len(), &places)
}

/// The text of `source` in the range `part`, with the mistakes in that range planted.
fn planted(source: &str, part: Range<usize>, mut places: &[&Place]) -> String {
    let (mut text, mut at) = (String::new(), part.start);
    while let Some((place, others)) = places.split_first() {
        let inside = others.iter().take_while(|other| other.text.start < place.text.end).count();
        let (inside, after) = others.split_at(inside);
        let old = planted(source, place.text.clone(), inside);
        let choice =
            format!("if crate::planted({}) {{ {} }} else {{ {old} }}", place.number, place.new);
        text += &source[at..place.text.start];
        if old.ends_with([';', '}']) {
            text += &choice
        } else {
            text += &format!("({choice})")
        }
        (at, places) = (place.text.end, after);
    }
    text + &source[at..part.end]
}

#[test]
fn mistakes_are_woven_into_each_other() {
    let mistake = |old: &str, new: &str| {
        let (old, new) = (old.to_owned(), new.to_owned());
        Mistake { old, new, ..Mistake::default() }
    };
    let mistakes = [
        mistake("a && b", "a"),
        mistake("(a && «b»)", "!b"),
        mistake("@.stop(b…);", "@.go();"),
        mistake("b", "c"),
        Mistake { function: Some("g".into()), ..mistake("c(d)", "") },
    ];
    let source =
        "fn f() { if (a\n    && b) { self.x.stop(b, 1); } c(d) }\nfn g() {\n// Go.\nc(d) }";
    let sources = [("src/protocol/lib.rs".to_owned(), source.to_owned())];
    let (mut places, mut lost) = (Vec::new(), Vec::new());
    for (number, mistake) in (1..).zip(&mistakes) {
        match find(&sources, number, mistake) {
            Ok(place) => places.push(place),
            Err(count) => lost.push((number, count)),
        }
    }
    let woven = weave(source, places.iter().collect());
    let expected = "fn f() { if ((if crate::planted(1) { a } else { a\n    \
                    && (if crate::planted(2) { !b } else { b }) })) { \
                    if crate::planted(3) { self.x.go(); } else { self.x.stop(b, 1); } } c(d) }\n\
                    fn g() {\n// Go.\n(if crate::planted(5) {  } else { c(d) }) }";
    assert_eq!(woven, expected);
    assert_eq!(lost, [(4, 2)], "its text is there more than once");
}
