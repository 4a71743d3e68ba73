//! A session's LISTEN, UNLISTEN and NOTIFY: the statements and functions, their part in the commit, and the delivery to the client.
//!
//! ```text
//! before the commit   new channels begin, so the transaction's own notifications reach it; its rows join the writes
//! after the commit    ended channels end; the routers are told
//! before the answer   no later NOTIFY can land before the new channels; the session's own notifications have arrived
//! ```

use super::Session;
use super::shared::SessionShared;
use crate::notifications::inbox::Inbox;
use crate::notifications::lane::{self, Audience, Lane, Notification};
use crate::notifications::listening::Listening;
use crate::notifications::pending::{Change, Sent};
use crate::session::execution::run::Mode;
use crate::signals::Demand;
use crate::wire::Wire;
use catalog::{DatabaseDescriptor, Feature};
use datum::{Datum, DatumError, TypeId};
use futures::FutureExt;
use kv::Timestamp;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};
use tokio::time::{Duration, timeout};
use txn::{DatedRow, Transaction, TxnError, TxnErrorKind, TxnOptions};

/// Of one session.
const CHANNELS_MAX: usize = 100_000;
/// How often the notifications of a transaction without writes are tried.
const ATTEMPTS_MAX: u32 = 5;
/// How long a session waits for its own notifications. By then a silent lane is passed over.
const OWN_WAIT_MAX: Duration = Duration::from_secs(3);
/// How long a client that has stopped reading may take to learn why it is sent away.
const LOSS_WAIT_MAX: Duration = Duration::from_secs(600);

const NOTIFY: Feature = Feature::Of0_9("NOTIFY");

/// What a transaction that is committing has asked for.
pub(crate) struct Notifying {
    changes: Vec<Change>,
    /// The channels that it begins, and after which time.
    new: Vec<String>,
    since: Option<Timestamp>,
    lanes: BTreeSet<Lane>,
    channels: BTreeSet<String>,
    /// Rows that do not commit with its writes, because it has none.
    alone: Vec<DatedRow>,
    committed: Option<Timestamp>,
}

impl SessionShared {
    /// `pg_notify`.
    pub(crate) fn notify_by_function(&self, args: &[Datum]) -> Result<Datum, DatumError> {
        let gate = self.catalog().snapshot.cluster_version.require(NOTIFY);
        gate.map_err(|error| DatumError::ObjectNotInPrerequisiteState(error.to_string()))?;

        let text = |at: usize| args.get(at).and_then(Datum::as_str).unwrap_or_default();
        self.notify(text(0), text(1)).map(|()| Datum::Void)
    }

    fn notify(&self, channel: &str, payload: &str) -> Result<(), DatumError> {
        let notification = Notification { channel: channel.to_owned(), payload: payload.to_owned() };
        let confined_to = self.home_of_notifications()?;
        self.notifications.lock().notify(notification, confined_to)
    }

    /// The domicile in which a trigger's notifications must stay. Only confined domiciles have a lane for that.
    fn home_of_notifications(&self) -> Result<Option<kv::DomicileId>, DatumError> {
        let origin = self.within().origin;
        let Some(confinement) = origin.as_ref().and_then(|origin| origin.confinement.as_ref()) else {
            return Ok(None);
        };

        let refusal = || confinement.refusal("send notifications to other regions").0.message.clone();
        confinement.hiding_domicile().map(Some).ok_or_else(|| DatumError::InsufficientPrivilege(refusal()))
    }

    /// The rows of `pg_listening_channels`.
    pub(crate) fn listening_channels(&self) -> Datum {
        let listening = self.listening.lock();
        let mut channels: Vec<_> = listening.iter().flat_map(|listening| &listening.channels).collect();
        channels.sort_by_key(|(_, place)| **place);

        let row = |(channel, _): (&String, _)| Datum::Record(vec![Datum::text(channel)].into());
        Datum::array(TypeId::RECORD, channels.into_iter().map(row).collect())
    }
}

impl Session {
    /// # Errors
    /// The gate's; 54000; those of a commit.
    pub(crate) async fn listen(&mut self, channel: &str, mode: Mode) -> SqlResult<()> {
        self.shared.catalog().snapshot.cluster_version.require(Feature::Of0_9("LISTEN"))?;
        // A wrong clock would let the channel begin at a wrong time.
        let clock = self.services.db.clock().check();
        clock.map_err(|fault| TxnError::from(kv::KvError::unavailable(fault.to_string())))?;

        let begun = self.shared.listening.lock().as_ref().map_or(0, |listening| listening.channels.len());
        if begun + self.shared.notifications.lock().changes_len() >= CHANNELS_MAX {
            let text = format!("a session listens on {CHANNELS_MAX} channels at most");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
        }
        self.shared.notifications.lock().change(Change::Listen(channel.to_owned()))?;
        self.commit_if_alone(mode).await
    }

