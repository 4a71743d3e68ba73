//! The configurations and dictionaries of text search. The database's descriptor lists them, and a table holds copies of those that
//! it may evaluate without a session.
//!
//! An index must find its old entries again, so what it names cannot change while it exists.

use super::users::search::{drop_one, edit_objects, partition_expressions};
use crate::editor::Editor;
use catalog::index::IndexExpression;
use catalog::rights::Dependents;
use catalog::search::{DictionaryOption, Mapping, SearchObject, needed_for};
use datum::TypeId;
use datum::extensions::unaccent;
use datum::search::{Definition, PARSER, Template, TokenType, kind_name};
use planner::CatalogView;
use planner::parse::ddl::ObjectName;
use planner::parse::ddl::search::{SearchAction, SearchOption, SearchStatement};
use planner::parse::literals::search_objects_of_key;
use tables::error::{SqlError, SqlResult, SqlState};

/// PostgreSQL's templates that read their words from files of the server.
const TEMPLATES_OF_FILES: [&str; 3] = ["ispell", "synonym", "thesaurus"];

/// Runs the statement, and gives its tag.
pub async fn run(edit: &mut Editor<'_>, statement: &SearchStatement) -> SqlResult<&'static str> {
    let SearchStatement { kind, names, action } = statement;
    for name in names {
        match (action, edit.catalog.find_search_object(*kind, name).map_err(SqlError::from)) {
            (SearchAction::Create(options), _) => create(edit, *kind, name, options).await?,
            (SearchAction::Drop { if_exists: true, .. }, Err(error)) if error.is_undefined() => {
                edit.notice(format!("{}, skipping", error.0.message));
            }
            (SearchAction::Drop { cascade, .. }, found) => {
                drop_one(edit, &found?, Dependents::of(*cascade)).await?
            }
            (_, found) => alter(edit, found?, action).await?,
        }
    }

    let tags = match action {
        SearchAction::Comment(_) => return Ok("COMMENT"),
        SearchAction::Create(_) => ["CREATE TEXT SEARCH CONFIGURATION", "CREATE TEXT SEARCH DICTIONARY"],
        SearchAction::Drop { .. } => ["DROP TEXT SEARCH CONFIGURATION", "DROP TEXT SEARCH DICTIONARY"],
        _ => ["ALTER TEXT SEARCH CONFIGURATION", "ALTER TEXT SEARCH DICTIONARY"],
    };
    Ok(tags[usize::from(*kind == TypeId::REGDICTIONARY)])
}

fn undefined(text: String) -> SqlError {
    SqlError::new(SqlState::UNDEFINED_OBJECT, text)
}

fn syntax_error(text: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::SYNTAX_ERROR, text)
}

/// PostgreSQL leaves duplicates to the unique indexes of its catalog, and migrations catch that error.
fn duplicate(constraint: &str, detail: String) -> SqlError {
    let text = format!("duplicate key value violates unique constraint \"{constraint}\"");
    SqlError::new(SqlState::UNIQUE_VIOLATION, text).with_detail(detail).with_constraint(constraint)
}

fn schema_for(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<u32> {
    match edit.catalog.creation_schema(name)? {
        (id, schema) if schema.temporary.is_none() => Ok(id),
        _ => Err(SqlError::unsupported("an object of text search in a temporary schema is not supported")),
    }
}

fn is_taken(edit: &Editor<'_>, new: &SearchObject) -> bool {
    let namesakes = edit.catalog.search_objects(|_, name| name == new.name);
    namesakes.iter().any(|own| (own.schema_id, own.reg_type()) == (new.schema_id, new.reg_type()))
}

async fn create(
    edit: &mut Editor<'_>,
    kind: TypeId,
    name: &ObjectName,
    options: &[SearchOption],
) -> SqlResult<()> {
    let schema_id = schema_for(edit, name)?;
    if let Some(bare) = options.iter().find(|option| option.value.is_empty()) {
        return Err(syntax_error(format!("{} requires a parameter", bare.name)));
    }
    let (model, constraint) = match kind {
        TypeId::REGCONFIG => (configuration(edit, options)?, "pg_ts_config_cfgname_index"),
        _ => (dictionary(edit, options)?, "pg_ts_dict_dictname_index"),
    };

    let (oid, owner) = (edit.new_id().await?, edit.session.role_id);
    let new = SearchObject { oid, name: name.name.clone(), schema_id, owner, ..model };
    if is_taken(edit, &new) {
        return Err(duplicate(
            constraint,
            format!("The {} \"{}\" already exists.", kind_name(kind), new.name),
        ));
    }
    edit_objects(edit, |objects| objects.push(new)).await
}

fn configuration(edit: &Editor<'_>, options: &[SearchOption]) -> SqlResult<SearchObject> {
    let (mut has_parser, mut source) = (false, None);
    for option in options {
        let name = option.object_name();
        match option.name.as_str() {
            "copy" => source = Some(edit.catalog.find_search_object(TypeId::REGCONFIG, &name)?),
            "parser"
                if name.name == PARSER.1 && name.schema.as_deref().is_none_or(|own| own == "pg_catalog") =>
            {
                has_parser = true;
            }
            "parser" => return Err(undefined(format!("text search parser \"{name}\" does not exist"))),
            other => {
                return Err(syntax_error(format!(
                    "text search configuration parameter \"{other}\" not recognized"
                )));
            }
        }
    }

    match (has_parser, source) {
        (true, Some(_)) => Err(syntax_error("cannot specify both PARSER and COPY options")),
        (false, None) => {
            Err(SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, "text search parser is required"))
        }
        (_, source) => Ok(source.unwrap_or_default().copy()),
    }
}

