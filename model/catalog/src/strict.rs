//! The mark of the stored expressions that bind as strictly as statements do.
//!
//! Releases before 0.11 bound the expressions of tables and domains by looser rules. No collation reached a function's body, `"C"` knew
//! the case of all of Unicode, and arrays and rows could be compared by their bytes. Some functions had other results
//! (`datum::functions::superseded`). Index entries, partitions and validated checks rest on those rules, so the texts of those releases
//! keep them.
//!
//! A new text gets the mark if the rules could matter to it. The mark is a comment, so it survives every copy and edit of the text,
//! and the bound of a partition has it if the key has.

const MARK: &str = "/*‹strict›*/";

pub fn is_strict(sql: &str) -> bool {
    sql.contains(MARK)
}

pub fn with_mark(sql: &str) -> String {
    format!("{MARK}{}", without_marks(sql))
}

pub fn without_marks(text: &str) -> String {
    text.replace(MARK, "")
}

/// The text behind a leading mark.
pub fn after_mark(sql: &str) -> &str {
    sql.strip_prefix(MARK).unwrap_or(sql)
}
