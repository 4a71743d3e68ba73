//! The connection's states, against servers that answer late, badly or not at all.

use crate::{Config, Connection, Error, Statement, TransactionStatus};
use futures::FutureExt;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};

type Message<'a> = (u8, &'a [u8]);

const AUTHENTICATED: Message<'_> = (b'R', b"\0\0\0\0");
const READY: Message<'_> = (b'Z', b"I");
const CONFLICT: Message<'_> = (b'E', b"SERROR\0C23505\0Mduplicate\0\0");
const STREAM: Message<'_> = (b'W', b"\0\0\0");
const PIPE_BYTES: usize = 1024;

async fn send(server: &mut DuplexStream, messages: &[Message<'_>]) {
    for (tag, body) in messages {
        server.write_u8(*tag).await.unwrap();
        server.write_u32(body.len() as u32 + 4).await.unwrap();
        server.write_all(body).await.unwrap();
    }
}

async fn skip_body(server: &mut DuplexStream) {
    let mut body = vec![0; server.read_u32().await.unwrap() as usize - 4];
    server.read_exact(&mut body).await.unwrap();
}

/// Returns a connection whose server has sent these answers in advance.
async fn connect(answers: &[Message<'_>]) -> (Connection, DuplexStream) {
    let (near, mut server) = duplex(PIPE_BYTES);
    send(&mut server, &[AUTHENTICATED, READY]).await;
    let connection = Connection::over(near, &Config::default()).await.unwrap();
    skip_body(&mut server).await;
    send(&mut server, answers).await;
    (connection, server)
}

#[tokio::test]
async fn an_error_names_its_statement_and_leaves_the_connection_usable() {
    let row: Message<'_> = (b'D', b"\0\x02\0\0\0\x017\xff\xff\xff\xff");
    let (mut connection, _server) =
        connect(&[(b'C', b"BEGIN\0"), CONFLICT, (b'Z', b"E"), row, (b'C', b"SELECT 1\0"), READY]).await;
    let error = connection.simple("a; b").await.unwrap_err();
    assert_eq!((error.code(), error.server().unwrap().statement), ("23505", 1));
    assert_eq!(connection.transaction(), TransactionStatus::Failed);
    assert_eq!(connection.query_one("c", &["d"]).await.unwrap().0, [Some("7".to_owned()), None]);
}

#[tokio::test]
async fn a_pipeline_larger_than_the_buffers_does_not_deadlock() {
    let (mut connection, mut server) = connect(&[]).await;
    tokio::spawn(async move {
        while let Ok(tag) = server.read_u8().await {
            skip_body(&mut server).await;
            match tag {
                b'E' => send(&mut server, &[(b'C', b"INSERT 0 2\0")]).await,
                b'S' => send(&mut server, &[READY]).await,
                _ => {}
            }
        }
    });
    for _ in 0..500 {
        connection.queue(Statement::Prepared("a"), &[Some("b"), None]).unwrap();
    }
    assert_eq!(connection.sync().await.unwrap().iter().map(|outcome| outcome.count).sum::<u64>(), 1_000);
}

#[tokio::test]
async fn a_later_query_never_gets_the_answer_of_a_dropped_one() {
    let (mut connection, mut server) = connect(&[]).await;
    assert!(connection.simple("a").now_or_never().is_none());
    send(&mut server, &[READY]).await;
    assert!(matches!(connection.simple("b").await, Err(Error::Interrupted)));
}

#[tokio::test]
async fn a_read_of_a_stream_can_be_dropped_at_every_byte() {
    let (mut connection, mut server) = connect(&[STREAM]).await;
    connection.start_copy("a").await.unwrap();
    for byte in b"d\0\0\0\x07abc" {
        assert!(connection.read_copy().now_or_never().is_none());
        server.write_u8(*byte).await.unwrap();
    }
    assert_eq!(connection.read_copy().await.unwrap().unwrap(), "abc");

    send(&mut server, &[(b'd', b"late"), (b'c', b""), (b'C', b"COPY 0\0"), READY]).await;
    assert_eq!(connection.finish_copy().await.unwrap(), 0);
}

#[tokio::test]
async fn a_copy_that_breaks_off_does_not_look_complete() {
    let shutdown: Message<'_> = (b'E', b"SFATAL\0C57P01\0Mshutdown\0\0");
    for (last, code) in [(shutdown, "57P01"), ((b'C', &b"COPY 0\0"[..]), "08006")] {
        let (mut connection, server) = connect(&[(b'H', b"\0\0\0"), last]).await;
        drop(server);
        connection.start_copy("a").await.unwrap();
        let error = connection.read_copy().await.unwrap_err();
        assert_eq!((error.code(), error.is_transient()), (code, true));
    }
}

#[tokio::test]
async fn a_refused_row_ends_a_copy_early() {
    let (mut connection, _server) = connect(&[(b'G', b"\0\0\0"), CONFLICT, READY]).await;
    connection.start_copy("a").await.unwrap();
    assert_eq!(connection.write_copy(&vec![0; 1 << 20]).await.unwrap_err().code(), "23505");
}

#[tokio::test]
async fn a_silent_server_times_out() {
    let (mut connection, _server) = connect(&[]).await;
    connection.set_timeout(Some(Duration::from_millis(1)));
    assert!(matches!(connection.simple("a").await, Err(Error::Timeout(_))));
}

#[tokio::test]
async fn an_unverified_server_cannot_skip_scram_its_proof_or_the_required_binding() {
    let md5: Message<'_> = (b'R', b"\0\0\0\x05salt");
    let (scram, clear_text): (Message<'_>, Message<'_>) =
        ((b'R', b"\0\0\0\x0aSCRAM-SHA-256\0\0"), (b'R', b"\0\0\0\x03"));
    for (request, binding) in [
        (scram, "prefer"),
        (scram, "require"),
        (clear_text, "require"),
        (clear_text, "prefer"),
        (md5, "prefer"),
        (AUTHENTICATED, "require"),
    ] {
        let (near, mut server) = duplex(PIPE_BYTES);
        send(&mut server, &[request, AUTHENTICATED, READY]).await;
        let config = Config::default().with("password", "secret").with("channel_binding", binding);
        assert!(matches!(Connection::over(near, &config).await, Err(Error::LogIn(_))));

        let mut sent = Vec::new();
        server.read_to_end(&mut sent).await.unwrap();
        assert!(["secret", "md5"].iter().all(|word| !String::from_utf8_lossy(&sent).contains(word)));
    }
}

#[tokio::test]
async fn another_protocol_is_refused() {
    let (near, mut server) = duplex(PIPE_BYTES);
    server.write_all(b"HTTP/1.1 400 Bad Request\r\n").await.unwrap();
    assert!(matches!(Connection::over(near, &Config::default()).await, Err(Error::Protocol(_))));
}
