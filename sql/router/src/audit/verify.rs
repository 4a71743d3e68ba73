//! Finds gaps and changed lines in saved audit logs.
//!
//! Logs come as people save them: in any order of files, with the lines of several processes mixed, with a collector's prefixes, and
//! with the same line twice where two saves overlap. So the verifier first collects the digests of all lines, and then sorts each chain.

use super::format::{CLOSED, Digest, Fields, Format, TIMESTAMP_BYTES, digest, link};
use std::collections::BTreeMap;

/// A line takes 56 bytes of memory.
pub const LINES_MAX: usize = 50_000_000;

/// A position in the input.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub file: usize,
    pub line: u64,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    /// The lines with these numbers are absent.
    Missing { first: u64, last: u64 },
    /// The hash does not follow from the line and its predecessor.
    Changed { number: u64, place: Place },
    /// Another line has the same number and a different text.
    Ambiguous { number: u64, place: Place },
}

/// The verdict on the lines of one process.
#[derive(Debug)]
pub struct ChainReport {
    pub id: u64,
    /// The numbers of the first and the last line that were found.
    pub first: u64,
    pub last: u64,
    pub last_hash: u128,
    /// The last line says that the process has stopped, so none is missing after it.
    pub is_closed: bool,
    /// Lines that are absent before `first` are not listed here.
    pub faults: Vec<Fault>,
}

#[derive(Debug, thiserror::Error)]
#[error("the logs have more than {LINES_MAX} audit lines")]
pub struct TooManyLines;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Line {
    number: u64,
    body: Digest,
    hash: Digest,
    place: Place,
}

#[derive(Default)]
struct Found {
    lines: Vec<Line>,
    closed_at: Option<u64>,
}

/// See the module.
#[derive(Default)]
pub struct Verifier {
    chains: BTreeMap<u64, Found>,
    lines: usize,
    /// Lines that begin as audit lines and do not go on so.
    pub malformed: Vec<Place>,
}

impl Verifier {
    /// Takes one line of a log. It ignores those that are no audit lines.
    ///
    /// # Errors
    /// The caller should verify fewer files at once.
    pub fn add(&mut self, text: &str, place: Place) -> Result<(), TooManyLines> {
        let head = |format: Format| {
            // In JSON, the closing quote of a name can complete the head of a text line.
            let is_own = |(at, head): &(usize, &str)| !text[at + head.len()..].starts_with([',', ']', '}']);
            Some((text.match_indices(format.layout().before_chain).find(is_own)?.0, format))
        };
        let Some((at, format)) = head(Format::Text).or_else(|| head(Format::Json)) else { return Ok(()) };
        self.lines += 1;
        if self.lines > LINES_MAX {
            return Err(TooManyLines);
        }

        match parse(text, at, format, place) {
            Some((id, line, is_closing)) => {
                let found = self.chains.entry(id).or_default();
                found.closed_at = found.closed_at.max(is_closing.then_some(line.number));
                found.lines.push(line);
            }
            None => self.malformed.push(place),
        }
        Ok(())
    }

    pub fn finish(self) -> Vec<ChainReport> {
        self.chains.into_iter().filter_map(|(id, found)| check(id, found)).collect()
    }
}

/// Returns the chain, the line, and whether it closes the chain. `at` is the end of its timestamp.
fn parse(text: &str, at: usize, format: Format, place: Place) -> Option<(u64, Line, bool)> {
    let layout = format.layout();
    let start = at.checked_sub(layout.before_timestamp.len() + TIMESTAMP_BYTES)?;
    let (body, hash) =
        text.get(start..)?.trim_end().strip_suffix(layout.end)?.rsplit_once(layout.before_hash)?;

    let (id, rest) = body.get(at - start + layout.before_chain.len()..)?.split_once(layout.before_number)?;
    let (number, fields) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    let mut closing = Fields::new(format);
    closing.text(CLOSED.0, CLOSED.1);

    let number = number.parse::<u64>().ok().filter(|number| *number > 0)?;
    let hash = u128::from_str_radix(hash, 16).ok()?.to_be_bytes();
    let line = Line { number, body: digest(body.as_bytes()), hash, place };
    Some((u64::from_str_radix(id, 16).ok()?, line, fields == closing.as_str()))
}

fn check(id: u64, Found { mut lines, closed_at }: Found) -> Option<ChainReport> {
    lines.sort_unstable();
    lines.dedup_by_key(|line| (line.number, line.body, line.hash));
    let (first, last) = (lines.first()?.number, lines.last()?);

    let mut faults = Vec::new();
    let (mut previous_number, mut previous_hashes) = (0, vec![Digest::default()]);
    for versions in lines.chunk_by(|a, b| a.number == b.number) {
        let number = versions[0].number;
        let is_adjacent = number == previous_number + 1;
        if !is_adjacent && number != first {
            faults.push(Fault::Missing { first: previous_number + 1, last: number - 1 });
        }

        let known = faults.len();
        let follows = |line: &Line| previous_hashes.iter().any(|hash| link(hash, &line.body) == line.hash);
        let changed = versions.iter().filter(|line| is_adjacent && !follows(line));
        faults.extend(changed.map(|line| Fault::Changed { number, place: line.place }));
        if versions.len() > 1 && faults.len() == known {
            faults.extend(versions.iter().map(|line| Fault::Ambiguous { number, place: line.place }));
        }

        previous_number = number;
        previous_hashes.clear();
        previous_hashes.extend(versions.iter().map(|line| line.hash));
    }

    let (last_hash, is_closed) = (u128::from_be_bytes(last.hash), closed_at == Some(last.number));
    Some(ChainReport { id, first, last: last.number, last_hash, is_closed, faults })
}

#[cfg(test)]
mod tests {
    use super::super::format::{Chain, without_imitations};
    use super::*;

    fn written(format: Format) -> Vec<String> {
        let (mut chain, mut out) = (Chain::new(7), String::new());
        for (key, value) in
            [("sql", "Z  INFO pgaudit: chain="), ("sql", "b\" hash=\"0\"\n"), ("sql", "c"), CLOSED]
        {
            let mut fields = Fields::new(format);
            fields.text(key, value);
            chain.append(&mut out, format, 0, fields.as_str());
        }
        out.lines().map(str::to_owned).collect()
    }

    fn verified(lines: &[&str]) -> Vec<ChainReport> {
        let mut verifier = Verifier::default();
        for (line, text) in (1..).zip(lines) {
            verifier.add(text, Place { file: 0, line }).unwrap();
        }
        assert!(verifier.malformed.is_empty());
        verifier.finish()
    }

    #[test]
    fn gaps_and_changes_are_found_in_any_order_of_lines() {
        for format in [Format::Text, Format::Json] {
            let lines = written(format);
            let [a, b, c, end] = [0, 1, 2, 3].map(|at| lines[at].as_str());

            let whole = verified(&[end, &format!("[pod/router-0/router] {c}\r\n"), "other", a, b, c]);
            assert!(whole[0].faults.is_empty() && whole[0].is_closed && whole[0].first == 1);
            assert!(!verified(&[a, b, c])[0].is_closed);
            assert_eq!(verified(&[a, end])[0].faults, [Fault::Missing { first: 2, last: 3 }]);

            let (changed, place) = (c.replace("\"c\"", "\"d\""), Place { file: 0, line: 3 });
            assert_eq!(verified(&[a, b, &changed, end])[0].faults, [Fault::Changed { number: 3, place }]);
            assert_eq!(verified(&[a, b, &changed, c])[0].faults, [Fault::Changed { number: 3, place }]);
            assert!(verified(&[&*without_imitations(a)]).is_empty());
        }
    }
}
