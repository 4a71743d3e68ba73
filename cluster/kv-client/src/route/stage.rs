//! Delivers one part of a staged commit: to one range as a whole, or not at all.
//!
//! A refusal, and any error but `Ambiguous`, promises that the part has not voted and that no copy of it is on its way.

use super::{
    distributor::{Distributor, Sent, Target},
    retry::Call,
    split::Piece,
};
use kv::{BatchReply, Header, Key, KvError, Reply, Request, error::Message, staged::Vote};

impl Distributor {
    /// See `Sender::end_of_part`. Followers serve the present of a GLOBAL domicile, so intents must not linger there.
    pub(super) fn cached_end(&self, key: &Key) -> Option<Key> {
        let cached = self.cache.find(key)?;
        (!self.domiciles.is_global(cached.range.domicile())).then(|| cached.range.span.end.clone())
    }

    pub(super) async fn send_stage(
        &self,
        call: &Call,
        header: &Header,
        requests: Vec<Request>,
    ) -> Result<BatchReply, KvError> {
        let pieces: Vec<_> =
            requests.into_iter().enumerate().map(|(index, request)| Piece { index, request }).collect();
        let answer = self.send_undivided(call, header, &pieces).await;

        let last = answer.as_ref().ok().and_then(|reply| reply.replies.last()?.reply.as_ref());
        if call.in_doubt() && !matches!(last, Some(Reply::Vote(Vote { at: Some(_), .. }))) {
            return Err(KvError::Ambiguous(Message::new("the answer of a part was lost")));
        }
        answer
    }

    async fn send_undivided(
        &self,
        call: &Call,
        header: &Header,
        pieces: &[Piece],
    ) -> Result<BatchReply, KvError> {
        let key_of = |piece: &Piece| piece.request.span().start;
        while let Target::Range(cached) = self.target(call, &key_of(&pieces[0])).await?
            && pieces.iter().all(|piece| cached.range.contains(&key_of(piece)))
        {
            if let Sent::Reply(reply) = self.send_to_range(call, &cached, header, pieces).await? {
                return Ok(reply);
            }
        }
        Ok(BatchReply { replies: vec![Reply::Vote(Vote::default()).into()], ..Default::default() })
    }
}
