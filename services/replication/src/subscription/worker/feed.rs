//! The stream from the source's slot, and the status updates that keep it alive.
//!
//! There is no queue: while a batch is applied, the source fills the socket's buffers and then waits.

use super::context::Context;
use super::publisher::{Publisher, SILENCE_MAX, from_source, lost};
use super::table::{field, mismatch};
use crate::client::{Connection, identifier, literal};
use crate::pgoutput::{Feedback, Frame, Lsn};
use bytes::BytesMut;
use std::pin::pin;
use std::time::Duration;
use tables::error::{SqlResult, SqlState};
use tokio::time::{Instant, sleep, timeout_at};

const STATUS_INTERVAL: Duration = Duration::from_secs(1);
/// The source may need a moment to notice that the slot's last connection has ended.
const SLOT_WAIT_MAX: Duration = Duration::from_secs(5);
const SLOT_POLL: Duration = Duration::from_millis(50);

pub const RESTORED: &str = "Check the connection string. If the source was restored, empty the tables and create the subscription again.";

pub struct Feed<'a> {
    cx: &'a Context,
    connection: Connection,
    /// The end of the source's log when the stream started.
    pub backlog_end: Lsn,
    confirmed: Lsn,
    status_due: Instant,
    /// Since when the worker has waited for a frame.
    silent_since: Option<Instant>,
}

impl<'a> Feed<'a> {
    pub async fn open(cx: &'a Context, publisher: Publisher, position: Lsn) -> SqlResult<Feed<'a>> {
        let publications = &cx.assignment.subscription.publications;
        let feed = Feed::open_at(cx, publisher, publications, position, position).await?;
        Ok(Feed { confirmed: position, ..feed })
    }

    /// Streams from `start`, or from the slot's position if that is higher, and confirms nothing yet. The log must reach `position`.
    pub async fn open_at(
        cx: &'a Context,
        mut publisher: Publisher,
        publications: &[String],
        start: Lsn,
        position: Lsn,
    ) -> SqlResult<Feed<'a>> {
        let backlog_end: Lsn = field(&publisher.row("IDENTIFY_SYSTEM").await?, 2)?;
        if backlog_end < position {
            return Err(mismatch(
                format!(
                    "the source's log ends at {backlog_end}, but changes up to {position} have been applied"
                ),
                RESTORED,
            ));
        }

        let publications: Vec<String> = publications.iter().map(|name| identifier(name)).collect();
        let command = format!(
            "START_REPLICATION SLOT {} LOGICAL {start} (proto_version '1', publication_names {})",
            identifier(cx.slot_name()),
            literal(&publications.join(",")),
        );
        let (mut connection, begun) = (publisher.connection, Instant::now());
        while let Err(error) = connection.start_copy(&command).await.map_err(from_source) {
            if error.code() != SqlState::OBJECT_IN_USE || begun.elapsed() > SLOT_WAIT_MAX {
                return Err(error);
            }
            sleep(SLOT_POLL).await;
        }
        Ok(Feed {
            cx,
            connection,
            backlog_end,
            confirmed: Lsn::ZERO,
            status_due: Instant::now(),
            silent_since: None,
        })
    }

    /// The next frame, or `None` if it would have to wait beyond `deadline`.
    pub async fn next(&mut self, deadline: Option<Instant>) -> SqlResult<Option<Frame>> {
        let frame = self.receive(deadline).await?;
        self.check_warnings()?;
        Ok(frame)
    }

    /// As `next`, but ignores the source's warnings.
    pub async fn receive(&mut self, deadline: Option<Instant>) -> SqlResult<Option<Frame>> {
        loop {
            let now = Instant::now();
            if now >= self.status_due {
                self.ping().await?;
            }

            let until = deadline.map_or(self.status_due, |deadline| deadline.min(self.status_due));
            if let Ok(read) = timeout_at(until, self.connection.read_copy()).await {
                let data =
                    read.map_err(from_source)?.ok_or_else(|| lost("the source has ended the stream"))?;
                let frame = Frame::decode(data)?;
                self.silent_since = None;
                if matches!(frame, Frame::Keepalive { wants_reply: true, .. }) {
                    self.send(self.status()).await?;
                }
                return Ok(Some(frame));
            }

            if self.silent_since.get_or_insert(now).elapsed() > SILENCE_MAX {
                return Err(lost(format!("the source has been silent for {} s", SILENCE_MAX.as_secs())));
            }
            if deadline == Some(until) {
                return Ok(None);
            }
        }
    }

    /// Runs `work`, and keeps the source's `wal_sender_timeout` from expiring meanwhile.
    pub async fn during<T>(&mut self, work: impl Future<Output = T>) -> SqlResult<T> {
        let mut work = pin!(work);
        loop {
            if let Ok(done) = timeout_at(self.status_due, &mut work).await {
                return Ok(done);
            }
            self.status_due = Instant::now() + STATUS_INTERVAL;
            self.silent_since = None;
            self.send(self.status()).await?;
        }
    }

    /// Lets the source discard its log below `position`, which must have been stored.
    pub async fn confirm(&mut self, position: Lsn) -> SqlResult<()> {
        self.confirmed = position;
        self.send(self.status()).await
    }

    /// PostgreSQL 18 only warns of a missing publication, and then omits its changes.
    fn check_warnings(&mut self) -> SqlResult<()> {
        let mut notices = self.connection.take_notices().into_iter();
        let Some(warning) = notices.find(|notice| notice.code == "55000") else { return Ok(()) };
        Err(mismatch(
            format!("the source reports: {}", warning.message),
            "Use only publications that existed at the subscription's position, or empty the tables and create it again.",
        ))
    }

    /// Asks for a keep-alive, which proves that a quiet source is there.
    async fn ping(&mut self) -> SqlResult<()> {
        self.status_due = Instant::now() + STATUS_INTERVAL;
        self.send(Feedback { wants_reply: true, ..self.status() }).await
    }

    fn status(&self) -> Feedback {
        let (at, sent_micros) = (self.confirmed, self.cx.now_micros());
        Feedback { written: at, flushed: at, applied: at, sent_micros, wants_reply: false }
    }

    async fn send(&mut self, status: Feedback) -> SqlResult<()> {
        let mut out = BytesMut::new();
        status.encode(&mut out);
        self.connection.write_copy(&out).await.map_err(from_source)
    }
}
