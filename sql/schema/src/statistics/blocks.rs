//! Chooses the blocks of a large table that ANALYZE reads.
//!
//! The keys alone do not tell where the rows are: one tenant of a million may have half of them. But each leaseholder knows the keys
//! at which its store's blocks end. These divide the table into spans of about 8 KiB, without gaps or overlaps, and the spans are
//! chosen at random. Every row is thus about equally likely to be read, whatever its key, width or history.
//!
//! ```text
//! ranges   |      |      |      |      |      a very large table: only some groups of ranges are asked
//! blocks   ||||||||      ||||||||
//! strata   [  ][  ]      [  ][  ]             each sweep takes one block of each stratum
//! ```

use futures::{StreamExt, TryStreamExt, stream};
use kv::reply::RangeInfoReply;
use kv::request::{RangeInfo, SYSTEM_PRINCIPAL};
use kv::{BatchRequest, Header, Key, Reply, Request, Span};
use std::ops::Range;
use txn::{Db, TxnError};

/// The blocks of one sweep over the table.
pub const STRATA: usize = 1_024;
/// Further sweeps make up for wide or deleted rows.
const SWEEPS_MAX: usize = 4;
const BATCHES_PER_SWEEP: usize = 8;
/// A table within either limit is read whole.
const SMALL_BLOCKS_MAX: usize = 2 * STRATA;
const SMALL_BYTES_MAX: u64 = 16 << 20;
/// Neighbouring ranges form groups of at least this size, so that small ranges do not crowd out large ones.
const GROUP_BYTES_MIN: u64 = 64 << 20;
const GROUPS_MAX: usize = 32;
const RANGES_AT_ONCE: usize = 4;

/// Returns a random number below its argument.
type Random<'a> = &'a (dyn Fn(usize) -> usize + Sync);

pub struct Block {
    pub span: Span,
    /// Blocks that were not chosen independently have the same number.
    pub cluster: u16,
}

pub struct Sample {
    /// Each batch is in key order and spread over the whole table, so the reader may stop after any.
    pub batches: Vec<Vec<Block>>,
    /// The blocks of the whole table.
    pub all_blocks: f64,
}

/// The part of a table in neighbouring ranges.
#[derive(Clone)]
pub struct Group {
    span: Span,
    /// The size of the ranges, which may include other tables.
    bytes: u64,
}

/// Divides a span into groups of ranges. `None`: it is small, or its ranges are hidden from this process.
pub async fn groups_of(db: &Db, span: Span) -> Result<Option<Vec<Group>>, TxnError> {
    let parts = db.sender().cut_by_ranges(span, 0).await?;
    let Some(answers) = ask_all(db, parts, Question::Size).await? else { return Ok(None) };

    let groups = group(answers.into_iter().flatten().map(|(span, info)| Group { span, bytes: info.bytes }));
    Ok((bytes_of(&groups) > SMALL_BYTES_MAX).then_some(groups))
}

fn group(ranges: impl Iterator<Item = Group>) -> Vec<Group> {
    let mut groups: Vec<Group> = Vec::new();
    for range in ranges {
        match groups.last_mut() {
            Some(last) if last.bytes < GROUP_BYTES_MIN => {
                last.span.end = range.span.end;
                last.bytes += range.bytes;
            }
            _ => groups.push(range),
        }
    }
    groups
}

fn bytes_of(groups: &[Group]) -> u64 {
    groups.iter().map(|group| group.bytes).sum()
}

/// `None`: the table is small, or a leaseholder reports no blocks, as those before release 0.10 do.
pub async fn choose(db: &Db, groups: &[Group]) -> Result<Option<Sample>, TxnError> {
    let random = |below: usize| db.entropy().below(below as u64) as usize;
    let (chosen, scale) = choose_groups(groups, &random);
    let Some(answers) = ask_all(db, chosen, Question::Blocks).await? else { return Ok(None) };

    let mut boundaries = Vec::new();
    for ranges in answers {
        let mut keys: Vec<Key> = ranges.iter().take(1).map(|(span, _)| span.start.clone()).collect();
        for (span, info) in ranges {
            let Some(inner) = info.block_boundaries else { return Ok(None) };
            keys.extend(inner.keys);
            keys.push(span.end);
        }
        boundaries.push(keys);
    }
    Ok(choose_blocks(&boundaries, scale, &random))
}

/// Divides the positions below `len` into `count` runs of nearly equal length.
fn strata(len: usize, count: usize) -> impl Iterator<Item = Range<usize>> {
    (0..count).map(move |at| at * len / count..(at + 1) * len / count)
}

/// Also returns how many times larger the table is than the chosen groups.
fn choose_groups(groups: &[Group], random: Random<'_>) -> (Vec<Span>, f64) {
    let chosen: Vec<Group> = strata(groups.len(), groups.len().min(GROUPS_MAX))
        .map(|stratum| groups[stratum.start + random(stratum.len())].clone())
        .collect();
    let scale = bytes_of(groups) as f64 / bytes_of(&chosen) as f64;
    (chosen.into_iter().map(|group| group.span).collect(), scale)
}

