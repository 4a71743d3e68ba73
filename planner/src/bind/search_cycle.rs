//! Gives a recursive query the columns of SEARCH and CYCLE.
//!
//! The recursive term passes on these columns of the row that it continues, and a projection above it computes the new ones:
//!
//! | column | of a first row | of a later row |
//! |---|---|---|
//! | sequence, depth first; path | `ARRAY[ROW(keys)]` | `old \|\| ARRAY[ROW(keys)]` |
//! | sequence, breadth first | `ROW(0, keys)` | `ROW(old depth + 1, keys)` |
//! | mark | the default | whether the old path has `ROW(keys)`; a marked row is not continued |

use super::query::filter;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{
    CommonTable, Expr, ExprKind, GroupItem, OperatorName, SelectItem, SetExpr, TableExpr,
};
use crate::parse::search_cycle::{Cycle, SearchOrder};
use crate::plan::{Column, Rel};
use crate::scalar::Scalar;
use datum::{Datum, TypeId};

fn is_set_operation(term: &SetExpr) -> bool {
    match term {
        SetExpr::Query(query) => is_set_operation(&query.body),
        other => matches!(other, SetExpr::SetOp { .. }),
    }
}

/// Checks the form of the terms, and gives the recursive one with the added columns of the working table behind its own.
pub(super) fn passing_step(cte: &CommonTable, initial: &SetExpr, step: &SetExpr) -> Result<SetExpr> {
    let refusal =
        |what: String| PlanErrorKind::FeatureNotSupported(format!("with a SEARCH or CYCLE clause, {what}"));
    for (term, side) in [(initial, "left"), (step, "right")] {
        if is_set_operation(term) {
            return Err(refusal(format!("the {side} side of the UNION must be a SELECT")).into());
        }
    }

    let mut step = step.clone();
    if pass_added_columns(cte, &mut step).is_none() {
        let name = &cte.name;
        let what = format!(
            "the recursive reference to WITH query \"{name}\" must be at the top level of its right-hand SELECT"
        );
        return Err(refusal(what).into());
    }
    Ok(step)
}

fn pass_added_columns(cte: &CommonTable, term: &mut SetExpr) -> Option<()> {
    let select = match term {
        SetExpr::Select(select) => select,
        SetExpr::Query(query) => {
            let is_hidden = query.with.iter().flat_map(|with| &with.ctes).any(|inner| inner.name == cte.name);
            return if is_hidden { None } else { pass_added_columns(cte, &mut query.body) };
        }
        _ => return None,
    };

    let table = select.from.iter().find_map(|item| called(item, &cte.name))?;
    for name in cte.added_columns() {
        let expr = Expr::new(cte.at, ExprKind::Column(vec![table.clone(), name.clone()]));
        if !select.group_by.is_empty() {
            select.group_by.push(GroupItem::Expr(expr.clone()));
        }
        select.items.push(SelectItem { expr, alias: None });
    }
    Some(())
}

/// The name by which a select list reaches the working table, if this item of FROM holds it.
fn called(item: &TableExpr, working: &str) -> Option<String> {
    let (own, alias) = match item {
        TableExpr::Table { name, alias, .. } if name.schema.is_none() && name.name == working => {
            (name.name.clone(), alias)
        }
        TableExpr::Join { left, right, alias, .. } => {
            (called(left, working).or_else(|| called(right, working))?, alias)
        }
        _ => return None,
    };
    Some(alias.as_ref().map_or(own, |alias| alias.name.clone()))
}

/// Checks the names in both clauses against the query's own columns.
pub(super) fn check_names(cte: &CommonTable, own: &[Column]) -> Result<()> {
    let is_own = |name: &str| own.iter().any(|column| *column.name == *name);
    let of_search = cte.search.iter().map(|search| ("search", &search.columns, search.at));
    for (clause, keys, at) in
        of_search.chain(cte.cycle.iter().map(|cycle| ("cycle", &cycle.columns, cycle.at)))
    {
        for (place, key) in keys.iter().enumerate() {
            if !is_own(key) {
                let what = format!("{clause} column \"{key}\" not in WITH query column list");
                return error(PlanErrorKind::SyntaxError(what), at);
            }
            if keys[..place].contains(key) {
                let what = format!("{clause} column \"{key}\" specified more than once");
                return error(PlanErrorKind::DuplicateColumn(what), at);
            }
        }
    }

    let mut added: Vec<(&str, &String, usize)> = Vec::new();
    added.extend(cte.search.iter().map(|search| ("search sequence", &search.sequence, search.at)));
    if let Some(cycle) = &cte.cycle {
        added.extend([("cycle mark", &cycle.mark, cycle.at), ("cycle path", &cycle.path, cycle.at)]);
    }
    for (place, &(role, name, at)) in added.iter().enumerate() {
        if is_own(name) {
            let what = format!("{role} column name \"{name}\" already used in WITH query column list");
            return error(PlanErrorKind::SyntaxError(what), at);
        }
        if let Some(&(other, _, at)) = added[..place].iter().find(|earlier| earlier.1 == name) {
            let what = format!("{other} column name and {role} column name are the same");
            return error(PlanErrorKind::SyntaxError(what), at);
        }
    }
    Ok(())
}

