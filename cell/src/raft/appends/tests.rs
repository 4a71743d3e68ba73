//! Whatever the pace, a follower gets every entry once and in order, and the leader hears only what the follower has said.

use super::*;
use crate::raft::{
    Data, Entry, EntryPayload, Member, Membership, Vote, log_id,
    pace::{CellPace, LAG, LAGS_MAX, LONE_COMMIT_WAIT, SLOT},
};
use openraft::raft::ConflictHint;
use rand::{RngExt, SeedableRng, rngs::SmallRng};
use std::collections::BTreeMap;
use tokio::{sync::mpsc, time::sleep};

const NEEDED: StoreId = StoreId(2);
const SPARE: StoreId = StoreId(3);
const MS: Duration = Duration::from_millis(1);

/// Indexes as the follower and the leader know them.
#[derive(Clone, Copy, Default)]
struct Seen {
    messages: usize,
    received: u64,
    commit: u64,
    answered: u64,
    matched: u64,
    has_failed: bool,
}

struct Leader {
    requests: mpsc::UnboundedSender<Request>,
    pace: Arc<Pace>,
    last: u64,
    seen: Arc<Mutex<Seen>>,
}

impl Leader {
    fn of(follower: StoreId, answers_after: Duration) -> Leader {
        Leader::in_cell(&Arc::default(), follower, answers_after)
    }

    fn in_cell(cell: &Arc<CellPace>, follower: StoreId, answers_after: Duration) -> Leader {
        let pace = Arc::new(Pace::new(cell.clone()));
        choose(&pace);

        let seen = Arc::<Mutex<Seen>>::default();
        let (at_follower, at_leader) = (seen.clone(), seen.clone());
        let (requests, mut queue) = mpsc::unbounded_channel();
        let input = futures::stream::poll_fn(move |cx| queue.poll_recv(cx));
        let call = move |request: &Request| follow(at_follower.clone(), request, answers_after);
        let mut answers = Appends::new(input, follower, pace.clone(), Arc::default(), call);

        tokio::spawn(async move {
            while let Some(Ok(matched)) = answers.next().await {
                let mut seen = at_leader.lock();
                seen.matched = matched.unwrap().unwrap().index;
                assert!(seen.matched <= seen.answered);
            }
            at_leader.lock().has_failed = true;
        });
        Leader { requests, pace, last: 0, seen }
    }

    async fn append(&mut self, count: u64, commit: u64) -> Seen {
        let entry = |n| Entry { log_id: log_id(1, 1, self.last + n), payload: EntryPayload::Blank };
        let request = Request {
            vote: Vote::new_committed(1, 1),
            prev_log_id: Some(log_id(1, 1, self.last)),
            entries: (1..=count).map(entry).collect(),
            leader_commit: Some(log_id(1, 1, commit)),
        };
        self.requests.send(request).unwrap();
        self.last += count;

        tokio::task::yield_now().await;
        *self.seen.lock()
    }
}

fn choose(pace: &Pace) {
    let members: BTreeMap<_, _> = (1..=3).map(|id| (id, Member { store_id: id })).collect();
    pace.choose(1, &Membership::from(members));
}

/// One in which so many other groups are active.
fn cell_with(groups: u64) -> Arc<CellPace> {
    let cell = Arc::<CellPace>::default();
    (0..groups).for_each(|_| choose(&Pace::new(cell.clone())));
    cell
}

fn follow(shared: Arc<Mutex<Seen>>, request: &Request, answers_after: Duration) -> Reply {
    let last = last_of(request).unwrap().index;
    {
        let mut seen = shared.lock();
        assert_eq!(request.prev_log_id.unwrap().index, seen.received);
        assert!(request.entries.iter().map(|entry| entry.log_id.index).eq(seen.received + 1..=last));
        (seen.received, seen.commit) = (last, request.leader_commit.unwrap().index);
        seen.messages += 1;
    }

    Box::pin(async move {
        sleep(answers_after).await;
        let mut seen = shared.lock();
        seen.answered = seen.answered.max(last);
        Ok(codec::encode_append_reply(&Ok(None), None))
    })
}

