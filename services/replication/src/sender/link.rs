//! The CopyBoth phase of a connection: messages and keep-alives go out while feedback comes in.
//!
//! Consumers confirm any position that they see in a header or a keep-alive. So no position is written before all transactions
//! below it, and in particular never the present. Messages are pulled only while the output buffer has room, so a consumer that stops
//! reading stops the change stream too.

use crate::pgoutput::{Feedback, Frame, Lsn};
use crate::plugin::{Item, Messages};
use crate::slots::ActiveSlot;
use bytes::BufMut;
use datum::context::SessionInfo;
use router::session::config::parameter;
use router::session::shared::SessionShared;
use router::wire::{Frontend, OUTPUT_BYTES_FLUSH, Wire, WireError, backend};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Instant, MissedTickBehavior};

const COPY_BOTH_RESPONSE: &[u8] = b"W\0\0\0\x07\0\0\0";
const TIMEOUT: &str = "wal_sender_timeout";
/// How often the consumer's silence is compared with the timeout.
const SILENCE_CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// The keep-alive that waits for room in the output. A greater one replaces a lesser one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Keepalive {
    None,
    Plain,
    WantsReply,
}

pub(super) struct Link<'a> {
    wire: &'a mut Wire,
    session: &'a SessionShared,
    slot: &'a ActiveSlot,
    /// Every transaction that commits below it is in the output.
    sent: Lsn,
    due: Keepalive,
    timeout: Option<Duration>,
    last_heard: Instant,
    has_asked_for_reply: bool,
}