fn dictionary(edit: &Editor<'_>, options: &[SearchOption]) -> SqlResult<SearchObject> {
    let (templates, own): (Vec<_>, Vec<_>) = options.iter().partition(|option| option.name == "template");
    let missing = || SqlError::new(SqlState::INVALID_OBJECT_DEFINITION, "text search template is required");
    let template = find_template(edit, &templates.last().ok_or_else(missing)?.object_name())?;
    let made = SearchObject {
        template: template as u32,
        options: own.into_iter().map(stored).collect(),
        ..Default::default()
    };
    check_options(&made).map(|()| made)
}

fn stored(option: &SearchOption) -> DictionaryOption {
    DictionaryOption { name: option.name.clone(), value: option.value.join(".") }
}

fn check_options(object: &SearchObject) -> SqlResult<()> {
    let Definition::Dictionary(template, options) = object.definition() else { return Ok(()) };
    Ok(template.check(&options)?)
}

fn find_template(edit: &Editor<'_>, name: &ObjectName) -> SqlResult<Template> {
    if TEMPLATES_OF_FILES.contains(&name.name.as_str()) {
        let text =
            format!("text search template \"{name}\" is not supported, because it reads files of the server");
        return Err(SqlError::unsupported(text));
    }
    let is_found = |template: &Template| {
        let home = match template {
            Template::Unaccent => edit.catalog.extension_schema(unaccent::NAME),
            Template::Simple | Template::Snowball => Some("pg_catalog".to_owned()),
        };
        let schemas = name.schema.clone().map_or_else(|| edit.catalog.schemas(true), |schema| vec![schema]);
        template.name() == name.name && home.is_some_and(|home| schemas.contains(&home))
    };
    let missing = || undefined(format!("text search template \"{name}\" does not exist"));
    Template::ALL.into_iter().find(is_found).ok_or_else(missing)
}

async fn alter(edit: &mut Editor<'_>, old: SearchObject, action: &SearchAction) -> SqlResult<()> {
    let mut new = old.clone();
    match action {
        SearchAction::Rename(to) => new.name.clone_from(to),
        SearchAction::Owner(role) => new.owner = edit.role(role)?.0,
        SearchAction::SetSchema(to) => {
            let name = ObjectName {
                database: None,
                schema: Some(to.clone()),
                name: old.name.clone(),
                at: 0,
                only: false,
            };
            new.schema_id = schema_for(edit, &name)?;
        }
        SearchAction::Comment(text) => new.comment.clone_from(text),
        SearchAction::SetOptions(options) => {
            for option in options {
                new.options.retain(|own| own.name != option.name);
                new.options.extend((!option.value.is_empty()).then(|| stored(option)));
            }
            check_options(&new)?;
        }
        _ => change_mappings(edit, &mut new.mappings, action)?,
    }

    if (matches!(action, SearchAction::Rename(_)) || new.schema_id != old.schema_id) && is_taken(edit, &new) {
        let (kind, schema) = (kind_name(new.reg_type()), edit.catalog.schema_of_search_object(&new));
        let text = format!("{kind} \"{}\" already exists in schema \"{schema}\"", new.name);
        return Err(SqlError::new(SqlState::DUPLICATE_OBJECT, text));
    }
    if new != old && old.is_predefined() {
        let text =
            format!("changing the predefined {} is not supported", edit.catalog.describe_search_object(&old));
        return Err(SqlError::unsupported(text).with_hint("Create one of your own, and change that."));
    }
    if new.copy() != old.copy() {
        must_have_no_keys(edit, &old)?;
    }
    edit_objects(edit, |objects| {
        objects.iter_mut().filter(|own| own.oid == old.oid).for_each(|own| *own = new.clone())
    })
    .await
}

