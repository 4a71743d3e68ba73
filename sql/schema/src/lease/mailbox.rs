//! Carries questions in rows of the system domicile, for a router that renews its lease but cannot be reached through the relay.

use super::message::{Answer, Question};
use super::roster::{self, Member};
use kv::{Bytes, Key, Timestamp};
use prost::Message;
use std::time::Duration;
use tables::error::{SqlError, SqlResult};
use txn::{Db, ScanOptions};

/// How often the asker looks for the answer, and at the lease.
const POLL: Duration = Duration::from_millis(100);
/// The addressee deletes a letter of this age.
const KEPT_NS: u64 = 10_000_000_000;
/// Letters that a router reads at one look.
const LETTERS_MAX: u64 = 1_000;

#[derive(Message)]
struct Letter {
    #[prost(message, required, tag = 1)]
    sent: Timestamp,
    #[prost(message, optional, tag = 2)]
    question: Option<Question>,
    #[prost(message, optional, tag = 3)]
    answer: Option<Answer>,
}

fn decode(row: Bytes) -> SqlResult<Letter> {
    Letter::decode(row).map_err(|e| SqlError::internal(format!("a letter to a router is malformed: {e}")))
}

/// Waits for the member's answer. `None`: it is off the roster.
pub async fn ask(db: &Db, member: Member, question: &Question) -> SqlResult<Option<Answer>> {
    let key = member.mail_key(db.entropy().below(u64::MAX));
    while !roster::remove_if_lapsed(db, member).await? {
        match db.get(key.clone()).await?.map(decode).transpose()? {
            Some(Letter { answer: Some(answer), .. }) => return Ok(Some(answer)),
            Some(_) => {}
            None => {
                let question = Some(Question { update: None, ..question.clone() });
                let letter = Letter { sent: db.clock().now().to_timestamp(), question, answer: None };
                db.put(key.clone(), letter.encode_to_vec()).await?;
            }
        }
        tokio::time::sleep(POLL).await;
    }
    Ok(None)
}

/// The open questions to a member.
pub async fn fetch(db: &Db, member: Member) -> SqlResult<Vec<(Key, Question)>> {
    let page =
        db.scan(member.mail_span(), ScanOptions { keys_max: LETTERS_MAX, ..Default::default() }).await?;
    let now = db.clock().now().to_timestamp();

    let mut open = Vec::new();
    for row in page.rows {
        let (key, letter) = (&row.key, decode(row.value)?);
        if letter.sent.add_ns(KEPT_NS) < now {
            db.run(Default::default(), |txn| async move { txn.delete(key.clone()).await }).await?;
        } else {
            open.extend(letter.question.map(|question| (row.key, question)));
        }
    }
    Ok(open)
}

pub async fn reply(db: &Db, key: Key, answer: Answer) -> SqlResult<()> {
    let letter = Letter { sent: answer.clock.to_timestamp(), question: None, answer: Some(answer) };
    Ok(db.put(key, letter.encode_to_vec()).await?)
}
