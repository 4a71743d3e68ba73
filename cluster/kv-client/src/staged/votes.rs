//! Decides a staged commit by its votes. Anybody may do so at any time: a part that has not voted is refused, and a coordinator
//! that is alive then commits through its record instead.

use crate::{Sender, resolve::system_header};
use kv::{
    BatchReply, BatchRequest, Bytes, Key, KvError, Reply, Request, Timestamp, TxnId,
    staged::{Conclude, Step, Vote, tally},
};

const ASK_TIMEOUT_MS: u64 = 5_000;
const CLEAN_TIMEOUT_MS: u64 = 20_000;

/// A staged commit, and its outcome once that is known.
#[derive(Clone, Debug)]
pub struct Staged {
    pub staged_id: TxnId,
    /// The first key of each part.
    pub parts: Vec<Key>,
    /// Where intents may lie.
    pub keys: Vec<Key>,
    /// `None`: aborted.
    pub commit_ts: Option<Timestamp>,
}

impl Staged {
    pub(super) fn keys_of(&self, step: Step) -> &[Key] {
        match step {
            Step::Ask | Step::Forget => &self.parts,
            Step::Announce | Step::Resolve => &self.keys,
        }
    }

    fn requests(&self, step: Step) -> impl Iterator<Item = Request> + '_ {
        let (id, commit_ts) = (Bytes::copy_from_slice(&self.staged_id.0), self.commit_ts);
        self.keys_of(step).iter().map(move |key| {
            Request::Conclude(Conclude {
                key: key.clone(),
                staged_id: id.clone(),
                step: step as i32,
                commit_ts,
            })
        })
    }

    /// Returns the votes of its parts, and the latest clock of their ranges.
    pub async fn ask(&self, sender: &dyn Sender, timeout_ms: u64) -> Result<(Vec<Vote>, Timestamp), KvError> {
        let reply = send(sender, std::slice::from_ref(self), Step::Ask, timeout_ms).await?;
        let votes = reply.replies.into_iter().map(|reply| match reply.reply {
            Some(Reply::Vote(vote)) => Ok(vote),
            _ => Err(KvError::bug("a part did not answer with its vote")),
        });
        Ok((votes.collect::<Result<_, _>>()?, reply.now.to_timestamp()))
    }

    pub async fn announce(&self, sender: &dyn Sender) -> Result<(), KvError> {
        send(sender, std::slice::from_ref(self), Step::Announce, ASK_TIMEOUT_MS).await.map(drop)
    }
}

async fn send(
    sender: &dyn Sender,
    lot: &[Staged],
    step: Step,
    timeout_ms: u64,
) -> Result<BatchReply, KvError> {
    let batch =
        BatchRequest::new(system_header(timeout_ms), lot.iter().flat_map(|staged| staged.requests(step)));
    sender.send(batch).await
}

/// Finds the outcome, starting from one part. A commit that has been cleaned up looks aborted, but has no intents left.
///
/// # Errors
/// A range did not answer; ask again.
pub async fn decide(sender: &dyn Sender, staged_id: TxnId, vote_key: Key) -> Result<Staged, KvError> {
    let mut staged = Staged { staged_id, parts: vec![vote_key.clone()], keys: Vec::new(), commit_ts: None };
    let (mut votes, _) = staged.ask(sender, ASK_TIMEOUT_MS).await?;

    if let Some(first) = votes.first().filter(|vote| vote.at.is_some()) {
        if first.other_parts.is_empty() {
            return Err(KvError::unavailable("the parts of a commit are told only inside its domicile"));
        }
        staged.parts = first.other_parts.clone();
        votes.extend(staged.ask(sender, ASK_TIMEOUT_MS).await?.0);
        staged.parts.push(vote_key);
        staged.commit_ts = tally(&votes);
    }

    if votes.iter().any(|vote| vote.at.is_some() && vote.other_parts.is_empty()) {
        return Err(KvError::unavailable("the keys of a commit are told only inside its domicile"));
    }
    staged.keys = votes.into_iter().flat_map(|vote| vote.other_keys).chain(staged.parts.clone()).collect();
    Ok(staged)
}

/// Resolves the intents of decided commits, and then removes their votes. Only their coordinator may call it within
/// `MISSING_PROVES_NS`.
///
/// # Errors
/// A part is left; calling it again is harmless.
pub async fn clean_up(sender: &dyn Sender, lot: &[Staged]) -> Result<(), KvError> {
    take_step(sender, lot, Step::Resolve).await?;
    take_step(sender, lot, Step::Forget).await
}

/// One half of [`clean_up`]. `Step::Forget` is only for commits whose `Step::Resolve` has succeeded.
pub(super) async fn take_step(sender: &dyn Sender, lot: &[Staged], step: Step) -> Result<(), KvError> {
    send(sender, lot, step, CLEAN_TIMEOUT_MS).await.map(drop)
}
