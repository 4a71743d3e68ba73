//! Runs compactions as background work, which gives its core to statements and keeps a share of the time.
//!
//! fjall has no rate limiter. A compaction filter is called for each row while the tree's locks are free, so it can yield there.

use fjall::compaction::filter::{
    CompactionFilter, CompactionFilterResult, Context, Factory, ItemAccessor, Verdict,
};
use txn::background::{self, Paced};

pub(super) struct Brake;

impl Factory for Brake {
    fn name(&self) -> &str {
        "brake"
    }

    fn make_filter(&self, _: &Context) -> Box<dyn CompactionFilter> {
        Box::new(Braked { _paced: Paced::begin() })
    }
}

/// One compaction, which fjall begins and ends on one thread.
struct Braked {
    _paced: Paced,
}

impl CompactionFilter for Braked {
    fn filter_item(&mut self, _: ItemAccessor<'_>, _: &Context) -> CompactionFilterResult {
        background::step();
        Ok(Verdict::Keep)
    }
}
