//! A PostgreSQL client on a stream in memory: it logs in by SCRAM, sends one statement at a time, and reads its rows as text.
//!
//! `tokio-postgres` gives text only for a simple query, which has no parameters. So this uses its lower half.

use crate::outcome::{Column, Outcome, Report, Row, Transaction};
use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use futures::future::BoxFuture;
use postgres_protocol::IsNull;
use postgres_protocol::authentication::sasl::{ChannelBinding, SCRAM_SHA_256, ScramSha256};
use postgres_protocol::message::backend::{DataRowBody, ErrorFields, Message};
use postgres_protocol::message::frontend;
use serde::Deserialize;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::task::AbortHandle;

/// Of a request, and so of a statement with its parameters.
pub const REQUEST_BYTES_MAX: usize = 1 << 20;
/// A whole statement fits into the stream, so sending never waits for a router that is itself sending notifications.
const STREAM_BYTES_MAX: usize = 2 * REQUEST_BYTES_MAX;
const READ_BYTES: usize = 16 << 10;

/// Serves a stream as the router's SQL port serves a socket from this address, until the session ends.
pub type SqlPort = Arc<dyn Fn(DuplexStream, SocketAddr) -> BoxFuture<'static, ()> + Send + Sync>;

#[derive(Deserialize)]
pub struct Credentials {
    pub user: String,
    pub password: String,
    pub database: String,
}

#[derive(Deserialize)]
pub struct Statement {
    pub sql: String,
    #[serde(default)]
    pub parameters: Vec<Option<String>>,
    #[serde(default)]
    pub access: Access,
}

#[derive(Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Access {
    /// Whatever the session permits.
    #[default]
    ReadWrite,
    /// The router refuses writes, and the statement is rolled back.
    ReadOnly,
}

/// What others may do with a session while it runs a statement.
#[derive(Clone)]
pub struct Handle {
    pub pid: i32,
    secret: i32,
    port: SqlPort,
    client: SocketAddr,
    served: AbortHandle,
}

impl Handle {
    pub fn has_ended(&self) -> bool {
        self.served.is_finished()
    }

    /// Returns when the router has taken the request, which then cannot hit a later statement.
    pub async fn cancel(&self) {
        let (mut near, far) = tokio::io::duplex(READ_BYTES);
        let mut request = BytesMut::new();
        frontend::cancel_request(self.pid, self.secret, &mut request);
        if near.write_all(&request).await.is_ok() {
            (self.port)(far, self.client).await;
        }
    }
}

/// The session ends, and rolls back, when this is dropped.
pub struct Connection {
    stream: DuplexStream,
    input: BytesMut,
    output: BytesMut,
    pub handle: Handle,
    pub transaction: Transaction,
}

impl Connection {
    /// Logs in. `settings` are those with which the session begins.
    ///
    /// # Errors
    /// The router's refusal.
    pub async fn open(
        port: &SqlPort,
        client: SocketAddr,
        credentials: &Credentials,
        settings: &[(&str, &str)],
    ) -> Result<Connection, Box<Report>> {
        let (stream, far) = tokio::io::duplex(STREAM_BYTES_MAX);
        let served = tokio::spawn(port(far, client)).abort_handle();
        let handle = Handle { pid: 0, secret: 0, port: port.clone(), client, served };
        let (input, output) = (BytesMut::new(), BytesMut::new());
        let mut connection = Connection { stream, input, output, handle, transaction: Transaction::Idle };

        match connection.log_in(credentials, settings).await {
            Ok(None) => Ok(connection),
            Ok(Some(refusal)) => Err(Box::new(refusal)),
            Err(error) => Err(Report::error("08001", format!("the log-in broke off: {error}"))),
        }
    }

    async fn log_in(
        &mut self,
        credentials: &Credentials,
        settings: &[(&str, &str)],
    ) -> io::Result<Option<Report>> {
        write_startup(credentials, settings, &mut self.output)?;
        let mut scram = ScramSha256::new(credentials.password.as_bytes(), ChannelBinding::unsupported());
        loop {
            self.flush().await?;
            let message = self.receive().await?;
            match message {
                Message::AuthenticationSasl(_) => {
                    frontend::sasl_initial_response(SCRAM_SHA_256, scram.message(), &mut self.output)?;
                }
                Message::AuthenticationSaslContinue(body) => {
                    // This hashes the password thousands of times.
                    let prove = move || scram.update(body.data()).map(|()| scram);
                    scram = tokio::task::spawn_blocking(prove).await.map_err(io::Error::other)??;
                    frontend::sasl_response(scram.message(), &mut self.output)?;
                }
                Message::AuthenticationSaslFinal(body) => scram.finish(body.data())?,
                Message::BackendKeyData(key) => {
                    (self.handle.pid, self.handle.secret) = (key.process_id(), key.secret_key());
                }
                Message::ErrorResponse(body) => return report(body.fields()).map(Some),
                Message::ReadyForQuery(_) => return Ok(None),
                _ => {}
            }
        }
    }

    /// Sends a statement, whose answer `next_row` then reads.
    ///
    /// # Errors
    /// The statement has a NUL character, or the session has ended.
    pub async fn send(&mut self, statement: &Statement) -> Result<(), Box<Report>> {
        if let Err(error) = write_statement(statement, &mut self.output) {
            self.output.clear();
            return Err(Report::error("22021", format!("the statement cannot be sent: {error}")));
        }
        self.flush().await.map_err(|error| lost(&error))
    }

