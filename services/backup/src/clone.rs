//! CREATE DATABASE ... TEMPLATE: a restore whose rows come from another database of this cluster instead of a bucket.
//!
//! ```text
//! statement   checks the options, and fixes the source and the timestamp
//! make        protects that timestamp, and creates the database with all its descriptors, closed
//! fill        a router within each domicile's border reads the source as of the timestamp, and ingests the rows
//! open        one commit
//! ```
//! The source takes no lock, so it stays in use. A failed or cancelled job is undone like a restore.

use crate::backup::is_in_this_epoch;
use crate::context::Context;
use crate::failure::{invalid, no_database, not_now};
use crate::history::{self, domiciles_of, is_open};
use crate::moment::{self, DAY_S};
use crate::options::Waiting;
use crate::order::{Order, Part, Task};
use crate::roles::Roles;
use crate::sites::Sites;
use crate::transplant::{self, Lineage, Selection, Transplant};
use crate::{layout, records, remarks, selection, standby, submit};
use catalog::backup::{CloneOptions, Destination, RestoreOptions, Site, Work, WorkKind};
use catalog::descriptor::UsageGrants;
use catalog::rights::{self, Acl, Need, Object};
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, Feature, SchemaDescriptor, reserved};
use futures::future::try_join_all;
use kv::{Bytes, DomicileId, Key, Span, Timestamp, key};
use planner::parse::ddl::backup::CloneDatabase;
use schema::{DdlSession, Restoring, ServiceWorker};
use std::collections::BTreeMap;
use std::time::Duration;
use tables::error::{Severity, SqlError, SqlResult, SqlState};
use tokio::time::sleep;

/// A continuous backup copies a smaller clone when it opens, so the clone need not wait for it.
const STANDBY_ROWS_MIN: u64 = 100_000;
const BORDER_CHECK_EVERY: Duration = Duration::from_secs(2);

/// Runs the statement, whose privileges the caller has checked, and returns its notices.
pub async fn create(
    cx: &Context,
    session: &DdlSession,
    statement: &CloneDatabase,
    as_of: Option<Timestamp>,
) -> SqlResult<Vec<SqlError>> {
    let version = schema::cluster_version(&cx.db).await?;
    version.require(Feature::TEMPLATES)?;
    let refuses_connections = statement.options.allows_connections == Some(false);
    if refuses_connections {
        version.require(Feature::AllowConnections)?;
    }
    if records::is_taken(&cx.db, &statement.name).await? {
        return name_taken(statement);
    }
    schema::check_database_name(&statement.name)?;

    let (source_id, source) = find_source(cx, session, &statement.source, as_of).await?;
    check_text_options(statement, &source)?;
    if let Some(asked) = statement.postgres_version.filter(|asked| *asked != source.postgres_version()) {
        let text = format!("POSTGRES_VERSION {asked} differs from that of the template database");
        return Err(invalid(text).with_hint("Omit the option, and change the clone with ALTER DATABASE."));
    }
    let owner = statement.owner.as_deref().map(|name| session.catalog.role_named(name)).transpose()?;
    let expires_ns = statement.retention.lifetime.and_then(|lifetime| lifetime.end_ns(cx.now().wall_ns));
    let options = CloneOptions {
        source_id,
        owner: owner.map_or(session.role_id, |(id, _)| id),
        connection_limit: statement
            .options
            .connection_limit
            .map(schema::checked_limit)
            .transpose()?
            .flatten(),
        is_template: statement.options.is_template == Some(true),
        refuses_connections,
        is_empty: !statement.with_data,
        expires_ns,
        is_excluded_from_backups: !statement.retention.is_backed_up.unwrap_or(expires_ns.is_none()),
    };

    // Another router's clock may be ahead, and every commit that it has acknowledged belongs into the clone.
    let at = match as_of {
        Some(at) => at,
        None => moment::next(cx.jobs.after_acknowledged_commits().await),
    };
    let work = Work {
        kind: WorkKind::Clone as i32,
        database: statement.source.clone(),
        asked_moment: as_of.unwrap_or_default(),
        moment: at,
        restore: RestoreOptions {
            new_name: statement.name.clone(),
            has_rules_of_0_10: true,
            ..Default::default()
        },
        cloning: Some(options),
        ..Default::default()
    };
    match submit::run(cx, session, work, Waiting::UntilEnd).await {
        Ok(job) => Ok(records::work_of(&job)?.remarks.into_iter().map(SqlError::notice).collect()),
        Err(error) if error.code() == SqlState::DUPLICATE_DATABASE => name_taken(statement),
        Err(error) => Err(error),
    }
}

