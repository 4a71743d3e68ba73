//! What the requests of a transaction cost, by the region of the cells that were asked. Counted only after somebody has begun
//! to measure.

use kv::{BatchReply, BatchRequest, Reply};
use parking_lot::Mutex;
use prost::Message;
use proto::TrafficClass;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

/// What went to the cells of one region, and what came back.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegionCost {
    /// Messages that waited for an answer, also those that had to be sent again.
    pub requests: u64,
    pub sent_bytes: u64,
    pub received_bytes: u64,
    /// Rows in the answers, without those of the catalog and of look-ups.
    pub rows: u64,
}

/// Filled by the sender. Of a domicile that hides its keys only the way to its gateway is known.
#[derive(Debug, Default)]
pub struct Cost {
    regions: Mutex<BTreeMap<String, RegionCost>>,
    /// Counts the rows in the output of a program, whose format only the program's sender knows.
    rows_in_output: OnceLock<fn(&[u8]) -> u64>,
}

impl Cost {
    pub fn count_outputs_by(&self, rows_in_output: fn(&[u8]) -> u64) {
        self.rows_in_output.get_or_init(|| rows_in_output);
    }

    /// Notes a request to a region and its answer, if one came.
    pub fn note(&self, region: &str, request: &BatchRequest, reply: Option<&BatchReply>) {
        let is_of_statement = TrafficClass::of_batch(request) == TrafficClass::Statements;
        let rows = reply.filter(|_| is_of_statement).map_or(0, |reply| self.rows_in(reply));

        let mut regions = self.regions.lock();
        let cost = regions.entry(region.to_owned()).or_default();
        cost.requests += 1;
        cost.sent_bytes += request.encoded_len() as u64;
        cost.received_bytes += reply.map_or(0, |reply| reply.encoded_len() as u64);
        cost.rows += rows;
    }

    fn rows_in(&self, reply: &BatchReply) -> u64 {
        let rows = reply.replies.iter().map(|r| match &r.reply {
            Some(Reply::Get(got)) => u64::from(got.value.is_some()),
            Some(Reply::Scan(page)) => match (page.output.as_deref(), self.rows_in_output.get()) {
                (Some(output), Some(rows_in_output)) => rows_in_output(output),
                _ => page.rows.len() as u64,
            },
            Some(Reply::Task(task)) => task.rows,
            _ => 0,
        });
        rows.sum::<u64>() + reply.prefetched.len() as u64
    }
}

/// What a transaction costs from the moment on at which it was made. Outlives the transaction's end, so that the commit counts.
#[derive(Clone, Debug)]
pub struct Measure {
    cost: Arc<Cost>,
    before: BTreeMap<String, RegionCost>,
}

impl Measure {
    pub fn new(cost: Arc<Cost>) -> Measure {
        let before = cost.regions.lock().clone();
        Measure { cost, before }
    }
    /// The regions that were asked since, by name.
    pub fn so_far(&self) -> BTreeMap<String, RegionCost> {
        let mut now = self.cost.regions.lock().clone();
        for (region, cost) in &mut now {
            let before = self.before.get(region).copied().unwrap_or_default();
            cost.requests -= before.requests;
            cost.sent_bytes -= before.sent_bytes;
            cost.received_bytes -= before.received_bytes;
            cost.rows -= before.rows;
        }
        now.retain(|_, cost| cost.requests > 0);
        now
    }
}
