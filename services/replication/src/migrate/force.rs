//! `meridian migrate cutover --back --force`: opens the source without the target's consent.
//!
//! The command needs only the source. It still tries to close the target first, and to get its last changes. If the target does not
//! answer, it stays a primary that nobody can close until it returns. Every command then refuses the pair, except this one and
//! `cleanup`, which close the target.

use super::cutover::{CutoverOptions, tolerate};
use super::error::{Error, Result, list};
use super::findings::{Accepted, Findings, Severity};
use super::sequences::SequenceGap;
use super::server::{Migration, Server, Side};
use super::state::{self, Role, State};
use super::stream::{self, SUBSCRIPTION, Stream};
use super::{cron, fence, inventory, sequences};
use crate::changes::Tick;
use crate::client::{Config, literal};
use crate::pgoutput::Lsn;
use std::time::Duration;
use tokio::time::timeout;

/// The longest wait for the target to let the command in.
const REACH_TIMEOUT: Duration = Duration::from_secs(15);
/// A subscription that has got a message this recently has a living publisher.
const SILENCE_MIN: &str = "5 s";

/// The state in which the command leaves the target.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    /// It may accept writes, now or when it returns.
    Unknown,
    Closed,
    /// It is closed, and the source has all its changes and sequences.
    Drained,
}

impl Target {
    /// Whether the target may have changes that a source of this role lacks. It has none if the source was only paused.
    fn has_losses(self, source: Role) -> bool {
        self != Target::Drained && source != Role::Paused
    }
}

/// Opens the source, or closes a target that has returned since. With a default `migration.target`, it takes the subscription's address.
pub async fn force_back(
    mut migration: Migration,
    options: &CutoverOptions,
    gaps: &[SequenceGap],
) -> Result<()> {
    let mut source = migration.lock(Side::Source).await?;
    let state =
        State::read(&mut source).await?.filter(|state| state.role != Role::Loading).ok_or_else(|| {
            Error::Refused("the source has no complete copy from a migration; check --from".to_owned())
        })?;
    // An interrupted cut-over may have opened the target before it retired the source.
    let has_stopped = state.role == Role::Retired
        || state.role == Role::HandingOver
            && !source.is_true(&format!("SELECT EXISTS {SUBSCRIPTION}")).await?;
    let mut findings = Findings::default();
    findings.add(
        Severity::Acceptable("retired"),
        "the source has stopped following the target, and lacks all later writes",
        Vec::from_iter(has_stopped.then(|| source.database.clone())),
        "Check --from. A backup of the target may be more recent.",
    );
    findings.report(&options.accepted, &*migration.output)?;

    let is_named = migration.target != Config::default();
    if !is_named {
        migration.target = subscription_address(&mut source).await?;
    }
    let outcome = match Box::pin(reach(&migration, &state)).await {
        Ok((mut target, role)) => {
            if matches!(state.role, Role::Standby | Role::HandingOver) {
                Box::pin(refuse_unmovable_jobs(&migration, &options.accepted)).await?;
            }
            // A session that the timeout interrupts is of no further use.
            let mut follower = migration.connect(Side::Source).await?;
            Box::pin(close_target(&migration, &mut follower, &mut target, (&state, role), options)).await
        }
        // A target that refuses the log-in is alive.
        Err(error @ Error::Server { .. }) if is_named && error.has_code(&["28000", "28P01"]) => {
            return Err(error);
        }
        Err(error) => {
            migration.output.line(&format!("The target cannot be closed, because {error}"));
            Target::Unknown
        }
    };

    if state.role == Role::Primary {
        cron::resume(&migration, &mut source).await?;
        migration.output.line("The source accepts writes already.");
    } else {
        let mut findings = Findings::default();
        if outcome == Target::Unknown {
            check_living_target(&mut source, &mut findings).await?;
        }
        if outcome.has_losses(state.role) {
            Box::pin(check_losses(&mut source, gaps, &mut findings)).await?;
        }
        findings.report(&options.accepted, &*migration.output)?;
        Box::pin(open(&migration, &mut source, state.role, outcome, gaps)).await?;
    }
    migration.output.line(match outcome {
        Target::Unknown => {
            "warning: the target may accept writes and run its cron jobs when it returns.\n\
             Take it out of the application's connection strings now, and keep clients away from its routers.\n\
             To close it as soon as it answers, leave this running with --from and --to: until meridian migrate cleanup; do sleep 1; done"
        }
        Target::Closed | Target::Drained => "The target is read-only. Next: `meridian migrate cleanup`.",
    });
    Ok(())
}