/// Returns the error, or the notice of IF NOT EXISTS.
fn name_taken(statement: &CloneDatabase) -> SqlResult<Vec<SqlError>> {
    let text = format!("database \"{}\" already exists", statement.name);
    if !statement.if_not_exists {
        return Err(SqlError::new(SqlState::DUPLICATE_DATABASE, text));
    }
    let notice = SqlError::new(SqlState::DUPLICATE_DATABASE, format!("{text}, skipping"));
    Ok(vec![notice.with_severity(Severity::Notice)])
}

/// Without a time, the name is resolved in the catalog on which the privileges were checked.
async fn find_source(
    cx: &Context,
    session: &DdlSession,
    name: &str,
    as_of: Option<Timestamp>,
) -> SqlResult<(u32, DatabaseDescriptor)> {
    let found = match as_of {
        None => session.catalog.snapshot.database(name).map(|(id, own)| (id, DatabaseDescriptor::clone(own))),
        Some(at) if is_in_this_epoch(cx, at).await? => records::database_named(&cx.db, name, at).await?,
        Some(at) => {
            let at = moment::text(at);
            return Err(not_now(format!("{at} is before a repair with data loss; choose a later time")));
        }
    };
    match found {
        Some((_, source)) if source.restoring_job_id != 0 => Err(schema::being_restored(&source)),
        Some(found) => Ok(found),
        None => {
            let text = match as_of.map(moment::text) {
                None => format!("template database \"{name}\" does not exist"),
                Some(at) => {
                    format!("template database \"{name}\" does not exist at {at}; choose another time")
                }
            };
            Err(SqlError::new(SqlState::INVALID_CATALOG_NAME, text))
        }
    }
}

/// Indexes are copied in the order of the source's collation, so the statement may only repeat it.
fn check_text_options(statement: &CloneDatabase, source: &DatabaseDescriptor) -> SqlResult<()> {
    statement.encoding.as_deref().map(schema::check_encoding).transpose()?;
    let locale = source.locale.as_deref().cloned().unwrap_or_default();
    for (option, asked, own) in [
        ("collation", &statement.lc_collate, locale.lc_collate.as_deref().unwrap_or("C")),
        ("LC_CTYPE", &statement.lc_ctype, locale.ctype().unwrap_or(catalog::collation::DEFAULT_CTYPE)),
        ("ICU locale", &statement.icu_locale, locale.icu_locale.as_deref().unwrap_or("none")),
    ] {
        if let Some(asked) = asked.as_deref().filter(|asked| *asked != own) {
            let text = format!(
                "new {option} ({asked}) is incompatible with the {option} of the template database ({own})"
            );
            return Err(invalid(text).with_hint("Omit the option, or use template0 as the template."));
        }
    }
    Ok(())
}

/// Runs the job, or continues it from its stored state.
pub async fn run(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    let options = work.cloning.ok_or_else(|| SqlError::internal("the job of a clone has no options"))?;
    let mut job = CloneJob { cx, worker, catalog: Restoring::new(&cx.jobs, worker), options, work };

    let mut destination = match job.created().await? {
        Some(destination) => destination,
        None => Box::pin(job.make()).await?,
    };
    if !destination.is_filled {
        Box::pin(job.fill(&destination)).await?;
        destination.is_filled = true;
        job.record(&destination).await?;
        let domicile_ids = Vec::from_iter(destination.domiciles.values().copied());
        records::forget_positions(&cx.db, worker.job().id, &domicile_ids).await;
    }
    Box::pin(job.open(destination.database_id)).await
}

struct CloneJob<'a> {
    cx: &'a Context,
    worker: &'a ServiceWorker,
    catalog: Restoring,
    options: CloneOptions,
    work: Work,
}

