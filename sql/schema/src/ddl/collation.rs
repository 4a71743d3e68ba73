//! Collations: CREATE, ALTER and DROP COLLATION, and the locale of a new database. The database's descriptor lists them.

use super::extension::{cascade_from_schema, edit_database, is_needed};
use super::views::{self, Going};
use crate::editor::Editor;
use catalog::collation::{CollationDescriptor, DEFAULT_CTYPE, Rules, actual_version};
use catalog::rights::Dependents;
use catalog::{DescriptorKind, Feature, TableDescriptor};
use datum::collation::predefined::is_ascii;
use datum::collation::{self, DEFAULT, locale, predefined};
use planner::CatalogView;
use planner::bind::collate::find_collation;
use planner::parse::collation::{
    AlterCollation, Collate, CollationSource, CollationStatement, LocaleOptions,
};
use planner::parse::ddl::ObjectName;
use std::sync::Arc;
use tables::error::{SqlError, SqlResult, SqlState};

/// Runs the statement, and gives its tag.
pub async fn run(edit: &mut Editor<'_>, statement: &CollationStatement) -> SqlResult<&'static str> {
    match statement {
        CollationStatement::Create { name, if_not_exists, source } => {
            let made = define(edit, name, source)?;
            match must_be_free(edit, &made) {
                Err(error) if *if_not_exists => edit.notice(format!("{}, skipping", error.0.message)),
                Err(error) => return Err(error),
                Ok(()) => {
                    let rules = Rules { oid: edit.new_id().await?, ..made.rules.clone() };
                    edit_database(edit, |database| {
                        database.collations.push(CollationDescriptor { rules, ..made })
                    })
                    .await?;
                }
            }
            Ok("CREATE COLLATION")
        }
        CollationStatement::RefreshDatabase(name) => {
            let missing = || {
                SqlError::new(SqlState::INVALID_CATALOG_NAME, format!("database \"{name}\" does not exist"))
            };
            let (id, old) =
                edit.snapshot().database(name).map(|(id, old)| (id, old.clone())).ok_or_else(missing)?;
            let mut new = (*old).clone();
            refresh_version(edit, new.locale.as_deref_mut().unwrap_or(&mut CollationDescriptor::default()));
            if new != *old {
                edit.put(id, DescriptorKind::Database(new)).await?;
            }
            Ok("ALTER DATABASE")
        }
        CollationStatement::Alter { name, action } => {
            alter(edit, name, action).await?;
            Ok(if matches!(action, AlterCollation::Comment(_)) { "COMMENT" } else { "ALTER COLLATION" })
        }
        CollationStatement::Drop { names, if_exists, cascade } => {
            for name in names {
                match find(edit, name) {
                    Ok(found) => drop_one(edit, &found, Dependents::of(*cascade)).await?,
                    Err(error) if *if_exists && error.is_undefined() => {
                        edit.notice(format!("collation \"{name}\" does not exist, skipping"));
                    }
                    Err(error) => return Err(error),
                }
            }
            Ok("DROP COLLATION")
        }
    }
}

/// What a descriptor keeps of a COLLATE clause. Release 0.5 accepts and forgets the orders by bytes, and so does a cluster in which
/// it may still run.
pub fn stored_id(edit: &Editor<'_>, clause: &Collate) -> u32 {
    let is_by_bytes = edit.catalog.collation(clause.id).is_some_and(|own| own.locale.is_empty());
    if is_by_bytes && !edit.snapshot().cluster_version.allows(Feature::Collations) { 0 } else { clause.id }
}

fn find(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<CollationDescriptor> {
    let oid = find_collation(&edit.catalog, name).map_err(super::draft::without_position)?;
    edit.catalog.collation_by_oid(oid).ok_or_else(|| SqlError::internal(format!("collation {oid} is gone")))
}

fn invalid(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, text)
}

fn schema_for(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    match edit.catalog.creation_schema(name)? {
        (id, schema) if schema.temporary.is_none() => Ok(id),
        _ => Err(SqlError::unsupported("a collation in a temporary schema is not supported")),
    }
}

fn define(edit: &Editor<'_>, name: &ObjectName, source: &CollationSource) -> SqlResult<CollationDescriptor> {
    let model = match source {
        CollationSource::Options(options) => of_options(options)?,
        CollationSource::From(other) => find(edit, other)?,
    };
    if model.rules.oid == DEFAULT {
        return Err(invalid("collation \"default\" cannot be copied"));
    }
    let (schema_id, owner) = (schema_for(edit, name)?, edit.session.role_id);
    Ok(CollationDescriptor { name: name.name.clone(), schema_id, owner, comment: None, ..model })
}

fn is_icu(options: &LocaleOptions, what: &str) -> SqlResult<bool> {
    match options.provider.as_deref() {
        Some(name) if name.eq_ignore_ascii_case("icu") => Ok(true),
        Some(name) if !name.eq_ignore_ascii_case("libc") => {
            Err(invalid(format!("unrecognized {what} provider: {name}")))
        }
        _ => Ok(false),
    }
}

fn of_options(options: &LocaleOptions) -> SqlResult<CollationDescriptor> {
    let is_nondeterministic = match options.deterministic.as_deref().map(str::to_ascii_lowercase).as_deref() {
        None | Some("true" | "on" | "1") => false,
        Some("false" | "off" | "0") => true,
        Some(_) => {
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, "deterministic requires a Boolean value"));
        }
    };
    let required = |own: &Option<String>, name: &str| {
        own.clone()
            .or_else(|| options.locale.clone())
            .ok_or_else(|| invalid(format!("parameter \"{name}\" must be specified")))
    };

    let mut made = CollationDescriptor::default();
    if is_icu(options, "collation")? {
        let name = required(&None, "locale")?;
        made.rules = Rules {
            oid: 0,
            locale: locale::of_icu(&name)?,
            is_icu: true,
            is_nondeterministic,
            is_ascii: false,
        };
        made.icu_locale = Some(name);
    } else {
        let (collate, ctype) =
            (required(&options.lc_collate, "lc_collate")?, required(&options.lc_ctype, "lc_ctype")?);
        if is_nondeterministic {
            return Err(SqlError::unsupported(
                "nondeterministic collations not supported with this provider",
            ));
        }
        let read = |name: &str| {
            let text = format!("could not create locale \"{name}\": no such locale for UTF-8");
            locale::of_libc(name).ok_or_else(|| SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text))
        };
        made.rules.locale = read(&ctype).and(read(&collate))?;
        made.rules.is_ascii = is_ascii(&ctype);
        (made.lc_collate, made.lc_ctype) = (Some(collate), Some(ctype));
    }
    made.version = options.version.clone().or_else(|| actual_version(&made.rules.locale));
    Ok(made)
}

