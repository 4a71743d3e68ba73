//! Asks routers, all at once. A round ends when each has answered or is off the roster.

use super::holder::Lease;
use super::mailbox;
use super::message::{Answer, Question, User};
use super::roster::{self, Member};
use futures::future::{join_all, try_join, try_join_all};
use kv::Timestamp;
use prost::Message;
use std::time::Duration;
use tables::error::SqlResult;
use tokio::time::sleep;

/// How long the relay has before a question goes to the mailbox too.
const RELAY_PATIENCE: Duration = Duration::from_millis(400);
/// The pause before the relay is tried again.
const RELAY_RETRY: Duration = Duration::from_millis(250);

/// What the routers have said.
#[derive(Default)]
pub struct Round {
    pub asked: Vec<Member>,
    pub users: Vec<User>,
    /// A router does not have the question's version yet.
    pub is_behind: bool,
    /// A router may have prepared a transaction that the roster does not tell of.
    may_have_prepared: bool,
    /// The latest `Answer::last_write`.
    last_write: Timestamp,
}

impl Round {
    /// Whether the writers of the fenced objects have all committed below `at`. The round must have had no users, and must have asked
    /// a roster that has not changed since `at`.
    pub fn has_no_write_since(&self, at: Timestamp) -> bool {
        self.last_write < at && !self.may_have_prepared
    }

    async fn add(&mut self, lease: &Lease, question: &Question, answer: Answer) {
        // What this router does next must lie above the commits of the users that are gone.
        if lease.db.clock().update(answer.clock).is_err() {
            lease.db.clock().reach(answer.clock.to_timestamp()).await;
        }
        self.users.extend(answer.users);
        self.may_have_prepared |= answer.has_prepared;
        self.last_write.forward(answer.last_write.unwrap_or(Timestamp::MAX));
        self.is_behind |= answer.version < question.version;
    }

    /// Asks those of the roster who have not been asked yet, and then for prepared transactions.
    pub async fn complete(
        &mut self,
        lease: &Lease,
        question: &Question,
        roster: Vec<Member>,
    ) -> SqlResult<()> {
        self.ask_roster(lease, question, roster).await?;
        self.add_prepared(lease, question).await
    }

    /// The first half of `complete`.
    pub async fn ask_roster(
        &mut self,
        lease: &Lease,
        question: &Question,
        mut roster: Vec<Member>,
    ) -> SqlResult<()> {
        self.may_have_prepared |= roster.pop_if(|last| *last == roster::PREPARED).is_some();
        lease.state.lock().members.clone_from(&roster);
        self.ask(lease, question, roster).await
    }

    /// The second half of `complete`.
    pub async fn add_prepared(&mut self, lease: &Lease, question: &Question) -> SqlResult<()> {
        if self.may_have_prepared && !question.uses.is_empty() {
            self.users.extend(Box::pin(super::prepared::users(lease, question)).await?);
        }
        Ok(())
    }

    async fn ask(&mut self, lease: &Lease, question: &Question, mut members: Vec<Member>) -> SqlResult<()> {
        members.retain(|member| !self.asked.contains(member));
        let answers = try_join_all(members.iter().map(|member| one(lease, *member, question))).await?;

        self.asked
            .extend(members.iter().zip(&answers).filter(|(_, a)| a.is_some()).map(|(member, _)| *member));
        self.may_have_prepared |= answers.contains(&None);
        for answer in answers.into_iter().flatten() {
            self.add(lease, question, answer).await;
        }
        Ok(())
    }
}

/// Asks this router, and those that were on the roster when it last looked. `own`: the number of the asker's transaction.
pub async fn known(lease: &Lease, question: &Question, own: u64) -> SqlResult<Round> {
    // A router that has written under a promise need not be on the roster.
    let last_write = lease.state.lock().promises_ended.unwrap_or(Timestamp::MAX);
    let mut round = Round { asked: vec![lease.me], last_write, ..Default::default() };
    round.add(lease, question, lease.answer(question, own).await).await;

    let members = lease.state.lock().members.clone();
    round.ask(lease, question, members).await?;
    Ok(round)
}

/// Asks every router that has joined before this call.
pub async fn all(lease: &Lease, question: &Question, own: u64) -> SqlResult<Round> {
    let (mut round, roster) = try_join(known(lease, question, own), roster::read(&lease.db)).await?;
    round.complete(lease, question, roster).await?;
    Ok(round)
}

/// Asks the routers that have answered an earlier round, and says whether all have answered again.
pub async fn again(lease: &Lease, question: &Question, asked: &[Member]) -> SqlResult<bool> {
    here(lease, question).await;
    let mut round = Round { asked: vec![lease.me], ..Default::default() };
    round.ask(lease, question, asked.to_vec()).await?;
    Ok(asked.iter().all(|member| round.asked.contains(member)))
}

/// Tells this router only.
pub async fn here(lease: &Lease, question: &Question) {
    lease.answer(question, 0).await;
}

/// Tells the other known routers once. One that misses it finds out at its next poll.
pub async fn tell(lease: &Lease, question: &Question) {
    let mut members = lease.state.lock().members.clone();
    members.retain(|member| *member != lease.me);
    join_all(members.into_iter().map(|member| relayed(lease, member, question))).await;
}

/// Tells one router once, which may be this one.
pub async fn tell_one(lease: &Lease, member: Member, question: &Question) {
    if member == lease.me {
        here(lease, question).await;
    } else {
        relayed(lease, member, question).await;
    }
}

pub(super) async fn relayed(lease: &Lease, member: Member, question: &Question) -> Option<Answer> {
    let answer = lease.routers.get()?.ask(member.router_id, question.encode_to_vec().into()).await?;
    Answer::decode(answer).ok().filter(|answer| answer.incarnation == member.incarnation)
}

/// `None`: the member is off the roster.
async fn one(lease: &Lease, member: Member, question: &Question) -> SqlResult<Option<Answer>> {
    let failed = tokio::sync::Notify::new();
    let by_relay = async {
        loop {
            if let Some(answer) = relayed(lease, member, question).await {
                return answer;
            }
            failed.notify_one();
            sleep(RELAY_RETRY).await;
        }
    };
    let by_mail = async {
        let _ = tokio::time::timeout(RELAY_PATIENCE, failed.notified()).await;
        Box::pin(mailbox::ask(&lease.db, member, question)).await
    };

    tokio::select! {
        biased;
        answer = by_relay => Ok(Some(answer)),
        answer = by_mail => answer,
    }
}
