//! CREATE, ALTER and DROP SUBSCRIPTION.
//!
//! A statement first asks the source, then writes the subscription's records, and changes the descriptor last. One that creates or drops
//! a slot is a transaction by itself, because no rollback could undo that.

use super::hold::Hold;
use super::job;
use super::options::{Given, edit_publications, parse_lsn};
use super::records::{Records, committed, parse_connection};
use super::source::Source;
use super::state::Phase;
use super::status::status;
use crate::client::Config;
use catalog::job::JobState;
use catalog::rights::Need;
use catalog::subscription::Subscription;
use catalog::{DatabaseDescriptor, Feature, reserved};
use futures::future::BoxFuture;
use planner::parse::ddl::subscription::{
    AlterSubscription, ListEdit, Options, SubscriptionAction, SubscriptionChange, SubscriptionStatement,
};
use router::subscriptions::{Caller, Subscriptions};
use schema::ServiceJobs;
use tables::SessionCatalog;
use tables::error::{Severity, SqlError, SqlResult, SqlState};
use txn::Db;

/// Each session of a database loads its descriptor, which lists them all.
const SUBSCRIPTIONS_MAX: usize = 100;

/// Carries out the statements on subscriptions in one router.
pub struct Statements {
    pub db: Db,
    pub jobs: ServiceJobs,
}

impl Subscriptions for Statements {
    fn execute<'a>(
        &'a self,
        caller: &'a mut dyn Caller,
        catalog: &'a SessionCatalog,
        statement: &'a SubscriptionStatement,
    ) -> BoxFuture<'a, SqlResult<Option<String>>> {
        Box::pin(async move {
            let Some(database) = catalog.snapshot.database_by_id(catalog.database_id) else {
                let text = format!("database \"{}\" does not exist", catalog.database);
                return Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, text));
            };
            Execution { db: &self.db, jobs: &self.jobs, caller, catalog, database }.run(statement).await
        })
    }
}

/// Whether a subscription has a job after a statement.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NextJob {
    Same,
    New,
    None,
}

struct Execution<'a> {
    db: &'a Db,
    jobs: &'a ServiceJobs,
    caller: &'a mut dyn Caller,
    catalog: &'a SessionCatalog,
    database: &'a DatabaseDescriptor,
}

fn not_ready(text: &str) -> SqlError {
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
}

fn first_phase(copy_data: bool) -> Phase {
    if copy_data { Phase::Pending } else { Phase::Ready }
}

