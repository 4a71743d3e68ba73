//! Applies row-security policies: USING filters the scan of a table behind a barrier, and checks judge the rows of a write.
//!
//! | statement | finds rows by | checks |
//! |---|---|---|
//! | SELECT | SELECT; with a locking clause also UPDATE | |
//! | INSERT | | INSERT; under DO UPDATE the stored row by UPDATE's USING, and the changed one as UPDATE does |
//! | UPDATE | UPDATE | UPDATE |
//! | DELETE | DELETE | |
//! | MERGE | SELECT | the stored row by the action's USING, and the new one as the action does |
//!
//! A write that reads columns of its table must also meet the policies for SELECT, with the old row and with the new one.

use super::Binder;
use super::query::filter;
use super::row_query::needs_query;
use super::scope::ScopeColumn;
use super::views::WriteTarget;
use crate::error::{PlanError, Result};
use crate::plan::{Column, PlanKind, Rel, RelKind};
use crate::row_check::{CheckedRow, RowCheck, RowTest};
use crate::rules::{self, barrier, number_scalar};
use crate::scalar::Scalar;
use crate::view::{RowRights, TableRef};
use catalog::ColumnDescriptor;
use catalog::row_security::{Command, RowPolicy};
use catalog::view::ViewDefinition;
use datum::{DatumError, SqlType, TypeId};
use std::sync::Arc;

/// The policies of a table that apply to one role.
pub(super) struct Policies<'t> {
    table: &'t TableRef,
    /// Whose rights count in their subqueries; `None`: the current role's.
    role: Option<u32>,
    applied: Vec<&'t RowPolicy>,
}

#[derive(Clone, Copy)]
enum Clause {
    Using,
    Check,
}

/// Expressions of which a row must meet one: those of all permissive policies, or that of a restrictive one.
type Choice<'t> = Vec<(&'t RowPolicy, &'t ViewDefinition)>;

/// What a write does with rows that its source has not filtered.
#[derive(Clone, Copy)]
pub(super) enum Writing {
    Insert,
    Upsert,
    Update,
    MergedUpdate,
    MergedDelete,
}

impl<'t> Policies<'t> {
    /// A row must meet each of these. Without a permissive policy the first is empty, which no row meets.
    fn choices(&self, command: Command, clause: Clause) -> Vec<Choice<'t>> {
        let mut choices = vec![Choice::new()];
        for policy in
            self.applied.iter().copied().filter(|policy| [Command::All, command].contains(&policy.command()))
        {
            let expression = match clause {
                Clause::Using => policy.using.as_ref(),
                Clause::Check => policy.check.as_ref().or(policy.using.as_ref()),
            };
            match expression {
                Some(expression) if policy.is_restrictive => choices.push(vec![(policy, expression)]),
                Some(expression) => choices[0].push((policy, expression)),
                None => {}
            }
        }
        choices
    }
}

impl Writing {
    fn checks(self) -> &'static [(CheckedRow, Command, Clause)] {
        use CheckedRow::{Existing, Proposed, Updated};
        use Clause::{Check, Using};
        use Command::{Delete, Insert, Select, Update};
        match self {
            Writing::Insert => &[(Proposed, Insert, Check), (Proposed, Select, Using)],
            Writing::Upsert => &[
                (Proposed, Insert, Check),
                (Proposed, Select, Using),
                (Existing, Update, Using),
                (Existing, Select, Using),
                (Updated, Update, Check),
                (Updated, Select, Using),
            ],
            Writing::Update => &[(Updated, Update, Check), (Updated, Select, Using)],
            Writing::MergedUpdate => {
                &[(Existing, Update, Using), (Updated, Update, Check), (Updated, Select, Using)]
            }
            Writing::MergedDelete => &[(Existing, Delete, Using)],
        }
    }

    fn is_merged(self) -> bool {
        matches!(self, Writing::MergedUpdate | Writing::MergedDelete)
    }

    fn violation(self, row: CheckedRow, choice: &Choice<'_>, table: &str) -> String {
        let is_existing = row == CheckedRow::Existing;
        let whose = if is_existing && self.is_merged() { "target" } else { "new" };
        let restrictive = choice.first().filter(|(policy, _)| policy.is_restrictive);
        let name = restrictive.map(|(policy, _)| format!(" \"{}\"", policy.name)).unwrap_or_default();
        let clause = if is_existing { " (USING expression)" } else { "" };
        format!("{whose} row violates row-level security policy{name}{clause} for table \"{table}\"")
    }
}

