//! The errors of `meridian migrate`. Their texts name the remedy.

use crate::client;

/// Names that a message lists before it only counts the rest.
const NAMES_LISTED_MAX: usize = 20;
pub(super) const READ_ONLY_ADVICE: &str =
    "To change the database that follows the other, first SET default_transaction_read_only = off";

pub(super) type Result<T> = std::result::Result<T, Error>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("the {server} failed: {}", explain(.error))]
    Server { server: &'static str, error: client::Error },
    #[error(transparent)]
    Client(#[from] client::Error),
    #[error(
        "cannot create {object}, because {cause}\nChange it at the source or in a dump for --schema, and run the command again"
    )]
    ObjectFailed { object: String, cause: Box<Error> },
    #[error("cannot read the schema: {0}")]
    SchemaUnreadable(String),
    #[error("the target has no database \"{0}\"; check --to, or run `meridian migrate start`")]
    NoTarget(String),
    /// A precondition of the command does not hold.
    #[error("{0}")]
    Refused(String),
    #[error("the subscription at the {server} has stopped: {reason}\n{READ_ONLY_ADVICE}")]
    SubscriptionStopped { server: &'static str, reason: String },
    #[error("{0}")]
    TimedOut(String),
    #[error("these tables differ: {}", list(.0))]
    TablesDiffer(Vec<String>),
    #[error("interrupted; run the command again to continue")]
    Interrupted,
}

impl Error {
    /// The server's own report, if the error is one.
    pub(super) fn report(&self) -> Option<&client::ServerError> {
        match self {
            Error::Server { error, .. } => error.server(),
            _ => None,
        }
    }

    pub(super) fn has_code(&self, codes: &[&str]) -> bool {
        self.report().is_some_and(|report| codes.contains(&report.code.as_str()))
    }
}

fn explain(error: &client::Error) -> String {
    let Some(report) = error.server() else { return error.to_string() };
    let mut lines = vec![format!("{} ({})", report.message, report.code)];
    lines.extend(report.hint.iter().map(|hint| format!("HINT: {hint}")));
    lines.extend(report.detail.iter().map(|detail| format!("DETAIL: {detail}")));
    lines.extend(error.is_transient().then(|| "Run the command again to continue.".to_owned()));
    lines.join("\n")
}

/// Joins names for a message.
pub(super) fn list(names: &[String]) -> String {
    match names.split_at(names.len().min(NAMES_LISTED_MAX)) {
        (all, []) => all.join(", "),
        (first, rest) => format!("{} and {} more", first.join(", "), rest.len()),
    }
}

/// Fails if there are any names.
pub(super) fn refuse_any(names: &[String], problem: &str, remedy: &str) -> Result<()> {
    if names.is_empty() {
        return Ok(());
    }
    Err(Error::Refused(format!("{problem}: {}\n{remedy}, and run the command again", list(names))))
}
