//! The definitions of tables and indexes, and the actions that alter a table.

use super::{LocalityClause, ObjectName, PolicyCall, SequenceOptions};
use crate::parse::ast::{Expr, Statement, TypeName};
use crate::parse::collation::Collate;
use crate::parse::distribute::Distribution;
use crate::parse::layout::{KeyLayout, TableLayout};
use crate::parse::like::Like;
use crate::parse::storage::{Parameters, StorageAction};
use catalog::foreign_key::{Action, Timing};
use catalog::index::Method;
use datum::SqlType;
use datum::operator_class::OperatorClass;

#[derive(Clone, Debug, PartialEq)]
pub struct CreateTable {
    pub name: ObjectName,
    pub if_not_exists: bool,
    pub is_unlogged: bool,
    pub columns: Vec<ColumnDef>,
    pub likes: Vec<Like>,
    /// The parents in INHERITS.
    pub inherits: Vec<ObjectName>,
    /// OF: the composite type. Until the binder has run, `columns` holds only the options of some attributes.
    pub of_type: Option<ObjectName>,
    /// Constraints of columns and of the table alike, in order of appearance.
    pub constraints: Vec<TableConstraint>,
    pub storage_parameters: Parameters,
    pub on_commit: OnCommit,
    pub locality: Option<LocalityClause>,
    /// The module that says in which region a row lives.
    pub residency: Option<PolicyCall>,
    /// SHARD BY: the module that says where in the table a row lies.
    pub shard_by: Option<PolicyCall>,
    pub layout: TableLayout,
    pub partitioning: crate::parse::partitions::PartitionClauses,
}

/// What a commit does to a temporary table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnCommit {
    PreserveRows,
    DeleteRows,
    Drop,
}