impl Execution<'_> {
    async fn run(&mut self, statement: &SubscriptionStatement) -> SqlResult<Option<String>> {
        let (SubscriptionStatement { name, action }, db, database) = (statement, self.db, self.database);
        let found = database.subscriptions.iter().find(|own| own.name == *name);
        let is_superuser = self.catalog.may(Need::Superuser).is_ok();
        let denied = |what: &str| {
            SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("must be superuser to {what} subscriptions"),
            )
        };

        match (action, found) {
            (SubscriptionAction::Create { .. }, _) if !is_superuser => return Err(denied("create")),
            (SubscriptionAction::Create { connection, publications, options }, _) => {
                self.create(name, &connection.0, publications, options).await?;
            }
            (SubscriptionAction::Drop { if_exists: true }, None) => {
                self.caller
                    .notice(SqlError::notice(format!("subscription \"{name}\" does not exist, skipping")));
            }
            (_, None) => {
                return Err(SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("subscription \"{name}\" does not exist"),
                ));
            }
            _ if !is_superuser => return Err(denied("change")),
            (SubscriptionAction::Alter(alter), Some(old)) => self.alter(old, alter).await?,
            (SubscriptionAction::Drop { .. }, Some(old)) => self.remove(old).await?,
            (SubscriptionAction::Hold, Some(subscription)) => {
                self.caller.stand_alone("ALTER SUBSCRIPTION ... HOLD")?;
                Hold { db, database, subscription }.begin().await?;
            }
            (SubscriptionAction::AdvanceTo(lsn), Some(subscription)) => {
                self.caller.stand_alone("ALTER SUBSCRIPTION ... ADVANCE")?;
                return Hold { db, database, subscription }.advance_to(parse_lsn(lsn)?).await.map(Some);
            }
        }
        Ok(None)
    }

    async fn create(
        &mut self,
        name: &str,
        connection: &str,
        publications: &[String],
        options: &Options,
    ) -> SqlResult<()> {
        self.catalog.snapshot.cluster_version.require(Feature::SUBSCRIPTIONS)?;
        let mut new = Subscription {
            name: name.to_owned(),
            owner: self.catalog.user_id,
            slot_name: Some(name.to_owned()),
            ..Default::default()
        };
        let steps = Given::check(options, |given| given.creation(self.database, &mut new))?;
        if new.failover.is_some() {
            self.catalog.snapshot.cluster_version.require(Feature::FailoverSlots)?;
        }
        if steps.create_slot {
            self.caller.stand_alone("CREATE SUBSCRIPTION ... WITH (create_slot = true)")?;
        }
        self.check_free(name)?;
        if self.database.subscriptions.len() >= SUBSCRIPTIONS_MAX {
            let text = format!("a database can have at most {SUBSCRIPTIONS_MAX} subscriptions");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
        }
        let config = set_connection(&mut new, connection)?;
        edit_publications(&mut new, ListEdit::Set, publications)?;
        new.oid = u32::try_from(self.db.increment(reserved::id_counter_key(), 1).await?)
            .map_err(SqlError::internal)?;

        let (mut table_ids, mut slot) = (Vec::new(), None);
        if steps.connect {
            let mut source = Source::connect(&config, name).await?;
            let missing;
            (table_ids, missing) = source.tables(self.catalog, publications).await?;
            missing.into_iter().for_each(|error| self.caller.notice(error.with_severity(Severity::Warning)));
            match new.slot_name.clone().filter(|_| steps.create_slot) {
                Some(slot_name) => {
                    let notice =
                        SqlError::notice(format!("created replication slot \"{slot_name}\" on publisher"));
                    slot = Some(
                        source
                            .create_slot(self.db.clone(), slot_name, self.catalog.database_id, &new)
                            .await?,
                    );
                    self.caller.notice(notice);
                }
                None => source.close().await,
            }
        } else {
            let hint = "Create its slot at the source, then run ALTER SUBSCRIPTION ... REFRESH PUBLICATION and ENABLE.";
            self.caller.notice(
                SqlError::warning(SqlState::WARNING, "the subscription has no tables yet").with_hint(hint),
            );
        }

        let stored = async {
            let (txn, records) = (self.caller.transaction(), Records::of(self.database, &new));
            records.set_password(&txn, &config).await?;
            records.progress.set_tables(&txn, &table_ids, first_phase(steps.copy_data)).await?;
            self.store(None, new, if steps.enabled { NextJob::New } else { NextJob::None }).await
        };
        let stored = stored.await;
        if let Some(slot) = slot {
            slot.settle(&stored).await;
        }
        stored
    }

    async fn alter(&mut self, old: &Subscription, alter: &AlterSubscription) -> SqlResult<()> {
        let (mut new, records) = (old.clone(), Records::of(self.database, old));
        let mut next = if old.is_enabled() { NextJob::New } else { NextJob::Same };
        match alter {
            AlterSubscription::Connection(text) => {
                let config = set_connection(&mut new, &text.0)?;
                records.set_password(&self.caller.transaction(), &config).await?;
            }
            AlterSubscription::Publications { edit, names, options } => {
                let (refresh, copy_data) = Given::check(options, |given| {
                    Ok((given.flag("refresh", true)?, given.flag("copy_data", true)?))
                })?;
                edit_publications(&mut new, *edit, names)?;
                if refresh {
                    self.refresh(old, &new.publications, first_phase(copy_data)).await?;
                }
            }
            AlterSubscription::Refresh(options) => {
                let copy_data = Given::check(options, |given| given.flag("copy_data", true))?;
                self.refresh(old, &new.publications, first_phase(copy_data)).await?;
            }
            AlterSubscription::Enable if old.slot_name.is_none() => {
                let error = not_ready("cannot enable subscription that does not have a slot name");
                return Err(error.with_hint("Run ALTER SUBSCRIPTION ... SET (slot_name = ...) first."));
            }
            AlterSubscription::Enable => {
                // A new job would begin unfinished copies again.
                let is_running =
                    old.is_enabled() && status(self.db, self.database, old).await?.error.is_none();
                next = if is_running { NextJob::Same } else { NextJob::New };
                records.progress.clear_limit(&self.caller.transaction()).await?;
            }
            AlterSubscription::Disable => next = NextJob::None,
            AlterSubscription::Set(options) => {
                let log = Given::check(options, |given| {
                    given.settings(self.database, &mut new)?;
                    given.source_log()
                })?;
                if let Some(name) = log {
                    records.progress.accept_log(&self.caller.transaction(), name).await?;
                }
                if new.slot_name.is_none() && old.is_enabled() {
                    let error = not_ready("cannot set slot_name = NONE for enabled subscription");
                    return Err(error.with_hint("Run ALTER SUBSCRIPTION ... DISABLE first."));
                }
            }
            AlterSubscription::Skip(options) => {
                let lsn = Given::check(options, Given::lsn)?;
                records.progress.set_skip(&self.caller.transaction(), lsn).await?;
            }
            AlterSubscription::Owner(role) => new.owner = self.catalog.role_named(role)?.0,
            AlterSubscription::Rename(name) => {
                self.check_free(name)?;
                (new.name, next) = (name.clone(), NextJob::Same);
            }
            AlterSubscription::Comment(text) => (new.comment, next) = (text.clone(), NextJob::Same),
        }
        self.store(Some(old), new, next).await
    }

    /// Unlike in PostgreSQL this works while the subscription is disabled, so that its worker need never run without tables.
    async fn refresh(
        &mut self,
        subscription: &Subscription,
        publications: &[String],
        phase: Phase,
    ) -> SqlResult<()> {
        self.caller.stand_alone("ALTER SUBSCRIPTION ... REFRESH")?;
        let mut source = self.connect(subscription).await?;
        let (table_ids, mut missing) = source.tables(self.catalog, publications).await?;
        source.close().await;
        // Its tables would leave the subscription, and a later refresh would copy them onto their old rows.
        if let Some(error) = missing.pop() {
            return Err(error.with_hint("Create it there, or run ALTER SUBSCRIPTION ... DROP PUBLICATION."));
        }

        let progress = Records::of(self.database, subscription).progress;
        progress.set_tables(&self.caller.transaction(), &table_ids, phase).await
    }

    /// The slot goes before the commit. If the statement fails in between, it can be repeated.
    async fn remove(&mut self, old: &Subscription) -> SqlResult<()> {
        if let Some(slot) = &old.slot_name {
            self.caller.stand_alone("DROP SUBSCRIPTION")?;
            let hint = "To leave the slot at the source, run ALTER SUBSCRIPTION ... DISABLE and SET (slot_name = NONE) first.";
            let mut source = self.connect(old).await.map_err(|error| error.with_hint(hint))?;
            if old.is_enabled() {
                self.jobs.cancel(old.job_id).await?;
            }

            let notice = match source.drop_slot(slot).await.map_err(|error| error.with_hint(hint))? {
                true => format!("dropped replication slot \"{slot}\" on publisher"),
                false => format!("replication slot \"{slot}\" does not exist on publisher, skipping"),
            };
            self.caller.notice(SqlError::notice(notice));
            source.close().await;
        }

        Records::of(self.database, old).remove(&self.caller.transaction()).await?;
        self.caller.store(SubscriptionChange { old: Some(old.clone()), new: None }).await?;
        self.caller.finish().await
    }

    async fn store(
        &mut self,
        old: Option<&Subscription>,
        mut new: Subscription,
        next: NextJob,
    ) -> SqlResult<()> {
        if next != NextJob::Same {
            // A paused job would never notice that it is replaced.
            if new.is_enabled()
                && self.jobs.read(new.job_id).await?.is_some_and(|job| job.state() == JobState::Paused)
            {
                self.jobs.cancel(new.job_id).await?;
            }

            let txn = self.caller.transaction();
            new.job_id = 0;
            if next == NextJob::New {
                let description =
                    format!("subscription \"{}\" of database \"{}\"", new.name, self.database.name);
                let job = self
                    .jobs
                    .new_job(job::details(self.catalog.database_id, &new), &description, new.owner)
                    .await?;
                self.jobs.file(&txn, &job).await?;
                new.job_id = job.id;
            }
            Records::of(self.database, &new).assign(&txn, new.job_id).await?;
        }

        self.caller.store(SubscriptionChange { old: old.cloned(), new: Some(new) }).await?;
        self.caller.finish().await?;
        self.jobs.wake();
        Ok(())
    }

    /// Connects with the committed password, so the statement must stand alone.
    async fn connect(&mut self, subscription: &Subscription) -> SqlResult<Source> {
        let records = Records::of(self.database, subscription);
        let config = self
            .db
            .transact(Default::default(), |txn| async move { records.config(&txn, subscription).await })
            .await?;

        // After a concurrent ALTER, the password could be for another host, or the slot could be meant to stay.
        let newest = committed(self.db, self.catalog.database_id, subscription.oid).await?;
        if newest.is_none_or(|(_, newest)| newest != *subscription) {
            return Err(self
                .caller
                .transaction()
                .retry("the subscription has changed meanwhile")
                .by_schema_change()
                .into());
        }
        Source::connect(&config, &subscription.name).await
    }

    fn check_free(&self, name: &str) -> SqlResult<()> {
        if self.database.subscriptions.iter().any(|own| own.name == name) {
            return Err(SqlError::new(
                SqlState::DUPLICATE_OBJECT,
                format!("subscription \"{name}\" already exists"),
            ));
        }
        Ok(())
    }
}

/// Gives the subscription a connection string without its password, and returns all parameters.
fn set_connection(subscription: &mut Subscription, text: &str) -> SqlResult<Config> {
    let config = parse_connection(text)?;
    let mut public = config.clone();
    public.take("password");
    subscription.connection = public.to_string();
    Ok(config)
}
