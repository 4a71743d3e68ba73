//! The password and the errors of a subscription.
//!
//! Both are stored beside its progress in the database's primary domicile, in a reserved table that neither SQL nor backups read.

use super::state::{State, Store};
use crate::client::Config;
use catalog::subscription::Subscription;
use catalog::{DatabaseDescriptor, Descriptor, DescriptorKind, reserved};
use kv::{Bytes, DomicileId, Key, Timestamp, encoding, key};
use prost::Message;
use tables::error::{SqlError, SqlResult, SqlState};
use txn::{Db, Transaction};

const PASSWORD_INDEX: u32 = 1;
const ERRORS_INDEX: u32 = 2;

#[derive(Clone, PartialEq, Message)]
pub struct Errors {
    /// Only this job may change the row.
    #[prost(uint64, tag = "1")]
    pub job_id: u64,
    /// The job's last error with its hint, until the worker makes progress again.
    #[prost(string, optional, tag = "2")]
    pub last: Option<String>,
    /// Whether the job has given up.
    #[prost(bool, tag = "3")]
    pub is_final: bool,
    #[prost(uint64, tag = "4")]
    pub while_applying: u64,
    #[prost(uint64, tag = "5")]
    pub while_copying: u64,
}

#[derive(Clone, Copy)]
pub struct Records {
    pub progress: Store,
}

impl Records {
    pub fn of(database: &DatabaseDescriptor, subscription: &Subscription) -> Records {
        Records { progress: Store { domicile: DomicileId(database.domicile_id), oid: subscription.oid } }
    }

    fn key(self, index: u32) -> Key {
        let mut out = key::index_prefix(self.progress.domicile, reserved::TABLE_SUBSCRIPTIONS, index);
        encoding::put_u32(&mut out, self.progress.oid);
        out.into()
    }

    /// Returns the subscription's connection parameters with the password.
    pub async fn config(self, txn: &Transaction, subscription: &Subscription) -> SqlResult<Config> {
        let config = parse_connection(&subscription.connection)?;
        Ok(match txn.get(self.key(PASSWORD_INDEX)).await? {
            Some(password) => config.with("password", &String::from_utf8_lossy(&password)),
            None => config,
        })
    }

    /// Replaces the password by that of `config`. The old one goes in any case, so that it is never sent to another host.
    pub async fn set_password(self, txn: &Transaction, config: &Config) -> SqlResult<()> {
        match config.get("password") {
            Some(password) => txn.put(self.key(PASSWORD_INDEX), password.to_owned()).await?,
            None => txn.delete(self.key(PASSWORD_INDEX)).await?,
        }
        Ok(())
    }

    async fn errors(self, txn: &Transaction) -> SqlResult<Errors> {
        decode(txn.get(self.key(ERRORS_INDEX)).await?.unwrap_or_default())
    }

    /// Lets only this job apply changes and record errors; 0: none.
    pub async fn assign(self, txn: &Transaction, job_id: u64) -> SqlResult<()> {
        self.progress.fence(txn, job_id).await?;
        let errors = Errors { job_id, last: None, is_final: false, ..self.errors(txn).await? };
        Ok(txn.put(self.key(ERRORS_INDEX), errors.encode_to_vec()).await?)
    }

    /// Returns false, and changes nothing, if the subscription has another job or is gone.
    pub async fn change_errors(
        self,
        db: &Db,
        job_id: u64,
        change: &(dyn Fn(&mut Errors) + Sync),
    ) -> SqlResult<bool> {
        db.transact(Default::default(), |txn| async move {
            let mut errors = self.errors(&txn).await?;
            if errors.job_id != job_id {
                return Ok(false);
            }
            change(&mut errors);
            txn.put(self.key(ERRORS_INDEX), errors.encode_to_vec()).await?;
            Ok(true)
        })
        .await
    }

    /// Reads the committed progress and errors, and returns the time of the read too.
    pub async fn read(self, db: &Db) -> SqlResult<(State, Errors, Timestamp)> {
        db.transact(Default::default(), |txn| async move {
            let errors = self.errors(&txn).await?;
            Ok((self.progress.read(&txn).await?, errors, txn.read_ts()))
        })
        .await
    }

    pub async fn remove(self, txn: &Transaction) -> SqlResult<()> {
        self.progress.remove(txn).await?;
        txn.delete(self.key(PASSWORD_INDEX)).await?;
        Ok(txn.delete(self.key(ERRORS_INDEX)).await?)
    }
}

pub fn parse_connection(text: &str) -> SqlResult<Config> {
    Config::parse(text).map_err(|error| SqlError::new(SqlState::SYNTAX_ERROR, error.to_string()))
}

pub fn decode<M: Message + Default>(bytes: Bytes) -> SqlResult<M> {
    M::decode(bytes)
        .map_err(|error| SqlError::internal(format!("a record of a subscription is malformed: {error}")))
}

/// Reads a subscription and its database as they are committed now.
pub async fn committed(
    db: &Db,
    database_id: u32,
    oid: u32,
) -> SqlResult<Option<(DatabaseDescriptor, Subscription)>> {
    let Some(bytes) = db.get(reserved::descriptor_key(database_id)).await? else { return Ok(None) };
    Ok(match Descriptor::decode_checked(database_id, &bytes)?.kind {
        Some(DescriptorKind::Database(database)) if !database.dropped => {
            let subscription = database.subscriptions.iter().find(|own| own.oid == oid).cloned();
            subscription.map(|own| (database, own))
        }
        _ => None,
    })
}
