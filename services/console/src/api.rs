//! From a request to its answer: GET gives a file, and POST with JSON makes a call.
//!
//! | call | takes | gives |
//! |---|---|---|
//! | `/api/log-in` | credentials, or `once` | the cookie, `token` and `password_key` |
//! | `/api/database` | `database`, `password_key` | the same, for a log-in that replaces this one |
//! | `/api/session` | | who is logged in, and where |
//! | `/api/query`, `/api/run` | a statement of a panel, or of the editor | its outcome, also if it has failed |
//! | `/api/export` | a statement of the editor | see `export` |
//! | `/api/cancel`, `/api/log-out` | | |

use crate::connection::{Credentials, REQUEST_BYTES_MAX, SqlPort};
use crate::guard::{self, Scheme, Site};
use crate::log_ins::{Issued, LogIn, LogIns, PasswordKey};
use crate::outcome::Report;
use crate::{assets, export, statements};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Frame, Incoming};
use hyper::header::{CONTENT_TYPE, HeaderValue, SET_COOKIE};
use hyper::{Method, Request, StatusCode};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::json;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

const BODY_TIMEOUT: Duration = Duration::from_secs(30);
/// Of a request that anybody may send, such as a log-in.
const ANONYMOUS_BYTES_MAX: usize = 16 << 10;

type Body = UnsyncBoxBody<Bytes, Infallible>;
pub type Response = hyper::Response<Body>;

struct Refusal(StatusCode, Box<Report>);

impl Refusal {
    fn new(status: StatusCode, message: impl Into<String>) -> Refusal {
        Refusal(status, Report::error("08004", message))
    }

    fn forbidden(why: &'static str) -> Refusal {
        Refusal::new(StatusCode::FORBIDDEN, why)
    }

    fn busy(report: Box<Report>) -> Refusal {
        Refusal(StatusCode::CONFLICT, report)
    }
}

#[derive(Deserialize)]
#[serde(untagged)]
enum LogInBy {
    Link { once: String },
    Password(Credentials),
}

#[derive(Deserialize)]
struct DatabaseChange {
    database: String,
    password_key: PasswordKey,
}

/// The console of one router.
pub struct Console {
    region: String,
    pub(crate) log_ins: LogIns,
}

impl Console {
    /// `region` is where the router stands.
    pub fn new(region: &str, port: SqlPort) -> Arc<Console> {
        Arc::new(Console { region: region.to_owned(), log_ins: LogIns::new(port) })
    }

    /// The path of a link that logs in once. Browsers send what follows `#` to no server and in no referrer.
    pub fn one_time_link(&self, credentials: Credentials) -> String {
        format!("/#once={}", self.log_ins.allow_once(credentials))
    }

    pub(crate) async fn answer(
        &self,
        scheme: Scheme,
        client: SocketAddr,
        request: Request<Incoming>,
    ) -> Response {
        let mut response = match self.route(scheme, client, request).await {
            Ok(response) => response,
            Err(Refusal(status, report)) => {
                // Without the message, which may quote the request.
                tracing::debug!(%client, %status, code = %report.code, "the console has refused a request");
                let mut response = with_json(&json!({ "error": report }));
                *response.status_mut() = status;
                response
            }
        };
        guard::protect(response.headers_mut());
        response
    }

