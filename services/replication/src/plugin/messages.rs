//! A change stream as a sequence of encoded messages, each with its position.

use super::options::Options;
use super::table::Tables;
use super::{pgoutput_format, text_format};
use crate::changes::{ChangeStream, Event, Request, Selection, Source};
use crate::pgoutput::{Lsn, Message};
use bytes::{Bytes, BytesMut};
use datum::EvalContext;
use router::session::shared::SessionShared;
use std::collections::VecDeque;
use std::sync::Arc;
use tables::error::SqlResult;

#[derive(Clone, Debug)]
pub enum Item {
    Message(Output),
    /// Every transaction that commits below this position has been yielded.
    Progress(Lsn),
}

#[derive(Clone, Debug)]
pub struct Output {
    /// For a commit, the end of its transaction.
    pub lsn: Lsn,
    pub xid: u32,
    pub data: Bytes,
    pub is_commit: bool,
    /// The message describes a table or a type for the change at `lsn`, which follows.
    pub is_description: bool,
}

/// An output plug-in with valid options.
pub struct Decoder {
    database_id: u32,
    options: Options,
    selection: Selection,
    tables: Tables,
}

impl Decoder {
    /// `eval` has the settings by which values are formatted.
    ///
    /// # Errors
    /// The plug-in or an option is unknown or unsupported.
    pub fn new(
        session: Arc<SessionShared>,
        eval: EvalContext,
        plugin: &str,
        options: &[(String, Option<String>)],
    ) -> SqlResult<Decoder> {
        let (catalog, options) = (session.catalog(), Options::parse(plugin, options)?);
        let database_id = catalog.database_id;

        let existing = catalog.snapshot.publications(database_id);
        let with_oid =
            |name: &String| (name.clone(), existing.iter().find(|own| own.name == *name).map(|own| own.oid));
        let selection = match &options {
            Options::Pgoutput { publications, .. } => {
                Selection::Publications(publications.iter().map(with_oid).collect())
            }
            Options::TestDecoding(_) => Selection::AllTables,
        };
        Ok(Decoder { database_id, options, selection, tables: Tables::new(session, eval) })
    }

    /// Empty for `test_decoding`, which reads all tables.
    pub fn publications(&self) -> &[String] {
        match &self.options {
            Options::Pgoutput { publications, .. } => publications,
            Options::TestDecoding(_) => &[],
        }
    }

    pub fn is_binary(&self) -> bool {
        !matches!(self.options, Options::TestDecoding(options) if !options.is_binary)
    }

    /// Begins with the first transaction that commits at or above `from`. Without `until` the stream has no end.
    pub fn start(self, source: Source, from: Lsn, until: Option<Lsn>) -> Messages {
        let selection = self.selection.clone();
        let request = Request { database_id: self.database_id, selection, from, until };
        let changes = ChangeStream::open(source, request);
        Messages { decoder: self, changes, xid: 0, pending: VecDeque::new(), buffer: BytesMut::new() }
    }
}

pub struct Messages {
    decoder: Decoder,
    changes: ChangeStream,
    /// The id of the open transaction.
    xid: u32,
    /// The remaining items of one event.
    pending: VecDeque<Item>,
    buffer: BytesMut,
}

impl Messages {
    /// Returns `None` at the end of the stream. Cancel-safe.
    ///
    /// # Errors
    /// The change stream has failed, or a value cannot be formatted. Do not call it again.
    pub async fn next(&mut self) -> SqlResult<Option<Item>> {
        if self.pending.is_empty()
            && let Some(event) = self.changes.next().await?
        {
            self.encode(&event)?;
        }
        Ok(self.pending.pop_front())
    }

    fn encode(&mut self, event: &Event) -> SqlResult<()> {
        let lsn = match event {
            Event::Begin { lsn, commit } => {
                self.xid = commit.xid();
                *lsn
            }
            Event::Row { lsn, .. } | Event::Truncate { lsn, .. } => *lsn,
            Event::Commit(commit) => commit.end_lsn(),
            Event::Resolved(position) => {
                self.pending.push_back(Item::Progress(*position));
                self.buffer = BytesMut::new();
                return Ok(());
            }
        };
        let (xid, is_commit) = (self.xid, matches!(event, Event::Commit(_)));
        let output = |data: Bytes| Output { lsn, xid, data, is_commit, is_description: false };

        match self.decoder.options {
            Options::Pgoutput { values, .. } => {
                for message in pgoutput_format::messages(&mut self.decoder.tables, values, event)? {
                    message.encode(&mut self.buffer);
                    let is_description = matches!(message, Message::Relation(_) | Message::Type { .. });
                    self.pending.push_back(Item::Message(Output {
                        is_description,
                        ..output(self.buffer.split().freeze())
                    }));
                }
            }
            Options::TestDecoding(options) => {
                let line = text_format::line(&mut self.decoder.tables, options, event)?;
                self.pending.extend(line.map(|line| Item::Message(output(line.into()))));
            }
        }
        Ok(())
    }
}