impl CloneJob<'_> {
    /// Returns the database that an earlier worker has created. A database that was only recorded may have lost its domiciles.
    async fn created(&self) -> SqlResult<Option<Destination>> {
        let Some(destination) = self.work.destinations.first() else { return Ok(None) };
        Ok(self.catalog.database(destination.database_id).await?.map(|_| destination.clone()))
    }

    async fn record(&mut self, destination: &Destination) -> SqlResult<()> {
        self.work.destinations = vec![destination.clone()];
        records::save(self.worker, &self.work).await
    }

    /// Creates the closed database, after recording it for a later worker or a rollback.
    async fn make(&mut self) -> SqlResult<Destination> {
        let (source_id, name) = (self.options.source_id, self.work.restore.new_name.clone());
        let descriptors = self.read_source().await?;
        let mut destination = Destination { source_id, name, ..Default::default() };
        if !self.options.is_empty {
            let sites = Sites::without_location(self.cx, self.worker);
            let views = crate::erasure::views_of_clone(&sites, &self.work, &descriptors, source_id);
            destination.unpopulated_view_ids = Box::pin(views).await?;
        }
        let selected = transplant::select(&descriptors, &destination, &self.work.restore)?;
        self.protect_source(selected.database()).await?;

        let database = layout::moved(selected.database(), &destination.name, &self.work.restore);
        let live = self.cx.live_cells(&database, Vec::new()).await?;
        let first_ranges = layout::first_ranges(&database, &live, live.voters);
        destination.domiciles = self.catalog.make_domiciles(&first_ranges).await?;
        destination.first_id = self.catalog.take_ids(selected.ids_needed()).await?;
        let roles = Roles::new(&descriptors, &self.catalog.objects_in(0).await?, Lineage::SameCluster);
        self.work.roles = self.match_roles(&roles, &selected).await?;

        let (_, mut transplant) =
            selection::transplant(&descriptors, &destination, &self.work.restore, &self.work.roles)?;
        // The owner of `public` can plant functions for others' SECURITY DEFINER routines, so a mere user of a template does not get it.
        let own_source = Need::Own(Object::database(selected.database()));
        if rights::may(&roles, self.worker.job().owner_role, own_source).is_ok() {
            hand_over_parts(&mut transplant.descriptors, self.options.owner);
        }
        apply_options(&mut transplant.descriptors, self.options);
        remarks::add(&mut self.work.remarks, [selected.notes(), &transplant.notes[..]].concat());
        (destination.database_id, destination.is_filled) = (transplant.database_id(), self.options.is_empty);

        let code = self.module_code(&selected).await?;
        self.record(&destination).await?;
        self.catalog.create(&transplant.descriptors, &code).await?;
        self.copy_counts(&descriptors, &transplant, &destination).await?;
        Ok(destination)
    }

    /// Copies the statistics that hold no values. They only guide plans, so a worker that takes over does not repeat this step.
    async fn copy_counts(
        &self,
        source: &[Descriptor],
        transplant: &Transplant,
        destination: &Destination,
    ) -> SqlResult<()> {
        if self.options.is_empty {
            return Ok(());
        }

        let tables = transplant.table_pairs(source);
        let keys: Vec<Key> = tables.iter().map(|table| table.old_counts_key()).collect();
        let stored = records::reader(&self.cx.db, self.work.moment).get_many(&keys).await?;
        let pairs = tables.iter().zip(stored);
        let rows: Vec<_> =
            pairs.filter_map(|(table, counts)| table.counts_row(counts?, &destination.domiciles)).collect();

        let rows = &rows;
        records::transact(&self.cx.db, |txn| {
            Box::pin(async move {
                for (key, value) in rows {
                    txn.put(key.clone(), value.clone()).await?;
                }
                Ok(())
            })
        })
        .await
    }

    async fn read_source(&self) -> SqlResult<Vec<Descriptor>> {
        let all = history::descriptors_at(&self.cx.db, self.options.source_id, self.work.moment).await?;
        let is_source =
            |own: &Descriptor| matches!(&own.kind, Some(DescriptorKind::Database(it)) if is_open(it));
        if all.iter().any(is_source) { Ok(all) } else { Err(no_database(&self.work.database)) }
    }

    /// Checks that the source's rows may and can be stored a second time, and keeps their versions until the job ends.
    async fn protect_source(&self, source: &DatabaseDescriptor) -> SqlResult<()> {
        if self.options.is_empty {
            return Ok(());
        }
        self.check_borders(source).await?;

        let (domiciles, at) = (domiciles_of(source), self.work.moment);
        let age_max = Duration::from_secs(moment::seconds_between(at, self.worker.job().created) + DAY_S);
        self.worker.hold(&domiciles, at, age_max).await?;
        let spans = Vec::from_iter(domiciles.into_iter().map(key::domicile_span));
        check_room(self.cx, &spans).await
    }

    /// Fails if the source has narrowed a border or dropped a region since it had the descriptor `source`.
    async fn check_borders(&self, source: &DatabaseDescriptor) -> SqlResult<()> {
        let Some(present) = self.catalog.database(self.options.source_id).await? else { return Ok(()) };
        let kept = domiciles_of(&present);
        let is_narrowed =
            |id: &DomicileId| kept.contains(id) && !present.reach(*id).covers(source.reach(*id));
        let has_lost_region = source.regions.iter().any(|own| present.region(&own.name).is_none());
        if has_lost_region || domiciles_of(source).iter().any(is_narrowed) {
            return Err(not_now(format!(
                "the rows of database \"{}\" are now confined to fewer regions than at {}; choose a later time",
                source.name,
                moment::text(self.work.moment)
            )));
        }
        Ok(())
    }

    /// Repeats `check_borders` until it fails, so that a long copy does not go on sending rows across a new border.
    async fn watch_borders(&self) -> SqlError {
        loop {
            sleep(BORDER_CHECK_EVERY).await;
            let checked = async {
                let source =
                    records::database_at(&self.cx.db, self.options.source_id, self.work.moment).await?;
                self.check_borders(&source.ok_or_else(|| no_database(&self.work.database))?).await
            };
            if let Err(error) = checked.await
                && !error.is_transient()
            {
                return error;
            }
        }
    }

    /// Maps the source's roles to the present ones. A role that was dropped since is created without any attribute, as in a restore.
    async fn match_roles(&mut self, roles: &Roles, selected: &Selection) -> SqlResult<BTreeMap<u32, u32>> {
        let (mut ids, named) = (roles.existing_ids(), selected.role_ids());
        let mut needed = roles.needed_by(self.options.source_id, selected);
        needed.retain(|id, _| named.contains(id));
        remarks::add(&mut self.work.remarks, roles.remarks_for_database(&needed));

        needed.retain(|id, _| !ids.contains_key(id));
        if !needed.is_empty() {
            ids.extend(self.catalog.provide_roles(&needed).await?);
        }
        Ok(ids)
    }

    async fn module_code(&self, selected: &Selection) -> SqlResult<BTreeMap<Vec<u8>, Bytes>> {
        let (reader, mut code) = (records::reader(&self.cx.db, self.work.moment), BTreeMap::new());
        for sha256 in selected.module_digests() {
            let stored = reader.get(reserved::policy_code_key(&sha256)).await?;
            code.insert(sha256, stored.ok_or_else(|| SqlError::internal("a policy module has no code"))?);
        }
        Ok(code)
    }

    /// Copies all domiciles side by side, each at a router that may store its rows.
    async fn fill(&mut self, destination: &Destination) -> SqlResult<()> {
        let database = self.catalog.database(destination.database_id).await?.filter(|own| !own.dropped);
        let database = database.ok_or_else(schema::dropped_meanwhile)?;
        let (sites, at) = (Sites::without_location(self.cx, self.worker), self.cx.now());

        let erasures =
            Box::pin(crate::erasure::of_clone(&sites, &mut self.work, destination, &database)).await?;

        let mut copies = Vec::new();
        for (&old, &new) in &destination.domiciles {
            let regions = layout::restoring_regions(&database, DomicileId(new), &Site::default())?;
            let part = Part {
                moment: self.work.moment,
                options: self.work.restore.clone(),
                destination: destination.clone(),
                domicile_id: old,
                job_id: self.worker.job().id,
                at,
                roles: self.work.roles.clone(),
                erasures: erasures.clone(),
            };
            let (sites, order) = (&sites, Order { task: Some(Task::Copy(part)), ..Default::default() });
            copies.push(async move { sites.ask_in(&regions, new, order).await });
        }

        let answers = tokio::select! {
            biased;
            answers = try_join_all(copies) => answers?,
            error = Box::pin(self.watch_borders()) => return Err(error),
        };
        for answer in answers {
            if answer.is_collected {
                let at = moment::text(self.work.moment);
                let text = format!("garbage collection has removed the rows of {at}; choose a later time");
                return Err(SqlError::new(SqlState::SNAPSHOT_TOO_OLD, text));
            }
            self.work.rows += answer.rows;
            remarks::add(&mut self.work.remarks, answer.remarks);
        }
        Ok(())
    }

    async fn open(&self, database_id: u32) -> SqlResult<()> {
        let (cx, job, ids) = (self.cx, self.worker.job(), [database_id]);
        if self.work.rows >= STANDBY_ROWS_MIN && !self.options.is_excluded_from_backups {
            let age = Duration::from_nanos(cx.now().wall_ns.saturating_sub(job.created.wall_ns));
            let copied = standby::copy_databases(cx, &self.catalog, job.id, &ids, Some(age));
            self.worker.waiting("the backup of its new rows", Box::pin(copied)).await?;
        }

        // Nothing has kept the owner from being dropped before the database existed.
        if !self.catalog.objects_in(0).await?.iter().any(|own| own.id == self.options.owner) {
            let text = "the owner of the new database was dropped meanwhile";
            return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
        }
        self.catalog.open(&ids, &[]).await
    }
}

