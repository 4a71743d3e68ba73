//! Replaces the running program by a new start of itself. The process keeps its id and its arguments, and needs no supervisor.

use proto::Peers;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Tells the new program for how many milliseconds it stays down.
pub const DOWN_FOR: &str = "MERIDIAN_CRASHED_FOR_MS";
/// Tells the new program the addresses of surviving cells, because a router's `--join` may name only lost ones.
const SURVIVORS: &str = "MERIDIAN_SURVIVING_CELLS";
const SURVIVORS_MAX: usize = 16;

/// Passes one environment variable, and saves and closes nothing. Returns only if the program cannot be started.
pub fn replace_program(variable: &str, value: &str) -> std::io::Error {
    let mut command = match std::env::current_exe() {
        Ok(program) if program.exists() => Command::new(program),
        // A package upgrade has replaced the file. On Linux, this link still leads to the running program.
        Ok(_) => Command::new("/proc/self/exe"),
        Err(error) => return error,
    };

    let mut arguments = std::env::args_os();
    command.arg0(arguments.next().unwrap_or_default()).args(arguments).env_remove(DOWN_FOR);
    command.env(variable, value).exec()
}

/// Drops every cache, session and transaction of the process, since they may stem from commits that a repair has lost.
pub fn for_new_epoch(peers: &Peers) -> anyhow::Error {
    tracing::warn!("a repair has started a new epoch, so this process restarts");
    let survivors: Vec<String> =
        peers.cells().into_iter().take(SURVIVORS_MAX).map(|cell| cell.address).collect();
    anyhow::Error::new(replace_program(SURVIVORS, &survivors.join(",")))
        .context("the process cannot restart itself after a repair; start it again")
}

/// The addresses of the cells that this process knew before it restarted for a new epoch.
pub fn survivors() -> Vec<String> {
    std::env::var(SURVIVORS).unwrap_or_default().split_terminator(',').map(str::to_owned).collect()
}
