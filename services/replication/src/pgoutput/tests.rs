//! Round trips and damaged input. `scripts/replication/protocol.py` compares the encodings with PostgreSQL's own.

use super::*;
use bytes::{Bytes, BytesMut};
use rand::{Rng, SeedableRng};

fn samples() -> Vec<Message> {
    let row = || vec![Value::Null, Value::Unchanged, Value::Text("é".into()), Value::Binary(Bytes::new())];
    let columns = vec![Column { is_key: true, name: "id".into(), type_oid: 23, typmod: -1 }];
    vec![
        Message::Begin { commit: Lsn(1), commit_micros: -2, xid: 3 },
        Message::Commit { commit: Lsn(1), end: Lsn::MAX, commit_micros: 3 },
        Message::Origin { commit: Lsn(1), name: "o".into() },
        Message::Relation(Relation {
            id: 1,
            schema: "s".into(),
            name: "t".into(),
            identity: Identity::Index,
            columns,
        }),
        Message::Type { oid: 16_384, schema: String::new(), name: "int4".into() },
        Message::Insert { relation: 1, new: row() },
        Message::Update { relation: 1, old: None, new: row() },
        Message::Update { relation: 1, old: Some(OldRow::Full(row())), new: Vec::new() },
        Message::Delete { relation: 1, old: OldRow::Key(row()) },
        Message::Truncate { relations: vec![1, 2], cascade: false, restart_identity: true },
    ]
}

fn encoded(encode: impl FnOnce(&mut BytesMut)) -> Bytes {
    let mut out = BytesMut::new();
    encode(&mut out);
    out.freeze()
}

#[test]
fn only_a_whole_message_is_decoded() {
    for message in samples() {
        let bytes = encoded(|out| message.encode(out));
        for len in 0..bytes.len() {
            assert_eq!(Message::decode(bytes.slice(..len)), Err(FormatError::Truncated), "{message:?}");
        }
        assert_eq!(Message::decode([&bytes[..], &[0][..]].concat().into()), Err(FormatError::Trailing(1)));
        assert_eq!(Message::decode(bytes), Ok(message));
    }
}

#[test]
fn frames_and_feedback_survive_a_round_trip() {
    for frame in [
        Frame::Data { start: Lsn(1), end: Lsn(2), sent_micros: 3, data: "x".into() },
        Frame::Keepalive { end: Lsn(1), sent_micros: 2, wants_reply: true },
    ] {
        assert_eq!(Frame::decode(encoded(|out| frame.encode(out))), Ok(frame));
    }
    let feedback =
        Feedback { written: Lsn(3), flushed: Lsn(2), applied: Lsn(1), sent_micros: 4, wants_reply: true };
    assert_eq!(Feedback::decode(encoded(|out| feedback.encode(out))), Ok(Some(feedback)));
}

#[test]
fn damaged_messages_never_panic() {
    let mut random = rand::rngs::SmallRng::seed_from_u64(1);
    for message in samples().iter().cycle().take(10_000) {
        let mut bytes = encoded(|out| message.encode(out)).to_vec();
        for _ in 0..2 {
            let at = random.next_u32() as usize % bytes.len();
            bytes[at] = random.next_u32() as u8;
        }

        let bytes = Bytes::from(bytes);
        let _ = (Frame::decode(bytes.clone()), Feedback::decode(bytes.clone()));
        if let Ok(decoded) = Message::decode(bytes) {
            assert_eq!(Message::decode(encoded(|out| decoded.encode(out))), Ok(decoded));
        }
    }
}

#[test]
fn positions_are_written_as_in_postgres() {
    assert_eq!("16/b374D848".parse(), Ok(Lsn(0x16_B374_D848)));
    assert_eq!(Lsn(0x16_0000_00AB).to_string(), "16/AB");
    for text in ["", "1", "1/", "/1", "+1/1", "1/1/1", "100000000/0", "g/0"] {
        assert!(text.parse::<Lsn>().is_err(), "{text}");
    }
}