/// The collation of a new database; `None`: it sorts by bytes, and has the default LC_CTYPE.
///
/// # Errors
/// For the client.
pub fn of_database(
    edit: &mut Editor<'_>,
    options: &LocaleOptions,
) -> SqlResult<Option<Box<CollationDescriptor>>> {
    let name = |own: &Option<String>, default: &str| {
        own.as_ref().or(options.locale.as_ref()).map_or(default, String::as_str).to_owned()
    };
    let (collate, ctype, is_icu) =
        (name(&options.lc_collate, "C"), name(&options.lc_ctype, DEFAULT_CTYPE), is_icu(options, "locale")?);
    let ctype = character_locale(edit, ctype)?;
    let collate = if collate.is_empty() { "C".to_owned() } else { collate };
    let of_system = locale::of_libc(&collate).ok_or_else(|| unknown_locale(&collate))?;

    let icu_locale = options.icu_locale.as_ref().or(options.locale.as_ref().filter(|_| is_icu));
    let locale = match icu_locale {
        Some(name) if is_icu => locale::of_icu(name)?,
        Some(_) => return Err(invalid("ICU locale cannot be specified unless locale provider is ICU")),
        None if is_icu => {
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, "ICU locale must be specified"));
        }
        None if collate == "C" && ctype == DEFAULT_CTYPE => return Ok(None),
        None => of_system,
    };
    edit.snapshot().cluster_version.require(Feature::Collations)?;
    Ok(Some(Box::new(CollationDescriptor {
        version: actual_version(&locale),
        rules: Rules {
            oid: DEFAULT,
            locale,
            is_icu,
            is_nondeterministic: false,
            is_ascii: !is_icu && is_ascii(&ctype),
        },
        lc_collate: Some(collate),
        lc_ctype: Some(ctype),
        icu_locale: icu_locale.cloned(),
        ..Default::default()
    })))
}

fn unknown_locale(name: &str) -> SqlError {
    SqlError::new(SqlState::WRONG_OBJECT_TYPE, format!("invalid locale name: \"{name}\""))
        .with_hint("Name one such as en_US.UTF-8.")
}

/// The name of a database's LC_CTYPE. Names that dumps bring from other systems, such as `UTF-8`, count as the default.
fn character_locale(edit: &mut Editor<'_>, name: String) -> SqlResult<String> {
    if locale::of_libc(&name).is_some() {
        return Ok(name);
    }
    if !name.is_empty() && !name.contains(['.', ' ', '-']) {
        return Err(unknown_locale(&name));
    }

    edit.warn(
        format!("locale \"{name}\" is unknown and counts as \"{DEFAULT_CTYPE}\""),
        "Name one such as en_US.UTF-8.",
    );
    Ok(DEFAULT_CTYPE.to_owned())
}

fn must_be_free(edit: &Editor<'_>, new: &CollationDescriptor) -> SqlResult<()> {
    if edit.catalog.collations().iter().all(|own| (own.schema_id, &own.name) != (new.schema_id, &new.name)) {
        return Ok(());
    }
    Err(SqlError::new(SqlState::DUPLICATE_OBJECT, format!("collation \"{}\" already exists", new.name)))
}

fn refresh_version(edit: &mut Editor<'_>, collation: &mut CollationDescriptor) {
    let old = std::mem::replace(&mut collation.version, actual_version(&collation.rules.locale));
    edit.notice(match (old, &collation.version) {
        (Some(from), Some(to)) if from != *to => format!("changing version from {from} to {to}"),
        _ => "version has not changed".to_owned(),
    });
}