#[tokio::test(start_paused = true)]
async fn nothing_is_lost_reordered_or_acknowledged_early() {
    for seed in 0..200 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let cell = cell_with(seed % 3 * 20);
        let mut leader = Leader::in_cell(
            &cell,
            [NEEDED, SPARE][rng.random_range(0..2usize)],
            MS * rng.random_range(0..90u32),
        );
        let mut commit = 0;
        for _ in 0..100 {
            commit = rng.random_range(commit..=leader.last);
            let count = [0, 1, 1, 3, 128][rng.random_range(0..5usize)];
            assert!(leader.append(count, commit).await.commit <= commit, "seed {seed}");
            sleep(MS * rng.random_range(0..4u32)).await;
        }

        sleep(ANSWER_WAIT + LONE_COMMIT_WAIT).await;
        let seen = *leader.seen.lock();
        assert_eq!((seen.matched, seen.commit), (leader.last, commit), "seed {seed}");
    }
}

#[tokio::test(start_paused = true)]
async fn commits_ride_along_and_a_spare_follower_gets_batches() {
    for (follower, messages_max) in [(NEEDED, 92), (SPARE, 22)] {
        let mut leader = Leader::of(follower, MS);
        for index in 1..=80 {
            let seen = leader.append(1, index - 1).await;
            assert!(follower == SPARE || seen.received == index);
            leader.append(0, index).await;
            sleep(MS).await;
        }
        assert!(leader.seen.lock().messages <= messages_max);

        leader.pace.hurry();
        assert_eq!(leader.append(1, 80).await.received, 81);
        assert_eq!(leader.append(0, 81).await.commit, 81);
    }
}

#[tokio::test(start_paused = true)]
async fn rare_writes_of_one_among_many_groups_cost_one_message_each_and_few_more() {
    const WRITES: u64 = 40;
    for (groups, follower, expected) in [
        (0, NEEDED, 76..=80),
        (0, SPARE, 76..=80),
        (19, NEEDED, 48..=52),
        (19, SPARE, 8..=12),
        (255, NEEDED, 41..=42),
        (255, SPARE, 5..=7),
    ] {
        let mut leader = Leader::in_cell(&cell_with(groups), follower, MS);
        for index in 1..=WRITES {
            let seen = leader.append(1, index - 1).await;
            assert!(follower == SPARE || seen.received == index);
            leader.append(0, index).await;
            sleep(LAG + MS).await;
        }

        sleep(LAG * LAGS_MAX + LONE_COMMIT_WAIT).await;
        let seen = *leader.seen.lock();
        assert_eq!((seen.received, seen.commit), (WRITES, WRITES));
        assert!(expected.contains(&seen.messages), "{} to {follower} among {groups}", seen.messages);
    }
}

#[tokio::test(start_paused = true)]
async fn among_many_groups_a_commit_index_goes_alone_only_if_somebody_waits_for_it() {
    let mut leader = Leader::in_cell(&cell_with(255), NEEDED, MS);
    leader.append(1, 0).await;
    sleep(SLOT).await;
    leader.append(0, 1).await;
    sleep(2 * LAG * LAGS_MAX).await;
    assert_eq!(leader.seen.lock().messages, 1);
    assert_eq!(leader.append(1, 1).await.commit, 1, "it goes with the next entries");

    leader.pace.hurry();
    assert_eq!(leader.append(0, 2).await.commit, 2);
}

#[tokio::test(start_paused = true)]
async fn among_many_groups_too_a_commit_waits_less_than_two_slots_for_a_spare_follower() {
    let mut leader = Leader::in_cell(&cell_with(35), SPARE, MS);
    assert_eq!(leader.append(1, 0).await.received, 1, "a new stream does not wait");
    sleep(LAG * LAGS_MAX + MS).await;

    assert_eq!(leader.append(1, 1).await.received, 1);
    sleep(2 * SLOT).await;
    assert_eq!(leader.seen.lock().received, 2);
}

