//! The bound of a new partition, and the check in which each partition repeats its bound and those above it.
//!
//! That check is enforced and verified like a declared one: by every writer, and in the region of the rows.

use super::{invalid_object, invalid_table, mismatch, subtree, table};
use crate::attached::{self, Need};
use crate::editor::Editor;
use catalog::partitioning::{Bound, Edge, Member, Strategy, compare_edges, is_bound_check};
use catalog::{ConstraintDescriptor, TableDescriptor};
use datum::{Datum, EvalContext, compare::equal};
use planner::bind::partitions::bound_value;
use planner::bind::{Style, index::shown_key};
use planner::parse::ast::{Expr, ExprKind};
use planner::parse::partitions::{BoundValues, WrittenBound};
use planner::partitions::sql::{Printer, Reader};
use tables::error::{SqlError, SqlResult};

/// What a bound means for the new partition `name` of `parent`.
///
/// # Errors
/// For the client: it does not fit the keys, or another partition has some of its rows.
pub async fn resolve(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    name: &str,
    written: &WrittenBound,
) -> SqlResult<Bound> {
    let strategy = parent.partitioning.as_ref().map_or(Strategy::Range, |by| by.strategy());
    let bound = match (&written.values, strategy) {
        (BoundValues::Default, Strategy::Hash) => {
            return Err(invalid_table("a hash-partitioned table may not have a default partition"));
        }
        (BoundValues::Default, _) => Bound::Default,
        (BoundValues::List(exprs), Strategy::List) => {
            let (ty, mut values) = (parent.partition_key_types()[0], Vec::new());
            for expr in exprs {
                let value = value(edit, parent, 0, expr).await?;
                if !values.iter().any(|other| equal(ty, other, &value)) {
                    values.push(value);
                }
            }
            Bound::List(values)
        }
        (BoundValues::Range(from, to), Strategy::Range) => range(edit, parent, name, from, to).await?,
        (BoundValues::Hash { modulus, remainder }, Strategy::Hash) => hash(*modulus, *remainder)?,
        _ => {
            let text = format!("invalid bound specification for a {} partition", strategy.name());
            return Err(invalid_table(text).with_position(written.at));
        }
    };
    check_siblings(edit, parent, name, &parent.compared_bound(bound.clone())?, written.at).map(|()| bound)
}

async fn value(edit: &Editor<'_>, parent: &TableDescriptor, at: usize, expr: &Expr) -> SqlResult<Datum> {
    let key = &parent.partition_keys()[at];
    let name = shown_key(&edit.catalog, parent, key, Style::Pretty);
    let value = bound_value(&edit.catalog, expr, &name, key.sql_type(parent))?;
    edit.evaluate(&value, &[]).await
}

async fn range(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    name: &str,
    from: &[Expr],
    to: &[Expr],
) -> SqlResult<Bound> {
    for (word, exprs) in [("FROM", from), ("TO", to)] {
        if exprs.len() != parent.partition_keys().len() {
            return Err(invalid_table(format!(
                "{word} must specify exactly one value per partitioning column"
            )));
        }
    }

    let (lower, upper) = (edges(edit, parent, from).await?, edges(edit, parent, to).await?);
    let (start, end) = (parent.compared_edges(lower.clone())?, parent.compared_edges(upper.clone())?);
    if compare_edges(&parent.partition_key_types(), &start, &end).is_ge() {
        let printer = Printer { view: &edit.catalog, ctx: &edit.session.eval, object_name: &|_, _| None };
        let [lower, upper] = [lower, upper].map(|edges| printer.edges(parent, &edges));
        return Err(invalid_object(format!("empty range bound specified for partition \"{name}\""))
            .with_detail(format!(
                "Specified lower bound {lower} is greater than or equal to upper bound {upper}."
            ))
            .with_position(from[0].location()));
    }
    Ok(Bound::Range(lower, upper))
}

async fn edges(edit: &Editor<'_>, parent: &TableDescriptor, exprs: &[Expr]) -> SqlResult<Vec<Edge>> {
    let mut edges: Vec<Edge> = Vec::new();
    for (at, expr) in exprs.iter().enumerate() {
        let edge = match &expr.kind {
            ExprKind::Column(name) if *name == ["minvalue"] => Edge::Min,
            ExprKind::Column(name) if *name == ["maxvalue"] => Edge::Max,
            _ => Edge::Value(value(edit, parent, at, expr).await?),
        };
        let word = match (edges.last(), &edge) {
            (_, Edge::Value(Datum::Null)) => {
                return Err(invalid_object("cannot specify NULL in range bound"));
            }
            (Some(Edge::Min), Edge::Value(_) | Edge::Max) => "MINVALUE",
            (Some(Edge::Max), Edge::Value(_) | Edge::Min) => "MAXVALUE",
            _ => {
                edges.push(edge);
                continue;
            }
        };
        return Err(mismatch(format!("every bound following {word} must also be {word}"))
            .with_position(expr.location()));
    }
    Ok(edges)
}

