//! A compiled regular expression, and the search for its matches in a text.

use super::automaton::{Automaton, Builder};
use super::divide::Divider;
use super::parts::Part;
use super::positions::Positions;
use super::regex::Flags;
use super::scan::{Ends, Scanner};
use super::starts::Backwards;
use super::syntax::{Atom, Direction, Preference};
use super::translate::Translated;
use crate::{DatumError, budget};
use regex_automata::util::syntax;
use std::sync::{Arc, OnceLock};

/// Bytes of one program of the `regex` crate.
const PROGRAM_BYTES_MAX: usize = 8 << 20;
/// Bytes of the lazy DFA that a match may use.
const DFA_BYTES_MAX: usize = 4 << 20;
/// What the `regex` crate takes while it reads an expression, for each byte and for each class of characters, and the most for all.
const READING_BYTES_PER_BYTE: usize = 128;
const READING_BYTES_PER_CLASS: usize = 8 << 10;
const READING_BYTES_MAX: usize = 128 << 20;
/// The bytes of a text times the leaves of an expression, for one call of the `regex` crate. At worst that takes about a second.
const FINDER_STEPS_MAX: usize = 1 << 26;

/// A compiled expression. Cheap to clone.
#[derive(Clone)]
pub struct Engine(Arc<Expression>);

struct Expression {
    syntax: Atom,
    flags: Flags,
    /// Finds where a match begins. Absent for back references, lookarounds and what is too large for the `regex` crate.
    finder: Option<Finder>,
    /// Compiled at its first use, since `finder` alone tells whether there is a match.
    program: OnceLock<Result<Program, DatumError>>,
}

struct Finder {
    regex: regex::Regex,
    pattern: String,
    syntax: syntax::Config,
    leaves: usize,
    /// Compiled for the first long text.
    backwards: OnceLock<Option<Backwards>>,
}

impl Finder {
    fn new(pattern: String, atom: &Atom, flags: Flags) -> Result<Option<Finder>, DatumError> {
        let classes =
            pattern.matches('[').count() + pattern.matches("\\p").count() + pattern.matches("\\w").count();
        let reading_bytes = pattern.len() * READING_BYTES_PER_BYTE + classes * READING_BYTES_PER_CLASS;
        if reading_bytes > READING_BYTES_MAX {
            return Ok(None);
        }
        budget::reserve(reading_bytes)?;

        let mut builder = regex::RegexBuilder::new(&pattern);
        builder
            .case_insensitive(flags.folds_unicode())
            .size_limit(PROGRAM_BYTES_MAX)
            .dfa_size_limit(DFA_BYTES_MAX);
        let (regex, syntax) =
            (builder.build().ok(), syntax::Config::new().case_insensitive(flags.folds_unicode()));
        Ok(regex.map(|regex| Finder {
            regex,
            pattern,
            syntax,
            leaves: atom.leaves(),
            backwards: OnceLock::new(),
        }))
    }

    /// Whether one call over this text ends soon enough to go without a look at the budget.
    fn is_quick(&self, text: &str) -> bool {
        text.len().saturating_mul(self.leaves) <= FINDER_STEPS_MAX
    }

    fn starts(&self, text: &str) -> Result<Option<Positions>, DatumError> {
        match self.backwards.get_or_init(|| Backwards::new(&self.pattern, self.syntax, PROGRAM_BYTES_MAX)) {
            Some(backwards) => backwards.starts(text, Positions::new(text.len())),
            None => Ok(None),
        }
    }
}

struct Program {
    automaton: Automaton,
    root: Part,
    groups: usize,
}

/// Where a match and its groups lie in the text; group 0 is the whole match.
pub struct Groups<'t> {
    text: &'t str,
    spans: Vec<Option<(usize, usize)>>,
}

impl<'t> Groups<'t> {
    /// Groups, with the whole match.
    pub fn count(&self) -> usize {
        self.spans.len()
    }
    pub fn span(&self, group: usize) -> Option<(usize, usize)> {
        self.spans.get(group).copied().flatten()
    }
    pub fn get(&self, group: usize) -> Option<&'t str> {
        self.span(group).map(|(from, to)| &self.text[from..to])
    }
    pub fn whole(&self) -> (usize, usize) {
        self.span(0).unwrap_or_default()
    }
}

impl Engine {
    pub(super) fn new(Translated { syntax, linear, flags }: Translated) -> Result<Engine, DatumError> {
        let finder = linear.map(|pattern| Finder::new(pattern, &syntax, flags)).transpose()?.flatten();
        Ok(Engine(Arc::new(Expression { syntax, flags, finder, program: OnceLock::new() })))
    }

