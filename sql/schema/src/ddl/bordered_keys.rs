//! The unique keys that a REGIONAL BY ROW table may have when a border runs between its regions.
//!
//! Checking a new key sends it to every region that could hold an equal one. So a key must be of a kind that ordinarily needs no check:
//!
//! ```text
//! local    it contains the region column, or all columns from which that is computed
//! random   it contains a column whose default generates unique values; only values that a client supplies are checked
//! ```

use catalog::{
    ClusterVersion, ColumnDescriptor, DatabaseDescriptor, Feature, IndexDescriptor, TableDescriptor,
};
use planner::REGION_COLUMN;
use planner::policy::determines_region;
use tables::error::{SqlError, SqlResult, SqlState};
use tables::policy::{self, Purpose};
use tables::residency::Rule;
use tables::snapshot::CatalogSnapshot;

/// The expression that computes a table's region once its running job has succeeded.
pub fn final_region_sql(table: &TableDescriptor) -> Option<&str> {
    match table.residency_change.as_deref() {
        Some(change) if change.generated_sql.is_some() || change.default_sql.is_some() => {
            change.generated_sql.as_deref()
        }
        _ => table.column(table.locality.column_id)?.generated_sql.as_deref(),
    }
}

/// The unique indexes of which two regions could hold the same key, if `region_sql` computes the region.
fn spanning<'t>(
    table: &'t TableDescriptor,
    region_sql: Option<&'t str>,
) -> impl Iterator<Item = &'t IndexDescriptor> {
    table.all_indexes().filter(move |index| {
        index.keeps_rows_apart()
            && index.is_unique_over_regions()
            && !region_sql.is_some_and(|sql| determines_region(table, index, sql))
    })
}

fn key_columns<'t>(
    table: &'t TableDescriptor,
    index: &'t IndexDescriptor,
) -> impl Iterator<Item = &'t ColumnDescriptor> {
    index.columns.iter().filter_map(|key| table.column(key.column_id))
}

/// The indexes that are neither local nor random.
pub fn unfit_keys<'t>(
    version: ClusterVersion,
    table: &'t TableDescriptor,
    region_sql: Option<&'t str>,
) -> impl Iterator<Item = &'t IndexDescriptor> {
    spanning(table, region_sql.filter(|_| version.allows(Feature::DeterminingKeys)))
        .filter(|index| !key_columns(table, index).any(ColumnDescriptor::makes_unique_values))
}

/// 42P16 for one of `unfit_keys`.
pub fn refusal(rule: Rule, table: &TableDescriptor, index: &IndexDescriptor) -> SqlError {
    let expressions =
        index.columns.iter().filter_map(|key| key.expression.as_ref()).map(|it| it.name.as_str());
    let names: Vec<&str> =
        key_columns(table, index).map(|column| column.name.as_str()).chain(expressions).collect();
    let text = format!(
        "unique ({}) of REGIONAL BY ROW table \"{}\" would need a look into other regions, which {rule} forbids",
        names.join(", "),
        table.name
    );
    let region = table.column(table.locality.column_id).map_or(REGION_COLUMN, |column| &column.name);
    SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text).with_hint(format!(
        "Add \"{region}\" or the columns that compute it to the key, or use a uuid column with DEFAULT gen_random_uuid(). \
         A table that lacks the region column gets it by ADD COLUMN; see \"Unique keys\" in the guide to regions."
    ))
}

/// Checks the keys of a table that a transaction changes. `before` is the committed table, if its database had a border too.
///
/// # Errors
/// 42P16.
pub fn check(
    catalog: &CatalogSnapshot,
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    before: Option<&TableDescriptor>,
) -> SqlResult<()> {
    let Some(rule) = Rule::between_regions(database) else { return Ok(()) };
    let unfit = |table| unfit_keys(catalog.cluster_version, table, final_region_sql(table));

    // A cancelled SET RESIDENCY can leave such a key. It is checked in all regions, and must not block other changes.
    let was_unfit = |index: &IndexDescriptor| {
        before.is_some_and(|old| unfit(old).any(|old| old.columns == index.columns))
    };
    if let Some(index) = unfit(table).find(|index| !was_unfit(index)) {
        return Err(refusal(rule, table, index));
    }
    before.map_or(Ok(()), |before| check_new_keys_comparable(catalog, database, table, before))
}

/// Building an index compares the stored keys between regions, which a policy may forbid.
fn check_new_keys_comparable(
    catalog: &CatalogSnapshot,
    database: &DatabaseDescriptor,
    table: &TableDescriptor,
    before: &TableDescriptor,
) -> SqlResult<()> {
    let used = policy::uses(before).map(|(_, used)| used).find(|used| used.purpose == Purpose::Region);
    let Some(module) = used.and_then(|used| catalog.policy_module(used.module)) else { return Ok(()) };
    let is_new = |index: &&IndexDescriptor| {
        !before.all_indexes().any(|old| old.keeps_rows_apart() && old.columns == index.columns)
    };

    for index in spanning(table, final_region_sql(table)).filter(is_new) {
        let names = policy::named_columns(table, |at| index.holds_column(table.columns[at].id));
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        for source in database.regions.iter().map(|region| &region.name) {
            let reach = database.reach_of_region(source);
            for destination in database.regions.iter().filter(|other| !reach.allows(&other.name)) {
                policy::may_travel(module, &names, source, &destination.name).map_err(|cause| {
                    let text = format!(
                        "the stored keys of index \"{}\" cannot be compared between regions",
                        index.name
                    );
                    SqlError::new(SqlState::INVALID_TABLE_DEFINITION, text)
                        .with_detail(cause.to_string())
                        .with_hint("Add the region column to the key, or declare the key in CREATE TABLE.")
                })?;
            }
        }
    }
    Ok(())
}
