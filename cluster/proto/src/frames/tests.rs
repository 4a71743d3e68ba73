//! The codec on seeded input, and connections on pipes in virtual time.

use super::{
    codec::{Decoder, Encoder},
    liveness::IDLE_INTERVAL,
    *,
};
use crate::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT};
use std::{future::poll_fn, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex},
    time::{Instant, sleep, timeout},
};

const BYTES_MAX: usize = 40_000;

/// Knuth's linear congruential generator.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn size(&mut self) -> usize {
        let bound = [1, 4, 20, 20, 300, BYTES_MAX][self.below(6)];
        self.below(bound)
    }

    fn frames(&mut self) -> Vec<Frame> {
        let frame = |_| Frame {
            kind: Kind::ALL[self.below(Kind::ALL.len())],
            sequence: self.0,
            payload: (0..self.size()).map(|_| self.below(256) as u8).collect(),
        };
        (0..6).map(frame).collect()
    }

    /// Mixes pushes with short writes.
    fn encode(&mut self, frames: &[Frame]) -> Vec<u8> {
        let (mut encoder, mut bytes, mut frames) = (Encoder::default(), Vec::new(), frames.iter());
        while frames.len() > 0 || encoder.bytes() > 0 {
            frames.by_ref().take(self.below(3)).for_each(|frame| encoder.push(frame.clone()));
            let written = encoder.chunk().len().min(self.size());
            bytes.extend_from_slice(&encoder.chunk()[..written]);
            encoder.advance(written);
        }
        bytes
    }

    /// Reads in pieces, up to the first error.
    fn decode(&mut self, mut bytes: &[u8]) -> (Vec<Frame>, Option<String>) {
        let (mut decoder, mut frames) = (Decoder::default(), Vec::new());
        while !bytes.is_empty() {
            let mut piece;
            (piece, bytes) = bytes.split_at(bytes.len().min(self.size()));
            while !piece.is_empty() {
                match decoder.decode(&mut piece, BYTES_MAX) {
                    Ok(frame) => frames.extend(frame),
                    Err(error) => return (frames, Some(error.to_string())),
                }
            }
        }
        (frames, None)
    }
}

#[test]
fn frames_read_back_however_writes_and_reads_cut_them() {
    for seed in 0..1_000 {
        let mut random = Random(seed);
        let frames = random.frames();
        let bytes = random.encode(&frames);
        assert!(random.decode(&bytes) == (frames, None), "seed {seed}");
    }
}

#[test]
fn damaged_input_yields_only_the_frames_that_it_spells() {
    let mut errors = String::new();
    for seed in 0..3_000 {
        let mut random = Random(seed);
        let frames = random.frames();
        let mut bytes = random.encode(&frames);
        for _ in 0..=random.below(3) {
            let at = random.size() % bytes.len();
            match random.below(3) {
                0 => bytes[at] ^= 1 << random.below(8),
                1 => bytes.insert(at, random.below(256) as u8),
                _ => bytes.truncate(at + 1),
            }
        }

        let decoded = random.decode(&bytes);
        assert!(decoded == random.decode(&bytes), "seed {seed}: the cuts matter");
        assert!(bytes.starts_with(&random.encode(&decoded.0)), "seed {seed}");
        errors.extend(decoded.1);
    }
    assert!(errors.contains("unknown kind") && errors.contains("exceeds 40000"));
}

fn connection(pipe: DuplexStream) -> SocketConnection {
    SocketConnection::new(Box::new(buffered(pipe)))
}

/// Runs a connection as a server does, up to its next frame.
async fn next(connection: &mut SocketConnection, interest: Interest) -> io::Result<Frame> {
    poll_fn(|cx| {
        let frame = if connection.has_room() { connection.poll_frame(cx) } else { Poll::Pending };
        connection.check_peer(cx, interest)?;
        let _ = connection.poll_flush(cx)?;
        frame
    })
    .await
}

