//! Finds the backup that RESTORE or VERIFY BACKUP means: its series, its moment, its catalog, and the sites that hold its rows.
//!
//! Without AS OF it is the newest moment. If a file is missing on the way there, that is an error: an older moment is never taken in
//! its place without a word.

use crate::failure::not_now;
use crate::history::{domiciles_of, is_open};
use crate::moment;
use crate::order::{About, Entry, Found, ReadCatalog, Survey, Task, Wanted};
use crate::placement::{area_name, site_name, site_near, site_serving};
use crate::records;
use crate::remarks::listing;
use crate::selection::{omitted_regions, region_here};
use crate::sites::{ROUNDS_MAX, Sites};
use crate::transplant;
use catalog::backup::{Destination, RestoreOptions, SUPER_REGION_SITE_PREFIX, Site, Work};
use catalog::region::Home;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use kv::{DomicileId, Span, Timestamp};
use std::cmp::Reverse;
use tables::error::{SqlError, SqlResult, SqlState};

pub struct Source {
    pub series: String,
    pub moment: Timestamp,
    pub about: About,
    /// Where the catalog was read.
    pub site: Site,
    pub descriptors: Vec<Descriptor>,
    /// Those that are meant, by their ids in the backup.
    pub databases: Vec<(u32, DatabaseDescriptor)>,
    /// Remarks on the choice.
    pub remarks: Vec<String>,
}

impl Source {
    /// After the first call the job keeps series and moment, so every worker finds the same.
    ///
    /// # Errors
    /// 58P01: there is no backup. 55000: none of that moment, or several. XX001.
    pub async fn choose(sites: &Sites<'_>, work: &Work) -> SqlResult<Source> {
        let asked = [work.moment, work.asked_moment].into_iter().find(|at| !at.is_zero());
        let near = site_near(&sites.all, &sites.cx.region);
        let options = &work.restore;
        let omitted = omitted_regions(options);
        let mut in_order: Vec<&Site> = sites.all.iter().filter(|site| !site.is_within(&omitted)).collect();
        in_order.sort_by_key(|site| Some(*site) != near);

        // Every site has the catalog. The tables may not need the nearest one, or it may have been added after the moment.
        let mut first_error = None;
        for site in in_order {
            let error = match Source::at_site(sites, site, work, asked).await {
                Ok(Some(source)) => return source.agreed(sites, work, asked).await,
                Ok(None) => continue,
                Err(error) if error.is_transient() => return Err(error),
                Err(error) => error,
            };
            let lacks_moment = asked.is_some() && error.code() == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE;
            first_error.get_or_insert(with_remedy(error, &sites.all, site, options));
            if options.tables.is_empty() && !lacks_moment {
                break;
            }
        }
        Err(first_error.unwrap_or_else(|| no_backup(work, None)))
    }

    /// `None`: the site has no series that could hold the database.
    async fn at_site(
        sites: &Sites<'_>,
        site: &Site,
        work: &Work,
        asked: Option<Timestamp>,
    ) -> SqlResult<Option<Source>> {
        let mut found = survey(sites, site, &work.series, asked.unwrap_or(Timestamp::MAX)).await?;
        found.retain(|own| {
            own.about.as_ref().is_none_or(|about| about.database_id == 0 || about.database == work.database)
        });
        if found.is_empty() {
            return Ok(None);
        }

        let mut source = pick(sites, site, found.clone(), work, asked).await?;
        if asked.is_none() {
            source.remarks = source.alternatives(&found, &work.database);
            let (cx, about) = (sites.cx, &source.about);
            if about.epoch < cx.epoch().await? && about.origin == records::origin(&cx.db).await? {
                let text = "the backup predates a repair with data loss, and has none of the writes since";
                source.remarks.push(text.to_owned());
            }
        }
        Ok(Some(source))
    }

    /// Remarks on earlier databases of this name, which the user may have meant.
    fn alternatives(&self, found: &[Found], name: &str) -> Vec<String> {
        let is_other = |about: &About| {
            let is_chosen =
                about.database_id == 0 || self.databases.iter().any(|(id, _)| *id == about.database_id);
            about.database == name
                && !(is_chosen && (about.origin, about.epoch) == (self.about.origin, self.about.epoch))
        };
        let older =
            found.iter().filter(|own| own.about.as_ref().is_some_and(is_other)).map(|own| &own.series);
        let mut remarks = Vec::from_iter(listing(
            "older series of this name exist, and the option series chooses one",
            older,
        ));

        let is_namesake = |own: &Descriptor| matches!(&own.kind, Some(DescriptorKind::Database(own)) if own.dropped && own.restoring_job_id == 0 && own.name == name);
        if self.descriptors.iter().any(is_namesake) {
            remarks.push(format!(
                "an earlier database \"{name}\" was dropped, and AS OF SYSTEM TIME chooses it"
            ));
        }
        remarks
    }

