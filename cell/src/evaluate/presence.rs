//! Presence: whether a key has a value. It is how a row asks for the parent that its foreign key names.

use super::{Evaluator, LockChange, Stop};
use crate::mvcc::{MvccError, presence};
use kv::{
    Bytes, KvError, Reply, Span,
    error::ConditionFailed,
    mvcc::LockStrength,
    reply::GetReply,
    request::{Presence, PresenceKind},
};

impl Evaluator<'_> {
    pub(super) fn presence(&mut self, index: usize, r: &Presence) -> Result<Reply, Stop> {
        let kind = PresenceKind::try_from(r.kind)
            .map_err(|_| KvError::invalid(format!("presence read of kind {}", r.kind)))?;
        let strength = if kind == PresenceKind::Plain { LockStrength::None } else { LockStrength::KeyShare };

        let found = self.lock_conflict(&r.key, strength).and_then(|held| match held {
            Some(conflict) => Err(MvccError::Conflict(vec![conflict])),
            None => presence::is_present(&self.workspace, &r.key, &self.read_at(kind == PresenceKind::Lock)),
        });
        let is_present = match found {
            Ok(is_present) => is_present,
            Err(MvccError::Conflict(_)) if self.skips() && kind == PresenceKind::Lock => {
                return Ok(Reply::Get(GetReply { value: None, skipped: true, deferral: None }));
            }
            Err(e) => return Err(self.stop(e, strength)),
        };

        // Any write may end an absence, so that is an ordinary read.
        let span = Span::point(r.key.clone());
        match (is_present, kind) {
            (false, PresenceKind::Require) => {
                let failed = ConditionFailed { index: index as u32, key: r.key.clone() };
                return Err(Stop::Failed { error: KvError::ConditionFailed(failed), reads: vec![span] });
            }
            (false, _) => self.out.reads.push(span),
            (true, _) => self.out.presences.push(span),
        }

        if is_present && kind == PresenceKind::Lock {
            self.out.locks.push(LockChange::Locked(r.key.clone(), strength));
        }
        Ok(Reply::Get(GetReply { value: is_present.then(Bytes::new), skipped: false, deferral: None }))
    }
}
