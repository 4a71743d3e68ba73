//! Compiled regular expressions: flags, a bounded cache, and matching as PostgreSQL steps through a text.

use super::engine::{Engine, Groups};
use super::translate::translate;
use crate::{DatumError, budget};
use std::cell::RefCell;

/// Compiled expressions that each thread keeps.
const CACHE_ENTRIES_MAX: usize = 64;
const CACHE_BYTES_MAX: usize = 16 << 20;
/// Of the text of an expression, and what its tree takes for each byte.
const PATTERN_BYTES_MAX: usize = 512 << 10;
const TREE_BYTES_PER_BYTE: usize = 128;

/// Options of a regular expression (manual, table 9.24), `g` left out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Flags {
    pub ignore_case: bool,
    /// `.` and negated brackets do not match a newline.
    pub newline_stops_dot: bool,
    /// `^` and `$` match at newlines.
    pub newline_anchors: bool,
    pub expanded: bool,
    /// The pattern is plain text.
    pub literal: bool,
    /// The pattern is a basic or an extended expression, and not an advanced one.
    pub is_older_syntax: bool,
    /// Only the characters of ASCII have a class or a case.
    pub is_ascii: bool,
}

impl Flags {
    pub const IGNORE_CASE: Flags = Flags {
        ignore_case: true,
        newline_stops_dot: false,
        newline_anchors: false,
        expanded: false,
        literal: false,
        is_older_syntax: false,
        is_ascii: false,
    };

    /// Whether the `regex` crate ignores case. It knows only the cases of Unicode, so `translate` spells out those of ASCII.
    pub(super) fn folds_unicode(self) -> bool {
        self.ignore_case && !self.is_ascii
    }

    pub const fn case_sensitive(self) -> Flags {
        Flags { ignore_case: false, ..self }
    }
    /// Sets one option by its letter; `false`: no such option.
    pub(super) fn set(&mut self, option: char) -> bool {
        match option {
            'b' | 'e' => self.is_older_syntax = true,
            't' => self.expanded = false,
            'c' => self.ignore_case = false,
            'i' => self.ignore_case = true,
            'm' | 'n' => (self.newline_stops_dot, self.newline_anchors) = (true, true),
            'p' => (self.newline_stops_dot, self.newline_anchors) = (true, false),
            'w' => (self.newline_stops_dot, self.newline_anchors) = (false, true),
            's' => (self.newline_stops_dot, self.newline_anchors) = (false, false),
            'q' => self.literal = true,
            'x' => self.expanded = true,
            _ => return false,
        }
        true
    }
    /// Reads the flags argument of a regexp function; the second value says whether `g` was there.
    ///
    /// # Errors
    /// `InvalidParameterValue`: no such option.
    pub fn parse(options: &str) -> Result<(Flags, bool), DatumError> {
        let mut flags = Flags::default();
        let mut global = false;
        for option in options.chars() {
            if option == 'g' {
                global = true;
            } else if !flags.set(option) {
                return Err(DatumError::InvalidParameterValue(format!(
                    "invalid regular expression option: \"{option}\""
                )));
            }
        }
        Ok((flags, global))
    }
}

/// Compiles, or takes from this thread's cache (an `Engine` is a shared pointer).
///
/// # Errors
/// `InvalidRegularExpression`: for the client.
pub fn compile(pattern: &str, flags: Flags) -> Result<Engine, DatumError> {
    thread_local! {
        static CACHE: RefCell<Vec<(String, Flags, Engine, usize)>> = const { RefCell::new(Vec::new()) };
    }
    let cached = CACHE.with_borrow_mut(|cache| {
        let at = cache.iter().position(|(p, f, ..)| *f == flags && p == pattern)?;
        // The most recent at the end; the least recent is the first to go.
        if at + 1 < cache.len() {
            let entry = cache.remove(at);
            cache.push(entry);
        }
        cache.last().map(|(_, _, regex, _)| regex.clone())
    });
    if let Some(regex) = cached {
        return Ok(regex);
    }

    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(DatumError::ProgramLimitExceeded(format!(
            "regular expression of {} bytes exceeds {PATTERN_BYTES_MAX}: split it into several",
            pattern.len()
        )));
    }
    budget::reserve(pattern.len() * TREE_BYTES_PER_BYTE)?;
    let regex = Engine::new(translate(pattern, flags)?)?;

    // Two stay whatever their size, for the next row.
    CACHE.with_borrow_mut(|cache| {
        let bytes = regex.size_bytes().saturating_add(pattern.len()).min(CACHE_BYTES_MAX / 2);
        cache.push((pattern.to_string(), flags, regex.clone(), bytes));
        while cache.len() > CACHE_ENTRIES_MAX
            || cache.iter().map(|entry| entry.3).sum::<usize>() > CACHE_BYTES_MAX
        {
            cache.remove(0);
        }
    });
    Ok(regex)
}

