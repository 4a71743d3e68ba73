//! COMMENT ON tables, views, columns, indexes, constraints and extensions; other objects take none yet.

use super::views;
use crate::editor::{Editor, undefined_table};
use catalog::{TableDescriptor, descriptor::Comment};
use planner::parse::ddl::{CommentObject, ObjectName};
use std::collections::BTreeMap;
use tables::error::{SqlError, SqlResult};

pub async fn comment(edit: &mut Editor<'_>, on: &CommentObject, text: Option<&str>) -> SqlResult<()> {
    let (name, column) = match on {
        CommentObject::Table(name) => views::find(edit, name, None).map(|_| (name, None))?,
        CommentObject::View(kind, name) => views::find(edit, name, Some(*kind)).map(|_| (name, None))?,
        CommentObject::Column(name, column) => (name, Some(column)),
        CommentObject::Index(name) => return on_index(edit, name, text).await,
        CommentObject::Constraint(table, name) => return on_constraint(edit, table, name, text).await,
        CommentObject::Extension(name) => return super::extension::comment(edit, name, text).await,
        CommentObject::Database(_)
        | CommentObject::Schema(_)
        | CommentObject::Sequence(_)
        | CommentObject::Other(_) => {
            return Err(SqlError::unsupported(
                "COMMENT is supported on tables, views, columns, indexes, constraints and extensions only",
            ));
        }
    };
    let (id, table) = edit.find_relation(name)?.ok_or_else(|| undefined_table(name))?;
    edit.covered(id)?;
    let mut table: TableDescriptor = (*table).clone();
    let column_id = match column {
        None => 0,
        Some(column) => table.columns[super::alter::position(&table, column)?].id,
    };
    table.comments.retain(|c| c.column_id != column_id);
    if let Some(text) = text.filter(|t| !t.is_empty()) {
        table.comments.push(Comment { column_id, text: text.to_owned() });
    }
    edit.put_table(id, table).await
}

async fn on_index(edit: &mut Editor<'_>, name: &ObjectName, text: Option<&str>) -> SqlResult<()> {
    let (id, table, _) = edit.find_index(name)?.ok_or_else(|| undefined_table(name))?;
    edit.covered(id)?;

    let mut edited = (*table).clone();
    edited.index_comments.retain(|oid, _| table.all_indexes().any(|index| index.oid == *oid));
    set(&mut edited.index_comments, super::keys::index_named(&table, &name.name)?.oid, text);
    edit.put_table(id, edited).await
}

async fn on_constraint(
    edit: &mut Editor<'_>,
    table: &ObjectName,
    name: &str,
    text: Option<&str>,
) -> SqlResult<()> {
    let (id, table) = edit.owned_table(table)?;

    let mut edited = (*table).clone();
    edited.constraint_comments.retain(|oid, _| table.constraints().any(|(_, own)| own == *oid));
    set(&mut edited.constraint_comments, super::keys::constraint_oid(&table, name)?, text);
    edit.put_table(id, edited).await
}

fn set(comments: &mut BTreeMap<u32, String>, oid: u32, text: Option<&str>) {
    match text.filter(|text| !text.is_empty()) {
        Some(text) => comments.insert(oid, text.to_owned()),
        None => comments.remove(&oid),
    };
}
