//! A column of a result, as the client is told of it.

use datum::SqlType;

/// One column of a RowDescription.
#[derive(Clone, Debug, PartialEq)]
pub struct Field {
    pub name: String,
    /// Table and column it comes from; 0: none.
    pub table_oid: u32,
    pub column_id: u16,
    pub ty: SqlType,
    /// For the fields of a `record` variable; 0: that of its type.
    pub collation_id: u32,
}
