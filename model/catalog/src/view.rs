//! Views and materialised views: tables whose descriptor holds a query.
//!
//! The query is stored as it was written, together with what each of its names meant then. The binder looks these names up here and
//! not in the catalog, and sees each relation with the columns that it had. So no rename, new column or search path changes a view.
//!
//! A view has no index and no rows. A materialised view is a table without a primary key that only REFRESH writes.

use prost::Message;

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum ViewKind {
    Plain = 0,
    Materialized = 1,
}

/// Which conditions a row must meet that is written through a view.
#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration)]
#[repr(i32)]
pub enum CheckOption {
    None = 0,
    /// The view's own.
    Local = 1,
    /// Also those of all views below it.
    Cascaded = 2,
}

/// See the module.
#[derive(Clone, PartialEq, Message)]
pub struct ViewDefinition {
    /// A `regclass` literal in it holds an OID.
    #[prost(string, tag = "1")]
    pub sql: String,
    #[prost(message, repeated, tag = "2")]
    pub sources: Vec<Source>,
    #[prost(message, repeated, tag = "3")]
    pub types: Vec<NamedType>,
    #[prost(enumeration = "ViewKind", tag = "4")]
    pub kind: i32,
    #[prost(message, required, tag = "5")]
    pub options: ViewOptions,
    /// OID in pg_rewrite.
    #[prost(uint32, tag = "6")]
    pub rule_oid: u32,
    /// Of a materialised view: it holds the rows of its query, and may be read.
    #[prost(bool, tag = "7")]
    pub is_populated: bool,
    #[prost(message, repeated, tag = "8")]
    pub literals: Vec<Literal>,
    /// The extensions whose functions the query calls.
    #[prost(string, repeated, tag = "9")]
    pub extensions: Vec<String>,
    #[prost(message, repeated, tag = "430")]
    pub collations: Vec<NamedType>,
    /// Empty in a view that was defined before the upgrade to 0.8 was finished.
    #[prost(message, repeated, tag = "145")]
    pub row_shapes: Vec<RowShape>,
    /// The routines that the query calls. Overloads share a name.
    #[prost(message, repeated, tag = "540")]
    pub routines: Vec<NamedType>,
    /// Absent in a materialized view that was last filled before the upgrade to 0.10 was finished.
    #[prost(message, optional, boxed, tag = "1040")]
    pub filled_from: Option<Box<FillSources>>,
    /// The query compares arrays and rows as a statement does. One from before 0.11 keeps comparing some by their bytes.
    #[prost(bool, tag = "1103")]
    pub binds_strictly: bool,
}

/// The relations that were read while a materialized view was filled, also within functions. They are not dependencies, so a table
/// may have been dropped since.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct FillSources {
    #[prost(uint32, repeated, tag = "1")]
    pub table_ids: Vec<u32>,
    /// The system views that show values of rows, such as `pg_stats`.
    #[prost(string, repeated, tag = "2")]
    pub system_views: Vec<String>,
    /// They were read at this time or later.
    #[prost(message, optional, tag = "1880")]
    pub read_at: Option<kv::Timestamp>,
}

/// A composite type of which the query has a literal, with the numbers of the attributes that it had then.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct RowShape {
    #[prost(uint32, tag = "1")]
    pub type_oid: u32,
    #[prost(uint32, repeated, tag = "2")]
    pub numbers: Vec<u32>,
}

/// A date or time in the query whose meaning depends on settings or on the clock. Since 0.9 the query holds the value instead.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Literal {
    #[prost(uint32, tag = "1")]
    pub type_oid: u32,
    #[prost(string, tag = "2")]
    pub written: String,
    /// What it meant when the view was defined, in ISO style and UTC.
    #[prost(string, tag = "3")]
    pub meant: String,
}

/// An absent option is off, and is not shown in `pg_class.reloptions`.
#[derive(Clone, Copy, PartialEq, Eq, Message)]
pub struct ViewOptions {
    #[prost(bool, optional, tag = "1")]
    pub security_barrier: Option<bool>,
    #[prost(bool, optional, tag = "2")]
    pub security_invoker: Option<bool>,
    #[prost(enumeration = "CheckOption", tag = "3")]
    pub check_option: i32,
    /// The tags of the fields above as decimal digits, in the order in which they were last set. Only the catalog shows it.
    #[prost(uint32, tag = "110")]
    pub order: u32,
}

impl ViewOptions {
    /// Notes that the option with this tag has been set after the others.
    pub fn put_last(&mut self, tag: u32) {
        let others = self.ordered_tags().into_iter().filter(|other| *other != tag);
        self.order = others.chain([tag]).fold(0, |order, digit| order * 10 + digit);
    }

