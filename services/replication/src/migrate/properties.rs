//! The properties that a database gets when it is created: its version of PostgreSQL, its encoding and its collation.
//!
//! A schema dump has none of them, and each changes answers. So `start` creates the target with the source's, and refuses another one.

use super::error::Result;
use super::findings::{Accepted, Findings, Severity};
use super::server::Server;
use crate::client::{identifier, literal};
use std::fmt;

/// The versions that a database of Meridian can present.
const VERSION_OLD: u32 = 15;
const VERSION_NEW: u32 = 18;
/// The codes for a locale that is unknown, invalid or unsupported.
const BAD_LOCALE: [&str; 3] = ["42809", "22023", "0A000"];

/// The order of text in a database.
#[derive(Clone, PartialEq, Eq)]
enum Collation {
    Bytes,
    /// The name lacks its character set, since `en_US.utf8` and `en_US.UTF-8` are the same locale.
    Libc(String),
    Icu(String),
}

impl Collation {
    fn of_libc(name: &str) -> Collation {
        match name.split(['.', '@']).next().unwrap_or_default() {
            "C" | "POSIX" => Collation::Bytes,
            language => Collation::Libc(language.to_owned()),
        }
    }
}

impl fmt::Display for Collation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Collation::Bytes => write!(f, "C"),
            Collation::Libc(name) => write!(f, "{name}.UTF-8"),
            Collation::Icu(name) => write!(f, "ICU {name}"),
        }
    }
}

#[derive(Clone)]
pub(super) struct Properties {
    major_version: u32,
    encoding: String,
    collation: Collation,
    has_icu_rules: bool,
    /// Whether `upper` knows letters beyond ASCII, as it always does in Meridian.
    maps_all_letters: bool,
}

impl Properties {
    pub async fn read(server: &mut Server) -> Result<Properties> {
        // The columns of `pg_database` differ between versions.
        let sql = "SELECT current_setting('server_version_num')::int / 10000, current_setting('server_encoding'),
                d ->> 'datlocprovider', d ->> 'datcollate', coalesce(d ->> 'datlocale', d ->> 'daticulocale'), d ->> 'daticurules',
                CASE current_setting('server_encoding') WHEN 'UTF8' THEN upper(chr(233)) <> chr(233) ELSE true END
            FROM (SELECT to_jsonb(d) FROM pg_database d WHERE datname = current_database()) own (d)";
        let row = server.row(sql).await?;
        let collation = match row.get(2) {
            Some("i") => Collation::Icu(row.text(4)?.replace('_', "-")),
            Some("b") => Collation::Bytes,
            _ => Collation::of_libc(row.text(3)?),
        };
        Ok(Properties {
            major_version: row.parse(0)?,
            encoding: row.text(1)?.to_owned(),
            collation,
            has_icu_rules: row.get(5).is_some(),
            maps_all_letters: row.is_true(6),
        })
    }

    /// The oldest version of Meridian's that has all features of this one.
    fn version(&self) -> u32 {
        if self.major_version <= VERSION_OLD { VERSION_OLD } else { VERSION_NEW }
    }

    fn version_subject(&self) -> String {
        format!("PostgreSQL {}", self.major_version)
    }

    /// The statement that creates such a database in Meridian.
    pub fn statement(&self, name: &str) -> String {
        let locale = match &self.collation {
            Collation::Bytes => String::new(),
            Collation::Libc(_) => format!(" LOCALE {}", literal(&self.collation.to_string())),
            Collation::Icu(name) => format!(" LOCALE_PROVIDER icu ICU_LOCALE {}", literal(name)),
        };
        format!(
            "CREATE DATABASE {} TEMPLATE template0 POSTGRES_VERSION {}{locale}",
            identifier(name),
            self.version()
        )
    }

    /// Creates such a database. If Meridian lacks the locale, it adds a blocker instead and returns false.
    pub async fn create(&self, cluster: &mut Server, name: &str, findings: &mut Findings) -> Result<bool> {
        match cluster.run(&self.statement(name)).await {
            Err(error) if self.collation != Collation::Bytes && error.has_code(&BAD_LOCALE) => {
                findings.add(
                    Severity::Acceptable("collation"),
                    "Meridian does not have the source's locale, so text would sort by bytes",
                    vec![self.collation.to_string()],
                    "Create the target with the nearest locale of pg_collation, and accept the difference.",
                );
                Ok(false)
            }
            result => result.map(|_| true),
        }
    }

    pub fn without_locale(&self) -> Properties {
        Properties { collation: Collation::Bytes, ..self.clone() }
    }