    /// # Errors
    /// 54000.
    pub(crate) async fn unlisten(&mut self, channel: Option<&str>, mode: Mode) -> SqlResult<()> {
        // Pools send it with each connection that they take back.
        if self.shared.listening.lock().is_none() && self.shared.notifications.lock().changes_len() == 0 {
            return Ok(());
        }
        let change = channel.map_or(Change::UnlistenAll, |channel| Change::Unlisten(channel.to_owned()));
        self.shared.notifications.lock().change(change)?;
        self.commit_if_alone(mode).await
    }

    /// # Errors
    /// The gate's; 22023, 54000; those of a commit.
    pub(crate) async fn notify(&mut self, channel: &str, payload: &str, mode: Mode) -> SqlResult<()> {
        self.shared.catalog().snapshot.cluster_version.require(NOTIFY)?;
        self.shared.notify(channel, payload)?;
        self.commit_if_alone(mode).await
    }

    async fn commit_if_alone(&mut self, mode: Mode) -> SqlResult<()> {
        if mode.autocommit { self.commit().await } else { Ok(()) }
    }

    /// Comes right before the commit. `writer`: the transaction, if it has written. `None`: it has asked for nothing.
    pub(crate) fn begin_notifying(
        &self,
        writer: impl FnOnce() -> Option<Transaction>,
    ) -> Option<Box<Notifying>> {
        let (sent, changes) = self.shared.notifications.lock().take()?;

        // A transaction may go by the catalog of the past, or by one that it has changed itself.
        let catalog =
            self.services.catalog.current().unwrap_or_else(|| self.shared.catalog().snapshot.clone());
        let database = catalog.database_by_id(self.database_id)?;

        let (new, since) = self.begin_channels(&changes, database);
        let mut notifying = Notifying {
            changes,
            new,
            since,
            lanes: BTreeSet::new(),
            channels: BTreeSet::new(),
            alone: Vec::new(),
            committed: None,
        };
        if !sent.is_empty() {
            let writer = writer();
            let rows = self.rows_for(sent, writer.as_ref(), database, &mut notifying);
            match writer {
                Some(txn) => txn.commit_with_dated(rows),
                None => notifying.alone = rows,
            }
        }
        Some(Box::new(notifying))
    }

    fn begin_channels(
        &self,
        changes: &[Change],
        database: &DatabaseDescriptor,
    ) -> (Vec<String>, Option<Timestamp>) {
        let mut listening = self.shared.listening.lock();
        let is_new = |channel: &String| listening.as_ref().is_none_or(|l| !l.channels.contains_key(channel));
        let new = changes.iter().filter_map(|change| match change {
            Change::Listen(channel) if is_new(channel) => Some(channel.clone()),
            _ => None,
        });
        let new: Vec<String> = new.collect();
        if new.is_empty() {
            return (new, None);
        }

        let Listening { hub, session, inbox, .. } = listening.get_or_insert_with(|| Listening {
            hub: self.services.notifications.clone(),
            session: (self.database_id, self.handle.pid),
            inbox: Arc::new(Inbox::new(self.handle.signals.clone())),
            channels: BTreeMap::new(),
            begun: 0,
        });
        let lanes = Lane::all_for(self.database_id, database, &self.services.options.region);
        let since = hub.listen(*session, inbox, &new, lanes, self.services.db.clock());
        (new, Some(since))
    }

    fn rows_for(
        &self,
        sent: Vec<Sent>,
        writer: Option<&Transaction>,
        database: &DatabaseDescriptor,
        notifying: &mut Notifying,
    ) -> Vec<DatedRow> {
        let written = writer.map(Transaction::written_domiciles).unwrap_or_default();
        let open = Lane::for_writer(self.database_id, database, &written, &self.services.options.region);
        let may_listen = self.shared.listening.lock().is_some();

        let placed = sent.into_iter().map(|(notification, confined_to)| {
            let lane =
                confined_to.map_or(open, |domicile| Lane { domicile, audience: Audience::Confined, ..open });
            notifying.lanes.insert(lane);
            if may_listen && !notifying.channels.contains(&notification.channel) {
                notifying.channels.insert(notification.channel.clone());
            }
            (lane, notification)
        });
        lane::rows_of(self.handle.pid, placed)
    }