fn hash(modulus: i64, remainder: i64) -> SqlResult<Bound> {
    let Some(modulus) = i32::try_from(modulus).ok().filter(|modulus| *modulus > 0).map(i32::unsigned_abs)
    else {
        return Err(invalid_table("modulus for hash partition must be an integer value greater than zero"));
    };
    let remainder = u32::try_from(remainder).ok().filter(|remainder| *remainder < modulus);
    let remainder =
        remainder.ok_or_else(|| invalid_table("remainder for hash partition must be less than modulus"))?;
    Ok(Bound::Hash { modulus, remainder })
}

fn check_siblings(
    edit: &Editor<'_>,
    parent: &TableDescriptor,
    name: &str,
    bound: &Bound,
    at: usize,
) -> SqlResult<()> {
    let siblings = compared_bounds(parent)?;
    let name_of = |id| table(edit, id).map(|sibling| sibling.descriptor.name.clone());

    for (id, other) in &siblings {
        if let (Bound::Hash { modulus: own, .. }, Bound::Hash { modulus, .. }) = (bound, other)
            && own.max(modulus) % own.min(modulus) != 0
        {
            let relation = if own < modulus { "a factor of" } else { "divisible by" };
            return Err(invalid_object("every hash partition modulus must be a factor of the next larger modulus").with_detail(format!(
                "The new modulus {own} is not {relation} {modulus}, the modulus of existing partition \"{}\".",
                name_of(*id)?
            )));
        }
    }

    let types = parent.partition_key_types();
    let Some((id, other)) = siblings.iter().find(|(_, other)| bound.overlaps(other, &types)) else {
        return Ok(());
    };
    let conflict =
        if matches!(other, Bound::Default) { "conflicts with existing default" } else { "would overlap" };
    Err(invalid_object(format!("partition \"{name}\" {conflict} partition \"{}\"", name_of(*id)?))
        .with_position(at))
}

/// Lists a partition at its place among the members.
///
/// # Errors
/// The descriptor is malformed.
pub fn enter(parent: &mut TableDescriptor, table_id: u32, bound: &Bound) -> SqlResult<()> {
    let (types, own) = (parent.partition_key_types(), parent.compared_bound(bound.clone())?);
    let others = compared_bounds(parent)?;
    let at = others.partition_point(|(_, other)| other.order(&own, &types).is_lt());

    let by =
        parent.partitioning.as_mut().ok_or_else(|| SqlError::internal("a parent has no partition key"))?;
    by.members.insert(at, Member { table_id, bound: bound.encode() });
    Ok(())
}

/// The id of each partition, with its bound as that is compared.
fn compared_bounds(parent: &TableDescriptor) -> SqlResult<Vec<(u32, Bound)>> {
    let members = parent.members().iter();
    members.map(|member| Ok((member.table_id, parent.compared_bound(member.bound()?)?))).collect()
}

/// Which rows may violate the checks that `renew_checks` writes.
#[derive(Clone, Copy)]
pub enum Rows {
    /// None: the checks admit more than before.
    Fit,
    /// Any. The check gets this name, by which the error is worded.
    Unknown(&'static str),
}

/// Brings the checks of a table and of the partitions below it in line with the bounds.
pub async fn renew_checks(edit: &mut Editor<'_>, id: u32, rows: Rows) -> SqlResult<()> {
    for id in subtree(edit, id)? {
        let own = table(edit, id)?;
        let sql = Printer { view: &edit.catalog, ctx: &EvalContext::default(), object_name: &|_, _| None }
            .constraint(&own, Reader::Writers)?;
        let mut changed = (*own.descriptor).clone();
        changed.checks.retain(|check| !is_bound_check(&check.name));
        let Some(check_sql) = sql else {
            edit.put_table(id, changed).await?;
            continue;
        };

        let name = if let Rows::Unknown(name) = rows { name } else { catalog::partitioning::BOUND_CHECK };
        let oid = edit.new_id().await?;
        changed.checks.push(ConstraintDescriptor {
            oid,
            name: name.to_owned(),
            check_sql,
            ..Default::default()
        });
        match rows {
            Rows::Fit => edit.put_table(id, changed).await?,
            Rows::Unknown(_) => attached::declare(edit, id, changed, Need::Check(oid)).await?,
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use catalog::partitioning::Partitioning;

    #[test]
    fn no_partition_is_listed_beside_a_bound_that_cannot_be_read() {
        let mut parent = TableDescriptor { partitioning: Some(Box::default()), ..Default::default() };
        enter(&mut parent, 7, &Bound::Default).unwrap();

        let members = vec![Member { table_id: 7, bound: kv::Bytes::from_static(b"?") }];
        parent.partitioning = Some(Box::new(Partitioning { members, ..Default::default() }));
        assert!(enter(&mut parent, 8, &Bound::Default).is_err());
        assert_eq!(parent.members().len(), 1);
    }
}
