//! What a table asks of the ranges that hold it.

#[derive(Clone, PartialEq, prost::Message)]
pub struct TableWishes {
    /// Columnar copies of each range of its primary index.
    #[prost(uint32, tag = "1")]
    pub columnar_replicas: u32,
    /// Of the cells that should have the voters of all its indexes; empty: of those without a class.
    #[prost(string, tag = "2")]
    pub cell_class: String,
}
