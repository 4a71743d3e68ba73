//! The rules for the names and members of super regions. `region::alter` runs the statements.

use crate::options::Premises;
use catalog::DatabaseDescriptor;
use catalog::super_region::{SuperRegionAction, SuperRegionChange, quoted_list};
use tables::error::{SqlError, SqlResult, SqlState};

/// Checks a statement against the present super regions of its database.
///
/// # Errors
/// 42704, 42710, 42P12.
pub fn validate(database: &DatabaseDescriptor, change: &SuperRegionChange) -> SqlResult<()> {
    let name = &change.name;
    match (&change.action, database.super_region(name)) {
        (SuperRegionAction::Add { .. }, Some(_)) => {
            Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("super region \"{name}\" already exists")))
        }
        (SuperRegionAction::Add { regions, .. }, None) => check_members(database, name, regions),
        (_, None) => Err(undefined(database, name)),
        (SuperRegionAction::SetMembers { regions, .. }, Some(old)) => {
            check_members(database, name, regions)?;
            let mut leaving = old.regions.iter().filter(|region| !regions.contains(region));
            leaving.try_for_each(|region| check_leaving(database, name, region))
        }
        (SuperRegionAction::Survive(_) | SuperRegionAction::Drop { .. }, Some(_)) => Ok(()),
    }
}

fn undefined(database: &DatabaseDescriptor, name: &str) -> SqlError {
    let known: Vec<String> = database.super_regions.iter().map(|it| it.name.clone()).collect();
    let hint = if known.is_empty() {
        "The database has no super regions. ALTER DATABASE ... ADD SUPER REGION adds one.".to_owned()
    } else {
        format!("The database has these super regions: {}.", quoted_list(&known))
    };
    SqlError::new(SqlState::UNDEFINED_OBJECT, format!("super region \"{name}\" does not exist"))
        .with_hint(hint)
}

fn check_members(database: &DatabaseDescriptor, name: &str, members: &[String]) -> SqlResult<()> {
    let mut seen = std::collections::BTreeSet::new();
    for region in members {
        if !seen.insert(region) {
            let text = format!("region \"{region}\" is named twice");
            return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text));
        }
        if let Some(other) = database.super_region_of(region)
            && other.name != name
            && !other.is_lone_region()
        {
            let text = format!("region \"{region}\" is already a member of super region \"{}\"", other.name);
            return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
                .with_hint("Super regions do not overlap or nest. Remove the region from that one first."));
        }
    }
    Ok(())
}

fn check_leaving(database: &DatabaseDescriptor, name: &str, region: &str) -> SqlResult<()> {
    let refusal = format!("region \"{region}\" cannot leave super region \"{name}\"");
    if database.primary_region == region {
        let text = format!("{refusal}: it is the primary region, whose tables would leave with it");
        return Err(SqlError::new(SqlState::INVALID_DATABASE_DEFINITION, text)
            .with_hint("Choose another one first, with ALTER DATABASE ... SET PRIMARY REGION."));
    }
    if database.super_region(region).is_some() {
        let text = format!("{refusal}: it would become super region \"{region}\", which already exists");
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
    }
    Ok(())
}

/// A member must leave its super region before DROP REGION. A witness region or a lost region is exempt, because it has too few cells
/// to become a super region of its own.
///
/// # Errors
/// 2BP01.
pub fn check_dropped_region(
    database: &DatabaseDescriptor,
    premises: &Premises,
    region: &str,
) -> SqlResult<()> {
    let Some(super_region) = database.super_region_of(region) else { return Ok(()) };
    if super_region.regions.len() == 1 || premises.full_cells(region) < premises.voters as usize {
        return Ok(());
    }

    let text =
        format!("cannot drop region \"{region}\": it is a member of super region \"{}\"", super_region.name);
    Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text)
        .with_hint("Remove it first, with ALTER DATABASE ... ALTER SUPER REGION ... VALUES."))
}
