//! The keys and the predicate of an index: what each access method takes, and what a new type of a column does to them.

use super::{gist, operator_class, vector_index};
use crate::editor::Editor;
use catalog::collation::Rules;
use catalog::foreign_key::Timing;
use catalog::index::{IndexExpression, Method};
use catalog::routine_copies::add_once;
use catalog::strict::is_strict;
use catalog::{IndexColumn, IndexDescriptor, TableDescriptor};
use datum::TypeId;
use datum::collation::predefined;
use planner::CatalogView;
use planner::bind::collate::index::{Serves, collation_of, stored};
use planner::bind::index::{BoundIndex, Place, check, define_even_if_mutable};
use planner::bind::system_columns;
use planner::parse::ddl::{CreateIndex, IndexKey};
use planner::parse::stored::column_names;
use tables::error::{SqlError, SqlResult, SqlState};

pub struct Keys {
    pub columns: Vec<IndexColumn>,
    pub predicate: Option<IndexExpression>,
    /// Present if the index would be invalid. It is the error for an index that must enforce a constraint.
    pub refusal: Option<SqlError>,
}

/// The keys of CREATE INDEX, and its predicate. `column_id` finds a column by its name.
///
/// # Errors
/// For the client.
pub fn of_statement(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    create: &CreateIndex,
    column_id: impl Fn(&str) -> SqlResult<u32>,
) -> SqlResult<Keys> {
    check_method(create)?;
    check_system_columns(table, create)?;
    let (version, ctx) = (edit.session.catalog.snapshot.cluster_version, &edit.session.eval);
    let mut refusal = None;
    let mut defined = |written, place| -> SqlResult<IndexExpression> {
        let (expression, own) = define_even_if_mutable(&edit.catalog, table, written, place, ctx)?;
        refusal = refusal.take().or(own);
        Ok(expression)
    };
    let predicate =
        create.predicate.as_ref().map(|written| defined(written, Place::Predicate)).transpose()?;

    let mut keys = Vec::new();
    for (position, column) in create.columns.iter().enumerate() {
        let method = create.method.of_key(position, create.columns.len());
        let mut key = IndexColumn {
            descending: column.descending,
            // By default NULLs come last ascending and first descending.
            nulls_reversed: column.nulls_first != column.descending,
            // Release 0.5 accepts and ignores any collation here.
            collation_id: if version.allows(catalog::Feature::Collations) { column.collate.id } else { 0 },
            ..Default::default()
        };
        match &column.key {
            IndexKey::Column(name) => key.column_id = column_id(name)?,
            IndexKey::Expression(written) => key.expression = Some(defined(written, Place::Key)?),
        }

        let ty = key.sql_type(table).id;
        key.operator_class = operator_class::stored(column.operator_class, ty, version)?;
        check_type(table, &key, method)?;
        gist::settle_class(edit, table, &mut key, method)?;
        if let Some(operator) = &column.operator {
            // A dump names the operators of an extension by its schema.
            let (mut operator, home) =
                (operator.clone(), edit.catalog.schema_of_operators(table, &key, create.method));
            operator.schema.take_if(|schema| home.as_ref() == Some(&*schema));
            key.comparison = gist::comparison(table, &key, create.method, &operator)? as i32;
        }
        keys.push(key);
    }
    let hint = "Store the function's result in a column, for example by a trigger, and index that column.";
    Ok(Keys { columns: keys, predicate, refusal: refusal.map(|refusal| refusal.with_hint(hint).into()) })
}

/// A unique index orders its keys by their bytes unless it names a collation: that is enough for equality, and cheaper.
pub fn serves(index: &IndexDescriptor) -> Serves {
    let wants_order = !index.keeps_rows_apart() || index.columns.iter().any(|key| key.collation_id != 0);
    if wants_order && index.method() != Method::Hash && index.buckets.is_none() && index.together.is_none() {
        Serves::Order
    } else {
        Serves::Equality
    }
}

