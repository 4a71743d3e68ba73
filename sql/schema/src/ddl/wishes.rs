//! SET COLUMNAR REPLICA, SET CELL CLASS and SET COPIES. They only say what is wished (`catalog::wishes`); the placement driver does the rest.

use crate::cuts;
use crate::editor::Editor;
use catalog::descriptor::VoterWish;
use catalog::job::{BuildCopies, JobDetails};
use catalog::{IndexDescriptor, TableDescriptor};
use kv::wishes::{CLASS_BYTES_MAX, COLUMNAR_CLASS, COLUMNAR_COPIES_MAX, VOTER_COUNTS, is_class_name};
use planner::TableRef;
use planner::parse::ddl::ColumnarReplicas;
use tables::error::{SqlError, SqlResult, SqlState};

fn invalid(text: String) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
}

/// A table and its partitions at all levels.
fn with_partitions(edit: &Editor<'_>, id: u32) -> Vec<TableRef> {
    let Some(table) = edit.snapshot().table(id) else { return Vec::new() };
    let mut all = planner::partitions::below(&table, &edit.catalog);
    all.push(table);
    all
}

/// # Errors
/// For the client.
pub async fn set_columnar(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    wish: ColumnarReplicas,
) -> SqlResult<()> {
    cuts::must_last(edit.snapshot(), &table, "a columnar copy")?;
    let Some(replicas) = u32::try_from(wish.count).ok().filter(|count| *count <= COLUMNAR_COPIES_MAX) else {
        let text = format!(
            "the number of columnar replicas must be between 0 and {COLUMNAR_COPIES_MAX}, not {}",
            wish.count
        );
        return Err(invalid(text));
    };

    let earlier = (replicas > 0 && !wish.is_inherited).then(|| {
        with_partitions(edit, id).iter().map(|own| (own.id, own.descriptor.columnar_replicas())).collect()
    });
    table.edit_wishes(|wishes| wishes.columnar_replicas = replicas);
    edit.put_table(id, table).await?;

    if let Some(earlier) = earlier {
        edit.add_job(JobDetails::BuildCopies(BuildCopies { replicas, earlier })).await?;
    }
    Ok(())
}

/// # Errors
/// For the client.
pub async fn set_class(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    class: Option<&str>,
) -> SqlResult<()> {
    cuts::must_last(edit.snapshot(), &table, "a class of cells")?;
    let class = checked_class(class)?;
    table.edit_wishes(|wishes| wishes.cell_class = class);
    edit.put_table(id, table).await
}

/// # Errors
/// For the client.
pub async fn set_copies(
    edit: &mut Editor<'_>,
    id: u32,
    mut table: TableDescriptor,
    count: Option<i64>,
) -> SqlResult<()> {
    cuts::must_last(edit.snapshot(), &table, "SET COPIES")?;
    let copies = checked_copies(count)?;
    table.edit_wishes(|wishes| wishes.copies = copies);
    edit.put_table(id, table).await
}

/// Changes what an index of `table` wishes for.
///
/// # Errors
/// The index has no ranges that could follow it.
pub fn edit_index(
    edit: &Editor<'_>,
    table: &TableDescriptor,
    index: &mut IndexDescriptor,
    change: impl FnOnce(&mut VoterWish),
) -> SqlResult<()> {
    cuts::must_last(edit.snapshot(), table, "the placement of an index")?;
    if table.is_partitioned() {
        let text = format!("the placement of partitioned index \"{}\" is not supported", index.name);
        return Err(
            SqlError::unsupported(text).with_hint("Alter the indexes of the partitions, or the whole table.")
        );
    }

    let mut wish = index.wish.take().unwrap_or_default();
    change(&mut wish);
    index.wish = (!wish.is_none()).then_some(wish);
    Ok(())
}

/// The class as it is stored; `None` stands for DEFAULT.
///
/// # Errors
/// 22023.
pub fn checked_class(class: Option<&str>) -> SqlResult<String> {
    match class {
        Some(COLUMNAR_CLASS) => {
            Err(invalid(format!("cells of the class \"{COLUMNAR_CLASS}\" keep only columnar copies"))
                .with_hint("Use ALTER TABLE ... SET COLUMNAR REPLICA."))
        }
        Some(name) if !is_class_name(name) => {
            let hint =
                format!("A class has up to {CLASS_BYTES_MAX} lower-case letters, digits and inner hyphens.");
            Err(invalid(format!("invalid class of cells \"{name}\"")).with_hint(hint))
        }
        _ => Ok(class.unwrap_or_default().to_owned()),
    }
}

/// The number of copies as it is stored; `None` stands for DEFAULT.
///
/// # Errors
/// 22023.
pub fn checked_copies(count: Option<i64>) -> SqlResult<u32> {
    let Some(count) = count else { return Ok(0) };
    let allowed = VOTER_COUNTS.into_iter().find(|allowed| i64::from(*allowed) == count);
    allowed.ok_or_else(|| invalid(format!("the number of copies must be 3, 5, 6 or 7, not {count}")))
}

/// Gives a new partition, and those below it, the wishes of `parent` about which they have none of their own.
///
/// # Errors
/// As `Editor::put_table`.
pub async fn inherit(edit: &mut Editor<'_>, parent: &TableDescriptor, id: u32) -> SqlResult<()> {
    let Some(above) = parent.wishes.as_deref() else { return Ok(()) };
    for own in with_partitions(edit, id) {
        let mut table = edit.table_to_edit(own.id)?;
        table.edit_wishes(|wishes| {
            if wishes.columnar_replicas == 0 {
                wishes.columnar_replicas = above.columnar_replicas;
            }
            if wishes.cell_class.is_empty() {
                wishes.cell_class.clone_from(&above.cell_class);
            }
            if wishes.copies == 0 {
                wishes.copies = above.copies;
            }
        });
        edit.cascade_to(own.id);
        edit.put_table(own.id, table).await?;
    }
    Ok(())
}
