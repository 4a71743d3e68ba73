//! Binds MERGE as steps: one joins the source with the table and numbers each pair by the clause that it meets, and one for each
//! action writes the pairs of its number.

use super::dml::written;
use super::query::filter;
use super::row_security::Writing;
use super::scope::Scope;
use super::steps::Part;
use super::{Binder, CteEntry};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{self, Expr, OperatorName};
use crate::parse::merge::{Merge, MergeAction};
use crate::partitions::{TABLEOID_ID, spans_children};
use crate::plan::{AccessObject, Column, Delete, JoinKind, PlanKind, Rel, RelKind, Update};
use crate::row_check::RowCheck;
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::ColumnDescriptor;
use catalog::descriptor::privilege;
use datum::{Datum, TypeId};
use kv::mvcc::LockStrength;

/// The pairs of a source row and a row of the table.
struct Matches {
    table: TableRef,
    columns: Vec<ColumnDescriptor>,
    /// The table's row, laid out as `columns`.
    row: Vec<Column>,
    /// What the clauses for matched and for other rows may name.
    both: Scope,
    source: Scope,
    /// The table where it must not be named, for the error.
    blocked: Scope,
}

fn number(clause: usize) -> Scalar {
    Scalar::constant(Datum::Int8(clause as i64), TypeId::INT8)
}

