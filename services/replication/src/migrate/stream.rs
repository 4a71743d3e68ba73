//! The publication, slot and subscription that carry changes from one database to the other, in either direction.

use super::error::{Error, Result, refuse_any};
use super::fence;
use super::inventory::{
    self, GENERATED_IDENTITY, GENERATED_IDENTITY_PROBLEM, Inventory, Name, REPLICA_TRIGGERS,
};
use super::plain;
use super::server::{Poll, RELEASE_WAIT_MAX, Server, Side};
use crate::client::{Config, literal};
use std::collections::BTreeSet;
use std::time::Duration;
use tokio::time::Instant;

/// A subscription that has not worked for this long ends the command that waits for it.
const STALL_MAX: Duration = Duration::from_secs(60);
/// A shorter wait for a marker does not ask how the subscription is.
const WATCH_AFTER: Duration = Duration::from_secs(1);
pub(super) const SUBSCRIPTION: &str =
    "(SELECT s.oid FROM pg_subscription s JOIN pg_database d ON d.oid = s.subdbid
    WHERE datname = current_database() AND subname = 'meridian_migrate')";
const REFRESH: &str = "ALTER SUBSCRIPTION meridian_migrate REFRESH PUBLICATION";

pub(super) struct Stream<'a> {
    pub publisher: &'a mut Server,
    pub subscriber: &'a mut Server,
    /// A literal. Slots belong to a whole server, so the name contains the migration's id.
    slot: String,
    export: Export,
}

/// Whether a new stream from Meridian may carry rows across a border.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Export {
    Allowed,
    Forbidden,
}

