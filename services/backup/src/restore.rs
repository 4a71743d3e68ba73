//! The job of RESTORE.
//!
//! ```text
//! choose   series and moment, which the job keeps
//! make     roles, domiciles, and each database with all its descriptors, closed       taken back by dropping it
//! fill     each region ingests its own rows from its own bucket
//! check    each region compares them with their indexes, while the cluster's own log copies them
//! open     all databases in one commit
//! ```
//! The job records a database before it makes it, so whoever takes the job over or back knows of every one.

use crate::context::Context;
use crate::failure::{invalid, name_taken, not_now};
use crate::history::{bare_role, database_of};
use crate::order::{Answer, Check, Order, Part, Task};
use crate::records;
use crate::selection::{self, region_here};
use crate::sites::{Asker, Sites};
use crate::source::Source;
use crate::standby;
use crate::transplant::{self, Selection};
use catalog::backup::{Destination, RestoreOptions, Work, WorkKind};
use catalog::descriptor::StoredSetting;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, RoleDescriptor, reserved};
use futures::future::try_join_all;
use kv::{Bytes, DomicileId, Span};
use schema::{Restoring, ServiceWorker};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};

/// Remarks or problems in one message.
const NAMED_MAX: usize = 10;

pub async fn run(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    let mut restore = Restore::begin(&sites, work).await?;
    if !restore.work.is_checked {
        restore.build().await?;
        restore.work.is_checked = true;
        records::save(worker, &restore.work).await?;
    }

    let age = Duration::from_nanos(cx.now().wall_ns.saturating_sub(worker.job().created.wall_ns));
    worker.waiting("the backup of its new rows", Box::pin(restore.have_copied(Some(age)))).await?;

    let ids = restore.database_ids();
    let settings = restore.role_settings();
    restore.catalog.open(&ids, &settings).await
}

/// Drops the databases that are not open. The roles that the job has made stay.
pub async fn take_back(cx: &Context, worker: &ServiceWorker, work: &Work) -> SqlResult<()> {
    let catalog = Restoring::new(&cx.jobs, worker);
    for destination in &work.destinations {
        catalog.remove(destination.database_id).await?;
    }
    Ok(())
}

pub struct Restore<'a> {
    sites: &'a Sites<'a>,
    catalog: Restoring,
    pub source: Source,
    pub work: Work,
}

/// What the sites do with each domicile of a database.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Pass {
    Fill,
    Check,
    Compare,
}

