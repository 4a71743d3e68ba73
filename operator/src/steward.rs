//! Whether this operator may change a Database's SQL now. Of several clusters only one may: the *steward*.
//!
//! The permit is a row of the database, which the Database's reconcile claims and renews. This is the process's own note of it, for
//! all controllers. Work runs under a [`Charge`]: the permit is not returned while one exists, and the work is cut off if the
//! permit runs out.

use crate::sql::SqlProblem;
use crds::{Database, Region};
use kube::ResourceExt;
use parking_lot::Mutex;
use std::collections::HashMap;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// What the database has answered to a claim.
#[derive(Clone, Copy, Debug)]
pub enum Tenure {
    /// Work may begin, and go on until then.
    Open(Instant),
    /// Work that has begun may go on until then. Another cluster is to take over.
    Closing(Instant),
    Over,
}

struct Term {
    /// Each [`Charge`] of the steward has a receiver.
    until: watch::Sender<Instant>,
    is_open: bool,
}

/// The Databases of which this operator is the steward, by their uids.
pub struct Stewards {
    /// The operator's own name among several clusters.
    cluster: Option<String>,
    terms: Mutex<HashMap<Option<String>, Term>>,
}

/// What this operator may do to the SQL of one Database.
#[derive(Clone)]
pub struct Charge {
    cluster: Option<String>,
    role: Role,
}

#[derive(Clone)]
enum Role {
    /// The Database has no other cluster.
    Alone,
    Steward(watch::Receiver<Instant>),
    Follower,
}

impl Stewards {
    pub fn new(cluster: Option<String>) -> Stewards {
        Stewards { cluster, terms: Mutex::default() }
    }

    pub fn charge(&self, database: &Database) -> Charge {
        let terms = self.terms.lock();
        let role = match terms.get(&database.uid()) {
            _ if database.spec.clusters.is_none() => Role::Alone,
            Some(term) if term.is_open && *term.until.borrow() > Instant::now() => {
                Role::Steward(term.until.subscribe())
            }
            _ => Role::Follower,
        };
        Charge { cluster: self.cluster.clone(), role }
    }

    /// Whether work under the permit goes on, or may begin at any moment.
    pub fn is_working(&self, database: &Database) -> bool {
        self.terms
            .lock()
            .get(&database.uid())
            .is_some_and(|term| term.is_open || term.until.receiver_count() > 0)
    }

    pub fn note(&self, database: &Database, tenure: Tenure) {
        let mut terms = self.terms.lock();
        let (Tenure::Open(until) | Tenure::Closing(until)) = tenure else {
            terms.remove(&database.uid());
            return;
        };

        let new = || Term { until: watch::channel(until).0, is_open: false };
        let term = terms.entry(database.uid()).or_insert_with(new);
        term.is_open = matches!(tenure, Tenure::Open(_));
        term.until.send_replace(until);
    }
}

impl Charge {
    /// Whether it may change SQL. Otherwise it only looks.
    pub fn converges(&self) -> bool {
        !matches!(self.role, Role::Follower)
    }

    /// Whether other clusters have the same resources.
    pub fn is_shared(&self) -> bool {
        !matches!(self.role, Role::Alone)
    }

    /// Whether the pods of a region are in this cluster.
    pub fn runs(&self, region: &Region) -> bool {
        !self.is_shared() || region.cluster == self.cluster
    }

    /// # Errors
    /// Those of `work`. `Busy`: the permit has run out meanwhile.
    pub async fn run<T>(&self, work: impl Future<Output = Result<T, SqlProblem>>) -> Result<T, SqlProblem> {
        let Role::Steward(until) = &self.role else { return work.await };
        tokio::select! {
            biased;
            () = lapse(until.clone()) => Err(SqlProblem::Busy("this cluster is the steward no more".to_owned())),
            done = work => done,
        }
    }
}

/// Ends when the term does.
async fn lapse(mut until: watch::Receiver<Instant>) {
    loop {
        let end = *until.borrow_and_update();
        let is_renewed = tokio::select! {
            biased;
            changed = until.changed() => changed.is_ok(),
            () = sleep_until(end) => false,
        };
        if !is_renewed {
            return;
        }
    }
}

/// What a resource says while SQL differs from it and another cluster is in charge.
pub fn awaited() -> String {
    "the Database's steward has not done it yet: see status.steward, and this resource in that cluster"
        .to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use serde_json::json;
    use std::time::Duration;

    fn database() -> Database {
        let spec = json!({ "regions": [], "clusters": [{ "name": "eu", "domain": "eu.test", "cidrs": [] }] });
        Database::new("shop", serde_json::from_value(spec).unwrap())
    }

    #[tokio::test]
    async fn work_keeps_the_permit_and_ends_with_it() {
        let (stewards, database) = (Stewards::new(Some("eu".to_owned())), database());
        let later = Instant::now() + Duration::from_secs(3_600);
        assert!(!stewards.charge(&database).converges());

        stewards.note(&database, Tenure::Open(later));
        let charge = stewards.charge(&database);
        let mut work = Box::pin(charge.run(std::future::pending::<Result<(), SqlProblem>>()));
        stewards.note(&database, Tenure::Closing(later));
        assert!((&mut work).now_or_never().is_none(), "what has begun goes on");
        assert!(stewards.is_working(&database) && !stewards.charge(&database).converges());

        stewards.note(&database, Tenure::Closing(Instant::now()));
        assert!(matches!(work.await, Err(SqlProblem::Busy(_))));
        drop(charge);
        assert!(!stewards.is_working(&database));
    }
}