    /// The tags of all options, set or not.
    pub fn ordered_tags(&self) -> [u32; 3] {
        if self.order == 0 { [1, 2, 3] } else { [100, 10, 1].map(|place| self.order / place % 10) }
    }
}

/// A relation that the query names.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct Source {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    /// As written; empty if the name has none.
    #[prost(string, tag = "2")]
    pub qualifier: String,
    /// As written; empty if only a `regclass` literal names the relation, or the query opens values of its row type.
    #[prost(string, tag = "3")]
    pub name: String,
    /// The schema in which the name was found.
    #[prost(string, tag = "4")]
    pub schema: String,
    /// It is a computed table, which has no descriptor and is found by `schema` and `name`.
    #[prost(bool, tag = "5")]
    pub is_system: bool,
    #[prost(message, repeated, tag = "6")]
    pub columns: Vec<SourceColumn>,
    /// The query groups by the primary key and names other columns.
    #[prost(bool, tag = "7")]
    pub needs_primary_key: bool,
}

/// A column as it was when the view was defined.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct SourceColumn {
    /// 0 in a computed table or a sequence, whose columns are found by name.
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(string, tag = "2")]
    pub name: String,
    #[prost(bool, tag = "3")]
    pub hidden: bool,
    /// The query reads it, so it must stay and keep its type.
    #[prost(bool, tag = "4")]
    pub is_read: bool,
}

/// A type, a collation or a routine of the catalog that the query names.
#[derive(Clone, PartialEq, Eq, Message)]
pub struct NamedType {
    #[prost(uint32, tag = "1")]
    pub oid: u32,
    /// As in `Source`.
    #[prost(string, tag = "2")]
    pub qualifier: String,
    #[prost(string, tag = "3")]
    pub name: String,
}

impl ViewKind {
    /// What messages call it.
    pub fn name(self) -> &'static str {
        match self {
            ViewKind::Plain => "view",
            ViewKind::Materialized => "materialized view",
        }
    }
}

impl ViewDefinition {
    /// The tables, views and sequences without which the view cannot be. One may come several times.
    pub fn relation_ids(&self) -> impl Iterator<Item = u32> {
        self.sources.iter().filter(|source| !source.is_system).map(|source| source.id)
    }

    /// The enum types that the query names, itself or by their arrays.
    pub fn enum_ids(&self) -> impl Iterator<Item = u32> {
        self.types.iter().map(|ty| datum::TypeId(ty.oid)).map(|ty| ty.element().unwrap_or(ty).0)
    }

    pub fn routine_ids(&self) -> impl Iterator<Item = u32> {
        self.routines.iter().map(|routine| routine.oid)
    }

    pub fn reads_column(&self, relation_id: u32, column_id: u32) -> bool {
        let columns = self.sources.iter().filter(|s| s.id == relation_id).flat_map(|s| &s.columns);
        columns.filter(|column| column.is_read).any(|column| column.id == column_id)
    }

    pub fn needs_primary_key_of(&self, table_id: u32) -> bool {
        self.sources.iter().any(|source| source.id == table_id && source.needs_primary_key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_definition_keeps_its_stored_bytes() {
        let column = SourceColumn { id: 2, name: "a".into(), hidden: true, is_read: true };
        let source = Source {
            id: 7,
            qualifier: "q".into(),
            name: "t".into(),
            schema: "s".into(),
            is_system: true,
            columns: vec![column],
            needs_primary_key: true,
        };
        let definition = ViewDefinition {
            sql: "x".into(),
            collations: Vec::new(),
            row_shapes: Vec::new(),
            routines: Vec::new(),
            filled_from: None,
            binds_strictly: false,
            sources: vec![source],
            types: vec![NamedType { oid: 9, qualifier: "q".into(), name: "e".into() }],
            kind: ViewKind::Materialized as i32,
            options: ViewOptions {
                security_barrier: Some(true),
                security_invoker: Some(false),
                check_option: CheckOption::Cascaded as i32,
                order: 0,
            },
            rule_oid: 5,
            is_populated: true,
            literals: vec![Literal { type_oid: 3, written: "w".into(), meant: "m".into() }],
            extensions: vec!["p".into()],
        };

        let stored: &[u8] = b"\x0a\x01x\x12\x1a\x08\x07\x12\x01q\x1a\x01t\x22\x01s\x28\x01\
            \x32\x09\x08\x02\x12\x01a\x18\x01\x20\x01\x38\x01\x1a\x08\x08\x09\x12\x01q\x1a\x01e\
            \x20\x01\x2a\x06\x08\x01\x10\x00\x18\x02\x30\x05\x38\x01\x42\x08\x08\x03\x12\x01w\x1a\x01m\
            \x4a\x01p";
        assert_eq!(definition.encode_to_vec(), stored);
    }
}
