//! Splits the output of `pg_dump --schema-only` into statements, and decides which of them wait until the rows are copied.
//!
//! `pg_dump` puts a header before the statements of each object:
//!
//! ```text
//! -- Name: orders orders_pkey; Type: CONSTRAINT; Schema: public; Owner: shop
//! ```
//!
//! Its own order does not suit us. Adding a primary key rewrites a table, and the stream needs the replica identity, so both precede
//! the copy. Other indexes are cheaper to build afterwards, and foreign keys hold only once all tables have arrived.

use super::error::{Error, Result};
use super::server::Side;
use crate::client::{Config, Connection, relay};
use planner::parse::lexer::{Tok, Token, tokenize};
use std::collections::HashSet;
use std::ffi::OsStr;
use std::fs::Permissions;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Output;
use tokio::net::UnixListener;
use tokio::process::Command;

/// The origin of the schema.
pub enum SchemaSource {
    /// A `pg_dump` to run against the source.
    Program(PathBuf),
    /// A plain dump, which the user may have edited.
    File(PathBuf),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    BeforeCopy,
    AfterCopy,
}

/// An object of the dump. Statements before the first header form one without a kind.
#[derive(Default)]
pub(super) struct Object {
    pub kind: String,
    schema: String,
    /// The table's name precedes that of a constraint or trigger, and the arguments follow that of a function.
    pub name: String,
    pub statements: Vec<String>,
    pub phase: Phase,
    /// Whether it enables a trigger for the rows that a subscription applies.
    pub fires_for_replicas: bool,
    is_row_identity: bool,
}

impl Object {
    fn from_header(line: &str) -> Option<Object> {
        let (name, rest) = line.strip_prefix("-- Name: ")?.rsplit_once("; Type: ")?;
        let (kind, rest) = rest.split_once("; Schema: ")?;
        let (schema, _) = rest.split_once("; Owner:")?;
        Some(Object { kind: kind.into(), schema: schema.into(), name: name.into(), ..Object::default() })
    }

    pub fn label(&self) -> String {
        match (self.kind.to_lowercase().as_str(), self.schema.as_str()) {
            ("", _) => "the statements at the top of the schema".to_owned(),
            (kind, "-") => format!("{kind} {}", self.name),
            (kind @ ("acl" | "comment"), _) => format!("{kind} on {}", self.name),
            (kind, schema) => format!("{kind} {schema}.{}", self.name),
        }
    }

    /// The name by which other statements refer to the object.
    pub fn bare_name(&self) -> &str {
        match self.kind.as_str() {
            "CONSTRAINT" | "FK CONSTRAINT" | "CHECK CONSTRAINT" | "TRIGGER" | "POLICY" | "RULE" => {
                self.name.split_once(' ').map_or(self.name.as_str(), |(_, own)| own)
            }
            _ => self.name.split_once('(').map_or(self.name.as_str(), |(own, _)| own),
        }
    }

    /// Whether it belongs to the source's replication, or to this migration.
    fn stays_behind(&self) -> bool {
        let subject = if matches!(self.kind.as_str(), "COMMENT" | "ACL") { &self.name } else { &self.kind };
        subject.starts_with("PUBLICATION")
            || subject.starts_with("SUBSCRIPTION")
            || self.schema == "meridian_migrate"
            || self.name.rsplit(' ').next() == Some("meridian_migrate")
    }
}

impl SchemaSource {
    pub(super) async fn read(&self, source: &Config) -> Result<Vec<Object>> {
        self.read_at(Side::Source, source).await
    }

    pub(super) async fn read_at(&self, side: Side, config: &Config) -> Result<Vec<Object>> {
        let bytes = match self {
            SchemaSource::Program(program) => run_pg_dump(program, side, config).await?,
            SchemaSource::File(path) => tokio::fs::read(path)
                .await
                .map_err(|error| Error::SchemaUnreadable(format!("{}: {error}", path.display())))?,
        };
        parse(&String::from_utf8(bytes).map_err(|_| not_a_schema("it is not UTF-8"))?)
    }
}

async fn run_pg_dump(program: &Path, side: Side, config: &Config) -> Result<Vec<u8>> {
    let failed = |reason: &str| {
        Error::SchemaUnreadable(format!(
            "{}: {reason}\nName a pg_dump at least as new as the source with --pg-dump, or a dump with --schema",
            program.display()
        ))
    };
    let session = Connection::connect(config).await.map_err(|error| side.failed(error))?;
    let mut command = Command::new(program);
    command.args([
        "--schema-only",
        "--encoding=UTF8",
        "--no-password",
        "--no-subscriptions",
        "--no-tablespaces",
    ]);

    let output = run_in_session(command, session).await.map_err(|error| failed(&error.to_string()))?;
    if !output.status.success() {
        return Err(failed(String::from_utf8_lossy(&output.stderr).trim().trim_start_matches("pg_dump: ")));
    }
    Ok(output.stdout)
}

