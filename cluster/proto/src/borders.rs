//! What the bytes on a link between two regions were about: which table, which range, or the remote tasks of which domicile.

use kv::figures::BorderBytes;
use kv::{BatchReply, BatchRequest, Request, key};
use parking_lot::Mutex;
use prost::Message;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Tables, domiciles or ranges that one direction of a link counts. Beyond that, the half with the fewest bytes is forgotten.
const SUBJECTS_MAX: usize = 32 << 10;

#[derive(Clone, Copy)]
enum Subject {
    Table(u32),
    Domicile(u32),
    Range(u64),
}

impl Subject {
    fn of(request: &Request) -> Option<Subject> {
        match request {
            Request::Task(task) => Some(Subject::Domicile(task.domicile_id)),
            _ if request.is_admin() || matches!(request, Request::RangeInfo(_)) => None,
            _ => {
                let table = key::split_prefix(&request.span().start).ok()?.1;
                (table >= key::TABLE_FIRST_USER).then_some(Subject::Table(table))
            }
        }
    }

    fn count(self, border: &mut BorderBytes, bytes: usize) {
        let (counts, id) = match self {
            Subject::Table(id) => (&mut border.by_table, u64::from(id)),
            Subject::Domicile(id) => (&mut border.by_domicile, u64::from(id)),
            Subject::Range(id) => (&mut border.by_range, id),
        };
        *counts.entry(id).or_default() += bytes as u64;
        if counts.len() > SUBJECTS_MAX {
            forget_smaller_half(counts);
        }
    }
}

fn forget_smaller_half(counts: &mut BTreeMap<u64, u64>) {
    let mut by_bytes: Vec<(u64, u64)> = counts.iter().map(|(id, bytes)| (*bytes, *id)).collect();
    by_bytes.sort_unstable();
    for (_, id) in &by_bytes[..by_bytes.len() / 2] {
        counts.remove(id);
    }
}

/// The counts of one link that leads to another region.
pub struct Border {
    outward: Mutex<BorderBytes>,
    inward: Mutex<BorderBytes>,
}

impl Border {
    pub(crate) fn new(from: &str, to: &str) -> Border {
        let way = |from: &str, to: &str| {
            let (from_region, to_region) = (from.to_owned(), to.to_owned());
            Mutex::new(BorderBytes { from_region, to_region, ..Default::default() })
        };
        Border { outward: way(from, to), inward: way(to, from) }
    }

    pub(crate) fn counts(&self) -> [BorderBytes; 2] {
        let outward = self.outward.lock().clone();
        [outward, self.inward.lock().clone()]
    }

    /// Notes commands or a snapshot of a range.
    pub fn note_replication(&self, range_id: u64, bytes: usize) {
        Subject::Range(range_id).count(&mut self.outward.lock(), bytes);
    }

    /// Notes the requests of a batch, each for its own table. The header is counted for none.
    pub fn note_batch(self: Arc<Self>, batch: &BatchRequest) -> NotedBatch {
        let subjects: Vec<_> =
            batch.requests.iter().map(|r| r.request.as_ref().and_then(Subject::of)).collect();
        for (subject, request) in subjects.iter().zip(&batch.requests) {
            if let Some(subject) = subject {
                subject.count(&mut self.outward.lock(), request.encoded_len());
            }
        }
        NotedBatch { border: self, subjects }
    }
}

/// A batch whose reply is still to be counted.
pub struct NotedBatch {
    border: Arc<Border>,
    /// Of each request.
    subjects: Vec<Option<Subject>>,
}

impl NotedBatch {
    pub fn note_reply(self, reply: &BatchReply) {
        if let Some(Some(table)) = self.subjects.first().filter(|_| !reply.prefetched.is_empty()) {
            table.count(&mut self.border.inward.lock(), kv::prefetch::bytes_of(&reply.prefetched));
        }
        for (subject, reply) in self.subjects.iter().zip(&reply.replies) {
            if let Some(subject) = subject {
                subject.count(&mut self.border.inward.lock(), reply.encoded_len());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::reply::ReplyUnion;
    use kv::request::Get;
    use kv::{DomicileId, Reply};

    #[test]
    fn each_request_and_its_reply_count_for_their_own_table() {
        let get =
            |table| Request::Get(Get { key: key::index_prefix(DomicileId(16), table, 1).into(), lock: 0 });
        let batch =
            BatchRequest::new(Default::default(), [get(100), get(key::TABLE_SEQUENCE), get(101), get(100)]);
        let one: ReplyUnion = Reply::Get(Default::default()).into();
        let (sent, received) = (batch.requests[0].encoded_len() as u64, one.encoded_len() as u64);

        let border = Arc::new(Border::new("eu", "us"));
        border
            .clone()
            .note_batch(&batch)
            .note_reply(&BatchReply { replies: vec![one; 4], ..Default::default() });

        let [outward, inward] = border.counts();
        assert_eq!(outward.by_table, BTreeMap::from([(100, 2 * sent), (101, sent)]));
        assert_eq!(inward.by_table, BTreeMap::from([(100, 2 * received), (101, received)]));
        assert_eq!((inward.from_region.as_str(), inward.to_region.as_str()), ("us", "eu"));
    }

    #[test]
    fn ranges_that_come_and_go_do_not_push_out_a_busy_one() {
        let border = Border::new("eu", "us");
        border.note_replication(2, 1_000);
        for range_id in 3..SUBJECTS_MAX as u64 + 9 {
            border.note_replication(range_id, 1);
        }

        let [outward, _] = border.counts();
        assert!(outward.by_range.len() < SUBJECTS_MAX);
        assert_eq!(outward.by_range[&2], 1_000);
    }
}
