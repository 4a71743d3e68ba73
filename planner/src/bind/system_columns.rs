//! PostgreSQL's system columns. `tableoid` means the same here, and so does `xmax` in RETURNING of an INSERT. `ctid` and `xmin` have
//! modules of their own. The others tell of transaction numbers that rows do not carry, and are refused.

use super::Binder;
use super::scope::{Scope, ScopeColumn, ScopeTable};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::parse::ast::{Expr, Insert};
use crate::parse::parse_expr;
use crate::parse::stored::column_names;
use crate::plan::Column;
use crate::scalar::Scalar;
use crate::view::TableRef;
use catalog::TableDescriptor;
use datum::{Datum, TypeId};

pub const SYSTEM_COLUMNS: [&str; 6] = ["tableoid", "ctid", "xmin", "xmax", "cmin", "cmax"];

/// The transaction's number in 31 bits, because clients cast it to `integer`. Those below 3 have other meanings.
const OWN_XID_SQL: &str = "greatest(pg_catalog.txid_current() % 2147483648, 3)::pg_catalog.text::pg_catalog.cstring::pg_catalog.xid";

/// Whether one of these names means a system column of the table.
pub fn are_among(table: &TableDescriptor, names: &[String]) -> bool {
    let is_own = |name: &String| table.columns.iter().any(|column| column.name == *name);
    names.iter().any(|name| SYSTEM_COLUMNS.contains(&name.as_str()) && !is_own(name))
}

fn add_hidden(scope: &mut Scope, id: usize, name: &str, value: Scalar) {
    let column = Column { id, name: name.into(), ty: value.ty(), source: None };
    let column = ScopeColumn { column, hidden: true, expr: Some(value) };
    scope.tables[0].columns.push(column.clone());
    scope.columns.push(column);
}

fn has_column(scope: &Scope, name: &str) -> bool {
    scope.columns.iter().any(|c| *c.column.name == *name)
}

impl Binder<'_> {
    /// The table or materialised view behind a name in scope.
    pub(super) fn stored_table(&self, table: &ScopeTable) -> Option<TableRef> {
        let is_stored = table.oid != 0 && table.columns.iter().any(|c| c.column.source.is_some());
        is_stored
            .then(|| self.view.table_by_id(table.oid))?
            .filter(|stored| !stored.descriptor.is_plain_view())
    }

    /// Refuses a name that is no column of the table, if PostgreSQL would find a system column.
    pub(super) fn refuse_system_column(&self, table: &ScopeTable, name: &str, at: usize) -> Result<()> {
        if !SYSTEM_COLUMNS.contains(&name)
            || &*table.alias == "excluded"
            || self.stored_table(table).is_none()
        {
            return Ok(());
        }
        let error = PlanError::not_supported(format!("system column \"{name}\"")).at(at);
        Err(match name {
            "xmax" => error.with_hint("Only RETURNING of an INSERT has it."),
            _ => error,
        })
    }

    /// Gives `tableoid` to the scope in which a new CHECK is tried, and refuses the other system columns.
    pub(super) fn admit_system_columns(&mut self, scope: &mut Scope, check: &Expr) -> Result<()> {
        for name in column_names(check) {
            if !SYSTEM_COLUMNS.contains(&name.as_str()) || has_column(scope, &name) {
                continue;
            }
            if name != "tableoid" {
                let what = format!("system column \"{name}\" reference in check constraint is invalid");
                return Err(PlanError::new(PlanErrorKind::InvalidColumnReference(what)).at(check.location()));
            }
            add_hidden(scope, self.fresh(), &name, Scalar::null(TypeId::OID.plain()));
        }
        Ok(())
    }

    /// Gives `xmax` to the scope of RETURNING, whose row has the identities `ids`. As in PostgreSQL it is 0 in a new row, and the
    /// number of the transaction in one that ON CONFLICT has locked and updated.
    pub(super) fn add_xmax(
        &mut self,
        insert: &Insert,
        scope: &mut Scope,
        ids: &mut Vec<usize>,
    ) -> Result<()> {
        let is_upsert = insert.on_conflict.as_ref().is_some_and(|conflict| conflict.update.is_some());
        let is_updated = is_upsert.then(|| self.fresh());
        ids.extend(is_updated);

        let is_named =
            insert.returning.iter().flat_map(|item| column_names(&item.expr)).any(|name| name == "xmax");
        if !is_named || scope.tables[0].oid == 0 || has_column(scope, "xmax") {
            return Ok(());
        }

        let mut value = Scalar::constant(Datum::Oid(0), TypeId::XID);
        if let Some(id) = is_updated {
            let own = self.plain_expr(&parse_expr(OWN_XID_SQL)?, "RETURNING")?;
            let whens = vec![(Scalar::column(id, TypeId::BOOL), own)];
            value = Scalar::Case { whens, otherwise: Box::new(value), ty: TypeId::XID.plain() };
        }
        add_hidden(scope, self.fresh(), "xmax", value);
        Ok(())
    }
}