fn change_mappings(
    edit: &mut Editor<'_>,
    mappings: &mut Vec<Mapping>,
    action: &SearchAction,
) -> SqlResult<()> {
    let oid = |name: &ObjectName| {
        edit.catalog.find_search_object(TypeId::REGDICTIONARY, name).map(|found| found.oid)
    };
    match action {
        SearchAction::AddMapping { token_types, dictionaries }
        | SearchAction::AlterMapping { token_types, dictionaries } => {
            let kinds = find_token_types(token_types)?;
            let oids = dictionaries.iter().map(oid).collect::<Result<Vec<_>, _>>()?;
            for kind in kinds {
                if remove_mappings(mappings, kind) && matches!(action, SearchAction::AddMapping { .. }) {
                    let detail = format!("The token type \"{}\" has a mapping already.", kind.alias());
                    return Err(duplicate("pg_ts_config_map_index", detail));
                }
                mappings.extend(oids.iter().map(|oid| Mapping { token_type: kind as u32, dictionary: *oid }));
            }
            mappings.sort_by_key(|mapping| mapping.token_type);
        }
        SearchAction::ReplaceInMapping { token_types, old, new } => {
            let (kinds, old, new) = (find_token_types(token_types)?, oid(old)?, oid(new)?);
            let is_named =
                |own: &Mapping| kinds.is_empty() || kinds.iter().any(|kind| *kind as u32 == own.token_type);
            mappings
                .iter_mut()
                .filter(|own| own.dictionary == old && is_named(own))
                .for_each(|own| own.dictionary = new);
        }
        SearchAction::DropMapping { token_types, if_exists } => {
            for kind in find_token_types(token_types)? {
                let text = format!("mapping for token type \"{}\" does not exist", kind.alias());
                match remove_mappings(mappings, kind) {
                    true => {}
                    false if *if_exists => edit.notice(format!("{text}, skipping")),
                    false => return Err(undefined(text)),
                }
            }
        }
        _ => return Err(SqlError::internal("a statement changes no mapping")),
    }
    Ok(())
}

/// Says whether there were some.
fn remove_mappings(mappings: &mut Vec<Mapping>, kind: TokenType) -> bool {
    mappings.extract_if(.., |own| own.token_type == kind as u32).count() > 0
}

/// Each once.
fn find_token_types(names: &[String]) -> SqlResult<Vec<TokenType>> {
    let mut kinds = Vec::new();
    for name in names {
        let missing = || {
            SqlError::new(SqlState::INVALID_PARAMETER_VALUE, format!("token type \"{name}\" does not exist"))
        };
        let kind = TokenType::named(name).ok_or_else(missing)?;
        kinds.extend(Some(kind).filter(|kind| !kinds.contains(kind)));
    }
    Ok(kinds)
}

/// Refuses to change what the keys of an index or of partitions are computed with.
fn must_have_no_keys(edit: &Editor<'_>, object: &SearchObject) -> SqlResult<()> {
    let all = edit.catalog.own_search_objects();
    let uses = |key: &IndexExpression| {
        needed_for(all, &search_objects_of_key(key)).iter().any(|own| own.oid == object.oid)
    };
    for (_, table) in edit.snapshot().tables_and_views(edit.session.database_id) {
        let index = table.all_indexes().find(|index| index.is_named() && index.expressions().any(uses));
        let user = match index {
            Some(index) => format!("index {}", index.name),
            None if partition_expressions(table).any(uses) => {
                format!("the partition key of table {}", table.name)
            }
            None => continue,
        };
        let text = format!(
            "changing {} is not supported while {user} uses it",
            edit.catalog.describe_search_object(object)
        );
        return Err(SqlError::unsupported(text).with_hint("Drop that first, and create it again afterwards."));
    }
    Ok(())
}
