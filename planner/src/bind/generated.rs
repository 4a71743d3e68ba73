//! Generated columns: which expressions they may have, what writes compute for stored ones, and what reads compute for virtual ones.
//!
//! A virtual column has its place in every row, but holds NULL there. Its entry in a scope carries its expression over the other
//! columns of that row, so it is computed only where a statement uses it, after filters and policies. Privileges go by the entry.

use super::Binder;
use super::scope::{Scope, ScopeColumn, ScopeTable};
use super::system_columns::SYSTEM_COLUMNS;
use super::whole_row::Presence;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, ExprKind};
use crate::parse::ddl::{ColumnDef, Generation};
use crate::parse::like::{Included, Like};
use crate::plan::{Column, Generated};
use crate::rules::{is_immutable, number_scalar};
use crate::scalar::Scalar;
use crate::view::{Relation, TableRef};
use catalog::not_null::virtual_check;
use catalog::routine_copies::{RoutineCopies, marked};
use catalog::trigger::{Moment, Operation};
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::functions::string_any::quote_ident;
use datum::{CastContext, SqlType};
use std::sync::Arc;

const PLACE: &str = "column generation expressions";

/// A column as expressions of the table's definition see it.
pub(super) struct NamedColumn {
    pub name: String,
    pub ty: SqlType,
    pub collation_id: u32,
    pub generated: bool,
    /// The table's whole row does not include it.
    pub hidden: bool,
}

impl From<&ColumnDescriptor> for NamedColumn {
    fn from(c: &ColumnDescriptor) -> NamedColumn {
        NamedColumn {
            name: c.name.clone(),
            ty: c.sql_type(),
            collation_id: c.collation_id,
            generated: c.generated_sql.is_some(),
            hidden: c.hidden || !c.is_public(),
        }
    }
}
impl From<&ColumnDef> for NamedColumn {
    fn from(c: &ColumnDef) -> NamedColumn {
        NamedColumn {
            name: c.name.clone(),
            ty: c.ty,
            collation_id: c.collate.id,
            generated: c.generated.is_some(),
            hidden: false,
        }
    }
}

/// The routines that a generated column calls.
#[derive(Clone, Copy)]
pub(super) struct CopiedCalls<'a> {
    copies: &'a RoutineCopies,
    /// They run in the time zone of the session that writes the row.
    follows_writer: bool,
}

