//! The options of CREATE PUBLICATION ... WITH and ALTER PUBLICATION ... SET.

use catalog::DatabaseDescriptor;
use catalog::publication::Publication;
use catalog::trigger::Operation;
use planner::parse::ddl::publication::Options;
use tables::error::{SqlError, SqlResult, SqlState};

fn malformed(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, text)
}

pub fn apply(
    publication: &mut Publication,
    options: &Options,
    database: &DatabaseDescriptor,
) -> SqlResult<()> {
    for (position, (name, value)) in options.iter().enumerate() {
        if options[..position].iter().any(|(earlier, _)| earlier == name) {
            return Err(malformed("conflicting or redundant options"));
        }

        let text = || value.as_deref().ok_or_else(|| malformed(format!("{name} requires a parameter")));
        let flag = || match value.as_deref().map(str::to_ascii_lowercase).as_deref() {
            None | Some("true" | "on" | "1") => Ok(true),
            Some("false" | "off" | "0") => Ok(false),
            Some(_) => Err(malformed(format!("{name} requires a Boolean value"))),
        };
        match name.as_str() {
            "publish" => publication.operations = operations(text()?)?,
            "publish_via_partition_root" => publication.is_via_root = flag()?,
            "publish_generated_columns" if text()?.eq_ignore_ascii_case("none") => {}
            "publish_generated_columns" => {
                return Err(SqlError::unsupported("generated columns cannot be published")
                    .with_hint("Define them as generated columns at the subscriber too."));
            }
            "publish_hidden_columns" => publication.has_hidden_columns = flag()?,
            "region" => publication.region = region(text()?, database)?,
            "may_export" => publication.may_export = flag()?,
            _ => {
                return Err(malformed(format!("unrecognized publication parameter: \"{name}\"")).with_hint(
                    "The parameters are publish, publish_via_partition_root, publish_hidden_columns, region and may_export.",
                ));
            }
        }
    }

    // Each partition has its own locality, so no row filter on the root could select a region for the initial copy.
    if publication.is_via_root && !publication.region.is_empty() {
        return Err(SqlError::unsupported(
            "a publication of one region cannot use publish_via_partition_root",
        )
        .with_hint("Publish the partitions under their own names."));
    }
    Ok(())
}

fn operations(list: &str) -> SqlResult<u32> {
    if list.trim().is_empty() {
        return Ok(0);
    }
    list.split(',').try_fold(0, |all, word| {
        let operation = match word.trim().trim_matches('"').to_ascii_lowercase().as_str() {
            "insert" => Operation::Insert,
            "update" => Operation::Update,
            "delete" => Operation::Delete,
            "truncate" => Operation::Truncate,
            other => {
                return Err(malformed(format!(
                    "unrecognized value for publication option \"publish\": \"{other}\""
                )));
            }
        };
        Ok(all | operation as u32)
    })
}

/// The empty name stands for all regions.
fn region(name: &str, database: &DatabaseDescriptor) -> SqlResult<String> {
    let is_open = database.region(name).is_some_and(|region| !region.closed);
    if name.is_empty() || is_open || database.super_region_named(name).is_some() {
        return Ok(name.to_owned());
    }
    let text = format!("database \"{}\" has no open region \"{name}\"", database.name);
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text)
        .with_hint("SHOW REGIONS and SHOW SUPER REGIONS list the names that are valid here."))
}