impl<'a> Restore<'a> {
    /// Chooses the backup, and records the choice.
    pub async fn begin(sites: &'a Sites<'a>, mut work: Work) -> SqlResult<Restore<'a>> {
        let source = Source::choose(sites, &work).await?;
        (work.series, work.moment) = (source.series.clone(), source.moment);
        records::save(sites.worker, &work).await?;
        Ok(Restore { sites, catalog: Restoring::new(&sites.cx.jobs, sites.worker), source, work })
    }

    /// Makes, fills and checks the databases. What people should know of them is in `Work::detail` afterwards.
    pub async fn build(&mut self) -> SqlResult<()> {
        self.check_region_map()?;
        let mut remarks = self.make_all().await?;

        for position in 0..self.work.destinations.len() {
            let destination = self.work.destinations[position].clone();
            if !destination.is_filled {
                for answer in self.pass(&destination, Pass::Fill).await? {
                    self.work.rows += answer.rows;
                    self.work.bytes += answer.bytes;
                }
                self.work.destinations[position].is_filled = true;
                records::save(self.sites.worker, &self.work).await?;
            }

            let domicile_ids: Vec<u32> = destination.domiciles.values().copied().collect();
            records::forget_positions(&self.sites.cx.db, self.sites.worker.job().id, &domicile_ids).await;
        }

        if self.work.kind() == WorkKind::Restore {
            Box::pin(self.have_copied(None)).await?;
        }
        for destination in &self.work.destinations {
            remarks.extend(self.check(destination).await?);
            let selection =
                selection::select(&self.source.descriptors, destination.source_id, &self.work.restore)?;
            remarks.extend_from_slice(selection.notes());
        }

        let further = remarks.len().saturating_sub(NAMED_MAX);
        remarks.truncate(NAMED_MAX);
        remarks.extend((further > 0).then(|| format!("and {further} more remarks")));
        self.work.detail = remarks.join("; ");
        Ok(())
    }

    fn database_ids(&self) -> Vec<u32> {
        self.work.destinations.iter().map(|own| own.database_id).collect()
    }

    /// Puts the filled databases on standby, if the cluster has a log, and has that copy them. With the job's `age` it waits for the copy.
    async fn have_copied(&self, age: Option<Duration>) -> SqlResult<()> {
        let (cx, ids) = (self.sites.cx, self.database_ids());
        if ids.is_empty() || standby::logs_of(cx, "").await?.is_empty() {
            return Ok(());
        }
        self.catalog.put_on_standby(&ids).await?;
        standby::copy_ahead(cx, self.sites.worker.job().id, "", age).await
    }

    fn check_region_map(&self) -> SqlResult<()> {
        let (options, source) = (&self.work.restore, &self.source);
        let is_known = |region: &String| {
            source.databases.iter().any(|(_, database)| database.region(region).is_some())
                || source.about.homes.values().any(|home| home == region)
        };
        if let Some(region) = options.regions.keys().find(|region| !is_known(region)) {
            return Err(invalid(format!("region_map names \"{region}\", which is no region of the backup")));
        }

        for (_, database) in &source.databases {
            let here: BTreeSet<&str> =
                database.regions.iter().map(|region| region_here(options, &region.name)).collect();
            if here.len() < database.regions.len() {
                return Err(SqlError::unsupported("restoring two regions into one is not supported"));
            }
        }
        Ok(())
    }

    /// Makes the databases that are not there yet. It looks at all names first, so that a taken one leaves nothing behind.
    async fn make_all(&mut self) -> SqlResult<Vec<String>> {
        let (mut wanted, mut remarks) = (Vec::new(), Vec::new());
        for (id, database) in self.source.databases.clone() {
            if self.is_made(id).await? {
                continue;
            }

            let name =
                [&self.work.restore.new_name, &self.work.database].into_iter().find(|name| !name.is_empty());
            let name = name.cloned().unwrap_or(database.name);
            if !records::is_taken(&self.sites.cx.db, &name).await? {
                wanted.push((id, name));
            } else if !self.work.database.is_empty() {
                return Err(name_taken(&name, "the option new_db_name gives it another name"));
            } else if self.work.restore.skips_existing || self.is_empty(id) {
                remarks.push(format!("database \"{name}\" exists, and was skipped"));
            } else {
                return Err(name_taken(&name, "drop or rename it, or give the option skip_existing"));
            }
        }

        if self.work.database.is_empty() {
            let roles = self.roles();
            self.catalog.provide_roles(&roles).await?;
        }
        for (id, name) in wanted {
            self.make(id, name).await?;
        }
        Ok(remarks)
    }

    /// Forgets a destination that an earlier worker has recorded and not made, since its domiciles may have been removed.
    async fn is_made(&mut self, source_id: u32) -> SqlResult<bool> {
        let Some(position) = self.work.destinations.iter().position(|own| own.source_id == source_id) else {
            return Ok(false);
        };
        match self.catalog.database(self.work.destinations[position].database_id).await? {
            Some(database) if database.dropped => Err(schema::dropped_meanwhile()),
            Some(_) => Ok(true),
            None => {
                self.work.destinations.remove(position);
                Ok(false)
            }
        }
    }

    /// Whether a database of the backup has nothing but its schema `public`, as those of a new cluster.
    fn is_empty(&self, database_id: u32) -> bool {
        let mut inside = self.source.descriptors.iter().filter(|own| database_of(own) == Some(database_id));
        inside.all(|own| match &own.kind {
            Some(DescriptorKind::Database(_)) => true,
            Some(DescriptorKind::Schema(schema)) => schema.name == "public" || schema.temporary.is_some(),
            Some(DescriptorKind::Table(table)) => table.dropped,
            Some(DescriptorKind::Sequence(sequence)) => sequence.dropped,
            _ => false,
        })
    }

    fn roles(&self) -> BTreeMap<u32, RoleDescriptor> {
        let role = |own: &Descriptor| match &own.kind {
            Some(DescriptorKind::Role(role)) => Some((own.id, role.clone())),
            _ => None,
        };
        self.source.descriptors.iter().filter_map(role).collect()
    }

    async fn make(&mut self, source_id: u32, name: String) -> SqlResult<()> {
        let options = self.work.restore.clone();
        let selection = selection::select(&self.source.descriptors, source_id, &options)?;
        let code = self.code(selection.module_digests()).await?;

        let database = moved(selection.database(), &name, &options);
        let domiciles = self.catalog.make_domiciles(&database).await?;
        if self.work.destinations.is_empty() {
            self.work.roles = self.role_ids(source_id, &selection).await?;
        }
        let first_id = self.catalog.take_ids(selection.ids_needed()).await?;

        let mut destination = Destination { source_id, name, first_id, domiciles, ..Default::default() };
        let transplant =
            transplant::transplant(&selection, &selection::target(&destination, &options, &self.work.roles))?;
        destination.database_id = transplant.database_id();
        self.work.destinations.push(destination);
        records::save(self.sites.worker, &self.work).await?;
        self.catalog.create(&transplant.descriptors, &code).await
    }

    async fn code(&self, digests: Vec<Vec<u8>>) -> SqlResult<BTreeMap<Vec<u8>, Bytes>> {
        let mut code = BTreeMap::new();
        for sha256 in digests {
            let span = Span::point(reserved::policy_code_key(&sha256));
            let entry = self.source.catalog(self.sites, span).await?.1.pop();
            let missing =
                || SqlError::new(SqlState::DATA_CORRUPTED, "the backup lacks the code of a policy module");
            code.insert(sha256, entry.ok_or_else(missing)?.value);
        }
        Ok(code)
    }

    /// The ids here of the backup's roles. One that the database needs and this cluster lacks is made without any attribute, so that
    /// its rights come along. A database that is only checked makes none, and gives what they own to the job's owner.
    async fn role_ids(&self, source_id: u32, selection: &Selection) -> SqlResult<BTreeMap<u32, u32>> {
        let (named, all) = (selection.role_ids(), self.roles());
        let mut ids = self.catalog.find_roles(&all).await?;
        if self.work.kind() == WorkKind::Restore {
            let mut needed: BTreeMap<u32, RoleDescriptor> =
                all.iter().map(|(id, role)| (*id, bare_role(role, source_id))).collect();
            needed.retain(|id, role| named.contains(id) || !role.settings.is_empty());
            ids.extend(self.catalog.provide_roles(&needed).await?);
        }

        for id in named {
            ids.entry(id).or_insert(self.sites.worker.job().owner_role);
        }
        Ok(ids)
    }

    /// What ALTER ROLE ... IN DATABASE has set, by the ids here.
    fn role_settings(&self) -> Vec<(u32, StoredSetting)> {
        let mut settings = Vec::new();
        for (old_id, role) in self.roles() {
            for setting in role.settings {
                let destination =
                    self.work.destinations.iter().find(|own| own.source_id == setting.database_id);
                let ids = self.work.roles.get(&old_id).copied().zip(destination.map(|own| own.database_id));
                settings.extend(
                    ids.map(|(role_id, database_id)| (role_id, StoredSetting { database_id, ..setting })),
                );
            }
        }
        settings
    }

    /// # Errors
    /// XX001: rows and indexes disagree.
    async fn check(&self, destination: &Destination) -> SqlResult<Vec<String>> {
        let answers = self.pass(destination, Pass::Check).await?;
        let violations: u64 = answers.iter().map(|answer| answer.violations).sum();
        let mut remarks: Vec<String> =
            answers.into_iter().flat_map(|answer| answer.problems).take(NAMED_MAX).collect();

        if !remarks.is_empty() && !self.work.restore.accepts_problems {
            let text = format!(
                "the restored database \"{}\" is not whole: {}; RESTORE with the option accept_problems opens it all the same",
                destination.name,
                remarks.join("; ")
            );
            return Err(SqlError::new(SqlState::DATA_CORRUPTED, text));
        }
        if violations > 0 {
            remarks.push(format!(
                "{violations} rows of \"{}\" break a constraint; CHECK TABLE names it",
                destination.name
            ));
        }
        Ok(remarks)
    }

    /// Has each domicile of a database worked on, side by side, by a router that may read its bucket and its rows.
    pub async fn pass(&self, destination: &Destination, pass: Pass) -> SqlResult<Vec<Answer>> {
        let (sites, options) = (self.sites, &self.work.restore);
        let database =
            self.catalog.database(destination.database_id).await?.filter(|database| !database.dropped);
        let database = database.ok_or_else(schema::dropped_meanwhile)?;
        let mut tables =
            if pass == Pass::Check { self.tables_by_domicile(destination)? } else { BTreeMap::new() };

        let (at, job_id, mut asked) = (sites.cx.now(), sites.worker.job().id, Vec::new());
        for (old, new) in destination.domiciles.clone() {
            let Some(site) = self.source.site_with(&sites.all, options, DomicileId(old))? else { continue };
            let region = region_for(&database, DomicileId(new), &site.region)?;
            let part = || {
                let (options, destination, roles) =
                    (options.clone(), destination.clone(), self.work.roles.clone());
                Part { moment: self.source.moment, options, destination, domicile_id: old, job_id, at, roles }
            };
            let task = match pass {
                Pass::Fill => Task::Fill(part()),
                Pass::Compare => Task::Compare(part()),
                Pass::Check => Task::Check(Check {
                    domicile_id: new,
                    table_ids: tables.remove(&new).unwrap_or_default(),
                    at,
                }),
            };
            let order = Order { site: site.clone(), series: self.source.series.clone(), task: Some(task) };
            asked.push(async move { sites.ask_in(&region, new, order).await });
        }

        let answers = try_join_all(asked).await?;
        if pass != Pass::Compare && answers.iter().any(|answer| answer.is_collected) {
            return Err(SqlError::new(
                SqlState::SERIALIZATION_FAILURE,
                "the restore has rested too long, and goes on anew",
            ));
        }
        Ok(answers)
    }

    /// The new tables that have rows in each new domicile.
    fn tables_by_domicile(&self, destination: &Destination) -> SqlResult<BTreeMap<u32, Vec<u32>>> {
        let options = &self.work.restore;
        let selection = selection::select(&self.source.descriptors, destination.source_id, options)?;
        let transplant =
            transplant::transplant(&selection, &selection::target(destination, options, &self.work.roles))?;

        let mut tables = BTreeMap::<u32, Vec<u32>>::new();
        for descriptor in &transplant.descriptors {
            let stored = descriptor.table().filter(|table| !table.is_plain_view() && !table.is_partitioned());
            for domicile in stored.map(|table| table.primary.domiciles()).unwrap_or_default() {
                tables.entry(domicile.0).or_default().push(descriptor.id);
            }
        }
        Ok(tables)
    }
}

/// A database of the backup under its new name and in its new regions, with its old domiciles.
fn moved(old: &DatabaseDescriptor, name: &str, options: &RestoreOptions) -> DatabaseDescriptor {
    let primary_region = region_here(options, &old.primary_region).to_owned();
    let mut database = DatabaseDescriptor { name: name.to_owned(), primary_region, ..old.clone() };
    for region in &mut database.regions {
        region.name = region_here(options, &region.name).to_owned();
    }
    database
}

/// The region whose routers restore a domicile from the site of `site_region`; empty: any router may.
///
/// # Errors
/// 55000: the rows would pass through a region in which they may not be.
fn region_for(database: &DatabaseDescriptor, domicile: DomicileId, site_region: &str) -> SqlResult<String> {
    match database.region_of(domicile).filter(|_| database.restricted) {
        None => Ok(site_region.to_owned()),
        Some(home) if site_region.is_empty() || site_region == home => Ok(home.to_owned()),
        Some(home) => Err(not_now(format!(
            "the rows of region \"{home}\" lie at the site of region \"{site_region}\", and may not pass through there; \
             give \"{home}\" a site with that bucket"
        ))),
    }
}
