//! Servers on loopback that enforce rules of the real services: tokens expire, Object Lock needs checksums, and TLS is verified.

use crate::location;
use crate::s3::{CREDENTIALS, answer, credentials_file, read_request};
use connectors::Buckets;
use futures::TryStreamExt;
use kv::Bytes;
use layers::{Bucket, Connector, Error};
use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use tempfile::NamedTempFile;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpListener;

const S3: &str = "s3://shop/backups";
const CONTENT: Bytes = Bytes::from_static(b"x");
/// The SHA-256 of `CONTENT`, in lower case like the whole head of a request.
const CHECKSUM: &str = "x-amz-checksum-sha256: lxewqrcmseqbynyp+6wy9chtd7gqpmtbaiwhf5iasie=";

/// Answers each request by its head, and returns the endpoint.
async fn serve(mut rule: impl FnMut(&str) -> String + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((mut socket, _)) = listener.accept().await {
            let head = read_request(&mut socket).await;
            socket.write_all(rule(&head).as_bytes()).await.unwrap();
        }
    });
    endpoint
}

async fn open(
    url: &str,
    endpoint: &str,
    credentials: &NamedTempFile,
    more: &[(&str, &str)],
) -> Arc<dyn Bucket> {
    let mut options =
        vec![("endpoint", endpoint), ("credentials_file", credentials.path().to_str().unwrap())];
    options.extend_from_slice(more);
    Buckets::default().open(&location(url, &options)).await.unwrap().bucket
}

fn refusal(status: u16, code: &str) -> String {
    answer(status, &format!("<Error><Code>{code}</Code><Message>No.</Message></Error>"))
}

fn assert_refused(error: Error, text: &str) {
    assert!(matches!(&error, Error::Refused { cause, .. } if cause.contains(text)), "{error}");
}

/// Answers for a bucket with the objects `a/1` and `a/2`, which lists one on each page.
fn two_objects(head: &str) -> String {
    let page = |key: &str, rest: &str| {
        let about = "<Size>1</Size><LastModified>2026-01-01T00:00:00Z</LastModified>";
        format!(
            "<ListBucketResult><Contents><Key>backups/{key}</Key>{about}</Contents>{rest}</ListBucketResult>"
        )
    };
    let body = match head {
        _ if head.starts_with("post ") => {
            "<DeleteResult><Deleted><Key>backups/a/1</Key></Deleted></DeleteResult>".to_owned()
        }
        _ if head.contains("delimiter=") => {
            page("top", "<CommonPrefixes><Prefix>backups/a/</Prefix></CommonPrefixes>")
        }
        _ if head.contains("start-after=backups%2fa%2f1") || head.contains("continuation-token=") => {
            page("a/2", "")
        }
        _ if head.contains("list-type=") => page("a/1", "<NextContinuationToken>1</NextContinuationToken>"),
        _ => "x".to_owned(),
    };
    answer(200, &body)
}

/// Starts a server for which each token works once. The file then gets the next token, after the text `prefix`.
async fn serve_expiring(prefix: String, expired: String) -> (String, NamedTempFile) {
    let file = credentials_file(&format!("{prefix}token0."));
    let (path, mut valid) = (file.path().to_owned(), 0);
    let rule = move |head: &str| {
        if !head.contains(&format!("token{valid}.")) {
            return expired.clone();
        }
        valid += 1;
        std::fs::write(&path, format!("{prefix}token{valid}.")).unwrap();
        two_objects(head)
    };
    (serve(rule).await, file)
}

#[tokio::test]
async fn every_call_of_an_open_bucket_outlasts_its_token() {
    let prefix = format!("{CREDENTIALS}aws_session_token = ");
    let (endpoint, file) = serve_expiring(prefix.clone(), refusal(400, "ExpiredToken")).await;
    let bucket = open(S3, &endpoint, &file, &[]).await;

    for _ in 0..2 {
        assert_eq!(bucket.put("a/1", CONTENT).await, Ok(()));
        assert_eq!(bucket.create("a/2", CONTENT).await, Ok(true));
        assert_eq!(bucket.get("a/1", None).await, Ok(CONTENT));
        assert_eq!(bucket.list("a").try_collect::<Vec<_>>().await.unwrap(), ["1", "2"]);
        assert_eq!(bucket.folders().await.unwrap(), ["a"]);
        assert_eq!(bucket.delete(&["a/1".to_owned()]).await, Ok(()));
    }

    std::fs::write(file.path(), format!("{prefix}stale")).unwrap();
    assert_refused(bucket.put("a/1", CONTENT).await.unwrap_err(), "ExpiredToken");
}

