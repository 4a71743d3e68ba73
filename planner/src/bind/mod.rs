//! The binder: statements as written to relational trees with every name and type resolved. One binder, ours, after
//! PostgreSQL's parse analysis. Columns carry identities unique in the statement; `rules` turns them into positions.

mod aggregate;
mod arbiter;
pub(crate) mod arrays;
mod assign;
mod call;
mod clock;
pub mod collate;
mod column_rights;
mod composites;
pub mod conversion;
mod copy;
mod copy_filter;
pub mod ctid;
mod cursor;
mod deparse;
mod direct_arguments;
mod dml;
pub mod domains;
mod expr;
pub mod extensions;
mod from;
mod generated;
mod group;
mod hypothetical;
pub mod index;
mod json;
mod reg_names;
pub mod locale;
pub mod lowering;
mod merge;
mod of_18;
mod parts;
pub mod partitions;
pub mod kept;
pub mod literals;
mod new_literals;
pub mod kept_rows;
mod query;
mod range_types;
mod records;
mod recursive;
mod residency;
pub mod resolve;
pub mod routines;
mod returning;
mod row_query;
mod row_security;
mod snapshot_region;
pub(crate) mod same;
mod sample;
mod scope;
mod search;
mod search_cycle;
mod select;
mod sets;
mod shown_default;
mod sql_json;
mod statement;
pub(crate) mod steps;
mod strings;
pub mod system_columns;
mod type_statements;
mod types;
pub mod variables;
pub mod views;
mod virtual_columns;
mod whole_row;
pub mod xmin;

pub use deparse::Style;
pub(crate) use expr::number;
pub use scope::{REGION_COLUMN, REGION_COLUMN_ELSEWHERE, REGION_TYPE, REGION_TYPE_ELSEWHERE, column_named};
pub use shown_default::shown_default;
pub use statement::{BindAs, bind, constant, execute_arguments};
pub(crate) use statement::{finished, unfinished};

use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{Access, AccessObject, Column};
use crate::scalar::Scalar;
use crate::view::CatalogView;
use datum::SqlType;
use scope::Scope;
use std::collections::HashMap;
use std::sync::Arc;

/// Most columns of a result, as in PostgreSQL.
pub const COLUMNS_MAX: usize = 1664;

/// The state of binding one statement.
pub struct Binder<'a> {
    pub(crate) view: &'a dyn CatalogView,
    /// Types of parameters; `None`: not yet known.
    pub(crate) parameters: Vec<Option<SqlType>>,
    /// Of a statement in the body of a routine.
    pub(crate) variables: Option<Arc<crate::variables::Variables>>,
    /// As `Statement::altered_table_id`.
    pub(crate) altered_table_id: Option<u32>,
    next_id: usize,
    /// Innermost last.
    scopes: Vec<Scope>,
    /// The number of queries that are being bound within one another.
    query_depth: usize,
    pub(crate) ctes: Vec<CteEntry>,
    /// Names of CTEs in force: (name, index in `ctes`), innermost last.
    cte_names: Vec<(String, usize)>,
    /// Columns of CTEs that `*` leaves out at the moment, by identity.
    unexpanded: Vec<usize>,
    /// The identities of the virtual columns whose scopes hold their expressions.
    virtual_ids: Vec<usize>,
    pub(crate) access: Vec<Access>,
    reads: column_rights::Reads,
    /// Row-security policies filter one of its tables.
    pub(crate) has_policies: bool,
    pub(crate) policy_inputs: crate::plan::PolicyInputs,
    pub(crate) versions: Vec<(u32, u64)>,
    /// What the SELECT at hand has met; innermost last.
    selects: Vec<aggregate::SelectState>,
    /// The next SELECT may leave literals and parameters without a type: its reader knows one (`give_types`).
    untyped: bool,
    /// The next SELECT is that of a cursor.
    is_cursor_next: bool,
    /// The statement is the query of a cursor.
    pub(crate) is_cursor: bool,
    pub(crate) cursor_keys: crate::cursor::CursorKeys,
    /// IS NULL does not make text of a parameter without a type.
    null_tests_untyped: bool,
    /// Names and types of the fields of columns that hold records, by the column's identity.
    record_fields: HashMap<usize, datum::record::RowType>,
    /// Direct arguments of ordered-set aggregates with their positions in the text, by the number of their placeholder.
    direct_arguments: HashMap<usize, (Scalar, usize)>,
    rules: domains::BoundRules,
    markers: whole_row::Markers,
    stamps: xmin::Stamps,
    pub(crate) names_xmin: bool,
    lowering: lowering::Lowering,
    views: views::Views,
    collations: collate::Collations,
    pub(crate) declared: steps::Declared,
    /// The expression at hand belongs to a table's definition, so its literals mean the same in every session.
    is_stored: bool,
    /// The result of `merge_action()`, while the RETURNING list of MERGE is bound for one action.
    merge_action: Option<&'static str>,
    /// Kept while a text is bound only to learn the types of its literals.
    literal_notes: Option<literals::Notes>,
    pub(crate) open_literals: Vec<crate::plan::OpenLiteral>,
    /// The open literals of inlined function bodies. They join `open_literals` unless constant folding removes the call.
    inlined_literals: Vec<crate::plan::OpenLiteral>,
    pub(crate) labels: Vec<crate::plan::OpenLiteral>,
    fixed_literals: Vec<crate::plan::FixedLiteral>,
    /// Kept while a template is bound.
    pub(crate) strings: Option<strings::Strings>,
}

