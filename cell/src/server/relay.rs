//! Passes questions from one router to others, and their answers back.
//!
//! Routers have no address that other processes know. Each one listens at one cell, and a router that asks sends its question to all
//! cells. The relay needs no range and no lease, so a statement can be cancelled while ranges are unavailable. It stores nothing and
//! does not look into what it carries.

use super::dispatch::{Answer, Handle};
use bytes::Bytes;
use futures::future::{BoxFuture, join_all};
use parking_lot::Mutex;
use prost::Message;
use proto::wire::{AdmissionWait, Letter, RelayAsk, RelayReply, RelayRequest, relay_request::Call};
use runtime::admission::Admission;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{
    sync::{Notify, oneshot},
    time::{Instant, timeout, timeout_at},
};

/// A router that has not listened for this long has stopped, or listens at another cell.
const FORGOTTEN_AFTER: Duration = proto::RELAY_WAIT.saturating_mul(2);
/// Open questions to one router. It counts as silent for further ones.
const QUESTIONS_MAX: usize = 1_024;

struct Question {
    /// Taken when the router fetches it.
    payload: Option<Bytes>,
    asker: oneshot::Sender<Bytes>,
}

struct Mailbox {
    questions: BTreeMap<u64, Question>,
    arrived: Arc<Notify>,
    listened: Instant,
}

#[derive(Default)]
struct State {
    by_router: BTreeMap<u64, Mailbox>,
    last_question: u64,
}

/// The routers that listen at one cell. Clones share them.
#[derive(Clone, Default)]
pub struct Relay(Arc<Mutex<State>>);

impl Relay {
    /// Returns within `proto::RELAY_WAIT`.
    pub async fn call(&self, request: RelayRequest) -> RelayReply {
        self.0.lock().by_router.retain(|_, mailbox| mailbox.listened.elapsed() < FORGOTTEN_AFTER);

        let router = request.router_id;
        match request.call {
            Some(Call::Listen(listen)) => {
                self.pass_on(router, listen.answers);
                RelayReply { letters: self.listen(router).await, ..Default::default() }
            }
            Some(Call::Ask(ask)) => self.ask(router, &ask).await,
            None => RelayReply::default(),
        }
    }

    fn pass_on(&self, router: u64, answers: Vec<Letter>) {
        let mut state = self.0.lock();
        let Some(mailbox) = state.by_router.get_mut(&router) else { return };
        for answer in answers {
            if let Some(question) = mailbox.questions.remove(&answer.id) {
                // The asker may have given up.
                drop(question.asker.send(answer.payload));
            }
        }
    }

    /// Waits for questions to `router`. Those whose asker has given up are not delivered.
    async fn listen(&self, router: u64) -> Vec<Letter> {
        let arrived = {
            let (mut state, listened) = (self.0.lock(), Instant::now());
            let new = || Mailbox { questions: BTreeMap::new(), arrived: Arc::default(), listened };
            let mailbox = state.by_router.entry(router).or_insert_with(new);
            mailbox.listened = listened;
            mailbox.arrived.clone()
        };
        let _ = timeout_at(runtime::beat::after(proto::RELAY_WAIT), arrived.notified()).await;

        let mut state = self.0.lock();
        let Some(mailbox) = state.by_router.get_mut(&router) else { return Vec::new() };
        mailbox.questions.retain(|_, question| !question.asker.is_closed());
        let open = mailbox.questions.iter_mut();
        open.filter_map(|(&id, question)| Some(Letter { id, payload: question.payload.take()? })).collect()
    }

    async fn ask(&self, from: u64, ask: &RelayAsk) -> RelayReply {
        let mut reply = RelayReply::default();
        if ask.wants_lock_waits {
            let to_wire = |wait: runtime::watch::LockWait| {
                let runtime::watch::LockWait { waiter, holders, table_id, strength, waited_us } = wait;
                proto::wire::LockWait { waiter, holders, table_id, strength, waited_us }
            };
            reply.lock_waits = runtime::watch::waits().lock_waits().into_iter().map(to_wire).collect();

            let queued = Admission::installed().map(|admission| admission.waiting_txns());
            for (txn, class) in queued.unwrap_or_default() {
                let waiter = Bytes::copy_from_slice(&txn.0);
                reply.admission_waits.push(AdmissionWait { waiter, class_name: class.name().to_owned() });
            }
        }

        let (routers, answers): (Vec<_>, Vec<_>) = self.post(from, ask).into_iter().unzip();
        let answers = join_all(answers.into_iter().map(|answer| timeout(proto::RELAY_WAIT, answer))).await;
        for (id, answer) in routers.into_iter().zip(answers) {
            match answer {
                Ok(Ok(payload)) => reply.letters.push(Letter { id, payload }),
                _ => reply.silent_routers.push(id),
            }
        }
        reply
    }

    /// Leaves a question with each router that it is meant for.
    fn post(&self, from: u64, ask: &RelayAsk) -> Vec<(u64, oneshot::Receiver<Bytes>)> {
        let state = &mut *self.0.lock();
        state.last_question += 1;

        let mut answers = Vec::new();
        for (&router, mailbox) in &mut state.by_router {
            if router == from || router & ask.router_mask != ask.router_bits {
                continue;
            }
            let (asker, answer) = oneshot::channel();
            if mailbox.questions.len() < QUESTIONS_MAX {
                let question = Question { payload: Some(ask.payload.clone()), asker };
                mailbox.questions.insert(state.last_question, question);
                mailbox.arrived.notify_one();
            }
            answers.push((router, answer));
        }
        answers
    }
}

impl Handle for Relay {
    fn handle(self: Arc<Self>, payload: Bytes) -> BoxFuture<'static, Answer> {
        Box::pin(async move {
            match RelayRequest::decode(payload) {
                Ok(request) => Answer::ok(self.call(request).await.encode_to_vec().into()),
                Err(e) => Answer::refused(format!("request does not decode: {e}")),
            }
        })
    }
}
