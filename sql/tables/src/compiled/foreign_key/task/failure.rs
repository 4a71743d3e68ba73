//! The error of a task on its way back to the gateway.

use crate::error::{Retry, SqlError, SqlState};
use txn::Transaction;

/// Classes of SQLSTATE whose errors are about the transaction or the cluster, and never show a value.
const CLASSES_WITHOUT_VALUES: [&str; 4] = ["40", "53", "55", "57"];

#[derive(Clone, prost::Message)]
pub struct Failure {
    #[prost(string, tag = "1")]
    code: String,
    #[prost(string, tag = "2")]
    message: String,
    #[prost(string, optional, tag = "3")]
    detail: Option<String>,
    #[prost(string, optional, tag = "4")]
    hint: Option<String>,
    #[prost(uint32, tag = "5")]
    schema_id: u32,
    #[prost(string, optional, tag = "6")]
    table: Option<String>,
    #[prost(string, optional, tag = "7")]
    column: Option<String>,
    #[prost(string, optional, tag = "8")]
    constraint: Option<String>,
    /// Another attempt of the statement must read at or above this.
    #[prost(message, optional, tag = "9")]
    pub(super) restart_at: Option<kv::Timestamp>,
    #[prost(bool, tag = "10")]
    needs_new_catalog: bool,
}

impl Failure {
    pub fn of(error: SqlError) -> Failure {
        let error = *error.0;
        Failure {
            code: error.code.to_string(),
            message: error.message,
            detail: error.detail,
            hint: error.hint,
            schema_id: error.schema_id,
            table: error.table,
            column: error.column,
            constraint: error.constraint,
            restart_at: if let Retry::Restart(at) = error.retry { Some(at) } else { None },
            needs_new_catalog: error.retry == Retry::NewCatalog,
        }
    }

    /// Leaves out whatever may show a value of a row that lives in `region`.
    pub fn without_values(error: SqlError, region: &str) -> Failure {
        let is_value_free = error.is_value_free();
        let mut failure = Failure { detail: None, ..Failure::of(error) };
        let is_of_cluster = CLASSES_WITHOUT_VALUES.iter().any(|class| failure.code.starts_with(class));
        if is_value_free && is_of_cluster && !failure.needs_new_catalog {
            return failure;
        }

        // RAISE can put a value into any field.
        if !is_value_free {
            (failure.table, failure.column, failure.constraint) = (None, None, None);
        }
        // The message of a violated constraint holds only names.
        if failure.table.is_none() {
            failure.message = format!("a foreign key cannot be enforced on a row in region \"{region}\"");
        }
        failure.hint =
            Some(format!("The row's values stay in {region}. Run the statement through a router there."));
        failure
    }

    pub fn into_error(self, txn: &Transaction) -> SqlError {
        if let Some(retry_at) = self.restart_at {
            let reason = "it has met another transaction in another region".to_owned();
            let restart = kv::KvError::TxnRetry(kv::error::TxnRetry::new(retry_at, reason));
            return match txn.check() {
                Err(aborted @ txn::TxnError::Aborted { .. }) => aborted.into(),
                _ => txn::TxnError::from(restart).into(),
            };
        }

        let mut error =
            SqlError::new(SqlState::from_code(&self.code).unwrap_or(SqlState::INTERNAL_ERROR), self.message);
        let fields = &mut *error.0;
        (fields.detail, fields.hint, fields.schema_id) = (self.detail, self.hint, self.schema_id);
        (fields.table, fields.column, fields.constraint) = (self.table, self.column, self.constraint);
        if self.needs_new_catalog { error.with_retry(Retry::NewCatalog) } else { error }
    }
}