/// Steps through all matches from byte `start` as PostgreSQL does: after an empty match it goes on one character later,
/// and an empty match right behind a longer one counts.
///
/// # Errors
/// As `Engine::is_match`.
pub fn each_match<'t>(
    regex: &Engine,
    text: &'t str,
    start: usize,
    mut visit: impl FnMut(&Groups<'t>) -> std::ops::ControlFlow<()>,
) -> Result<(), DatumError> {
    let mut search = regex.search(text)?;
    let mut at = start;
    while at <= text.len() {
        budget::poll()?;
        let Some(groups) = search.find_at(at)? else { break };
        let (from, to) = groups.whole();
        at = if from == to {
            match text[to..].chars().next() {
                Some(c) => to + c.len_utf8(),
                None => text.len() + 1,
            }
        } else {
            to
        };
        if visit(&groups).is_break() {
            break;
        }
    }
    Ok(())
}

/// The pieces between matches; empty matches at the ends and next to others do not split.
///
/// # Errors
/// As `Engine::is_match`.
pub fn split<'t>(regex: &Engine, text: &'t str) -> Result<Vec<&'t str>, DatumError> {
    let mut pieces = Vec::new();
    let mut from = 0;
    let mut previous_end = 0;
    each_match(regex, text, 0, |groups| {
        let (start, end) = groups.whole();
        if start < text.len() && end > previous_end {
            pieces.push(&text[from..start]);
            from = end;
        }
        previous_end = previous_end.max(end);
        std::ops::ControlFlow::Continue(())
    })?;
    pieces.push(&text[from..]);
    crate::functions::text::reserve_pieces(pieces.len(), text)?;
    Ok(pieces)
}

/// Replaces the `nth` match (from 1), or all if `None`, from byte `start` on. `\1`..`\9`, `\&` and `\\` are special.
///
/// # Errors
/// As `Engine::is_match`.
pub fn replace(
    regex: &Engine,
    text: &str,
    replacement: &str,
    start: usize,
    nth: Option<usize>,
) -> Result<String, DatumError> {
    let mut out = String::with_capacity(text.len());
    let mut copied = 0;
    let (mut seen, mut failure) = (0, None);
    each_match(regex, text, start, |groups| {
        seen += 1;
        if nth.is_some_and(|n| n != seen) {
            return std::ops::ControlFlow::Continue(());
        }
        let (from, to) = groups.whole();
        out.push_str(&text[copied..from]);
        copied = to;
        failure = substitute(&mut out, replacement, groups).err();
        if nth.is_some() || failure.is_some() {
            std::ops::ControlFlow::Break(())
        } else {
            std::ops::ControlFlow::Continue(())
        }
    })?;
    failure.map_or(Ok(()), Err)?;

    budget::grow_value(out.len() + (text.len() - copied))?;
    out.push_str(&text[copied..]);
    Ok(out)
}

