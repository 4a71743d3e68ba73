//! The type `lquery`: a pattern for a whole path. A value holds its canonical text.
//!
//! Matching takes one level after the other, and keeps the set of positions in the path at which the levels so far can end. So it
//! tests each label at most once for each level, however many levels have counts.

use super::label::{LEVELS_MAX, LabelPattern, Source, check_level_count, is_label_char};
use super::path::Path;
use crate::members::detailed;
use datum::{DatumError, TypeId, budget};
use std::fmt;

pub const LQUERY: TypeId = TypeId(12_904);
pub const LQUERY_ARRAY: TypeId = TypeId(12_905);
/// Limits both the variants of a level and the bytes that PostgreSQL needs for them.
const LEVEL_SIZE_MAX: usize = 65_535;

pub struct Lquery<'a>(pub Vec<Level<'a>>);

/// Matches a run of labels.
pub struct Level<'a> {
    /// Empty for `*`, which matches any label.
    pub variants: Vec<LabelPattern<'a>>,
    pub is_negated: bool,
    /// The least and the most labels, if they were written.
    count: Option<(usize, usize)>,
}

impl<'a> Lquery<'a> {
    pub fn parse(text: &'a str) -> Result<Lquery<'a>, DatumError> {
        check_level_count("lquery items", text.split('.').count())?;

        let mut parser = Parser { source: Source { type_name: "lquery", text }, rest: text };
        let mut levels = vec![parser.level()?];
        while !parser.rest.is_empty() {
            parser.expect('.')?;
            levels.push(parser.level()?);
        }
        Ok(Lquery(levels))
    }

    pub fn matches(&self, path: Path<'_>) -> Result<bool, DatumError> {
        let labels: Vec<&str> = path.labels().collect();
        let mut positions = vec![0];
        for level in &self.0 {
            positions = level.ends(&labels, &positions)?;
        }
        Ok(positions.last() == Some(&labels.len()))
    }
}

impl Level<'_> {
    /// The least and the most labels that it matches.
    pub fn bounds(&self) -> (usize, usize) {
        self.count.unwrap_or(if self.variants.is_empty() { (0, LEVELS_MAX) } else { (1, 1) })
    }

    fn accepts(&self, label: &str) -> Result<bool, DatumError> {
        for variant in &self.variants {
            if variant.matches(label)? {
                return Ok(!self.is_negated);
            }
        }
        Ok(self.is_negated || self.variants.is_empty())
    }

    /// The positions at which a run of its labels ends that begins at one of `starts`. Both lists ascend.
    fn ends(&self, labels: &[&str], starts: &[usize]) -> Result<Vec<usize>, DatumError> {
        let (Some(&first), Some(&last)) = (starts.first(), starts.last()) else { return Ok(Vec::new()) };
        let (min, max) = self.bounds();
        let last_end = (last + max).min(labels.len());
        budget::spend(1 + last_end - first)?;

        // The level accepts all labels from `run_start` to `end`. The best start is the last one that is far enough from `end`.
        let (mut run_start, mut best, mut waiting) = (first, None, starts.iter().copied().peekable());
        let mut ends = Vec::new();
        for end in first..=last_end {
            if end > first && !self.accepts(labels[end - 1])? {
                run_start = end;
            }
            best = waiting.next_if(|start| start + min <= end).or(best);
            if best.is_some_and(|start| start >= run_start && end - start <= max) {
                ends.push(end);
            }
        }
        Ok(ends)
    }
}

