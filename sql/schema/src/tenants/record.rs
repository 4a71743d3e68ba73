//! What is stored of an isolated tenant. It holds a value of rows, so it lies in their domicile.

use crate::cuts::cuts_at;
use catalog::reserved::{tenant_key, tenants_span};
use catalog::row::IndexCodec;
use datum::{Datum, EvalContext, TypeId, text_format};
use kv::wishes::TenantWish;
use kv::{Bytes, DomicileId, Key};
use prost::Message;
use std::collections::BTreeMap;
use tables::{SqlError, SqlResult, SqlState};
use txn::{Db, ScanOptions, Transaction, TxnError};

#[derive(Clone, PartialEq, Message)]
pub struct Tenant {
    #[prost(message, required, tag = "1")]
    pub wish: TenantWish,
    #[prost(message, required, tag = "2")]
    pub value: TenantValue,
    /// The ids of the tables that it was last isolated in, each with that of its shared column. Any of them leads to the group.
    #[prost(btree_map = "uint32, uint32", tag = "3")]
    pub columns: BTreeMap<u32, u32>,
}

/// By their numbers.
pub type Tenants = BTreeMap<u64, Tenant>;

#[derive(Clone, PartialEq, Message)]
pub struct TenantValue {
    /// As the first column of a key with this type and direction.
    #[prost(bytes = "bytes", tag = "1")]
    encoded: Bytes,
    #[prost(uint32, tag = "2")]
    type_oid: u32,
    #[prost(bool, tag = "3")]
    is_descending: bool,
    /// For a column that has got another type since.
    #[prost(string, tag = "4")]
    pub(super) text: String,
}

impl TenantValue {
    /// `codec` is of a primary index whose first column is shared.
    ///
    /// # Errors
    /// The value is not one of that column's type.
    pub fn new(codec: &IndexCodec, given: &(Datum, TypeId), ctx: &EvalContext) -> SqlResult<TenantValue> {
        let cut = cuts_at(codec, std::slice::from_ref(given), ctx)?.pop();
        let (cut, column) = cut.zip(codec.key_columns.first()).ok_or_else(|| {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "no part of the table can hold this tenant")
        })?;
        Ok(TenantValue {
            encoded: cut.key.slice(codec.columns_at()..),
            type_oid: column.ty.0,
            is_descending: column.descending,
            text: text_format::output(&given.0, given.1, ctx),
        })
    }

    /// What its keys begin with in the part of an index that has this prefix. `None`: the column's type has no such value.
    pub(super) fn start_in(&self, codec: &IndexCodec, prefix: &[u8]) -> Option<Key> {
        let column = codec.key_columns.first()?;
        if (column.ty.0, column.descending) != (self.type_oid, self.is_descending) {
            let cuts =
                cuts_at(codec, &[(Datum::text(&self.text), TypeId::TEXT)], &EvalContext::default()).ok()?;
            return cuts.into_iter().map(|cut| cut.key).find(|key| key.starts_with(prefix));
        }

        let mut key = [prefix, &self.encoded[..]].concat();
        if let Some(bucketing) = codec.bucketing() {
            bucketing.insert(&mut key, 0).ok()?;
        }
        Some(key.into())
    }
}

pub async fn read(txn: &Transaction, domicile: DomicileId) -> SqlResult<Tenants> {
    let (mut tenants, mut unread) = (Tenants::new(), Some(tenants_span(domicile)));
    while let Some(span) = unread {
        let page = txn.scan(span, ScanOptions::default()).await?;
        for row in page.rows {
            let tenant = Tenant::decode(row.value)
                .map_err(|_| SqlError::internal("the record of a tenant is corrupt"))?;
            tenants.insert(tenant.wish.number, tenant);
        }
        unread = page.resume;
    }
    Ok(tenants)
}

/// Stores what differs, in one transaction.
pub async fn write(db: &Db, domicile: DomicileId, before: &Tenants, after: &Tenants) -> Result<(), TxnError> {
    if before == after {
        return Ok(());
    }
    let written = db.run(Default::default(), |txn| async move {
        for number in before.keys() {
            if !after.contains_key(number) {
                txn.delete(tenant_key(domicile, *number)).await?;
            }
        }
        for (number, tenant) in after {
            if before.get(number) != Some(tenant) {
                txn.put(tenant_key(domicile, *number), tenant.encode_to_vec()).await?;
            }
        }
        Ok::<_, TxnError>(())
    });
    written.await
}
