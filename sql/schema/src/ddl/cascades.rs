//! The notice about what a statement has dropped under CASCADE.

use crate::editor::Editor;
use tables::error::SqlError;

const PREFIX: &str = "drop cascades to ";

fn is_cascade(notice: &SqlError) -> bool {
    notice.0.message.starts_with(PREFIX)
}

/// Each kind of dependent tells of its own objects. The client gets one notice of them all, as from PostgreSQL.
pub fn gather_notices(edit: &mut Editor<'_>) {
    // One about several objects lists them in its detail.
    let notices = edit.outcome.notices.iter().filter(|notice| is_cascade(notice));
    let lines = notices.flat_map(|notice| notice.0.detail.as_ref().unwrap_or(&notice.0.message).lines());
    let objects: Vec<String> = lines.map(|line| line.trim_start_matches(PREFIX).to_owned()).collect();

    edit.outcome.notices.retain(|notice| !is_cascade(notice));
    edit.notice_cascade(&objects);
}