/// Lends `session` to a libpq program through a private socket. Before version 16, libpq gives a password to any server that asks.
async fn run_in_session(mut command: Command, session: Connection) -> io::Result<Output> {
    let folder = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir()?;
    let listener = UnixListener::bind(folder.path().join(".s.PGSQL.5432"))?;
    let may_hold_password =
        |name: &OsStr| ["PG", "MERIDIAN_"].iter().any(|start| name.as_bytes().starts_with(start.as_bytes()));
    command.env_clear().envs(std::env::vars_os().filter(|(name, _)| !may_hold_password(name)));
    command.env("PGHOST", folder.path()).env("PGPORT", "5432").env("PGUSER", "relayed").kill_on_drop(true);

    // The program reports a relay that has failed as a lost connection.
    let relaying = tokio::spawn(async move { relay(session, listener.accept().await?.0).await });
    let output = command.output().await;
    relaying.abort();
    output
}

fn not_a_schema(reason: &str) -> Error {
    Error::SchemaUnreadable(format!("{reason}\nMake the file with `pg_dump --schema-only --encoding=UTF8`"))
}

fn parse(text: &str) -> Result<Vec<Object>> {
    // These two commands of psql share a random key, so they cannot be part of a definition.
    let first = text.lines().find(|line| !line.is_empty() && !line.starts_with("--"));
    let text = match first.and_then(|line| line.strip_prefix("\\restrict ")) {
        Some(key) => {
            text.replace(&format!("\\restrict {key}"), "").replace(&format!("\\unrestrict {key}"), "")
        }
        None => text.to_owned(),
    };
    let tokens = tokenize(&text).map_err(|error| not_a_schema(&error.to_string()))?;

    let (mut objects, mut current) = (Vec::new(), Object::default());
    let mut previous_end = 0;
    for statement in split(&tokens) {
        let (Some(first), Some(last)) = (statement.first(), statement.last()) else { continue };
        if let Some(next) = text[previous_end..first.start].lines().rev().find_map(Object::from_header) {
            objects.push(std::mem::replace(&mut current, next));
        }
        previous_end = last.end;

        let words: Vec<&str> = statement.iter().map(keyword).collect();
        match words[..] {
            ["set", "client_encoding" | "default_tablespace" | "default_table_access_method", ..] => continue,
            [
                word @ ("copy" | "insert" | "begin" | "start" | "commit" | "end" | "rollback" | "abort"),
                ..,
            ] => {
                return Err(not_a_schema(&format!("it contains {}", word.to_uppercase())));
            }
            _ => {}
        }
        current.is_row_identity |=
            words.windows(2).any(|pair| matches!(pair, ["primary", "key"] | ["replica", "identity"]));
        current.fires_for_replicas |= words.first() == Some(&"alter")
            && words.windows(3).any(|three| matches!(three, ["enable", "always" | "replica", "trigger"]));
        current.statements.push(text[first.start..last.end].to_owned());
    }
    objects.push(current);

    objects.retain(|object| !object.stays_behind() && !object.statements.is_empty());
    assign_phases(&mut objects);
    Ok(objects)
}

/// The text of an unquoted word, or an empty text.
fn keyword(token: &Token) -> &str {
    match &token.tok {
        Tok::Ident { name, quoted: false } => name,
        _ => "",
    }
}

