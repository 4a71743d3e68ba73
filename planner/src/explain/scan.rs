//! What EXPLAIN says of a scan: its index, spans, shards and regions.

use super::expression::{list, show};
use super::node::{Node, Value};
use crate::plan::*;
use crate::rules::spans::kindred::as_written;
use crate::scalar::Scalar;
use catalog::vector_index::CODE_COLUMN;

pub(super) fn alias(alias: &str, name: &str) -> String {
    if alias == name { String::new() } else { format!(" {alias}") }
}

pub(super) fn describe(scan: &Scan, node: &mut Node) {
    let t = &scan.table.descriptor;
    let index = scan.index();
    let label = alias(&scan.alias, &t.name);
    let full = scan.spans.iter().all(|s| s.columns.is_empty());
    let back = if scan.reverse { " Backward" } else { "" };
    let names: Vec<&str> = scan.reads().map(|(id, _)| t.index(id).map_or("?", |i| i.name.as_str())).collect();
    let index_name = names.join(", ");
    let lock =
        if scan.lock.is_some_and(|lock| lock != crate::plan::RowLock::SEARCH) { " (locking)" } else { "" };
    if scan.store == Store::Columns {
        node.name("Columnar Scan", format!("Columnar Scan on {}{label}", t.name));
    } else if full && scan.index_id == t.primary.id && !scan.ordered {
        node.name("Seq Scan", format!("Seq Scan on {}{label}{lock}", t.name));
    } else {
        let only = if scan.index_join || scan.index_id == t.primary.id { "" } else { " Only" };
        let kind = match scan.reads_codes() {
            true => "Vector Index Scan".to_owned(),
            false => format!("Index{} Scan", if scan.others.is_empty() { only } else { " Union" }),
        };
        node.name(&kind, format!("{kind}{back} using {index_name} on {}{label}{lock}", t.name));
        node.field("Scan Direction", if scan.reverse { "Backward" } else { "Forward" });
        node.field("Index Name", index_name.as_str());
    }
    node.field("Relation Name", t.name.as_str());
    node.field("Alias", &*scan.alias);

    let column = |id: u32| t.column(id).or((id == CODE_COLUMN.id).then_some(&*CODE_COLUMN));
    let fetch: Vec<String> =
        scan.fetch.iter().map(|id| column(*id).map_or("?".into(), |c| c.name.clone())).collect();
    let condition = |(index, span): (Option<&catalog::IndexDescriptor>, &IndexSpan)| {
        let columns: Vec<catalog::IndexColumn> = index.into_iter().flat_map(|i| i.key_columns()).collect();
        let part = |(at, c): (usize, &ColumnConstraint)| {
            let key = columns.get(if let ColumnConstraint::Search { key, .. } = c { *key } else { at })?;
            let name = match &key.expression {
                Some(expression) if expression.sort_keys.is_some() => {
                    format!("sort_key({})", crate::bind::index::with_names(t, expression))
                }
                Some(expression) => crate::bind::index::with_names(t, expression),
                None if index?.policy_column_id() == key.column_id => return None,
                None => t.column(key.column_id)?.name.clone(),
            };
            Some(constraint(&name, c))
        };
        let numbered: Vec<(usize, &ColumnConstraint)> = span.columns.iter().enumerate().collect();
        let mut parts: Vec<String> = Vec::new();
        for alternatives in numbered.chunk_by(|a, b| a.1.is_alternative_to(b.1)) {
            let shown: Vec<String> = alternatives.iter().copied().filter_map(part).collect();
            parts.extend(if shown.len() > 1 { vec![format!("({})", shown.join(" OR "))] } else { shown });
        }
        parts.join(" AND ")
    };
    // Of a shard alone there is nothing to say here.
    let spans = scan.reads().flat_map(|(id, spans)| spans.iter().map(move |span| (t.index(id), span)));
    let conditions: Vec<String> = spans.map(condition).filter(|c| !c.is_empty()).collect();
    if !conditions.is_empty() {
        node.add("Index Cond", conditions.join(" OR "));
    }
    if index.is_some_and(|i| i.policy_column_id() != 0) {
        node.add("Shards", shards(scan));
    }
    if let Some(buckets) = index.and_then(|i| i.buckets) {
        node.add("Buckets", read_buckets(scan, buckets));
    }
    if let Some(index) = index.filter(|i| !i.partitions.is_empty()) {
        node.add("Regions", regions(scan, index));
    }
    if scan.store == Store::Columns && !fetch.is_empty() {
        node.add("Columns", Value::List(fetch.clone()));
    }
    if let Some(f) = &scan.filter {
        node.add("Filter", show(f, &fetch));
    }
    if let Some(l) = &scan.limit {
        node.add("Limit", show(l, &fetch));
    }
}