/// A common table expression while it is bound.
pub struct CteEntry {
    pub name: Arc<str>,
    pub rel: Option<crate::plan::Rel>,
    pub columns: Vec<Column>,
    pub references: usize,
    pub materialized: Option<bool>,
    /// The rules have run over it.
    pub planned: bool,
    /// It stands for the working table of a recursion whose number is the entry's own.
    pub working: bool,
}

impl<'a> Binder<'a> {
    pub fn new(view: &'a dyn CatalogView, parameters: Vec<Option<SqlType>>) -> Binder<'a> {
        Binder {
            view,
            parameters,
            variables: None,
            altered_table_id: None,
            next_id: 1,
            scopes: vec![],
            query_depth: 0,
            ctes: vec![],
            cte_names: vec![],
            unexpanded: vec![],
            virtual_ids: vec![],
            access: vec![],
            reads: column_rights::Reads::default(),
            has_policies: false,
            policy_inputs: Default::default(),
            versions: vec![],
            selects: vec![],
            untyped: false,
            is_cursor_next: false,
            is_cursor: false,
            cursor_keys: Default::default(),
            null_tests_untyped: false,
            record_fields: HashMap::new(),
            direct_arguments: HashMap::new(),
            rules: domains::BoundRules::default(),
            markers: whole_row::Markers::Off,
            stamps: xmin::Stamps::default(),
            names_xmin: false,
            lowering: lowering::Lowering::default(),
            views: views::Views::default(),
            collations: collate::Collations::new(view),
            declared: steps::Declared::default(),
            is_stored: false,
            merge_action: None,
            literal_notes: None,
            open_literals: Vec::new(),
            inlined_literals: Vec::new(),
            labels: Vec::new(),
            fixed_literals: Vec::new(),
            strings: None,
        }
    }
    pub(crate) fn fresh(&mut self) -> usize {
        crate::budget::step();
        self.next_id += 1;
        self.next_id
    }
    pub(crate) fn need(&mut self, object: AccessObject, privileges: u32) {
        self.need_as(self.views.role(), object, privileges);
    }

    fn need_as(&mut self, role: Option<u32>, object: AccessObject, privileges: u32) -> &mut Access {
        let at = self
            .access
            .iter()
            .position(|a| a.object == object && a.role == role)
            .unwrap_or(self.access.len());
        if at == self.access.len() {
            self.access.push(Access { object, privileges, role, columns: Default::default() });
        }
        self.access[at].privileges |= privileges;
        &mut self.access[at]
    }

    /// Refuses a construct that earlier releases accepted, unless it stands in a stored definition, which must keep working.
    fn refuse_if_new(&self, kind: PlanErrorKind, at: usize) -> Result<()> {
        if self.views.is_inside() { Ok(()) } else { error(kind, at) }
    }

    pub(crate) fn uses(&mut self, id: u32, version: u64) {
        if !self.versions.contains(&(id, version)) {
            self.versions.push((id, version));
        }
    }
    /// An output column for an expression: a plain column keeps its identity where that stays unique.
    pub(crate) fn output_column(
        &mut self,
        expr: &Scalar,
        name: &str,
        taken: &[Column],
        known: &[Column],
    ) -> Column {
        if let Scalar::Column { index, ty } = expr
            && !taken.iter().any(|c| c.id == *index)
            // a column of an enclosing query gets an identity of its own here, or it would look produced
            && known.iter().any(|c| c.id == *index)
        {
            let source = known.iter().find(|c| c.id == *index).and_then(|c| c.source);
            self.note_column(*index, [expr]);
            return Column { id: *index, name: name.into(), ty: *ty, source };
        }
        let source = match expr {
            Scalar::Column { index, .. } => known.iter().find(|c| c.id == *index).and_then(|c| c.source),
            _ => None,
        };
        let id = self.fresh();
        self.note_column(id, [expr]);
        Column { id, name: name.into(), ty: expr.ty(), source }
    }
}

pub(crate) fn error<T>(kind: PlanErrorKind, at: usize) -> Result<T> {
    Err(PlanError::new(kind).at(at))
}
