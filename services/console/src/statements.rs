//! Runs the statements of panels and of the editor.
//!
//! Each runs in a task of its own, which reads the answer to its end. So a request that is given up leaves its session usable.

use crate::connection::{Connection, Statement};
use crate::execution::Execution;
use crate::log_ins::{Editor, LogIn};
use crate::outcome::{Outcome, Report, Transaction};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{OwnedMutexGuard, oneshot};
use tokio::time::{Instant, timeout};

/// With the wait for a free session. The router's own `statement_timeout` for panels is a little shorter.
const PANEL_DEADLINE: Duration = Duration::from_secs(12);
/// Other requests look at the editor for a moment.
const EDITOR_WAIT: Duration = Duration::from_millis(500);
const PANEL_ROWS_MAX: usize = 50_000;
const EDITOR_ROWS_MAX: usize = 1_000;
/// Of the values in one answer. Each counts some bytes more for its place.
const ANSWER_BYTES_MAX: usize = 16 << 20;
const VALUE_OVERHEAD_BYTES: usize = 24;

/// Runs the statement to its end, and keeps only its first rows.
async fn run(connection: &mut Connection, statement: &Statement, rows_max: usize) -> Outcome {
    let (mut execution, mut bytes) = (Execution::start(connection, statement).await, 0);
    while let Some(row) = execution.next_row().await {
        let outcome = &mut execution.outcome;
        bytes += row.len() * VALUE_OVERHEAD_BYTES + row.iter().flatten().map(String::len).sum::<usize>();
        outcome.is_cut |= outcome.rows.len() == rows_max || bytes > ANSWER_BYTES_MAX;
        if !outcome.is_cut {
            outcome.rows.push(row);
        }
    }
    execution.finish().await
}

/// The statement is cancelled at the deadline, or when the caller goes.
pub async fn run_for_panel(log_in: Arc<LogIn>, statement: Statement) -> Outcome {
    let (answer, answered) = oneshot::channel();
    tokio::spawn(serve_panel(log_in, statement, answer));
    match timeout(PANEL_DEADLINE, answered).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => {
            tracing::error!("the statement of a console's panel has ended without an answer");
            Outcome::failed(Report::error("XX000", "the console has lost a session; log in again"))
        }
        Err(_) => {
            let seconds = PANEL_DEADLINE.as_secs();
            tracing::info!(seconds, "the statement of a console's panel is cancelled at its deadline");
            Outcome::failed(Report::error("57014", format!("no answer within {seconds} s")))
        }
    }
}

async fn serve_panel(log_in: Arc<LogIn>, statement: Statement, mut answer: oneshot::Sender<Outcome>) {
    let _permit = tokio::select! {
        biased;
        () = answer.closed() => return,
        permit = log_in.free_panels.clone().acquire_owned() => permit.expect("it is never closed"),
    };
    // Only a panic loses a session. The caller reports that it got no answer.
    let Some(mut connection) = log_in.panels.lock().pop() else { return };

    let handle = connection.handle.clone();
    let outcome = {
        let mut running = pin!(run(&mut connection, &statement, PANEL_ROWS_MAX));
        tokio::select! {
            outcome = &mut running => outcome,
            () = answer.closed() => tokio::join!(running, handle.cancel()).0,
        }
    };
    // Only codes are logged, because a message may quote values of rows.
    if let Err(Outcome { error: Some(error), .. }) = answer.send(outcome) {
        tracing::debug!(pid = handle.pid, code = %error.code, "a statement that no panel waits for has failed");
    }

    if connection.transaction != Transaction::Idle
        && let Some(error) = connection.command("ROLLBACK").await.error
    {
        tracing::warn!(pid = handle.pid, code = %error.code, "the session of a console's panel did not roll back");
    }
    log_in.panels.lock().push(connection);
}

/// # Errors
/// The editor's session runs a statement, as for another tab.
pub async fn take_editor(log_in: &LogIn) -> Result<OwnedMutexGuard<Editor>, Box<Report>> {
    let busy = "the editor's session is still running a statement; wait for it, or cancel it";
    timeout(EDITOR_WAIT, log_in.editor.clone().lock_owned()).await.map_err(|_| Report::error("55006", busy))
}

/// As in psql, the statement has no deadline, and goes on when the caller goes.
pub async fn run_in_editor(mut editor: OwnedMutexGuard<Editor>, statement: Statement) -> Outcome {
    let running = tokio::spawn(async move {
        let outcome = run(&mut editor.connection, &statement, EDITOR_ROWS_MAX).await;
        editor.last_used = Instant::now();
        outcome
    });
    running.await.unwrap_or_else(|error| {
        tracing::error!("the statement of a console's editor has ended without an answer");
        Outcome::failed(Report::error("XX000", error.to_string()))
    })
}
