//! Names in force: the tables of a FROM clause and their columns, inside those of enclosing queries.

use super::ctid::{CTID, columns_of_ctid};
use super::whole_row::Presence;
use super::{Binder, error};
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::Column;
use crate::scalar::Scalar;
use catalog::{ColumnDescriptor, TableDescriptor};
use datum::{Datum, TypeId};
use std::sync::Arc;

const XMIN: &str = "xmin";
/// The system columns that are computed from a row's other columns.
const COMPUTED_COLUMNS: [(&str, TypeId); 2] = [(CTID, TypeId::TID), (XMIN, TypeId::XID)];

/// The name of the system column that an expression computes, and the columns that it reads.
pub fn system_column(value: &Scalar) -> Option<(&'static str, &[Scalar])> {
    columns_of_ctid(value).map(|key| (CTID, key)).or_else(|| value.columns_of_xmin().map(|row| (XMIN, row)))
}

/// A column that may be named.
#[derive(Clone)]
pub struct ScopeColumn {
    pub column: Column,
    /// Not shown by `*`.
    pub hidden: bool,
    /// Of FULL JOIN USING: COALESCE of both sides; else the column itself.
    pub expr: Option<Scalar>,
}

impl ScopeColumn {
    pub fn scalar(&self) -> Scalar {
        self.expr.clone().unwrap_or_else(|| Scalar::column(self.column.id, self.column.ty))
    }
}

#[derive(Clone)]
pub struct ScopeTable {
    pub alias: Arc<str>,
    /// Schema of an unaliased table, for `schema.table.column`.
    pub schema: Option<Arc<str>>,
    /// OID in pg_class; 0: none.
    pub oid: u32,
    pub presence: Presence,
    pub columns: Vec<ScopeColumn>,
}

#[derive(Clone, Default)]
pub struct Scope {
    pub tables: Vec<ScopeTable>,
    /// What unqualified names see, in the order of `*`.
    pub columns: Vec<ScopeColumn>,
    /// Names are there but may not be used (a join's other side without LATERAL); for the error's hint.
    pub blocked: bool,
}

impl Scope {
    /// Whether the column of this identity belongs to the scope.
    pub fn holds(&self, id: usize) -> bool {
        let of_tables = self.tables.iter().flat_map(|t| &t.columns);
        self.columns.iter().chain(of_tables).any(|c| c.column.id == id)
    }

    pub fn merge(&mut self, other: Scope) {
        self.tables.extend(other.tables);
        self.columns.extend(other.columns);
    }
    pub fn of_table(table: ScopeTable) -> Scope {
        Scope { columns: table.columns.clone(), tables: vec![table], blocked: false }
    }
    /// # Errors
    /// `DuplicateAlias`.
    pub fn check_aliases(&self, other: &Scope, at: usize) -> Result<()> {
        for t in &other.tables {
            if !t.alias.is_empty()
                && self.tables.iter().any(|o| {
                    o.alias == t.alias && (o.schema == t.schema || o.schema.is_none() || t.schema.is_none())
                })
            {
                return error(PlanErrorKind::DuplicateAlias(t.alias.to_string()), at);
            }
        }
        Ok(())
    }
}

/// The hidden column of a REGIONAL BY ROW table that says where a row lives, and what CockroachDB calls it.
pub const REGION_COLUMN: &str = "meridian_region";
pub const REGION_COLUMN_ELSEWHERE: &str = "crdb_region";
/// The enum type of a database's regions, and what CockroachDB calls it.
pub const REGION_TYPE: &str = "meridian_internal_region";
pub const REGION_TYPE_ELSEWHERE: &str = "crdb_internal_region";

/// A column of a table by name; the region column answers to both of its names.
pub fn column_named<'t>(table: &'t TableDescriptor, name: &str) -> Option<&'t ColumnDescriptor> {
    let own = || table.column_by_name(REGION_COLUMN).filter(|_| name == REGION_COLUMN_ELSEWHERE);
    table.column_by_name(name).or_else(own)
}

