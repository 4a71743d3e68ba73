//! Sends the fragments of a query to other regions, as reading tasks of its transaction.

use catalog::DatabaseDescriptor;
use exec::{BoxError, FragmentSender};
use futures::future::BoxFuture;
use planner::distribute::{self, Gateway, Site};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tables::SqlError;
use tables::query::QueryContext;
use txn::{ReadingTask, Transaction};

pub struct Sender {
    txn: Transaction,
    database: Arc<DatabaseDescriptor>,
    has_given_up: AtomicBool,
}

impl Sender {
    /// `None`: the query has no fragments.
    pub fn of(query: &QueryContext, txn: &Transaction) -> Option<Arc<dyn FragmentSender>> {
        let database = query.catalog.snapshot.database_by_id(query.catalog.database_id)?;
        let is_wanted =
            !database.regions.is_empty() && !txn.reads_the_past() && distribute::is_wanted(&query.eval);
        is_wanted.then(|| {
            Arc::new(Sender { txn: txn.clone(), database: database.clone(), has_given_up: false.into() }) as _
        })
    }
}

impl FragmentSender for Sender {
    fn gateway(&self) -> Option<Gateway<'_>> {
        (!self.has_given_up.load(Relaxed))
            .then(|| Gateway { region: self.txn.gateway_region(), database: &self.database })
    }

    fn send(&self, site: &Site, code: Vec<u8>) -> BoxFuture<'static, Result<Option<Vec<u8>>, BoxError>> {
        let (txn, task) = (
            self.txn.clone(),
            ReadingTask { domicile: site.domicile, work: code.into(), spans: site.spans.clone() },
        );
        let sent: BoxFuture<'static, _> = Box::pin(async move {
            let found = txn.read_by_task(task).await.map_err(SqlError::from)?;
            Ok(found.map(|found| found.bytes.into()))
        });
        // Operators stop polling at any time, and a read that is under way holds up its transaction's refresh.
        Box::pin(txn::driven(sent))
    }

    fn give_up(&self) {
        self.has_given_up.store(true, Relaxed);
    }
}
