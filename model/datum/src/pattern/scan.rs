//! Runs fragments of an automaton over one text, all paths at once, within a budget of steps.
//!
//! One run takes at most the length of the text times the size of the fragment. Positions count bytes.

use super::automaton::{Automaton, Fragment, Label, State};
use super::positions::Positions;
use super::syntax::{Direction, Preference};
use crate::DatumError;
use regex_automata::util::look::LookMatcher;
use std::cell::Cell;
use std::collections::VecDeque;
use std::ops::{ControlFlow, Range};
use std::rc::Rc;

/// The steps that all matches in one text may take together: a fixed number, and more for each byte.
const STEPS_BASE: usize = 100_000_000;
const STEPS_PER_BYTE: usize = 500;
/// Most ends that one run collects.
const ENDS_MAX: usize = 4_096;
/// What the sets of positions for one text may take together. There is one for each lookaround and each level of groups.
const POSITIONS_BYTES_MAX: usize = 128 << 20;
const STEPS_BETWEEN_POLLS: usize = 4_096;

#[derive(Clone, Copy)]
struct Run {
    fragment: Fragment,
    direction: Direction,
    from: usize,
    to: usize,
    /// Paths begin only at `from`, not at every position.
    anchored: bool,
}

pub(super) struct Scanner<'a> {
    automaton: &'a Automaton,
    pub text: &'a str,
    /// Where the expression of each lookaround matches.
    lookarounds: Vec<Positions>,
    steps: usize,
    positions_bytes: Rc<Cell<usize>>,
    /// For each state, the last round in which a path reached it. Each position of each run is a new round.
    reached: Vec<usize>,
    round: usize,
    /// The states to visit at this position, and at the next one.
    pending: Vec<State>,
    next: Vec<State>,
}

impl<'a> Scanner<'a> {
    pub fn new(automaton: &'a Automaton, text: &'a str) -> Result<Scanner<'a>, DatumError> {
        let reached = vec![0; automaton.outgoing.len()];
        let mut scanner = Scanner {
            automaton,
            text,
            lookarounds: vec![],
            steps: 0,
            positions_bytes: Rc::default(),
            reached,
            round: 0,
            pending: vec![],
            next: vec![],
        };
        for (direction, fragment) in &automaton.lookarounds {
            let positions = scanner.matches_from(*fragment, *direction)?;
            scanner.lookarounds.push(positions);
        }
        Ok(scanner)
    }

    pub fn spend(&mut self, steps: usize) -> Result<(), DatumError> {
        if self.steps % STEPS_BETWEEN_POLLS + steps >= STEPS_BETWEEN_POLLS {
            crate::budget::spend(steps.max(STEPS_BETWEEN_POLLS))?;
        }

        self.steps += steps;
        let (bytes, limit) = (self.text.len(), STEPS_BASE + STEPS_PER_BYTE * self.text.len());
        if self.steps > limit {
            let why = format!(
                "regular expression is too complex: matching {bytes} bytes takes more than {limit} steps"
            );
            return Err(DatumError::InvalidRegularExpression(why));
        }
        Ok(())
    }

    /// The positions from which some match extends in that direction. One run the other way finds them all.
    pub fn matches_from(
        &mut self,
        fragment: Fragment,
        direction: Direction,
    ) -> Result<Positions, DatumError> {
        let (direction, from, to) = match direction {
            Direction::Forward => (Direction::Backward, self.text.len(), 0),
            Direction::Backward => (Direction::Forward, 0, self.text.len()),
        };
        self.collect(Run { fragment, direction, from, to, anchored: false })
    }

    /// The positions from `start` on at which a match begins that ends exactly at `end`.
    pub fn starts(&mut self, fragment: Fragment, start: usize, end: usize) -> Result<Positions, DatumError> {
        self.collect(Run { fragment, direction: Direction::Backward, from: end, to: start, anchored: true })
    }

    /// The earliest end of any match that begins at `from` or later.
    pub fn earliest_end(&mut self, fragment: Fragment, from: usize) -> Result<Option<usize>, DatumError> {
        let run = Run { fragment, direction: Direction::Forward, from, to: self.text.len(), anchored: false };
        let mut earliest = None;
        self.run(run, |end| {
            earliest = Some(end);
            ControlFlow::Break(())
        })?;
        Ok(earliest)
    }

    fn collect(&mut self, run: Run) -> Result<Positions, DatumError> {
        let mut positions = Positions::new(run.from);
        self.run(run, |at| {
            positions.insert(at);
            ControlFlow::Continue(())
        })?;

        positions.count_in(&self.positions_bytes);
        if self.positions_bytes.get() > POSITIONS_BYTES_MAX {
            return Err(DatumError::ProgramLimitExceeded(format!(
                "regular expression needs more than {POSITIONS_BYTES_MAX} bytes of memory for a text of {} bytes: use fewer groups",
                self.text.len()
            )));
        }
        Ok(positions)
    }

    /// Reports each position at which a path has passed the whole fragment.
    fn run(&mut self, run: Run, mut found: impl FnMut(usize) -> ControlFlow<()>) -> Result<(), DatumError> {
        let automaton = self.automaton;
        let is_forward = run.direction == Direction::Forward;
        let (edges, first, goal) = match run.direction {
            Direction::Forward => (&automaton.outgoing, run.fragment.entry, run.fragment.exit),
            Direction::Backward => (&automaton.incoming, run.fragment.exit, run.fragment.entry),
        };

        let mut chars = self.text[run.from.min(run.to)..run.from.max(run.to)].chars();
        let mut at = run.from;
        self.pending.clear();
        self.pending.push(first);
        while !self.pending.is_empty() {
            let c = if is_forward { chars.next() } else { chars.next_back() };
            self.advance(edges, goal, at, c)?;
            if self.reached[goal as usize] == self.round && found(at).is_break() {
                break;
            }

            let Some(c) = c else { break };
            at = if is_forward { at + c.len_utf8() } else { at - c.len_utf8() };
            if !run.anchored {
                self.pending.push(first);
            }
        }
        Ok(())
    }

    /// Follows all edges from the pending states. Afterwards the states beyond the character `c` are pending.
    fn advance(
        &mut self,
        edges: &[Vec<(Label, State)>],
        goal: State,
        at: usize,
        c: Option<char>,
    ) -> Result<(), DatumError> {
        self.round += 1;
        let mut steps = 1;
        while let Some(state) = self.pending.pop() {
            let before = std::mem::replace(&mut self.reached[state as usize], self.round);
            if before == self.round || state == goal {
                continue;
            }

            for &(label, to) in &edges[state as usize] {
                steps += 1;
                match label {
                    Label::Empty => self.pending.push(to),
                    Label::Anchor(look) if LookMatcher::new().matches(look, self.text.as_bytes(), at) => {
                        self.pending.push(to)
                    }
                    Label::Lookaround { index, negated }
                        if self.lookarounds[index as usize].contains(at) != negated =>
                    {
                        self.pending.push(to)
                    }
                    Label::Any => self.next.push(to),
                    Label::Char(wanted) if c == Some(wanted) => self.next.push(to),
                    Label::Class(class)
                        if c.is_some_and(|c| self.automaton.classes[class as usize].contains(c)) =>
                    {
                        self.next.push(to)
                    }
                    _ => {}
                }
            }
        }
        std::mem::swap(&mut self.pending, &mut self.next);
        self.spend(steps)
    }
}

