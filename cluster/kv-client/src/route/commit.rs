//! A batch that holds all writes of a transaction and its end: in one phase if one range has them all, else the decision goes
//! with the last of them.
//!
//! ```text
//! one range                           writes and EndTxn(one phase): versions, no record
//! several, one has /D/txn/id          the others' writes as intents; then its own writes as versions with the record
//! several, or pushed on the way       all as intents; EndTxn is refused, and the coordinator goes on
//! ```
//! Keys that must have a value go with the writes of their range. Ranges without writes are asked first, all at once.
//!
//! When an answer was lost and another try then comes to nothing, a copy of the first may still be on its way: the commit is
//! forbidden before the sender hears of it.

use super::{
    distributor::{Distributor, Target, pieces_of},
    retry::Call,
    split::{self, Gathered, Piece},
};
use crate::spans::{LOCK_SPANS_BYTES_MAX, SpanSet};
use kv::{
    BatchReply, Header, Key, KvError, Reply, Request, TxnStatus,
    error::{Message, TxnAborted},
    key,
    reply::DoneReply,
    request::EndTxn,
    transaction::MISSING_PROVES_NS,
};

struct Parts {
    record_key: Key,
    others: Vec<Piece>,
    /// With the end.
    last: Vec<Piece>,
}

impl Distributor {
    /// Sends a batch that commits. After a lost answer, "not committed" counts only while the ranges must still know of a commit.
    pub(super) async fn send_decision(
        &self,
        call: &Call,
        header: &Header,
        requests: &[Request],
    ) -> Result<BatchReply, KvError> {
        let first_sent = self.clock.now().to_timestamp();
        let reply = match requests.iter().find_map(split::one_phase_end) {
            Some(end) => self.send_commit(call, header, requests, end).await,
            None => {
                let mut gathered = Gathered::default();
                let sent = self.send_pieces(call, header, pieces_of(requests), &mut gathered).await;
                sent.and_then(|()| gathered.finish(requests))
            }
        };

        let has_committed = reply.as_ref().is_ok_and(|reply| split::committed(reply).is_some());
        if call.in_doubt() && !has_committed && !self.clock.is_within(first_sent, MISSING_PROVES_NS) {
            let text = "the answer to a commit was lost, so long ago that its record may have been collected";
            return Err(KvError::Ambiguous(Message::new(text)));
        }
        reply
    }

    async fn send_commit(
        &self,
        call: &Call,
        header: &Header,
        requests: &[Request],
        end: &EndTxn,
    ) -> Result<BatchReply, KvError> {
        let mut sent = end.clone();
        let reply = self.try_commit(call, header, requests, &mut sent).await;
        let undone = match &reply {
            Ok(reply) => split::committed(reply).is_none(),
            Err(e) => !matches!(e, KvError::Ambiguous(_) | KvError::DeadlineExceeded(_)),
        };
        if !(call.in_doubt() && undone) {
            return reply;
        }
        let forbid = EndTxn { status: TxnStatus::Aborted as i32, ..sent.clone() };
        let mut answer = Gathered::default();
        let asked = vec![Piece { index: 0, request: Request::EndTxn(forbid.clone()) }];
        if let Err(e) = self.send_pieces(call, header, asked, &mut answer).await {
            let text = format!("the answer to a commit was lost; then: {e}");
            return Err(KvError::Ambiguous(Message::new(text)));
        }
        let answer = answer.finish(&[Request::EndTxn(forbid)])?;
        let Some(record) = split::committed(&answer) else {
            if sent.one_phase {
                return reply;
            }
            // The record says so from now on, and the coordinator must leave it there.
            let last = reply.err().map_or_else(|| "it was refused".to_owned(), |e| e.to_string());
            let txn_id = header.txn.as_ref().map(|t| t.id.clone()).unwrap_or_default();
            let reason = format!("the answer to its commit was lost; then: {last}");
            return Err(KvError::TxnAborted(TxnAborted { txn_id, reason }));
        };
        // The answer that was lost; such a batch holds writes without results, and its end.
        let replies = requests.iter().map(|r| match r {
            Request::EndTxn(_) => Reply::Txn(record.clone()).into(),
            _ => Reply::Done(DoneReply::default()).into(),
        });
        Ok(BatchReply { replies: replies.collect(), ..answer.clone() })
    }

