//! AS OF SYSTEM TIME: from what a statement or a transaction says to the timestamp that it reads at.
//!
//! ```text
//! '-10s', a timestamp, nanoseconds     exactly that time: any replica serves it that has closed it, else the leaseholder
//! follower_read_timestamp()            the newest time that replicas in use have closed
//! with_max_staleness, with_min_timestamp   a bound: what the replicas near by have closed now, if that is no older
//! ```
//! All that the transaction reads is of that time, by the catalog of that time, and it writes nothing.
//!
//! The last two forms leave the time to the router. It picks one after the last erasure, and reads the present where privileges or
//! policies would refuse an exact time (`past_rows`).

use super::transaction::Block;
use crate::session::Session;
use crate::session::plans::prepared::{Choice, Prepared};
use crate::session::shared::POSTGRES_EPOCH_MICROS;
use datum::datetime::{Zone, parse_interval, parse_timestamptz, timestamptz_add};
use datum::{Datum, EvalContext};
use kv::{DomicileId, Span, Timestamp, timestamp::FOLLOWER_READ_LAG_NS};
use planner::CatalogView;
use planner::parse::ast::{Argument, Expr, ExprKind, StatementKind};
use planner::plan::Plan;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult, SqlState};

/// As errors call the place.
const PLACE: &str = "AS OF SYSTEM TIME";
/// Digits behind the point of a decimal timestamp: the logical part.
const LOGICAL_DIGITS: usize = 10;

/// When a statement reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadTime {
    At(Timestamp),
    /// The time of `follower_read_timestamp()`.
    Follower(Timestamp),
    /// As new as replicas near by serve at once, but no older.
    NotBefore(Timestamp),
    /// In the place of the last two, if the role may not read the past.
    Present,
}

impl ReadTime {
    /// The oldest time that it allows.
    pub fn oldest(self) -> Timestamp {
        match self {
            ReadTime::At(at) | ReadTime::Follower(at) | ReadTime::NotBefore(at) => at,
            ReadTime::Present => Timestamp::ZERO,
        }
    }
}

fn invalid(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("{PLACE}: {text}"))
}

fn another_time() -> SqlError {
    let what = format!("{PLACE} of a statement differs from when its transaction reads");
    SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, what)
        .with_hint("BEGIN AS OF SYSTEM TIME sets it for all statements of a transaction.")
}

/// Microseconds since 2000 as a timestamp.
fn of_micros(micros: i64) -> SqlResult<Timestamp> {
    let since_1970 = micros.checked_add(POSTGRES_EPOCH_MICROS).and_then(|m| u64::try_from(m).ok());
    match since_1970.and_then(|m| m.checked_mul(1_000)) {
        Some(0) | None => Err(invalid("the time must lie after 1970 and before the year 2500".to_owned())),
        Some(ns) => Ok(Timestamp::new(ns, 0)),
    }
}

/// Nanoseconds since 1970, with the logical part behind the point.
fn of_decimal(text: &str) -> SqlResult<Timestamp> {
    let (wall, logical) = text.split_once('.').unwrap_or((text, ""));
    let digits = format!("{logical:0<LOGICAL_DIGITS$}");
    match (wall.parse::<u64>(), digits.parse::<u32>()) {
        (Ok(wall), Ok(logical)) if wall > 0 && digits.len() == LOGICAL_DIGITS => {
            Ok(Timestamp::new(wall, logical))
        }
        _ => Err(invalid(format!("{text} is not a number of nanoseconds since 1970"))),
    }
}

