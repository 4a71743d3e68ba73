//! The classes of work, and for whom it is done.

use kv::{BatchRequest, DomicileId, Request};

/// In the order in which they are served.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Class {
    /// What keeps the cluster together: Raft, leases, the heartbeats of transactions, and the system domicile.
    Liveness,
    /// Work that others wait for: commits, further statements of open transactions, the resolution of intents that are in the way.
    Awaited,
    Short,
    /// Queries that DataFusion runs, COPY and schema changes.
    Long,
    /// Jobs, backups, compactions and the clean-up after large writes.
    Background,
}

/// Within a class, tenants take turns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Tenant {
    /// Of a statement.
    Database(u32),
    /// Of a batch. A cell knows no databases, but each has domiciles of its own.
    Domicile(DomicileId),
}

impl Class {
    /// In the order of declaration.
    pub const ALL: [Class; 5] =
        [Class::Liveness, Class::Awaited, Class::Short, Class::Long, Class::Background];

    /// Its name in metrics, traces and `pg_stat_activity`.
    pub fn name(self) -> &'static str {
        match self {
            Class::Liveness => "liveness",
            Class::Awaited => "awaited",
            Class::Short => "short",
            Class::Long => "long",
            Class::Background => "background",
        }
    }

    /// Of a batch for a range of `domicile`.
    pub fn of_batch(batch: &BatchRequest, domicile: DomicileId) -> Class {
        let header = &batch.header;
        let is_vital = |request: &Request| {
            request.is_admin() || matches!(request, Request::HeartbeatTxn(_) | Request::RangeInfo(_))
        };
        if domicile == DomicileId::SYSTEM || batch.iter().any(is_vital) {
            return Class::Liveness;
        }

        // Also a job's transaction has locks until it ends.
        let ends_txn = |request: &Request| {
            matches!(request, Request::EndTxn(_) | Request::Stage(_) | Request::Conclude(_))
        };
        if header.is_awaited || batch.iter().any(ends_txn) {
            return Class::Awaited;
        }

        // Who reads the changes of a near replica follows the present, in small pieces.
        let is_piece = |request: &Request| match request {
            Request::Ingest(_) | Request::ResolveIntent(_) => true,
            Request::Changes(_) => !header.follower_read,
            other => other.is_plain_scan(),
        };
        if header.is_background {
            return if batch.iter().all(is_piece) { Class::Background } else { Class::Long };
        }
        if header.program.is_some() || batch.iter().any(|request| matches!(request, Request::WriteBlock(_))) {
            return Class::Long;
        }

        let has_written = header.txn.as_ref().is_some_and(|txn| txn.sequence > 0 || txn.has_record);
        let only_reads = batch.iter().all(|request| matches!(request, Request::Get(_) | Request::Scan(_)));
        if only_reads && !has_written { Class::Short } else { Class::Awaited }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kv::{Header, Txn, request::Scan};

    fn of(header: &Header, request: Request) -> Class {
        Class::of_batch(&BatchRequest::new(header.clone(), [request]), DomicileId(16))
    }

    fn scan() -> Request {
        Request::Scan(Scan::default())
    }

    #[test]
    fn what_ends_a_transaction_goes_before_what_begins_one() {
        let new = Header::default();
        let writing = Header { txn: Some(Txn { sequence: 1, ..Default::default() }), ..Default::default() };

        assert_eq!([of(&new, scan()), of(&writing, scan())], [Class::Short, Class::Awaited]);
        assert_eq!(of(&new, Request::EndTxn(Default::default())), Class::Awaited);
        assert_eq!(of(&writing, Request::WriteBlock(Default::default())), Class::Long);
        assert_eq!(of(&writing, Request::HeartbeatTxn(Default::default())), Class::Liveness);
    }

    #[test]
    fn a_piece_of_a_job_is_background_work_unless_it_is_awaited_or_of_the_system() {
        let job = Header { is_background: true, ..Default::default() };
        assert_eq!([of(&job, scan()), of(&job, Request::Ingest(Default::default()))], [Class::Background; 2]);
        assert_eq!(of(&Header { is_awaited: true, ..job.clone() }, scan()), Class::Awaited);
        assert_eq!(of(&job, Request::EndTxn(Default::default())), Class::Awaited);

        let near = Header { follower_read: true, ..job.clone() };
        assert_eq!(of(&near, Request::Changes(Default::default())), Class::Long);
        assert_eq!(Class::of_batch(&BatchRequest::new(job, [scan()]), DomicileId::SYSTEM), Class::Liveness);
    }
}