impl<'a> Stream<'a> {
    pub fn new(publisher: &'a mut Server, subscriber: &'a mut Server, id: &str) -> Stream<'a> {
        Stream {
            publisher,
            subscriber,
            slot: literal(&format!("meridian_migrate_{id}")),
            export: Export::Allowed,
        }
    }

    pub fn with_export(self, export: Export) -> Stream<'a> {
        Stream { export, ..self }
    }

    /// The stream in the other direction.
    pub fn reverse(&mut self) -> Stream<'_> {
        Stream {
            publisher: &mut *self.subscriber,
            subscriber: &mut *self.publisher,
            slot: self.slot.clone(),
            export: self.export,
        }
    }

    pub async fn exists(&mut self) -> Result<bool> {
        self.subscriber.is_true(&format!("SELECT EXISTS {SUBSCRIPTION}")).await
    }

    /// Creates a stream that copies the tables first. The subscriber reaches the publisher by `address`.
    pub async fn create(&mut self, tables: &[&Name], address: &Config) -> Result<()> {
        self.require_empty(tables).await?;

        // A standby can have the slot too from PostgreSQL 17 on. Meridian accepts the option once its upgrade to 0.11 is finished.
        let has_option =
            "SELECT string_to_array(version, '.')::int[] >= '{0,11}' FROM meridian_catalog.cluster";
        let has_failover = self.subscriber.side == Side::Target
            && self.publisher.is_true("SELECT current_setting('server_version_num')::int >= 170000").await?
            && self.subscriber.is_true(has_option).await?;
        self.replace(tables, address, if has_failover { ", failover = true" } else { "" }).await
    }

    /// Creates a stream between tables that will be equal. It begins with `create_slot` and `enable`.
    pub async fn prepare(&mut self, tables: &[&Name], address: &Config) -> Result<()> {
        // The stream already has what the publisher's triggers wrote, and nothing compares the tables while the way back runs.
        let firing = tables_with(tables, self.subscriber, REPLICA_TRIGGERS).await?;
        let name = self.subscriber.name();
        let problem =
            format!("ALWAYS or REPLICA triggers at the {name} would fire for the replicated rows of");
        refuse_any(
            &firing,
            &problem,
            "Disable them there, or make them ordinary with ALTER TABLE ... ENABLE TRIGGER",
        )?;

        self.replace(tables, address, ", copy_data = false, create_slot = false, enabled = false").await
    }

    async fn replace(&mut self, tables: &[&Name], address: &Config, options: &str) -> Result<()> {
        self.remove().await?;
        let mut publication =
            "CREATE PUBLICATION meridian_migrate FOR TABLE meridian_migrate.markers".to_owned();
        if self.publisher.side == Side::Target {
            let export = if self.export == Export::Allowed { "may_export" } else { "may_export = false" };
            let hidden = if plain::is_on(self.publisher).await? { ", publish_hidden_columns" } else { "" };
            publication += &format!(" WITH ({export}{hidden})");
        }
        self.publisher.change(&publication).await?;
        self.publish(tables).await?;

        let statement = |connection: &str| {
            format!(
                "CREATE SUBSCRIPTION meridian_migrate CONNECTION {} PUBLICATION meridian_migrate WITH (slot_name = {}{options})",
                literal(connection),
                self.slot
            )
        };
        // Routers do not have this machine's file of certificates.
        let complete = match self.subscriber.side {
            Side::Source => address.clone(),
            Side::Target => address.clone().with_inline_root_certificates().await?,
        };
        self.subscriber.say(&statement(&address.to_string()));
        self.subscriber.run(&statement(&complete.to_string_with_password())).await.map(drop)
    }

    async fn publish(&mut self, tables: &[&Name]) -> Result<()> {
        if tables.is_empty() {
            return Ok(());
        }
        let own = Inventory::read(self.publisher, &[]).await?;
        let lacks_identity =
            |name: &Name| own.tables.get(name).is_some_and(|table| !table.has_replica_identity);
        let unfit: Vec<String> =
            tables.iter().filter(|name| lacks_identity(name)).map(|name| name.to_string()).collect();
        let problem = format!("the {} would refuse UPDATE and DELETE of these tables", self.publisher.name());
        refuse_any(&unfit, &problem, "Give each a primary key or REPLICA IDENTITY FULL on both servers")?;
        let generated = tables_with(tables, self.publisher, GENERATED_IDENTITY).await?;
        refuse_any(
            &generated,
            GENERATED_IDENTITY_PROBLEM,
            "Give each a key of ordinary columns on both servers",
        )?;

        let list: Vec<String> = tables.iter().map(|name| format!("ONLY {}", name.sql())).collect();
        self.publisher.say(&format!("publishing {} tables", tables.len()));
        self.publisher
            .run(&format!("ALTER PUBLICATION meridian_migrate ADD TABLE {}", list.join(", ")))
            .await?;
        Ok(())
    }

    async fn require_empty(&mut self, tables: &[&Name]) -> Result<()> {
        let filled = inventory::with_rows(self.subscriber, tables).await?;
        let problem = format!("these tables must be copied, but have rows at the {}", self.subscriber.name());
        refuse_any(
            &filled,
            &problem,
            "Empty them there under READ WRITE and session_replication_role = replica",
        )
    }

    pub async fn create_slot(&mut self) -> Result<()> {
        let sql = format!("SELECT * FROM pg_create_logical_replication_slot({}, 'pgoutput')", self.slot);
        self.publisher.change(&sql).await
    }

    /// Also restarts a subscription of Meridian that has failed, or that an interrupted `verify` holds.
    pub async fn enable(&mut self) -> Result<()> {
        self.subscriber.run("ALTER SUBSCRIPTION meridian_migrate ENABLE").await.map(drop)
    }

    /// Drops whichever parts of the stream exist.
    pub async fn remove(&mut self) -> Result<()> {
        unsubscribe(self.subscriber).await?;

        let has_slot = format!("SELECT true FROM pg_replication_slots WHERE slot_name = {}", self.slot);
        let poll = Poll::start();
        while self.publisher.is_true(&has_slot).await? {
            match self.publisher.run(&format!("SELECT pg_drop_replication_slot({})", self.slot)).await {
                Ok(_) => self.publisher.say(&format!("dropped the slot {}", self.slot)),
                // The sender has not yet noticed that its subscriber is gone.
                Err(error) if error.has_code(&["55006", "42704"]) && poll.elapsed() < RELEASE_WAIT_MAX => {
                    poll.wait().await;
                }
                Err(error) => return Err(error),
            }
        }

        if self
            .publisher
            .is_true("SELECT true FROM pg_publication WHERE pubname = 'meridian_migrate'")
            .await?
        {
            self.publisher.change("DROP PUBLICATION meridian_migrate").await?;
        }
        Ok(())
    }

    /// Adds the tables that the stream lacks, and waits until all are copied.
    pub async fn cover(&mut self, inventory: &Inventory) -> Result<()> {
        let remedy = "Run ALTER TABLE ... SET LOGGED or `meridian migrate start --skip-table`";
        refuse_any(&inventory.select(|table| table.is_unlogged), "these tables are unlogged", remedy)?;
        inventory.require_at(self.subscriber).await?;
        fence::install(self.subscriber).await?;
        self.enable().await?;

        let published =
            "c.oid IN (SELECT prrelid FROM pg_publication_rel r JOIN pg_publication p ON p.oid = r.prpubid
            WHERE pubname = 'meridian_migrate')";
        let unpublished = tables_without(inventory, self.publisher, published).await?;
        if !unpublished.is_empty() {
            // The subscription must first forget a dropped table of the same name, or it would not copy the new one.
            self.subscriber.run(REFRESH).await?;
            self.require_empty(&unpublished).await?;
            self.publish(&unpublished).await?;
        }
        let subscribed =
            format!("c.oid IN (SELECT srrelid FROM pg_subscription_rel WHERE srsubid = {SUBSCRIPTION})");
        let unsubscribed = tables_without(inventory, self.subscriber, &subscribed).await?;
        if !unsubscribed.is_empty() {
            self.require_empty(&unsubscribed).await?;
            self.subscriber.change(REFRESH).await?;
        }

        let copying = format!(
            "SELECT count(*) > 0 FROM pg_subscription_rel WHERE srsubid = {SUBSCRIPTION} AND srsubstate NOT IN ('s', 'r')"
        );
        let (poll, mut watch) = (Poll::start(), Watch::default());
        while self.subscriber.is_true(&copying).await? {
            watch.check(self.subscriber).await?;
            poll.wait().await;
        }
        Ok(())
    }

    /// Waits until the subscriber has every earlier commit of the publisher, and returns how long that took.
    ///
    /// It sends a marker row through the stream. Unlike a comparison of positions, that covers asynchronous commits, and proves that
    /// the subscriber follows this very database.
    pub async fn catch_up(&mut self) -> Result<Duration> {
        let token = self.send_marker().await?;
        self.await_marker(&token).await
    }

    pub async fn send_marker(&mut self) -> Result<String> {
        // Meridian's function waits out the clock offset, so that the marker is ordered after the commits of other routers.
        self.publisher.run("SELECT pg_current_wal_lsn()").await?;
        let mark = "INSERT INTO meridian_migrate.markers VALUES (gen_random_uuid()::text) RETURNING token";
        self.publisher.text(mark).await
    }

    pub async fn await_marker(&mut self, token: &str) -> Result<Duration> {
        let arrived = format!("SELECT true FROM meridian_migrate.markers WHERE token = {}", literal(token));
        let (poll, mut watch) = (Poll::start(), Watch::default());
        while !self.subscriber.is_true(&arrived).await? {
            if poll.wait().await > WATCH_AFTER {
                watch.check(self.subscriber).await?;
            }
        }
        Ok(poll.elapsed())
    }
}

