//! The job of RESTORE.
//!
//! ```text
//! choose   series and moment, which the job keeps
//! make     roles, domiciles, and each database with all its descriptors, closed       taken back by dropping it
//! search   finds the rows that were erased since the moment (`erasure`)
//! fill     each region ingests its other rows from its own bucket
//! check    each region compares them with their indexes, while the cluster's own log copies them
//! open     all databases in one commit
//! ```
//! The job records a database before it makes it, so whoever takes the job over or back knows of every one.
//! Tables for an existing database get their descriptors only in the last step (`existing`).

use crate::context::Context;
use crate::erasure::{Search, views_of_restore};
use crate::existing::Existing;
use crate::failure::{invalid, name_taken, not_now};
use crate::history::database_of;
use crate::layout::{self, has_higher_goal, lower, moved};
use crate::order::{Answer, Check, Erasures, Order, Part, Task};
use crate::roles::{Roles, audit_settings, roles_in};
use crate::selection::{self, omitted_regions, region_here};
use crate::sites::{Asker, Sites};
use crate::source::{Source, with_remedy};
use crate::transplant::{self, Graft, Lineage, Selection, Transplant};
use crate::{catch_up, records, remarks, standby};
use catalog::backup::{Destination, RestoredGoal, Site, Work, WorkKind};
use catalog::descriptor::StoredSetting;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, Feature, reserved};
use futures::future::try_join_all;
use kv::{Bytes, DomicileDescriptor, DomicileId, Span, SurvivalGoal};
use schema::{Premises, Restoring, ServiceWorker};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tables::error::{SqlError, SqlResult, SqlState};

/// Every cluster has this database, and RESTORE CLUSTER is usually sent from it.
const MAINTENANCE_DATABASE: &str = "postgres";
/// Problems in one message.
const NAMED_MAX: usize = 10;

pub async fn run(cx: &Context, worker: &ServiceWorker, work: Work) -> SqlResult<()> {
    let sites = Sites::read(cx, worker, &work.location, Asker::Job).await?;
    let mut restore = Restore::begin(&sites, work).await?;
    if !restore.work.is_checked {
        restore.build().await?;
        restore.work.is_checked = true;
        records::save(worker, &restore.work).await?;
    }

    if !restore.creates_databases() {
        return Box::pin(restore.publish()).await;
    }

    let age = Duration::from_nanos(cx.now().wall_ns.saturating_sub(worker.job().created.wall_ns));
    worker.waiting("the backup of its new rows", Box::pin(restore.have_copied(Some(age)))).await?;

    let ids = restore.database_ids();
    let settings = restore.role_settings();
    restore.catalog.open(&ids, &settings).await
}

/// Drops the databases that are not open, or erases the tables that are not published. The roles that the job has made stay.
pub async fn take_back(cx: &Context, worker: &ServiceWorker, work: &Work) -> SqlResult<()> {
    let catalog = Restoring::new(&cx.jobs, worker);
    for destination in &work.destinations {
        if work.restore.into_database.is_empty() {
            catalog.remove(destination.database_id).await?;
        } else {
            catalog.erase_unpublished(destination).await?;
            let domicile_ids: Vec<u32> = destination.domiciles.values().copied().collect();
            records::forget_positions(&cx.db, worker.job().id, &domicile_ids).await;
        }
    }
    Ok(())
}