    /// Names the properties of the source that no database of Meridian can have.
    pub fn check(&self, findings: &mut Findings) {
        let mut block = |holds: bool, name, problem: &str, subject: String, remedy: &str| {
            findings.add(
                Severity::Acceptable(name),
                problem,
                Vec::from_iter(holds.then_some(subject)),
                remedy,
            );
        };
        block(
            self.major_version > VERSION_NEW,
            "version",
            "the source is newer than the versions that Meridian presents",
            self.version_subject(),
            "Run the application's tests against Meridian.",
        );
        block(
            self.encoding != "UTF8",
            "encoding",
            "Meridian stores text as UTF8, which changes its length in bytes and the default of client_encoding",
            self.encoding.clone(),
            "Let the clients name their client_encoding. Text in SQL_ASCII must be valid UTF-8.",
        );
        block(
            self.has_icu_rules,
            "icu-rules",
            "Meridian has no ICU_RULES, so text would sort differently",
            self.collation.to_string(),
            "Test the queries that depend on the order of text.",
        );
        block(
            !self.maps_all_letters,
            "case-mapping",
            "upper, lower, ILIKE and regular expressions know only ASCII letters at the source, and all letters in Meridian",
            "LC_CTYPE C".to_owned(),
            "Write COLLATE \"C\" where the application depends on that.",
        );
    }

    /// Names the differences of an empty database in PostgreSQL that is to follow this one of Meridian.
    pub async fn compare_out(&self, source: &mut Server, findings: &mut Findings) -> Result<()> {
        let actual = Properties::read(source).await?;
        let locale = match &self.collation {
            Collation::Bytes => "LOCALE 'C.UTF-8'".to_owned(),
            Collation::Libc(_) => format!("LOCALE {}", literal(&self.collation.to_string())),
            Collation::Icu(name) => format!("LOCALE_PROVIDER icu ICU_LOCALE {}", literal(name)),
        };
        let create = format!(
            "Drop it, and run CREATE DATABASE {} TEMPLATE template0 ENCODING 'UTF8' {locale}.",
            identifier(&source.database)
        );
        let upgrade = format!("Name a server of PostgreSQL {} or later.", self.major_version);

        let ctype = "LC_CTYPE C".to_owned();
        for (differs, name, subject, remedy) in [
            (actual.major_version < self.major_version, "version", actual.version_subject(), &upgrade),
            (actual.encoding != self.encoding, "encoding", actual.encoding.clone(), &create),
            (actual.collation != self.collation, "collation", actual.collation.to_string(), &create),
            (!actual.maps_all_letters, "case-mapping", ctype, &create),
        ] {
            let problem = "the database in PostgreSQL would give other answers than Meridian";
            findings.add(
                Severity::Acceptable(name),
                problem,
                Vec::from_iter(differs.then_some(subject)),
                remedy,
            );
        }
        Ok(())
    }

    /// Names the differences of an existing target. Returns the properties that the target will have once none is left to accept.
    pub async fn compare(
        &self,
        target: &mut Server,
        accepted: &Accepted,
        findings: &mut Findings,
    ) -> Result<Properties> {
        let (actual, mut expected) = (Properties::read(target).await?, self.clone());
        if actual.version() != self.version() {
            findings.add(
                Severity::Acceptable("version"),
                &format!("the target presents PostgreSQL {}, unlike the source", actual.version()),
                vec![self.version_subject()],
                &format!(
                    "Run ALTER DATABASE {} POSTGRES_VERSION {}. On Kubernetes, set postgresVersion.",
                    identifier(&target.database),
                    self.version()
                ),
            );
            if accepted.covers("version", &self.version_subject()) {
                expected.major_version = actual.major_version;
            }
        }
        if actual.collation != self.collation {
            findings.add(
                Severity::Acceptable("collation"),
                &format!("the target sorts text by {}, unlike the source", actual.collation),
                vec![self.collation.to_string()],
                &format!(
                    "Drop the target, and run {} with its regions. On Kubernetes, set migrateFrom.locale or icuLocale, and drop it.",
                    self.statement(&target.database)
                ),
            );
            if accepted.covers("collation", &self.collation.to_string()) {
                expected.collation = actual.collation;
            }
        }
        Ok(expected)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_character_set_is_no_part_of_a_locale() {
        let names = ["en_US.utf8", "de_DE@euro", "C.UTF-8", "POSIX"];
        let read = names.map(|name| Collation::of_libc(name).to_string());
        assert_eq!(read, ["en_US.UTF-8", "de_DE.UTF-8", "C", "C"]);
    }
}
