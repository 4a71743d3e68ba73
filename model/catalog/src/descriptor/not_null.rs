//! The options of a NOT NULL constraint. `catalog::not_null` explains when they are stored.

#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct NotNullOptions {
    /// Empty if the constraint has the default name.
    #[prost(string, tag = "1")]
    pub name: String,
    /// NO INHERIT.
    #[prost(bool, tag = "2")]
    pub not_inherited: bool,
    /// The constraint was added as NOT VALID, so writers enforce it even while the column's `not_null` is false. The mark stays
    /// when a validation sets `not_null`, because the validation's job may fail and reset that.
    #[prost(bool, tag = "3")]
    pub guards_new_rows: bool,
    #[prost(string, optional, tag = "4")]
    pub comment: Option<String>,
}
