//! The Levenshtein distance: the lowest cost of the insertions, deletions and substitutions that turn one text into another.

use datum::{DatumError, budget};

/// The most characters of each text, as in PostgreSQL. The work grows with the product of their lengths.
const CHARACTERS_MAX: usize = 255;

#[derive(Clone, Copy)]
pub(super) struct Costs {
    insertion: i64,
    deletion: i64,
    substitution: i64,
}

impl Costs {
    pub const UNIT: Costs = Costs { insertion: 1, deletion: 1, substitution: 1 };

    pub fn new(insertion: i32, deletion: i32, substitution: i32) -> Costs {
        Costs { insertion: insertion.into(), deletion: deletion.into(), substitution: substitution.into() }
    }

    /// The cost of changing only the length of a text. No edit between texts of these lengths is cheaper.
    fn of_lengths(self, source: usize, target: usize) -> i64 {
        source.abs_diff(target) as i64 * if source < target { self.insertion } else { self.deletion }
    }
}

/// Returns `bound + 1` as soon as the distance is known to exceed a `bound` that is not negative.
pub(super) fn levenshtein(
    source: &str,
    target: &str,
    costs: Costs,
    bound: Option<i32>,
) -> Result<i32, DatumError> {
    let lengths = (source.chars().count(), target.chars().count());
    let distance = if source.is_empty() || target.is_empty() {
        costs.of_lengths(lengths.0, lengths.1)
    } else if lengths.0.max(lengths.1) > CHARACTERS_MAX {
        return Err(DatumError::InvalidParameterValue(format!(
            "levenshtein argument exceeds maximum length of {CHARACTERS_MAX} characters"
        )));
    } else {
        budget::spend(lengths.0 * lengths.1)?;
        let bound = bound.filter(|bound| *bound >= 0).map(i64::from);
        let [source, target] = [source, target].map(|text| text.chars().collect::<Vec<char>>());
        distance(&source, &target, costs, bound)
    };
    i32::try_from(distance).map_err(|_| DatumError::out_of_range("levenshtein distance"))
}

/// Keeps one row of the usual matrix: the distance from each prefix of `source` to the part of `target` that has been read.
fn distance(source: &[char], target: &[char], costs: Costs, bound: Option<i64>) -> i64 {
    let mut row: Vec<i64> = (0..=source.len()).map(|length| costs.of_lengths(length, 0)).collect();

    for (read, wanted) in target.iter().enumerate() {
        let lowest_total = |(length, cost): (usize, &i64)| {
            cost + costs.of_lengths(source.len() - length, target.len() - read)
        };
        if let Some(bound) = bound
            && row.iter().enumerate().map(lowest_total).all(|total| total > bound)
        {
            return bound + 1;
        }

        let mut diagonal = row[0];
        row[0] += costs.insertion;
        for (at, character) in source.iter().enumerate() {
            let substituted = diagonal + if character == wanted { 0 } else { costs.substitution };
            diagonal = row[at + 1];
            row[at + 1] = substituted.min(diagonal + costs.insertion).min(row[at] + costs.deletion);
        }
    }
    bound.map_or(row[source.len()], |bound| row[source.len()].min(bound + 1))
}