/// Drops the subscription if there is one, without asking its publisher. The slot may be missing, or out of the subscriber's reach.
pub(super) async fn unsubscribe(subscriber: &mut Server) -> Result<()> {
    if subscriber.is_true(&format!("SELECT EXISTS {SUBSCRIPTION}")).await? {
        subscriber.run("ALTER SUBSCRIPTION meridian_migrate DISABLE").await?;
        subscriber.run("ALTER SUBSCRIPTION meridian_migrate SET (slot_name = NONE)").await?;
        subscriber.change("DROP SUBSCRIPTION meridian_migrate").await?;
    }
    Ok(())
}

/// Names those of the tables that meet a condition at this server.
async fn tables_with(tables: &[&Name], server: &mut Server, condition: &str) -> Result<Vec<String>> {
    let meeting = inventory::names(server, condition).await?;
    Ok(meeting.iter().filter(|name| tables.contains(name)).map(ToString::to_string).collect())
}

/// The tables of the inventory that do not meet a condition at this server.
async fn tables_without<'i>(
    inventory: &'i Inventory,
    server: &mut Server,
    condition: &str,
) -> Result<Vec<&'i Name>> {
    let meeting = BTreeSet::from_iter(inventory::names(server, condition).await?);
    Ok(inventory.tables.keys().filter(|name| !meeting.contains(*name)).collect())
}