    /// Runs one of the console's own statements, and ignores its rows.
    pub async fn command(&mut self, sql: &str) -> Outcome {
        let statement = Statement { sql: sql.to_owned(), parameters: Vec::new(), access: Access::ReadWrite };
        if let Err(error) = self.send(&statement).await {
            return Outcome::failed(error);
        }

        let mut outcome = Outcome::default();
        while self.next_row(&mut outcome).await.is_some() {}
        outcome
    }

    /// The next row, or `None` when the statement has ended. All else that comes goes into `outcome`, the session's end too.
    pub async fn next_row(&mut self, outcome: &mut Outcome) -> Option<Row> {
        let read = self.read_row(outcome).await;
        read.unwrap_or_else(|error| {
            outcome.error.get_or_insert_with(|| lost(&error));
            None
        })
    }

    async fn read_row(&mut self, outcome: &mut Outcome) -> io::Result<Option<Row>> {
        loop {
            let message = self.receive().await?;
            match message {
                Message::DataRow(body) => return values(&body).map(Some),
                Message::RowDescription(body) => {
                    let mut fields = body.fields();
                    while let Some(field) = fields.next()? {
                        outcome
                            .columns
                            .push(Column { name: field.name().to_owned(), type_oid: field.type_oid() });
                    }
                }
                Message::CommandComplete(body) => outcome.tag = Some(body.tag()?.to_owned()),
                Message::ErrorResponse(body) => outcome.error = Some(Box::new(report(body.fields())?)),
                Message::NoticeResponse(body) => outcome.note(report(body.fields())?),
                Message::NotificationResponse(body) => {
                    let message = format!("on channel {}: {}", body.channel()?, body.message()?);
                    outcome.note(Report {
                        severity: "NOTIFICATION".to_owned(),
                        message,
                        ..Default::default()
                    });
                }
                Message::CopyOutResponse(_) => {
                    outcome.columns = vec![Column { name: "COPY".to_owned(), type_oid: 25 }]
                }
                Message::CopyData(body) => {
                    let line = body.data().strip_suffix(b"\n").unwrap_or(body.data());
                    return Ok(Some(vec![Some(text(line))]));
                }
                Message::CopyInResponse(_) => {
                    frontend::copy_fail("the console sends no files; use \\copy in psql", &mut self.output)?;
                    frontend::sync(&mut self.output);
                    self.flush().await?;
                }
                Message::ReadyForQuery(body) => {
                    self.transaction = match body.status() {
                        b'T' => Transaction::Open,
                        b'E' => Transaction::Failed,
                        _ => Transaction::Idle,
                    };
                    return Ok(None);
                }
                _ => {}
            }
        }
    }

    async fn flush(&mut self) -> io::Result<()> {
        let output = self.output.split();
        if output.is_empty() { Ok(()) } else { self.stream.write_all(&output).await }
    }

    async fn receive(&mut self) -> io::Result<Message> {
        loop {
            if let Some(message) = Message::parse(&mut self.input)? {
                return Ok(message);
            }
            self.input.reserve(READ_BYTES);
            if self.stream.read_buf(&mut self.input).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

fn write_startup(credentials: &Credentials, settings: &[(&str, &str)], out: &mut BytesMut) -> io::Result<()> {
    let mut parameters = settings.to_vec();
    parameters.extend([("user", credentials.user.as_str()), ("database", credentials.database.as_str())]);
    frontend::startup_message(parameters, out)
}

fn write_statement(statement: &Statement, out: &mut BytesMut) -> io::Result<()> {
    let (no_types, all_text) = (None::<u32>, None::<i16>);
    frontend::parse("", &statement.sql, no_types, out)?;
    frontend::bind("", "", all_text, &statement.parameters, write_parameter, all_text, out)
        .map_err(|_| io::Error::other("it has too many parameters"))?;
    frontend::describe(b'P', "", out)?;
    frontend::execute("", 0, out)?;
    frontend::sync(out);
    Ok(())
}

fn write_parameter(
    value: &Option<String>,
    out: &mut BytesMut,
) -> Result<IsNull, Box<dyn std::error::Error + Sync + Send>> {
    let Some(value) = value else { return Ok(IsNull::Yes) };
    out.extend_from_slice(value.as_bytes());
    Ok(IsNull::No)
}

fn lost(error: &io::Error) -> Box<Report> {
    Report::error("08006", format!("the session has ended ({error}); log in again"))
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn values(body: &DataRowBody) -> io::Result<Row> {
    let (mut ranges, mut row) = (body.ranges(), Vec::new());
    while let Some(range) = ranges.next()? {
        row.push(range.map(|range| text(&body.buffer()[range])));
    }
    Ok(row)
}

fn report(mut fields: ErrorFields<'_>) -> io::Result<Report> {
    let mut report = Report::default();
    while let Some(field) = fields.next()? {
        let value = text(field.value_bytes());
        match field.type_() {
            b'S' => report.severity = value,
            b'C' => report.code = value,
            b'M' => report.message = value,
            b'D' => report.detail = Some(value),
            b'H' => report.hint = Some(value),
            b'P' => report.position = value.parse().ok(),
            _ => {}
        }
    }
    Ok(report)
}
