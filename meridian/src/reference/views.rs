//! The page of the views in `meridian_catalog`.
//!
//! Columns, types and privileges come from the file that defines the views. The descriptions come from `views.txt`.

use super::markdown::{code, table};

pub const DEFINITIONS: &str = include_str!("../../../sql/virtual-catalog/src/tables.txt");
pub const DESCRIPTIONS: &str = include_str!("views.txt");

const INTRODUCTION: &str = "# The views of meridian_catalog

Every database has the schema `meridian_catalog`. Its read-only views show where data is stored and what the cluster is doing.
For example, this query lists the ranges that need attention:

```sql
SELECT range_id, domicile, state, placement FROM meridian_catalog.ranges WHERE state <> 'ok';
```

Superusers can read every view, and `pg_read_all_stats` is sufficient wherever this page names `pg_monitor`. Other roles see the ranges
and domiciles of another database only if they own that database. [Concepts](../start/concepts.md) explains cells, ranges and domiciles.
";

struct View<'t> {
    name: &'t str,
    audience: &'t str,
    /// Each column's name and type.
    columns: Vec<(&'t str, &'t str)>,
}

struct Description<'t> {
    view: &'t str,
    summary: &'t str,
    notes: Vec<&'t str>,
    /// Each described column's name and meaning.
    columns: Vec<(&'t str, &'t str)>,
}

/// Lists the views in the order of their descriptions.
///
/// # Panics
/// A view does not have exactly one description, or a description names a view or a column that does not exist.
pub fn page(definitions: &str, descriptions: &str) -> String {
    let views: Vec<View<'_>> = definitions.lines().filter_map(parse_view).collect();
    let descriptions: Vec<Description<'_>> =
        descriptions.split("\n\n").filter_map(parse_description).collect();
    for View { name, .. } in &views {
        let count = descriptions.iter().filter(|description| description.view == *name).count();
        assert!(count == 1, "views.txt has {count} descriptions of {name}, and needs one");
    }

    let overview = descriptions.iter().map(|d| [format!("[`{0}`](#{0})", d.view), d.summary.to_owned()]);
    let mut page = INTRODUCTION.to_owned() + &table(["view", "contents"], overview);

    for description in &descriptions {
        let Some(view) = views.iter().find(|view| view.name == description.view) else {
            panic!("views.txt describes the unknown view {}", description.view)
        };
        page += &section(view, description);
    }
    page
}

/// Returns `None` for a comment, or for a table of another schema.
fn parse_view(line: &str) -> Option<View<'_>> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let ["meridian_catalog", name, _oid, _kind, audience, columns @ ..] = words.as_slice() else {
        return None;
    };
    let columns = columns.iter().map(|column| column.split_once(':').expect("a column is name:type"));
    Some(View { name, audience, columns: columns.collect() })
}

/// Returns `None` for a paragraph of comments.
fn parse_description(paragraph: &str) -> Option<Description<'_>> {
    let mut lines = paragraph.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let (view, summary) = name_and_text(lines.next()?);
    let (columns, notes): (Vec<_>, Vec<_>) = lines.partition(|line| line.starts_with(' '));
    Some(Description { view, summary, notes, columns: columns.into_iter().map(name_and_text).collect() })
}

fn name_and_text(line: &str) -> (&str, &str) {
    line.trim().split_once(": ").unwrap_or_else(|| panic!("views.txt needs `name: text` in {line:?}"))
}

fn section(view: &View<'_>, description: &Description<'_>) -> String {
    for (column, _) in &description.columns {
        let exists = view.columns.iter().any(|(name, _)| name == column);
        assert!(exists, "views.txt describes the unknown column {}.{column}", view.name);
    }

    let rows = view.columns.iter().map(|(name, type_name)| {
        let meaning = description.columns.iter().find(|(column, _)| column == name);
        [code(name), sql_type(type_name), meaning.map_or("", |(_, text)| text).to_owned()]
    });
    let columns = table(["column", "type", "meaning"], rows);
    let notes: String = description.notes.iter().flat_map(|note| [note, "\n"]).collect();
    format!("\n## {}\n\n{}\n{notes}\n{}\n{columns}", view.name, description.summary, readers(view.audience))
}

/// States the rules that `virtual_catalog::audience` enforces.
fn readers(audience: &str) -> &'static str {
    match audience {
        "all" => "Every role can query this view.",
        "database" => {
            "A row is visible to sessions in its database, to that database's owner and to `pg_monitor`."
        }
        "owner" => "A row is visible to the role that owns it and to `pg_monitor`.",
        "monitor" => "The current database's owner, `pg_monitor` and `pg_read_all_data` can query this view.",
        "administrator" => "Only superusers can query this view.",
        _ => panic!("the audience {audience} has no description"),
    }
}

/// Spells a type as SQL does: `_int4!` becomes `integer[] not null`.
fn sql_type(name: &str) -> String {
    if let Some(nullable) = name.strip_suffix('!') {
        return sql_type(nullable) + " not null";
    }
    if let Some(element) = name.strip_prefix('_') {
        return sql_type(element) + "[]";
    }
    let spelled = match name {
        "bool" => "boolean",
        "int4" => "integer",
        "int8" => "bigint",
        "float8" => "double precision",
        other => other,
    };
    spelled.to_owned()
}

#[cfg(test)]
mod tests {
    use super::page;

    const ZONES: &str = "meridian_catalog zones 1 v all zone:text!";

    #[test]
    #[should_panic(expected = "0 descriptions of zones")]
    fn a_view_needs_a_description() {
        page(ZONES, "");
    }

    #[test]
    #[should_panic(expected = "unknown view racks")]
    fn a_described_view_must_exist() {
        page(ZONES, "zones: The zones.\n\nracks: The racks.");
    }

    #[test]
    #[should_panic(expected = "unknown column zones.rack")]
    fn a_described_column_must_exist() {
        page(ZONES, "zones: The zones.\n  rack: The rack.");
    }
}