#[tokio::test(start_paused = true)]
async fn a_spare_follower_is_served_at_once_after_a_commit_has_waited_for_it() {
    let mut leader = Leader::of(SPARE, MS);
    assert_eq!(leader.append(1, 0).await.received, 1);
    assert_eq!(leader.append(1, 1).await.received, 1);

    sleep(SLOT + MS).await;
    for index in 3..10 {
        assert_eq!(leader.append(1, index - 1).await.received, index);
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_waits_less_than_two_slots_for_a_spare_follower_also_behind_committed_entries() {
    for count in 1..90 {
        let mut leader = Leader::of(SPARE, MS);
        for index in 1..=count {
            leader.append(1, index - 1).await;
            sleep(MS).await;
        }
        assert!(leader.seen.lock().messages <= 4);

        sleep(SLOT * 3 / 2).await;
        assert_eq!(leader.seen.lock().received, count);
    }
}

#[tokio::test(start_paused = true)]
async fn a_spare_follower_stands_in_later_where_queues_make_all_rounds_slow() {
    for (least, mean, slots) in [(MS, MS / 2, 1), (MS, MS * 3, 2), (MS, MS * 90, 3), (MS * 30, MS * 30, 1)] {
        let mut leader = Leader::of(SPARE, MS);
        for store in [NEEDED, SPARE] {
            for took in [mean; 30].into_iter().chain([least]) {
                leader.pace.round_trip(store).lock().note(took);
            }
        }
        choose(&leader.pace);
        leader.append(1, 0).await;
        leader.append(1, 1).await;

        sleep(SLOT * slots - MS).await;
        assert_eq!(leader.seen.lock().received, 1, "{mean:?}");
        sleep(MS * 2).await;
        assert_eq!(leader.seen.lock().received, 2, "{mean:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn followers_that_serve_the_present_lag_by_one_slot() {
    for (serves_present, lag) in [(true, SLOT), (false, LAG)] {
        let mut leader = Leader::of(SPARE, MS);
        leader.pace.set_serves_present(serves_present);
        leader.append(1, 0).await;
        leader.append(1, 2).await;

        sleep(lag - MS).await;
        assert_eq!(leader.seen.lock().commit, 0);
        sleep(MS * 2).await;
        assert_eq!(leader.seen.lock().commit, 2);
    }
}

#[tokio::test(start_paused = true)]
async fn an_append_without_an_answer_fails() {
    let mut leader = Leader::of(NEEDED, ANSWER_WAIT * 10);
    sleep(ANSWER_WAIT / 2).await;
    leader.append(1, 0).await;

    sleep(ANSWER_WAIT - SLOT).await;
    assert!(!leader.seen.lock().has_failed);
    sleep(SLOT * 2).await;
    assert!(leader.seen.lock().has_failed);
}

#[tokio::test(start_paused = true)]
async fn a_conflict_with_an_accepted_entry_is_no_loss_of_the_log() {
    let full = |prev: u64| Request {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(log_id(1, 1, prev)),
        entries: (1..=50)
            .map(|n| Entry { log_id: log_id(1, 1, prev + n), payload: EntryPayload::Blank })
            .collect(),
        leader_commit: None,
    };
    let conflict = Err(AppendError::Conflict { log_id: log_id(1, 1, 60), hint: None });
    let mut replies = [Ok(None), conflict].into_iter();
    let call = move |_: &Request| -> Reply {
        Box::pin(std::future::ready(Ok(codec::encode_append_reply(&replies.next().unwrap(), None))))
    };

    let requests = futures::stream::iter([full(10), full(60)]);
    let mut answers =
        Appends::new(requests, NEEDED, Arc::new(Pace::new(Arc::default())), Arc::default(), call);
    assert_eq!(answers.next().await.unwrap().unwrap(), Ok(Some(log_id(1, 1, 60))));
    assert!(matches!(answers.next().await, Some(Err(RPCError::Unreachable(_)))));
}

/// A follower that answers after a millisecond, and its leader's memory of it.
#[derive(Default)]
struct Newcomer {
    /// The end of its log. `None`: its store has no replica.
    last: Option<u64>,
    /// Of each message: the index of the previous entry, and the number of entries.
    messages: Vec<(u64, usize)>,
    is_in_step: Arc<AtomicBool>,
}

impl Newcomer {
    /// Runs one stream to its end or its first failure. Returns the indexes that the leader hears as matched.
    async fn stream(&mut self, requests: Vec<Request>) -> Vec<Result<u64, String>> {
        self.messages.clear();
        let (pace, is_in_step) = (Arc::new(Pace::new(Arc::default())), self.is_in_step.clone());
        let call = |request: &Request| -> Reply {
            let answer = self.answer(request);
            Box::pin(sleep(MS).map(move |()| answer))
        };
        let mut answers = Appends::new(futures::stream::iter(requests), NEEDED, pace, is_in_step, call);

        let mut heard = Vec::new();
        while heard.last().is_none_or(Result::is_ok)
            && let Some(answer) = answers.next().await
        {
            heard.push(match answer {
                Ok(Ok(matched)) => Ok(matched.unwrap().index),
                Ok(Err(AppendError::Conflict { log_id, .. })) => Err(format!("conflict at {}", log_id.index)),
                _ => Err("failed".to_owned()),
            });
        }
        heard
    }

    fn answer(&mut self, request: &Request) -> Result<Bytes, TransportError> {
        let (prev, last) = (request.prev_log_id.unwrap(), last_of(request));
        self.messages.push((prev.index, request.entries.len()));
        let own = self.last.as_mut().ok_or_else(|| TransportError::Refused("no replica".to_owned()))?;
        if prev.index > *own {
            let hint = Some(ConflictHint::new(vec![log_id(1, 1, *own)]));
            let conflict = Err(AppendError::Conflict { log_id: prev, hint });
            return Ok(codec::encode_append_reply(&conflict, last));
        }

        *own = last.unwrap().index.max(*own);
        Ok(codec::encode_append_reply(&Ok(last), last))
    }
}

/// One entry of so many bytes, from a leader that has committed up to 13.
fn entry_at(index: u64, bytes: usize) -> Request {
    let payload = EntryPayload::Normal(Data(vec![0; bytes].into()));
    Request {
        vote: Vote::new_committed(1, 1),
        prev_log_id: Some(log_id(1, 1, index - 1)),
        entries: vec![Entry { log_id: log_id(1, 1, index), payload }],
        leader_commit: Some(log_id(1, 1, 13)),
    }
}

fn large(index: u64) -> Request {
    entry_at(index, HELD_BYTES_MAX)
}

#[tokio::test(start_paused = true)]
async fn a_new_replica_is_sent_no_large_entry_before_its_snapshot_nor_one_that_this_has() {
    let mut follower = Newcomer::default();
    for _ in 0..3 {
        assert_eq!(follower.stream(vec![large(11)]).await, [Err("failed".to_owned())]);
        assert_eq!(follower.messages, [(11, 0)]);
    }

    follower.last = Some(12);
    assert_eq!(follower.stream(vec![entry_at(11, 1)]).await, [Ok(11)]);
    assert_eq!(follower.stream(vec![large(12), large(13)]).await, [Ok(12), Ok(13)]);
    assert_eq!(follower.messages, [(12, 0), (13, 0), (12, 1)]);
    assert_eq!(follower.last, Some(13));
}

#[tokio::test(start_paused = true)]
async fn what_follows_a_withheld_append_waits_for_its_entries() {
    let mut follower = Newcomer { last: Some(10), ..Default::default() };
    let requests = vec![large(11), large(12), large(13), entry_at(14, 1)];
    assert_eq!(follower.stream(requests).await, [Ok(11), Ok(12), Ok(13), Ok(14)]);
    assert_eq!(follower.messages, [(11, 0), (12, 0), (13, 0), (14, 0), (10, 1), (11, 1), (12, 1), (13, 1)]);
}

#[tokio::test(start_paused = true)]
async fn of_an_append_that_a_snapshot_covers_in_part_only_the_rest_goes() {
    let (mut follower, mut request) = (Newcomer { last: Some(12), ..Default::default() }, large(11));
    request.entries.extend([large(12), entry_at(13, 1)].into_iter().flat_map(|next| next.entries));
    assert_eq!(follower.stream(vec![request]).await, [Ok(13)]);
    assert_eq!(follower.messages, [(13, 0), (12, 1)]);
}

#[tokio::test(start_paused = true)]
async fn the_leader_hears_only_of_a_conflict_with_the_entry_that_it_has_named() {
    let mut follower = Newcomer { last: Some(10), ..Default::default() };
    assert_eq!(follower.stream(vec![large(13)]).await, [Err("conflict at 12".to_owned())]);
    assert!(!follower.is_in_step.load(Relaxed));
}

#[tokio::test(start_paused = true)]
async fn a_follower_in_step_gets_large_entries_at_once_until_an_append_fails() {
    let mut follower = Newcomer { last: Some(13), ..Default::default() };
    assert_eq!(follower.stream(vec![entry_at(14, 1)]).await, [Ok(14)]);
    assert_eq!(follower.messages, [(13, 1)]);

    // It takes this entry too, but the answer is lost.
    follower.last = None;
    assert_eq!(follower.stream(vec![large(15)]).await, [Err("failed".to_owned())]);
    assert_eq!(follower.messages, [(14, 1)]);

    follower.last = Some(15);
    assert_eq!(follower.stream(vec![large(15)]).await, [Ok(15)]);
    assert_eq!(follower.messages, [(15, 0)]);
}

#[tokio::test(start_paused = true)]
async fn the_entry_of_a_later_leader_is_not_withheld() {
    let (mut follower, mut request) = (Newcomer::default(), large(14));
    request.entries[0].log_id = log_id(2, 3, 14);
    follower.stream(vec![request]).await;
    assert_eq!(follower.messages, [(13, 1)]);
}