/// Lets a new index hold sort keys where its collations ask for them.
///
/// # Errors
/// For the client.
pub fn collate(edit: &Editor<'_>, table: &TableDescriptor, index: &mut IndexDescriptor) -> SqlResult<()> {
    let serves = serves(index);
    collate_for(edit, table, index, serves)
}

/// As `collate`.
pub fn collate_for(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    index: &mut IndexDescriptor,
    serves: Serves,
) -> SqlResult<()> {
    if index.is_inverted() {
        return index
            .columns
            .iter()
            .try_for_each(|key| Ok(collation_of(&edit.catalog, table, key).map(drop)?));
    }
    for key in &mut index.columns {
        *key = stored(&edit.catalog, table, key, serves)?;
    }
    Ok(())
}

/// Whether a primary key over these columns must hold sort keys, and so cannot hold the rows.
pub fn need_sort_keys(edit: &Editor<'_>, table: &TableDescriptor, columns: &[String]) -> bool {
    let keys = table.columns.iter().filter(|column| columns.contains(&column.name) && !column.is_leaving());
    keys.map(|column| IndexColumn { column_id: column.id, ..Default::default() }).any(|key| {
        stored(&edit.catalog, table, &key, Serves::Equality).is_ok_and(|key| key.sort_keys().is_some())
    })
}

/// Tells the client if the primary key lies in another order than ORDER BY gives its columns.
pub fn advise_order(edit: &mut Editor<'_>, table: &TableDescriptor) {
    let is_collated = |key: &IndexColumn| {
        stored(&edit.catalog, table, key, Serves::Order).is_ok_and(|key| key.sort_keys().is_some())
    };
    if table.primary.columns.iter().any(is_collated) {
        let text = format!(
            "the primary key of \"{}\" serves equality, but not the order of its collation",
            table.name
        );
        let hint = "For ORDER BY and ranges, create an index on its columns, or give them COLLATE \"C\".";
        edit.outcome.notices.push(SqlError::notice(text).with_hint(hint));
    }
}

/// Tells the client if the primary key begins with a column of `uuidv7()`, whose values ascend.
pub fn advise_hashing(edit: &mut Editor<'_>, table: &TableDescriptor) {
    let key = &table.primary;
    let first =
        key.columns.iter().find(|own| key.region_column_id == 0 || own.column_id != key.region_column_id);
    let ascends = first
        .and_then(|own| table.column(own.column_id))
        .is_some_and(|own| own.plain_default() == "uuidv7()");

    if ascends && key.buckets.is_none() && key.shard_column_id == 0 {
        let text = format!("uuidv7() ascends, so all inserts into \"{}\" go to the same range", table.name);
        let hint = "If one cell cannot take them, declare the primary key USING HASH.";
        edit.outcome.notices.push(SqlError::notice(text).with_hint(hint));
    }
}

/// What errors call a primary key that does not hold the rows.
pub fn separate_key(timing: Timing) -> &'static str {
    match timing {
        Timing::NotDeferrable => "a key of citext or with a nondeterministic collation",
        _ => "a deferrable key",
    }
}

fn check_system_columns(table: &TableDescriptor, create: &CreateIndex) -> SqlResult<()> {
    let keys = create.columns.iter().flat_map(|column| match &column.key {
        IndexKey::Column(name) => vec![name.clone()],
        IndexKey::Expression(written) => column_names(&written.expr),
    });
    let of_predicate = create.predicate.iter().flat_map(|written| column_names(&written.expr));
    let names: Vec<String> = keys.chain(of_predicate).chain(create.include.iter().cloned()).collect();
    if system_columns::are_among(table, &names) {
        return Err(SqlError::unsupported("index creation on system columns is not supported"));
    }
    Ok(())
}

fn check_method(create: &CreateIndex) -> SqlResult<()> {
    let lacking = match create.method {
        Method::Btree => return Ok(()),
        _ if create.unique => "unique indexes",
        Method::Hash | Method::Gin | Method::Brin | Method::Hnsw | Method::Ivfflat
            if !create.include.is_empty() =>
        {
            "included columns"
        }
        Method::Hash | Method::SpGist if create.columns.len() > 1 => "multicolumn indexes",
        _ => return Ok(()),
    };
    Err(SqlError::unsupported(format!(
        "access method \"{}\" does not support {lacking}",
        create.method.name()
    )))
}