/// Returns a default if there is no subscription, or if this role may not read its address.
async fn subscription_address(source: &mut Server) -> Result<Config> {
    match source.text(&format!("SELECT subconninfo FROM pg_subscription WHERE oid = {SUBSCRIPTION}")).await {
        Err(error) if error.has_code(&["42501"]) => Ok(Config::default()),
        result => Ok(Config::parse(&result?).unwrap_or_default()),
    }
}

async fn reach(migration: &Migration, source: &State) -> Result<(Server, Role)> {
    if migration.target == Config::default() {
        return Err(Error::Refused("--to does not name it".to_owned()));
    }
    let connect = async {
        // The source's lock keeps other commands away. A session that has lost its client may still have the target's.
        let mut target = migration.connect(Side::Target).await?;
        match State::read(&mut target).await? {
            Some(state) if state.id == source.id => Ok((target, state.role)),
            _ => Err(Error::Refused("the database of --to does not belong to this migration".to_owned())),
        }
    };
    timeout(REACH_TIMEOUT, connect)
        .await
        .unwrap_or_else(|_| Err(Error::TimedOut("it does not answer".to_owned())))
}

/// Refuses cron jobs as an ordinary cut-over does, while the target is still open. A target that fails here will not be drained either.
async fn refuse_unmovable_jobs(migration: &Migration, accepted: &Accepted) -> Result<()> {
    let mut findings = Findings::default();
    let check = async {
        let mut target = migration.connect(Side::Target).await?;
        let mut source = migration.connect(Side::Source).await?;
        Box::pin(cron::check(migration, &mut target, &mut source, &mut findings)).await?;
        accepted.with_remembered(&mut target).await
    };
    let Ok(Ok(accepted)) = timeout(REACH_TIMEOUT, Box::pin(check)).await else { return Ok(()) };
    findings.report(&accepted, &*migration.output).map(drop)
}

/// Does as much of an ordinary cut-over as the target allows within the longest pause.
async fn close_target(
    migration: &Migration,
    source: &mut Server,
    target: &mut Server,
    (state, target_role): (&State, Role),
    options: &CutoverOptions,
) -> Target {
    // Such a target has never been opened since the source last had the writes.
    if matches!(target_role, Role::Loading | Role::Standby) {
        return Target::Drained;
    }
    let mut outcome = Target::Unknown;
    let steps = async {
        fence::retire(target).await?;
        outcome = Target::Closed;
        if matches!(state.role, Role::Standby | Role::HandingOver) {
            drain(migration, &mut Stream::new(target, source, &state.id)).await?;
            outcome = Target::Drained;
        }
        Ok::<(), Error>(())
    };
    let result = timeout(options.pause_max, Box::pin(steps)).await;

    if let Err(error) = result.unwrap_or_else(|_| Err(Error::TimedOut("--max-pause has passed".to_owned()))) {
        migration.output.line(&format!("Going on without the target, because {error}"));
    }
    outcome
}

async fn drain(migration: &Migration, stream: &mut Stream<'_>) -> Result<()> {
    if !stream.exists().await? {
        return Err(Error::Refused("the source has no subscription".to_owned()));
    }
    // After an interrupted cut-over, the target still follows the source, and would get its own changes back.
    stream::unsubscribe(stream.publisher).await?;
    stream.enable().await?;
    stream.catch_up().await?;
    Box::pin(cron::hand_over(migration, stream.publisher, stream.subscriber)).await?;

    let skipped = state::skipped(stream.publisher).await?;
    let present = inventory::names(stream.subscriber, "c.relkind = 'S'").await?;
    let mut shared = inventory::Inventory::read(stream.publisher, &skipped).await?.sequences;
    shared.retain(|name| present.contains(name));
    sequences::copy(stream.publisher, stream.subscriber, &shared).await
}

