//! `ts_rank`: by how near the query's lexemes are to each other if its top operator is AND or a phrase, else by how often they occur.

use super::scale::{self, Scale, binary_log, length};
use crate::error::{Host, Result};
use crate::query::{Node, Operand, Operator, Query};
use crate::vector::{Entry, Position, Vector, Weight};

/// The sum of 1/n² over all n, to the digits that PostgreSQL takes.
const SERIES_LIMIT: f64 = 1.644_934_066_85;
/// Words that are further apart count for next to nothing.
const NEAR_WORDS_MAX: u16 = 100;

/// # Errors
/// `Interrupted`.
pub fn by_frequency(vector: Vector<'_>, query: &Query, scale: &Scale, host: &dyn Host) -> Result<f32> {
    let Some(root) = query.root().filter(|_| !vector.is_empty()) else { return Ok(0.0) };
    let mut operands = query.operands();
    operands.sort_by_key(|operand| &operand.lexeme);
    operands.dedup_by_key(|operand| &operand.lexeme);

    let mut rank = match root {
        Node::Pair(Operator::And | Operator::Phrase(_), _) if operands.len() > 1 => {
            by_nearness(vector, &operands, scale, host)?.unwrap_or(1e-20)
        }
        _ => by_occurrences(vector, &operands, scale, host)?,
    };

    let lexemes = vector.len() as f64;
    if scale.divides_by(scale::LOG_OF_LENGTH) {
        rank = (f64::from(rank) / binary_log(length(vector) + 1.0)) as f32;
    }
    if scale.divides_by(scale::LENGTH) {
        rank /= length(vector) as f32;
    }
    if scale.divides_by(scale::LEXEMES) {
        rank /= lexemes as f32;
    }
    if scale.divides_by(scale::LOG_OF_LEXEMES) {
        rank = (f64::from(rank) / binary_log(lexemes + 1.0)) as f32;
    }
    if scale.divides_by(scale::ITSELF_PLUS_ONE) {
        rank /= rank + 1.0;
    }
    Ok(rank)
}

/// A lexeme without positions counts as one light word at the end.
fn positions(entry: Entry<'_>) -> impl Iterator<Item = Position> {
    entry.positions().chain(entry.is_stripped().then_some(Position { at: Position::LAST, weight: Weight::D }))
}

/// The n-th occurrence of a lexeme counts for 1/n² of its weight, but the heaviest counts fully.
fn by_occurrences(vector: Vector<'_>, operands: &[&Operand], scale: &Scale, host: &dyn Host) -> Result<f32> {
    let mut rank = 0.0_f32;
    for entry in operands.iter().flat_map(|operand| operand.entries(vector)) {
        host.spend(16 + entry.positions().len())?;
        let (mut sum, mut heaviest, mut its_share) = (0.0_f32, -1.0_f32, 0.0_f32);
        for (before, position) in positions(entry).enumerate() {
            let weight = scale.of(position.weight);
            let share = weight / (before + 1).pow(2) as f32;
            sum += share;
            if weight > heaviest {
                (heaviest, its_share) = (weight, share);
            }
        }
        rank = (f64::from(rank) + f64::from(heaviest + sum - its_share) / SERIES_LIMIT) as f32;
    }
    Ok(rank / operands.len() as f32)
}

/// Each pair of occurrences of two operands is a chance that the document fits. `None`: there is no pair.
fn by_nearness(
    vector: Vector<'_>,
    operands: &[&Operand],
    scale: &Scale,
    host: &dyn Host,
) -> Result<Option<f32>> {
    let (mut rank, mut earlier) = (None::<f32>, Vec::<Entry<'_>>::new());
    for operand in operands {
        // Of a prefix, later operands meet only the last lexeme.
        let mut last = None;
        for entry in operand.entries(vector) {
            for other in &earlier {
                host.spend(16 * (1 + entry.positions().len() * other.positions().len()))?;
                for chance in chances(entry, *other, scale) {
                    let either =
                        |rank: f32| (1.0 - (1.0 - f64::from(rank)) * (1.0 - f64::from(chance))) as f32;
                    rank = Some(rank.map_or(chance, either));
                }
            }
            last = Some(entry);
        }
        earlier.extend(last);
    }
    Ok(rank)
}

fn chances(a: Entry<'_>, b: Entry<'_>, scale: &Scale) -> impl Iterator<Item = f32> {
    let pairs = positions(a).flat_map(move |first| positions(b).map(move |second| (first, second)));
    pairs.filter_map(move |(first, second)| {
        let nearness = match first.at.abs_diff(second.at) {
            0 if !a.is_stripped() && !b.is_stripped() => return None,
            words @ 1..=NEAR_WORDS_MAX => {
                (1.0 / (1.005 + 0.05 * (f64::from(words) / 1.5 - 2.0).exp())) as f32
            }
            _ => 1e-30,
        };
        Some(f64::from(scale.of(first.weight) * scale.of(second.weight) * nearness).sqrt() as f32)
    })
}
