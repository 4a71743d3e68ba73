//! The program that these tests start.

use std::process::Command;

/// The one that cargo has built with them, unless `MERIDIAN_UNDER_TEST` has the full path of another.
pub fn command() -> Command {
    let program =
        std::env::var_os("MERIDIAN_UNDER_TEST").unwrap_or_else(|| env!("CARGO_BIN_EXE_meridian").into());
    let mut command = Command::new(program);
    // Its threads have the stacks that they have for its users.
    command.env_remove("RUST_MIN_STACK");
    command
}
