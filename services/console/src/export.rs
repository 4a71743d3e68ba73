//! All rows of a query as CSV, in a stream that holds only a few of them at a time.
//!
//! ```text
//! the CSV | the outcome as JSON | its length in eight hexadecimal digits
//! ```
//! A query can fail after its first rows. So the outcome comes last, and the page saves no file unless it tells of success.

use crate::connection::Statement;
use crate::log_ins::Editor;
use crate::outcome::{Column, Outcome, Row};
use bytes::Bytes;
use serde::Deserialize;
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, mpsc};
use tokio::time::Instant;

const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 4;
/// A browser that takes nothing for so long has given up.
const STALL_MAX: Duration = Duration::from_secs(60);
/// A spreadsheet takes a field that begins so for a formula.
const FORMULA_STARTS: [char; 7] = ['=', '+', '-', '@', '\t', '\r', '\n'];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Flavour {
    /// As `COPY ... (FORMAT csv, HEADER)` writes and reads it.
    Exact,
    /// With a byte order mark, and with `'` before each name and text that a spreadsheet would run.
    Spreadsheet,
}

/// The query is cancelled if the receiver goes.
pub fn start(editor: OwnedMutexGuard<Editor>, sql: String, flavour: Flavour) -> mpsc::Receiver<Bytes> {
    let (chunks, receiver) = mpsc::channel(CHUNKS_MAX);
    let statement = Statement { sql, parameters: Vec::new(), stops_early: false };
    tokio::spawn(export(editor, statement, flavour, chunks));
    receiver
}

async fn export(
    mut editor: OwnedMutexGuard<Editor>,
    statement: Statement,
    flavour: Flavour,
    chunks: mpsc::Sender<Bytes>,
) {
    let connection = &mut editor.connection;
    let mut outcome = Outcome { transaction: connection.transaction, ..Default::default() };
    let (mut csv, mut is_wanted) = (String::new(), true);

    match connection.send(&statement, 0).await {
        Err(error) => outcome.error = Some(error),
        Ok(()) => {
            let mut row = connection.next_row(&mut outcome).await;
            write_heading(&mut csv, &outcome.columns, flavour);
            while let Some(values) = row {
                if is_wanted {
                    write_row(&mut csv, &outcome.columns, &values, flavour);
                }
                if csv.len() >= CHUNK_BYTES {
                    is_wanted = chunks.send_timeout(std::mem::take(&mut csv).into(), STALL_MAX).await.is_ok();
                    if !is_wanted {
                        connection.handle.cancel().await;
                    }
                }
                row = connection.next_row(&mut outcome).await;
            }
        }
    }

    // The page may send its next statement as soon as it has the end.
    editor.last_used = Instant::now();
    drop(editor);
    if is_wanted {
        let outcome = serde_json::to_string(&outcome).expect("it has only texts and numbers");
        let end = format!("{csv}{outcome}{:08x}", outcome.len());
        drop(chunks.send_timeout(end.into(), STALL_MAX).await);
    }
}

fn write_heading(csv: &mut String, columns: &[Column], flavour: Flavour) {
    if flavour == Flavour::Spreadsheet {
        csv.push('\u{feff}');
    }
    for (at, column) in columns.iter().enumerate() {
        if at > 0 {
            csv.push(',');
        }
        write_field(csv, &column.name, flavour);
    }
    csv.push('\n');
}

fn write_row(csv: &mut String, columns: &[Column], row: &Row, flavour: Flavour) {
    for (at, (column, value)) in columns.iter().zip(row).enumerate() {
        if at > 0 {
            csv.push(',');
        }
        if let Some(value) = value {
            write_field(csv, value, if column.is_number() { Flavour::Exact } else { flavour });
        }
    }
    csv.push('\n');
}

/// An empty text is quoted, because nothing stands for NULL. So is the line that would end a COPY.
fn write_field(csv: &mut String, text: &str, flavour: Flavour) {
    let is_for_spreadsheet = flavour == Flavour::Spreadsheet;
    // Some spreadsheets split at semicolons and tabs, so every text is quoted for them.
    let is_plain =
        !is_for_spreadsheet && !text.is_empty() && text != "\\." && !text.contains([',', '"', '\r', '\n']);
    if is_plain {
        csv.push_str(text);
        return;
    }

    csv.push('"');
    if is_for_spreadsheet && text.trim_start_matches(' ').starts_with(FORMULA_STARTS) {
        csv.push('\'');
    }
    csv.push_str(&text.replace('"', "\"\""));
    csv.push('"');
}

#[cfg(test)]
mod tests {
    use super::*;

    fn csv(flavour: Flavour) -> String {
        let columns =
            [("=n", 20), ("t", 25)].map(|(name, type_oid)| Column { name: name.to_owned(), type_oid });
        let mut csv = String::new();
        write_heading(&mut csv, &columns, flavour);
        for row in [[Some("-1"), Some(" =1+1")], [None, Some("")], [Some("2"), Some("a \"b\",\nc")]] {
            let row: Row = row.iter().map(|value| value.map(str::to_owned)).collect();
            write_row(&mut csv, &columns, &row, flavour);
        }
        csv
    }

    #[test]
    fn an_exact_export_changes_no_value_and_tells_null_from_empty() {
        assert_eq!(csv(Flavour::Exact), "=n,t\n-1, =1+1\n,\"\"\n2,\"a \"\"b\"\",\nc\"\n");
    }

    #[test]
    fn a_spreadsheet_gets_numbers_as_they_are_and_no_formula() {
        assert_eq!(
            csv(Flavour::Spreadsheet),
            "\u{feff}\"'=n\",\"t\"\n-1,\"' =1+1\"\n,\"\"\n2,\"a \"\"b\"\",\nc\"\n"
        );
    }
}