impl Binder<'_> {
    /// Whether an expression names a column of the query at hand, as opposed to an enclosing one.
    pub(super) fn names_own_column(&self, e: &Scalar) -> bool {
        self.scopes.last().is_some_and(|scope| crate::rules::used_by(e).into_iter().any(|id| scope.holds(id)))
    }

    /// Whether a name means a column, and so no table.
    pub(super) fn names_column(&self, parts: &[String]) -> bool {
        let has = |columns: &[ScopeColumn], name: &str| columns.iter().any(|c| *c.column.name == *name);
        self.scopes.iter().filter(|scope| !scope.blocked).any(|scope| match parts {
            [name] => has(&scope.columns, name),
            [.., table, name] => scope.tables.iter().any(|t| *t.alias == **table && has(&t.columns, name)),
            [] => false,
        })
    }

    pub(super) fn column(&mut self, parts: &[String], at: usize) -> Result<Scalar> {
        if let Some(variable) = self.variable(parts, at) {
            return variable;
        }
        let found = self.column_as_named(parts, at);
        match (&found, parts.split_last()) {
            (Err(e), Some((name, table)))
                if name == REGION_COLUMN_ELSEWHERE
                    && matches!(e.0.kind, PlanErrorKind::UndefinedColumn(_)) =>
            {
                let own = [table, &[REGION_COLUMN.to_owned()]].concat();
                self.column_as_named(&own, at).or(found)
            }
            _ => found,
        }
    }
    fn column_as_named(&mut self, parts: &[String], at: usize) -> Result<Scalar> {
        let found = match parts {
            [name] => self.unqualified(name, at)?,
            [table, name] => self.qualified(None, table, name, at)?,
            [schema, table, name] => self.qualified(Some(schema), table, name, at)?,
            [database, schema, table, name]
                if self.views.is_inside() || *database == self.view.current_database() =>
            {
                self.qualified(Some(schema), table, name, at)?
            }
            _ => {
                let what = format!("cross-database references are not implemented: {}", parts.join("."));
                return error(PlanErrorKind::FeatureNotSupported(what), at);
            }
        };
        if system_column(&found).is_none() {
            self.views.note_read(&found);
        }
        Ok(found)
    }
    fn unqualified(&mut self, name: &str, at: usize) -> Result<Scalar> {
        if let Some((_, ty)) = COMPUTED_COLUMNS.iter().find(|(own, _)| *own == name)
            && let Some(owner) = self.owner_of_system_column(name, *ty, at)?
            && let Some(value) = self.computed_column(&owner, name, at)?
        {
            return Ok(value);
        }
        for scope in self.scopes.iter().rev().filter(|s| !s.blocked) {
            let mut hits = scope.columns.iter().filter(|c| *c.column.name == *name);
            if let Some(first) = hits.next() {
                if hits.next().is_some() {
                    return error(PlanErrorKind::AmbiguousColumn(name.into()), at);
                }
                let first = first.clone();
                self.note_named(&first);
                return Ok(first.scalar());
            }
        }
        for scope in self.scopes.iter().rev().filter(|s| !s.blocked) {
            // a whole row, by the table's name
            if let Some(t) = scope.tables.iter().find(|t| *t.alias == *name).cloned() {
                return Ok(self.whole_row(&t));
            }
            if name == "tableoid"
                && let [t] = scope.tables.as_slice()
                && t.oid != 0
            {
                return Ok(Scalar::constant(Datum::Oid(t.oid), TypeId::OID));
            }
        }
        let tables = self.scopes.iter().rev().filter(|s| !s.blocked).flat_map(|s| &s.tables);
        for t in tables.filter(|_| name != "tableoid") {
            self.refuse_system_column(t, name, at)?;
        }
        if name == "system_user" && self.view.postgres_version().is_18() {
            return self.scalar_call(name, Vec::new(), false, &[], at);
        }
        let mut e =
            PlanError::new(PlanErrorKind::UndefinedColumn(format!("column \"{name}\" does not exist")))
                .at(at);
        if let Some(near) = self.similar_column(name) {
            e = e.with_hint(format!("Perhaps you meant to reference the column \"{near}\"."));
        }
        Err(e)
    }
    /// The value of one of `COMPUTED_COLUMNS`, if the name is one and the table has it.
    fn computed_column(&mut self, table: &ScopeTable, name: &str, at: usize) -> Result<Option<Scalar>> {
        match name {
            CTID => self.ctid(table, at),
            XMIN => self.xmin(table, at),
            _ => Ok(None),
        }
    }
    fn qualified(&mut self, schema: Option<&str>, table: &str, name: &str, at: usize) -> Result<Scalar> {
        let t = self.scope_table(schema, table, at)?;
        let mut hits = t.columns.iter().filter(|c| *c.column.name == *name);
        if let Some(first) = hits.next() {
            if hits.next().is_some() {
                return error(PlanErrorKind::AmbiguousColumn(format!("{table}.{name}")), at);
            }
            let first = first.clone();
            self.note_named(&first);
            return Ok(first.scalar());
        }
        if name == "tableoid" && t.oid != 0 {
            let oid = Scalar::constant(Datum::Oid(t.oid), TypeId::OID);
            // pg_dump reads it of catalogs in outer joins, where a marker would only slow the query down.
            let witness = if matches!(t.presence, Presence::Unmarked) { None } else { self.witness(&t) };
            return Ok(match witness {
                Some(arg) => Scalar::Case {
                    whens: vec![(Scalar::IsNull { arg, negated: false }, Scalar::null(TypeId::OID))],
                    otherwise: Box::new(oid),
                    ty: TypeId::OID.plain(),
                },
                None => oid,
            });
        }
        if let Some(value) = self.computed_column(&t, name, at)? {
            return Ok(if matches!(t.presence, Presence::Never) { Scalar::null(value.ty()) } else { value });
        }
        // Kept text must not turn into a call when its column is dropped.
        let is_kept = self.is_stored || self.views.is_inside() || self.views.binds_definition();
        if !is_kept && let Some(call) = self.function_of_row(&t, name, at) {
            return call;
        }
        self.refuse_system_column(&t, name, at)?;
        let mut e =
            PlanError::new(PlanErrorKind::UndefinedColumn(format!("column {table}.{name} does not exist")))
                .at(at);
        if let Some(near) = similar_in(&t, name) {
            e = e.with_hint(format!("Perhaps you meant to reference the column \"{near}\"."));
        }
        Err(e)
    }
    pub(super) fn scope_table(&self, schema: Option<&str>, table: &str, at: usize) -> Result<ScopeTable> {
        for scope in self.scopes.iter().rev().filter(|s| !s.blocked) {
            let fits =
                |t: &&ScopeTable| *t.alias == *table && (schema.is_none() || t.schema.as_deref() == schema);
            let mut hits = scope.tables.iter().filter(fits);
            if let Some(first) = hits.next() {
                if hits.next().is_some() {
                    return error(PlanErrorKind::AmbiguousAlias(table.into()), at);
                }
                return Ok(first.clone());
            }
        }

        let blocked = self.scopes.iter().any(|s| s.blocked && s.tables.iter().any(|t| *t.alias == *table));
        let is_renamed = |t: &&ScopeTable| {
            *t.alias != *table && self.stored_table(t).is_some_and(|stored| stored.descriptor.name == table)
        };
        let hint = match self.scopes.iter().rev().flat_map(|s| &s.tables).find(is_renamed) {
            _ if blocked => format!(
                "There is an entry for table \"{table}\", but it cannot be referenced from this part of the query."
            ),
            Some(t) => format!("Perhaps you meant to reference the table alias \"{}\".", t.alias),
            None => {
                let what = format!("missing FROM-clause entry for table \"{table}\"");
                return error(PlanErrorKind::MissingFromEntry(what), at);
            }
        };
        let what = format!("invalid reference to FROM-clause entry for table \"{table}\"");
        Err(PlanError::new(PlanErrorKind::MissingFromEntry(what)).with_hint(hint).at(at))
    }
    fn similar_column(&self, name: &str) -> Option<String> {
        let scope = self.scopes.last()?;
        scope.tables.iter().find_map(|t| similar_in(t, name))
    }
}

/// A column of the table whose name is nearly this one, with the table's.
fn similar_in(t: &ScopeTable, name: &str) -> Option<String> {
    let c = t.columns.iter().find(|c| {
        let n = &*c.column.name;
        !c.hidden && n.len().abs_diff(name.len()) <= 1 && n.len() > 2 && close(n, name)
    })?;
    Some(format!("{}.{}", t.alias, c.column.name))
}

/// At most one byte apart.
fn close(a: &str, b: &str) -> bool {
    let (a, b) = (a.as_bytes(), b.as_bytes());
    let prefix = a.iter().zip(b).take_while(|(x, y)| x == y).count();
    let (ra, rb) = (&a[prefix..], &b[prefix..]);
    let suffix = ra.iter().rev().zip(rb.iter().rev()).take_while(|(x, y)| x == y).count();
    ra.len().max(rb.len()) - suffix <= 1
}
