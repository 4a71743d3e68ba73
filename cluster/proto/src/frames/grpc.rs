//! Frames as the envelopes of a gRPC stream, which is all that releases before 0.5 speak.

use super::{
    Connection,
    codec::{Frame, Kind},
    liveness::Interest,
};
use crate::{
    GATHER_BYTES_MAX,
    wire::{self, Envelope, Outcome},
};
use futures::StreamExt;
use prost::Message;
use std::{
    collections::VecDeque,
    io,
    task::{Context, Poll, ready},
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::PollSender;
use tonic::Streaming;

/// Messages that wait for HTTP/2's window.
const OUTBOUND_MESSAGES_MAX: usize = 4;

/// Either end of a stream, after the hello.
pub struct GrpcConnection {
    inbound: Streaming<wire::Frame>,
    outbound: PollSender<wire::Frame>,
    received: VecDeque<Frame>,
    /// Messages to send, with their sizes. All but the last are full.
    gathered: VecDeque<(wire::Frame, usize)>,
}

impl GrpcConnection {
    /// The sender for `new`, and the stream for tonic.
    pub fn outbound() -> (mpsc::Sender<wire::Frame>, ReceiverStream<wire::Frame>) {
        let (sender, receiver) = mpsc::channel(OUTBOUND_MESSAGES_MAX);
        (sender, ReceiverStream::new(receiver))
    }

    pub fn new(inbound: Streaming<wire::Frame>, outbound: mpsc::Sender<wire::Frame>) -> GrpcConnection {
        let outbound = PollSender::new(outbound);
        GrpcConnection { inbound, outbound, received: VecDeque::new(), gathered: VecDeque::new() }
    }

    fn unpack(&mut self, message: wire::Frame) -> io::Result<()> {
        for Envelope { sequence, payload, outcome, text } in message.envelopes {
            let (kind, payload) = match Outcome::try_from(outcome).map_err(io::Error::other)? {
                Outcome::Ok => (Kind::Data, payload),
                Outcome::Error => (Kind::Error, payload),
                Outcome::Refused => (Kind::Refused, text.into()),
            };
            self.received.push_back(Frame { kind, sequence, payload });
        }

        let abandoned = message.abandoned.into_iter();
        self.received.extend(abandoned.map(|sequence| Frame::empty(Kind::Abandon, sequence)));
        Ok(())
    }
}

fn envelope(frame: Frame) -> Envelope {
    let (outcome, text, payload) = match frame.kind {
        Kind::Refused => (Outcome::Refused, frame.text(), Default::default()),
        Kind::Error => (Outcome::Error, String::new(), frame.payload),
        _ => (Outcome::Ok, String::new(), frame.payload),
    };
    Envelope { sequence: frame.sequence, payload, outcome: outcome.into(), text }
}

impl Connection for GrpcConnection {
    fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<Frame>> {
        loop {
            if let Some(frame) = self.received.pop_front() {
                return Poll::Ready(Ok(frame));
            }

            let message = ready!(self.inbound.poll_next_unpin(cx));
            let message = message.ok_or_else(|| io::Error::other("closed by the peer"))?;
            self.unpack(message.map_err(io::Error::other)?)?;
        }
    }

    fn has_room(&self) -> bool {
        self.gathered.front().is_none_or(|(_, bytes)| *bytes < GATHER_BYTES_MAX)
    }

    fn push(&mut self, frame: Frame) {
        let open = self.gathered.pop_back_if(|(_, bytes)| *bytes < GATHER_BYTES_MAX);
        let (mut message, mut bytes) = open.unwrap_or_default();

        if frame.kind == Kind::Abandon {
            // An older server reads these numbers before the envelopes, so the call must not travel with its number.
            message.envelopes.retain(|call| call.sequence != frame.sequence);
            message.abandoned.push(frame.sequence);
        } else {
            let envelope = envelope(frame);
            bytes += envelope.encoded_len();
            message.envelopes.push(envelope);
        }
        self.gathered.push_back((message, bytes));
    }

    fn poll_flush(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let broke = |_| io::Error::other("the stream broke");
        while !self.gathered.is_empty() {
            ready!(self.outbound.poll_reserve(cx)).map_err(broke)?;
            let (message, _) = self.gathered.pop_front().expect("the queue is not empty");
            self.outbound.send_item(message).map_err(broke)?;
        }
        Poll::Ready(Ok(()))
    }

    /// HTTP/2 has pings of its own.
    fn check_peer(&mut self, _: &mut Context<'_>, _: Interest) -> io::Result<()> {
        Ok(())
    }
}