    /// Comes right after the commit of `txn`, with its `result`, and returns that of the whole.
    pub(crate) async fn end_notifying<T: Send>(
        &mut self,
        notifying: &mut Notifying,
        txn: Option<&Transaction>,
        mut result: Result<T, TxnError>,
    ) -> Result<T, TxnError> {
        if result.is_ok() && !notifying.alone.is_empty() {
            match self.commit_alone(std::mem::take(&mut notifying.alone)).await {
                Ok(at) => notifying.committed = Some(at),
                Err(error) => result = Err(error),
            }
        } else if result.is_ok() && !notifying.lanes.is_empty() {
            notifying.committed = txn.map(Transaction::write_ts);
        }
        if let Some(at) = notifying.committed {
            self.services.notifications.committed(self.database_id, std::mem::take(&mut notifying.lanes), at);
        }

        let changes = if result.is_ok() { std::mem::take(&mut notifying.changes) } else { Vec::new() };
        let mut listening = self.shared.listening.lock();
        if let Some(listening) = listening.as_mut() {
            listening.settle(changes, std::mem::take(&mut notifying.new));
            notifying.channels.retain(|channel| listening.channels.contains_key(channel));
        }
        listening.take_if(|listening| listening.channels.is_empty() && listening.inbox.loss().is_none());
        result
    }

    /// What a transaction has only read need not hold at the time of its notifications. So these commit by themselves, and a
    /// READ ONLY transaction may send them, as in PostgreSQL.
    async fn commit_alone(&mut self, rows: Vec<DatedRow>) -> Result<Timestamp, TxnError> {
        let mut attempt = 1;
        loop {
            let txn = self.services.db.begin(TxnOptions { name: "notify".to_owned(), ..Default::default() });
            txn.commit_with_dated(rows.clone());
            match txn.commit_unless(self.shield.interrupted().map(drop)).await {
                Err(error) if error.kind() == TxnErrorKind::Restart && attempt < ATTEMPTS_MAX => attempt += 1,
                done => return done.map(|info| info.commit_ts),
            }
        }
    }

    /// Comes between a commit and its answer.
    pub(crate) async fn await_notifying(&mut self, notifying: Box<Notifying>) {
        let Notifying { since, channels, committed, .. } = *notifying;
        let (hub, database_id) = (&self.services.notifications, self.database_id);
        let offset = Duration::from_nanos(self.services.db.clock().max_offset_ns());

        let waits = async {
            // A router with a slower clock could commit below `since`: until its clock has passed that, or until the lanes were read.
            if let Some(since) = since.filter(|_| !offset.is_zero()) {
                hub.want(database_id, since.next());
                let _ = timeout(offset, hub.reach(database_id, |progress| progress.read > since)).await;
            }
            if let Some(at) = committed.filter(|_| !channels.is_empty()) {
                let _ =
                    timeout(OWN_WAIT_MAX, hub.reach(database_id, |progress| progress.delivered >= at)).await;
            }
        };
        tokio::select! {
            biased;
            () = waits => {}
            _ = self.shield.interrupted() => {}
        }
    }

    /// Writes waiting notifications until the output has `bytes_max`. The session must have no transaction.
    pub(crate) fn deliver(&self, wire: &mut Wire, bytes_max: usize) {
        let listening = self.shared.listening.lock();
        let Some(listening) = listening.as_ref() else { return self.handle.signals.lower(Demand::Deliver) };

        while wire.out.len() < bytes_max
            && let Some(delivery) = listening.inbox.pop()
        {
            let (pid, Notification { channel, payload }) = &*delivery;
            if listening.channels.contains_key(channel) {
                wire.notification(*pid, channel, payload);
            }
        }
    }

    /// Why the session is ended, if that is because it has fallen behind.
    pub(crate) fn listener_loss(&self) -> Option<SqlError> {
        self.shared.listening.lock().as_ref()?.inbox.loss()
    }

    /// Ends the channels with the session. A client that has fallen behind gets time to read up to the reason.
    pub(crate) async fn end_listening(&mut self, wire: &mut Wire) {
        let has_loss = self.listener_loss().is_some();
        *self.shared.listening.lock() = None;
        if has_loss {
            tokio::select! {
                biased;
                _ = timeout(LOSS_WAIT_MAX, wire.flush()) => {}
                _ = self.handle.signals.any(&[Demand::Drain, Demand::Stop]) => {}
            }
        }
    }
}
