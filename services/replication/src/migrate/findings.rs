//! The blockers and warnings of a command, and the user's acceptance of blockers.
//!
//! Whatever would change an answer or a privilege, or lose data, is a blocker. If the move can go on despite it, it has a stable name.
//! `--accept NAME` accepts all its subjects, and `--accept NAME:SUBJECT` one. The target remembers the subjects that were accepted, and
//! not the bare name, so a later command still refuses a subject that the user has not seen. A difference between the two databases is
//! remembered with a digest, and refused again once it has changed.

use super::error::{Error, Result, list};
use super::server::{Output, Server};
use crate::client::literal;
use sha2::{Digest, Sha256};
use std::collections::{BTreeMap, BTreeSet};

/// The blocker for passwords that cannot be read. No digest would show their change, so its acceptance is not remembered.
pub(super) const SUPERUSER_PASSWORDS: &str = "superuser-passwords";

/// The values of `--accept`.
#[derive(Clone, Default)]
pub struct Accepted(BTreeSet<String>);

impl FromIterator<String> for Accepted {
    fn from_iter<I: IntoIterator<Item = String>>(names: I) -> Accepted {
        Accepted(names.into_iter().collect())
    }
}

impl Accepted {
    pub(super) fn covers(&self, name: &str, subject: &str) -> bool {
        self.0.contains(name) || self.0.contains(&format!("{name}:{subject}"))
    }

    pub(super) fn covers_difference(&self, name: &str, subject: &str, state: &str) -> bool {
        self.covers(name, subject) || self.0.contains(&entry(name, subject, Some(state)))
    }

    /// Adds the subjects that earlier commands of this migration have accepted.
    pub(super) async fn with_remembered(&self, target: &mut Server) -> Result<Accepted> {
        let mut all = self.clone();
        if target.is_true("SELECT to_regclass('meridian_migrate.accepted') IS NOT NULL").await? {
            all.0.extend(target.texts("SELECT name FROM meridian_migrate.accepted").await?);
        }
        Ok(all)
    }

    /// Stores the result of `Findings::report`. The target must have its state.
    pub(super) async fn remember(&self, target: &mut Server) -> Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        let rows: Vec<String> = self.0.iter().map(|name| format!("({})", literal(name))).collect();
        target.run("CREATE TABLE IF NOT EXISTS meridian_migrate.accepted (name text PRIMARY KEY)").await?;
        let rows = rows.join(", ");
        target
            .run(&format!("INSERT INTO meridian_migrate.accepted VALUES {rows} ON CONFLICT DO NOTHING"))
            .await
            .map(drop)
    }
}

/// The text by which the target remembers an accepted subject.
fn entry(name: &str, subject: &str, state: Option<&str>) -> String {
    let mut text = format!("{name}:{subject}");
    if let Some(state) = state {
        text += " #";
        text.extend(Sha256::digest(state).iter().take(16).map(|byte| format!("{byte:02x}")));
    }
    text
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Severity {
    Warning,
    /// A blocker that `--accept` accepts by this name. Scripts contain the name, so it never changes.
    Acceptable(&'static str),
    /// The move cannot work.
    Blocker,
}

struct Finding {
    severity: Severity,
    problem: String,
    subjects: Vec<String>,
    /// The state of each difference's subject at the two databases. It must not be printed.
    states: BTreeMap<String, String>,
    remedy: String,
}

#[derive(Default)]
pub(super) struct Findings(Vec<Finding>);

impl Findings {
    /// Adds subjects to the finding for this problem.
    pub fn add(&mut self, severity: Severity, problem: &str, subjects: Vec<String>, remedy: &str) {
        if let Some(known) =
            self.0.iter_mut().find(|known| known.severity == severity && known.problem == problem)
        {
            let new: Vec<String> =
                subjects.into_iter().filter(|subject| !known.subjects.contains(subject)).collect();
            known.subjects.extend(new);
        } else if !subjects.is_empty() {
            self.0.push(Finding {
                severity,
                problem: problem.to_owned(),
                subjects,
                states: BTreeMap::new(),
                remedy: remedy.to_owned(),
            });
        }
    }

    /// Adds a blocker whose acceptance lasts while the subject keeps this state.
    pub fn add_difference(
        &mut self,
        name: &'static str,
        problem: &str,
        subject: &str,
        state: &str,
        remedy: &str,
    ) {
        let severity = Severity::Acceptable(name);
        self.add(severity, problem, vec![subject.to_owned()], remedy);
        if let Some(own) = self.0.iter_mut().find(|own| own.severity == severity && own.problem == problem) {
            own.states.insert(subject.to_owned(), state.to_owned());
        }
    }

    /// Prints the findings with the blockers last, and fails if one is not accepted. Returns the accepted subjects.
    pub fn report(mut self, accepted: &Accepted, output: &dyn Output) -> Result<Accepted> {
        self.0.sort_by_key(|finding| finding.severity);
        let (mut used, mut names, mut blockers) = (BTreeSet::new(), BTreeSet::new(), 0);
        for Finding { severity, problem, mut subjects, states, remedy } in self.0 {
            let label = match severity {
                Severity::Warning => "warning".to_owned(),
                Severity::Blocker => "blocker".to_owned(),
                Severity::Acceptable(name) => {
                    let covered: Vec<String>;
                    let entry_of =
                        |subject: &str| entry(name, subject, states.get(subject).map(String::as_str));
                    (covered, subjects) = subjects.into_iter().partition(|subject| {
                        accepted.covers(name, subject) || accepted.0.contains(&entry_of(subject))
                    });
                    if !covered.is_empty() {
                        output.line(&format!("accepted ({name}): {problem}\n  found:  {}", list(&covered)));
                    }
                    if name != SUPERUSER_PASSWORDS {
                        used.extend(covered.iter().map(|subject| entry_of(subject)));
                    }
                    if subjects.is_empty() {
                        continue;
                    }
                    names.insert(name);
                    format!("blocker ({name})")
                }
            };
            blockers += usize::from(severity != Severity::Warning);
            output.line(&format!("{label}: {problem}\n  found:  {}\n  remedy: {remedy}", list(&subjects)));
        }

        if blockers == 0 {
            return Ok(Accepted(used));
        }
        let mut text = format!("the migration cannot go on yet; blockers: {blockers}");
        if !names.is_empty() {
            let flags: Vec<String> = names.iter().map(|name| format!("--accept {name}")).collect();
            text += &format!("\nTo go on despite those that have a name, pass {}", flags.join(" "));
        }
        Err(Error::Refused(text))
    }
}
