//! The tokenizer for Ivy models: splits the source text into names and punctuation.

/// A syntax error in the source text of a model.
#[derive(Clone, Debug, thiserror::Error)]
#[error("line {line}: {problem}")]
pub struct SyntaxError {
    line: usize,
    problem: String,
}

pub(super) type Parsed<T> = Result<T, SyntaxError>;

/// The operators and punctuation. The first match wins, so a longer entry such as `:=` must come
/// before its prefix `:`.
const SIGNS: [&str; 18] =
    ["<->", "->", ":=", "~=", "(", ")", "{", "}", "[", "]", ",", ".", ":", ";", "=", "~", "&", "|"];

struct Token<'a> {
    text: &'a str,
    line: usize,
    /// The comment lines right above the token.
    comment: String,
}

pub(super) struct Tokens<'a> {
    /// The remaining tokens in reverse order, so the next token is the last element.
    rest: Vec<Token<'a>>,
    line: usize,
}

impl<'a> Tokens<'a> {
    pub(super) fn new(text: &'a str) -> Parsed<Tokens<'a>> {
        let (mut rest, mut comment) = (Vec::new(), Vec::new());
        for (line, text) in (1..).zip(text.lines().flat_map(|line| line.split('\r'))) {
            // Accept only Ivy 1.7 and 1.8, because operators have other precedences in Ivy 1.6.
            if let Some(language) = text.strip_prefix("#lang").map(str::trim)
                && line == 1
                && !matches!(language, "ivy1.7" | "ivy1.8")
            {
                let problem = format!("the language is `{language}`; write `#lang ivy1.7`");
                return Err(SyntaxError { line, problem });
            }
            let (code, remark) = text.split_once('#').unwrap_or((text, ""));
            let mut code = code.trim();
            match remark.strip_prefix(' ') {
                Some(remark) if code.is_empty() => comment.push(remark.trim()),
                _ if code.is_empty() => comment.clear(),
                _ => {}
            }
            while let Some(first) = code.chars().next() {
                let word = code.find(|it| !is_letter(it)).unwrap_or(code.len());
                let sign = SIGNS.iter().find(|sign| code.starts_with(**sign));
                let length = sign.map_or(word, |sign| sign.len());
                if length == 0 {
                    let problem = format!("`{}` is not part of the notation", first.escape_debug());
                    return Err(SyntaxError { line, problem });
                }
                let comment = std::mem::take(&mut comment).join(" ");
                rest.push(Token { text: &code[..length], line, comment });
                code = code[length..].trim_start();
            }
        }
        rest.reverse();
        Ok(Tokens { rest, line: 1 })
    }

    /// Returns the next token without consuming it, or an empty string at the end of the text.
    pub(super) fn peek(&self) -> &'a str {
        self.rest.last().map_or("", |token| token.text)
    }

    /// The comment above the next token.
    pub(super) fn comment(&self) -> String {
        self.rest.last().map(|token| token.comment.clone()).unwrap_or_default()
    }

    /// Consumes the next token if it equals `text`, and returns whether it did.
    pub(super) fn take(&mut self, text: &str) -> bool {
        let taken = self.rest.pop_if(|token| token.text == text);
        taken.map(|token| self.line = token.line).is_some()
    }

    pub(super) fn expect(&mut self, text: &str) -> Parsed<()> {
        if self.take(text) { Ok(()) } else { Err(self.unexpected(&format!("`{text}`"))) }
    }

    pub(super) fn name(&mut self) -> Parsed<&'a str> {
        let name = self.peek();
        if name.starts_with(is_letter) && self.take(name) {
            Ok(name)
        } else {
            Err(self.unexpected("a name"))
        }
    }

    /// Consumes a name that the model declares. Rejects `true`, `false`, `forall` and `exists`,
    /// because a formula would read such a name as a keyword.
    pub(super) fn new_name(&mut self) -> Parsed<&'a str> {
        let name = self.name()?;
        if matches!(name, "true" | "false" | "forall" | "exists") {
            return Err(self.error(format!("`{name}` is a keyword; choose another name")));
        }
        Ok(name)
    }

    pub(super) fn unexpected(&self, wanted: &str) -> SyntaxError {
        match self.rest.last() {
            Some(&Token { text, line, .. }) => {
                SyntaxError { line, problem: format!("expected {wanted}, found `{text}`") }
            }
            None => self.error(format!("expected {wanted}, but the file ends")),
        }
    }

    /// Creates a syntax error at the position of the last consumed token.
    pub(super) fn error(&self, problem: String) -> SyntaxError {
        SyntaxError { line: self.line, problem }
    }
}

/// Whether Ivy reads `name` as a variable.
pub(super) fn is_capital(name: &str) -> bool {
    name.starts_with(|first: char| first.is_ascii_uppercase())
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}