#[tokio::test(start_paused = true)]
async fn a_silent_peer_is_given_up_sooner_if_something_depends_on_it() {
    let cases = [
        (Kind::Data, Interest::Idle, IDLE_INTERVAL),
        (Kind::Data, Interest::Waiting, KEEP_ALIVE_INTERVAL),
        (Kind::Abandon, Interest::Idle, KEEP_ALIVE_INTERVAL),
    ];
    for (sent, interest, silence) in cases {
        let (near, _far) = duplex(1024);
        let (mut near, start) = (connection(near), Instant::now());
        near.push(Frame::empty(sent, 1));

        assert_eq!(next(&mut near, interest).await.unwrap_err().kind(), io::ErrorKind::TimedOut);
        assert_eq!(start.elapsed(), silence + KEEP_ALIVE_TIMEOUT);
    }
}

#[tokio::test(start_paused = true)]
async fn a_peer_that_only_answers_pings_is_kept() {
    let (near, far) = duplex(1024);
    tokio::spawn(async { next(&mut connection(far), Interest::Idle).await });

    let mut near = connection(near);
    for interest in [Interest::Idle, Interest::Waiting] {
        assert!(timeout(IDLE_INTERVAL * 10, next(&mut near, interest)).await.is_err());
    }
}

#[tokio::test(start_paused = true)]
async fn a_frame_may_take_longer_than_a_ping_on_a_slow_link() {
    let ((near, entry), (exit, far)) = (duplex(64 << 10), duplex(64 << 10));
    let ((mut from_near, mut to_near), (mut from_far, mut to_far)) =
        (tokio::io::split(entry), tokio::io::split(exit));
    tokio::spawn(async move { tokio::io::copy(&mut from_far, &mut to_near).await });
    tokio::spawn(async move {
        let mut piece = [0; 4096];
        while let Ok(read @ 1..) = from_near.read(&mut piece).await {
            sleep(Duration::from_millis(100)).await;
            to_far.write_all(&piece[..read]).await.unwrap();
        }
    });

    let long = Frame { kind: Kind::Data, sequence: 1, payload: vec![7; 2 << 20].into() };
    let (mut near, mut far) = (connection(near), connection(far));
    near.push(long.clone());
    tokio::select! {
        biased;
        ended = next(&mut near, Interest::Waiting) => panic!("{ended:?}"),
        arrived = next(&mut far, Interest::Idle) => assert!(arrived.unwrap() == long),
    }
}

#[tokio::test]
async fn a_long_first_frame_is_rejected() {
    let (near, far) = duplex(1 << 20);
    let hello = Frame { kind: Kind::Hello, sequence: 1, payload: vec![0; 100_000].into() };
    connection(near).send(hello).await.unwrap();

    assert_eq!(connection(far).first_frame().await.unwrap_err().kind(), io::ErrorKind::InvalidData);
}

/// Gives the outcome of `work`, and how often it was polled.
async fn count_polls<T>(work: impl Future<Output = T>) -> (T, usize) {
    let (mut work, mut polls) = (std::pin::pin!(tokio::task::unconstrained(work)), 0);
    let counted = poll_fn(|cx| {
        polls += 1;
        work.as_mut().poll(cx)
    });
    (counted.await, polls)
}

#[tokio::test(start_paused = true)]
async fn a_long_frame_leaves_its_thread_to_other_tasks_between_turns() {
    const TURNS: usize = 8;
    let frame =
        Frame { kind: Kind::Data, sequence: 1, payload: vec![7; TURNS * socket::TURN_BYTES_MAX].into() };
    let (near, far) = duplex(2 * frame.payload.len());
    let (mut sender, mut receiver) = (connection(near), connection(far));

    let (sent, writes) = count_polls(sender.send(frame.clone())).await;
    let (received, reads) = count_polls(next(&mut receiver, Interest::Idle)).await;

    sent.unwrap();
    assert!(received.unwrap() == frame);
    assert!(writes >= TURNS - 1 && reads >= TURNS - 1, "{writes} and {reads} polls");
}