fn value(column: &Column) -> Scalar {
    Scalar::column(column.id, column.ty)
}

fn keys(names: &[String], row: &[Column]) -> Vec<Scalar> {
    names.iter().filter_map(|name| row.iter().find(|column| *column.name == **name)).map(value).collect()
}

/// `ARRAY[ROW(keys)]`
fn path(names: &[String], row: &[Column]) -> Scalar {
    let items = vec![Scalar::Row(keys(names, row))];
    Scalar::Array { element: TypeId::RECORD, items, ty: TypeId::RECORD_ARRAY.plain() }
}

/// `ROW(depth, keys)`
fn level(depth: Scalar, names: &[String], row: &[Column]) -> Scalar {
    Scalar::Row([vec![depth], keys(names, row)].concat())
}

fn number(n: i64) -> Scalar {
    Scalar::constant(Datum::Int8(n), TypeId::INT8)
}

impl Binder<'_> {
    /// The non-recursive term, whose columns have the query's names, with the added columns.
    pub(super) fn first_rows(&mut self, cte: &CommonTable, initial: Rel) -> Result<Rel> {
        let (row, mut added) = (initial.columns.clone(), Vec::new());
        if let Some(search) = &cte.search {
            added.push(match search.order {
                SearchOrder::DepthFirst => path(&search.columns, &row),
                SearchOrder::BreadthFirst => level(number(0), &search.columns, &row),
            });
        }
        if let Some(cycle) = &cte.cycle {
            added.extend([self.marks(cycle)?.1, path(&cycle.columns, &row)]);
        }
        Ok(self.with_added(cte, initial, row, added))
    }

    /// The recursive term of `passing_step`, whose columns have the query's names, with new values in the added columns.
    pub(super) fn later_rows(&mut self, cte: &CommonTable, mut step: Rel) -> Result<Rel> {
        let mut row = step.columns.clone();
        let old: Vec<Scalar> =
            row.split_off(row.len() - cte.added_columns().len()).iter().map(value).collect();
        let op = OperatorName::plain;

        let mut added = Vec::new();
        if let (Some(search), Some(sequence)) = (&cte.search, old.first().cloned()) {
            added.push(match search.order {
                SearchOrder::DepthFirst => {
                    self.operator(&op("||"), Some(sequence), path(&search.columns, &row), 0)?
                }
                SearchOrder::BreadthFirst => {
                    let depth = Scalar::Field { arg: Box::new(sequence), index: 0, ty: TypeId::INT8.plain() };
                    level(self.operator(&op("+"), Some(depth), number(1), 0)?, &search.columns, &row)
                }
            });
        }
        if let (Some(cycle), [.., mark, seen]) = (&cte.cycle, &old[..]) {
            let (marked, unmarked) = self.marks(cycle)?;
            step = filter(step, self.operator(&op("<>"), Some(mark.clone()), marked.clone(), cycle.at)?);

            let key = Scalar::Row(keys(&cycle.columns, &row));
            let is_seen = self.quantified(&op("="), false, key, seen.clone(), cycle.at, cycle.at)?;
            let ty = marked.ty();
            added.push(Scalar::Case { whens: vec![(is_seen, marked)], otherwise: Box::new(unmarked), ty });
            added.push(self.operator(&op("||"), Some(seen.clone()), path(&cycle.columns, &row), 0)?);
        }
        Ok(self.with_added(cte, step, row, added))
    }

    /// The value for a row that closes a cycle, and that for the others.
    pub(super) fn marks(&mut self, cycle: &Cycle) -> Result<(Scalar, Scalar)> {
        let both = vec![self.expr(&cycle.marked)?, self.expr(&cycle.unmarked)?];
        let (both, ty) = self.unify(both, "CYCLE", &[cycle.marked.at, cycle.unmarked.at])?;
        super::group::check_equality(ty, cycle.at)?;
        let [marked, unmarked] =
            <[Scalar; 2]>::try_from(both).map_err(|_| PlanError::internal("CYCLE has lost a mark"))?;
        Ok((marked, unmarked))
    }

    fn with_added(&mut self, cte: &CommonTable, term: Rel, own: Vec<Column>, values: Vec<Scalar>) -> Rel {
        let mut added = Vec::new();
        for (name, value) in cte.added_columns().into_iter().zip(values) {
            added.push((self.output_column(&value, name, &[], &[]), value));
        }
        term.project(own, added)
    }
}
