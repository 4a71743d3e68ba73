//! Writes the erasure ledger (`catalog::erasure`) for the rows that a marked transaction deletes or updates.
//!
//! Entries are ordinary writes of that transaction, so they commit and roll back with its rows. A restore recognises a row by the
//! hash of its primary key alone. An update that changes the key could not be repeated safely, and is refused.

use super::rewrite::draft::is_same;
use super::table::TableCodec;
use crate::error::{SqlError, SqlResult, SqlState};
use catalog::erasure::{self, Entry, NewValue, SETTING};
use catalog::row::XMIN_STAMP_ID;
use catalog::{ClusterVersion, Feature, IndexColumn, TableDescriptor};
use datum::{Datum, EvalContext, TypeId, value_format};
use futures::future::BoxFuture;
use kv::{Bytes, DomicileId};
use parking_lot::Mutex;
use prost::Message;
use sha2::{Digest, Sha256};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use txn::Transaction;

const REQUEST_BYTES_MAX: usize = 200;
/// A file of the ledger holds whole entries, so their size is bounded.
const ENTRY_BYTES_MAX: usize = 1 << 20;
/// Half of SHA-256, which also rules out extending a hash without the secret.
const HASH_BYTES: usize = 16;

/// Records the rows of one statement, or of one action of a foreign key.
pub struct Recorder {
    request: Arc<str>,
    /// `None` in a remote task, whose gateway has passed the version gate.
    cluster_version: Option<ClusterVersion>,
    secret: OnceLock<Bytes>,
    /// The domiciles and tables for which the request has been noted.
    noted: Mutex<BTreeSet<(DomicileId, u32)>>,
}

impl Recorder {
    pub fn new(request: Arc<str>, ctx: &EvalContext) -> Recorder {
        let version = ctx.session.as_ref().and_then(|session| session.cluster_version());
        Recorder {
            request,
            cluster_version: version.map(|(major, minor)| ClusterVersion { major, minor }),
            secret: OnceLock::new(),
            noted: Mutex::default(),
        }
    }

    /// Returns `None` unless the session has marked its transaction.
    pub fn of(ctx: &EvalContext) -> Option<Recorder> {
        let request = ctx.session.as_ref()?.setting(SETTING).filter(|request| !request.is_empty())?;
        Some(Recorder::new(request.into(), ctx))
    }

