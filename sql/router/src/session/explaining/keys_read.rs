//! Words what a statement has read, for the lines below an analysed plan.

use planner::explain::Value;
use tables::SessionCatalog;
use txn::{COLUMNAR_COPY, KeysRead};

/// The rows that were read of each table and the entries of each of its other indexes, the largest number first.
pub fn read(keys: &KeysRead, catalog: &SessionCatalog) -> Value {
    let describe = |(&(table_id, index_id), &count): (&(u32, u32), &u64)| {
        let table = catalog.snapshot.table(table_id);
        let table = table.as_ref().map(|table| &*table.descriptor);
        let (rows, entries) = if count == 1 { ("row", "entry") } else { ("rows", "entries") };
        match (table, table.and_then(|table| table.index(index_id))) {
            (Some(table), _) if table.primary.id == index_id => format!("{count} {rows} of {}", table.name),
            (Some(table), _) if index_id == COLUMNAR_COPY => {
                format!("{count} {rows} of the columnar copy of {}", table.name)
            }
            (_, Some(index)) => format!("{count} {entries} of {}", index.name),
            (_, None) => format!("{count} {entries} of index {index_id} of table {table_id}"),
        }
    };
    let mut indexes: Vec<_> = keys.iter().collect();
    indexes.sort_by_key(|(_, count)| std::cmp::Reverse(**count));
    if indexes.is_empty() {
        return Value::List(vec!["nothing".to_owned()]);
    }
    Value::List(indexes.into_iter().map(describe).collect())
}