    /// About what it holds once it has been used.
    pub fn size_bytes(&self) -> usize {
        const LEAF_BYTES: usize = 512;
        const UNICODE_LEAF_BYTES: usize = 16 << 10;
        let names_letters =
            |finder: &Finder| finder.pattern.contains("\\p") || finder.pattern.contains("\\w");
        let leaf_bytes =
            if self.0.finder.as_ref().is_some_and(names_letters) { UNICODE_LEAF_BYTES } else { LEAF_BYTES };
        self.0.syntax.leaves().saturating_mul(leaf_bytes)
    }

    /// # Errors
    /// `InvalidRegularExpression`: the expression is too large, or takes too many steps for this text.
    pub fn is_match(&self, text: &str) -> Result<bool, DatumError> {
        if let Some(finder) = &self.0.finder {
            if finder.is_quick(text) {
                budget::spend(text.len() * finder.leaves)?;
                return Ok(finder.regex.is_match(text));
            }
            if let Some(starts) = finder.starts(text)? {
                return Ok(!starts.is_empty());
            }
        }
        Ok(self.find_at(text, 0)?.is_some())
    }

    /// The first match from byte `start` on.
    ///
    /// # Errors
    /// As `is_match`.
    pub fn find_at<'t>(&self, text: &'t str, start: usize) -> Result<Option<Groups<'t>>, DatumError> {
        self.search(text)?.find_at(start)
    }

    pub(super) fn search<'e, 't: 'e>(&'e self, text: &'t str) -> Result<Search<'e, 't>, DatumError> {
        let Expression { syntax, flags, finder, program } = &*self.0;
        let compiled = program.get_or_init(|| {
            let mut builder = Builder::new(syntax, *flags);
            let whole = builder.detached();
            let root = builder.part(syntax, whole)?;
            Ok(Program { root, groups: builder.groups.len(), automaton: builder.automaton })
        });
        let program = compiled.as_ref().map_err(Clone::clone)?;

        // The finder would read on to the end of its own match each time, which may lie far behind the shortest one.
        let traits = program.root.traits;
        let overshoots = traits.mixed && traits.preference == Some(Preference::Shortest);
        let mut scanner = Scanner::new(&program.automaton, text)?;
        let starts = match finder {
            Some(finder) if !overshoots && finder.is_quick(text) => Starts::Finder(finder),
            _ => {
                let long = finder.as_ref().filter(|finder| !finder.is_quick(text));
                Starts::Known(match long.map(|finder| finder.starts(text)).transpose()?.flatten() {
                    Some(starts) => starts,
                    None => scanner.matches_from(program.root.fragment, Direction::Forward)?,
                })
            }
        };
        Ok(Search { text, program, starts, divider: Divider { scanner, flags: *flags, spans: Vec::new() } })
    }
}

/// Where matches may begin.
enum Starts<'e> {
    Finder(&'e Finder),
    Known(Positions),
}

/// The matches in one text. They share one budget of steps, and what is known about the text.
pub(super) struct Search<'e, 't> {
    text: &'t str,
    program: &'e Program,
    starts: Starts<'e>,
    divider: Divider<'e>,
}

impl<'t> Search<'_, 't> {
    pub fn find_at(&mut self, first: usize) -> Result<Option<Groups<'t>>, DatumError> {
        let root = &self.program.root;
        self.divider.spans = vec![None; self.program.groups + 1];

        // Only a back reference can refute the first start and the preferred end.
        let mut from = first;
        while let Some(start) = self.next_start(from)? {
            if start == self.text.len() && from > first && !self.reaches_end(first)? {
                break;
            }

            let mut ends = Ends::new(root.fragment, root.traits.preference, start, self.text.len());
            while let Some(end) = ends.next(&mut self.divider.scanner, |_| true)? {
                if self.divider.divide(root, (start, end))? {
                    self.divider.spans[0] = Some((start, end));
                    return Ok(Some(Groups {
                        text: self.text,
                        spans: std::mem::take(&mut self.divider.spans),
                    }));
                }
            }
            from = start + 1;
        }
        Ok(None)
    }

    /// Whether PostgreSQL tries an empty match at the end of the text after back references have refuted all others. It goes
    /// on one character behind the earliest end of the refuted matches, and stops if no text is left there.
    fn reaches_end(&mut self, mut from: usize) -> Result<bool, DatumError> {
        while from < self.text.len() {
            let end = self
                .divider
                .scanner
                .earliest_end(self.program.root.fragment, from)?
                .unwrap_or(self.text.len());
            let Some(next) = self.text[end..].chars().next() else { return Ok(true) };
            from = end + next.len_utf8();
        }
        Ok(false)
    }

    fn next_start(&self, from: usize) -> Result<Option<usize>, DatumError> {
        Ok(match &self.starts {
            _ if from > self.text.len() => None,
            Starts::Finder(finder) => {
                budget::spend((self.text.len() - from) * finder.leaves)?;
                finder.regex.find_at(self.text, from).map(|found| found.start())
            }
            Starts::Known(starts) => (from..=self.text.len()).find(|at| starts.contains(*at)),
        })
    }
}