impl Binder<'_> {
    /// Gives the last action, and declares all that runs before it.
    pub(super) fn merge(&mut self, s: &Merge) -> Result<PlanKind> {
        if let Some(with) = &s.with {
            self.with(with)?;
        }
        let (joined, matches) = self.matches(s)?;
        let cte = self.number_matches(s, joined, &matches)?;

        let mut actions = Vec::new();
        for (at, clause) in s.clauses.iter().enumerate() {
            actions.push(match &clause.action {
                MergeAction::Nothing => continue,
                MergeAction::Insert(insert) => {
                    let pairs = self.pairs_of(cte, at)?;
                    self.merged_insert(insert, pairs, &matches)?
                }
                MergeAction::Update(assignments) => {
                    let pairs = self.pairs_of(cte, at)?;
                    self.merged_update(assignments, pairs, &matches)?
                }
                MergeAction::Delete => {
                    self.need(AccessObject::Table(matches.table.id), privilege::DELETE);
                    let checks =
                        self.row_checks(&matches.table, None, Writing::MergedDelete, &matches.columns)?;
                    delete(self.pairs_of(cte, at)?, &matches, checks)
                }
            });
        }

        // Whatever gives a unique key up comes before what may take it.
        actions.sort_by_key(|action| match action {
            PlanKind::Delete(_) => 0,
            PlanKind::Update(_) => 1,
            _ => 2,
        });
        let last = match actions.pop() {
            Some(last) => last,
            // No pair has this number, but the join still runs.
            None => {
                self.need_columns(None, &matches.table, privilege::SELECT, []);
                delete(self.pairs_of(cte, s.clauses.len())?, &matches, Vec::new())
            }
        };
        self.declared.parts.extend(actions.into_iter().map(Part::Action));
        Ok(last)
    }

    fn matches(&mut self, s: &Merge) -> Result<(Rel, Matches)> {
        if let Relation::Table(view) | Relation::View(view) = self.relation(&s.table)?
            && let Some(kind) = view.descriptor.view_kind()
        {
            let what = format!("cannot execute MERGE on relation \"{}\"", s.table.name);
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what))
                .with_detail(format!("This operation is not supported for {}s.", kind.name())));
        }
        let table = self.target_table(&s.table, "merge into")?;
        let columns = written(&table);

        let has = |is_it: fn(&MergeAction) -> bool| s.clauses.iter().any(|clause| is_it(&clause.action));
        let deletes = has(|action| matches!(action, MergeAction::Delete));
        let strength = if deletes { LockStrength::Exclusive } else { LockStrength::NoKeyUpdate };
        let inserts = has(|action| matches!(action, MergeAction::Insert(_)));
        let kind = if inserts { JoinKind::Left } else { JoinKind::Inner };

        let alias = s.alias.as_ref().unwrap_or(&s.table.name);
        let (mut target, mut both) = self.target_scan(&table, alias, &columns, strength);
        // Without an action the statement needs only SELECT, which is no right to lock rows.
        if let RelKind::Scan(scan) = &mut target.kind
            && !has(|action| !matches!(action, MergeAction::Nothing))
        {
            scan.lock = None;
        }
        self.restrict_read(&table, &mut target)?;
        let blocked = Scope { blocked: true, ..both.clone() };
        self.scopes.push(blocked.clone());
        let (rows, source) = self.table_list(std::slice::from_ref(&s.source))?;
        self.scopes.pop();
        both.check_aliases(&source, s.at)?;
        both.merge(source.clone());
        let on = self.condition_in(&both, &s.on, "JOIN conditions")?;

        let row = target.columns.clone();
        Ok((self.join(rows, target, kind, Some(on)), Matches { table, columns, row, both, source, blocked }))
    }

    fn condition_in(&mut self, scope: &Scope, condition: &Expr, place: &'static str) -> Result<Scalar> {
        self.scopes.push(scope.clone());
        let bound = self.plain_expr(condition, place);
        self.scopes.pop();
        self.coerce_bool(bound?, "WHEN", condition.location())
    }

    /// Declares the pairs, with the number of their action as the last column. Gives the number of their entry in `ctes`.
    fn number_matches(&mut self, s: &Merge, joined: Rel, matches: &Matches) -> Result<usize> {
        let table = &*matches.table.descriptor;
        let key = if spans_children(table) {
            Some(TABLEOID_ID)
        } else {
            table.primary.columns.last().map(|key| key.column_id)
        };
        let key = matches.columns.iter().zip(&matches.row).find(|(column, _)| Some(column.id) == key);
        let (_, key) = key.ok_or_else(|| PlanError::internal("a table without a key"))?;
        let ty = TypeId::INT8.plain();

        let mut whens = Vec::new();
        for (at, clause) in s.clauses.iter().enumerate() {
            let mut conditions = vec![Scalar::is_absent(Scalar::column(key.id, key.ty), clause.is_matched)];
            if let Some(condition) = &clause.condition {
                let (scope, depth) =
                    (if clause.is_matched { &matches.both } else { &matches.source }, self.scopes.len());
                self.scopes.extend((!clause.is_matched).then(|| matches.blocked.clone()));
                conditions.push(self.condition_in(scope, condition, "MERGE WHEN conditions")?);
                self.scopes.truncate(depth);
            }
            let does_nothing = matches!(clause.action, MergeAction::Nothing);
            whens.push((Scalar::And(conditions), if does_nothing { Scalar::null(ty) } else { number(at) }));
        }

        let action = Column { id: self.fresh(), name: "action".into(), ty, source: None };

        let (columns, otherwise) = (joined.columns.clone(), Box::new(Scalar::null(ty)));
        let rel = joined.project(columns, vec![(action, Scalar::Case { whens, otherwise, ty })]);

        let cte = self.ctes.len();
        self.declared.parts.push(Part::Matches(cte));
        self.ctes.push(CteEntry {
            name: "matches".into(),
            columns: rel.columns.clone(),
            rel: Some(rel),
            references: 0,
            materialized: None,
            planned: false,
            working: false,
        });
        Ok(cte)
    }

    /// The pairs of one clause. Each action is a tree of its own, so all of them may use the identities of the join's columns.
    fn pairs_of(&mut self, cte: usize, clause: usize) -> Result<Rel> {
        self.ctes[cte].references += 1;
        let columns = self.ctes[cte].columns.clone();
        let action = columns.last().map(|action| Scalar::column(action.id, action.ty));
        let is_own = self.operator(&OperatorName::plain("="), action, number(clause), 0)?;
        Ok(filter(Rel::new(RelKind::CteScan { cte, fetch: (0..columns.len()).collect() }, columns), is_own))
    }

    fn merged_insert(&mut self, s: &ast::Insert, pairs: Rel, matches: &Matches) -> Result<PlanKind> {
        let depth = self.scopes.len();
        self.scopes.extend([matches.blocked.clone(), matches.source.clone()]);
        let insert = self.insert(s);
        self.scopes.truncate(depth);
        let mut insert = insert?;

        let RelKind::Values(rows) = &mut insert.source.kind else {
            return Err(PlanError::internal("an action of MERGE that inserts no values"));
        };
        let exprs = rows.pop().unwrap_or_default();
        insert.source.kind = RelKind::Project { input: Box::new(pairs), exprs };
        Ok(PlanKind::Insert(Box::new(insert)))
    }

    fn merged_update(&mut self, list: &[ast::Assignment], pairs: Rel, matches: &Matches) -> Result<PlanKind> {
        let Matches { table, columns, row, .. } = matches;
        self.scopes.push(matches.both.clone());
        let values = self.assignments(table, columns, list);
        self.scopes.pop();

        let (mut assignments, mut computed) = (Vec::new(), Vec::new());
        for (at, value) in values? {
            assignments.push((at, Scalar::column(row.len() + computed.len(), value.ty())));
            let column = Column { id: self.fresh(), name: "value".into(), ty: value.ty(), source: None };
            computed.push((column, value));
        }
        let mut generated = self.generated(table, columns)?;
        let assigned: Vec<usize> = assignments.iter().map(|(at, _)| *at).collect();
        self.need_columns(None, table, privilege::UPDATE, assigned.iter().map(|at| columns[*at].id));
        super::generated::retain_changed(&mut generated, (table, columns), &assigned);

        Ok(PlanKind::Update(Box::new(Update {
            table: table.clone(),
            source: pairs.project(row.clone(), computed),
            columns: columns.iter().map(|column| column.id).collect(),
            assignments,
            generated,
            checks: self.checks(table, columns)?,
            view_checks: None,
            row_checks: self.row_checks(table, None, Writing::MergedUpdate, columns)?,
            returning: None,
        })))
    }
}

fn delete(pairs: Rel, matches: &Matches, row_checks: Vec<RowCheck>) -> PlanKind {
    PlanKind::Delete(Box::new(Delete {
        table: matches.table.clone(),
        source: pairs.project(matches.row.clone(), Vec::new()),
        columns: matches.columns.iter().map(|column| column.id).collect(),
        row_checks,
        returning: None,
    }))
}