/// Splits at the semicolons outside parentheses (as in a rule) and `BEGIN ATOMIC` bodies.
fn split(tokens: &[Token]) -> Vec<&[Token]> {
    let mut statements = Vec::new();
    let (mut start, mut depth, mut is_in_body) = (0, 0usize, false);
    for (at, token) in tokens.iter().enumerate() {
        let previous = &tokens[at.saturating_sub(1)];
        match (&token.tok, keyword(token)) {
            (Tok::Punct('('), _) => depth += 1,
            (Tok::Punct(')'), _) => depth = depth.saturating_sub(1),
            (_, "atomic") if depth == 0 && keyword(previous) == "begin" => is_in_body = true,
            // The END of a CASE never begins a statement.
            (_, "end") if previous.tok == Tok::Punct(';') || keyword(previous) == "atomic" => {
                is_in_body = false
            }
            (Tok::Punct(';'), _) if depth > 0 || is_in_body => {}
            (Tok::Punct(';') | Tok::End, _) => {
                statements.push(&tokens[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    statements
}

fn assign_phases(objects: &mut [Object]) {
    let mut primary_keys = HashSet::new();
    for object in objects {
        let key = (object.schema.clone(), object.bare_name().to_owned());
        let waits = match object.kind.as_str() {
            "INDEX" | "CONSTRAINT" => !object.is_row_identity,
            "INDEX ATTACH" => !primary_keys.contains(&key),
            // A check with a header of its own is NOT VALID, so old rows may violate it.
            "FK CONSTRAINT" | "CHECK CONSTRAINT" => true,
            "COMMENT" => object.name.starts_with("INDEX ") || object.name.starts_with("CONSTRAINT "),
            _ => false,
        };
        if waits {
            object.phase = Phase::AfterCopy;
        } else if object.kind == "CONSTRAINT"
            && object.statements.iter().any(|sql| sql.contains("PRIMARY KEY"))
        {
            primary_keys.insert(key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(name: &str, kind: &str, sql: &str) -> String {
        format!("--\n-- Name: {name}; Type: {kind}; Schema: public; Owner: shop\n--\n\n{sql};\n\n")
    }

    fn statements(text: &str) -> Vec<String> {
        parse(text).unwrap().into_iter().flat_map(|object| object.statements).collect()
    }

    const NESTED: [&str; 5] = [
        "CREATE FUNCTION f() RETURNS text AS $_$ a;\n-- Name: x; Type: INDEX; Schema: public; Owner: y\n $_$",
        "CREATE FUNCTION g() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; SELECT 2; END",
        "CREATE PROCEDURE p() BEGIN ATOMIC END",
        "CREATE RULE r AS ON INSERT TO t DO (NOTIFY a; NOTIFY b)",
        "COMMENT ON TABLE \"é;\" IS 'a;\n\\restrict other'",
    ];

    #[test]
    fn semicolons_and_headers_inside_a_statement_do_not_split_it() {
        let text = format!("\\restrict k3y\n{};\n\\unrestrict k3y\n", NESTED.join(";\n"));
        assert_eq!(statements(&text), NESTED);
        assert_eq!(parse(&text).unwrap().len(), 1);
    }

    #[test]
    fn only_the_indexes_that_identify_rows_precede_the_copy() {
        use Phase::{AfterCopy, BeforeCopy};
        let cases = [
            ("t t_pkey", "CONSTRAINT", "ALTER TABLE t ADD PRIMARY KEY (a)", BeforeCopy),
            ("t t_key", "CONSTRAINT", "ALTER TABLE t ADD UNIQUE (\"primary key\")", AfterCopy),
            (
                "i",
                "INDEX",
                "CREATE UNIQUE INDEX i ON t (a); ALTER TABLE t REPLICA IDENTITY USING INDEX i",
                BeforeCopy,
            ),
            ("j", "INDEX", "CREATE INDEX j ON t (a)", AfterCopy),
            ("INDEX j", "COMMENT", "COMMENT ON INDEX j IS 'x'", AfterCopy),
            ("t_pkey", "INDEX ATTACH", "ALTER INDEX p ATTACH PARTITION t_pkey", BeforeCopy),
            ("j", "INDEX ATTACH", "ALTER INDEX q ATTACH PARTITION j", AfterCopy),
            ("t f", "FK CONSTRAINT", "ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES u", AfterCopy),
            ("TABLE t", "ACL", "GRANT SELECT ON t TO reader", BeforeCopy),
        ];
        let text = cases.map(|(name, kind, sql, _)| entry(name, kind, sql)).concat();
        let phases: Vec<Phase> = parse(&text).unwrap().iter().map(|object| object.phase).collect();
        assert_eq!(phases, cases.map(|case| case.3));
    }

    #[test]
    fn the_objects_of_replication_stay_behind() {
        let text = [
            entry("meridian_migrate", "SCHEMA", "CREATE SCHEMA meridian_migrate"),
            entry("t meridian_migrate", "TRIGGER", "CREATE TRIGGER meridian_migrate"),
            entry("p t", "PUBLICATION TABLE", "ALTER PUBLICATION p ADD TABLE t"),
            entry("PUBLICATION p", "COMMENT", "COMMENT ON PUBLICATION p IS 'x'"),
            entry("SUBSCRIPTIONS", "TABLE", "CREATE TABLE \"SUBSCRIPTIONS\" ()"),
        ];
        assert_eq!(statements(&text.concat()), ["CREATE TABLE \"SUBSCRIPTIONS\" ()"]);
    }

    #[test]
    fn rows_and_transaction_control_are_refused() {
        for text in
            ["COPY t FROM stdin;\n1\n\\.\n", "INSERT INTO t VALUES (1);", "COMMIT;", "\\connect other"]
        {
            assert!(matches!(parse(text), Err(Error::SchemaUnreadable(_))), "{text}");
        }
    }

    #[test]
    fn a_damaged_dump_causes_no_panic() {
        let whole: Vec<char> = NESTED.map(|sql| entry("t é(", "CONSTRAINT", sql)).concat().chars().collect();
        let mut seed = 7u64;
        let mut position = || {
            seed = seed.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (seed >> 33) as usize % whole.len()
        };
        for _ in 0..500 {
            let text: String = whole[..position()].iter().chain(&whole[position()..]).collect();
            for object in parse(&text).unwrap_or_default() {
                assert!(object.statements.iter().all(|sql| text.contains(sql.as_str())), "{text}");
            }
        }
    }
}