/// Refuses the keys of a unique index if it would tell equal values apart.
///
/// # Errors
/// 0A000.
pub fn check_unique_keys(table: &TableDescriptor, keys: &[IndexColumn]) -> SqlResult<()> {
    if keys.iter().any(|key| key.sql_type(table).id.innermost() == TypeId::TSQUERY) {
        return Err(SqlError::unsupported("a unique index on values of type tsquery is not supported")
            .with_detail("It would tell weights and prefixes apart, which equality ignores.")
            .with_hint("Index the value cast to text."));
    }
    Ok(())
}

/// Refuses a new index that would enforce a constraint by results for UTC. No query uses such an index, so others do no harm.
///
/// # Errors
/// 0A000.
pub fn check_time_zone(edit: &Editor<'_>, table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<()> {
    let is_in_utc = || BoundIndex::new(&edit.catalog, table, index).is_ok_and(|bound| bound.is_in_utc());
    if index.keeps_rows_apart() && is_in_utc() {
        return Err(SqlError::unsupported(
            "an index that enforces a constraint cannot use the age of timestamptz values",
        )
        .with_hint("Convert both arguments by AT TIME ZONE."));
    }
    Ok(())
}

/// # Errors
/// 42704, 42804, 42P16: the method cannot index values of the key's type.
pub fn check_type(table: &TableDescriptor, key: &IndexColumn, method: Method) -> SqlResult<()> {
    let ty = key.sql_type(table).id;
    if let Some(expression) = key.expression.as_ref().filter(|_| ty.category() == 'P') {
        let text = format!("column \"{}\" has pseudo-type {ty}", expression.name);
        return Err(SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text));
    }
    operator_class::check_stored(key.operator_class, ty)?;

    if ty == TypeId::POINT && matches!(method, Method::Gist | Method::SpGist) {
        return Err(SqlError::unsupported("an index on values of type point is not supported"));
    }

    let has_order = ty.has_order() && ty.category() != 'X';
    let has_class = match method {
        Method::Btree => true,
        Method::Hash | Method::Brin if matches!(ty, TypeId::TSVECTOR | TypeId::TSQUERY) => false,
        Method::Hash => ty.innermost().codec().is_none_or(|codec| codec.hash.is_some()),
        Method::Brin if ty.codec().is_some() => false,
        Method::Brin => !matches!(ty.category(), 'A' | 'B' | 'E') && ty != TypeId::JSONB,
        Method::Gin | Method::Gist | Method::SpGist | Method::Hnsw | Method::Ivfflat => {
            key.listed_class(table, method).is_some()
        }
    };
    if has_order && has_class {
        return gist::check_comparison(table, key, method);
    }
    let text =
        format!("data type {ty} has no default operator class for access method \"{}\"", method.name());
    let hint = match method {
        Method::Hnsw | Method::Ivfflat => {
            "The last key must be a vector with an operator class, such as (embedding vector_cosine_ops)."
        }
        _ => {
            "You must specify an operator class for the index or define a default operator class for the data type."
        }
    };
    Err(SqlError::new(SqlState::UNDEFINED_OBJECT, text).with_hint(hint))
}

/// # Errors
/// 42804: the column that a temporal key declares WITHOUT OVERLAPS holds no ranges.
pub fn check_period(table: &TableDescriptor, index: &IndexDescriptor) -> SqlResult<()> {
    let Some(column) = index.period_column_id().and_then(|id| table.column(id)) else { return Ok(()) };
    if column.sql_type().id.range_type().is_some() {
        return Ok(());
    }
    let text = format!("column \"{}\" in WITHOUT OVERLAPS is not a range or multirange type", column.name);
    Err(SqlError::new(SqlState::DATATYPE_MISMATCH, text))
}

