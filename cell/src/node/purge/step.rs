//! The steps of a purge in a cell, and what one purge is about.

use kv::{DomicileId, Span, StoreId, Timestamp, key};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PurgeStep {
    /// Intents, markers and records of transactions from before the horizon.
    Records,
    /// Old versions, large values and cleared spans.
    Collect,
    CutLog,
    Columns,
    RewriteLog,
    Journals,
    Tables,
}

impl PurgeStep {
    /// In the order in which they run.
    pub const ALL: [PurgeStep; 7] = [
        PurgeStep::Records,
        PurgeStep::Collect,
        PurgeStep::CutLog,
        PurgeStep::Columns,
        PurgeStep::RewriteLog,
        PurgeStep::Journals,
        PurgeStep::Tables,
    ];

    pub fn name(self) -> &'static str {
        match self {
            PurgeStep::Records => "records",
            PurgeStep::Collect => "collect",
            PurgeStep::CutLog => "cut-log",
            PurgeStep::Columns => "columns",
            PurgeStep::RewriteLog => "rewrite-log",
            PurgeStep::Journals => "journals",
            PurgeStep::Tables => "tables",
        }
    }

    /// Completes "the purge waits for".
    pub(super) fn activity(self) -> &'static str {
        match self {
            PurgeStep::Records => "the end and the clean-up of transactions that began before the purge",
            PurgeStep::Collect => "garbage collection",
            PurgeStep::CutLog => "the truncation of Raft logs",
            PurgeStep::Columns => "the removal of columnar files",
            PurgeStep::RewriteLog => "the rewrite of the Raft log",
            PurgeStep::Journals => "the replacement of the journals",
            PurgeStep::Tables => "the compaction of the store",
        }
    }

    pub(super) fn log(self, store: StoreId) {
        tracing::info!(%store, step = self.name(), "purge step");
    }
}

pub(super) struct Task {
    pub domiciles: Vec<DomicileId>,
    pub horizon: Timestamp,
    pub skipped: Vec<PurgeStep>,
}

impl Task {
    pub fn runs(&self, step: PurgeStep) -> bool {
        !self.skipped.contains(&step)
    }

    /// Whether a span, which is within one domicile, is purged.
    pub fn covers(&self, span: &Span) -> bool {
        key::domicile_of(&span.start).is_ok_and(|domicile| self.domiciles.contains(&domicile))
    }
}
