//! Notices that leave while a statement runs. They pass the buffered output, so the statement can still take that back.
//! A client that pipelines may therefore get one before the results of earlier statements.
//!
//! Source: PostgreSQL's manual, "Asynchronous Operations": a client must expect a NoticeResponse at any time.

use super::socket::Wire;
use super::stream::Stream;
use super::{backend, convert};
use bytes::BytesMut;
use datum::encoding::Encoding;
use tables::error::SqlError;
use tokio::io::AsyncWriteExt;

/// Only the connection's own task may use it.
#[derive(Clone)]
pub struct NoticeSender {
    stream: Stream,
    encoding: Option<Encoding>,
}

impl Wire {
    pub fn notice_sender(&self) -> NoticeSender {
        NoticeSender { stream: self.stream.clone(), encoding: self.encoding }
    }
}

impl NoticeSender {
    /// Cancel-safe.
    pub async fn send(&mut self, notice: &SqlError) {
        self.send_all([notice.clone()]).await;
    }

    /// Whether the client has taken all so far. Otherwise what is sent is dropped.
    pub fn has_room(&self) -> bool {
        self.stream.has_room()
    }

    /// Cancel-safe.
    pub async fn send_all(&mut self, notices: impl IntoIterator<Item = SqlError>) {
        let mut message = BytesMut::new();
        for notice in notices {
            convert::strings(&mut message, self.encoding, |out| backend::error(out, &notice));
        }
        self.stream.put_first(message);

        // The connection finds the same error after the statement.
        let _ = self.stream.flush().await;
    }
}