/// Binds the indexes of a table anew, whose columns have got other types.
///
/// # Errors
/// For the client: an index does not fit them.
pub fn follow_types(edit: &Editor<'_>, table: &mut TableDescriptor) -> SqlResult<()> {
    let mut indexes = table.indexes.clone();
    for index in &mut indexes {
        // An index keeps its entries unless the rows are rewritten.
        let stored_keys = index.columns.clone();
        index.columns = stored_keys.iter().map(IndexColumn::declared).collect();
        index.expressions_mut().for_each(|expression| copy_collations(edit, table, expression));
        if let Some(predicate) = &mut index.predicate {
            check(&edit.catalog, table, predicate, Place::Predicate)?;
        }
        for expression in index.columns.iter_mut().filter_map(|key| key.expression.as_mut()) {
            check(&edit.catalog, table, expression, Place::Key)?;
        }
        for key in
            index.columns.iter_mut().filter(|key| datum::collation::of_type(key.sql_type(table).id).is_none())
        {
            key.collation_id = 0;
        }

        if table.is_draft() && index.is_named() {
            let (method, count) = (index.method(), index.columns.len());
            for (position, key) in index.columns.iter_mut().enumerate() {
                gist::follow_type(edit, table, key, method.of_key(position, count))?;
            }
        }

        let had_order = stored_keys.iter().any(|key| key.order().is_some_and(|order| order.is_exact()));
        let serves = match table.is_draft() {
            true => serves(index),
            false if had_order => Serves::Order,
            false => Serves::Equality,
        };
        collate_for(edit, table, index, serves)?;
    }
    table.indexes = indexes;

    let primary = table.primary.columns.iter().filter_map(|key| table.column(key.column_id));
    if need_sort_keys(edit, table, &primary.map(|column| column.name.clone()).collect::<Vec<_>>()) {
        let text = "a column of a primary key cannot become citext or get a nondeterministic collation";
        return Err(SqlError::unsupported(text)
            .with_hint("Drop the primary key, change the column, and add the key again."));
    }

    // The distribution column is in the keys even if no index declares it.
    if let Some(column_id) = table.distribution_column() {
        check_type(table, &IndexColumn { column_id, ..Default::default() }, Method::Hash)?;
    }

    // An index without a name has been dropped.
    for index in table.all_indexes().filter(|index| index.is_named()) {
        check_period(table, index)?;
        for (position, key) in index.columns.iter().enumerate() {
            let method = index.method().of_key(position, index.columns.len());
            check_type(table, key, method)?;
            gist::require_extension(edit, table, key, method)?;
        }
        vector_index::check_keys(edit, table, index)?;
    }
    Ok(())
}

/// Gives the copied routines of an expression the collations that its columns pass to them.
fn copy_collations(edit: &Editor<'_>, table: &TableDescriptor, expression: &mut IndexExpression) {
    let Some(copies) = expression.routines.as_mut().filter(|_| is_strict(&expression.sql)) else { return };
    let oids = expression.column_ids.iter().filter_map(|id| table.column(*id)).map(|own| own.collation_id);
    for oid in oids.filter(|oid| *oid != 0 && predefined::by_oid(*oid).is_none()) {
        if let Some(collation) = CatalogView::collation(&edit.catalog, oid) {
            add_once(&mut copies.collation_rules, Rules::of(&collation));
        }
    }
}

/// The names of an index's columns, of which its own name is made. A repeated one gets a number, which an expression keeps.
pub fn names(table: &TableDescriptor, keys: &mut [IndexColumn], included: &[String]) -> Vec<String> {
    let mut names: Vec<String> = Vec::new();
    let mut add = |name: &str| {
        let numbered = (1..=names.len()).map(|number| format!("{name}{number}"));
        let free = std::iter::once(name.to_owned()).chain(numbered).find(|name| !names.contains(name));
        names.extend(free.clone());
        free.unwrap_or_default()
    };

    for key in keys {
        match &mut key.expression {
            Some(expression) => expression.name = add(&expression.name),
            None => drop(add(table.column(key.column_id).map_or("", |column| &column.name))),
        }
    }
    for name in included {
        add(name);
    }
    names
}
