//! `meridian migrate cutover`: hands the writes from one database to the other. Both directions take the same steps.
//!
//! | phase | clients write to | after a failure |
//! |---|---|---|
//! | `prepare` | the old database | nothing has changed for them |
//! | `drain`, up to the decision | neither | the old database is reopened |
//! | after the decision | the new database, once it is open | a second run continues |
//!
//! The slot of the way back is created while neither accepts writes. It thus has every write of the new database, and no change loops.

use super::differences::{self, Baseline};
use super::error::{Error, Result};
use super::findings::{Accepted, Findings, Severity};
use super::inventory::{self, Inventory};
use super::server::{Migration, Output, Side};
use super::state::{self, Role, State, States};
use super::stream::{Export, Stream};
use super::{cron, fence, plain, sequences, verify, way_back};
use crate::client::Config;
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// The pause begins once the lag is below this, or after `CATCH_UP_ROUNDS_MAX` if it is below half the longest pause.
const LAG_WANTED: Duration = Duration::from_secs(2);
const CATCH_UP_ROUNDS_MAX: usize = 5;
/// The longest wait for the other server after the old database has been reopened.
const UNDO_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    ToTarget,
    BackToSource,
}

impl Direction {
    /// The old and the new database.
    fn sides(self) -> (Side, Side) {
        match self {
            Direction::ToTarget => (Side::Source, Side::Target),
            Direction::BackToSource => (Side::Target, Side::Source),
        }
    }
}

pub struct CutoverOptions {
    pub direction: Direction,
    /// The address by which the old database follows the new one afterwards.
    pub way_back: Option<Config>,
    /// Whether the way back to the source may cross a border.
    pub export: Export,
    /// Compares all tables during the pause.
    pub verify: bool,
    /// Bounds the pause up to the decision.
    pub pause_max: Duration,
    pub accepted: Accepted,
}

/// Cuts over, or finishes an interrupted cut-over. Completing `interrupt` counts as a failure.
pub async fn cutover(
    migration: &Migration,
    options: &CutoverOptions,
    interrupt: impl Future<Output = ()>,
) -> Result<()> {
    let (old, _) = options.direction.sides();
    let result = tokio::select! {
        result = Box::pin(run(migration, options)) => result,
        () = interrupt => Err(Error::Interrupted),
    };
    if result.is_err()
        && let Err(error) = Box::pin(undo(migration, options.direction)).await
    {
        migration.output.line(&format!(
            "warning: cannot make sure that the {} accepts writes, because {error}",
            old.name()
        ));
    }
    result
}

async fn run(migration: &Migration, options: &CutoverOptions) -> Result<()> {
    let mut source = migration.lock(Side::Source).await?;
    let mut target = migration.lock(Side::Target).await?;
    let (old, new) = match options.direction {
        Direction::ToTarget => (&mut source, &mut target),
        Direction::BackToSource => (&mut target, &mut source),
    };
    let states = States::read(old, new).await?;
    let mut stream = Stream::new(old, new, &states.id).with_export(options.export);

    match states.roles {
        (Some(Role::Primary | Role::Paused), Some(Role::Standby)) => {
            Box::pin(switch(migration, &mut stream, options)).await?
        }
        (Some(Role::HandingOver), Some(Role::Standby)) => fence::open(stream.subscriber).await?,
        (Some(Role::HandingOver | Role::Standby | Role::Retired), Some(Role::Primary)) => {}
        _ => return Err(states.refusal()),
    }
    migration
        .output
        .line(&format!("The {} accepts writes. Point the application at it.", stream.subscriber.name()));
    if !matches!(states.roles.0, Some(Role::Standby | Role::Retired)) {
        finish(migration, &mut stream).await?;
    }
    report(&mut stream.reverse(), options).await
}

