//! `ts_rank_cd`: by the *covers* of a query, the shortest stretches that match it. Short covers with heavy words count most.
//!
//! Source: Clarke, Cormack and Tudhope, "Relevance ranking for one to three term queries", 2000.

use super::scale::{self, Scale, binary_log, length};
use crate::error::{Host, Result};
use crate::query::Query;
use crate::stretch::Stretch;
use crate::vector::{Position, Vector};

/// A position of a lexeme for which an operand stands.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Hit<'v> {
    position: Position,
    lexeme: &'v [u8],
    operand: usize,
}

/// The hits of one word.
type Word<'h, 'v> = &'h [Hit<'v>];

/// Lexemes without positions are ignored.
///
/// # Errors
/// `Interrupted`.
pub fn by_covers(vector: Vector<'_>, query: &Query, scale: &Scale, host: &dyn Host) -> Result<f32> {
    let mut stretch = Stretch::new(query);
    let hits = hits(vector, &stretch, host)?;
    let words: Vec<Word<'_, '_>> =
        hits.chunk_by(|a, b| (a.position, a.lexeme) == (b.position, b.lexeme)).collect();
    if words.is_empty() {
        return Ok(0.0);
    }

    let (mut rank, mut middles, mut from) = (0.0, Vec::new(), 0);
    while let Some(end) = first_match(&mut stretch, &words, from..words.len(), host)? {
        let start = first_match(&mut stretch, &words, (from..=end).rev(), host)?.unwrap_or(from);
        let (first, last) = (words[start][0].position.at, words[end][0].position.at);
        let lightness: f64 =
            words[start..=end].iter().map(|word| 1.0 / f64::from(scale.of(word[0].position.weight))).sum();

        // Several words can have one position, and then those in between cannot be counted.
        let others = usize::from(last - first).checked_sub(end - start).unwrap_or((end - start) / 2);
        rank += (end - start + 1) as f64 / lightness / (1 + others) as f64;
        middles.push(f64::from(first + last) / 2.0);
        from = start + 1;
    }
    Ok(normalized(rank, &middles, vector, scale) as f32)
}

fn hits<'v>(vector: Vector<'v>, stretch: &Stretch<'_>, host: &dyn Host) -> Result<Vec<Hit<'v>>> {
    let mut hits = Vec::new();
    for (number, operand) in stretch.operands.iter().enumerate() {
        for entry in operand.entries(vector) {
            host.spend(32 * (1 + entry.positions().len()))?;
            let admitted = entry.positions().filter(|position| operand.admits(position.weight));
            hits.extend(admitted.map(|position| Hit { position, lexeme: entry.bytes, operand: number }));
        }
    }
    hits.sort_unstable();
    Ok(hits)
}

/// Takes words in this order until the query matches them, and gives the last.
fn first_match(
    stretch: &mut Stretch<'_>,
    words: &[Word<'_, '_>],
    order: impl Iterator<Item = usize>,
    host: &dyn Host,
) -> Result<Option<usize>> {
    stretch.clear();
    for (count, at) in order.enumerate() {
        host.spend(count)?;
        words[at].iter().for_each(|hit| stretch.add(hit.operand, hit.position.at.into()));
        if stretch.matches(host)? {
            return Ok(Some(at));
        }
    }
    Ok(None)
}

fn normalized(mut rank: f64, middles: &[f64], vector: Vector<'_>, scale: &Scale) -> f64 {
    let distances = middles.windows(2).map(|pair| pair[1] - pair[0]).filter(|distance| *distance > 0.0);
    let (nearness, lexemes) = (distances.map(f64::recip).sum::<f64>(), vector.len() as f64);

    if scale.divides_by(scale::LOG_OF_LENGTH) {
        rank /= (length(vector) + 1.0).ln();
    }
    if scale.divides_by(scale::LENGTH) {
        rank /= length(vector);
    }
    if scale.divides_by(scale::DISTANCE_OF_COVERS) && nearness > 0.0 {
        rank /= middles.len() as f64 / nearness;
    }
    if scale.divides_by(scale::LEXEMES) {
        rank /= lexemes;
    }
    if scale.divides_by(scale::LOG_OF_LEXEMES) {
        rank /= binary_log(lexemes + 1.0);
    }
    if scale.divides_by(scale::ITSELF_PLUS_ONE) {
        rank /= rank + 1.0;
    }
    rank
}