#[tokio::test]
async fn an_open_bucket_follows_a_rotated_key_and_a_new_sas() {
    for (url, prefix, options) in [
        (S3, "aws_secret_access_key = SECRET\naws_access_key_id = ", &[][..]),
        ("az://shop/backups", "sas_token = sig=", &[("account", "shop")][..]),
    ] {
        let (endpoint, file) = serve_expiring(prefix.to_owned(), refusal(403, "AuthenticationFailed")).await;
        let bucket = open(url, &endpoint, &file, options).await;
        for _ in 0..2 {
            assert_eq!(bucket.put("a/1", CONTENT).await, Ok(()));
            assert_eq!(bucket.get("a/1", None).await, Ok(CONTENT));
        }
    }
}

#[tokio::test]
async fn uploads_learn_whether_the_server_requires_or_rejects_checksums() {
    let requests = Arc::new(AtomicUsize::new(0));
    let counter = requests.clone();
    let endpoint = serve(move |head| {
        counter.fetch_add(1, Ordering::Relaxed);
        match head {
            _ if head.contains("/locked ") && !head.contains(CHECKSUM) => refusal(400, "InvalidRequest"),
            _ if head.contains("/plain ") && head.contains("x-amz-checksum") => {
                refusal(501, "NotImplemented")
            }
            _ => answer(200, ""),
        }
    });
    let file = credentials_file(CREDENTIALS);
    let bucket = open(S3, &endpoint.await, &file, &[]).await;

    for (path, expected) in [("plain", 2), ("locked", 3), ("locked", 2), ("plain", 3)] {
        assert_eq!(bucket.create(path, CONTENT).await, Ok(true));
        assert_eq!(bucket.put(path, CONTENT).await, Ok(()));
        assert_eq!(requests.swap(0, Ordering::Relaxed), expected, "{path}");
    }
}

#[tokio::test]
async fn a_server_without_conditional_writes_is_refused_by_name() {
    let (endpoint, file) = (serve(|_| refusal(501, "NotImplemented")).await, credentials_file(CREDENTIALS));
    let bucket = open(S3, &endpoint, &file, &[]).await;
    assert_refused(bucket.create("a/1", CONTENT).await.unwrap_err(), "conditional writes");
}

/// Starts a server with a self-signed certificate, and returns its endpoint and the certificate.
async fn serve_tls(name: &str, is_ca: IsCa) -> (String, String) {
    let (key, mut params) =
        (KeyPair::generate().unwrap(), CertificateParams::new([name.to_owned()]).unwrap());
    params.is_ca = is_ca;
    params.distinguished_name.push(rcgen::DnType::CommonName, name);
    let certificate = params.self_signed(&key).unwrap();
    let config =
        rustls::ServerConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(
                vec![certificate.der().clone()],
                PrivateKeyDer::Pkcs8(key.serialize_der().into()),
            )
            .unwrap();

    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let endpoint = format!("https://{}", listener.local_addr().unwrap());
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            let Ok(mut socket) = acceptor.accept(socket).await else { continue };
            read_request(&mut socket).await;
            socket.write_all(answer(200, "").as_bytes()).await.unwrap();
            socket.flush().await.unwrap();
        }
    });
    (endpoint, certificate.pem())
}

#[tokio::test]
async fn a_rejected_certificate_is_permanent_until_the_ca_file_changes() {
    let (file, ca_file) = (credentials_file(CREDENTIALS), NamedTempFile::new().unwrap());
    let options = [("ca_file", ca_file.path().to_str().unwrap())];
    for (name, is_ca, remedy) in [
        ("127.0.0.1", IsCa::Ca(BasicConstraints::Unconstrained), "CA:FALSE"),
        ("other.test", IsCa::ExplicitNoCa, "check the endpoint"),
    ] {
        let (endpoint, certificate) = serve_tls(name, is_ca).await;
        std::fs::write(ca_file.path(), certificate).unwrap();
        let bucket = open(S3, &endpoint, &file, &options).await;
        assert_refused(bucket.put("a/1", CONTENT).await.unwrap_err(), remedy);
    }

    let (endpoint, certificate) = serve_tls("127.0.0.1", IsCa::ExplicitNoCa).await;
    let bucket = open(S3, &endpoint, &file, &options).await;
    assert_refused(bucket.put("a/1", CONTENT).await.unwrap_err(), "name its CA in ca_file");
    std::fs::write(ca_file.path(), certificate).unwrap();
    assert_eq!(bucket.put("a/1", CONTENT).await, Ok(()));
}
