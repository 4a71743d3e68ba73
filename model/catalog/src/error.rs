//! Why a row or a descriptor could not be read or written.

/// Every variant that is not the client's to mend means corruption or a newer format.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CatalogError {
    #[error("row of table {table} is malformed: {why}")]
    MalformedRow { table: u32, why: String },
    #[error("descriptor {id} is malformed: {why}")]
    MalformedDescriptor { id: u32, why: String },
    #[error("descriptor {id} has format {found}, this build reads up to {known}")]
    NewerFormat { id: u32, found: u32, known: u32 },
    /// The client's to mend.
    #[error("index row of {bytes} bytes exceeds {limit} for index \"{index}\"")]
    ValueTooLong { index: String, bytes: usize, limit: usize },
    /// The client's to mend. A job records only the message, so that names the remedy.
    #[error(
        "row is too big for table \"{table}\": its large values have {bytes} bytes, and may have {limit}; split them over several rows"
    )]
    RowTooBig { table: String, bytes: usize, limit: usize },
    /// The client's to mend.
    #[error("region \"{region}\" is none of this table's: {known}")]
    UnknownRegion { region: String, known: String },
    /// The client's to mend, later.
    #[error("region \"{region}\" is being added or dropped and takes no rows")]
    ClosedRegion { region: String },
    /// An administrator's to mend.
    #[error("cannot use {feature} until the upgrade to version {needed} is finished")]
    UpgradeNotFinished { feature: &'static str, needed: String, cluster: String },
    #[error(transparent)]
    Decode(#[from] kv::DecodeError),
    #[error(transparent)]
    Datum(#[from] datum::DatumError),
}
