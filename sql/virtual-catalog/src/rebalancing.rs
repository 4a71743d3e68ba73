//! Citus's functions that show a rebalance. A shard is a range here, and a node is a cell.

use super::audience;
use super::cluster::micros;
use catalog::layout::{Layout, Scope};
use catalog::moves::{ReplicaMove, array, object};
use datum::functions::session::size_pretty;
use datum::json::quoted;
use datum::{Datum, DatumError, Jsonb};
use kv::{StoreId, key};
use std::collections::{BTreeMap, BTreeSet};
use tables::SessionCatalog;

/// Both mean the same, because ranges split at one size.
const STRATEGIES: [&str; 2] = ["by_shard_count", "by_disk_size"];

/// # Errors
/// Citus has no such strategy of its own.
pub fn check_rebalance_strategy(name: Option<&str>) -> Result<(), DatumError> {
    match name.filter(|name| !STRATEGIES.contains(name)) {
        Some(other) => Err(DatumError::InvalidParameterValue(format!(
            "could not find rebalance strategy with name {other}; choose {}",
            STRATEGIES.join(" or ")
        ))),
        None => Ok(()),
    }
}

fn address_of(layout: &dyn Layout, store: StoreId) -> &str {
    layout.cells().iter().find(|cell| cell.store_id == store.0).map_or("", |cell| cell.address.as_str())
}

fn host_and_port(address: &str) -> [Datum; 2] {
    match address.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<i32>().ok()?))) {
        Some((host, port)) => [Datum::text(host), Datum::Int4(port)],
        None => [Datum::text(address), Datum::Null],
    }
}

/// The tables of the session's database by the starts of their keys in each domicile. With `relation`, only those of its group.
fn tables_by_start(catalog: &SessionCatalog, relation: Option<u32>) -> BTreeMap<kv::Key, (kv::Key, u32)> {
    let group = relation.and_then(|id| catalog.snapshot.table(id)?.descriptor.group());
    let mut all = BTreeMap::new();
    for (id, table) in catalog.snapshot.tables(catalog.database_id) {
        if relation.is_none_or(|wanted| wanted == id) || group.is_some() && table.group() == group {
            for domicile in table.domiciles() {
                // A range that ends where the first index begins has nothing of the table.
                all.insert(
                    kv::Key::from(key::index_prefix(domicile, id, 1)),
                    (key::table_span(domicile, id).end, id),
                );
            }
        }
    }
    all
}

/// `get_rebalance_table_shards_plan`. A range is named after the last of its tables, and has no name if it holds none of this database.
///
/// # Errors
/// The strategy is unknown.
pub(super) fn plan(
    catalog: &SessionCatalog,
    layout: &dyn Layout,
    args: &[Datum],
) -> Result<Vec<Vec<Datum>>, DatumError> {
    check_rebalance_strategy(args.get(5).and_then(Datum::as_str))?;
    let relation = match args.first() {
        Some(Datum::Oid(id)) => Some(*id),
        _ => None,
    };
    let moves_max =
        args.get(2).and_then(Datum::as_i64).map_or(usize::MAX, |count| usize::try_from(count).unwrap_or(0));
    let excluded: BTreeSet<i64> = match args.get(3) {
        Some(Datum::Array(list)) => list.values.iter().filter_map(Datum::as_i64).collect(),
        _ => BTreeSet::new(),
    };
    let scope = if args.get(4).and_then(Datum::as_bool) == Some(true) { Scope::Drain } else { Scope::All };

    let (tables, sees) = (tables_by_start(catalog, relation), audience::sees_domicile(catalog));
    let row = |own: ReplicaMove| {
        let last = tables.range::<kv::Key, _>(..&own.span.end).next_back();
        let table = last.filter(|(_, (end, _))| own.span.start < *end).map(|(_, (_, id))| *id);
        let is_wanted =
            (relation.is_none() || table.is_some()) && !excluded.contains(&own.range.0.cast_signed());
        if !is_wanted || !key::domicile_of(&own.span.start).is_ok_and(&sees) {
            return None;
        }

        let mut row = vec![
            table.map_or(Datum::Null, Datum::Oid),
            Datum::Int8(own.range.0.cast_signed()),
            Datum::Int8(own.bytes.cast_signed()),
        ];
        row.extend([own.from, own.to].into_iter().flat_map(|store| host_and_port(address_of(layout, store))));
        Some(row)
    };
    Ok(layout.pending(scope).into_iter().filter_map(row).take(moves_max).collect())
}

/// `citus_rebalance_status`: the last rebalance, if there was one.
pub(super) fn status(layout: &dyn Layout, args: &[Datum]) -> Result<Vec<Vec<Datum>>, DatumError> {
    let Some(job) = layout.rebalance() else { return Ok(Vec::new()) };
    let state = match job.finished {
        None => "running",
        Some(_) if job.is_cancelled => "cancelled",
        Some(_) => "finished",
    };
    let left = if state == "finished" { Vec::new() } else { layout.pending(job.scope()) };
    let under_way: Vec<&ReplicaMove> =
        left.iter().filter(|own| own.is_under_way && job.is_running()).collect();

    let counts = [
        ("done", (job.moves as usize).saturating_sub(left.len())),
        ("running", under_way.len()),
        (if job.is_running() { "runnable" } else { "cancelled" }, left.len() - under_way.len()),
    ];
    let counts: Vec<String> = counts
        .iter()
        .filter(|(_, count)| *count > 0)
        .map(|(name, count)| format!("\"{name}\": {count}"))
        .collect();
    let is_raw = args.first().and_then(Datum::as_bool) == Some(true);
    let task = |own: &ReplicaMove| {
        let size = if is_raw { own.bytes.to_string() } else { quoted(&size_pretty(own.bytes.into())) };
        let [source, target] = [own.from, own.to].map(|store| quoted(address_of(layout, store)));
        object([
            ("task_id", own.range.0.to_string()),
            ("state", quoted("running")),
            ("hosts", object([("source", source), ("target", target)])),
            ("size", object([("source", size)])),
        ])
    };
    let details = object([
        ("task_state_counts", format!("{{{}}}", counts.join(", "))),
        ("tasks", array(under_way.into_iter().map(task))),
    ]);

    Ok(vec![vec![
        Datum::Int8(job.id.cast_signed()),
        Datum::text(state),
        Datum::text("rebalance"),
        Datum::text("Rebalance all colocation groups"),
        Datum::Timestamptz(micros(job.started)),
        job.finished.map_or(Datum::Null, |at| Datum::Timestamptz(micros(at))),
        Datum::Jsonb(Jsonb::parse(&details)?),
    ]])
}