#[derive(Clone, Debug)]
pub struct CreateTableAs {
    pub name: ObjectName,
    pub if_not_exists: bool,
    pub is_unlogged: bool,
    /// Instead of the query's own, from the first.
    pub column_names: Vec<String>,
    pub storage_parameters: Parameters,
    pub on_commit: OnCommit,
    pub query: Box<Statement>,
    pub with_data: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct ColumnDef {
    pub name: String,
    pub ty: SqlType,
    /// Of a type that the parser does not know: the binder puts it into `ty`.
    pub type_name: Option<TypeName>,
    pub collate: Collate,
    pub not_null: bool,
    /// SQL text, checked against the type.
    pub default_sql: Option<String>,
    /// `smallserial`, `serial`, `bigserial`: the router makes the sequence and the default.
    pub serial: bool,
    pub identity: Option<Identity>,
    pub generated: Option<Generation>,
    /// NOT VISIBLE: `*` does not show it.
    pub hidden: bool,
    pub at: usize,
}

/// GENERATED ALWAYS AS (...).
#[derive(Clone, Debug, PartialEq)]
pub struct Generation {
    pub sql: String,
    /// The same, parsed.
    pub expr: Box<Expr>,
    /// The clause does not say STORED.
    pub is_virtual: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Identity {
    pub always: bool,
    pub options: SequenceOptions,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TableConstraint {
    PrimaryKey {
        name: Option<String>,
        columns: Vec<String>,
        layout: KeyLayout,
        include: Vec<String>,
        timing: Timing,
    },
    Unique {
        name: Option<String>,
        columns: Vec<String>,
        layout: KeyLayout,
        include: Vec<String>,
        nulls_not_distinct: bool,
        timing: Timing,
    },
    /// EXCLUDE. The index names no table.
    Exclude {
        index: Box<CreateIndex>,
        timing: Timing,
    },
    /// `using_index`: ALTER TABLE ... ADD CONSTRAINT ... USING INDEX.
    UsingIndex {
        name: Option<String>,
        primary: bool,
        index: String,
        timing: Timing,
    },
    Check {
        name: Option<String>,
        sql: String,
        /** The same, parsed. */
        expr: Box<Expr>,
        not_valid: bool,
        not_enforced: bool,
        not_inherited: bool,
        /** The columns that it names. */
        columns: Vec<String>,
    },
    ForeignKey(ForeignKeyDef),
    /// Written as a constraint of the table, or with a name or NO INHERIT. A plain one is only `ColumnDef::not_null`.
    NotNull(NotNullDef),
}

#[derive(Clone, Debug, PartialEq)]
pub struct NotNullDef {
    pub name: Option<String>,
    pub column: String,
    pub not_valid: bool,
    pub not_inherited: bool,
}

/// The attributes that ALTER CONSTRAINT changes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ConstraintChange {
    pub timing: Option<Timing>,
    pub is_enforced: Option<bool>,
    pub is_inherited: Option<bool>,
}

/// A foreign key as written; `catalog::ForeignKey` explains the fields.
#[derive(Clone, Debug, PartialEq)]
pub struct ForeignKeyDef {
    pub name: Option<String>,
    pub columns: Vec<String>,
    pub parent: ObjectName,
    /// Empty: the parent's primary key.
    pub parent_columns: Vec<String>,
    /// The last of `columns` says PERIOD.
    pub has_period: bool,
    /// The last of `parent_columns` does.
    pub parent_has_period: bool,
    pub match_full: bool,
    pub on_delete: Action,
    pub on_update: Action,
    pub delete_set_columns: Vec<String>,
    pub timing: Timing,
    pub not_valid: bool,
    pub not_enforced: bool,
}

/// What SET CONSTRAINTS says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConstraintMode {
    Immediate,
    Deferred,
}

#[derive(Clone, Debug, PartialEq)]
pub enum AlterTable {
    AddColumn {
        column: ColumnDef,
        if_not_exists: bool,
        constraints: Vec<TableConstraint>,
    },
    DropColumn {
        name: String,
        if_exists: bool,
        cascade: bool,
    },
    AlterColumnType {
        name: String,
        ty: SqlType,
        /// As in `ColumnDef`.
        type_name: Option<TypeName>,
        collate: Collate,
        using_sql: Option<String>,
    },
    SetDefault {
        column: String,
        sql: String,
    },
    DropDefault {
        column: String,
    },
    SetNotNull {
        column: String,
    },
    DropNotNull {
        column: String,
    },
    AddIdentity {
        column: String,
        identity: Identity,
    },
    /// SET GENERATED, RESTART, and SET with an option of the identity's sequence.
    AlterIdentity {
        column: String,
        always: Option<bool>,
        options: SequenceOptions,
    },
    DropIdentity {
        column: String,
        if_exists: bool,
    },
    /// The column keeps its values and is a plain one from then on.
    DropExpression {
        column: String,
        if_exists: bool,
    },
    SetExpression {
        column: String,
        generation: Generation,
    },
    AddConstraint(TableConstraint),
    DropConstraint {
        name: String,
        if_exists: bool,
        cascade: bool,
    },
    AlterConstraint {
        name: String,
        change: ConstraintChange,
    },
    ValidateConstraint {
        name: String,
    },
    RenameColumn {
        from: String,
        to: String,
    },
    RenameConstraint {
        from: String,
        to: String,
    },
    RenameTable {
        to: String,
    },
    SetSchema {
        to: String,
    },
    SetLocality(LocalityClause),
    RowSecurity(crate::parse::row_security::RowSecuritySwitch),
    Triggers(TriggerSwitch),
    /// What a function of Citus does.
    Distribute(Distribution),
    /// SET RESIDENCY; `monitor`: the policy is looked at and not followed.
    SetResidency {
        call: PolicyCall,
        monitor: bool,
    },
    /// DROP RESIDENCY; with a policy, only that one.
    DropResidency(Option<PolicyCall>),
    Owner {
        to: String,
    },
    Storage(StorageAction),
    Columnar(ColumnarReplicas),
    Inherit {
        parent: ObjectName,
    },
    NoInherit {
        parent: ObjectName,
    },
    /// SET CELL CLASS; `None`: DEFAULT.
    CellClass(Option<String>),
    /// SET COPIES; `None`: DEFAULT.
    Copies(Option<i64>),
}

/// SET COLUMNAR REPLICA.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ColumnarReplicas {
    pub count: i64,
    /// The statement has named a table of which this one is a partition.
    pub is_inherited: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct CreateIndex {
    pub name: Option<String>,
    pub table: ObjectName,
    pub if_not_exists: bool,
    pub unique: bool,
    pub concurrently: bool,
    pub method: Method,
    pub layout: KeyLayout,
    pub columns: Vec<IndexColumnDef>,
    pub include: Vec<String>,
    pub nulls_not_distinct: bool,
    pub predicate: Option<WrittenExpr>,
}

/// An expression that will be kept as text.
#[derive(Clone, Debug, PartialEq)]
pub struct WrittenExpr {
    pub sql: String,
    pub expr: Box<Expr>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum IndexKey {
    Column(String),
    Expression(WrittenExpr),
}

#[derive(Clone, Debug, PartialEq)]
pub struct IndexColumnDef {
    pub key: IndexKey,
    pub collate: Collate,
    pub operator_class: Option<&'static OperatorClass>,
    /// Of a key of EXCLUDE.
    pub operator: Option<crate::parse::ast::OperatorName>,
    pub descending: bool,
    pub nulls_first: bool,
}

/// What ENABLE or DISABLE TRIGGER does, and to which triggers.
#[derive(Clone, Debug, PartialEq)]
pub struct TriggerSwitch {
    pub enabled: catalog::trigger::Enabled,
    pub triggers: Triggers,
    /// The statement has named a table above this one, and so means only the copies of that table's triggers.
    pub is_inherited: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Triggers {
    /// Also those that keep foreign keys.
    All,
    User,
    Named(String),
}
