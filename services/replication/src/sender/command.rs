//! Parses replication commands. Unlike those of SQL, their keywords must be in upper case.

use crate::pgoutput::Lsn;
use crate::plugin::{boolean, check_distinct};
use tables::error::{SqlError, SqlResult, SqlState};

const COMMANDS: [&str; 7] = [
    "IDENTIFY_SYSTEM",
    "CREATE_REPLICATION_SLOT",
    "DROP_REPLICATION_SLOT",
    "START_REPLICATION",
    "READ_REPLICATION_SLOT",
    "TIMELINE_HISTORY",
    "BASE_BACKUP",
];
const COMMAND_BYTES_MAX: usize = 64 << 10;

pub(super) type Options = Vec<(String, Option<String>)>;

#[derive(Debug, PartialEq)]
pub(super) enum Command {
    Identify,
    Create(Create),
    Drop { slot: String, waits: bool },
    Start(Start),
}

#[derive(Debug, PartialEq)]
pub(super) struct Create {
    pub slot: String,
    pub is_temporary: bool,
    pub plugin: String,
    pub snapshot: SnapshotAction,
}

#[derive(Debug, PartialEq)]
pub(super) struct Start {
    pub slot: String,
    pub from: Lsn,
    pub options: Options,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum SnapshotAction {
    Export,
    Use,
    Nothing,
}

/// The command that `text` begins with, which is also its completion tag. `None` for SQL.
pub(super) fn keyword(text: &str) -> Option<&'static str> {
    let word = Parser(text).word();
    COMMANDS.into_iter().find(|command| *command == word)
}

/// # Errors
/// 42601; 0A000 for physical replication and two-phase decoding.
pub(super) fn parse(text: &str) -> SqlResult<Command> {
    if text.len() > COMMAND_BYTES_MAX {
        let text = format!("replication command of {} bytes exceeds {COMMAND_BYTES_MAX}", text.len());
        return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, text));
    }

    let mut parser = Parser(text);
    let command = match parser.word() {
        "IDENTIFY_SYSTEM" => Command::Identify,
        "CREATE_REPLICATION_SLOT" => Command::Create(parser.create()?),
        "DROP_REPLICATION_SLOT" => Command::Drop { slot: parser.name()?, waits: parser.keyword("WAIT") },
        "START_REPLICATION" => Command::Start(parser.start()?),
        _ => return Err(physical()),
    };
    parser.symbol(';');
    if parser.0.trim().is_empty() { Ok(command) } else { Err(parser.expected("the end of the command")) }
}

fn physical() -> SqlError {
    SqlError::unsupported("physical replication is not supported")
        .with_hint("Use a LOGICAL slot to stream changes, and BACKUP for backups.")
}

fn snapshot_action(options: &Options) -> SqlResult<SnapshotAction> {
    check_distinct(options)?;
    let mut action = SnapshotAction::Export;
    for (name, value) in options {
        match (name.as_str(), value.as_deref()) {
            ("snapshot", Some("export")) => action = SnapshotAction::Export,
            ("snapshot", Some("use")) => action = SnapshotAction::Use,
            ("snapshot", Some("nothing")) => action = SnapshotAction::Nothing,
            ("two_phase", value) if boolean(name, value)? => {
                return Err(SqlError::unsupported("two-phase decoding is not supported")
                    .with_hint("Turn two_phase off. A prepared transaction is sent when it commits."));
            }
            ("two_phase", _) => {}
            // Every slot survives a failover.
            ("failover", value) => _ = boolean(name, value)?,
            _ => {
                let text = format!("invalid option \"{name}\" of CREATE_REPLICATION_SLOT");
                return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, text)
                    .with_hint("The options are FAILOVER, and SNAPSHOT with 'export', 'use' or 'nothing'."));
            }
        }
    }
    Ok(action)
}

/// The unread rest of a command.
#[derive(Clone, Copy)]
struct Parser<'t>(&'t str);

impl<'t> Parser<'t> {
    fn create(&mut self) -> SqlResult<Create> {
        let (slot, is_temporary) = (self.name()?, self.keyword("TEMPORARY"));
        if !self.keyword("LOGICAL") {
            return Err(if self.keyword("PHYSICAL") { physical() } else { self.expected("LOGICAL") });
        }
        let (plugin, mut options) = (self.name()?, self.options()?);

        // The spelling of clients before PostgreSQL 15.
        let words = [
            ("EXPORT_SNAPSHOT", "snapshot", "export"),
            ("NOEXPORT_SNAPSHOT", "snapshot", "nothing"),
            ("USE_SNAPSHOT", "snapshot", "use"),
            ("TWO_PHASE", "two_phase", "on"),
        ];
        while let Some((_, name, value)) = words.into_iter().find(|(word, ..)| self.keyword(word)) {
            options.push((name.to_owned(), Some(value.to_owned())));
        }
        Ok(Create { slot, is_temporary, plugin, snapshot: snapshot_action(&options)? })
    }

    fn start(&mut self) -> SqlResult<Start> {
        if !self.keyword("SLOT") {
            return Err(physical());
        }
        let slot = self.name()?;
        if !self.keyword("LOGICAL") {
            return Err(physical());
        }
        let from = self.word().parse().map_err(|_| self.expected("a position such as 0/0"))?;
        Ok(Start { slot, from, options: self.options()? })
    }

    /// `(name ['value'], ...)`, or nothing.
    fn options(&mut self) -> SqlResult<Options> {
        let mut options = Vec::new();
        if !self.symbol('(') {
            return Ok(options);
        }
        loop {
            options.push((self.name()?, self.text('\'')?));
            if self.symbol(')') {
                return Ok(options);
            }
            if !self.symbol(',') {
                return Err(self.expected("\",\" or \")\""));
            }
        }
    }