impl Binder<'_> {
    /// The columns that a LIKE clause copies.
    pub(super) fn columns_like(&self, like: &Like) -> Vec<NamedColumn> {
        let copy = |c: &ColumnDescriptor| NamedColumn {
            generated: c.generated_sql.is_some() && like.includes(Included::Generated),
            ..c.into()
        };
        match self.view.relation(like.source.schema.as_deref(), &like.source.name) {
            Some(Relation::Table(table) | Relation::View(table)) => {
                table.descriptor.visible_columns().map(copy).collect()
            }
            Some(Relation::Virtual(table)) => {
                let named = |(name, ty): &(Arc<str>, SqlType)| NamedColumn {
                    name: name.to_string(),
                    ty: *ty,
                    collation_id: 0,
                    generated: false,
                    hidden: false,
                };
                table.columns.iter().map(named).collect()
            }
            // The schema change says what is wrong with a name that is no composite type either.
            Some(Relation::Sequence { .. }) | None => {
                let ty = self.view.type_named(like.source.schema.as_deref(), &like.source.name);
                let row = ty.filter(|ty| ty.is_composite()).and_then(|ty| self.composite(ty).ok());
                let fields = row.iter().flat_map(|row| row.names.iter().zip(row.types.iter()));
                fields
                    .map(|(name, ty)| NamedColumn {
                        name: name.to_string(),
                        ty: *ty,
                        collation_id: 0,
                        generated: false,
                        hidden: false,
                    })
                    .collect()
            }
        }
    }

    /// A scope in which a table's definition is bound, and the identities of its columns.
    pub(super) fn definition_scope(&mut self, table: &str, columns: &[NamedColumn]) -> (Scope, Vec<usize>) {
        let ids: Vec<usize> = columns.iter().map(|_| self.fresh()).collect();
        columns.iter().zip(&ids).for_each(|(c, id)| self.collations.declare(*id, c.collation_id));
        let shown = columns.iter().zip(&ids).map(|(c, id)| {
            let column = Column { id: *id, name: c.name.as_str().into(), ty: c.ty, source: None };
            ScopeColumn { column, hidden: c.hidden, expr: None }
        });
        let scope = ScopeTable {
            alias: table.into(),
            schema: None,
            presence: Presence::Always,
            oid: 0,
            columns: shown.collect(),
        };
        (Scope::of_table(scope), ids)
    }

    /// As `definition_scope`, of columns as they are stored.
    pub(super) fn scope_of_columns(&mut self, table: &str, columns: &[ColumnDescriptor]) -> Scope {
        let named: Vec<NamedColumn> = columns.iter().map(NamedColumn::from).collect();
        self.definition_scope(table, &named).0
    }

    /// Says what is wrong with the expression of a new column. `columns`: all of the table's, the new one too.
    pub(super) fn check_generation(
        &mut self,
        table: &str,
        columns: &[NamedColumn],
        def: &ColumnDef,
        Generation { expr, is_virtual, .. }: &Generation,
    ) -> Result<()> {
        if *is_virtual && !self.view.postgres_version().is_18() {
            let what = "a generated column must be STORED in a database of PostgreSQL 15".to_owned();
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what))
                .with_hint("Add STORED, or run ALTER DATABASE ... POSTGRES_VERSION 18.")
                .at(expr.location()));
        }

        let mut refused = None;
        expr.walk(&mut |e| refused = refused.take().or_else(|| refusal(table, columns, e)));
        if let Some(e) = refused {
            return Err(e);
        }
        let (scope, _) = self.definition_scope(table, columns);
        self.scopes.push(scope);
        self.lowering.allows_unresolved = true;
        let bound = self.stored_expr(expr, PLACE);
        self.lowering.allows_unresolved = false;
        self.scopes.pop();
        let mut bound = bound?;
        if self.is_region(def.ty) {
            bound = self.coerce(bound, def.ty, CastContext::Explicit, expr.location())?;
        }

        // Its literals become constants before it is stored.
        let mut value = self.fit_column(bound, def)?;
        value.transform(&mut |part| {
            if super::literals::is_open(part) {
                *part = Scalar::null(part.ty());
            }
        });
        if !is_immutable(&value) {
            let what = "generation expression is not immutable".to_string();
            return Err(self.with_reason(PlanErrorKind::InvalidObjectDefinition(what).into(), &value));
        }

        // Writers will call the table's copies, whatever their own rights are.
        self.check_calls()
    }

    /// Binds the stored generated columns of a row that is laid out as `columns`.
    pub(crate) fn generated(
        &mut self,
        table: &TableRef,
        columns: &[ColumnDescriptor],
    ) -> Result<Vec<Generated>> {
        let mut out = Vec::new();
        for (column, c) in columns.iter().enumerate().filter(|(_, c)| !c.is_virtual) {
            if c.id == catalog::row::XMIN_STAMP_ID {
                out.push(Generated { column, value: super::xmin::new_stamp() });
                continue;
            }

            let Some(sql) = &c.generated_sql else { continue };
            let copies = table.descriptor.routines.as_deref().filter(|_| marked(sql).next().is_some());
            // A column of regions may come to place the rows.
            let follows_writer = table.descriptor.follows_writer(c) && !self.is_region(c.sql_type());
            let calls = copies.map(|copies| CopiedCalls { copies, follows_writer });
            let value = self.generation((&table.descriptor.name, columns), sql, c.sql_type(), calls)?;
            out.push(Generated { column, value });
        }
        Ok(out)
    }

    /// Binds the expression of a generated column of type `ty`, over the positions of `columns`.
    pub(super) fn generation(
        &mut self,
        (table, columns): (&str, &[ColumnDescriptor]),
        sql: &str,
        ty: SqlType,
        calls: Option<CopiedCalls<'_>>,
    ) -> Result<Scalar> {
        // Columns on their way in are named, too: one statement may add a column and another that reads it.
        let named: Vec<NamedColumn> = columns.iter().map(NamedColumn::from).collect();
        let (scope, ids) = self.definition_scope(table, &named);
        let scopes = std::mem::replace(&mut self.scopes, vec![scope]);
        let bound = self.by_copies(calls.map(|calls| calls.copies), |binder| {
            if let Some(calls) = calls {
                (binder.lowering.refuses_clock, binder.lowering.follows_writer) =
                    (true, calls.follows_writer);
            }
            binder.stored_sql(sql, PLACE)
        });
        self.scopes = scopes;
        let bound = bound?;

        // The text calls the function of the user's cast, if there was one. A later cast must not change the values.
        let was_stored = std::mem::replace(&mut self.is_stored, true);
        let value = self.coerce(bound, ty, CastContext::Assignment, 0);
        self.is_stored = was_stored;
        let mut value = value?;
        number_scalar(&mut value, &ids)?;
        Ok(value)
    }

    /// The checks that stand for the NOT NULL constraints of virtual columns, each as its name and its text.
    pub(super) fn virtual_not_nulls(table: &TableDescriptor) -> impl Iterator<Item = (String, String)> {
        let columns =
            table.columns.iter().filter(|column| column.is_virtual && table.writers_refuse_null(column));
        columns.map(|column| (virtual_check(column), format!("{} IS NOT NULL", quote_ident(&column.name))))
    }
}