async fn switch(migration: &Migration, stream: &mut Stream<'_>, options: &CutoverOptions) -> Result<()> {
    let skipped = match options.direction {
        Direction::ToTarget => state::skipped(stream.subscriber).await?,
        Direction::BackToSource => state::skipped(stream.publisher).await?,
    };
    let inventory = Inventory::read(stream.publisher, &skipped).await?;
    let baseline = Box::pin(compare(migration, stream, &inventory, options)).await?;
    prepare(stream, &inventory, options).await?;

    let paused = Instant::now();
    timeout(options.pause_max, Box::pin(drain(migration, stream, &inventory, &baseline, options)))
        .await
        .map_err(|_| {
        let seconds = options.pause_max.as_secs();
        Error::TimedOut(format!(
            "the pause exceeded {seconds} s; try again under less load, or raise --max-pause"
        ))
    })??;
    stream.publisher.run(&Role::HandingOver.update()).await?;
    fence::open(stream.subscriber).await?;
    stream.publisher.output.line(&format!("Writes paused for {:.1} s.", paused.elapsed().as_secs_f64()));
    Ok(())
}

/// Refuses a new database that would behave differently from the old one.
async fn compare(
    migration: &Migration,
    stream: &mut Stream<'_>,
    inventory: &Inventory,
    options: &CutoverOptions,
) -> Result<Baseline> {
    fence::check_writers(stream.publisher).await?;
    stream.cover(inventory).await?;

    let mut findings = Findings::default();
    Box::pin(cron::check(migration, stream.publisher, stream.subscriber, &mut findings)).await?;
    if options.way_back.is_some() && options.direction == Direction::ToTarget {
        way_back::check_borders(stream.subscriber, options.export, &mut findings).await?;
        way_back::check(
            stream.publisher,
            &inventory.skipped,
            Severity::Acceptable("way-back"),
            &mut findings,
        )
        .await?;
    } else if options.way_back.is_some() {
        findings.add(
            Severity::Blocker,
            "the target could not follow the source, because a subscription cannot write the hidden columns of these tables",
            plain::tables_with_hidden_columns(stream.publisher, inventory).await?,
            "Go back without --way-back.",
        );
    }
    differences::refuse(migration, stream, &options.accepted, findings).await
}

/// Does everything else that needs no pause, so that most failures cause none.
async fn prepare(stream: &mut Stream<'_>, inventory: &Inventory, options: &CutoverOptions) -> Result<()> {
    match &options.way_back {
        Some(address) => {
            stream.reverse().prepare(&inventory.tables.keys().collect::<Vec<_>>(), address).await?
        }
        None => stream.reverse().remove().await?,
    }
    fence::install(stream.publisher).await?;

    let mut lag = Duration::ZERO;
    for _ in 0..CATCH_UP_ROUNDS_MAX {
        lag = stream.catch_up().await?;
        if lag < LAG_WANTED {
            return Ok(());
        }
    }
    if lag > options.pause_max / 2 {
        let (name, seconds) = (stream.subscriber.name(), lag.as_secs());
        return Err(Error::Refused(format!(
            "the {name} stays {seconds} s behind; try again under less load, or raise --max-pause"
        )));
    }
    Ok(())
}

/// Stops the writes, and makes the new database equal to the old one.
async fn drain(
    migration: &Migration,
    stream: &mut Stream<'_>,
    inventory: &Inventory,
    baseline: &Baseline,
    options: &CutoverOptions,
) -> Result<()> {
    fence::close(stream.publisher).await?;

    // The catalogs are read while the marker travels.
    let marker = stream.send_marker().await?;
    Box::pin(cron::hand_over(migration, stream.publisher, stream.subscriber)).await?;
    if !baseline.holds(stream).await?
        || Inventory::read(stream.publisher, &inventory.skipped).await? != *inventory
    {
        return Err(Error::Refused(
            "the schema changed during the cut-over; run the command again".to_owned(),
        ));
    }
    stream.await_marker(&marker).await?;
    if options.verify {
        verify::compare(stream, inventory).await?;
    }

    sequences::copy(stream.publisher, stream.subscriber, &inventory.sequences).await?;
    // PostgreSQL applies changes without waiting for its disk. This commit makes them durable.
    stream.subscriber.run(&Role::Standby.update()).await?;
    if options.way_back.is_some() {
        stream.reverse().create_slot().await?;
    }
    Ok(())
}

