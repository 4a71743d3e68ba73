//! Interprets the arguments of SPLIT AT and of Citus's functions.

use datum::Datum;
use planner::parse::ddl::{AlterTable, Ddl, ObjectName};
use planner::parse::distribute::{
    CitusFunction, Colocation, Distribution, NewDistribution, Pace, ReshardAction, ReshardStatement,
    ReshardTarget, WantedKey,
};
use planner::parse::redact::without_literals;
use std::sync::Arc;
use tables::compiled::Compiled;
use tables::reads::Reads;
use tables::{SqlError, SqlResult, SqlState};

pub(crate) const SHARD_COUNT_SETTING: &str = "citus.shard_count";

/// The query that computes a command's arguments, and its rows.
pub(crate) struct Arguments {
    pub query: Arc<Compiled>,
    pub rows: Vec<Vec<Datum>>,
    /// The sources of the values in `rows`.
    pub reads: Reads,
}

/// The text by which the jobs of a statement are known. They lie in the system domicile, where no boundary of a range may.
pub(crate) fn description(ddl: &Ddl, text: &Arc<str>) -> Arc<str> {
    let layout = match ddl {
        Ddl::CreateTable(create) => &create.layout.primary,
        Ddl::CreateIndex(create) => &create.layout,
        _ => return text.clone(),
    };
    if layout.split_at.is_empty() { text.clone() } else { without_literals(text).into() }
}

/// The change that a call with these arguments stands for. `setting`: the session's number of shards.
pub(crate) fn change_of(
    function: CitusFunction,
    arguments: &[Datum],
    setting: Option<&str>,
) -> SqlResult<Ddl> {
    let text = |at: usize| arguments.get(at).and_then(Datum::as_str);
    let required = |at: usize, name: &str| {
        text(at).ok_or_else(|| {
            SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, format!("{name} must not be null"))
        })
    };
    let name = relation_name(required(0, "table_name")?)?;

    let distribution = match function {
        CitusFunction::CreateDistributedTable => {
            if let Some(other) = text(2).filter(|kind| *kind != "hash") {
                return Err(SqlError::unsupported(format!("distribution type \"{other}\" is not supported"))
                    .with_hint(
                        "Use 'hash'. A table that is not distributed is cut into ranges of its primary key.",
                    ));
            }
            let colocation = colocation(text(3).unwrap_or("default"))?;
            let setting =
                setting.filter(|value| !value.is_empty() && !matches!(colocation, Colocation::With(_)));
            let shard_count = match arguments.get(4) {
                Some(Datum::Int4(count)) => Some(*count),
                _ => setting.map(shard_count).transpose()?,
            };
            Distribution::ByColumn {
                column: required(1, "distribution_column")?.to_owned(),
                colocation,
                shard_count,
            }
        }
        CitusFunction::CreateReferenceTable => Distribution::Reference,
        CitusFunction::Tenant(_) | CitusFunction::Rebalance(_) => {
            return Err(SqlError::internal("this function changes no table"));
        }
        CitusFunction::UndistributeTable if matches!(arguments.get(1), Some(Datum::Bool(true))) => {
            return Err(SqlError::unsupported("cascade_via_foreign_keys is not supported")
                .with_hint("Foreign keys hold between any tables, so undistribute each table by itself."));
        }
        CitusFunction::UndistributeTable => Distribution::None,
        CitusFunction::AlterDistributedTable => return reshard_of(name, arguments),
    };
    Ok(Ddl::AlterTable { name, if_exists: false, actions: vec![AlterTable::Distribute(distribution)] })
}

/// The statement that a call of `alter_distributed_table` stands for.
fn reshard_of(name: ObjectName, arguments: &[Datum]) -> SqlResult<Ddl> {
    let text = |at: usize| arguments.get(at).and_then(Datum::as_str);
    let flag = |at: usize| arguments.get(at).and_then(Datum::as_bool);
    let wanted = NewDistribution {
        column: text(1).map(str::to_owned),
        shard_count: if let Some(Datum::Int4(count)) = arguments.get(2) { Some(*count) } else { None },
        colocation: text(3).map(colocation).transpose()?,
        cascades: flag(4),
    };

    let goal = match text(5) {
        None => Pace::THROUGH.goal,
        Some(stage) => Pace::goal_before(stage).ok_or_else(|| {
            let text = format!("invalid value for parameter \"rest_before\": \"{stage}\"");
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text).with_hint("It is 'switch' or 'complete'.")
        })?,
    };
    Ok(Ddl::Reshard(Box::new(ReshardStatement {
        target: ReshardTarget::Table { name, if_exists: false },
        action: ReshardAction::To(WantedKey::Distribution(wanted)),
        pace: Pace { goal, is_detached: flag(6) == Some(true) },
    })))
}

fn colocation(argument: &str) -> SqlResult<Colocation> {
    Ok(match argument {
        word if word.eq_ignore_ascii_case("default") => Colocation::Default,
        word if word.eq_ignore_ascii_case("none") => Colocation::None,
        other => Colocation::With(relation_name(other)?),
    })
}

fn shard_count(setting: &str) -> SqlResult<i32> {
    setting.parse().map_err(|_| {
        let text = format!("invalid value for parameter \"{SHARD_COUNT_SETTING}\": \"{setting}\"");
        SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
    })
}

pub(crate) fn relation_name(text: &str) -> SqlResult<ObjectName> {
    let mut parts = tables::names::split_name(text)?;
    let (name, schema, database) = (parts.pop().unwrap_or_default(), parts.pop(), parts.pop());
    if !parts.is_empty() {
        let text = format!("improper relation name (too many dotted names): {text}");
        return Err(SqlError::new(SqlState::SYNTAX_ERROR, text));
    }
    Ok(ObjectName { database, schema, name, at: 1, only: false })
}