    /// Records the deletion of a row, which is laid out as the descriptor.
    ///
    /// # Errors
    /// The upgrade to 0.10 is not finished, or the label is too long; others as the transaction's writes.
    pub fn deleted<'a>(
        &'a self,
        txn: &'a Transaction,
        codec: &'a TableCodec,
        row: &'a [Datum],
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(self.record(txn, codec, row, Vec::new()))
    }

    /// Records an update. The columns at the `assigned` positions count even if they do not change, because a backup may hold an
    /// earlier value of theirs.
    ///
    /// # Errors
    /// 0A000: the row gets another key. 54000: the new values are too large. Others as `deleted`.
    pub fn updated<'a>(
        &'a self,
        txn: &'a Transaction,
        codec: &'a TableCodec,
        (old, new): (&'a [Datum], &'a [Datum]),
        assigned: Vec<usize>,
    ) -> BoxFuture<'a, SqlResult<()>> {
        Box::pin(async move {
            let (table, primary) = (codec.descriptor(), codec.primary());
            if primary.encode_key(old)? != primary.encode_key(new)? {
                return Err(refuse_move(codec));
            }

            let mut values = Vec::new();
            for (at, column) in table.columns.iter().enumerate() {
                let is_ordinary = column.is_public()
                    && column.id != XMIN_STAMP_ID
                    && primary.row_key().all(|key| key != at);
                let is_written = assigned.contains(&at) || !is_same(&old[at], &new[at]);
                if is_ordinary && is_written && !value_format::is_reference(&new[at]) {
                    let mut stored = Vec::new();
                    value_format::encode(&mut stored, &new[at]);
                    values.push(NewValue {
                        column_id: column.id,
                        type_oid: column.type_oid,
                        stored: stored.into(),
                    });
                }
            }
            if values.is_empty() { Ok(()) } else { self.record(txn, codec, old, values).await }
        })
    }

    async fn record(
        &self,
        txn: &Transaction,
        codec: &TableCodec,
        row: &[Datum],
        values: Vec<NewValue>,
    ) -> SqlResult<()> {
        let (table_id, table) = (codec.table.id, codec.descriptor());
        let secret = self.secret(txn).await?;
        let key = codec.primary().encode_key(row)?;
        let domicile = kv::key::domicile_of(&key).map_err(SqlError::internal)?;

        let is_first = self.noted.lock().insert((domicile, table_id));
        if is_first {
            let label = Bytes::copy_from_slice(self.request.as_bytes());
            txn.put(erasure::request_key(domicile, txn.id(), &self.request), label).await?;
            txn.put(erasure::table_key(domicile, txn.id(), table_id), Bytes::new()).await?;
        }

        let (hash, sequence) = (row_hash(&secret, table_id, table, row), txn.write_sequence());
        let database_id = table.database_id;
        let entry = Entry { database_id, table_id, secret, hash, sequence, values, erased_at: None };
        let bytes = entry.encoded_len();
        if bytes > ENTRY_BYTES_MAX {
            let text =
                format!("an erasure writes {bytes} bytes into one row, and may write {ENTRY_BYTES_MAX}");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text).with_hint(
                "Set the column to NULL here, and write the large value in another transaction.",
            ));
        }
        Ok(txn.put(erasure::entry_key(domicile, txn.id(), sequence), entry.encode_to_vec()).await?)
    }

    /// Returns the cluster's secret, which its first erasure creates. If two transactions race, each entry still names its own.
    async fn secret(&self, txn: &Transaction) -> SqlResult<Bytes> {
        if let Some(secret) = self.secret.get() {
            return Ok(secret.clone());
        }
        if let Some(version) = self.cluster_version {
            version.require(Feature::Of0_10(SETTING))?;
        }
        if self.request.len() > REQUEST_BYTES_MAX {
            let text =
                format!("{SETTING} has {} bytes, and may have {REQUEST_BYTES_MAX}", self.request.len());
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text));
        }

        let reader = txn.with_own_writes();
        let secret = match reader.get(erasure::secret_key()).await? {
            Some(secret) => secret,
            None => {
                let secret = Bytes::copy_from_slice(&rand::random::<[u8; 32]>());
                txn.put(erasure::secret_key(), secret.clone()).await?;
                secret
            }
        };
        Ok(self.secret.get_or_init(|| secret).clone())
    }
}

/// 0A000 for a marked update that gives a row another primary key, region or partition.
pub fn refuse_move(codec: &TableCodec) -> SqlError {
    let table = &codec.descriptor().name;
    SqlError::unsupported(format!(
        "an erasure cannot change the primary key, region or partition of a row of \"{table}\""
    ))
    .with_hint("DELETE the row, and INSERT its replacement.")
}

/// Identifies a row across backups. The hash leaves the row's region out, since rows move. It changes with TRUNCATE, after which keys
/// are often used again.
pub fn row_hash(secret: &[u8], table_id: u32, table: &TableDescriptor, row: &[Datum]) -> Bytes {
    let primary = &table.primary;
    let is_region = |id: &u32| !primary.partitions.is_empty() && *id == primary.region_column_id;
    let ids = primary.columns.iter().map(IndexColumn::declared_column_id).filter(|id| !is_region(id));

    let mut plain = [table_id.to_be_bytes(), table.truncations.to_be_bytes()].concat();
    for at in ids.filter_map(|id| table.columns.iter().position(|column| column.id == id)) {
        plain.extend_from_slice(&table.columns[at].id.to_be_bytes());
        put_value(&mut plain, TypeId(table.columns[at].type_oid), &row[at]);
    }
    keyed_hash(secret, &plain)
}

/// Integers of all widths get one form, since a key may be widened.
fn put_value(out: &mut Vec<u8>, ty: TypeId, value: &Datum) {
    match value.as_i64() {
        Some(number) => datum::key::encode(out, TypeId::INT8, &Datum::Int8(number)),
        None => datum::key::encode(out, ty, value),
    }
}

/// The hash by which a value is compared across a border.
pub fn keyed_hash(secret: &[u8], plain: &[u8]) -> Bytes {
    let digest = Sha256::new().chain_update(secret).chain_update(plain).finalize();
    digest.iter().copied().take(HASH_BYTES).collect()
}
