//! Remembers with which strength a transaction has asked for its locks, so that a rollback to a savepoint can undo upgrades.
//!
//! It notes requests and not grants. A request may lock less than its span, but never more, so no lock is made too weak.

use kv::{Key, Span, mvcc::LockStrength};
use kv_client::spans::SpanSet;

/// Requests of one transaction that are remembered. A savepoint that comes after more of them weakens no lock.
const REQUESTS_MAX: usize = 1_024;

struct Requested {
    span: Span,
    strength: LockStrength,
    /// The number of the newest savepoint at that time, or at the declaration of its cursor.
    layer: u64,
}

#[derive(Default)]
pub(crate) struct Upgrades {
    requests: Vec<Requested>,
    /// The lowest layer of a request that was not remembered.
    overflowed_in: Option<u64>,
}

impl Upgrades {
    pub fn note(&mut self, span: &Span, strength: LockStrength, layer: u64) {
        if self.requests.len() == REQUESTS_MAX {
            self.overflowed_in = Some(self.overflowed_in.map_or(layer, |lowest| lowest.min(layer)));
            return;
        }

        // The bounds may be slices of a whole page of rows.
        let span = Span::new(Key::copy_from_slice(&span.start), Key::copy_from_slice(&span.end));
        self.requests.push(Requested { span, strength, layer });
    }

    /// Forgets the requests from `layer` on. Returns the spans in which they have upgraded earlier locks, with the earlier strength.
    pub fn take_since(&mut self, layer: u64) -> Vec<(Span, LockStrength)> {
        if self.overflowed_in.is_some_and(|lowest| lowest < layer) {
            return Vec::new();
        }
        self.overflowed_in = None;
        let undone: Vec<Requested> = self.requests.extract_if(.., |request| request.layer >= layer).collect();

        let mut weakened = Vec::new();
        for kept in [LockStrength::KeyShare, LockStrength::Share, LockStrength::NoKeyUpdate] {
            let is_stronger = |strength: LockStrength| !kept.covers(strength);
            let mut upgraded = spans_of(&undone, is_stronger);
            if upgraded.is_empty() {
                continue;
            }

            let mut without_kept = upgraded.clone();
            without_kept.subtract(&spans_of(&self.requests, |strength| strength == kept));
            upgraded.subtract(&without_kept);
            if !upgraded.is_empty() {
                upgraded.subtract(&spans_of(&self.requests, is_stronger));
            }
            weakened.extend(upgraded.iter().map(|span| (span, kept)));
        }
        weakened
    }
}

/// Lowers the strength with which `key` is held, if `Upgrades::take_since` has returned its span.
pub(crate) fn weaken(key: &Key, held: &mut LockStrength, weakened: &[(Span, LockStrength)]) {
    if let Some((_, kept)) = weakened.iter().find(|(span, kept)| span.contains(key) && held.covers(*kept)) {
        *held = *kept;
    }
}

/// The exact union of the requests whose strength is `chosen`.
fn spans_of(requests: &[Requested], chosen: impl Fn(LockStrength) -> bool) -> SpanSet {
    let mut spans = SpanSet::new(usize::MAX);
    for request in requests.iter().filter(|request| chosen(request.strength)) {
        spans.insert(request.span.clone());
    }
    spans
}
