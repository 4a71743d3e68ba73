//! The errors of slots. Clients match on some of these texts, which are therefore PostgreSQL's.

use router::session::config::parameter::{ALL_REGIONS, SNAPSHOT_REGION};
use tables::error::{SqlError, SqlResult, SqlState};

const NAME_BYTES_MAX: usize = 63;

pub fn check_name(name: &str) -> SqlResult<()> {
    let (code, fault) = if name.is_empty() {
        (SqlState::INVALID_NAME, "is too short")
    } else if name.len() > NAME_BYTES_MAX {
        (SqlState::NAME_TOO_LONG, "is too long")
    } else if !name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'_')) {
        (SqlState::INVALID_NAME, "contains invalid character")
    } else {
        return Ok(());
    };
    Err(about(name, code, fault)
        .with_hint(format!("Use 1 to {NAME_BYTES_MAX} lower-case letters, digits and underscores.")))
}

fn about(name: &str, code: SqlState, fact: &str) -> SqlError {
    SqlError::new(code, format!("replication slot \"{name}\" {fact}"))
}

pub fn missing(name: &str) -> SqlError {
    about(name, SqlState::UNDEFINED_OBJECT, "does not exist")
}

pub fn duplicate(name: &str) -> SqlError {
    about(name, SqlState::DUPLICATE_OBJECT, "already exists")
}

pub fn active(name: &str, pid: i32) -> SqlError {
    about(name, SqlState::OBJECT_IN_USE, &format!("is active for PID {pid}"))
        .with_hint("Stop its consumer first. If its router has died, try again in a few seconds.")
}

pub fn claim_lost(name: &str) -> SqlError {
    about(name, SqlState::OBJECT_IN_USE, "is no longer claimed by this session")
        .with_detail("The router could not renew its claim in time.")
        .with_hint("Connect again.")
}

pub fn logging_ended(name: &str) -> SqlError {
    about(name, SqlState::OBJECT_IN_USE, "could not be created")
        .with_detail(
            "The database has just stopped logging the changes of unpublished tables, which no slot needed.",
        )
        .with_hint("Create the slot again.")
}

pub fn other_database(name: &str) -> SqlError {
    about(name, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, "was not created in this database")
}

pub fn other_region(name: &str, region: &str) -> SqlError {
    about(name, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, &format!("belongs to region \"{region}\""))
        .with_hint("Connect to a router of that region, or of its super region.")
}

pub fn wider_than_snapshot(name: &str, region: &str) -> SqlError {
    let fact = format!("can stream only publications of region \"{region}\"");
    about(name, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, &fact)
        .with_detail("Its snapshot showed only the rows of that region.")
        .with_hint(format!(
            "Set {SNAPSHOT_REGION} for the consumer's role, to the publication's region or to '{ALL_REGIONS}'. \
             Then create the slot again, and repeat the initial copy."
        ))
}

pub fn lost(name: &str, reason: &str) -> SqlError {
    let text = format!("cannot read from logical replication slot \"{name}\"");
    SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)
        .with_detail(format!("The slot is lost, because {reason}."))
        .with_hint("Drop the slot, and start its consumer again from a new copy of the tables.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_only_lower_case_letters_digits_and_underscores() {
        let code = |name: &str| check_name(name).err().map(|error| error.code());
        assert_eq!([code("pg_1_sync"), code(&"a".repeat(63))], [None, None]);
        assert_eq!(code(&"a".repeat(64)), Some(SqlState::NAME_TOO_LONG));
        for name in ["", "A", "a-b", "a b", "ä", "a\""] {
            assert_eq!(code(name), Some(SqlState::INVALID_NAME), "{name}");
        }
    }
}
