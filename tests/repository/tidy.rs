//! Checks rules that the compiler cannot check. Certain words must not occur in the protocol core,
//! and files and functions have a maximum length.

use crate::support::root;
use std::fs;
use std::ops::Range;
use std::path::Path;

const MAX_FILE_LINES: usize = 450;
const MAX_FUNCTION_LINES: usize = 75;

/// Words that would bring a clock, randomness, threads or I/O into the core.
const BANNED_IN_CORE: &[&str] = &[
    "HashMap",
    "HashSet",
    "Instant",
    "SystemTime",
    "thread",
    "std::",
    "extern crate std",
    "f32",
    "f64",
];

const FLOATS_OF_SERDE: &str = "serialize_f32(v: f32) v; serialize_f64(v: f64) v;";

/// A source file from which comments, strings and test modules were removed. The line numbers are
/// unchanged.
struct Source {
    path: String,
    lines: Vec<String>,
    /// For each line, whether it consisted only of a comment in the original text.
    is_comment: Vec<bool>,
}

impl Source {
    fn of(path: &str, text: &str) -> Source {
        let mut lines: Vec<String> = bare(text).lines().map(str::to_owned).collect();
        let begins = |two: &[String]| two[0] == "#[cfg(test)]" && two[1].starts_with("mod tests {");
        if let Some(tests) = lines.windows(2).position(begins) {
            lines.truncate(tests);
        }
        let is_comment = text.lines().map(|line| line.trim_start().starts_with("//")).collect();
        Source { path: path.into(), lines, is_comment }
    }

    /// Returns the number of lines in `range`, without comment lines. Comments do not count, so
    /// that the length limits are no reason to shorten a comment.
    fn length(&self, range: Range<usize>) -> usize {
        self.is_comment[range].iter().filter(|is_comment| !**is_comment).count()
    }

    fn is_in(&self, folder: &str) -> bool {
        Path::new(&self.path).starts_with(folder)
    }

    /// The lines on which `word` occurs as a whole word.
    fn mentions(&self, word: &str) -> Vec<usize> {
        let on = |(at, line): (usize, &String)| has_word(line, word).then_some(at + 1);
        self.lines.iter().enumerate().filter_map(on).collect()
    }
}

fn has_word(line: &str, word: &str) -> bool {
    let is_part = |c: char| c.is_alphanumeric() || c == '_';
    line.match_indices(word).any(|(at, _)| {
        let before = line[..at].chars().next_back();
        let after = line[at + word.len()..].chars().next();
        let ends = word.ends_with(is_part) && after.is_some_and(is_part);
        !before.is_some_and(is_part) && !ends
    })
}

/// Returns `text` with spaces in place of its comments and the contents of its strings.
fn bare(text: &str) -> String {
    let mut out = String::new();
    let mut rest = text;
    while let Some(c) = rest.chars().next() {
        let skip = blank_at(rest).unwrap_or(0);
        if skip == 0 {
            out.push(c);
            rest = &rest[c.len_utf8()..];
        } else {
            out.extend(rest[..skip].chars().filter(|&c| c == '\n'));
            rest = &rest[skip..];
        }
    }
    out
}

/// Returns the length of the comment or literal at the start of `text`, or `None` if there is none.
fn blank_at(text: &str) -> Option<usize> {
    let ends = |from: usize, end: &str| {
        let found = text.get(from..)?.find(end)?;
        Some(from + found + end.len())
    };
    if text.starts_with("//") {
        Some(text.find('\n').unwrap_or(text.len()))
    } else if text.starts_with("/*") {
        ends(2, "*/")
    } else if text.starts_with("r#\"") {
        ends(3, "\"#")
    } else if let Some(inside) = text.strip_prefix('"') {
        let mut escaped = false;
        let close = inside.find(|c| {
            let closes = c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            closes
        });
        Some(close? + 2)
    } else {
        let literal = ["'\"'", "'{'", "'}'", "'\\\"'"];
        literal.iter().find(|l| text.starts_with(**l)).map(|l| l.len())
    }
}

fn banned_words(source: &Source) -> Vec<String> {
    // Skip the core's build script, because it is not part of the compiled core.
    if !source.is_in("src/protocol") || source.path == "src/protocol/build.rs" {
        return Vec::new();
    }
    let at = |word: &&str| -> Vec<String> {
        // `f32` and `f64` are banned in the core, but every Serde serializer must declare methods
        // for them. Allow the line that declares these methods, which only copy a float's bytes.
        let is_of_serde = |line: &usize| source.lines[line - 1].trim() == FLOATS_OF_SERDE;
        let lines = source.mentions(word).into_iter().filter(|line| !is_of_serde(line));
        lines.map(|line| format!("{}:{line}: {word} in the core", source.path)).collect()
    };
    BANNED_IN_CORE.iter().flat_map(at).collect()
}

