//! The effects of a statement on the borders and survival goals of a database with super regions.
//!
//! Many statements can move a border: those about super regions, PLACEMENT, SET PRIMARY REGION and DROP REGION. So the checks, the
//! notices and the job all follow from comparing the descriptors before and after.

use crate::editor::Editor;
use crate::options::{DomicileMaker, Premises};
use catalog::job::{JobDetails, MoveReplicas};
use catalog::super_region::quoted_list;
use catalog::{DatabaseDescriptor, Reach};
use kv::{DomicileDescriptor, SurvivalGoal};
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult, SqlState};

pub struct BorderChange<'a> {
    old: &'a DatabaseDescriptor,
    /// The database after the statement and its jobs.
    pub new: DatabaseDescriptor,
    /// The new descriptors of the domiciles whose border or goal changes.
    changed: Vec<DomicileDescriptor>,
    /// Whether some rows must leave a region.
    is_narrowing: bool,
}

impl<'a> BorderChange<'a> {
    /// Returns `None` if the database has no super region, neither before nor after.
    pub fn between(old: &'a DatabaseDescriptor, new: &DatabaseDescriptor, voters: u32) -> Option<Self> {
        if old.super_regions.is_empty() && new.super_regions.is_empty() {
            return None;
        }

        let (new, mut changed, mut is_narrowing) = (new.with_settled_regions(), Vec::new(), false);
        for home in new.homes() {
            let (before, after) = (old.domicile(home, voters), new.domicile(home, voters));
            let is_new = !old.homes().contains(&home);
            if is_new && !after.hides_keys {
                continue;
            }
            if is_new || reach(&before) != reach(&after) || before.survival != after.survival {
                is_narrowing |= !is_new && !reach(&after).covers(reach(&before));
                changed.push(after);
            }
        }
        Some(BorderChange { old, new, changed, is_narrowing })
    }

    /// Checks that the cells can hold every changed domicile. Otherwise a replica would stay outside its border for lack of a better place.
    ///
    /// # Errors
    /// 55000.
    pub async fn check_cells(&self, domiciles: &dyn DomicileMaker, premises: &Premises) -> SqlResult<()> {
        let regions: Vec<String> = self.new.regions.iter().map(|region| region.name.clone()).collect();
        let missing = if self.is_narrowing { domiciles.missing_regions(&regions).await } else { Vec::new() };

        for domicile in &self.changed {
            if domicile.hides_keys {
                check_reach(&domicile.regions, premises, &missing)?;
            }
            domiciles.check_cells(domicile).await?;
        }
        Ok(())
    }

    /// Tells the client what changes, and files the job that waits for the replicas.
    pub async fn begin(&self, edit: &mut Editor<'_>, database_id: u32) -> SqlResult<()> {
        if self.changed.is_empty() {
            return Ok(());
        }
        self.describe_reaches(edit);
        self.warn_of_goals(edit);

        let domicile_ids = self.changed.iter().map(|domicile| domicile.domicile_id).collect();
        let job = MoveReplicas { database_id, domicile_ids, is_narrowing: self.is_narrowing };
        edit.add_job(JobDetails::MoveReplicas(job)).await.map(drop)
    }

    fn describe_reaches(&self, edit: &mut Editor<'_>) {
        let mut homes_by_place: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for name in self.new.regions.iter().map(|region| &region.name) {
            let place = match self.new.reach_of_region(name) {
                same if same == self.old.reach_of_region(name) => continue,
                Reach::Unconfined => "every region of the database".to_owned(),
                Reach::Within(regions) => format!("{} and nowhere else", quoted_list(regions)),
            };
            homes_by_place.entry(place).or_default().push(name.clone());
        }

        for (place, mut homes) in homes_by_place {
            homes.sort();
            edit.notice(format!("rows of {} may now be stored in {place}", quoted_list(&homes)));
        }
    }

    fn warn_of_goals(&self, edit: &mut Editor<'_>) {
        let (old, new) = (self.old, &self.new);
        for name in new.regions.iter().map(|region| &region.name) {
            let has_moved =
                old.region(name).is_some() && old.reach_of_region(name) != new.reach_of_region(name);
            if has_moved && survives_region(old, name) && !survives_region(new, name) {
                edit.warn(
                    format!("rows of \"{name}\" no longer survive the loss of their region"),
                    "SHOW SUPER REGIONS and SHOW SURVIVAL GOAL list the goals.",
                );
            }
        }

        if has_weaker_primary(new) && !has_weaker_primary(old) {
            edit.warn(
                format!(
                    "sequences and tables in primary region \"{}\" do not survive its loss, so writes in other regions that need them stop too",
                    new.primary_region
                ),
                "Choose a primary region that has SURVIVE REGION FAILURE, or use uuid keys.",
            );
        }
    }
}

fn reach(domicile: &DomicileDescriptor) -> Reach<'_> {
    if domicile.hides_keys { Reach::Within(&domicile.regions) } else { Reach::Unconfined }
}

/// Only cells within their reach serve confined rows, wherever the replicas are, and a witness serves none.
fn check_reach(regions: &[String], premises: &Premises, missing: &[String]) -> SqlResult<()> {
    let answering: Vec<&String> = regions
        .iter()
        .filter(|region| premises.regions.contains(*region) && !missing.contains(region))
        .collect();
    if answering.iter().any(|region| premises.full_cells(region) > 0) {
        return Ok(());
    }

    let (reason, hint) = if answering.is_empty() {
        ("no cell there answers and has room", "Start the cells again, or use DROP REGION.")
    } else {
        (
            "there are only witnesses",
            "Name a witness region in the VALUES of a super region that has other cells. DROP REGION removes it again.",
        )
    };
    let text = format!("cannot confine rows to {}: {reason}", quoted_list(regions));
    Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text).with_hint(hint))
}

fn survives_region(database: &DatabaseDescriptor, region: &str) -> bool {
    database.survival_goal_of(region) == SurvivalGoal::Region
}

fn has_weaker_primary(database: &DatabaseDescriptor) -> bool {
    !survives_region(database, &database.primary_region)
        && database.regions.iter().any(|region| survives_region(database, &region.name))
}
