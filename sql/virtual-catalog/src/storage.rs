//! How the catalog and SHOW CREATE TABLE show storage options (`catalog::storage`).

use super::definition::texts;
use super::{print, relations, views};
use catalog::descriptor::VoterWish;
use catalog::storage::{ReplicaIdentity, TableStorage};
use catalog::{IndexDescriptor, TableDescriptor};
use datum::Datum;
use datum::functions::string_any::{quote_ident, quote_literal};

/// `reloptions` or `attoptions`.
pub fn options(parameters: &[String]) -> Datum {
    if parameters.is_empty() { Datum::Null } else { texts(parameters.iter().cloned()) }
}

/// `reloptions` of a table or a view.
pub fn table_options(table: &TableDescriptor) -> Datum {
    table.storage.as_ref().map_or_else(|| views::options(table), |storage| options(&parameters(storage)))
}

fn parameters(storage: &TableStorage) -> Vec<String> {
    let of_expiry = storage.expiry.iter().flat_map(|expiry| expiry.parameters());
    storage.parameters.iter().cloned().chain(of_expiry).collect()
}

/// `relreplident`.
pub fn replica_identity(table: &TableDescriptor) -> u8 {
    if table.is_plain_view() { b'n' } else { table.replica_identity().letter() }
}

pub fn is_clustered(table: &TableDescriptor, index: &IndexDescriptor) -> bool {
    table.storage.as_ref().is_some_and(|storage| storage.clustered_oid == index.oid)
}

pub fn is_identity(table: &TableDescriptor, index: &IndexDescriptor) -> bool {
    table.storage.as_ref().is_some_and(|storage| storage.identity_oid == index.oid)
}

/// Parameters as PostgreSQL prints them: a value has quotes unless it is a plain word.
fn list(parameters: &[String]) -> String {
    let shown = parameters.iter().filter_map(|parameter| parameter.split_once('=')).map(|(name, value)| {
        let is_word = quote_ident(value) == value;
        format!("{name}={}", if is_word { value.to_owned() } else { quote_literal(value) })
    });
    shown.collect::<Vec<_>>().join(", ")
}

/// The WITH clause of an index, with a space in front.
pub fn clause(index: &IndexDescriptor) -> String {
    if index.parameters.is_empty() { String::new() } else { format!(" WITH ({})", list(&index.parameters)) }
}

fn wish_actions(wish: &VoterWish) -> Vec<String> {
    let class = (!wish.cell_class.is_empty()).then(|| format!("SET CELL CLASS '{}'", wish.cell_class));
    class.into_iter().chain((wish.copies > 0).then(|| format!("SET COPIES {}", wish.copies))).collect()
}

/// The statements that give a table what no definition says. Both names are quoted.
pub fn statements(table: &TableDescriptor, schema: &str, name: &str) -> Vec<String> {
    let mut actions = table_actions(table);
    actions.extend(
        table.has_columnar_copy().then(|| format!("SET COLUMNAR REPLICA {}", table.columnar_replicas())),
    );
    actions.extend(wish_actions(&table.voter_wish()));
    let mut of_indexes = Vec::new();
    for index in relations::shown_indexes(table).filter(|index| index.is_public()) {
        let own = quote_ident(&index.name);
        actions.extend(is_clustered(table, index).then(|| format!("CLUSTER ON {own}")));
        actions.extend(is_identity(table, index).then(|| format!("REPLICA IDENTITY USING INDEX {own}")));

        let wishes = index.wish.as_deref().into_iter().flat_map(wish_actions);
        of_indexes.extend(wishes.map(|action| format!("ALTER INDEX {schema}.{own} {action}")));
        if index.constraint && !index.is_declared_exclusion() && !index.parameters.is_empty() {
            of_indexes.push(format!("ALTER INDEX {schema}.{own} SET ({})", list(&index.parameters)));
        }
        for (number, target) in &index.statistics_targets {
            of_indexes
                .push(format!("ALTER INDEX {schema}.{own} ALTER COLUMN {number} SET STATISTICS {target}"));
        }
    }
    actions.iter().map(|action| format!("ALTER TABLE {name} {action}")).chain(of_indexes).collect()
}

fn table_actions(table: &TableDescriptor) -> Vec<String> {
    let Some(storage) = &table.storage else { return Vec::new() };
    let set = |parameters: &[String]| (!parameters.is_empty()).then(|| format!("SET ({})", list(parameters)));
    let mut actions = Vec::from_iter(set(&parameters(storage)));
    actions.extend(storage.is_unlogged.then(|| "SET UNLOGGED".to_owned()));
    match storage.replica_identity() {
        ReplicaIdentity::Full => actions.push("REPLICA IDENTITY FULL".to_owned()),
        ReplicaIdentity::Nothing => actions.push("REPLICA IDENTITY NOTHING".to_owned()),
        ReplicaIdentity::PrimaryKey | ReplicaIdentity::Index => {}
    }

    for (id, own) in storage.columns.iter().filter(|(id, _)| table.column(**id).is_some()) {
        let options = [
            (!own.strategy.is_empty()).then(|| format!("SET STORAGE {}", own.strategy)),
            (!own.compression.is_empty()).then(|| format!("SET COMPRESSION {}", own.compression)),
            own.statistics_target.map(|target| format!("SET STATISTICS {target}")),
            set(&own.parameters),
        ];
        let column = print::column_name(table, *id);
        actions.extend(options.into_iter().flatten().map(|option| format!("ALTER COLUMN {column} {option}")));
    }
    actions
}
