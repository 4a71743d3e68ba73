//! Which messages of the protocol make up one statement, and so one span.
//!
//! ```text
//! Query                                     one span, however many statements it has
//! [Parse] Bind [Describe] Execute [Sync]    one span; the commit at Sync belongs to the last statement before it
//! Parse [Describe] Sync                     a span PREPARE; each later execution has its own
//! ```
//! A prepared statement keeps the `traceparent` of its text, and hands it to its portals.

use super::statement_span::StatementSpan;
use super::traceparent;
use crate::wire::{Frontend, Wire};
use planner::parse::Statement;
use runtime::trace::{self, Caller, Parent, Span};
use std::sync::Arc;
use tables::error::SqlError;

/// The last message of the statement under way.
#[derive(Default, PartialEq, Eq)]
enum Stage {
    /// There is no such statement.
    #[default]
    Idle,
    /// With the name of the prepared statement.
    Parse(String),
    /// With the name of the portal.
    Bind(String),
    Execute,
    /// The statement ends with this message.
    Last,
}

/// What a session knows of its traces. Nothing is kept while tracing is off.
pub(crate) struct Traces {
    database: Arc<str>,
    pid: u64,
    stage: Stage,
    caller: Option<Caller>,
    /// Of the statement under way, if it is sampled.
    span: Option<Box<StatementSpan>>,
    /// Of the last statement since Sync. It may have ended.
    parent: Parent,
}

impl Traces {
    pub fn new(database: Arc<str>, pid: u64) -> Traces {
        Traces { database, pid, stage: Stage::Idle, caller: None, span: None, parent: Parent::default() }
    }

    /// Gives the span under which a message is handled. `named` finds the statement that Bind or Execute names, with its caller.
    pub fn begin_message(
        &mut self,
        message: &Frontend,
        named: impl FnOnce() -> Option<(Arc<Statement>, Option<Caller>)>,
    ) -> Parent {
        if !trace::is_on() {
            return Parent::default();
        }

        match message {
            Frontend::Query(text) => {
                self.begin_statement(text.as_deref().ok().and_then(traceparent::caller));
                self.stage = Stage::Last;
            }
            Frontend::Parse { name, query, .. } => {
                self.begin_statement(query.as_deref().ok().and_then(traceparent::caller));
                self.stage = Stage::Parse(name.clone());
            }
            Frontend::Bind(bind) => {
                if !matches!(&self.stage, Stage::Parse(name) if *name == bind.statement) {
                    self.begin_prepared(named());
                }
                self.stage = Stage::Bind(bind.portal.clone());
            }
            Frontend::Execute { portal, .. } => {
                if !matches!(&self.stage, Stage::Bind(name) if name == portal) {
                    self.begin_prepared(named());
                }
                self.note_execution(None);
                self.stage = Stage::Execute;
            }
            Frontend::Sync => self.stage = Stage::Last,
            // The client may now be silent for any time.
            Frontend::Flush => self.end_statement(),
            _ => {}
        }
        self.parent.clone()
    }

    /// Ends the statement's span, unless more messages belong to it.
    pub fn end_message(&mut self, wire: &Wire) {
        match self.stage {
            Stage::Last => {
                self.end_statement();
                self.parent = Parent::default();
            }
            Stage::Execute if !wire.next_is_sync() => self.end_statement(),
            _ => {}
        }
    }

    fn begin_statement(&mut self, caller: Option<Caller>) {
        self.end_statement();
        self.caller = caller;
        self.span = StatementSpan::begin(caller, &self.database, self.pid);
        self.parent = self.span.as_ref().map(|span| span.as_parent()).unwrap_or_default();
    }

    fn begin_prepared(&mut self, named: Option<(Arc<Statement>, Option<Caller>)>) {
        let (statement, caller) = named.unzip();
        self.begin_statement(caller.flatten());
        self.note_statements(&statement);
    }

    fn end_statement(&mut self) {
        (self.stage, self.caller, self.span) = (Stage::Idle, None, None);
    }

    /// The application's span that the text of the statement under way names.
    pub fn caller(&self) -> Option<Caller> {
        self.caller
    }

    pub fn note_statements<'a>(&mut self, statements: impl IntoIterator<Item = &'a Arc<Statement>>) {
        if let Some(span) = &mut self.span {
            span.statements = statements.into_iter().cloned().collect();
        }
    }

    /// `rows`: those of its tag, if it has come to its end.
    pub fn note_execution(&mut self, rows: Option<u64>) {
        // Bind may take the Execute behind it along.
        if matches!(self.stage, Stage::Bind(_)) {
            self.stage = Stage::Execute;
        }
        if let Some(span) = &mut self.span {
            (span.is_executed, span.rows) = (true, rows);
        }
    }

    pub fn note_error(&mut self, error: &SqlError) {
        if let Some(span) = &mut self.span {
            span.error = Some(error.code());
            self.stage = Stage::Last;
        }
    }
}

/// Covers what lies between an attempt that has failed with `error` and the next one.
pub(crate) fn retry(error: &SqlError, attempt: u32) -> Span {
    trace::span("retry")
        .with("meridian.retry.cause", error.code().label())
        .with("meridian.retry.attempt", u64::from(attempt))
}
