//! The page of commands and flags, from what `--help` prints.

use super::markdown::{code, codes, table};
use clap::{Arg, Command};

const HEADING: [&str; 3] = ["argument", "default", "meaning"];

pub fn page(program: Command) -> String {
    let mut program = program.disable_help_subcommand(true);
    program.build();
    let mut commands = Vec::new();
    collect(&program, &mut commands);

    let mut page =
        "# Commands\n\nMeridian is one program. `meridian COMMAND --help` prints the same as this page.\n"
            .to_owned();
    let link = |command: &Command| format!("[`{0}`](#{1})", name(command), name(command).replace(' ', "-"));
    page +=
        &table(["command", "what it does"], commands.iter().map(|command| [link(command), about(command)]));

    page += "\n## Flags of every command\n";
    page += &table(HEADING, program.get_arguments().filter(|arg| arg.is_global_set()).map(row));

    for command in commands {
        page += &format!("\n## {}\n\n{}.\n", name(command), about(command));
        let is_own = |arg: &&Arg| {
            !arg.is_global_set() && !arg.is_hide_set() && !matches!(arg.get_id().as_str(), "help" | "version")
        };
        page += &table(HEADING, command.get_arguments().filter(is_own).map(row));
    }
    page
}

/// Adds the subcommands, each followed by its own.
fn collect<'c>(parent: &'c Command, commands: &mut Vec<&'c Command>) {
    for command in parent.get_subcommands().filter(|command| !command.is_hide_set()) {
        commands.push(command);
        collect(command, commands);
    }
}

fn name(command: &Command) -> &str {
    command.get_bin_name().expect("a built command knows its full name")
}

fn about(command: &Command) -> String {
    command.get_about().unwrap_or_else(|| panic!("{} has no description", name(command))).to_string()
}

fn row(arg: &Arg) -> [String; 3] {
    let takes_value = arg.get_action().takes_values();
    let flag = arg.get_long().map(|long| format!("--{long}"));
    let values =
        arg.get_value_names().unwrap_or_default().iter().filter(|_| takes_value).map(|name| name.to_string());
    let usage = flag.into_iter().chain(values).collect::<Vec<_>>().join(" ");

    let default = match arg.is_required_set() {
        true => "required".to_owned(),
        false => codes(
            arg.get_default_values().iter().filter(|_| takes_value).map(|value| value.to_string_lossy()),
        ),
    };

    let help = arg.get_long_help().or(arg.get_help()).unwrap_or_else(|| panic!("{usage} has no description"));
    let mut meaning = format!("{}.", help.to_string().trim_end_matches('.'));
    let choices = arg.get_possible_values();
    if takes_value && !choices.is_empty() && !arg.is_hide_possible_values_set() {
        meaning += &format!(" One of {}.", codes(choices.iter().map(|choice| choice.get_name())));
    }
    if let Some(variable) = arg.get_env() {
        meaning += &format!(" Also from `{}`.", variable.display());
    }
    [code(&usage), default, meaning]
}
