//! Waits until the users of objects are gone. Only a change that has met a user gets as far as a pause.

use crate::lease::{Lease, Question, Use, User, Wait, ask};
use runtime::watch::{self, Kind, Subject};
use tables::error::SqlResult;
use tokio::time::{Duration, Instant, sleep};

const PAUSE_MIN: Duration = Duration::from_millis(1);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// The pause between two rounds prolongs a wait by a quarter at most.
pub async fn pause(since: Instant) {
    sleep((since.elapsed() / 4).clamp(PAUSE_MIN, PAUSE_MAX)).await;
}

/// Until every router has the question's version, and no user of an older one.
pub async fn older_users(lease: &Lease, mut question: Question, wait: &Wait<'_>) -> SqlResult<()> {
    let _watched = watch::begin(Kind::OldCatalog, Subject::Version(question.version));
    let _span = runtime::trace::span("schema wait");
    let started = Instant::now();
    let mut round = ask::all(lease, &question, wait.waiter.own).await?;
    question.update = None;

    let draining = async move {
        while !round.users.is_empty() || round.is_behind {
            wait.set_users(round.users);
            pause(started).await;
            round = ask::all(lease, &question, wait.waiter.own).await?;
        }
        Ok(())
    };
    wait.waiter.within_lock_timeout(draining).await
}

/// Until those who use the objects now have ended; others may come meanwhile. Gives the time that the last round took.
pub async fn present_users(lease: &Lease, uses: &[Use], wait: &Wait<'_>) -> SqlResult<Duration> {
    let _watched = watch::begin(Kind::OldCatalog, "the users of what it changes");
    let _span = runtime::trace::span("schema wait");
    let question =
        Question { uses: uses.to_vec(), is_for_job: !wait.waiter.has_client(), ..Default::default() };
    let started = Instant::now();
    let mut present = ask::all(lease, &question, wait.waiter.own).await?.users;
    loop {
        let asked = Instant::now();
        let users = ask::all(lease, &question, wait.waiter.own).await?.users;
        let identity = |user: &User| (user.router_id, user.number);
        present =
            users.into_iter().filter(|user| present.iter().any(|p| identity(p) == identity(user))).collect();

        wait.set_users(present.clone());
        if present.is_empty() {
            return Ok(asked.elapsed());
        }
        pause(started).await;
    }
}