/// `boundaries` has those of each chosen group, with both of its ends.
fn choose_blocks(boundaries: &[Vec<Key>], scale: f64, random: Random<'_>) -> Option<Sample> {
    let mut blocks: Vec<(usize, &[Key])> = Vec::new();
    for (group, keys) in boundaries.iter().enumerate() {
        blocks.extend(keys.windows(2).map(|ends| (group, ends)));
    }
    let all_blocks = blocks.len() as f64 * scale;
    if all_blocks <= SMALL_BLOCKS_MAX as f64 {
        return None;
    }

    let sweeps = (blocks.len() / STRATA).clamp(1, SWEEPS_MAX);
    let mut batches: Vec<Vec<Block>> = (0..sweeps * BATCHES_PER_SWEEP).map(|_| Vec::new()).collect();
    for (at, stratum) in strata(blocks.len(), blocks.len().min(STRATA)).enumerate() {
        let (len, offset) = (stratum.len(), random(stratum.len()));
        for sweep in 0..sweeps {
            let (group, ends) = blocks[stratum.start + (offset + sweep * len / sweeps) % len];
            let cluster = if scale > 1.0 { group } else { sweep * STRATA + at };
            let block = Block { span: Span::new(ends[0].clone(), ends[1].clone()), cluster: cluster as u16 };
            batches[sweep * BATCHES_PER_SWEEP + at % BATCHES_PER_SWEEP].push(block);
        }
    }
    Some(Sample { batches, all_blocks })
}

#[derive(Clone, Copy, PartialEq)]
enum Question {
    Size,
    Blocks,
}

/// For each range of a span: its part of the span, and its reply.
type Answers = Vec<(Span, RangeInfoReply)>;

async fn ask_all(db: &Db, spans: Vec<Span>, question: Question) -> Result<Option<Vec<Answers>>, TxnError> {
    let asked: Vec<_> = spans.into_iter().map(|span| ask(db, span, question)).collect();
    let answers: Vec<Option<Answers>> = stream::iter(asked).buffered(RANGES_AT_ONCE).try_collect().await?;
    Ok(answers.into_iter().collect())
}

/// Follows the ranges' own descriptors, since cached ones may predate a split. `None`: a descriptor conceals its span.
async fn ask(db: &Db, mut rest: Span, question: Question) -> Result<Option<Answers>, TxnError> {
    let mut answers = Answers::new();
    while rest.start < rest.end {
        let header = Header {
            principal: SYSTEM_PRINCIPAL.into(),
            gateway_region: db.gateway_region().to_owned(),
            block_boundaries_of: (question == Question::Blocks).then(|| Box::new(rest.clone())),
            ..Default::default()
        };
        let request = Request::RangeInfo(RangeInfo { key: rest.start.clone() });
        let mut reply = db.sender().send(BatchRequest::new(header, [request])).await?;
        let info = match reply.replies.pop().and_then(|last| last.reply) {
            Some(Reply::RangeInfo(info)) if info.range.span.contains(&rest.start) => info,
            _ => return Ok(None),
        };

        let end = info.range.span.end_key().min(rest.end.clone());
        answers.push((Span::new(std::mem::replace(&mut rest.start, end.clone()), end), info));
    }
    Ok(Some(answers))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn key(n: usize) -> Key {
        Key::copy_from_slice(&n.to_be_bytes())
    }

    #[test]
    fn a_sample_is_bounded_spread_evenly_and_has_no_block_twice() {
        let sample =
            |blocks: usize| choose_blocks(&[(0..=blocks).map(key).collect()], 1.0, &|below| below - 1);
        assert!(sample(SMALL_BLOCKS_MAX).is_none());

        for (blocks, chosen) in [(2_049, 2_048), (5_000, 4_096), (300_000, 4_096)] {
            let Sample { batches, all_blocks } = sample(blocks).unwrap();
            let spans: BTreeSet<&[u8]> =
                batches.iter().flatten().map(|block| &block.span.start[..]).collect();
            assert_eq!((spans.len(), batches.len() * 128, all_blocks), (chosen, chosen, blocks as f64));
            for batch in &batches {
                assert!(batch.is_sorted_by_key(|block| &block.span));
                assert_eq!(batch.iter().filter(|block| block.span.start < key(blocks / 4)).count(), 32);
            }
        }
    }

    #[test]
    fn few_ranges_stand_for_many_and_small_ones_do_not_crowd_out_large_ones() {
        let range = |n: usize| {
            let bytes = if n < 320 { 100 << 20 } else { 1 << 10 };
            Group { span: Span::new(key(n), key(n + 1)), bytes }
        };
        let (chosen, scale) = choose_groups(&group((0..10_000).map(range)), &|below| below / 2);
        assert_eq!(chosen.len(), GROUPS_MAX);
        assert!(chosen.iter().all(|span| span.end <= key(320)));
        assert!((scale - 10.0).abs() < 0.01, "{scale}");

        let boundaries: Vec<Vec<Key>> =
            (0..GROUPS_MAX).map(|at| (at * 1_000..=at * 1_000 + 100).map(key).collect()).collect();
        let sample = choose_blocks(&boundaries, 10.0, &|_| 0).unwrap();
        let clusters: BTreeSet<u16> = sample.batches.iter().flatten().map(|block| block.cluster).collect();
        assert_eq!((sample.all_blocks, clusters.len()), (32_000.0, GROUPS_MAX));
    }
}
