//! Divides a match among the parts of its expression: earlier parts choose first, each by its own preference.
//!
//! A run backwards tells from where the later parts can still reach the end. So a first choice is final, unless a back
//! reference or a bound on repetitions refutes it.

use super::automaton::Fragment;
use super::parts::{Part, Shape};
use super::regex::Flags;
use super::scan::{Ends, Scanner};
use super::syntax::{Count, Preference};
use crate::DatumError;
use std::collections::HashSet;

/// The steps that one choice is charged, for its bookkeeping.
const CHOICE_STEPS: usize = 16;
/// Most rounds of one repetition that are remembered for stepping back.
const ROUNDS_MAX: usize = 1_000_000;

pub(super) type Span = (usize, usize);

pub(super) struct Divider<'a> {
    pub scanner: Scanner<'a>,
    pub flags: Flags,
    /// By the number of the group.
    pub spans: Vec<Option<Span>>,
}

impl Divider<'_> {
    /// Sets the groups of a part whose fragment matches the span. `false`: a back reference does not fit, and they stay unset.
    pub fn divide(&mut self, part: &Part, span: Span) -> Result<bool, DatumError> {
        self.scanner.spend(CHOICE_STEPS)?;
        match &part.shape {
            Shape::Plain => Ok(true),
            Shape::Group(number, inner) => {
                let fits = self.divide(inner, span)?;
                self.spans[*number] = fits.then_some(span);
                Ok(fits)
            }
            Shape::Sequence(parts) => self.sequence(parts, part.fragment, span),
            Shape::Choice(branches) => {
                for branch in branches {
                    if self.matches(branch, span)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            }
            Shape::Repetition(round, count) if span.0 == span.1 => {
                // A greedy group would rather match the empty text once than not at all.
                let declines = count.min == 0 && round.traits.preference == Some(Preference::Shortest);
                Ok(declines || (count.min <= 1 && self.matches(round, span)?) || count.min == 0)
            }
            Shape::Repetition(round, count) => self.repetition(round, *count, part.fragment, span),
            Shape::BackReference(group, count) => self.back_reference(*group, *count, span),
        }
    }

    /// As `divide`, where the fragment may not match.
    fn matches(&mut self, part: &Part, (start, end): Span) -> Result<bool, DatumError> {
        Ok(self.scanner.starts(part.fragment, start, end)?.contains(start)
            && self.divide(part, (start, end))?)
    }

    fn unset(&mut self, part: &Part) -> Result<(), DatumError> {
        self.scanner.spend(1)?;
        match &part.shape {
            Shape::Plain | Shape::BackReference(..) => Ok(()),
            Shape::Group(number, inner) => {
                self.spans[*number] = None;
                self.unset(inner)
            }
            Shape::Sequence(parts) | Shape::Choice(parts) => {
                parts.iter().try_for_each(|part| self.unset(part))
            }
            Shape::Repetition(round, _) => self.unset(round),
        }
    }

    fn sequence(&mut self, parts: &[Part], whole: Fragment, (start, end): Span) -> Result<bool, DatumError> {
        let ends_of = |part: &Part, from| Ends::new(part.fragment, part.traits.preference, from, end);
        // For each part so far: its choices, and the positions from which the parts behind it reach the end.
        let mut choices = vec![ends_of(&parts[0], start)];
        let mut viable = Vec::new();

        while let Some(i) = choices.len().checked_sub(1) {
            let (part, ends) = (&parts[i], &mut choices[i]);
            if viable.len() == i {
                viable.push(self.scanner.starts(
                    Fragment { entry: part.fragment.exit, ..whole },
                    start,
                    end,
                )?);
            }

            self.unset(part)?;
            let Some(middle) = ends.next(&mut self.scanner, |at| viable[i].contains(at))? else {
                choices.pop();
                continue;
            };
            if !self.divide(part, (ends.start, middle))? {
                continue;
            }

            if i + 2 < parts.len() {
                choices.push(ends_of(&parts[i + 1], middle));
            } else if self.divide(&parts[i + 1], (middle, end))? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Divides a span that is not empty into rounds. The groups keep what the last round gave them.
    fn repetition(
        &mut self,
        round: &Part,
        count: Count,
        whole: Fragment,
        (start, end): Span,
    ) -> Result<bool, DatumError> {
        let text = self.scanner.text;
        let viable = if count.min == 0 { Some(self.scanner.starts(whole, start, end)?) } else { None };
        let may_step_back = round.traits.refers_back || count.max.is_some();
        let ends_from = |from| Ends::new(round.fragment, round.traits.preference, from, end);

        // Each choice has the number of its round; without an upper bound, numbers beyond the lower one are alike.
        let mut choices = vec![(1, ends_from(start))];
        let mut tried = HashSet::new();
        while let Some((number, ends)) = choices.last_mut() {
            let (number, from) = (*number, ends.start);
            // A round may be empty only if the characters left are too few for the rounds that must follow.
            let may_be_empty = text[from..end].chars().nth(count.min.saturating_sub(number)).is_none();
            let may_go_on = |at| {
                count.max != Some(number)
                    && (at > from || may_be_empty)
                    && viable.as_ref().is_none_or(|v| v.contains(at))
            };
            let fits = |at| if at == end { number >= count.min } else { may_go_on(at) };

            self.unset(round)?;
            let Some(to) = ends.next(&mut self.scanner, fits)? else {
                choices.pop();
                continue;
            };
            if (to == end || round.traits.refers_back) && !self.divide(round, (from, to))? {
                continue;
            }
            if to == end {
                return Ok(true);
            }

            self.scanner.spend(CHOICE_STEPS)?;
            let number = (number + 1).min(count.max.unwrap_or(count.min));
            if !may_step_back {
                choices[0] = (number, ends_from(to));
            } else if tried.len() == ROUNDS_MAX {
                return Err(super::syntax::too_complex());
            } else if tried.insert((number, to)) {
                choices.push((number, ends_from(to)));
            }
        }
        Ok(false)
    }

    fn back_reference(&mut self, group: usize, count: Count, (start, end): Span) -> Result<bool, DatumError> {
        let Some((from, to)) = self.spans[group] else { return Ok(false) };
        if from == to {
            return Ok(start == end);
        }

        let (text, ignore_case) = (self.scanner.text, self.flags.ignore_case);
        let folds_unicode = self.flags.folds_unicode();
        let alike = |a: char, b: char| {
            a == b
                || (ignore_case && a.eq_ignore_ascii_case(&b))
                || (folds_unicode && a.to_lowercase().eq(b.to_lowercase()))
        };
        let mut rest = text[start..end].chars();
        let (mut copies, mut fits) = (0, ignore_case || (end - start).is_multiple_of(to - from));
        while fits && !rest.as_str().is_empty() {
            fits = count.max != Some(copies)
                && text[from..to].chars().all(|a| rest.next().is_some_and(|b| alike(a, b)));
            copies += 1;
        }

        self.scanner.spend(end - start - rest.as_str().len())?;
        Ok(fits && copies >= count.min)
    }
}
