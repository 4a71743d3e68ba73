//! Finds where matches begin in a long text, by a lazy DFA that reads it backwards.
//!
//! One call of the `regex` crate cannot be interrupted, and may take the length of the text times the size of the expression.
//! Here the same automaton is stepped through byte by byte, and the statement's budget is asked in between.

use super::positions::Positions;
use crate::{DatumError, budget};
use regex_automata::hybrid::dfa::DFA;
use regex_automata::nfa::thompson::{self, WhichCaptures};
use regex_automata::util::syntax;
use regex_automata::{Input, MatchKind};

/// A step may have to make a state, which costs as much as the expression is large.
const BYTES_BETWEEN_CHECKS: usize = 1_024;

pub(super) struct Backwards(DFA);

impl Backwards {
    /// `None`: it would take more than `bytes_max`.
    pub fn new(pattern: &str, syntax: syntax::Config, bytes_max: usize) -> Option<Backwards> {
        let all = DFA::config().match_kind(MatchKind::All).unicode_word_boundary(true);
        let reversed = thompson::Config::new().reverse(true).which_captures(WhichCaptures::None);
        DFA::builder()
            .configure(all.cache_capacity(bytes_max))
            .syntax(syntax)
            .thompson(reversed.nfa_size_limit(Some(bytes_max)))
            .build(pattern)
            .ok()
            .map(Backwards)
    }

    /// Adds all starts to `found`. `None`: it cannot tell, as of a word's boundary beside a letter that is not ASCII.
    ///
    /// # Errors
    /// Those of the budget.
    pub fn starts(&self, text: &str, mut found: Positions) -> Result<Option<Positions>, DatumError> {
        let (dfa, mut cache) = (&self.0, self.0.create_cache());
        let Ok(mut state) = dfa.start_state_reverse(&mut cache, &Input::new(text)) else { return Ok(None) };

        // A state tells of a match one byte late.
        for (at, byte) in text.bytes().enumerate().rev() {
            if at.is_multiple_of(BYTES_BETWEEN_CHECKS) {
                budget::check(0)?;
            }
            state = match dfa.next_state(&mut cache, state, byte) {
                Ok(next) if next.is_dead() => return Ok(Some(found)),
                Ok(next) if !next.is_quit() => next,
                _ => return Ok(None),
            };
            if state.is_match() && text.is_char_boundary(at + 1) {
                found.insert(at + 1);
            }
        }

        let Ok(last) = dfa.next_eoi_state(&mut cache, state) else { return Ok(None) };
        if last.is_match() {
            found.insert(0);
        }
        Ok(Some(found))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_finds_the_starts_that_the_library_finds() {
        for pattern in ["a+b", "^a", "b$", "", "é*", "(?m:^)x|ab", r"\b{start}a", "[^a]b"] {
            let backwards = Backwards::new(pattern, syntax::Config::new(), 1 << 20).unwrap();
            let forwards = regex::Regex::new(pattern).unwrap();
            for text in ["", "aab ab", "x\nxab", "éébé"] {
                let Some(starts) = backwards.starts(text, Positions::new(text.len())).unwrap() else {
                    assert!(pattern.contains(r"\b") && !text.is_ascii(), "{pattern} in {text}");
                    continue;
                };
                for at in 0..=text.len() {
                    let begins = text.is_char_boundary(at)
                        && forwards.find_at(text, at).is_some_and(|found| found.start() == at);
                    assert_eq!(starts.contains(at), begins, "{pattern} at {at} of {text}");
                }
            }
        }
    }
}