impl<'a> Link<'a> {
    pub fn new(wire: &'a mut Wire, session: &'a SessionShared, slot: &'a ActiveSlot, sent: Lsn) -> Link<'a> {
        let setting = parameter::find(TIMEOUT).zip(session.setting(TIMEOUT));
        let timeout_ms = setting.map_or(0, |(known, value)| parameter::int_value(known, &value));
        let timeout = (timeout_ms > 0).then(|| Duration::from_millis(timeout_ms.unsigned_abs()));
        Link {
            wire,
            session,
            slot,
            sent,
            due: Keepalive::None,
            timeout,
            last_heard: Instant::now(),
            has_asked_for_reply: false,
        }
    }

    /// Streams until the consumer sends CopyDone.
    ///
    /// # Errors
    /// The change stream has failed, the slot is lost or taken over, or the consumer is gone or silent.
    pub async fn run(mut self, mut messages: Messages) -> SqlResult<()> {
        self.wire.out.put_slice(COPY_BOTH_RESPONSE);
        let slot = self.slot;
        let mut ended = pin!(slot.ended());
        let mut checks = tokio::time::interval(SILENCE_CHECK_INTERVAL);
        checks.set_missed_tick_behavior(MissedTickBehavior::Delay);

        loop {
            let has_room = self.wire.out.len() < OUTPUT_BYTES_FLUSH;
            if has_room && self.due != Keepalive::None {
                self.write_keepalive();
            }

            // Messages come first, so that they leave in large pieces. Feedback is read before silence is judged.
            tokio::select! {
                biased;
                item = messages.next(), if has_room => match item {
                    Ok(Some(item)) => self.write(item),
                    Ok(None) => return Err(SqlError::internal("an endless change stream has ended")),
                    Err(error) => return Err(slot.failed(error).await),
                },
                error = &mut ended => return Err(error),
                received = exchange(self.wire) => match received? {
                    None | Some(Frontend::Flush | Frontend::Sync) => {}
                    Some(Frontend::CopyData(data)) => self.receive(Feedback::decode(data)?),
                    Some(Frontend::CopyDone) => return Ok(()),
                    Some(Frontend::Terminate) => return Err(WireError::Closed.into()),
                    Some(_) => return Err(unexpected_message()),
                },
                _ = checks.tick() => self.check_silence()?,
            }
        }
    }

    fn write(&mut self, item: Item) {
        match item {
            Item::Message(output) => {
                // As in PostgreSQL, a description has no position: a consumer would take it for that of a change that it has seen.
                let lsn = if output.is_description { Lsn::ZERO } else { output.lsn };
                let sent_micros = self.session.clock_micros();
                self.write_frame(&Frame::Data { start: lsn, end: lsn, sent_micros, data: output.data });
                if output.is_commit {
                    assert!(lsn > self.sent, "transactions are sent in the order of their positions");
                    self.sent = lsn;
                    self.slot.sent_commit(lsn);
                }
            }
            Item::Progress(position) => {
                self.sent = self.sent.max(position);
                self.slot.sent_through(self.sent);
                self.due = self.due.max(Keepalive::Plain);
            }
        }
    }

    fn write_keepalive(&mut self) {
        let wants_reply = std::mem::replace(&mut self.due, Keepalive::None) == Keepalive::WantsReply;
        self.write_frame(&Frame::Keepalive {
            end: self.sent,
            sent_micros: self.session.clock_micros(),
            wants_reply,
        });
    }

    fn write_frame(&mut self, frame: &Frame) {
        backend::copy_data(&mut self.wire.out, |out| frame.encode(out));
    }

    fn receive(&mut self, feedback: Option<Feedback>) {
        (self.last_heard, self.has_asked_for_reply) = (Instant::now(), false);
        let Some(feedback) = feedback else { return };

        self.slot.feedback(feedback.written, feedback.flushed, feedback.applied);
        if feedback.wants_reply {
            self.due = self.due.max(Keepalive::Plain);
        }
    }

    /// Asks for a reply after half the timeout, and gives up after all of it.
    fn check_silence(&mut self) -> SqlResult<()> {
        let Some(timeout) = self.timeout else { return Ok(()) };
        let silence = self.last_heard.elapsed();
        if self.has_asked_for_reply && silence >= timeout {
            let text = "terminating walsender process due to replication timeout";
            return Err(SqlError::fatal(SqlState::CONNECTION_FAILURE, text)
                .with_hint(format!("Send status updates more often, or raise {TIMEOUT}.")));
        }
        if !self.has_asked_for_reply && silence >= timeout / 2 {
            (self.due, self.has_asked_for_reply) = (Keepalive::WantsReply, true);
        }
        Ok(())
    }
}

fn unexpected_message() -> SqlError {
    SqlError::fatal(SqlState::PROTOCOL_VIOLATION, "unexpected message during logical replication")
}

/// Writes and reads at once. Ends with the consumer's next message, or with `None` when the waiting output has been sent.
async fn exchange(wire: &mut Wire) -> Result<Option<Frontend>, WireError> {
    let has_output = !wire.out.is_empty();
    // Both calls keep their state in `wire`, so their futures need not outlive a poll.
    poll_fn(|cx| {
        let flushed = pin!(wire.flush()).poll(cx);
        let received = pin!(wire.next()).poll(cx);
        match (received, flushed) {
            (Poll::Ready(message), _) => Poll::Ready(message.map(Some)),
            (_, Poll::Ready(sent)) if has_output || sent.is_err() => Poll::Ready(sent.map(|()| None)),
            _ => Poll::Pending,
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use router::wire::Socket;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    #[tokio::test]
    async fn a_consumer_is_heard_while_it_does_not_read() {
        let (server, mut consumer) = tokio::io::duplex(8);
        let mut wire = Wire::new(Socket::Memory(server));
        wire.out.put_slice(&[7; 100]);
        assert!(exchange(&mut wire).now_or_never().is_none());

        consumer.write_all(b"c\0\0\0\x04").await.unwrap();
        assert!(matches!(exchange(&mut wire).await, Ok(Some(Frontend::CopyDone))));

        let mut received = [0; 100];
        let (sent, read) = tokio::join!(exchange(&mut wire), consumer.read_exact(&mut received));
        assert!(matches!(sent, Ok(None)) && read.is_ok() && received == [7; 100]);
        assert!(exchange(&mut wire).now_or_never().is_none(), "an idle link waits");
    }
}
