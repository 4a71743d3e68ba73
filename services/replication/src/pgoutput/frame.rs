//! The contents of CopyData while a stream runs. Times are microseconds since 2000-01-01.

use super::lsn::Lsn;
use super::reader::{FormatError, Reader, unknown};
use bytes::{BufMut, Bytes, BytesMut};

/// From the sender to the consumer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Frame {
    /// XLogData: one message of the output plug-in. Consumers may confirm `end` once they have processed the message.
    Data { start: Lsn, end: Lsn, sent_micros: i64, data: Bytes },
    /// Every transaction that commits below `end` has been sent.
    Keepalive { end: Lsn, sent_micros: i64, wants_reply: bool },
}

impl Frame {
    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Frame::Data { start, end, sent_micros, data } => {
                out.put_u8(b'w');
                out.put_u64(start.0);
                out.put_u64(end.0);
                out.put_i64(*sent_micros);
                out.put_slice(data);
            }
            Frame::Keepalive { end, sent_micros, wants_reply } => {
                out.put_u8(b'k');
                out.put_u64(end.0);
                out.put_i64(*sent_micros);
                out.put_u8(u8::from(*wants_reply));
            }
        }
    }

    /// # Errors
    /// The bytes are not a frame.
    pub fn decode(bytes: Bytes) -> Result<Frame, FormatError> {
        let mut reader = Reader(bytes);
        let frame = match reader.u8()? {
            b'w' => Frame::Data {
                start: Lsn(reader.u64()?),
                end: Lsn(reader.u64()?),
                sent_micros: reader.i64()?,
                data: std::mem::take(&mut reader.0),
            },
            b'k' => Frame::Keepalive {
                end: Lsn(reader.u64()?),
                sent_micros: reader.i64()?,
                wants_reply: reader.u8()? != 0,
            },
            tag => return Err(unknown("frame type", tag)),
        };
        reader.finish(frame)
    }
}

/// From the consumer to the sender: the standby status update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Feedback {
    pub written: Lsn,
    /// The consumer will never again ask for a transaction that commits below this position.
    pub flushed: Lsn,
    pub applied: Lsn,
    pub sent_micros: i64,
    pub wants_reply: bool,
}

impl Feedback {
    pub fn encode(&self, out: &mut BytesMut) {
        out.put_u8(b'r');
        out.put_u64(self.written.0);
        out.put_u64(self.flushed.0);
        out.put_u64(self.applied.0);
        out.put_i64(self.sent_micros);
        out.put_u8(u8::from(self.wants_reply));
    }

    /// Returns `None` for hot standby feedback, which means nothing to a logical stream. Like PostgreSQL, it ignores trailing bytes.
    ///
    /// # Errors
    /// The bytes are neither message.
    pub fn decode(bytes: Bytes) -> Result<Option<Feedback>, FormatError> {
        let mut reader = Reader(bytes);
        match reader.u8()? {
            b'r' => Ok(Some(Feedback {
                written: Lsn(reader.u64()?),
                flushed: Lsn(reader.u64()?),
                applied: Lsn(reader.u64()?),
                sent_micros: reader.i64()?,
                wants_reply: reader.u8()? != 0,
            })),
            b'h' => Ok(None),
            tag => Err(unknown("feedback type", tag)),
        }
    }
}