/// Shows the progress of a subscription, and notices when it has stopped.
#[derive(Default)]
struct Watch {
    stalled_since: Option<Instant>,
    /// The first count of copied rows, from which the rate is measured.
    first_count: Option<(Instant, u64)>,
}

impl Watch {
    async fn check(&mut self, subscriber: &mut Server) -> Result<()> {
        let trouble = match subscriber.side {
            Side::Source => Watch::ask_postgres(subscriber).await?,
            Side::Target => self.ask_meridian(subscriber).await?,
        };
        let Some(reason) = trouble else {
            self.stalled_since = None;
            return Ok(());
        };

        subscriber.output.progress(&format!("waiting for the subscription: {reason}"), None);
        if self.stalled_since.get_or_insert_with(Instant::now).elapsed() > STALL_MAX {
            return Err(Error::SubscriptionStopped { server: subscriber.name(), reason });
        }
        Ok(())
    }

    async fn ask_postgres(subscriber: &mut Server) -> Result<Option<String>> {
        subscriber.output.progress("waiting for the source to catch up", None);
        // A failing worker is started again and again, so only an older one counts. While tables are copied, it must be one of theirs.
        let works = format!(
            "SELECT true FROM pg_stat_subscription s JOIN pg_stat_activity a USING (pid)
            WHERE subid = {SUBSCRIPTION} AND coalesce(backend_start < now() - interval '2 s', true) AND (s.relid IS NOT NULL
                OR NOT EXISTS (SELECT FROM pg_subscription_rel WHERE srsubid = subid AND srsubstate NOT IN ('s', 'r')))"
        );
        let reason = "its worker is not running; PostgreSQL's log says why";
        Ok((!subscriber.is_true(&works).await?).then(|| reason.to_owned()))
    }

    async fn ask_meridian(&mut self, subscriber: &mut Server) -> Result<Option<String>> {
        let sql = "SELECT state, error, tables - tables_copied, coalesce(rows_copied, 0), coalesce(rows_estimated, 0),
            round(lag_seconds::numeric, 1) FROM meridian_catalog.subscriptions WHERE name = 'meridian_migrate'";
        let rows = subscriber.run(sql).await?;
        let Some(row) = rows.first() else { return Ok(Some("it was dropped".to_owned())) };

        let state = row.text(0)?;
        let reason = row.get(1).map_or_else(|| format!("it is {state}"), str::to_owned);
        match state {
            "failed" | "paused" | "disabled" => {
                return Err(Error::SubscriptionStopped { server: subscriber.name(), reason });
            }
            "copying" => {
                let (copied, total): (u64, u64) = (row.parse(3)?, row.parse(4)?);
                let (since, first) = *self.first_count.get_or_insert((Instant::now(), copied));
                let left =
                    time_left(copied.saturating_sub(first), since.elapsed(), total.saturating_sub(copied));
                let text = format!("copied {copied} rows, {} tables to go{left}", row.text(2)?);
                subscriber.output.progress(&text, (copied < total).then_some((copied, total)));
            }
            "streaming" => {
                let lag = row.get(5).map(|seconds| format!(", {seconds} s behind")).unwrap_or_default();
                subscriber.output.progress(&format!("the target is catching up{lag}"), None);
            }
            _ => return Ok(Some(reason)),
        }
        Ok(None)
    }
}

/// The end of a progress line. It is empty while the rate or the remaining rows are unknown.
fn time_left(rows_done: u64, elapsed: Duration, rows_left: u64) -> String {
    if rows_done == 0 || rows_left == 0 {
        return String::new();
    }
    match (elapsed.as_secs_f64() * rows_left as f64 / rows_done as f64).ceil() as u64 {
        seconds @ ..120 => format!(", about {seconds} s left"),
        seconds => format!(", about {} min left", seconds / 60),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_left_follows_the_rate_so_far() {
        let elapsed = Duration::from_secs(10);
        assert_eq!(time_left(100, elapsed, 300), ", about 30 s left");
        assert_eq!(time_left(100, elapsed, 6_000), ", about 10 min left");
        assert_eq!(time_left(0, elapsed, 300), "");
        assert_eq!(time_left(100, elapsed, 0), "");
    }
}
