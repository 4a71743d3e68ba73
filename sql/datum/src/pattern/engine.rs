//! A compiled regular expression, and the search for its matches in a text.

use super::automaton::{Automaton, Builder};
use super::divide::Divider;
use super::parts::Part;
use super::regex::Flags;
use super::scan::{Ends, Positions, Scanner};
use super::syntax::{Atom, Direction, Preference};
use super::translate::Translated;
use crate::DatumError;
use std::sync::{Arc, OnceLock};

/// Bytes of one program of the `regex` crate.
const PROGRAM_BYTES_MAX: usize = 8 << 20;
/// Bytes of the lazy DFA that a match may use.
const DFA_BYTES_MAX: usize = 4 << 20;

/// A compiled expression. Cheap to clone.
#[derive(Clone)]
pub struct Engine(Arc<Expression>);

struct Expression {
    syntax: Atom,
    flags: Flags,
    /// Finds where a match begins. Absent for back references, lookarounds and what is too large for the `regex` crate.
    finder: Option<regex::Regex>,
    /// Compiled at its first use, since `finder` alone tells whether there is a match.
    program: OnceLock<Result<Program, DatumError>>,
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
    pub(super) fn new(Translated { syntax, linear, flags }: Translated) -> Engine {
        let finder = linear.and_then(|pattern| {
            let mut builder = regex::RegexBuilder::new(&pattern);
            builder
                .case_insensitive(flags.ignore_case)
                .size_limit(PROGRAM_BYTES_MAX)
                .dfa_size_limit(DFA_BYTES_MAX);
            builder.build().ok()
        });
        Engine(Arc::new(Expression { syntax, flags, finder, program: OnceLock::new() }))
    }

    /// # Errors
    /// `InvalidRegularExpression`: the expression is too large, or takes too many steps for this text.
    pub fn is_match(&self, text: &str) -> Result<bool, DatumError> {
        match &self.0.finder {
            Some(finder) => Ok(finder.is_match(text)),
            None => Ok(self.find_at(text, 0)?.is_some()),
        }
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
            Some(finder) if !overshoots => Starts::Finder(finder),
            _ => Starts::Known(scanner.matches_from(program.root.fragment, Direction::Forward)?),
        };
        Ok(Search { text, program, starts, divider: Divider { scanner, flags: *flags, spans: Vec::new() } })
    }
}

/// Where matches may begin.
enum Starts<'e> {
    Finder(&'e regex::Regex),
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
        while let Some(start) = self.next_start(from) {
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

    fn next_start(&self, from: usize) -> Option<usize> {
        match &self.starts {
            _ if from > self.text.len() => None,
            Starts::Finder(finder) => finder.find_at(self.text, from).map(|found| found.start()),
            Starts::Known(starts) => (from..=self.text.len()).find(|at| starts.contains(*at)),
        }
    }
}