    fn name(&mut self) -> SqlResult<String> {
        self.text('"')?.ok_or_else(|| self.expected("a name"))
    }

    /// Text in quotes, or a word in lower case.
    fn text(&mut self, quote: char) -> SqlResult<Option<String>> {
        if !self.symbol(quote) {
            let word = self.word();
            return Ok((!word.is_empty()).then(|| word.to_ascii_lowercase()));
        }

        let mut text = String::new();
        loop {
            let (part, rest) = self.0.split_once(quote).ok_or_else(|| self.expected("a closing quote"))?;
            text.push_str(part);
            self.0 = rest.strip_prefix(quote).unwrap_or(rest);
            if !rest.starts_with(quote) {
                return Ok(Some(text));
            }
            text.push(quote);
        }
    }

    /// A keyword, a name, a number or a position. It is empty if none follows.
    fn word(&mut self) -> &'t str {
        let text = self.0.trim_start();
        let end = text.find(|c: char| !c.is_alphanumeric() && !"_$/".contains(c)).unwrap_or(text.len());
        self.0 = &text[end..];
        &text[..end]
    }

    fn keyword(&mut self, keyword: &str) -> bool {
        let mut ahead = *self;
        let is_next = ahead.word() == keyword;
        if is_next {
            *self = ahead;
        }
        is_next
    }

    fn symbol(&mut self, symbol: char) -> bool {
        let rest = self.0.trim_start().strip_prefix(symbol);
        self.0 = rest.unwrap_or(self.0);
        rest.is_some()
    }

    fn expected(&self, what: &str) -> SqlError {
        let place = match self.0.split_whitespace().next() {
            Some(near) => format!("at or near \"{near}\""),
            None => "at end of input".to_owned(),
        };
        SqlError::new(SqlState::SYNTAX_ERROR, format!("syntax error {place}: expected {what}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::{Rng, SeedableRng};

    #[test]
    fn both_spellings_of_the_snapshot_option_are_read() {
        for (options, snapshot) in [
            ("", SnapshotAction::Export),
            ("EXPORT_SNAPSHOT;", SnapshotAction::Export),
            ("USE_SNAPSHOT", SnapshotAction::Use),
            ("NOEXPORT_SNAPSHOT", SnapshotAction::Nothing),
            ("( SNAPSHOT 'nothing')", SnapshotAction::Nothing),
            ("(TWO_PHASE false, SNAPSHOT use)", SnapshotAction::Use),
        ] {
            let parsed =
                parse(&format!("CREATE_REPLICATION_SLOT S1 TEMPORARY LOGICAL \"pgoutput\" {options}"));
            let expected =
                Create { slot: "s1".into(), is_temporary: true, plugin: "pgoutput".into(), snapshot };
            assert_eq!(parsed.unwrap(), Command::Create(expected), "{options}");
        }
    }

    #[test]
    fn quotes_keep_case_and_may_be_doubled() {
        let parsed = parse(r#"START_REPLICATION SLOT "s" LOGICAL 1/A ("A""b" 'it''s', c, d '')"#).unwrap();
        let options =
            vec![("A\"b".into(), Some("it's".into())), ("c".into(), None), ("d".into(), Some(String::new()))];
        assert_eq!(parsed, Command::Start(Start { slot: "s".into(), from: Lsn(0x1_0000_000A), options }));
    }

    #[test]
    fn other_text_is_sql() {
        assert_eq!(keyword("\n IDENTIFY_SYSTEM;"), Some("IDENTIFY_SYSTEM"));
        for sql in ["", "SHOW wal_level", "START TRANSACTION", "identify_system", "IDENTIFY_SYSTEMS"] {
            assert_eq!(keyword(sql), None, "{sql}");
        }
    }

    #[test]
    fn bad_commands_have_their_codes() {
        for (text, code) in [
            ("BASE_BACKUP", "0A000"),
            ("START_REPLICATION 0/0", "0A000"),
            ("CREATE_REPLICATION_SLOT s PHYSICAL", "0A000"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p TWO_PHASE", "0A000"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p (SNAPSHOT 'old')", "22023"),
            ("CREATE_REPLICATION_SLOT s LOGICAL p USE_SNAPSHOT EXPORT_SNAPSHOT", "42601"),
            ("START_REPLICATION SLOT s LOGICAL 0", "42601"),
            ("START_REPLICATION SLOT s LOGICAL 0/0 (a 'b", "42601"),
            ("DROP_REPLICATION_SLOT", "42601"),
            ("IDENTIFY_SYSTEM; SELECT 1", "42601"),
        ] {
            assert_eq!(parse(text).unwrap_err().code().as_str(), code, "{text}");
        }
    }

    #[test]
    fn random_commands_never_panic() {
        let starts = [
            "START_REPLICATION SLOT s LOGICAL 0/0",
            "CREATE_REPLICATION_SLOT s LOGICAL",
            "DROP_REPLICATION_SLOT",
        ];
        let parts = [" ", "(", ")", ",", ";", "'", "\"", "é", "\u{2003}", "1/", "SNAPSHOT", "TWO_PHASE"];
        let mut random = rand::rngs::SmallRng::seed_from_u64(1);
        for round in 0..5_000 {
            let rest: String =
                (0..round % 11).map(|_| parts[random.next_u32() as usize % parts.len()]).collect();
            let _ = parse(&format!("{} {rest}", starts[round % starts.len()]));
        }
    }
}