/// The source may reach a target that this machine does not, and so may the application.
async fn check_living_target(source: &mut Server, findings: &mut Findings) -> Result<()> {
    let sql = format!(
        "SELECT subname FROM pg_stat_subscription WHERE subid = {SUBSCRIPTION} AND relid IS NULL AND received_lsn IS NOT NULL
        AND last_msg_receipt_time > now() - interval '{SILENCE_MIN}'"
    );
    findings.add(
        Severity::Acceptable("target-alive"),
        "the source still hears from the target, so both would accept writes",
        source.texts(&sql).await?,
        "Name a router that answers with --to, or stop the target's routers.",
    );
    Ok(())
}

/// The stream carries neither sequences nor cron jobs, so only the user can say what has become of them.
async fn check_losses(source: &mut Server, gaps: &[SequenceGap], findings: &mut Findings) -> Result<()> {
    findings.add(
        Severity::Acceptable("lost-cron-jobs"),
        "if the target has cron jobs, they are lost, and the source's earlier versions of them stay inactive",
        vec![source.database.clone()],
        "Accept this, and afterwards schedule or activate the jobs that should run.",
    );
    sequences::plan_advance(source, gaps, findings).await.map(drop)
}

async fn open(
    migration: &Migration,
    source: &mut Server,
    role: Role,
    target: Target,
    gaps: &[SequenceGap],
) -> Result<()> {
    let loss = match (role, target) {
        (Role::Paused, _) => "No write is lost, because the target had not been opened.".to_owned(),
        (_, Target::Drained) => {
            "The source has every change of the tables that it followed. Definitions and privileges were not compared.".to_owned()
        }
        _ => describe_loss(source).await?,
    };
    migration.output.line(&loss);

    stream::unsubscribe(source).await?;
    if target.has_losses(role) {
        // More rows may have arrived since the check.
        let mut findings = Findings::default();
        let statements = Box::pin(sequences::plan_advance(source, gaps, &mut findings)).await?;
        findings.report(&Accepted::default(), &*migration.output)?;
        if !statements.is_empty() {
            source.say(&format!("advancing {} sequences", statements.len()));
            source.run(&statements.join("; ")).await?;
        }
        cron::abandon(source).await?;
    }
    fence::open(source).await?;
    migration.output.line("The source accepts writes. Point the application at it.");

    let output = &*migration.output;
    cron::resume(migration, source).await?;
    tolerate(output, "idle triggers stay until `meridian migrate cleanup`", fence::remove(source).await)?;
    let views = inventory::populated_views(source).await?;
    tolerate(output, "materialized views still need a refresh", inventory::refresh(source, &views).await)?;

    let sql = "SELECT slot_name FROM pg_replication_slots WHERE database = current_database() AND slot_name ~ '^meridian_migrate_'";
    for slot in source.texts(sql).await? {
        output.line(&format!(
            "warning: a slot keeps the source's log for the target. If that is lost, run SELECT pg_drop_replication_slot({})",
            literal(&slot)
        ));
    }
    Ok(())
}

/// A position of Meridian is a time, so the last one that the source has applied tells what it lacks.
async fn describe_loss(source: &mut Server) -> Result<String> {
    let sql = format!(
        "SELECT remote_lsn FROM pg_replication_origin_status WHERE external_id = 'pg_' || {SUBSCRIPTION} AND remote_lsn <> '0/0'"
    );
    let position = match source.text(&sql).await {
        Err(error) if error.has_code(&["42501"]) => None,
        result => result?.parse::<Lsn>().ok(),
    };
    let mut text = match position {
        Some(position) => {
            let micros = Tick::before(position).end().wall_ns / 1_000;
            let time = source.text(&format!("SELECT to_timestamp({micros} / 1e6)")).await?;
            format!("The source has the target's commits up to {time}. Later ones may be lost")
        }
        None => {
            "The source cannot tell which of the target's commits it has. Any of them may be lost".to_owned()
        }
    };
    text += ".\nTables, definitions and privileges that changed only at the target are lost too.";

    let copying = format!(
        "c.oid IN (SELECT srrelid FROM pg_subscription_rel WHERE srsubid = {SUBSCRIPTION} AND srsubstate NOT IN ('s', 'r'))"
    );
    let incomplete: Vec<String> =
        inventory::names(source, &copying).await?.iter().map(ToString::to_string).collect();
    if !incomplete.is_empty() {
        text += &format!("\nThese tables had not been copied yet: {}", list(&incomplete));
    }
    Ok(text)
}
