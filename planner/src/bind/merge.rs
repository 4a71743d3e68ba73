//! Binds MERGE as steps: one joins the source with the table and numbers each pair by the clause that it meets, and one for each
//! action writes the pairs of its number. RETURNING is bound once for each action, so its rows come action by action.

use super::dml::written;
use super::query::filter;
use super::row_security::Writing;
use super::scope::Scope;
use super::steps::Part;
use super::views::WriteTarget;
use super::{Binder, CteEntry, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{self, Call, Expr, OperatorName};
use crate::parse::merge::{MatchKind, Merge, MergeAction};
use crate::partitions::{TABLEOID_ID, spans_children};
use crate::plan::{Column, Delete, JoinKind, PlanKind, Rel, RelKind, Returning, Update};

use crate::scalar::Scalar;
use crate::view::Relation;
use catalog::ColumnDescriptor;
use catalog::descriptor::privilege;
use catalog::trigger::Operation;
use datum::{Datum, TypeId};
use kv::mvcc::LockStrength;

/// Columns that an action's source computes for RETURNING.
type Extras = Vec<(Column, Scalar)>;

/// The pairs of a source row and a row of the table.
struct Matches {
    into: WriteTarget,
    columns: Vec<ColumnDescriptor>,
    /// The table's row, laid out as `columns`.
    row: Vec<Column>,
    target: Scope,
    source: Scope,
    source_row: Vec<Column>,
    /// A column that is NULL where the source has no row, if a clause asks for such rows.
    in_source: Option<Column>,
}

impl Matches {
    /// The scopes of a clause, the innermost last. The side that has no row is there only for the error.
    fn scopes(&self, kind: MatchKind) -> Vec<Scope> {
        let blocked = |scope: &Scope| Scope { blocked: true, ..scope.clone() };
        match kind {
            MatchKind::Matched => vec![self.both(&self.target)],
            MatchKind::OnlyInSource => vec![blocked(&self.target), self.source.clone()],
            MatchKind::OnlyInTarget => vec![blocked(&self.source), self.target.clone()],
        }
    }

    /// The target is the first table, but `*` begins with the columns of the source.
    fn both(&self, target: &Scope) -> Scope {
        let mut both = target.clone();
        both.merge(self.source.clone());
        both.columns.rotate_left(target.columns.len());
        both
    }
}

fn number(clause: usize) -> Scalar {
    Scalar::constant(Datum::Int8(clause as i64), TypeId::INT8)
}

/// Whether every row of the table that the join yields is updated or deleted.
fn changes_every_match(s: &Merge) -> bool {
    let always_acts = |kind: MatchKind| {
        let own = || s.clauses.iter().filter(|clause| clause.kind == kind);
        own().any(|clause| clause.condition.is_none())
            && own().all(|clause| !matches!(clause.action, MergeAction::Nothing))
    };
    always_acts(MatchKind::Matched)
        && (always_acts(MatchKind::OnlyInTarget)
            || s.clauses.iter().all(|clause| clause.kind != MatchKind::OnlyInTarget))
}

impl Binder<'_> {
    /// Gives the last action, and declares all that runs before it.
    pub(super) fn merge(&mut self, s: &Merge) -> Result<PlanKind> {
        let named = self.cte_names.len();
        if let Some(with) = &s.with {
            self.with(with)?;
        }
        let (joined, matches) = self.matches(s)?;
        let cte = self.number_matches(s, joined, &matches)?;

        // The rows that RETURNING shows must pass the policies for SELECT.
        self.reads.has_read_target |= !s.returning.is_empty();
        let mut actions = Vec::new();
        for (at, clause) in s.clauses.iter().enumerate() {
            actions.push(match &clause.action {
                MergeAction::Nothing => continue,
                MergeAction::Insert(insert) => {
                    let pairs = self.pairs_of(cte, at)?;
                    self.merged_insert(s, insert, pairs, &matches)?
                }
                MergeAction::Update(assignments) => {
                    let pairs = self.pairs_of(cte, at)?;
                    self.merged_update(s, (clause.kind, assignments), pairs, &matches)?
                }
                MergeAction::Delete => {
                    let into = &matches.into;
                    self.need_on_target(into, privilege::DELETE, std::iter::empty());
                    let row_checks =
                        self.row_checks(&into.table, into.role(), Writing::MergedDelete, &matches.columns)?;
                    let pairs = self.pairs_of(cte, at)?;
                    PlanKind::Delete(Box::new(Delete {
                        row_checks,
                        ..self.merged_delete(s, pairs, &matches)?
                    }))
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
                self.need_on_target(&matches.into, privilege::SELECT, std::iter::empty());
                let pairs = self.pairs_of(cte, s.clauses.len())?;
                PlanKind::Delete(Box::new(self.merged_delete(s, pairs, &matches)?))
            }
        };
        self.pass_reads_down(&matches.into);
        self.cte_names.truncate(named);
        self.declared.parts.extend(actions.into_iter().map(Part::Action));
        Ok(last)
    }

    /// A database of version 18 also merges into a view that is automatically updatable.
    fn merge_target(&mut self, s: &Merge) -> Result<WriteTarget> {
        let refusal = |kind: &str| {
            let what = format!("cannot execute MERGE on relation \"{}\"", s.table.name);
            PlanError::new(PlanErrorKind::FeatureNotSupported(what))
                .with_detail(format!("This operation is not supported for {kind}s."))
        };
        let (Relation::Table(named) | Relation::View(named)) = self.relation(&s.table)? else {
            return self.write_target(&s.table, "merge into");
        };
        let Some(kind) = named.descriptor.view_kind() else {
            return self.write_target(&s.table, "merge into");
        };
        if !named.descriptor.is_plain_view() || !self.view.postgres_version().is_18() {
            return Err(refusal(kind.name()));
        }

        let into = self.write_target(&s.table, "update")?;
        if into.has_instead_triggers() {
            return Err(refusal("views with INSTEAD OF trigger"));
        }
        Ok(into)
    }

    fn matches(&mut self, s: &Merge) -> Result<(Rel, Matches)> {
        let into = self.merge_target(s)?;
        let table = into.table.clone();
        let columns = written(&table);

        let has = |is_it: fn(&MergeAction) -> bool| s.clauses.iter().any(|clause| is_it(&clause.action));
        let deletes = has(|action| matches!(action, MergeAction::Delete));
        let strength = if deletes { LockStrength::Exclusive } else { LockStrength::NoKeyUpdate };
        let inserts = has(|action| matches!(action, MergeAction::Insert(_)));
        let keeps_target = s.clauses.iter().any(|clause| clause.kind == MatchKind::OnlyInTarget);

        let alias = s.alias.as_ref().unwrap_or(&s.table.name);
        let (mut target, scope) = self.target_scan(&table, alias, &columns, strength)?;
        // Without an action the statement needs only SELECT, which is no right to lock rows.
        if let RelKind::Scan(scan) = &mut target.kind
            && !has(|action| !matches!(action, MergeAction::Nothing))
        {
            scan.lock = None;
        }
        self.restrict_read_as(&table, into.role(), &mut target)?;
        let (target, scope) = self.target_rows(&into, target, scope)?;
        self.scopes.push(Scope { blocked: true, ..scope.clone() });
        let (mut rows, mut source) = self.table_list(std::slice::from_ref(&s.source))?;
        self.scopes.pop();
        scope.check_aliases(&source, s.at)?;

        let ty = TypeId::BOOL.plain();
        let in_source =
            keeps_target.then(|| Column { id: self.fresh(), name: "in_source".into(), ty, source: None });
        if let Some(marker) = &in_source {
            (rows, source) = self.nullable_side((rows, source));
            let columns = rows.columns.clone();
            rows = rows.project(columns, vec![(marker.clone(), Scalar::bool(true))]);
        }

        let (row, source_row) = (target.columns.clone(), rows.columns.clone());
        let matches = Matches { into, columns, row, target: scope, source, source_row, in_source };
        let on = Some(self.condition_in(matches.scopes(MatchKind::Matched), &s.on, "JOIN conditions")?);
        let joined = match (inserts, keeps_target) {
            (false, false) => self.join(rows, target, JoinKind::Inner, on),
            (true, false) => self.join(rows, target, JoinKind::Left, on),
            (false, true) => self.join(target, rows, JoinKind::Left, on),
            (true, true) => self.join(rows, target, JoinKind::Full, on),
        };
        Ok((joined, matches))
    }

    fn within<T>(&mut self, scopes: Vec<Scope>, bind: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let depth = self.scopes.len();
        self.scopes.extend(scopes);
        let bound = bind(self);
        self.scopes.truncate(depth);
        bound
    }

    fn condition_in(&mut self, scopes: Vec<Scope>, condition: &Expr, place: &'static str) -> Result<Scalar> {
        let bound = self.within(scopes, |binder| binder.plain_expr(condition, place));
        self.coerce_bool(bound?, "WHEN", condition.location())
    }

    /// Declares the pairs, with the number of their action as the last column. Gives the number of their entry in `ctes`.
    fn number_matches(&mut self, s: &Merge, joined: Rel, matches: &Matches) -> Result<usize> {
        let table = &*matches.into.table.descriptor;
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
            let has =
                |column: &Column, is_there| Scalar::is_absent(Scalar::column(column.id, column.ty), is_there);
            let mut conditions = vec![has(key, clause.kind != MatchKind::OnlyInSource)];
            conditions.extend(
                matches.in_source.iter().map(|marker| has(marker, clause.kind != MatchKind::OnlyInTarget)),
            );
            if let Some(condition) = &clause.condition {
                conditions.push(self.condition_in(
                    matches.scopes(clause.kind),
                    condition,
                    "MERGE WHEN conditions",
                )?);
            }
            let does_nothing = matches!(clause.action, MergeAction::Nothing);
            whens.push((Scalar::And(conditions), if does_nothing { Scalar::null(ty) } else { number(at) }));
        }

        let action = Column { id: self.fresh(), name: "action".into(), ty, source: None };

        let has_action = Scalar::is_absent(Scalar::column(action.id, ty), true);
        let (columns, otherwise) = (joined.columns.clone(), Box::new(Scalar::null(ty)));
        let mut rel = joined.project(columns, vec![(action, Scalar::Case { whens, otherwise, ty })]);
        if !changes_every_match(s) {
            // The lock step comes above this filter.
            rel = filter(rel, has_action);
        }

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

    /// `None`: the call is not `merge_action()`. In version 15 that may be a user's function, except in the RETURNING list of MERGE.
    pub(super) fn merge_action_call(&self, call: &Call, at: usize) -> Result<Option<Scalar>> {
        if call.name != ["merge_action"] || !call.args.is_empty() {
            return Ok(None);
        }
        match self.merge_action.filter(|_| self.views.is_in_statement()) {
            None if self.view.postgres_version().is_18() => {
                let what = "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command";
                error(PlanErrorKind::SyntaxError(what.into()), at)
            }
            action => Ok(action.map(|word| Scalar::constant(Datum::text(word), TypeId::TEXT))),
        }
    }

    /// Binds RETURNING for one action, over the columns `row`. Also returns the columns that the action's source must add to those.
    fn merged_returning(
        &mut self,
        s: &Merge,
        operation: Operation,
        (target, row): (&Scope, &[usize]),
        matches: &Matches,
    ) -> Result<(Option<Returning>, Extras)> {
        let own = |column: &Column| (column.clone(), Scalar::column(column.id, column.ty));
        let mut extras = matches.source_row.iter().map(own).collect();

        self.merge_action = Some(match operation {
            Operation::Insert => "INSERT",
            Operation::Update => "UPDATE",
            _ => "DELETE",
        });
        let returning =
            self.returning((&s.returning, &s.row_names), operation, matches.both(target), row, &mut extras);
        self.merge_action = None;
        Ok((returning?, extras))
    }

    fn merged_insert(
        &mut self,
        s: &Merge,
        action: &ast::Insert,
        pairs: Rel,
        matches: &Matches,
    ) -> Result<PlanKind> {
        // Binding an INSERT forgets what the statement has read so far.
        let has_read_target = self.reads.has_read_target;
        let mut insert =
            self.within(matches.scopes(MatchKind::OnlyInSource), |binder| binder.insert(action))?;
        // A new row of a parent lacks the columns that the rows of its scan carry.
        let is_parent = spans_children(&matches.into.table.descriptor);
        let narrowed = is_parent.then(|| self.write_target(&s.table, "insert into")).transpose()?;
        self.reads.has_read_target = has_read_target;

        let into = narrowed.as_ref().unwrap_or(&matches.into);
        let columns = written(&into.table);
        let (stored, row) = self.row_scope(&into.table, &matches.target.tables[0].alias, &columns)?;
        self.mark_target(&into.table, &stored.columns);
        let target = self.target_scope(into, stored)?;
        let (returning, extras) = self.merged_returning(s, Operation::Insert, (&target, &row), matches)?;
        if returning.is_some() {
            insert.row_checks = self.row_checks(&into.table, into.role(), Writing::Insert, &columns)?;
        }

        let RelKind::Values(rows) = &mut insert.source.kind else {
            return Err(PlanError::internal("an action of MERGE that inserts no values"));
        };
        let mut exprs = rows.pop().unwrap_or_default();
        for (column, value) in extras {
            insert.source.columns.push(column);
            exprs.push(value);
        }
        insert.returning = returning;
        insert.source.kind = RelKind::Project { input: Box::new(pairs), exprs };
        Ok(PlanKind::Insert(Box::new(insert)))
    }

    fn merged_update(
        &mut self,
        s: &Merge,
        (kind, list): (MatchKind, &[ast::Assignment]),
        pairs: Rel,
        matches: &Matches,
    ) -> Result<PlanKind> {
        let Matches { into, columns, row, .. } = matches;
        let (table, list) = (&into.table, into.assignments(list)?);
        let values = self
            .within(matches.scopes(kind), |binder| binder.assignments(&into.with_defaults, columns, &list));

        let (mut assignments, mut computed) = (Vec::new(), Vec::new());
        for (at, value) in values? {
            assignments.push((at, Scalar::column(row.len() + computed.len(), value.ty())));
            let column = Column { id: self.fresh(), name: "value".into(), ty: value.ty(), source: None };
            computed.push((column, value));
        }
        let mut generated = self.generated(table, columns)?;
        let assigned: Vec<usize> = assignments.iter().map(|(at, _)| *at).collect();
        self.need_on_target(into, privilege::UPDATE, assigned.iter().map(|at| columns[*at].id));
        super::generated::retain_changed(&mut generated, (table, columns), &assigned);

        let ids: Vec<usize> =
            row.iter().chain(computed.iter().map(|(column, _)| column)).map(|column| column.id).collect();
        let (returning, extras) =
            self.merged_returning(s, Operation::Update, (&matches.target, &ids), matches)?;
        computed.extend(extras);

        Ok(PlanKind::Update(Box::new(Update {
            table: table.clone(),
            source: pairs.project(row.clone(), computed),
            columns: columns.iter().map(|column| column.id).collect(),
            assignments,
            generated,
            checks: self.checks(table, columns)?,
            fills_column: false,
            view_checks: self.view_checks(into, columns)?,
            row_checks: self.row_checks(table, into.role(), Writing::MergedUpdate, columns)?,
            returning,
            sources: Default::default(),
        })))
    }

    fn merged_delete(&mut self, s: &Merge, pairs: Rel, matches: &Matches) -> Result<Delete> {
        let ids: Vec<usize> = matches.row.iter().map(|column| column.id).collect();
        let (returning, extras) =
            self.merged_returning(s, Operation::Delete, (&matches.target, &ids), matches)?;
        Ok(Delete {
            table: matches.into.table.clone(),
            source: pairs.project(matches.row.clone(), extras),
            columns: matches.columns.iter().map(|column| column.id).collect(),
            row_checks: Vec::new(),
            returning,
            sources: Default::default(),
        })
    }
}