    async fn read(
        sites: &Sites<'_>,
        site: &Site,
        series: &str,
        moment: Timestamp,
        name: &str,
    ) -> SqlResult<Source> {
        let (series, site) = (series.to_owned(), site.clone());
        let mut source = Source {
            series,
            moment,
            about: About::default(),
            site,
            descriptors: Vec::new(),
            databases: Vec::new(),
            remarks: Vec::new(),
        };
        let (about, entries) = source.catalog(sites, reserved::descriptor_span()).await?;

        for entry in entries {
            let descriptor = Descriptor::decode_checked(reserved::descriptor_id(&entry.key), &entry.value)?;
            if let Some(DescriptorKind::Database(database)) = &descriptor.kind
                && is_open(database)
                && (about.database_id != 0 || !database.is_excluded_from_backups)
                && (about.database_id != 0 || name.is_empty() || database.name == name)
            {
                source.databases.push((descriptor.id, database.clone()));
            }
            source.descriptors.push(descriptor);
        }
        Ok(Source { about, ..source })
    }

    /// The rows that a span of the system domicile has in the backup.
    pub async fn catalog(&self, sites: &Sites<'_>, span: Span) -> SqlResult<(About, Vec<Entry>)> {
        let (mut unread, mut about, mut entries) = (Some(span.start.clone()), About::default(), Vec::new());
        while let Some(start) = unread {
            let asked = ReadCatalog { moment: self.moment, span: Span::new(start, span.end_key()) };
            let mut answer = sites.ask(&self.site, &self.series, Task::ReadCatalog(asked)).await?;
            about = answer.found.pop().and_then(|found| found.about).unwrap_or(about);
            entries.append(&mut answer.entries);
            unread = answer.resume;
        }
        Ok((about, entries))
    }

