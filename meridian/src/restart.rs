//! Replaces the running program by a new start of itself. The process keeps its id and its arguments, and needs no supervisor.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::time::Duration;

/// Tells the new program for how many milliseconds it stays down.
pub const DOWN_FOR: &str = "MERIDIAN_CRASHED_FOR_MS";

/// Saves and closes nothing. Returns only if the program cannot be started.
pub fn replace_program(down_for: Option<Duration>) -> std::io::Error {
    let mut command = match std::env::current_exe() {
        Ok(program) => Command::new(program),
        Err(error) => return error,
    };

    let mut arguments = std::env::args_os();
    command.arg0(arguments.next().unwrap_or_default()).args(arguments).env_remove(DOWN_FOR);
    command.envs(down_for.map(|time| (DOWN_FOR, time.as_millis().to_string()))).exec()
}

/// Drops every cache, session and transaction of the process, since they may stem from commits that a repair has lost.
pub fn for_new_epoch() -> anyhow::Error {
    tracing::warn!("a repair has started a new epoch, so this process restarts");
    anyhow::Error::new(replace_program(None))
        .context("the process cannot restart itself after a repair; start it again")
}
