//! HTTP for `object_store`.
//!
//! An answer is read whole before it is handed on. So a connection that stalls or breaks in the middle of a body is tried again like
//! any other, and no answer takes more memory than the longest object.

use crate::failure::BAD_CERTIFICATE;
use crate::https;
use crate::secrets::SecretFile;
use http_body_util::BodyExt;
use hyper_rustls::HttpsConnector;
use hyper_util::client::legacy::{Client, connect};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use layers::Error;
use layers::object::OBJECT_BYTES_MAX;
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody, HttpResponse,
    HttpService,
};
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// A request may take this long, and the time that its bytes and those of its answer take at the least rate.
const SILENCE_MAX: Duration = Duration::from_secs(20);
const BYTES_PER_SECOND_MIN: u64 = 128 << 10;
/// Longer than the log's usual pause, and shorter than S3 keeps an idle connection.
const IDLE_TIME_MAX: Duration = Duration::from_secs(15);
/// S3 reports these errors with the status 400, although the same request can succeed when it is sent again.
const TRANSIENT_CODES: [&str; 5] =
    ["RequestTimeout", "IncompleteBody", "BadDigest", "ThrottlingException", "KMS.ThrottlingException"];

#[derive(Clone, Debug)]
pub(super) struct Http(Client<HttpsConnector<connect::HttpConnector>, HttpRequestBody>);

impl Http {
    /// Trusts `authorities` if they are given, else those of the system.
    pub(super) fn new(authorities: Option<&SecretFile>) -> layers::Result<Http> {
        let connector =
            https::connector(authorities.map(|file| file.text.as_str())).ok_or_else(|| Error::BadSecret {
                path: authorities.map(|file| file.path.clone()).unwrap_or_default(),
                problem: "it holds no certificate in PEM form".to_string(),
            })?;

        let mut client = Client::builder(TokioExecutor::new());
        client.pool_timer(TokioTimer::new()).pool_idle_timeout(IDLE_TIME_MAX);
        Ok(Http(client.build(connector)))
    }
}

impl HttpConnector for Http {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}

#[async_trait::async_trait]
impl HttpService for Http {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let mut deadline = Instant::now() + SILENCE_MAX + time_of(request.body().content_length());
        let answer = timeout_at(deadline, self.0.request(request)).await;
        let answer = answer.map_err(|error| broken(&error))?.map_err(|error| broken(&error))?;

        let (head, mut body) = answer.into_parts();
        let mut whole: Vec<u8> = Vec::new();
        while let Some(frame) = timeout_at(deadline.min(Instant::now() + SILENCE_MAX), body.frame())
            .await
            .map_err(|error| broken(&error))?
        {
            let Ok(data) = frame.map_err(|error| broken(&error))?.into_data() else { continue };
            if whole.len() + data.len() > OBJECT_BYTES_MAX {
                let text = format!("the answer has more than {OBJECT_BYTES_MAX} bytes");
                return Err(HttpError::new_boxed(HttpErrorKind::Decode, text.into()));
            }
            deadline += time_of(data.len());
            whole.extend_from_slice(&data);
        }

        if head.status.as_u16() == 400
            && let Some(code) = transient_code(&whole)
        {
            return Err(HttpError::new_boxed(
                HttpErrorKind::Request,
                format!("the server answered {code}").into(),
            ));
        }
        Ok(HttpResponse::from_parts(head, whole.into()))
    }
}

fn transient_code(body: &[u8]) -> Option<&'static str> {
    let (code, _) = std::str::from_utf8(body).ok()?.split_once("<Code>")?.1.split_once("</Code>")?;
    TRANSIENT_CODES.into_iter().find(|transient| *transient == code)
}

fn time_of(bytes: usize) -> Duration {
    Duration::from_micros(bytes as u64 * 1_000_000 / BYTES_PER_SECOND_MIN)
}

/// `Request` is the kind that is always tried again. That is safe, because objects never change: a repeated write has the same bytes.
fn broken(error: &dyn std::error::Error) -> HttpError {
    let text = https::with_causes(error);

    // The I/O errors around the error of rustls hide its type from `source`.
    let Some((_, problem)) = text.split_once("invalid peer certificate: ") else {
        return HttpError::new_boxed(HttpErrorKind::Request, text.into());
    };
    let remedy = if problem.contains("CaUsedAsEndEntity") {
        "issue it again with basicConstraints=CA:FALSE"
    } else if problem.contains("UnknownIssuer") {
        "name its CA in ca_file, or install ca-certificates and restart the router"
    } else {
        "check the endpoint and ca_file, or renew the certificate"
    };
    HttpError::new_boxed(
        BAD_CERTIFICATE,
        format!("the server's certificate is rejected; {remedy} ({problem})").into(),
    )
}