/// The ends of a fragment's matches from one position, the preferred one first.
///
/// Mostly the first is taken. So the first run looks for one end, and each further run for twice as many.
pub(super) struct Ends {
    fragment: Fragment,
    preference: Preference,
    pub start: usize,
    /// Where further ends may lie.
    unexplored: Range<usize>,
    found: VecDeque<usize>,
    wanted: usize,
}

impl Ends {
    pub fn new(fragment: Fragment, preference: Option<Preference>, start: usize, limit: usize) -> Ends {
        let preference = preference.unwrap_or_default();
        Ends { fragment, preference, start, unexplored: start..limit + 1, found: VecDeque::new(), wanted: 1 }
    }

    /// The next end that `fits`.
    pub fn next(
        &mut self,
        scanner: &mut Scanner<'_>,
        fits: impl Fn(usize) -> bool,
    ) -> Result<Option<usize>, DatumError> {
        if self.found.is_empty() && !self.unexplored.is_empty() {
            self.explore(scanner, fits)?;
        }
        Ok(self.found.pop_front())
    }

    fn explore(&mut self, scanner: &mut Scanner<'_>, fits: impl Fn(usize) -> bool) -> Result<(), DatumError> {
        let to =
            (0..self.unexplored.end).rfind(|at| scanner.text.is_char_boundary(*at)).unwrap_or(self.start);
        let run = Run {
            fragment: self.fragment,
            direction: Direction::Forward,
            from: self.start,
            to,
            anchored: true,
        };
        scanner.run(run, |end| {
            if end < self.unexplored.start || !fits(end) {
                return ControlFlow::Continue(());
            }
            if self.preference == Preference::Longest {
                self.found.truncate(self.wanted - 1);
                self.found.push_front(end);
                return ControlFlow::Continue(());
            }
            self.found.push_back(end);
            if self.found.len() < self.wanted { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;

        match (self.found.get(self.wanted - 1), self.preference) {
            (Some(last), Preference::Longest) => self.unexplored.end = *last,
            (Some(last), Preference::Shortest) => self.unexplored.start = last + 1,
            (None, _) => self.unexplored.end = self.unexplored.start,
        }
        self.wanted = (self.wanted * 2).min(ENDS_MAX);
        Ok(())
    }
}
