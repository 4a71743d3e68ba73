//! Runs copies of an operator on several cores. A *lane* is one copy, with the share of the input that is dealt to it.
//!
//! ```text
//!                     +-> lane 0 -+
//! input --- deal -----+-> lane 1 -+--> outputs, in the order in which the steps began
//! ```
//! Only the reader's task polls the input, so nothing below changes. A lane computes in *steps*: it gets one piece, and runs on a
//! background thread until it wants the next or has made a few outputs. Those threads give way to short statements. No step waits
//! for its reader, so a query that nobody reads holds no thread. The same input in the same pieces gives the same order.

use crate::ExecError;
use crate::scope::Scope;
use futures::future::BoxFuture;
use futures::stream::{self, BoxStream};
use futures::{FutureExt, StreamExt, TryStreamExt};
use planner::Scalar;
use planner::program::{KeyFilter, is_portable};
use runtime::background::{self, Class};
use std::collections::VecDeque;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::task::Poll;
use tokio_util::task::AbortOnDropHandle;

/// An operator that is expected to take fewer rows ends before other threads would pay.
const ROWS_MIN: f64 = 100_000.0;
/// A query gets a lane for so much of its memory. The pieces on their way are not charged, and thus take a quarter of it at most.
const LANE_BYTES: usize = 16 << 20;
const STEP_OUTPUTS_MAX: usize = 4;
/// Steps of all queries that have a thread, for each core. Further ones run in their reader's task: the cores are busy anyway.
const STEPS_PER_CORE: usize = 2;

static THREADS: LazyLock<runtime::Turns> = LazyLock::new(runtime::Turns::default);

pub(crate) type Flow<T> = BoxStream<'static, Result<T, ExecError>>;

/// Whether so many rows are worth several lanes. Any are, to a query that was given a number of cores.
pub(crate) fn is_enough(rows: f64, scope: &Scope) -> bool {
    rows >= ROWS_MIN || scope.run.ctx.cores > 0
}

/// How many lanes an operator gets that is expected to take so many rows, and computes these expressions.
pub(crate) fn count<'s>(rows: f64, scalars: impl IntoIterator<Item = &'s Scalar>, scope: &Scope) -> usize {
    let ctx = &scope.run.ctx;
    let wanted = match ctx.cores {
        _ if !is_enough(rows, scope) => 1,
        0 => runtime::cores::count().min(ctx.memory_limit_bytes / LANE_BYTES),
        cores => cores,
    };

    // Lanes read ahead of their reader, and evaluate rows in any order.
    let may_show = scope.is_watched || scope.is_repeated() || scope.run.plan.volatile;
    if wanted > 1 && !may_show && scalars.into_iter().all(is_portable) { wanted } else { 1 }
}

struct Inbox<I> {
    piece: Option<I>,
    is_closed: bool,
    /// The operator has asked for a piece in vain.
    is_starved: bool,
}

/// Brings the pieces to one lane.
pub(crate) struct Inlet<I>(Arc<Mutex<Inbox<I>>>);

impl<I: Send + 'static> Inlet<I> {
    /// With the input for the lane's operator. That wakes nobody, so the operator must poll it whenever it is polled itself.
    pub fn open() -> (Inlet<I>, Flow<I>) {
        let inbox = Arc::new(Mutex::new(Inbox { piece: None, is_closed: false, is_starved: false }));
        let other_end = Inlet(inbox.clone());
        let pieces = stream::poll_fn(move |_| {
            let mut inbox = other_end.inbox();
            let piece = inbox.piece.take();
            inbox.is_starved = piece.is_none() && !inbox.is_closed;
            if inbox.is_starved { Poll::Pending } else { Poll::Ready(piece.map(Ok)) }
        });
        (Inlet(inbox), pieces.boxed())
    }

    fn inbox(&self) -> MutexGuard<'_, Inbox<I>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) struct Lane<I, O> {
    pub inlet: Inlet<I>,
    /// What its operator makes.
    pub outputs: Flow<O>,
}

/// Why a step has ended.
#[derive(Clone, Copy, PartialEq)]
enum Pause {
    Starved,
    /// It has more to yield.
    Full,
    Ended,
}

