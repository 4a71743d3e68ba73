//! What the stored catalog must look like once the faults and the clients have ended.

use crate::world::World;
use catalog::job::{Job, JobDetails, JobState};
use catalog::reserved::{self, JobIndex};
use catalog::{DescriptorKind, TableDescriptor};
use prost::Message;
use std::collections::BTreeSet;

pub const OLD_KEY: &str = "a deferrable key of 0.8";

/// Lists the kinds of job. A new kind does not compile until it is listed, and then some seed must run it.
macro_rules! job_kinds {
    ($($kind:ident)*) => {
        pub const JOB_KINDS: &[&str] = &[$(stringify!($kind)),*];

        fn kind(details: &JobDetails) -> &'static str {
            match details {
                $(JobDetails::$kind(_) => stringify!($kind),)*
                // No schema change: `service_jobs` has seeds of its own.
                JobDetails::Service(_) => "Service",
                // `reshard_faults` has seeds of its own.
                JobDetails::ReshardTables(_) => "ReshardTables",
                // It changes no descriptor and no row, and only watches the cells.
                JobDetails::BuildCopies(_) => "BuildCopies",
                // `super_region_changes` kills its workers.
                JobDetails::MoveReplicas(_) => "MoveReplicas",
            }
        }
    };
}

job_kinds! {
    BuildIndex DropIndex AdvanceColumn Validate ValidateForeignKey RewriteTables
    ChangeRegion PlaceRows ReplaceModule FitRows ConvertRows RebuildKeys
}

async fn jobs(world: &World, span: kv::Span) -> Vec<Job> {
    world.scan(span).await.into_iter().map(|row| Job::decode(row.value).unwrap()).collect()
}

pub async fn all_jobs(world: &World) -> Vec<Job> {
    [jobs(world, reserved::jobs_span()).await, jobs(world, JobIndex::Ended.span()).await].concat()
}

pub async fn has_cancelled_rebuild(world: &World) -> bool {
    let is_rebuild = |job: &Job| matches!(job.details, Some(JobDetails::RebuildKeys(_)));
    all_jobs(world).await.iter().any(|job| is_rebuild(job) && job.state() == JobState::Cancelled)
}

/// Counts the jobs by their end, and those that have succeeded by their kind.
pub async fn count_jobs(world: &World) {
    for job in all_jobs(world).await {
        world.cluster.tally.count(job.state().name());
        if let (JobState::Succeeded, Some(details)) = (job.state(), &job.details) {
            world.cluster.tally.count(kind(details));
        }
    }
}

/// The jobs that have not ended, and what is half done in descriptors.
pub async fn unfinished(world: &World) -> Vec<String> {
    let open = jobs(world, reserved::jobs_span()).await.into_iter().filter(|job| !job.state().has_ended());
    let show = |job: Job| {
        format!("job {} is {:?}: {} ({}{})", job.id, job.state(), job.description, job.waiting_for, job.error)
    };
    let mut found: Vec<String> = open.map(show).collect();

    for descriptor in world.descriptors().await {
        match descriptor.kind {
            Some(DescriptorKind::Table(table)) if !table.dropped => {
                found.extend(scaffolding(&table).map(|what| format!("{} has {what}", table.name)));
            }
            Some(DescriptorKind::Database(database)) => {
                found.extend(
                    database
                        .regions
                        .iter()
                        .filter(|region| region.closed)
                        .map(|region| format!("{region:?}")),
                );
            }
            _ => {}
        }
    }
    found
}

fn scaffolding(table: &TableDescriptor) -> impl Iterator<Item = &'static str> {
    let signs = [
        (!table.job_ids.is_empty(), "jobs"),
        (!table.scaffolds.is_empty(), "scaffolds"),
        (table.rewrite.is_some(), "a second shape"),
        (table.new_primary.is_some(), "a second primary index"),
        (table.residency_change.is_some(), "a change of residency"),
        (table.indexes.iter().any(|index| !index.is_public()), "an index that is not public"),
        (table.indexes.iter().any(|index| index.has_prefix_keys()), OLD_KEY),
        (table.columns.iter().any(|column| !column.is_public()), "a column that is not public"),
        (table.checks.iter().any(|check| check.not_valid), "a check that is not valid"),
        (table.foreign_keys.iter().any(|key| key.not_valid), "a foreign key that is not valid"),
    ];
    signs.into_iter().filter_map(|(is_there, what)| is_there.then_some(what))
}

/// The names that a table brings into the catalog, as `changes.txt` spells them.
pub fn names(table: &TableDescriptor) -> BTreeSet<String> {
    let mut names = BTreeSet::from([table.name.clone()]);
    names.extend(table.columns.iter().flat_map(|c| [c.name.clone(), format!("{}:{}", c.name, c.type_oid)]));
    names.extend(table.all_indexes().map(|index| index.name.clone()));
    names.extend(table.constraints().map(|(name, _)| name.clone()));
    names
}