    /// Takes out the ranges that are only asked for the presence of keys, and asks them. The answers hold at the read timestamp,
    /// which the commit must not move afterwards.
    async fn require_elsewhere(
        &self,
        call: &Call,
        header: &Header,
        groups: &mut Vec<(Target, Vec<Piece>)>,
        gathered: &mut Gathered,
    ) -> Result<(), KvError> {
        assert!(!header.can_forward_read_ts, "the commit must lie where the keys were found");
        let asked: Vec<Piece> = groups
            .extract_if(.., |(_, pieces)| pieces.iter().all(|p| matches!(p.request, Request::Presence(_))))
            .flat_map(|(_, pieces)| pieces)
            .collect();

        // The batch holds all writes of the transaction, so no own intent lies there and a follower may answer.
        let mut header = header.clone();
        if let Some(txn) = &mut header.txn {
            txn.sequence = 0;
        }
        self.send_pieces(call, &header, asked, gathered).await
    }

    /// `end` becomes what was sent to a range.
    async fn try_commit(
        &self,
        call: &Call,
        header: &Header,
        requests: &[Request],
        end: &mut EndTxn,
    ) -> Result<BatchReply, KvError> {
        let (mut header, mut gathered) = (header.clone(), Gathered::default());
        let mut groups = self.group(call, pieces_of(requests)).await?;
        if groups.len() > 1 {
            // What was read is moved together with the writes by one range, or by the coordinator: it must not cost the one phase.
            header.can_forward_read_ts = false;
            let read_ts = header.txn.as_ref().map(|txn| txn.read_ts);
            // A deferred read lies lower, and stays with the write of its key.
            let is_proved =
                |p: &mut Piece| matches!(&p.request, Request::Refresh(r) if Some(r.from) >= read_ts);
            for (_, pieces) in &mut groups {
                for read in pieces.extract_if(.., is_proved) {
                    gathered.add_reply(read.index, Reply::Done(DoneReply::default()));
                }
            }
            groups.retain(|(_, pieces)| !pieces.is_empty());
            self.require_elsewhere(call, &header, &mut groups, &mut gathered).await?;
        }
        let Some(Parts { record_key, others, mut last }) = around_record(&header, &mut groups)? else {
            let pieces = groups.into_iter().flat_map(|(_, pieces)| pieces).collect();
            self.send_pieces(call, &header, pieces, &mut gathered).await?;
            return gathered.finish(requests);
        };
        let header = &Header { can_forward_read_ts: false, ..header };
        let mut locks = SpanSet::new(LOCK_SPANS_BYTES_MAX);
        let written = others.iter().filter(|p| p.request.is_write()).map(|p| p.request.span());
        written.chain(end.lock_spans.drain(..)).for_each(|s| locks.insert(s));
        self.send_pieces(call, header, others, &mut gathered).await?;
        if gathered.head.txn.as_ref().is_some_and(|t| t.write_ts > t.read_ts) {
            for piece in last.extract_if(.., |p| matches!(p.request, Request::EndTxn(_))) {
                gathered.add_reply(piece.index, split::commit_refused());
            }
        } else {
            (end.one_phase, end.record_key, end.lock_spans) = (false, record_key, locks.to_vec());
            for piece in &mut last {
                if let Request::EndTxn(e) = &mut piece.request {
                    *e = end.clone();
                }
            }
        }
        self.send_pieces(call, header, last, &mut gathered).await?;
        gathered.finish(requests)
    }
}

/// Parts a batch for several ranges at the one that holds the transaction's record. `None`: one range gets all, or that one nothing,
/// and the groups are as they were.
fn around_record(header: &Header, groups: &mut Vec<(Target, Vec<Piece>)>) -> Result<Option<Parts>, KvError> {
    let first = groups.first().and_then(|(_, pieces)| pieces.first());
    let (Some(txn), Some(first), true) = (&header.txn, first, groups.len() > 1) else { return Ok(None) };
    let invalid = |e: kv::DecodeError| KvError::invalid(e.to_string());
    let domicile = key::domicile_of(&first.request.span().start).map_err(invalid)?;
    let record_key = key::txn_record(domicile, txn.txn_id().map_err(invalid)?);
    let is_end = |p: &Piece| matches!(p.request, Request::EndTxn(_));
    let is_there = |target: &Target| matches!(target, Target::Range(r) if r.range.contains(&record_key));
    let Some(at) = groups.iter().position(|(target, pieces)| is_there(target) && !pieces.iter().all(is_end))
    else {
        return Ok(None);
    };
    let (_, mut last) = groups.swap_remove(at);
    let mut others: Vec<Piece> = groups.drain(..).flat_map(|(_, pieces)| pieces).collect();
    last.extend(others.extract_if(.., |p| is_end(p)));
    Ok(Some(Parts { record_key, others, last }))
}