    async fn route(
        &self,
        scheme: Scheme,
        client: SocketAddr,
        request: Request<Incoming>,
    ) -> Result<Response, Refusal> {
        let (head, body) = request.into_parts();
        let (path, site) = (head.uri.path(), Site::of(scheme, &head.headers).map_err(Refusal::forbidden)?);
        if head.method == Method::GET || head.method == Method::HEAD {
            let (content_type, bytes) = assets::find(path).ok_or_else(not_found)?;
            return Ok(with_body(content_type, Full::new(Bytes::from_static(bytes)).boxed_unsync()));
        }
        if head.method != Method::POST {
            return Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "the console takes GET and POST"));
        }

        site.check_origin(&head.headers).map_err(Refusal::forbidden)?;
        let key = site.key(&head.headers);
        if path == "/api/log-in" {
            let body = read(body, ANONYMOUS_BYTES_MAX, "check role, password and database").await?;
            key.iter().for_each(|earlier| self.log_ins.end(earlier));
            return self.log_in(&site, client, parse(&body)?).await;
        }

        let log_in = key.as_ref().and_then(|key| self.log_ins.find(key));
        let Some((key, log_in)) = key.zip(log_in) else {
            discard(body).await;
            let ended = "the log-in has ended, or is one of another router";
            return Err(Refusal::new(StatusCode::UNAUTHORIZED, ended));
        };

        let body = read(body, REQUEST_BYTES_MAX, "send long statements with psql").await?;
        if path == "/api/log-out" {
            self.log_ins.end(&key);
            let mut response = with_json(&json!({}));
            response.headers_mut().insert(SET_COOKIE, site.cookie(None));
            return Ok(response);
        }
        if path == "/api/database" {
            let DatabaseChange { database, password_key } = parse(&body)?;
            let begun = self.log_ins.begin_in(client, &log_in, database, &password_key).await;
            // Not 401, because the earlier log-in is still valid.
            let issued = begun.map_err(|report| Refusal(StatusCode::FORBIDDEN, report))?;
            self.log_ins.end(&key);
            return Ok(with_secrets(&site, &issued));
        }
        self.call(path, log_in, &body).await
    }

    async fn log_in(&self, site: &Site, client: SocketAddr, by: LogInBy) -> Result<Response, Refusal> {
        let used =
            || Refusal::new(StatusCode::UNAUTHORIZED, "this link has been used; log in with the password");
        let credentials = match by {
            LogInBy::Link { once } => self.log_ins.redeem(&once).ok_or_else(used)?,
            LogInBy::Password(credentials) => credentials,
        };
        let begun = self.log_ins.begin(client, &credentials).await;
        let issued = begun.map_err(|report| Refusal(StatusCode::UNAUTHORIZED, report))?;
        Ok(with_secrets(site, &issued))
    }

    async fn call(&self, path: &str, log_in: Arc<LogIn>, body: &[u8]) -> Result<Response, Refusal> {
        match path {
            "/api/session" => Ok(self.describe(&log_in)),
            "/api/query" => {
                let statement = parse(body)?;
                Ok(with_json(&statements::run_for_panel(log_in, statement).await))
            }
            "/api/run" => {
                let statement = parse(body)?;
                let editor = statements::take_editor(&log_in).await.map_err(Refusal::busy)?;
                Ok(with_json(&statements::run_in_editor(editor, statement).await))
            }
            "/api/export" => {
                let statement = parse(body)?;
                let editor = statements::take_editor(&log_in).await.map_err(Refusal::busy)?;
                Ok(with_chunks(export::start(editor, statement)))
            }
            "/api/cancel" => {
                log_in.editor_handle.cancel().await;
                Ok(with_json(&json!({})))
            }
            _ => Err(not_found()),
        }
    }

    /// `transaction` is null while the editor runs a statement.
    fn describe(&self, log_in: &LogIn) -> Response {
        let transaction = log_in.editor.try_lock().ok().map(|editor| editor.connection.transaction);
        let panel_pids: Vec<i32> = log_in.panel_handles.iter().map(|handle| handle.pid).collect();
        with_json(&json!({
            "user": log_in.user, "database": log_in.database, "region": self.region, "version": env!("CARGO_PKG_VERSION"),
            "editor_pid": log_in.editor_handle.pid, "panel_pids": panel_pids, "transaction": transaction,
        }))
    }
}

fn with_secrets(site: &Site, Issued { key, password_key }: &Issued) -> Response {
    let mut response = with_json(&json!({ "token": key.token, "password_key": password_key }));
    response.headers_mut().insert(SET_COOKIE, site.cookie(Some(&key.cookie)));
    response
}

fn with_chunks(mut chunks: tokio::sync::mpsc::Receiver<Bytes>) -> Response {
    let frames = futures::stream::poll_fn(move |context| {
        chunks.poll_recv(context).map(|chunk| chunk.map(|chunk| Ok::<_, Infallible>(Frame::data(chunk))))
    });
    with_body("application/octet-stream", UnsyncBoxBody::new(StreamBody::new(frames)))
}

/// A connection that is closed with unread bytes is reset, and the browser may then miss the answer.
async fn discard(mut body: Incoming) {
    let deadline = Instant::now() + BODY_TIMEOUT;
    // The answer is the same if the request does not come to its end.
    while let Ok(Some(_)) = next_chunk(&mut body, deadline).await {}
}

/// `None` at the end of the body.
async fn next_chunk(body: &mut Incoming, deadline: Instant) -> Result<Option<Bytes>, Refusal> {
    let (status, why) = match timeout_at(deadline, body.frame()).await {
        Ok(None) => return Ok(None),
        // A frame without data has trailers, which mean nothing here.
        Ok(Some(Ok(frame))) => return Ok(Some(frame.into_data().unwrap_or_default())),
        Ok(Some(Err(error))) => (StatusCode::BAD_REQUEST, format!("the request broke off: {error}")),
        Err(_) => {
            let seconds = BODY_TIMEOUT.as_secs();
            (
                StatusCode::REQUEST_TIMEOUT,
                format!("the request did not arrive within {seconds} s; send it again"),
            )
        }
    };
    tracing::debug!(%why, "the console could not read a request");
    Err(Refusal::new(status, why))
}

async fn read(mut body: Incoming, bytes_max: usize, remedy: &str) -> Result<Vec<u8>, Refusal> {
    let (mut bytes, deadline) = (Vec::new(), Instant::now() + BODY_TIMEOUT);
    while let Some(chunk) = next_chunk(&mut body, deadline).await? {
        bytes.extend_from_slice(&chunk);
        if bytes.len() > bytes_max {
            let message = format!("the request exceeds {bytes_max} bytes; {remedy}");
            return Err(Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, message));
        }
    }
    Ok(bytes)
}

fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, Refusal> {
    let malformed = |error: serde_json::Error| {
        Refusal::new(StatusCode::BAD_REQUEST, format!("the request is malformed: {error}"))
    };
    serde_json::from_slice(body).map_err(malformed)
}

fn not_found() -> Refusal {
    Refusal::new(StatusCode::NOT_FOUND, "the console has no such page or call")
}

fn with_body(content_type: &'static str, body: Body) -> Response {
    let mut response = hyper::Response::new(body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

fn with_json(value: &impl Serialize) -> Response {
    let json = serde_json::to_vec(value).expect("it has only texts and numbers");
    with_body("application/json", Full::new(Bytes::from(json)).boxed_unsync())
}
