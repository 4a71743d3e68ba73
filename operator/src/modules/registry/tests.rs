//! Pulls from servers on loopback that misbehave in ways that a real registry does not. `e2e-kind` pulls from a real one.

use super::*;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpListener;

const CODE: &str = "\0asm";

/// The status line with any headers, and the body.
type Answer = (String, String);

/// Answers each request's head, in lower case, and returns the server's address.
async fn serve(answer: impl Fn(&str) -> Answer + Send + 'static) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        loop {
            let (mut stream, mut head) = (BufReader::new(listener.accept().await.unwrap().0), String::new());
            while stream.read_line(&mut head).await.unwrap() > "\r\n".len() {}
            let (status, body) = answer(&head.to_lowercase());
            let text = format!(
                "HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {}\r\n\r\n{body}",
                body.len()
            );
            stream.write_all(text.as_bytes()).await.unwrap();
        }
    });
    address
}

fn ok(body: &str) -> Answer {
    ("200 OK".to_owned(), body.to_owned())
}

fn status(line: &str) -> Answer {
    (line.to_owned(), String::new())
}

fn manifest(media_type: &str, size: usize) -> String {
    json!({ "layers": [{ "mediaType": media_type, "digest": digest_of(CODE.as_bytes()), "size": size }] })
        .to_string()
}

/// Returns the code, or the reason and the message.
async fn pull_from(registry: &str, manifest: &str) -> String {
    let config = json!({ "auths": { registry: { "username": "me", "password": "secret" } } }).to_string();
    let credentials = Credentials::from_docker_config(&config, registry, "team/policy");
    let reference =
        Reference::parse(&format!("{registry}/team/policy:v1@{}", digest_of(manifest.as_bytes()))).unwrap();
    match pull(&reference, Options { credentials, ca: None, is_plain_http: true }).await {
        Ok(code) => String::from_utf8(code).unwrap(),
        Err(error) => format!("{}: {error}", error.reason()),
    }
}

/// A registry that demands a token, and redirects to `storage` for blobs.
async fn token_registry(storage: String) -> String {
    let tokens = serve(|head| {
        let is_right = head.contains("basic bwu6c2vjcmv0")
            && head.contains("service=r&scope=repository%3ateam%2fpolicy%3apull");
        if is_right { ok(r#"{"access_token": "t0ken"}"#) } else { status("401 Unauthorized") }
    });
    let challenge = format!(
        "401 Unauthorized\r\nwww-authenticate: Bearer realm=\"http://{}/\",service=\"r\"",
        tokens.await
    );
    serve(move |head| match (head.contains("bearer t0ken"), head.contains("/manifests/")) {
        (false, _) => status(&challenge),
        (true, true) => ok(&manifest(WASM_TYPES[1], CODE.len())),
        (true, false) => {
            status(&format!("307 Temporary Redirect\r\nlocation: http://{storage}/blob?signature=hidden"))
        }
    })
    .await
}

#[tokio::test]
async fn blob_storage_gets_no_credentials_and_cannot_ask_for_them() {
    let manifest = manifest(WASM_TYPES[1], CODE.len());
    let storage =
        serve(|head| if head.contains("authorization") { status("400 Bad Request") } else { ok(CODE) }).await;
    assert_eq!(pull_from(&token_registry(storage).await, &manifest).await, CODE);

    let asking = serve(|head| match head.contains("authorization") {
        true => ok(CODE),
        false => status("401 Unauthorized\r\nwww-authenticate: Basic"),
    });
    let said = pull_from(&token_registry(asking.await).await, &manifest).await;
    assert!(said.starts_with("PullDenied") && !said.contains("hidden"), "{said}");
}

#[tokio::test]
async fn the_token_is_for_the_scopes_that_the_registry_names() {
    let tokens =
        serve(|head| match head.contains("?scope=repository%3amirror%2fpolicy%3apull&scope=other ") {
            true => ok(r#"{"token": "t0ken"}"#),
            false => status("403 Forbidden"),
        });
    let challenge = format!(
        "401 Unauthorized\r\nwww-authenticate: Bearer realm=\"http://{}/\",scope=\"repository:mirror/policy:pull other\"",
        tokens.await
    );
    let registry = serve(move |head| match (head.contains("bearer t0ken"), head.contains("/manifests/")) {
        (false, _) => status(&challenge),
        (true, true) => ok(&manifest(WASM_TYPES[1], CODE.len())),
        (true, false) => ok(CODE),
    });
    assert_eq!(pull_from(&registry.await, &manifest(WASM_TYPES[1], CODE.len())).await, CODE);
}

#[tokio::test]
async fn only_the_bytes_that_the_digest_names_are_accepted() {
    let good = manifest(WASM_TYPES[0], CODE.len());
    let (image, huge) =
        (manifest("application/vnd.oci.image.layer.v1.tar", 4), manifest(WASM_TYPES[0], LAYER_BYTES_MAX + 1));
    for (named, served, blob, expected) in [
        (&good, &good, ok(CODE), CODE),
        (&good, &image, ok(CODE), "ArtifactInvalid: the registry's manifest does not match"),
        (&good, &good, ok("evil"), "ArtifactInvalid: the registry's layer does not match"),
        (&good, &good, ok("longer than the manifest says"), "exceeds 4 bytes"),
        (&good, &good, status("404 Not Found"), "ArtifactMissing"),
        (&good, &good, status("429 Too Many Requests"), "RegistryUnavailable"),
        (&good, &good, status("302 Found\r\nlocation: /again"), "redirects more than 5 times"),
        (&image, &image, ok(CODE), "it has 0 layers of WebAssembly"),
        (&huge, &huge, ok(CODE), "its layer of 4194305 bytes exceeds"),
    ] {
        let served = served.clone();
        let registry =
            serve(move |head| if head.contains("/manifests/") { ok(&served) } else { blob.clone() }).await;
        let said = pull_from(&registry, named).await;
        assert!(said.contains(expected), "{said}");
    }
}

#[test]
fn a_pull_never_leaves_tls_and_never_guesses_a_registry() {
    let from = Url::parse("https://registry.test/v2/").unwrap();
    let is_followed = |given| http::next_url(&from, given).is_ok();
    assert_eq!(
        ["/x", "https://b.test/", "http://b.test/", "file:///x"].map(is_followed),
        [true, true, false, false]
    );

    let digest = digest_of(b"");
    assert!(Reference::parse(&format!("team/policy@{digest}")).is_err());
    assert!(Reference::parse("registry.test/policy:latest").is_err());
}