    /// The site here that has the rows of a domicile. `None`: the backup has none of it.
    ///
    /// # Errors
    /// 55000: the location lacks that site.
    pub fn site_with<'a>(
        &'a self,
        all: &'a [Site],
        options: &RestoreOptions,
        domicile: DomicileId,
    ) -> SqlResult<Option<&'a Site>> {
        let Some(home) = self.about.homes.get(&domicile.0) else { return Ok(None) };
        let id = region_here(options, home);
        let is_one_bucket = self.about.homes.values().all(|other| other == home);

        site_serving(all, id).or(is_one_bucket.then_some(&self.site)).map(Some).ok_or_else(|| {
            let site = if id.is_empty() { "default site".to_owned() } else { format!("site for {}", area_name(id)) };
            not_now(format!(
                "backup location \"{}\" has no {site}, where a part of the backup lies; CREATE BACKUP LOCATION adds it, and the option without_regions omits a region",
                self.site.location
            ))
        })
    }

    /// The domiciles of a database that `without_regions` omits: those at the sites of these regions, and those bound to them.
    /// The site of a super region, and the tables of its primary region, are omitted only with all its members.
    pub fn lost_domiciles(&self, database: &DatabaseDescriptor, options: &RestoreOptions) -> Vec<u32> {
        let is_omitted = |region: &String| options.without_regions.contains(region);
        let is_site_omitted = |id: &String| match id.strip_prefix(SUPER_REGION_SITE_PREFIX) {
            Some(name) => {
                let mut named = self.databases.iter().filter_map(|(_, own)| own.super_region(name));
                named.any(|super_region| super_region.regions.iter().all(is_omitted))
            }
            None => is_omitted(id),
        };
        let lost = |home: Home<'_>| {
            let domicile = database.domicile(home, 0);
            let is_bound = match home {
                Home::Region(_) => is_omitted(&domicile.home_region),
                Home::Primary | Home::Global => {
                    domicile.hides_keys && domicile.regions.iter().all(is_omitted)
                }
            };
            let lacks_site = self.about.homes.get(&domicile.domicile_id).is_some_and(is_site_omitted);
            (lacks_site || is_bound).then_some(domicile.domicile_id)
        };
        database.homes().into_iter().filter_map(lost).collect()
    }

    /// The domiciles whose rows are read.
    pub fn domiciles(&self, options: &RestoreOptions) -> SqlResult<Vec<DomicileId>> {
        let mut needed = Vec::new();
        for (source_id, database) in &self.databases {
            let (mut own, lost) = (domiciles_of(database), self.lost_domiciles(database, options));
            if !options.tables.is_empty() {
                let whole = Destination { source_id: *source_id, ..Default::default() };
                let used = transplant::select(&self.descriptors, &whole, options)?.domiciles();
                own.retain(|domicile| used.contains(&domicile.0));
            }
            needed.extend(own.into_iter().filter(|domicile| !lost.contains(&domicile.0)));
        }
        Ok(needed)
    }

    /// Each site that is needed, once.
    pub fn sites(&self, all: &[Site], options: &RestoreOptions) -> SqlResult<Vec<Site>> {
        let mut needed = vec![self.site.clone()];
        for domicile in self.domiciles(options)? {
            let site = self.site_with(all, options, domicile)?.filter(|site| !needed.contains(site));
            needed.extend(site.cloned());
        }
        Ok(needed)
    }

    /// # Errors
    /// 55000: the site names the bucket that another one has written.
    fn require_own_rows(
        &self,
        all: &[Site],
        options: &RestoreOptions,
        site: &Site,
        found: &Found,
    ) -> SqlResult<()> {
        let Some(held) = &found.home else { return Ok(()) };
        for domicile in self.domiciles(options)? {
            if let Some(home) = self.about.homes.get(&domicile.0).filter(|home| *home != held)
                && self.site_with(all, options, domicile)? == Some(site)
            {
                let (name, held, home) = (site_name(site), rows_of(held), rows_of(home));
                let error = not_now(format!("{name} at {} holds {held}, not {home}", site.url));
                return Err(error.with_hint("Give each site the URL that it had when the backup was made."));
            }
        }
        Ok(())
    }

    /// Goes back to a moment that all needed sites have. One may lack the last step, whose commit is under way or was cut off.
    async fn agreed(mut self, sites: &Sites<'_>, work: &Work, asked: Option<Timestamp>) -> SqlResult<Source> {
        for _ in 0..ROUNDS_MAX {
            let mut least = self.moment;
            for site in self.sites(&sites.all, &work.restore)? {
                let remedy = |error| with_remedy(error, &sites.all, &site, &work.restore);
                let found = survey(sites, &site, &self.series, self.moment)
                    .await
                    .map_err(remedy)?
                    .pop()
                    .unwrap_or_default();
                self.require_own_rows(&sites.all, &work.restore, &site, &found)?;
                if found.moment.is_zero() || (asked.is_some() && found.moment < self.moment) {
                    let (is_empty, error) =
                        (found.first.is_zero(), not_covered(&site, self.moment, &[found]));
                    return Err(if is_empty { suggest_omission(error, &site, &work.restore) } else { error });
                }
                if found.moment < self.moment {
                    require_whole(&site, &found)?;
                }
                least = least.min(found.moment);
            }

            if least == self.moment {
                return Ok(self);
            }
            let earlier = Source::read(sites, &self.site, &self.series, least, &work.database).await?;
            self = Source { remarks: self.remarks, ..earlier };
            if self.databases.is_empty() {
                return Err(no_backup(work, Some(least)));
            }
        }
        Err(not_now(
            "the sites of the location have no recent moment in common; choose one with AS OF SYSTEM TIME",
        ))
    }
}

/// Names the option `without_regions` in an error about the bucket or the key of one of several sites.
pub fn with_remedy(error: SqlError, all: &[Site], site: &Site, options: &RestoreOptions) -> SqlError {
    let is_of_site = [SqlState::DATA_CORRUPTED, SqlState::IO_ERROR].contains(&error.code());
    if is_of_site && all.len() > 1 { suggest_omission(error, site, options) } else { error }
}

fn suggest_omission(error: SqlError, site: &Site, options: &RestoreOptions) -> SqlError {
    let in_backup = |here: &String| {
        options.regions.iter().find(|(_, new)| *new == here).map_or(here, |(old, _)| old).clone()
    };
    let regions = site.regions().iter().map(in_backup).collect::<Vec<_>>().join(", ");
    if regions.is_empty() {
        return error;
    }
    let text = format!(
        "{}; if this site is lost, the option without_regions = '{regions}' omits its rows",
        error.0.message
    );
    SqlError::new(error.code(), text)
}

fn rows_of(home: &str) -> String {
    match home {
        "" => "the rows of the default site".to_owned(),
        id => format!("the rows of {}", area_name(id)),
    }
}