/// What is said of one column of an index.
fn constraint(name: &str, c: &ColumnConstraint) -> String {
    let v = |e: &Scalar| show(as_written(e).0, &[]);
    match c {
        ColumnConstraint::Equal(e) => format!("{name} = {}", v(e)),
        ColumnConstraint::In(l) if l.is_empty() => "false".to_owned(),
        ColumnConstraint::NotIn(l) => {
            format!("{name} NOT IN ({})", list(&l.iter().map(v).collect::<Vec<_>>()))
        }
        ColumnConstraint::All(parts) => {
            parts.iter().map(|part| constraint(name, part)).collect::<Vec<_>>().join(" AND ")
        }
        ColumnConstraint::In(l) => format!("{name} IN ({})", list(&l.iter().map(v).collect::<Vec<_>>())),
        ColumnConstraint::InArray(a) => format!("{name} = ANY ({})", v(a)),
        ColumnConstraint::Prefix(e) => format!("{name} ^@ {}", v(e)),
        ColumnConstraint::Search { operator, operand, .. } => format!("{name} {operator} {}", v(operand)),
        ColumnConstraint::IsNull => format!("{name} IS NULL"),
        c if c.is_not_null() => format!("{name} IS NOT NULL"),
        ColumnConstraint::Range { low, high } => {
            let bound = |(operators, bound): ([&str; 2], &Option<(Scalar, bool)>)| {
                let (value, is_inclusive) = bound.as_ref()?;
                let operator = as_written(value).1.unwrap_or(operators[usize::from(*is_inclusive)]);
                Some(format!("{name} {operator} {}", v(value)))
            };
            [([">", ">="], low), (["<", "<="], high)]
                .into_iter()
                .filter_map(bound)
                .collect::<Vec<_>>()
                .join(" AND ")
        }
    }
}
/// In how many shards a scan looks.
fn shards(scan: &Scan) -> String {
    let named = |s: &IndexSpan| match s.columns.first()? {
        ColumnConstraint::In(list) => Some(list.len()),
        _ => Some(1),
    };
    match scan.spans.iter().map(named).sum::<Option<usize>>() {
        None | Some(0) => "all".to_owned(),
        Some(1) => "one".to_owned(),
        Some(several) => format!("{several} at most"),
    }
}
/// In how many buckets a scan looks.
fn read_buckets(scan: &Scan, buckets: catalog::together::Buckets) -> String {
    let hashed = buckets.columns as usize;
    let is_equal = |c: &ColumnConstraint| c.only_value().is_some() || c.admits_null();
    match &scan.spans[..] {
        spans if spans.iter().any(|span| span.fixed_columns() < hashed) => {
            format!("all {}{}", buckets.count, if scan.ordered { ", merged" } else { "" })
        }
        [span] if span.columns[..hashed].iter().all(is_equal) => format!("one of {}", buckets.count),
        _ => format!("one of {} for each value", buckets.count),
    }
}
/// Where a scan of rows that say their region looks, and how.
fn regions(scan: &Scan, index: &catalog::IndexDescriptor) -> String {
    let column = scan.table.descriptor.column(index.region_column_id).map_or("?", |c| &c.name);
    let mut chosen: Vec<String> = Vec::new();
    let is_narrowed = scan.all_spans().all(|span| span.region.is_some());
    for region in scan.all_spans().flat_map(|s| &s.region).filter(|_| is_narrowed) {
        let each = match region {
            ColumnConstraint::In(values) if values.is_empty() => vec!["none".to_owned()],
            // Several rows may live in one.
            ColumnConstraint::In(values) => {
                values.iter().map(|v| format!("{column} = {}", show(v, &[]))).collect()
            }
            _ => vec![constraint(column, region)],
        };
        for one in each {
            if !chosen.contains(&one) {
                chosen.push(one);
            }
        }
    }
    if !chosen.is_empty() {
        return chosen.join(" OR ");
    }
    let all: Vec<&str> = index.partitions.iter().map(|p| p.region.as_str()).collect();
    let is_point = |s: &IndexSpan| {
        let pinned = |c: &ColumnConstraint| !c.is_range() && !c.admits_null();
        s.columns.len() == index.key_columns().count() && s.columns.iter().all(pinned)
    };
    // A key that names its region is a different one in each.
    let is_named = index.columns.iter().any(|c| c.column_id == index.region_column_id);
    let how = if index.is_always_unique() && !is_named && scan.spans.iter().all(is_point) {
        "the nearest first, the others for what is not there"
    } else {
        "at once"
    };
    format!("{} ({how})", all.join(", "))
}
