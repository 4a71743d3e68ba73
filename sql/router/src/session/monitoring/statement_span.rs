//! The span of a statement, by OpenTelemetry's semantic conventions for databases. It has no constant, parameter or error message.

use planner::parse::Statement;
use planner::parse::ast::{SetExpr, StatementKind, TableExpr};
use planner::parse::normal_form::normal_text;
use runtime::trace::{self, Caller, Kind, Parent, Span};
use std::sync::Arc;
use tables::error::SqlState;

/// Of `db.query.text`.
const TEXT_BYTES_MAX: usize = 4 << 10;
/// A longer statement is not read a second time for its text.
const SOURCE_BYTES_MAX: usize = 1 << 20;

/// What is known of a sampled statement so far. The span gets it when this is dropped.
pub(crate) struct StatementSpan {
    span: Span,
    database: Arc<str>,
    /// Several if they came in one simple query; none if the text did not parse.
    pub statements: Vec<Arc<Statement>>,
    /// A statement that is only parsed, described or bound does not count as an execution.
    pub is_executed: bool,
    pub rows: Option<u64>,
    pub error: Option<SqlState>,
}

impl StatementSpan {
    /// `None`: it is not sampled.
    pub fn begin(caller: Option<Caller>, database: &Arc<str>, pid: u64) -> Option<Box<StatementSpan>> {
        let span = trace::root("meridian", caller);
        span.is_recorded().then(|| {
            Box::new(StatementSpan {
                span: span
                    .of_kind(Kind::Server)
                    .with("db.system.name", "meridian")
                    .with("meridian.session.pid", pid),
                database: database.clone(),
                statements: Vec::new(),
                is_executed: false,
                rows: None,
                error: None,
            })
        })
    }

    pub fn as_parent(&self) -> Parent {
        self.span.as_parent()
    }

    fn with_summary(&self, mut span: Span) -> Span {
        let (operation, table) = match &self.statements[..] {
            [] => return span,
            [_] if !self.is_executed => ("PREPARE".to_owned(), None),
            [one] => (operation(one), table(one)),
            several => {
                span = span.with("db.operation.batch.size", several.len() as u64);
                ("BATCH".to_owned(), None)
            }
        };

        let mut summary = operation.clone();
        if let Some(table) = table {
            summary = format!("{operation} {table}");
            span = span.with_text("db.collection.name", || table);
        }
        span.with_text("db.operation.name", || operation)
            .with_text("db.query.summary", || summary.clone())
            .named(summary)
    }

    fn text(&self) -> String {
        // The name of an unknown column is often a value in the wrong quotes.
        if self.error == Some(SqlState::UNDEFINED_COLUMN) {
            return String::new();
        }

        let mut text = String::new();
        for statement in &self.statements {
            let separator = if text.is_empty() { "" } else { "; " };
            let room = TEXT_BYTES_MAX.saturating_sub(text.len() + separator.len());
            if room == 0 || statement.text.len() > SOURCE_BYTES_MAX {
                break;
            }
            text.push_str(separator);
            text.push_str(&normal_text(&statement.text, room));
        }
        text
    }
}

impl Drop for StatementSpan {
    fn drop(&mut self) {
        let span = std::mem::take(&mut self.span).with_text("db.namespace", || self.database.to_string());
        let mut span = self.with_summary(span);

        let text = self.text();
        if !text.is_empty() {
            span = span.with_text("db.query.text", || text);
        }
        if let [one] = &self.statements[..] {
            span = span.with_text("meridian.query.id", || one.fingerprint.cast_signed().to_string());
            if let (StatementKind::Query(_), Some(rows)) = (&one.kind, self.rows) {
                span = span.with("db.response.returned_rows", rows);
            }
        }
        if let Some(code) = self.error.map(SqlState::label) {
            span = span.with("db.response.status_code", code).failed(code);
        }
        drop(span);
    }
}

fn operation(statement: &Statement) -> String {
    let word = match &statement.kind {
        StatementKind::Empty => "EMPTY",
        StatementKind::Query(_) => "SELECT",
        StatementKind::Insert(_) => "INSERT",
        StatementKind::Update(_) => "UPDATE",
        StatementKind::Delete(_) => "DELETE",
        StatementKind::Merge(_) => "MERGE",
        // It has parsed, so it begins with a key word.
        _ => statement.text.split(|c: char| !c.is_ascii_alphabetic()).next().unwrap_or_default(),
    };
    word.to_ascii_uppercase()
}

/// The table that a statement writes, or the only one in its FROM.
fn table(statement: &Statement) -> Option<String> {
    let name = match &statement.kind {
        StatementKind::Insert(insert) => &insert.table,
        StatementKind::Update(update) => &update.table,
        StatementKind::Delete(delete) => &delete.table,
        StatementKind::Merge(merge) => &merge.table,
        StatementKind::Query(query) if query.with.is_none() => {
            let SetExpr::Select(select) = &query.body else { return None };
            let [TableExpr::Table { name, .. }] = &select.from[..] else { return None };
            name
        }
        _ => return None,
    };
    Some(name.schema.as_ref().map_or_else(|| name.name.clone(), |schema| format!("{schema}.{}", name.name)))
}