/// Appends the replacement for one match.
fn substitute(out: &mut String, replacement: &str, groups: &Groups<'_>) -> Result<(), DatumError> {
    let mut append = |piece: &str| budget::grow_value(out.len() + piece.len()).map(|()| out.push_str(piece));
    let mut rest = replacement;
    while let Some((plain, escaped)) = rest.split_once('\\') {
        append(plain)?;
        let (piece, length) = match escaped.bytes().next() {
            Some(digit @ b'1'..=b'9') => (groups.get(usize::from(digit - b'0')).unwrap_or(""), 1),
            Some(b'&') => (groups.get(0).unwrap_or(""), 1),
            Some(b'\\') => ("\\", 1),
            _ => ("\\", 0),
        };
        append(piece)?;
        rest = &escaped[length..];
    }
    append(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_match(text: &str, pattern: &str) -> bool {
        compile(pattern, Flags::default()).and_then(|r| r.is_match(text)).expect("valid")
    }

    #[test]
    fn advanced_syntax_is_translated() {
        assert!(is_match("foo bar", "\\mbar\\M"));
        assert!(is_match("foobar", "^foo(?:bar)?$"));
        assert!(is_match("a\nb", "a.b"));
        assert!(!is_match("a\nb", "(?n)a.b"));
        assert!(is_match("x{y", "x{y"));
        assert!(is_match("a&&b", "[&]{2}"));
        assert!(is_match("abc", "(?i)ABC"));
        assert!(is_match("a]b", "[]]"));
        assert!(is_match("x-y", "[a-]"));
        assert!(is_match("é", "^[[:alpha:]]$"));
        assert!(is_match("a.c", "***=a.c"));
        assert!(!is_match("abc", "***=a.c"));
    }

    #[test]
    fn what_postgresql_rejects_is_rejected() {
        for (pattern, why) in [
            ("(", "parentheses () not balanced"),
            (")", "parentheses () not balanced"),
            ("[a", "brackets [] not balanced"),
            ("*a", "quantifier operand invalid"),
            ("a**", "quantifier operand invalid"),
            ("a{2,1}", "invalid repetition count(s)"),
            ("[z-a]", "invalid character range"),
            ("[[:foo:]]", "invalid character class"),
            ("\\", "invalid escape \\ sequence"),
        ] {
            let e = compile(pattern, Flags::default()).err();
            assert_eq!(e, Some(DatumError::InvalidRegularExpression(why.into())), "{pattern}");
        }
    }

    #[test]
    fn groups_are_referred_to_and_neighbours_looked_at() {
        assert!(is_match("xyzzy", "(.)\\1"));
        assert!(!is_match("xyz", "(.)\\1"));
        assert!(is_match("foobar", "foo(?=(b)ar)"));
        assert!(!is_match("foobar", "foo(?!bar)"));
        assert!(is_match("foobar", "(?<=foo)bar") && !is_match("bar", "(?<=foo)bar"));
        assert!(is_match("foo foo", "\\m(\\w+) \\1\\M"));
        for pattern in ["\\1(a)", "(a\\1)", "(a)(?=\\1)"] {
            let e = compile(pattern, Flags::default()).err();
            let why = DatumError::InvalidRegularExpression("invalid backreference number".into());
            assert_eq!(e, Some(why), "{pattern}");
        }
        assert!(!is_match(&"a".repeat(40), "^(a*)*\\1b$"));
    }

    #[test]
    fn empty_matches_split_between_characters_only() {
        let regex = compile("", Flags::default()).expect("valid");
        assert_eq!(split(&regex, "abc"), Ok(vec!["a", "b", "c"]));
        let regex = compile("\\s*", Flags::default()).expect("valid");
        assert_eq!(split(&regex, "the quick"), Ok(vec!["t", "h", "e", "q", "u", "i", "c", "k"]));
    }

    #[test]
    fn replacement_takes_groups_and_the_nth_match() {
        let regex = compile("b(.)", Flags::default()).expect("valid");
        assert_eq!(replace(&regex, "foobarbaz", "X\\1Y", 0, None), Ok("fooXaYrXaYz".into()));
        assert_eq!(replace(&regex, "foobarbaz", "<\\&>", 0, Some(2)), Ok("foobar<ba>z".into()));
    }

    #[test]
    fn the_cache_keeps_a_bound() {
        for i in 0..3 * CACHE_ENTRIES_MAX {
            compile(&format!("x{i}"), Flags::default()).expect("valid");
        }
        assert!(is_match("x5", "x5"));
    }
}