/// Why a part of an expression cannot stand in that of a generated column.
fn refusal(table: &str, columns: &[NamedColumn], e: &Expr) -> Option<PlanError> {
    let invalid = |what: String, detail: &str| {
        Some(PlanError::new(PlanErrorKind::InvalidObjectDefinition(what)).with_detail(detail).at(e.at))
    };
    let whole_row = || {
        let what = "cannot use whole-row variable in column generation expression".to_string();
        invalid(what, "This would cause the generated column to depend on its own value.")
    };
    match &e.kind {
        ExprKind::Column(parts) => {
            let name = parts.last()?;
            match columns.iter().find(|c| c.name == *name) {
                Some(c) if c.generated => invalid(
                    format!("cannot use generated column \"{name}\" in column generation expression"),
                    "A generated column cannot reference another generated column.",
                ),
                None if *name == *table => whole_row(),
                None if name == "tableoid" => {
                    let what = "tableoid is not supported in a column generation expression".to_owned();
                    Some(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(e.at))
                }
                None if SYSTEM_COLUMNS.contains(&name.as_str()) => {
                    let what = format!("cannot use system column \"{name}\" in column generation expression");
                    Some(PlanError::new(PlanErrorKind::InvalidColumnReference(what)).at(e.at))
                }
                _ => None,
            }
        }
        ExprKind::Star(_) => whole_row(),
        ExprKind::Exists(_)
        | ExprKind::ScalarQuery(_)
        | ExprKind::ArrayQuery(_)
        | ExprKind::QuantifiedQuery { .. } => {
            let what = "cannot use subquery in column generation expression".to_string();
            Some(PlanError::new(PlanErrorKind::FeatureNotSupported(what)).at(e.at))
        }
        _ => None,
    }
}

/// Leaves out what an UPDATE that assigns to `assigned` (positions in `columns`) cannot change. A trigger can change anything.
pub(super) fn retain_changed(
    generated: &mut Vec<Generated>,
    (table, columns): (&TableRef, &[ColumnDescriptor]),
    assigned: &[usize],
) {
    if table.descriptor.has_row_trigger(Moment::Before, Operation::Update) {
        return;
    }
    generated.retain(|g| {
        // A column on its way in may still be empty.
        assigned.contains(&g.column)
            || !columns[g.column].is_public()
            || columns[g.column].id == catalog::row::XMIN_STAMP_ID
            || g.value.any(&mut |s| matches!(s, Scalar::Column { index, .. } if assigned.contains(index)))
    });
}
