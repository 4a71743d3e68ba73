//! What the client makes of an S3 server's answers. The server is a script on loopback.

use crate::location;
use connectors::Buckets;
use kv::Bytes;
use layers::{Connector, Error, ErrorKind, Location};
use std::path::Path;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

pub const CREDENTIALS: &str = "[default]\naws_access_key_id = FIRST\naws_secret_access_key = SECRET\n";

pub fn answer(status: u16, body: &str) -> String {
    let head = "connection: close\r\netag: \"1\"\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT";
    format!("HTTP/1.1 {status} X\r\n{head}\r\ncontent-length: {}\r\n\r\n{body}", body.len())
}

/// Reads one request, and returns its head in lower case.
pub async fn read_request(socket: impl AsyncRead + Unpin) -> String {
    let (mut socket, mut head) = (BufReader::new(socket), String::new());
    while !head.ends_with("\r\n\r\n") {
        assert!(socket.read_line(&mut head).await.unwrap() > 0);
    }
    head.make_ascii_lowercase();

    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    socket.read_exact(&mut body).await.unwrap();
    head
}

/// Gives each answer to one connection, and returns the heads of the requests in lower case.
async fn serve(credentials: &Path, answers: Vec<String>) -> (Location, JoinHandle<Vec<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    let server = tokio::spawn(async move {
        let mut heads = Vec::new();
        for answer in answers {
            let mut socket = listener.accept().await.unwrap().0;
            let head = read_request(&mut socket).await;
            socket.write_all(answer.as_bytes()).await.unwrap();
            heads.push(head);
        }
        heads
    });

    let options = [("endpoint", &endpoint[..]), ("credentials_file", credentials.to_str().unwrap())];
    (location("s3://shop/backups", &options), server)
}

pub fn credentials_file(text: &str) -> tempfile::NamedTempFile {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), text).unwrap();
    file
}

#[tokio::test]
async fn busy_and_broken_answers_are_tried_again() {
    let (file, whole) = (credentials_file(CREDENTIALS), answer(200, "content"));
    let cut = whole[..whole.len() - 3].to_string();
    let answers = vec![answer(503, ""), cut, whole, answer(429, ""), String::new(), answer(412, "")];
    let (place, server) = serve(file.path(), answers).await;

    let bucket = Buckets::default().open(&place).await.unwrap().bucket;
    assert_eq!(bucket.get("a/x", None).await, Ok(Bytes::from("content")));
    assert_eq!(bucket.create("a/x", Bytes::from("root")).await, Ok(false));

    let heads = server.await.unwrap();
    assert!(heads[0].starts_with("get /shop/backups/a/x ") && heads[0].contains("credential=first/"));
    assert!(heads[5].starts_with("put /shop/backups/a/x ") && heads[5].contains("if-none-match: *"));
}

#[tokio::test]
async fn a_refusal_shows_no_token_and_changed_credentials_are_used() {
    let (file, buckets) = (credentials_file(CREDENTIALS), Buckets::default());
    let denied = "<Error><Code>InvalidToken</Code><Message>No.</Message><Token-0>SECRET</Token-0></Error>";
    let (place, server) = serve(file.path(), vec![answer(403, denied), answer(404, "")]).await;

    let error = buckets.open(&place).await.unwrap().bucket.put("a/x", Bytes::from("x")).await.unwrap_err();
    assert_eq!(error.kind(), ErrorKind::Refused);
    assert!(error.to_string().contains("InvalidToken") && !error.to_string().contains("SECRET"), "{error}");

    std::fs::write(file.path(), CREDENTIALS.replace("FIRST", "SECOND")).unwrap();
    let missing = Error::Missing { url: "s3://shop/backups/a/x".to_string() };
    assert_eq!(buckets.open(&place).await.unwrap().bucket.get("a/x", None).await, Err(missing));
    assert!(server.await.unwrap()[1].contains("credential=second/"));
}

#[tokio::test]
async fn a_file_without_whole_credentials_makes_no_client() {
    let twice = CREDENTIALS.repeat(2);
    for text in
        ["", "aws_secret_access_key = SECRET", "aws_access_key_id =\naws_secret_access_key = SECRET", &twice]
    {
        let file = credentials_file(text);
        let (place, _server) = serve(file.path(), Vec::new()).await;
        let error = Buckets::default().open(&place).await.err().unwrap();
        assert!(matches!(error, Error::BadSecret { .. }) && !error.to_string().contains("SECRET"), "{error}");
    }
}

#[tokio::test]
async fn transient_errors_with_the_status_400_are_tried_again() {
    let file = credentials_file(CREDENTIALS);
    for code in ["RequestTimeout", "IncompleteBody", "BadDigest", "KMS.ThrottlingException"] {
        let failed = answer(400, &format!("<Error><Code>{code}</Code></Error>"));
        let (place, _server) = serve(file.path(), vec![failed.clone(), failed, answer(200, "")]).await;
        let bucket = Buckets::default().open(&place).await.unwrap().bucket;
        assert_eq!(bucket.put("a/x", Bytes::from("x")).await, Ok(()), "{code}");
    }
}