struct Parser<'a> {
    source: Source<'a>,
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn take(&mut self, sign: char) -> bool {
        let after = self.rest.strip_prefix(sign);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn expect(&mut self, sign: char) -> Result<(), DatumError> {
        if self.take(sign) { Ok(()) } else { Err(self.source.unexpected(self.rest)) }
    }

    fn level(&mut self) -> Result<Level<'a>, DatumError> {
        let mut level = Level { variants: Vec::new(), is_negated: false, count: None };
        if !self.take('*') {
            level.is_negated = self.take('!');
            level.variants = self.variants(level.is_negated)?;
        }
        if self.take('{') {
            level.count = Some(self.count()?);
        }
        Ok(level)
    }

    fn variants(&mut self, follows_negation: bool) -> Result<Vec<LabelPattern<'a>>, DatumError> {
        let too_large = |message: &str, detail: String| Err(detailed(*b"54000", message, detail));

        let mut variants = Vec::new();
        while variants.is_empty() || self.take('|') {
            budget::poll()?;
            if variants.len() == LEVEL_SIZE_MAX {
                let detail = format!("Number of variants exceeds the maximum allowed ({LEVEL_SIZE_MAX}).");
                return too_large("lquery level has too many variants", detail);
            }
            // A label that is missing after `!` has an error of its own.
            if !(self.rest.starts_with(is_label_char) || (follows_negation && variants.is_empty())) {
                return Err(self.source.unexpected(self.rest));
            }

            let (variant, rest) = LabelPattern::split(self.rest);
            if !(rest.is_empty() || rest.starts_with(['|', '{', '.'])) {
                return Err(self.source.unexpected(rest));
            }
            self.source.check_label(variant.text, &self.rest[variant.text.len()..])?;
            variants.push(variant);
            self.rest = rest;
        }

        let bytes: usize = variants.iter().map(|variant| 8 + variant.text.len().next_multiple_of(8)).sum();
        if 16 + bytes > LEVEL_SIZE_MAX {
            let detail = format!("Total size of level exceeds the maximum allowed ({LEVEL_SIZE_MAX} bytes).");
            return too_large("lquery level is too large", detail);
        }
        Ok(variants)
    }

    /// Reads `n}`, `n,}`, `,m}`, `n,m}` or `,}`.
    fn count(&mut self) -> Result<(usize, usize), DatumError> {
        let low = self.limit("Low")?;
        if let Some(exact) = low
            && self.take('}')
        {
            return Ok((exact, exact));
        }
        self.expect(',')?;

        let before = self.rest;
        let (low, high) = (low.unwrap_or(0), self.limit("High")?.unwrap_or(LEVELS_MAX));
        if low > high {
            let at = self.source.position(before);
            let detail = format!("Low limit ({low}) is greater than high limit ({high}), at character {at}.");
            return Err(detailed(*b"42601", "lquery syntax error", detail));
        }
        self.expect('}')?;
        Ok((low, high))
    }

    fn limit(&mut self, name: &str) -> Result<Option<usize>, DatumError> {
        let after = self.rest.trim_start_matches(|character: char| character.is_ascii_digit());
        let digits = &self.rest[..self.rest.len() - after.len()];
        let limit = digits.parse::<usize>().ok().filter(|limit| *limit <= LEVELS_MAX);
        if limit.is_none() && !digits.is_empty() {
            let at = self.source.position(self.rest);
            let detail = format!(
                "{name} limit ({digits}) exceeds the maximum allowed ({LEVELS_MAX}), at character {at}."
            );
            return Err(detailed(*b"54000", "lquery syntax error", detail));
        }
        self.rest = after;
        Ok(limit)
    }
}

impl fmt::Display for Lquery<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0
            .iter()
            .enumerate()
            .try_for_each(|(at, level)| write!(f, "{}{level}", if at > 0 { "." } else { "" }))
    }
}

impl fmt::Display for Level<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.variants.is_empty() {
            f.write_str("*")?;
        } else if self.is_negated {
            f.write_str("!")?;
        }
        for (at, variant) in self.variants.iter().enumerate() {
            write!(f, "{}{variant}", if at > 0 { "|" } else { "" })?;
        }

        match self.count {
            None => Ok(()),
            Some((low, high)) if low == high => write!(f, "{{{low}}}"),
            Some((0, LEVELS_MAX)) if self.variants.is_empty() => Ok(()),
            Some((0, LEVELS_MAX)) => f.write_str("{,}"),
            Some((0, high)) => write!(f, "{{,{high}}}"),
            Some((low, LEVELS_MAX)) => write!(f, "{{{low},}}"),
            Some((low, high)) => write!(f, "{{{low},{high}}}"),
        }
    }
}
