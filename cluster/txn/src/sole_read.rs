//! A transaction that reads one key and does nothing else. No refresh can follow, so its read takes no gate and is not tracked.

use crate::{TxnError, Values, coordinator::Coordinator, state::Phase, view::View};
use kv::{
    Bytes, Key, KvError, Reply, Request,
    error::Message,
    large::{self, UnusedColumns},
    mvcc::LockStrength,
    request::{Get, WaitPolicy},
};
use std::sync::Arc;

impl Coordinator {
    pub async fn get_sole(
        self: &Arc<Self>,
        key: &Key,
        unused: UnusedColumns,
    ) -> Result<Option<Bytes>, TxnError> {
        let mut header = {
            let state = self.state.lock();
            state.usable()?;
            assert!(state.may_forward() && state.sequences.last() == 0, "a sole read comes first");
            self.header(&state, 0, WaitPolicy::Block)?
        };
        header.can_forward_read_ts = self.options.start.is_none();
        header.unused_columns = unused.0;

        let get = Request::Get(Get { key: key.clone(), ..Default::default() });
        let error = match self.send(header, vec![get]).await {
            Ok(mut reply) => match reply.replies.pop().and_then(|union| union.reply) {
                Some(Reply::Get(got)) => return Ok(got.value.map(|row| large::without_prefix(key, row))),
                _ => KvError::bug("no reply to a read"),
            },
            Err(error) => error,
        };
        Box::pin(self.get_again(key, error)).await
    }

    async fn get_again(self: &Arc<Self>, key: &Key, error: KvError) -> Result<Option<Bytes>, TxnError> {
        self.react(error).await?;
        let keys = std::slice::from_ref(key);
        let read =
            self.get_at_ranges(keys, LockStrength::None, WaitPolicy::Block, View::default(), Values::All);
        Ok(read.await?.pop().and_then(|got| got.value))
    }

    pub async fn commit_sole(&self) -> Result<(), TxnError> {
        let (read_ts, below) = {
            let mut state = self.state.lock();
            state.usable()?;
            assert!(state.buffer.is_empty() && state.footprint.is_empty(), "nothing follows a sole read");
            state.phase = Phase::Ended;
            (state.read_ts, state.read_below)
        };
        if self.options.start.is_some() {
            return Ok(());
        }

        if !below.is_zero() && read_ts >= below {
            let text = format!("it has read at {read_ts}, and the limit is {below}");
            return Err(KvError::CommitTooLate(Message::new(text)).into());
        }
        // The range may have moved the read to a value of the future.
        self.await_acknowledgement(read_ts).await;
        Ok(())
    }
}