/// The columns of a scan that a policy may name.
fn named_columns(table: &TableRef, scan: &Rel) -> Vec<ScopeColumn> {
    let named = |column: &Column| {
        let own = table.descriptor.column(column.source?.1).filter(|own| own.is_public())?;
        Some(ScopeColumn { column: column.clone(), hidden: own.hidden, expr: None })
    };
    scan.columns.iter().filter_map(named).collect()
}

/// The scan of the table that UPDATE or DELETE writes: the leftmost leaf of its source.
fn target_of(source: &mut Rel) -> &mut Rel {
    if source.inputs().is_empty() { source } else { target_of(source.inputs_mut().swap_remove(0)) }
}

/// Replaces the columns with these identities by the parameters at their positions, in subqueries too.
fn as_parameters(scalar: &mut Scalar, ids: &[usize]) {
    scalar.transform(&mut |part| match part {
        Scalar::Column { index, ty } => {
            if let Some(at) = ids.iter().position(|id| *id == *index) {
                *part = Scalar::Param { index: at, ty: *ty };
            }
        }
        Scalar::Subquery(sub) => {
            rules::for_each_scalar_mut(&mut sub.rel, &mut |inner| as_parameters(inner, ids))
        }
        _ => {}
    });
}

impl Binder<'_> {
    /// `None` if the role may use all rows.
    pub(super) fn policies<'t>(
        &self,
        table: &'t TableRef,
        role: Option<u32>,
    ) -> Result<Option<Policies<'t>>> {
        if !table.descriptor.secures_rows()
            || self.views.is_describing()
            || self.altered_table_id == Some(table.id)
        {
            return Ok(None);
        }
        match self.view.row_rights(table, role) {
            RowRights::All => Ok(None),
            RowRights::ByPolicies(oids) => {
                let applied =
                    table.descriptor.row_policies().iter().filter(|policy| oids.contains(&policy.oid));
                Ok(Some(Policies { table, role, applied: applied.collect() }))
            }
            RowRights::Refused => {
                let name = &table.descriptor.name;
                let what =
                    format!("query would be affected by row-level security policy for table \"{name}\"");
                let error = PlanError::from(DatumError::InsufficientPrivilege(what));
                Err(match table.descriptor.forces_row_security() {
                    true => error.with_hint("To disable the policy for the table's owner, use ALTER TABLE NO FORCE ROW LEVEL SECURITY."),
                    false => error,
                })
            }
        }
    }

    /// Leaves to a scan the rows that the query at hand may read.
    pub(super) fn restrict_read(&mut self, table: &TableRef, scan: &mut Rel) -> Result<()> {
        self.restrict_read_as(table, self.views.role(), scan)
    }

    /// As `restrict_read`, by the policies of a role. `None` is the current one.
    pub(super) fn restrict_read_as(
        &mut self,
        table: &TableRef,
        role: Option<u32>,
        scan: &mut Rel,
    ) -> Result<()> {
        let Some(policies) = self.policies(table, role)? else { return Ok(()) };
        self.restrict(&policies, &[Command::Select], scan)
    }

    /// Leaves to a scan with a locking clause the rows that the role may update.
    pub(super) fn restrict_locked(
        &mut self,
        table: &TableRef,
        role: Option<u32>,
        scan: &mut Rel,
    ) -> Result<()> {
        let Some(policies) = self.policies(table, role)? else { return Ok(()) };

        // The scan lies behind the barrier of `restrict_read` already.
        let condition = self.using(&policies, &[Command::Update], scan)?;
        *scan = filter(std::mem::replace(scan, Rel::one_row()), condition);
        Ok(())
    }

    /// Leaves to UPDATE or DELETE the rows that it may change. Call it when all of the statement's text is bound.
    pub(super) fn restrict_target(
        &mut self,
        target: &WriteTarget,
        command: Command,
        source: &mut Rel,
    ) -> Result<()> {
        let Some(policies) = self.policies(&target.table, target.role())? else { return Ok(()) };
        let reads = self.reads.has_read_target || target.has_condition();
        let commands = if reads { vec![command, Command::Select] } else { vec![command] };
        self.restrict(&policies, &commands, target_of(source))
    }

    fn restrict(&mut self, policies: &Policies<'_>, commands: &[Command], scan: &mut Rel) -> Result<()> {
        let condition = self.using(policies, commands, scan)?;
        *scan = barrier(filter(std::mem::replace(scan, Rel::one_row()), condition));
        self.has_policies = true;
        Ok(())
    }

    /// The condition that the USING clauses for these commands put on the rows of a scan.
    fn using(&mut self, policies: &Policies<'_>, commands: &[Command], scan: &Rel) -> Result<Scalar> {
        let (table, mut columns) = (&policies.table.descriptor, named_columns(policies.table, scan));
        self.expand_virtual((&table.name, &table.columns), &mut columns)?;
        let is_locking = matches!(&scan.kind, RelKind::Scan(scan) if scan.lock.is_some());
        let mut choices: Vec<Choice<'_>> = Vec::new();
        for choice in commands.iter().flat_map(|command| policies.choices(*command, Clause::Using)) {
            if !choices.contains(&choice) {
                choices.push(choice);
            }
        }

        let mut conditions = Vec::new();
        for choice in &choices {
            for condition in self.choice(policies, choice, &columns)?.conjuncts() {
                // As a join, IN would leave hidden rows to the scan, which locks them. Under IS TRUE it becomes a slot.
                conditions.push(match is_locking && condition.has_subquery() && !needs_query(&condition) {
                    true => Scalar::IsBool { arg: Box::new(condition), value: Some(true), negated: false },
                    false => condition,
                });
            }
        }
        Ok(Scalar::conjunction(conditions).unwrap_or(Scalar::bool(true)))
    }

    fn choice(
        &mut self,
        policies: &Policies<'_>,
        choice: &Choice<'_>,
        columns: &[ScopeColumn],
    ) -> Result<Scalar> {
        let mut bound = Vec::new();
        for (policy, expression) in choice {
            bound.push(self.row_policy(policies.table, policy.oid, expression, policies.role, columns)?);
        }
        Ok(if bound.len() > 1 { Scalar::Or(bound) } else { bound.pop().unwrap_or(Scalar::bool(false)) })
    }

    /// The checks of a write over a row laid out as `columns`. Call it when all of the statement's text is bound.
    pub(super) fn row_checks(
        &mut self,
        table: &TableRef,
        role: Option<u32>,
        writing: Writing,
        columns: &[ColumnDescriptor],
    ) -> Result<Vec<RowCheck>> {
        let Some(policies) = self.policies(table, role)? else { return Ok(Vec::new()) };
        let reads = self.reads.has_read_target || writing.is_merged();

        let (mut checks, mut met) = (Vec::new(), Vec::new());
        for &(row, command, clause) in
            writing.checks().iter().filter(|check| reads || check.1 != Command::Select)
        {
            for choice in policies.choices(command, clause) {
                let key = (row, choice);
                if !met.contains(&key) {
                    let violation = writing.violation(row, &key.1, &table.descriptor.name);
                    checks.push(RowCheck {
                        row,
                        test: self.row_test(&policies, &key.1, columns)?,
                        violation,
                    });
                    met.push(key);
                }
            }
        }
        Ok(checks)
    }

    fn row_test(
        &mut self,
        policies: &Policies<'_>,
        choice: &Choice<'_>,
        columns: &[ColumnDescriptor],
    ) -> Result<RowTest> {
        let (scope, ids) = self.row_scope(policies.table, "", columns)?;
        let ctes = self.ctes.len();
        let mut condition = self.choice(policies, choice, &scope.columns)?;
        if self.ctes.len() == ctes && !needs_query(&condition) {
            number_scalar(&mut condition, &ids)?;
            return Ok(RowTest::Condition(condition));
        }

        // The rights and versions that the condition needs stay noted in this statement.
        let has_ctes = self.ctes.drain(ctes..).count() > 0;
        let used = rules::used_by(&condition);
        let inputs = (0..ids.len()).filter(|at| has_ctes || used.contains(&ids[*at])).collect();

        let types: Vec<SqlType> = columns.iter().map(ColumnDescriptor::sql_type).collect();
        let mut own = Binder {
            markers: self.markers,
            ..Binder::new(self.view, types.iter().copied().map(Some).collect())
        };
        let (scope, ids) = own.row_scope(policies.table, "", columns)?;
        let mut condition = own.choice(policies, choice, &scope.columns)?;
        as_parameters(&mut condition, &ids);
        for rel in own.ctes.iter_mut().filter_map(|cte| cte.rel.as_mut()) {
            rules::for_each_scalar_mut(rel, &mut |scalar| as_parameters(scalar, &ids));
        }

        let result =
            Column { id: own.fresh(), name: "passes".into(), ty: TypeId::BOOL.plain(), source: None };
        let query = Rel::one_row().project(Vec::new(), vec![(result, condition)]);
        let mut plan = rules::finish(own, PlanKind::Query(Box::new(query)), types, None)?;
        plan.number_operators();
        Ok(RowTest::Query { plan: Arc::new(plan), inputs })
    }
}
