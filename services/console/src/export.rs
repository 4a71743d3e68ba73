//! Streams all rows of a statement, and holds only a few of them at a time. The page turns them into CSV.
//!
//! Each line is JSON: first the columns, then one line for each row, and last the outcome, which is the only object. A statement can fail
//! after its first rows, so the page saves no file unless the outcome reports success.

use crate::connection::Statement;
use crate::execution::Execution;
use crate::log_ins::Editor;
use bytes::Bytes;
use serde::Serialize;
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, mpsc};
use tokio::time::Instant;

const CHUNK_BYTES: usize = 64 << 10;
const CHUNKS_MAX: usize = 4;
/// A browser that takes nothing for so long has given up.
const STALL_MAX: Duration = Duration::from_secs(60);

/// The statement is cancelled if the receiver goes.
pub fn start(editor: OwnedMutexGuard<Editor>, statement: Statement) -> mpsc::Receiver<Bytes> {
    let (chunks, receiver) = mpsc::channel(CHUNKS_MAX);
    tokio::spawn(export(editor, statement, chunks));
    receiver
}

async fn export(mut editor: OwnedMutexGuard<Editor>, statement: Statement, chunks: mpsc::Sender<Bytes>) {
    let handle = editor.connection.handle.clone();
    let mut execution = Execution::start(&mut editor.connection, &statement).await;
    let (mut chunk, mut is_wanted) = (Vec::new(), true);

    let mut row = execution.next_row().await;
    write_line(&mut chunk, &execution.outcome.columns);
    while let Some(values) = row {
        if is_wanted {
            write_line(&mut chunk, &values);
        }
        if chunk.len() >= CHUNK_BYTES {
            is_wanted = chunks.send_timeout(std::mem::take(&mut chunk).into(), STALL_MAX).await.is_ok();
            if !is_wanted {
                handle.cancel().await;
            }
        }
        row = execution.next_row().await;
    }
    let outcome = execution.finish().await;

    // The page may send its next statement as soon as it has the outcome.
    editor.last_used = Instant::now();
    drop(editor);
    if is_wanted {
        write_line(&mut chunk, &outcome);
        drop(chunks.send_timeout(chunk.into(), STALL_MAX).await);
    }
}

fn write_line(chunk: &mut Vec<u8>, value: &impl Serialize) {
    serde_json::to_writer(&mut *chunk, value).expect("it has only texts and numbers");
    chunk.push(b'\n');
}