/// The time that a value stands for; `now`: what intervals count from, microseconds since 2000.
fn time_of(value: &Datum, now: i64, ctx: &EvalContext) -> SqlResult<Timestamp> {
    let zone = Zone::of_session(ctx);
    match value {
        Datum::Timestamptz(micros) => of_micros(*micros),
        Datum::Timestamp(local) if *local == i64::MAX || *local == i64::MIN => of_micros(*local),
        Datum::Timestamp(local) => of_micros(zone.to_utc(*local)),
        Datum::Interval(interval) => of_micros(timestamptz_add(now, interval, &zone)?),
        Datum::Int4(n) => of_decimal(&n.to_string()),
        Datum::Int8(n) => of_decimal(&n.to_string()),
        Datum::Numeric(n) => of_decimal(&n.to_string()),
        Datum::Text(text) => {
            let is_number = text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
            // A short number may be a date: 20261217.
            if is_number && text.len() > 14 {
                of_decimal(text)
            } else if let Ok(micros) = parse_timestamptz(text, ctx) {
                of_micros(micros)
            } else if is_number {
                of_decimal(text)
            } else if let Ok(interval) = parse_interval(text, -1, ctx) {
                of_micros(timestamptz_add(now, &interval, &zone)?)
            } else {
                let what = format!("{PLACE}: \"{text}\" is no timestamp, interval or number of nanoseconds");
                Err(SqlError::new(SqlState::INVALID_DATETIME_FORMAT, what))
            }
        }
        Datum::Null => Err(invalid("the time is null".to_owned())),
        other => {
            let ty = other.natural_type();
            let what = format!("{PLACE} takes a timestamp, an interval or a number, not {ty}");
            Err(SqlError::new(SqlState::DATATYPE_MISMATCH, what))
        }
    }
}

/// A call of one of the functions that only stand here.
fn call(expr: &Expr) -> Option<(&str, &[Argument])> {
    match &expr.kind {
        ExprKind::Call(call) => Some((call.name.last()?.as_str(), &call.args[..])),
        _ => None,
    }
}

impl Session {
    /// # Errors
    /// It is no time, or one in the future.
    pub(crate) fn read_time(&self, expr: &Expr) -> SqlResult<ReadTime> {
        let (catalog, ctx) = (self.shared.catalog(), self.eval_context());
        // In a block the same words mean the same time.
        let now = ctx.transaction_micros;
        let value = |expr: &Expr| -> SqlResult<Datum> {
            let scalar = planner::constant(expr, PLACE, &*catalog)?;
            Ok(planner::eval(&scalar, &[], &[], &[], &ctx)?)
        };
        let time = match call(expr) {
            Some(("follower_read_timestamp", [])) => {
                ReadTime::Follower(of_micros(now)?.saturating_sub_ns(FOLLOWER_READ_LAG_NS))
            }
            Some(("with_min_timestamp", [oldest])) => {
                ReadTime::NotBefore(time_of(&value(&oldest.expr)?, now, &ctx)?)
            }
            Some(("with_max_staleness", [age])) => {
                ReadTime::NotBefore(max_staleness(&value(&age.expr)?, now, &ctx)?)
            }
            Some((name @ ("with_min_timestamp" | "with_max_staleness"), [_, _])) => {
                return Err(SqlError::unsupported(format!("{name} with nearest_only is not supported")));
            }
            _ => ReadTime::At(time_of(&value(expr)?, now, &ctx)?),
        };
        let present = self.shared.clock.now().to_timestamp();
        let latest = match time {
            ReadTime::NotBefore(_) => present.add_ns(self.shared.clock.max_offset_ns()),
            _ => present,
        };
        if time.oldest() > latest {
            let ahead = (time.oldest().wall_ns - present.wall_ns).div_ceil(1_000_000);
            let error = invalid(format!("the time lies {ahead} ms in the future"));
            return Err(error
                .with_hint("Compare it with now(). A time without a zone is in the session's time zone."));
        }

        let erased = self.services.erasures.last_announced(self.database_id);
        Ok(match time {
            ReadTime::Follower(at) => ReadTime::Follower(at.max(erased)),
            ReadTime::NotBefore(oldest) => ReadTime::NotBefore(oldest.max(erased)),
            exact => exact,
        })
    }