pub struct Restore<'a> {
    sites: &'a Sites<'a>,
    catalog: Restoring,
    lineage: Lineage,
    /// The erasures to repeat in the database that is being filled.
    erasures: Option<Box<Erasures>>,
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
        let cx = sites.cx;
        if work.moment.is_zero() {
            let version = schema::cluster_version(&cx.db).await?;
            work.restore.has_rules_of_0_10 = version.allows(Feature::Of0_10("the rules of a restore"));
        }

        let mut source = Box::pin(Source::choose(sites, &work)).await?;
        let is_own = source.about.origin == records::origin(&cx.db).await?;
        let wants_newest = work.moment.is_zero() && work.asked_moment.is_zero();
        if is_own && wants_newest && !work.database.is_empty() && work.kind() != WorkKind::Verify {
            source = Box::pin(catch_up::last_moment(sites, &work, source)).await?;
        }
        (work.series, work.moment) = (source.series.clone(), source.moment);
        remarks::add(&mut work.remarks, source.remarks.clone());
        records::save(sites.worker, &work).await?;

        let lineage = if is_own { Lineage::SameCluster } else { Lineage::OtherCluster };
        let restore = Restore {
            sites,
            catalog: Restoring::new(&cx.jobs, sites.worker),
            lineage,
            erasures: None,
            source,
            work,
        };
        restore.check_regions()?;
        Ok(restore)
    }

    /// Makes, fills and checks the databases. What people should know of them is in `Work::detail` afterwards.
    pub async fn build(&mut self) -> SqlResult<()> {
        let planned = Box::pin(self.plan()).await?;
        if self.work.database.is_empty() {
            Box::pin(self.restore_roles()).await?;
        }
        for destination in planned {
            Box::pin(self.make(destination)).await?;
        }

        for position in 0..self.work.destinations.len() {
            let destination = self.work.destinations[position].clone();
            if !destination.is_filled {
                // A verification compares the rows with those of the moment, and opens no database.
                if self.work.kind() == WorkKind::Restore {
                    Box::pin(self.find_erased(&destination)).await?;
                }
                for answer in self.pass(&destination, Pass::Fill).await? {
                    self.work.rows += answer.rows;
                    self.work.bytes += answer.bytes;
                    self.note(&destination, answer.remarks);
                }
                self.work.destinations[position].is_filled = true;
                records::save(self.sites.worker, &self.work).await?;
            }

            let domicile_ids: Vec<u32> = destination.domiciles.values().copied().collect();
            records::forget_positions(&self.sites.cx.db, self.sites.worker.job().id, &domicile_ids).await;
        }

        if self.work.kind() == WorkKind::Restore && self.creates_databases() {
            Box::pin(self.have_copied(None)).await?;
        }
        for destination in self.work.destinations.clone() {
            let problems = self.check(&destination).await?;
            self.note(&destination, problems);
            self.note_differences(&destination)?;
        }
        self.work.detail = self.work.remarks.join("; ");
        Ok(())
    }

    /// The login rules and the audit settings come first, so that no restored role logs in without them, even if the job fails.
    async fn restore_roles(&self) -> SqlResult<()> {
        let roles = self.roles().await?;
        let rules = roles.other_login_rules().filter(|_| self.work.restore.restores_login_rules);
        self.catalog.provide_cluster_settings(rules, &audit_settings(&roles.backup)).await?;
        self.catalog.provide_roles(&roles.backup).await.map(drop)
    }

    async fn find_erased(&mut self, destination: &Destination) -> SqlResult<()> {
        let database = self.catalog.database(destination.database_id).await?;
        let database = database.ok_or_else(schema::dropped_meanwhile)?;
        let domiciles =
            self.parts(destination)?.into_iter().map(|(site, part)| (site, part.domicile_id)).collect();

        let search =
            Search { sites: self.sites, work: &self.work, destination, database: &database, domiciles };
        let (erasures, notes) = search.of_restore(&self.source).await?;
        self.erasures = erasures;
        self.note(destination, notes);
        Ok(())
    }

    fn creates_databases(&self) -> bool {
        self.work.restore.into_database.is_empty()
    }

    fn transplant(&self, destination: &Destination) -> SqlResult<(Selection, Transplant)> {
        selection::transplant(&self.source.descriptors, destination, &self.work.restore, &self.work.roles)
    }

    /// Adds remarks on one database.
    pub fn note(&mut self, destination: &Destination, notes: Vec<String>) {
        let place = if self.work.database.is_empty() {
            format!("in database \"{}\", ", destination.name)
        } else {
            String::new()
        };
        remarks::add(&mut self.work.remarks, notes.into_iter().map(|note| format!("{place}{note}")));
    }

    /// Adds the remarks that follow from the catalog.
    pub fn note_differences(&mut self, destination: &Destination) -> SqlResult<()> {
        let (selection, transplant) = self.transplant(destination)?;
        self.note(destination, [selection.notes(), &transplant.notes[..]].concat());
        Ok(())
    }

    /// Fits the tables into the existing database as it is now. `None`: an earlier worker has published them.
    pub async fn graft(&self, destination: &Destination) -> SqlResult<Option<Graft>> {
        if self.catalog.is_published(destination).await? {
            return Ok(None);
        }
        let existing = Existing::read(&self.catalog, destination).await?;
        existing.graft(&self.transplant(destination)?, destination, &self.work.restore).map(Some)
    }

    async fn publish(&mut self) -> SqlResult<()> {
        for destination in &self.work.destinations {
            assert!(destination.is_filled && self.work.is_checked, "only complete tables are published");
            let Some(mut graft) = self.graft(destination).await? else { continue };
            graft.existing.extend(self.named_roles(destination).await?);

            // Another attempt may choose other names, so these remarks are not kept for it.
            let mut all = self.work.remarks.clone();
            remarks::add(&mut all, graft.notes);
            self.work.detail = all.join("; ");
            records::save(self.sites.worker, &self.work).await?;
            self.catalog.publish(&graft.new, &graft.existing).await?;
        }
        Ok(())
    }

    /// The roles that unpublished tables name. Nothing has kept them from being dropped so far.
    async fn named_roles(&self, destination: &Destination) -> SqlResult<Vec<Descriptor>> {
        let selection = transplant::select(&self.source.descriptors, destination, &self.work.restore)?;
        let ids: BTreeSet<u32> = selection.role_ids().iter().map(|id| self.work.roles[id]).collect();
        let mut roles = self.catalog.objects_in(0).await?;
        roles.retain(|role| ids.contains(&role.id));
        if roles.len() < ids.len() {
            return Err(not_now("a role of the restored tables was dropped meanwhile; restore again"));
        }
        Ok(roles)
    }

    fn database_ids(&self) -> Vec<u32> {
        self.work.destinations.iter().map(|own| own.database_id).collect()
    }

    async fn have_copied(&self, age: Option<Duration>) -> SqlResult<()> {
        let job_id = self.sites.worker.job().id;
        standby::copy_databases(self.sites.cx, &self.catalog, job_id, &self.database_ids(), age).await
    }

    /// Returns a remark if new databases would store rows beyond the borders that their originals have now.
    pub async fn narrowed_borders(&self) -> SqlResult<Option<String>> {
        if !matches!(self.lineage, Lineage::SameCluster) || !self.creates_databases() {
            return Ok(None);
        }
        let mut names = Vec::new();
        for (id, old) in &self.source.databases {
            if self.catalog.database(*id).await?.is_some_and(|present| layout::is_narrowed(old, &present)) {
                names.push(old.name.clone());
            }
        }
        Ok(remarks::listing("the backup has wider borders than these databases have now", names))
    }

    fn check_regions(&self) -> SqlResult<()> {
        let (options, source) = (&self.work.restore, &self.source);
        let is_known = |region: &String| {
            source.databases.iter().any(|(_, database)| database.region(region).is_some())
                || source.about.homes.values().any(|home| home == region)
        };
        if let Some(region) = options.regions.keys().find(|region| !is_known(region)) {
            return Err(invalid(format!("region_map names \"{region}\", which is no region of the backup")));
        }
        let has_site = |region: &String| self.sites.all.iter().any(|site| site.has_region(region));
        if let Some(region) =
            options.without_regions.iter().find(|region| !is_known(region) && !has_site(region))
        {
            return Err(invalid(format!(
                "without_regions names \"{region}\", which is no region of the backup"
            )));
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

    /// Decides where the databases go that are not made yet. It looks at all of them first, so that a refusal leaves nothing behind.
    pub async fn plan(&mut self) -> SqlResult<Vec<Destination>> {
        let narrowed = self.narrowed_borders().await?;
        remarks::add(&mut self.work.remarks, narrowed);

        let mut planned = Vec::new();
        for (source_id, database) in self.source.databases.clone() {
            if self.is_made(source_id).await? {
                continue;
            }
            let options = &self.work.restore;
            let is_gone = |own: &catalog::DatabaseRegion| {
                options.without_regions.contains(&own.name) && !options.regions.contains_key(&own.name)
            };
            if self.work.database.is_empty()
                && !database.regions.is_empty()
                && database.regions.iter().all(is_gone)
            {
                remarks::add(
                    &mut self.work.remarks,
                    [format!("database \"{}\" has only omitted regions, and was skipped", database.name)],
                );
            } else if let Some(name) = self.name_for(source_id, &database).await? {
                planned.push(self.destination(source_id, &database, name).await?);
            }
        }

        if self.work.kind() != WorkKind::Verify && !self.work.has_noted_roles {
            let roles = self.roles().await?;
            let notes = match planned.first().filter(|_| !self.work.database.is_empty()) {
                Some(destination) => {
                    let selection =
                        transplant::select(&self.source.descriptors, destination, &self.work.restore)?;
                    roles.remarks_for_database(&roles.needed_by(destination.source_id, &selection))
                }
                None if self.work.database.is_empty() => {
                    let of_rules = roles.remark_on_login_rules(&self.work.restore);
                    let of_audit = roles.remark_on_audit_settings();
                    of_rules.into_iter().chain(of_audit).chain(roles.remarks_for_cluster()).collect()
                }
                None => Vec::new(),
            };
            remarks::add(&mut self.work.remarks, notes);
            self.work.has_noted_roles = true;
            records::save(self.sites.worker, &self.work).await?;
        }
        Ok(planned)
    }

    /// `None`: the database is skipped.
    async fn name_for(&mut self, source_id: u32, database: &DatabaseDescriptor) -> SqlResult<Option<String>> {
        let (db, options) = (&self.sites.cx.db, &self.work.restore);
        let name = [&options.into_database, &options.new_name, &self.work.database]
            .into_iter()
            .find(|name| !name.is_empty());
        let name = name.unwrap_or(&database.name).clone();
        if !self.creates_databases() || !records::is_taken(db, &name).await? {
            return Ok(Some(name));
        }
        if !self.work.database.is_empty() {
            return Err(name_taken(&name, "the option new_db_name gives it another name"));
        }

        if options.skips_existing || self.is_empty(source_id) {
            remarks::add(&mut self.work.remarks, [format!("database \"{name}\" exists, and was skipped")]);
            return Ok(None);
        }
        if name != MAINTENANCE_DATABASE {
            return Err(name_taken(&name, "drop or rename it, or give the option skip_existing"));
        }

        let mut beside = format!("{name}_restored");
        if self.source.databases.iter().any(|(_, own)| own.name == beside)
            || records::is_taken(db, &beside).await?
        {
            beside = format!("{beside}_{}", self.sites.worker.job().id);
        }
        remarks::add(&mut self.work.remarks, [format!("database \"{name}\" is restored as \"{beside}\"")]);
        Ok(Some(beside))
    }

    /// Decides which regions a database keeps, and matches its objects with those of an existing one.
    async fn destination(
        &self,
        source_id: u32,
        database: &DatabaseDescriptor,
        name: String,
    ) -> SqlResult<Destination> {
        let (options, all) = (&self.work.restore, &self.source.descriptors[..]);
        let lost_domiciles = self.source.lost_domiciles(database, options);
        let mut destination = Destination { source_id, name, lost_domiciles, ..Default::default() };
        let existing = if self.creates_databases() {
            None
        } else {
            Some(Existing::read(&self.catalog, &destination).await?)
        };

        let available = match &existing {
            Some(existing) => existing.database.regions.iter().map(|own| own.name.clone()).collect(),
            None => self.available_regions(database).await?,
        };
        for region in database
            .regions
            .iter()
            .map(|own| &own.name)
            .filter(|own| !available.contains(region_here(options, own)))
        {
            if options.without_regions.contains(region) {
                destination.dropped_regions.push(region.clone());
            } else if existing.is_none() {
                let text = format!(
                    "region \"{}\" of the backup has no cells here; region_map = '{region}=...' names another, and without_regions omits it",
                    region_here(options, region)
                );
                return Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text));
            }
        }
        if !database.regions.is_empty() && destination.dropped_regions.len() == database.regions.len() {
            return Err(invalid(format!(
                "without_regions leaves database \"{}\" no region; region_map names another",
                database.name
            )));
        }

        if let Some(existing) = existing {
            let owners = self.roles().await?.owners(existing.database.owner);
            destination.database_id = existing.id;
            destination.counterparts = transplant::counterparts(
                (all, source_id),
                (&existing.descriptors[..], existing.id),
                options,
                self.lineage,
                &owners,
            )?;
            destination.domiciles = existing.domiciles(
                &transplant::select(all, &destination, options)?,
                &destination,
                options,
            )?;
        }
        Ok(destination)
    }

    async fn live_cells(&self, database: &DatabaseDescriptor) -> SqlResult<Premises> {
        self.sites.cx.live_cells(database, omitted_regions(&self.work.restore)).await
    }

    /// The regions that a new database can have: those with cells, and absent members that are not omitted.
    async fn available_regions(&self, old: &DatabaseDescriptor) -> SqlResult<BTreeSet<String>> {
        let database = moved(old, &old.name, &self.work.restore);
        let (live, omitted) = (self.live_cells(&database).await?, omitted_regions(&self.work.restore));
        let absent = layout::absent_members(&database, &live);
        Ok(absent.into_iter().filter(|member| !omitted.contains(member)).chain(live.regions).collect())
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

    async fn roles(&self) -> SqlResult<Roles> {
        Ok(Roles::new(&self.source.descriptors, &self.catalog.objects_in(0).await?, self.lineage))
    }

    /// Records a destination, and creates its database unless that exists.
    async fn make(&mut self, mut destination: Destination) -> SqlResult<()> {
        if self.work.kind() == WorkKind::Restore {
            let views = views_of_restore(self.sites, &self.source, &self.work.restore, destination.source_id);
            destination.unpopulated_view_ids = Box::pin(views).await?;
        }

        let selection = transplant::select(&self.source.descriptors, &destination, &self.work.restore)?;
        let code = self.code(selection.module_digests()).await?;
        let mut goal = RestoredGoal::Original;
        if self.creates_databases() {
            (destination.domiciles, goal) = self.make_domiciles(selection.database(), &destination).await?;
            self.note_goal(&destination, selection.database(), goal);
        }
        if self.work.destinations.is_empty() {
            self.work.roles = self.role_ids(destination.source_id, &selection).await?;
        }
        destination.first_id = self.catalog.take_ids(selection.ids_needed()).await?;

        let mut transplant = self.transplant(&destination)?.1;
        destination.database_id = transplant.database_id();
        for descriptor in &mut transplant.descriptors {
            match &mut descriptor.kind {
                Some(DescriptorKind::Database(database)) => lower(database, goal),
                _ if self.creates_databases() => {}
                Some(DescriptorKind::Table(_)) => destination.table_ids.push(descriptor.id),
                Some(DescriptorKind::Sequence(_)) => destination.sequence_ids.push(descriptor.id),
                _ => {}
            }
        }
        if !self.creates_databases() {
            self.graft(&destination).await?;
        }

        self.work.destinations.push(destination);
        records::save(self.sites.worker, &self.work).await?;
        if self.creates_databases() {
            self.catalog.create(&transplant.descriptors, &code).await
        } else {
            Ok(())
        }
    }

    /// The goal that was asked for, or a lower one if too few regions remain.
    pub fn first_goal(&self, database: &DatabaseDescriptor) -> RestoredGoal {
        let asked = self.work.restore.goal();
        if database.check_regions().is_ok() { asked } else { asked.max(RestoredGoal::Zone) }
    }

    pub fn note_goal(
        &mut self,
        destination: &Destination,
        database: &DatabaseDescriptor,
        goal: RestoredGoal,
    ) {
        if goal != RestoredGoal::Original && has_higher_goal(database) {
            self.note(destination, vec!["the survival goal is lowered to SURVIVE ZONE FAILURE".to_owned()]);
        }
        if goal == RestoredGoal::OneReplica {
            self.note(
                destination,
                vec!["ranges start with one replica, and get more as far as there are cells".to_owned()],
            );
        }
    }

    /// Describes the first ranges of a database that is created for `goal`, and remarks on absent members.
    pub async fn first_ranges(
        &mut self,
        old: &DatabaseDescriptor,
        destination: &Destination,
        goal: RestoredGoal,
    ) -> SqlResult<Vec<DomicileDescriptor>> {
        let mut database = moved(old, &destination.name, &self.work.restore);
        lower(&mut database, goal);
        let live = self.live_cells(&database).await?;

        let absent = remarks::listing(
            "regions have no cells, so other members store their rows and the survival goal may not be met",
            layout::absent_members(&database, &live),
        );
        self.note(destination, Vec::from_iter(absent));
        let voters = if goal == RestoredGoal::OneReplica { 1 } else { live.voters };
        Ok(layout::first_ranges(&database, &live, voters))
    }

    /// Returns the new ids by the old ones, and the goal that they meet. A verification takes any goal, since its rows are thrown away.
    async fn make_domiciles(
        &mut self,
        old: &DatabaseDescriptor,
        destination: &Destination,
    ) -> SqlResult<(BTreeMap<u32, u32>, RestoredGoal)> {
        let mut goal = self.first_goal(old);
        loop {
            let wanted = self.first_ranges(old, destination, goal).await?;
            let is_lowest = goal == RestoredGoal::OneReplica;
            let error = match self.catalog.make_domiciles(&wanted).await {
                Err(error) if !is_lowest && error.code() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE => {
                    error
                }
                made => return Ok((made?, goal)),
            };

            let value;
            (goal, value) = if wanted.iter().all(|domicile| domicile.survival() == SurvivalGoal::Zone) {
                (RestoredGoal::OneReplica, "none")
            } else {
                (RestoredGoal::Zone, "zone")
            };
            if self.work.kind() != WorkKind::Verify {
                return Err(not_now(format!(
                    "{}; or restore with the option survive = '{value}'",
                    error.0.message
                )));
            }
        }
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
        let roles = self.roles().await?;
        let mut ids = roles.existing_ids();
        if self.work.kind() == WorkKind::Restore {
            ids.extend(self.catalog.provide_roles(&roles.needed_by(source_id, selection)).await?);
        }

        for id in selection.role_ids() {
            ids.entry(id).or_insert(self.sites.worker.job().owner_role);
        }
        Ok(ids)
    }

    /// What ALTER ROLE ... IN DATABASE has set, by the ids here.
    fn role_settings(&self) -> Vec<(u32, StoredSetting)> {
        let mut settings = Vec::new();
        for (old_id, role) in roles_in(&self.source.descriptors) {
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
        let mut tables = self.tables_by_domicile(destination)?;

        let mut asked = Vec::new();
        for (site, part) in self.parts(destination)? {
            let new = destination.domiciles[&part.domicile_id];
            let regions = if self.creates_databases() || tables.contains_key(&new) {
                layout::restoring_regions(&database, DomicileId(new), &site)?
            } else {
                // The domicile gets only sequences, which a router of any region may write.
                site.regions().to_vec()
            };
            let task = match pass {
                Pass::Fill => Task::Fill(Part { erasures: self.erasures.clone(), ..part }),
                Pass::Compare => Task::Compare(part),
                Pass::Check => Task::Check(Check {
                    domicile_id: new,
                    table_ids: tables.remove(&new).unwrap_or_default(),
                    at: part.at,
                    unpublished: (!self.creates_databases()).then_some(part),
                }),
            };
            let order = Order { site: site.clone(), series: self.source.series.clone(), task: Some(task) };
            asked.push(async move {
                sites
                    .ask_in(&regions, new, order)
                    .await
                    .map_err(|error| with_remedy(error, &sites.all, &site, options))
            });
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

    /// The domiciles of a database that are read, each with its site.
    pub fn parts(&self, destination: &Destination) -> SqlResult<Vec<(Site, Part)>> {
        let Work { restore: options, roles, moment, .. } = &self.work;
        let (at, job_id, mut parts) = (self.sites.cx.now(), self.sites.worker.job().id, Vec::new());
        for old in self
            .source
            .domiciles(options)?
            .into_iter()
            .filter(|old| destination.domiciles.contains_key(&old.0))
        {
            assert!(!destination.lost_domiciles.contains(&old.0), "an omitted domicile is never read");
            let Some(site) = self.source.site_with(&self.sites.all, options, old)? else { continue };
            let (options, destination, roles) = (options.clone(), destination.clone(), roles.clone());
            parts.push((
                site.clone(),
                Part {
                    moment: *moment,
                    options,
                    destination,
                    domicile_id: old.0,
                    job_id,
                    at,
                    roles,
                    erasures: None,
                },
            ));
        }
        Ok(parts)
    }

    /// The new tables that have rows in each new domicile.
    fn tables_by_domicile(&self, destination: &Destination) -> SqlResult<BTreeMap<u32, Vec<u32>>> {
        let transplant = self.transplant(destination)?.1;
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