/// A clone that fills a disk would stop the source too.
async fn check_room(cx: &Context, spans: &[Span]) -> SqlResult<()> {
    let Some(shortage) = schema::find_shortage(&cx.db, spans).await else { return Ok(()) };
    Err(SqlError::new(SqlState::DISK_FULL, format!("the clone {shortage}; enlarge the disks, or add cells")))
}

/// Gives the new database what the statement says. As in PostgreSQL, it inherits neither the source's privileges nor its settings.
fn apply_options(descriptors: &mut [Descriptor], options: CloneOptions) {
    for descriptor in descriptors {
        match &mut descriptor.kind {
            Some(DescriptorKind::Database(database)) => {
                *database = DatabaseDescriptor {
                    owner: options.owner,
                    grants: schema::public_database(options.owner),
                    connection_limit: options.connection_limit,
                    refuses_connections: options.refuses_connections,
                    is_template: options.is_template,
                    expires_ns: options.expires_ns,
                    purge_every_seconds: None,
                    is_excluded_from_backups: options.is_excluded_from_backups,
                    settings: Vec::new(),
                    comment: None,
                    ..std::mem::take(database)
                };
                if database.extension(catalog::pg_cron::NAME).is_some() {
                    catalog::pg_cron::pause(database);
                }
            }
            Some(DescriptorKind::Table(table)) if options.is_empty => {
                table.view.iter_mut().for_each(|view| (view.is_populated, view.filled_from) = (false, None));
            }
            _ => {}
        }
    }
}

/// Gives the schema `public` and the type of the regions to a new owner if the database's owner has them, as ALTER DATABASE does.
fn hand_over_parts(descriptors: &mut [Descriptor], owner: u32) {
    let found = descriptors.iter().find_map(|own| match &own.kind {
        Some(DescriptorKind::Database(database)) => Some((database.owner, database.region_type_id)),
        _ => None,
    });
    let Some((old_owner, region_type_id)) = found else { return };

    for descriptor in descriptors {
        let Some(kind) = &mut descriptor.kind else { continue };
        let Some(acl) = Object::of(kind).filter(|object| object.owner == old_owner).map(Acl::of) else {
            continue;
        };
        let (owner, grants) = acl.with_owner(owner).into_parts();
        match kind {
            DescriptorKind::Schema(own) if own.name == "public" => {
                *own = SchemaDescriptor { owner, grants, ..std::mem::take(own) };
            }
            DescriptorKind::Enum(own) if descriptor.id == region_type_id => {
                (own.owner, own.usage_grants) = (owner, UsageGrants::stored(owner, grants));
            }
            _ => {}
        }
    }
}