/// Whether the Rust code `text` uses the attribute `#[path = ...]`, either directly or as the last
/// argument of a `cfg_attr`.
fn has_path_attribute(text: &str) -> bool {
    let code: String = bare(text).split_whitespace().collect();
    code.contains("#[path") || code.contains(",path=)]")
}

/// Whether the Rust code `text` marks an item as deprecated, or declares a module named `compat`.
/// Both would keep code only for old programs.
fn keeps_old_names(text: &str) -> bool {
    let code = bare(text);
    let joined: String = code.split_whitespace().collect();
    joined.contains("#[deprecated") || has_word(&code, "mod compat")
}

fn too_long(source: &Source) -> Vec<String> {
    let mut wrong = Vec::new();
    let lines = source.length(0..source.lines.len());
    if lines > MAX_FILE_LINES {
        wrong.push(format!("{}: {lines} lines are more than {MAX_FILE_LINES}", source.path));
    }
    for function in functions(&source.lines) {
        let (at, lines) = (function.start + 1, source.length(function));
        if lines > MAX_FUNCTION_LINES {
            wrong.push(format!("{}:{at}: a function of {lines} lines", source.path));
        }
    }
    wrong
}

/// Returns the range of lines of each function. A function ends at the closing brace that is
/// indented like its first line, as rustfmt guarantees.
fn functions(lines: &[String]) -> Vec<Range<usize>> {
    let begins = |line: &&String| has_word(line, "fn") && !line.trim_end().ends_with([';', ',']);
    let starts = lines.iter().enumerate().filter(|(_, line)| begins(line));
    let whole = |(start, line): (usize, &String)| {
        let end = format!("{}}}", &line[..line.len() - line.trim_start().len()]);
        let length = lines[start..].iter().position(|line| *line == end)?;
        Some(start..start + length + 1)
    };
    starts.filter_map(whole).collect()
}

/// The paths and texts of all Rust files at or below `path`.
fn files(path: &Path) -> Vec<(String, String)> {
    match fs::read_dir(root().join(path)) {
        Ok(entries) => entries.flat_map(|it| files(&path.join(it.unwrap().file_name()))).collect(),
        Err(_) if path.extension().is_some_and(|extension| extension == "rs") => {
            vec![(path.display().to_string(), fs::read_to_string(root().join(path)).unwrap())]
        }
        Err(_) => Vec::new(),
    }
}

/// The paths and texts of all Rust files of the repository.
fn all_files() -> impl Iterator<Item = (String, String)> {
    let folders = ["benches", "examples", "models", "reports", "src", "tests"];
    folders.map(Path::new).into_iter().flat_map(files)
}

/// All Rust sources except tests.
fn all_sources() -> Vec<Source> {
    let all = ["src", "models"].map(Path::new).into_iter().flat_map(files);
    let all = all.filter(|(path, _)| !path.contains("/tests/"));
    let all = Vec::from_iter(all.map(|(path, text)| Source::of(&path, &text)));
    assert!(all.iter().any(|source| source.path == "src/protocol/node/mod.rs"));
    all
}

#[track_caller]
fn demand_none(wrong: Vec<String>) {
    assert!(wrong.is_empty(), "\n{}\n", wrong.join("\n"));
}

#[test]
fn the_core_has_no_clock_no_hash_map_no_thread_and_no_io() {
    demand_none(all_sources().iter().flat_map(banned_words).collect());
}

#[test]
fn files_and_functions_are_short() {
    let all = all_sources();
    let count: usize = all.iter().map(|source| functions(&source.lines).len()).sum();
    assert!(count > 100, "only {count} functions were found");
    demand_none(all.iter().flat_map(too_long).collect());
}

/// A published crate can contain only files from its own folder. So each crate has symbolic links
/// to the licences, whose text `cargo package` stores, and the simulator has a copy of its default
/// input. Each of these must equal its original.
#[test]
fn copies_equal_their_originals() {
    let read = |path: &str| fs::read(root().join(path)).unwrap_or_default();
    let manifest: toml::Table = toml::from_slice(&read("Cargo.toml")).unwrap();
    let mut copies =
        vec![("models/simulations/faults.toml", "src/tools/simulator/file/faults.toml".to_owned())];
    for member in manifest["workspace"]["members"].as_array().unwrap() {
        let copy = |name| (name, format!("{}/{name}", member.as_str().unwrap()));
        copies.extend(["LICENSE-APACHE", "LICENSE-MIT"].map(copy));
    }
    copies.retain(|(original, copy)| read(original).is_empty() || read(original) != read(copy));
    demand_none(
        copies.iter().map(|(original, copy)| format!("{copy} is not {original}")).collect(),
    );
}

