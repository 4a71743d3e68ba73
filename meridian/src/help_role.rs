//! `meridian completions` and `meridian manual`: what a package installs beside the binary, made from the command line's definition.

use anyhow::Context;
use clap::{Args, Command};
use clap_complete::Shell;
use std::path::PathBuf;

#[derive(Args)]
pub struct Completions {
    /// The shell that will read the script
    shell: Shell,
}

#[derive(Args)]
pub struct Manual {
    /// Where the pages go; it is made if it is missing
    directory: PathBuf,
}

pub fn print_completions(options: &Completions, mut command: Command) {
    // The generator panics when its output is closed, and `print` does not.
    let mut script = Vec::new();
    clap_complete::generate(options.shell, &mut command, "meridian", &mut script);
    anstream::print!("{}", String::from_utf8_lossy(&script));
}

/// Writes one page for the program, and one for each subcommand.
///
/// # Errors
/// The directory cannot be written.
pub fn write_manual(options: &Manual, command: Command) -> anyhow::Result<()> {
    let directory = &options.directory;
    std::fs::create_dir_all(directory)
        .and_then(|()| clap_mangen::generate_to(command, directory))
        .with_context(|| format!("the manual pages could not be written to {}", directory.display()))
}