    /// When a statement reads, if it says so itself; EXPLAIN goes by the time of what it explains.
    ///
    /// # Errors
    /// As `read_time`.
    fn time_of(&self, prepared: &Prepared) -> SqlResult<Option<ReadTime>> {
        let statement = match &prepared.statement.kind {
            StatementKind::Explain { statement, .. } => statement.as_ref(),
            _ => &prepared.statement,
        };
        // This covers EXECUTE and EXPLAIN, which would be checked by the catalog of their own time and read at that of their caller.
        if self.frames.is_nested() {
            statement.refuse_as_of("a statement of a routine")?;
        }
        statement.as_of.as_ref().map(|expr| self.read_time(expr)).transpose()
    }

    /// As `planned`, for the time at which the statement reads, which it also returns.
    ///
    /// # Errors
    /// For the client.
    pub(crate) async fn planned_in_time(
        &mut self,
        prepared: &Prepared,
        values: Option<&[Datum]>,
    ) -> SqlResult<(Option<ReadTime>, Arc<SessionCatalog>, Choice)> {
        let mut time = self.time_of(prepared)?;
        if let Some(time) = time {
            // A token may come from a router whose clock is ahead.
            self.shared.clock.reach(time.oldest()).await;
        }

        let is_free = matches!(time, Some(ReadTime::Follower(_) | ReadTime::NotBefore(_)));
        if is_free && self.txn.as_of_statement && self.txn.statements == 0 {
            // An earlier attempt has chosen.
            time = Some(self.txn.as_of.map_or(ReadTime::Present, ReadTime::At));
        }
        let mut planned = self.planned(prepared, values, time).await;

        if is_free && self.txn.as_of.is_none() && self.is_refused_in_past(&planned) {
            time = Some(ReadTime::Present);
            planned = Box::pin(self.planned(prepared, values, time)).await;
        }
        planned.map(|(catalog, choice)| (time, catalog, choice))
    }

    fn is_refused_in_past(&self, planned: &SqlResult<(Arc<SessionCatalog>, Choice)>) -> bool {
        match planned {
            Ok((catalog, choice)) => {
                let plan = &choice.planned.compiled.plan;
                catalog.is_of_past() && catalog.may_run(plan).is_err()
                    || self.depends_on_later_rows(plan, &catalog.snapshot)
            }
            Err(error) => error.code() == SqlState::INSUFFICIENT_PRIVILEGE,
        }
    }

    /// Has the transaction read at `at`, which the router has chosen for `time`.
    pub(super) fn read_at(&mut self, time: ReadTime, at: Timestamp) {
        (self.txn.as_of, self.txn.past) = (Some(at), Default::default());
        if !matches!(time, ReadTime::At(_)) {
            // It lies after the announced erasures, and later ones are concurrent.
            let now = self.shared.clock.now().to_timestamp();
            self.txn.past.erasures_until = Some(self.services.erasures.unannounced_until(now));
        }
    }

    /// BEGIN and SET TRANSACTION: all that the transaction reads is of the time.
    ///
    /// # Errors
    /// The transaction has read already, or the time is a bound.
    pub(crate) fn begin_in_past(&mut self, expr: &Expr) -> SqlResult<()> {
        let time @ (ReadTime::At(at) | ReadTime::Follower(at)) = self.read_time(expr)? else {
            return Err(SqlError::unsupported(
                "a bound for staleness in a transaction block is not supported",
            )
            .with_hint("Give an exact time, such as follower_read_timestamp()."));
        };
        if self.txn.txn.is_some() {
            return Err(SqlError::new(
                SqlState::ACTIVE_SQL_TRANSACTION,
                format!("{PLACE} must be set before any query of the transaction"),
            ));
        }
        self.read_at(time, at);
        self.txn.read_only = true;
        Ok(())
    }