#[test]
fn a_module_with_a_folder_is_its_mod_rs() {
    let mut wrong = Vec::new();
    for Source { path, .. } in all_sources() {
        if root().join(&path).with_extension("").is_dir() {
            wrong.push(format!("{path} belongs into its folder, as mod.rs"));
        }
    }
    demand_none(wrong);
}

#[test]
fn nothing_is_deprecated() {
    let wrong = all_files().filter(|(_, text)| keeps_old_names(text));
    demand_none(wrong.map(|(path, _)| format!("{path}: delete the old item")).collect());
}

#[test]
fn no_module_is_called_internal_and_only_whole_modules_are_hidden() {
    let mut wrong = Vec::new();
    for (path, text) in all_files() {
        let code = bare(&text);
        let is_module = |item: &str| item.lines().take(2).any(|line| has_word(line, "mod"));
        if has_word(&code, "mod internal") || !code.split("#[doc(hidden)]").skip(1).all(is_module) {
            wrong.push(format!("{path}: export the item plainly, or move it into a hidden module"));
        }
    }
    demand_none(wrong);
}

#[test]
fn the_file_tree_is_the_module_tree() {
    let wrong = all_files().filter(|(_, text)| has_path_attribute(text));
    demand_none(
        wrong.map(|(path, _)| format!("{path}: remove #[path], and move the module")).collect(),
    );
}

#[test]
fn the_folders_of_a_check_use_only_those_before_them() {
    let mut wrong = Vec::new();
    for (folder, later) in
        [("planning", &["searching", "conclusions"][..]), ("searching", &["conclusions"])]
    {
        let sources = files(&Path::new("models/checker/check").join(folder));
        assert!(!sources.is_empty());
        for (path, text) in sources {
            let used = later.iter().filter(|it| text.contains(&format!("check::{it}::")));
            wrong.extend(used.map(|it| format!("{path} uses `{it}`")));
        }
    }
    demand_none(wrong);
}

// The following tests show that each rule can fail.

#[test]
fn an_old_name_is_found() {
    assert!(keeps_old_names("#[deprecated(note = \"use b\")]\npub fn a() {}"));
    assert!(keeps_old_names("pub mod compat;"));
    assert!(!keeps_old_names("mod compatible; // #[deprecated]"));
}

#[test]
fn a_path_attribute_is_found() {
    assert!(has_path_attribute("#[path = \"a.rs\"] mod b;"));
    assert!(has_path_attribute("#[cfg_attr(unix, path = \"a.rs\")] mod b;"));
    assert!(!has_path_attribute("let path = 1; // #[path = \"a.rs\"]"));
}

#[test]
fn a_banned_word_in_the_core_is_found() {
    let wrong = |path, text| banned_words(&Source::of(path, text)).len();
    for text in [
        "use std::fmt;",
        "let x: HashMap<u8, u8>;",
        "HashSet::new()",
        "Instant::now()",
        "SystemTime::now()",
        "thread::spawn(f)",
        "let chance: f64;",
    ] {
        assert!(wrong("src/protocol/x.rs", text) > 0, "{text}");
        assert_eq!(wrong("src/runtime/udp/x.rs", text), 0, "{text}");
    }
    let innocent = "threads(\"std::x\"); // HashMap\n/* Instant */ let no_std::x = MyHashMap;";
    assert_eq!(wrong("src/protocol/x.rs", innocent), 0);
}

#[test]
fn a_long_file_and_a_long_function_are_found() {
    let wrong = |text: &str| too_long(&Source::of("src/x.rs", text)).len();
    let file = |lines| "const X: u8 = 1;\n".repeat(lines);
    assert_eq!((wrong(&file(MAX_FILE_LINES)), wrong(&file(MAX_FILE_LINES + 1))), (0, 1));
    assert_eq!(
        wrong(&format!("#[cfg(test)]\nmod tests {{\n{}}}", file(1000))),
        0,
        "tests may be longer"
    );

    let function = |lines: usize| {
        let body = "        x(\"}\");\n".repeat(lines - 2);
        format!("impl X {{\n    fn x() {{\n{body}    }}\n}}\n")
    };
    let at_limit = wrong(&function(MAX_FUNCTION_LINES));
    assert_eq!((at_limit, wrong(&function(MAX_FUNCTION_LINES + 1))), (0, 1));
}
