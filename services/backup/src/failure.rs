//! The errors of backups. The row of a job keeps only code and message, so a remedy stands in the message.

use layers::ErrorKind;
use tables::error::{MessageSource, SqlError, SqlState};

/// Class 08 marks an error after which another attempt may succeed, also on its way from another router.
const BUCKET_AWAY: &str = "08006";

pub fn of_bucket(error: layers::Error) -> SqlError {
    let code = match (&error, error.kind()) {
        (layers::Error::WrongKey { .. }, _) | (_, ErrorKind::Corrupt) => SqlState::DATA_CORRUPTED,
        (_, ErrorKind::Transient) => SqlState::from_code(BUCKET_AWAY).expect("it has five digits"),
        (_, ErrorKind::Refused) => SqlState::IO_ERROR,
        (layers::Error::BadLocation { .. }, _) => SqlState::INVALID_PARAMETER_VALUE,
        (_, ErrorKind::Invalid) => SqlState::PROGRAM_LIMIT_EXCEEDED,
    };
    SqlError::new(code, error.to_string())
}

pub fn not_now(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
}

pub fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

pub fn no_database(name: &str) -> SqlError {
    SqlError::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
}

pub fn name_taken(name: &str, remedy: &str) -> SqlError {
    let text = format!("database \"{name}\" already exists, and a restore overwrites none; {remedy}");
    SqlError::new(SqlState::DUPLICATE_DATABASE, text)
}

pub fn malformed(what: &str, error: prost::DecodeError) -> SqlError {
    SqlError::internal(format!("{what} is malformed: {error}"))
}

/// Builds the message about a file that cannot be read. It names the newest moment up to `whole` whose roots can all be read, since
/// earlier files may need the same missing key.
pub async fn with_last_whole(
    error: &layers::Error,
    series: &layers::Series,
    timeline: &layers::Timeline,
    whole: Option<kv::Timestamp>,
) -> String {
    let Ok(whole) = series.newest_readable(timeline, whole.unwrap_or_default()).await else {
        return error.to_string();
    };
    match whole {
        Some(whole) => {
            format!("{error}; the last moment that does not need it is {}", crate::moment::text(whole))
        }
        None => format!("{error}; no earlier moment is whole without it"),
    }
}

/// What a module or an expression says about a row may name its values, and the row of a job lies in all regions.
pub fn without_values(work: &str, table_id: u32, error: SqlError) -> SqlError {
    let is_damage = error.0.source == MessageSource::Server && error.code().as_str().starts_with("XX");
    if error.is_transient() || error.is_collected() || is_damage {
        return error;
    }
    let text = format!("{work} of restored table {table_id} has failed with SQLSTATE {}", error.code());
    SqlError::new(error.code(), text).with_source(MessageSource::Redacted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_read_of_collected_versions_is_recognised_after_its_conversion() {
        let cause = kv::KvError::BelowCollection(Default::default());
        assert!(SqlError::from(txn::TxnError::BelowCollection { source: cause }).is_collected());
        assert!(!not_now("the restore has ended").is_collected());
    }

    #[test]
    fn a_failed_check_names_no_value() {
        let said = |code| without_values("the check", 7, SqlError::new(code, "SECRET")).0.message;
        assert!(!said(SqlState::INVALID_PARAMETER_VALUE).contains("SECRET"));
        assert_eq!(said(SqlState::SERIALIZATION_FAILURE), "SECRET");
    }
}