async fn finish(migration: &Migration, stream: &mut Stream<'_>) -> Result<()> {
    cron::resume(migration, stream.subscriber).await?;
    stream.remove().await?;
    let has_way_back = stream.reverse().exists().await?;
    if has_way_back {
        stream.reverse().enable().await?;
    }

    // These two must not keep the application from going back.
    let output = stream.publisher.output.clone();
    tolerate(
        &*output,
        "idle triggers stay until `meridian migrate cleanup`",
        fence::remove(stream.subscriber).await,
    )?;
    tolerate(
        &*output,
        "materialized views still need a refresh",
        inventory::refresh_views(stream.publisher, stream.subscriber).await,
    )?;

    let role = if has_way_back { Role::Standby } else { Role::Retired };
    stream.publisher.run(&role.update()).await.map(drop)
}

/// Turns the failure of a step into a warning, unless another attempt may succeed.
pub(super) fn tolerate(output: &dyn Output, consequence: &str, result: Result<()>) -> Result<()> {
    match result {
        Err(Error::Server { server, error }) if error.is_transient() => Err(Error::Server { server, error }),
        Err(error) => {
            output.line(&format!("warning: {consequence}, because {error}"));
            Ok(())
        }
        Ok(()) => Ok(()),
    }
}

/// Proves that the way back works, if there is one.
async fn report(way_back: &mut Stream<'_>, options: &CutoverOptions) -> Result<()> {
    let old = way_back.subscriber.name();
    let text = if way_back.exists().await? {
        format!(
            "The {old} is read-only and follows it, {:.1} s behind.",
            way_back.catch_up().await?.as_secs_f64()
        )
    } else if options.way_back.is_some() {
        return Err(Error::Refused(format!(
            "the cut-over was made without --way-back, so the {old} has missed changes"
        )));
    } else {
        format!("The {old} is read-only, and receives no more changes.")
    };
    way_back.publisher.output.line(&text);
    Ok(())
}

/// Reopens the old database, unless the cut-over was decided. It uses new sessions, because the old ones may be stuck in a statement.
async fn undo(migration: &Migration, direction: Direction) -> Result<()> {
    let (old, new) = direction.sides();
    let mut old = migration.lock(old).await?;
    let Some(state) = State::read(&mut old).await? else { return Ok(()) };
    if state.role == Role::HandingOver {
        migration.output.line("The cut-over is decided but unfinished. Run the command again.");
    }
    if state.role != Role::Paused {
        return Ok(());
    }
    if direction == Direction::BackToSource && is_source_open(migration).await {
        return Ok(());
    }
    cron::resume(migration, &mut old).await?;
    fence::open(&mut old).await?;
    migration.output.line(&format!("The cut-over is undone, and the {} accepts writes again.", old.name()));

    let remove = async { Stream::new(&mut migration.lock(new).await?, &mut old, &state.id).remove().await };
    if !matches!(timeout(UNDO_TIMEOUT, remove).await, Ok(Ok(()))) {
        migration.output.line(&format!(
            "warning: the {} may keep a slot until the next `cutover` or `cleanup`",
            new.name()
        ));
    }
    Ok(())
}

/// `--force` may have opened the source while the target was paused and out of reach.
async fn is_source_open(migration: &Migration) -> bool {
    let read = async { State::read(&mut migration.connect(Side::Source).await?).await };
    matches!(timeout(UNDO_TIMEOUT, Box::pin(read)).await, Ok(Ok(Some(state))) if state.role.owns_writes())
}