type Stepped<I, O> = Result<(Lane<I, O>, Vec<O>, Pause), ExecError>;

impl<I: Send + 'static, O: Send + 'static> Lane<I, O> {
    pub fn new(operator: impl FnOnce(Flow<I>) -> Flow<O>) -> Lane<I, O> {
        let (inlet, pieces) = Inlet::open();
        Lane { inlet, outputs: operator(pieces) }
    }

    async fn step(mut self) -> Stepped<I, O> {
        let mut made = Vec::new();
        while made.len() < STEP_OUTPUTS_MAX {
            let next = std::future::poll_fn(|cx| {
                self.inlet.inbox().is_starved = false;
                match self.outputs.poll_next_unpin(cx) {
                    Poll::Ready(Some(output)) => Poll::Ready(Ok(output)),
                    Poll::Ready(None) => Poll::Ready(Err(Pause::Ended)),
                    Poll::Pending if self.inlet.inbox().is_starved => Poll::Ready(Err(Pause::Starved)),
                    Poll::Pending => Poll::Pending,
                }
            });
            let next = next.await;
            background::offer_core();
            match next {
                Ok(output) => made.push(output?),
                Err(pause) => return Ok((self, made, pause)),
            }
        }
        Ok((self, made, Pause::Full))
    }

    /// Begins a step on another thread, or leaves it to whoever awaits it.
    fn start(self) -> BoxFuture<'static, Stepped<I, O>> {
        let step: BoxFuture<'static, Stepped<I, O>> = self.step().boxed();
        let Some(thread) = THREADS.try_take(STEPS_PER_CORE * runtime::cores::count()) else { return step };

        let step: BoxFuture<'static, Stepped<I, O>> = datum::budget::carried(step).boxed();
        let task = AbortOnDropHandle::new(tokio::spawn(async move {
            let _thread = thread;
            Class::Long.drive(step).await
        }));
        task.map(|joined| joined.unwrap_or_else(|error| Err(ExecError::Internal(format!("a lane: {error}")))))
            .boxed()
    }
}

/// Cuts a piece of the input into pieces for lanes, each with the number of its lane.
pub(crate) type Deal<I> = Box<dyn FnMut(I) -> Result<Vec<(usize, I)>, ExecError> + Send>;

/// Gives each piece whole to the next of `lanes`.
pub(crate) fn in_turn<I: 'static>(lanes: usize) -> Deal<I> {
    let mut dealt = 0;
    Box::new(move |piece| {
        dealt += 1;
        Ok(vec![((dealt - 1) % lanes, piece)])
    })
}

/// Mixes once more: the files of a lane and the slices of a shuffle are chosen by hashes of the same keys.
pub(crate) fn lane_of(hash: u64, lanes: usize) -> usize {
    (((KeyFilter::hash_integer(hash as i64) >> 32) * lanes as u64) >> 32) as usize
}

enum State<I, O> {
    Starved(Lane<I, O>),
    Stepping,
    Ended,
}

struct Dealer<I, O> {
    /// Absent once it has ended.
    input: Option<Flow<I>>,
    deal: Deal<I>,
    /// Pieces that wait for their lanes. `None` ends a lane's input.
    dealt: VecDeque<(usize, Option<I>)>,
    lanes: Vec<State<I, O>>,
    /// The oldest first, each with the number of its lane.
    steps: VecDeque<(usize, BoxFuture<'static, Stepped<I, O>>)>,
    made: VecDeque<O>,
}

/// The outputs of all lanes. Dropping the stream ends their steps.
pub(crate) fn run<I: Send + 'static, O: Send + 'static>(
    input: Flow<I>,
    deal: Deal<I>,
    lanes: Vec<Lane<I, O>>,
) -> Flow<O> {
    let dealer = Dealer {
        input: Some(input),
        deal,
        dealt: VecDeque::new(),
        lanes: lanes.into_iter().map(State::Starved).collect(),
        steps: VecDeque::new(),
        made: VecDeque::new(),
    };
    let outputs = stream::try_unfold(dealer, |mut dealer| async move {
        let output = dealer.next().await?;
        Ok::<_, ExecError>(output.map(|output| (output, dealer)))
    });
    outputs.boxed()
}

impl<I: Send + 'static, O: Send + 'static> Dealer<I, O> {
    async fn next(&mut self) -> Result<Option<O>, ExecError> {
        loop {
            self.start_steps();
            if let Some(output) = self.made.pop_front() {
                return Ok(Some(output));
            }
            if self.lanes.iter().all(|lane| matches!(lane, State::Ended)) {
                return Ok(None);
            }

            if self.dealt.is_empty()
                && let Some(input) = &mut self.input
            {
                match input.try_next().await? {
                    Some(piece) => {
                        let pieces = (self.deal)(piece)?;
                        self.dealt.extend(pieces.into_iter().map(|(lane, piece)| (lane, Some(piece))));
                    }
                    None => {
                        self.input = None;
                        self.dealt.extend((0..self.lanes.len()).map(|lane| (lane, None)));
                    }
                }
            } else {
                self.finish_oldest_step().await?;
            }
        }
    }