async fn survey(sites: &Sites<'_>, site: &Site, series: &str, up_to: Timestamp) -> SqlResult<Vec<Found>> {
    Ok(sites.ask(site, series, Task::Survey(Survey { wanted: Wanted::Any as i32, up_to })).await?.found)
}

/// Chooses among the series of one site that may hold what is wanted.
async fn pick(
    sites: &Sites<'_>,
    site: &Site,
    mut found: Vec<Found>,
    work: &Work,
    asked: Option<Timestamp>,
) -> SqlResult<Source> {
    // A database's own series goes before that of its cluster, which has more to read.
    let is_own = |found: &Found| found.about.as_ref().is_some_and(|about| about.database_id != 0);
    found.sort_by_key(|own| Reverse((own.reached.min(asked.unwrap_or(Timestamp::MAX)), is_own(own))));

    let (mut sources, mut tried) = (Vec::<Source>::new(), None);
    for own in &found {
        match asked {
            Some(asked) if own.moment != asked => continue,
            Some(_) => {}
            None if sources.is_empty() => require_whole(site, own)?,
            None => break,
        }
        if own.about.is_none() {
            let text = format!("{} (series {}; the option series chooses another)", own.problem, own.series);
            return Err(SqlError::new(SqlState::DATA_CORRUPTED, text));
        }

        let source = Source::read(sites, site, &own.series, own.moment, &work.database).await?;
        tried.get_or_insert(own.moment);
        if !source.databases.is_empty() && !sources.iter().any(|other| identity(other) == identity(&source)) {
            sources.push(source);
        }
    }

    if sources.len() > 1 {
        let names: Vec<&str> = sources.iter().map(|source| source.series.as_str()).collect();
        let names = names.join(" and ");
        return Err(not_now(format!(
            "the series {names} hold different databases of this name; the option series chooses one"
        )));
    }
    sources.pop().ok_or_else(|| match asked.filter(|_| tried.is_none()) {
        Some(asked) => not_covered(site, asked, &found),
        None => no_backup(work, tried),
    })
}

/// Series with the same hold the same rows.
fn identity(source: &Source) -> (u64, Vec<u32>) {
    (source.about.origin, source.databases.iter().map(|(id, _)| *id).collect())
}

/// # Errors
/// XX001: the newest root builds on one that is missing.
fn require_whole(site: &Site, found: &Found) -> SqlResult<()> {
    if found.reached == found.last {
        return Ok(());
    }
    let (site, series, reached) = (site_name(site), &found.series, moment::text(found.reached));
    let text = match found.last.is_zero() {
        true => format!(
            "in {site}, the root of the full backup is missing on which series {series} builds; no moment is whole"
        ),
        false => format!(
            "in {site}, series {series} reaches to {reached}, but the root that follows {0} is missing; \
             that is the last whole moment, and AS OF SYSTEM TIME '{0}' takes it",
            moment::text(found.last)
        ),
    };
    Err(SqlError::new(SqlState::DATA_CORRUPTED, text))
}

fn not_covered(site: &Site, asked: Timestamp, found: &[Found]) -> SqlError {
    let mut text = format!("{} cannot restore {}", site_name(site), moment::text(asked));
    let before = found.iter().map(|own| own.moment).filter(|at| !at.is_zero()).max();
    let first = found.iter().map(|own| own.first).filter(|at| !at.is_zero()).min();
    text += &match (before, first) {
        (Some(before), _) => format!("; the nearest moment before it is {}", moment::text(before)),
        (None, Some(first)) => format!("; its first moment is {}", moment::text(first)),
        (None, None) => {
            let error = not_now(format!("{text}; {} has no backup of this series", site.url));
            return error.with_hint("Check the site's URL.");
        }
    };
    if found.iter().any(|own| own.last > asked) {
        return not_now(text).with_hint("SHOW BACKUPS lists the moments.");
    }
    not_now(text).with_hint("SHOW BACKUPS lists the moments. The log reaches the present within a minute.")
}

/// `tried` is the moment of a cluster's backup that lacks the database.
fn no_backup(work: &Work, tried: Option<Timestamp>) -> SqlError {
    let what = if work.database.is_empty() {
        "a whole cluster".to_owned()
    } else {
        format!("database \"{}\"", work.database)
    };
    let mut text = format!("backup location \"{}\" has no backup of {what}", work.location);
    if let Some(tried) = tried {
        text += &format!(
            " as of {}; AS OF SYSTEM TIME chooses a moment at which it existed",
            moment::text(tried)
        );
    }
    SqlError::new(SqlState::UNDEFINED_FILE, text)
}