async fn alter(edit: &mut Editor<'_>, name: &ObjectName, action: &AlterCollation) -> SqlResult<()> {
    let old = find(edit, name)?;
    let mut new = old.clone();
    match action {
        AlterCollation::Rename(to) => new.name.clone_from(to),
        AlterCollation::Owner(role) => new.owner = edit.role(role)?.0,
        AlterCollation::SetSchema(to) => {
            new.schema_id = schema_for(edit, &ObjectName { schema: Some(to.clone()), ..name.clone() })?
        }
        AlterCollation::Comment(text) => new.comment.clone_from(text),
        AlterCollation::RefreshVersion => refresh_version(edit, &mut new),
    }

    if matches!(action, AlterCollation::Rename(_)) || new.schema_id != old.schema_id {
        must_be_free(edit, &new).map_err(|mut error| {
            error.0.message += &format!(" in schema \"{}\"", edit.catalog.schema_of_collation(&new));
            error
        })?;
    }
    if new != old && predefined::by_oid(old.rules.oid).is_some() {
        return Err(SqlError::unsupported(format!(
            "changing the predefined collation \"{}\" is not supported",
            old.name
        )));
    }
    edit_database(edit, |database| {
        database.collations.iter_mut().filter(|own| **own == old).for_each(|own| *own = new.clone());
    })
    .await
}

/// Drops the collations for which `goes` holds, because their schema or owner does.
pub async fn drop_where(
    edit: &mut Editor<'_>,
    goes: impl Fn(&CollationDescriptor) -> bool,
    dependents: Dependents,
) -> SqlResult<()> {
    for collation in &edit.database()?.collations {
        if goes(collation) {
            drop_one(edit, collation, dependents).await?;
        }
    }
    Ok(())
}

/// Drops the collations of a schema that is about to go.
///
/// # Errors
/// 2BP01: it has one, and the statement does not say CASCADE.
pub async fn release_schema(
    edit: &mut Editor<'_>,
    id: u32,
    name: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    for own in edit.database()?.collations.iter().filter(|own| own.schema_id == id) {
        cascade_from_schema(edit, name, &format!("collation {}", own.name), dependents)?;
    }
    drop_where(edit, |own| own.schema_id == id, dependents).await
}

/// Drops the tables whose partition keys need a collation.
async fn release_partitioned(
    edit: &mut Editor<'_>,
    oid: u32,
    what: &str,
    dependents: Dependents,
) -> SqlResult<()> {
    let needs_it = |table: &TableDescriptor| {
        let mut expressions = table.partition_keys().iter().flat_map(|key| &key.expression);
        table.partition_keys().iter().any(|key| key.collation_id == oid)
            || expressions.any(|expression| collation::marked(&expression.sql).any(|marked| marked == oid))
            || table
                .columns
                .iter()
                .any(|column| column.collation_id == oid && table.is_partitioned_by(column.id))
    };
    let tables = edit.snapshot().tables(edit.session.database_id);
    let users: Vec<(u32, String)> =
        tables.filter(|(_, table)| needs_it(table)).map(|(id, table)| (id, table.name.clone())).collect();

    for (id, name) in users {
        if dependents == Dependents::Restrict {
            return Err(is_needed(what, format!("table {name} depends on {what}")));
        }
        // It may have gone with its parent.
        if edit.snapshot().loaded(id).is_some() {
            edit.notice(format!("drop cascades to table {name}"));
            edit.cascade_to(id);
            Box::pin(super::table::drop_by_ids(edit, &[id], dependents)).await?;
        }
    }
    Ok(())
}

async fn drop_one(
    edit: &mut Editor<'_>,
    collation: &CollationDescriptor,
    dependents: Dependents,
) -> SqlResult<()> {
    let oid = collation.rules.oid;
    let what = format!("collation {}", edit.catalog.shown_collation(oid).unwrap_or_default());
    if predefined::by_oid(oid).is_some() {
        let text = format!("cannot drop {what} because it is required by the database system");
        return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, text));
    }
    release_partitioned(edit, oid, &what, dependents).await?;
    views::release(edit, Going::Collation(oid), dependents).await?;
    super::types::release_collation(edit, oid, &what, dependents).await?;

    let all = edit.snapshot().tables_and_views(edit.session.database_id);
    let users: Vec<(u32, Arc<TableDescriptor>)> = all
        .filter(|(_, table)| table.view.is_none() && table.collation(oid).is_some())
        .map(|(id, table)| (id, table.clone()))
        .collect();
    let is_marked = |sql: &str| collation::marked(sql).any(|marked| marked == oid);
    for (id, table) in users {
        let uses = super::users::Uses {
            text: &is_marked,
            column: &|column| column.collation_id == oid,
            key: &|key| key.collation_id == oid,
        };
        let found = uses.in_table(&table);
        super::users::release(edit, id, found, &what, dependents).await?;
    }
    edit_database(edit, |database| database.collations.retain(|own| own.rules.oid != oid)).await
}