    /// Has the transaction read at the time that its statement says, if any, by `catalog`, which is of that time.
    ///
    /// # Errors
    /// The transaction reads at another time.
    pub(crate) async fn read_past(
        &mut self,
        time: Option<ReadTime>,
        plan: &Plan,
        catalog: &SessionCatalog,
    ) -> SqlResult<()> {
        // Of one whose rows are not all given out.
        let is_of_earlier = self.txn.as_of_statement && self.txn.statements > 0;
        let Some(time) = time else {
            let reads = !plan.versions.is_empty();
            return if is_of_earlier && reads { Err(another_time()) } else { Ok(()) };
        };
        match (self.txn.as_of, self.txn.block) {
            // Another attempt.
            _ if self.txn.as_of_statement && !is_of_earlier => return Ok(()),
            (Some(at), _) if [ReadTime::At(at), ReadTime::Follower(at)].contains(&time) => return Ok(()),
            (None, Block::None) => {}
            (None, Block::Implicit) if self.txn.txn.is_none() => {}
            _ => return Err(another_time()),
        }
        match time {
            ReadTime::At(at) | ReadTime::Follower(at) => self.read_at(time, at),
            ReadTime::NotBefore(oldest) => {
                let at = self.newest_near(oldest, plan, catalog).await?;
                self.read_at(time, at);
            }
            ReadTime::Present => {}
        }
        (self.txn.as_of_statement, self.txn.read_only) = (true, true);
        Ok(())
    }
    /// The newest time that replicas near by serve at once; if that is older than `oldest`, one that leaseholders serve without
    /// waiting for writers.
    async fn newest_near(
        &self,
        oldest: Timestamp,
        plan: &Plan,
        catalog: &SessionCatalog,
    ) -> SqlResult<Timestamp> {
        let tables = plan.versions.iter().filter_map(|(id, _)| catalog.snapshot.table(*id));
        let spans: Vec<Span> =
            tables.map(|t| kv::key::table_span(DomicileId(t.descriptor.domicile_id), t.id)).collect();
        let now = self.shared.clock.now().to_timestamp();
        let closed = self.services.db.closed_near(&spans).await.unwrap_or(Timestamp::ZERO);
        let at = match closed >= oldest {
            true => closed.min(now),
            false => oldest.max(now.saturating_sub_ns(FOLLOWER_READ_LAG_NS)),
        };
        // `plan` reads tables as they are now: no further back than they have been so.
        let then = self.services.catalog.at(at, &[]).await?;
        let same = then.version == catalog.snapshot.version;
        Ok(if same { at } else { oldest.max(catalog.snapshot.loaded_at) })
    }
}

/// The time that lies an interval ago.
fn max_staleness(age: &Datum, now: i64, ctx: &EvalContext) -> SqlResult<Timestamp> {
    let interval = match age {
        Datum::Interval(interval) => *interval,
        Datum::Text(text) => parse_interval(text, -1, ctx)?,
        other => {
            let what = format!("with_max_staleness takes an interval, not {}", other.natural_type());
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, what));
        }
    };
    let zone = Zone::of_session(ctx);
    let age = timestamptz_add(now, &interval, &zone)? - now;
    if age < 0 {
        return Err(invalid("with_max_staleness takes an interval that is not negative".to_owned()));
    }
    of_micros(now - age)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 800_000_000_000_000;

    fn at(text: &str) -> Result<u64, String> {
        let ctx = EvalContext::default();
        time_of(&Datum::text(text), NOW, &ctx).map(|t| t.wall_ns / 1_000_000_000).map_err(|e| e.to_string())
    }

    #[test]
    fn a_time_is_written_as_timestamp_interval_or_number() {
        let now = (NOW + POSTGRES_EPOCH_MICROS) as u64 / 1_000_000;
        assert_eq!(at("-10s"), Ok(now - 10));
        assert_eq!(at("-1h"), Ok(now - 3_600));
        assert_eq!(at("2020-01-30 05:21:10+00"), Ok(1_580_361_670));
        assert_eq!(at("1580361670629466905.0000000001"), Ok(1_580_361_670));
        assert_eq!(
            of_decimal("1580361670629466905.0000000001").unwrap(),
            Timestamp::new(1_580_361_670_629_466_905, 1)
        );
        for wrong in ["soon", "1969-12-30", "0", "infinity", ""] {
            assert!(at(wrong).is_err(), "{wrong}");
        }
    }
}
