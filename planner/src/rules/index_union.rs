//! Lets several indexes serve one OR together: each alternative is read by the index that suits it best.
//!
//! All conditions stay in the filter, so the reads need only reach every row that meets one.

use super::Rules;
use super::estimate::Access;
use super::index_match::Match;
use super::spans::unguarded;
use super::split_or::branches;
use crate::plan::{IndexRead, IndexSpan, Scan};
use crate::scalar::Scalar;

/// Disjunctions of one scan that are tried, and the alternatives of each.
const DISJUNCTIONS_MAX: usize = 4;
const ALTERNATIVES_MAX: usize = 1_000;
/// Each search of an inverted index is a read of its own.
const READS_MAX: usize = 32;
/// Nodes of the other conditions that are matched again with each alternative.
const SHARED_NODES_MAX: usize = 64;
/// How deep an OR may lie within alternatives that no single index serves.
const DEPTH_MAX: usize = 3;
/// Entries that can be read in the time of one seek.
const SEEK_ENTRIES: f64 = 2.0;

impl Rules<'_, '_> {
    /// One match for each of the conditions that is an OR of which indexes serve all alternatives.
    pub(super) fn match_unions(&mut self, s: &Scan, conditions: &[Scalar]) -> Vec<Match> {
        let disjunctions = conditions.iter().filter(|condition| matches!(condition, Scalar::Or(_)));
        if s.table.descriptor.indexes.is_empty() || disjunctions.clone().next().is_none() {
            return Vec::new();
        }

        let mut room = SHARED_NODES_MAX;
        let mut is_small = |condition: &&Scalar| {
            let mut nodes = 0;
            let is_large = matches!(condition, Scalar::Or(_))
                || condition.any(&mut |_| {
                    nodes += 1;
                    nodes > room
                });
            room -= if is_large { 0 } else { nodes };
            !is_large
        };
        let shared: Vec<Scalar> = conditions.iter().filter(&mut is_small).cloned().collect();

        let union = |disjunction: &Scalar| {
            let mut others = Vec::new();
            self.add_alternatives(s, disjunction, &shared, DEPTH_MAX, &mut others)?;
            let IndexRead { index_id, spans } = (others.len() > 1).then(|| others.remove(0))?;
            Some(Match { index_id, spans, others, used: Vec::new(), is_unique: false, is_covering: false })
        };
        disjunctions.take(DISJUNCTIONS_MAX).filter_map(union).collect()
    }

    /// Adds reads that reach all rows of an OR which also meet `shared`. `None`: some alternative needs the whole table.
    fn add_alternatives(
        &mut self,
        s: &Scan,
        disjunction: &Scalar,
        shared: &[Scalar],
        depth: usize,
        reads: &mut Vec<IndexRead>,
    ) -> Option<()> {
        for parts in branches(disjunction).filter(|all| all.len() <= ALTERNATIVES_MAX && depth > 0)? {
            let free = parts.iter().zip(unguarded(&parts, &s.fetch_ids)).filter(|(_, is_free)| *is_free);
            let own: Vec<Scalar> = free.map(|(part, _)| (*part).clone()).collect();
            let Some(best) = self.narrowest(s, &[&own[..], shared].concat()) else {
                let inner = own.iter().find(|part| matches!(part, Scalar::Or(_)))?;
                self.add_alternatives(s, inner, shared, depth - 1, reads)?;
                continue;
            };

            let is_inverted = s.table.descriptor.index(best.index_id)?.is_inverted();
            match reads.iter().position(|read| read.index_id == best.index_id && !is_inverted) {
                Some(at) => reads[at].spans.extend(best.spans),
                None if reads.len() < READS_MAX => reads.push(best),
                None => return None,
            }
        }
        Some(())
    }

    /// The read of one index that takes the least for the rows that meet some conditions. `None`: each has all rows.
    fn narrowest(&mut self, s: &Scan, conditions: &[Scalar]) -> Option<IndexRead> {
        let (table, facts) = (&*s.table.descriptor, self.facts(&s.table));
        let mut best: Option<(f64, IndexRead)> = None;
        for index in
            std::iter::once(&table.primary).chain(table.indexes.iter().filter(|index| index.is_public()))
        {
            let Some(candidate) = self.candidate(s, index, conditions) else { continue };
            let Match { index_id, spans, .. } = self.match_index(s, table, &candidate, conditions, None);

            let entries = |span: &IndexSpan| {
                let access = Access::of_span(table, index, span, &facts);
                (!access.is_whole).then_some(access.rows + access.seeks * SEEK_ENTRIES)
            };
            let Some(entries) = spans.iter().map(entries).sum::<Option<f64>>() else { continue };
            if best.as_ref().is_none_or(|(least, _)| entries < *least) {
                best = Some((entries, IndexRead { index_id, spans }));
            }
        }
        best.map(|(_, read)| read)
    }
}