    /// Hands out pieces in their order, up to the first whose lane is busy.
    fn start_steps(&mut self) {
        while let Some((number, piece)) = self.dealt.pop_front() {
            match std::mem::replace(&mut self.lanes[number], State::Stepping) {
                State::Starved(lane) => {
                    *lane.inlet.inbox() = Inbox { is_closed: piece.is_none(), piece, is_starved: false };
                    self.steps.push_back((number, lane.start()));
                }
                State::Ended => self.lanes[number] = State::Ended,
                State::Stepping => return self.dealt.push_front((number, piece)),
            }
        }
    }

    async fn finish_oldest_step(&mut self) -> Result<(), ExecError> {
        let stalled = || ExecError::Internal("a lane waits for input after its end".into());
        let (number, step) = self.steps.pop_front().ok_or_else(stalled)?;
        let (lane, made, pause) = step.await?;
        self.made.extend(made);
        match pause {
            Pause::Starved => self.lanes[number] = State::Starved(lane),
            Pause::Full => self.steps.push_back((number, lane.start())),
            Pause::Ended => self.lanes[number] = State::Ended,
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    /// Lanes that yield each number as many times as it says, and their own number times 1,000 at the end.
    fn repeated(input: Flow<usize>, lanes: usize) -> Flow<usize> {
        let lane = |number: usize| {
            Lane::new(move |pieces: Flow<usize>| {
                let copies = pieces.map_ok(|count| stream::repeat(count).take(count).map(Ok::<_, ExecError>));
                copies.try_flatten().chain(stream::iter([Ok(number * 1_000)])).boxed()
            })
        };
        run(input, in_turn(lanes), (0..lanes).map(lane).collect())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn every_output_comes_once_and_in_the_same_order_each_time() {
        let all = async |lanes: usize| {
            let input = stream::iter((0..200).map(|number| Ok(number % 11))).boxed();
            repeated(input, lanes).try_collect::<Vec<usize>>().await.unwrap()
        };
        for lanes in [2, 3, 40] {
            let mut outputs = all(lanes).await;
            assert_eq!(outputs, all(lanes).await);

            let mut expected = all(1).await;
            expected.extend((1..lanes).map(|number| number * 1_000));
            outputs.sort_unstable();
            expected.sort_unstable();
            assert_eq!(outputs, expected);
        }
    }

    #[tokio::test]
    async fn lanes_read_only_a_little_ahead() {
        let read = Arc::new(AtomicUsize::new(0));
        let counted = read.clone();
        let input = stream::repeat_with(move || Ok(counted.fetch_add(1, Relaxed).min(1))).boxed();
        assert_eq!(repeated(input, 4).take(10).count().await, 10);
        assert!(read.load(Relaxed) <= 10 + 2 * 4);
    }

    #[tokio::test]
    async fn an_error_of_a_lane_ends_all() {
        let failing = |_| {
            Lane::new(|pieces: Flow<usize>| pieces.map(|_| Err::<usize, _>(ExecError::Cancelled)).boxed())
        };
        let outputs = run(stream::repeat_with(|| Ok(1)).boxed(), in_turn(3), (0..3).map(failing).collect());
        assert!(matches!(outputs.collect::<Vec<_>>().await[..], [Err(ExecError::Cancelled)]));
    }
}
