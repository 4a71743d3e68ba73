//! A session with a server: simple and pipelined queries, COPY, and replication streams.
//!
//! A server error is returned only once the server is ready again, so the connection stays usable. Any other error, and a call
//! that is dropped half way, leave it `Busy` for good: a later call must not take the old answers for its own.

use crate::config::Config;
use crate::dial::Dialer;
use crate::error::{Error, Result, ServerError, malformed};
use crate::log_in::Channel;
use crate::row::Row;
use crate::socket::{Frame, Socket, Transport};
use bytes::{Bytes, BytesMut};
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{CommandCompleteBody, Message};
use postgres_protocol::message::frontend;
use std::collections::{HashMap, VecDeque};
use std::time::Duration;
use std::{io, mem};

/// The limit for the rows of one call. COPY has none.
const RESULT_BYTES_MAX: usize = 256 << 20;
const COPY_BUFFER_BYTES: usize = 64 << 10;
const NOTICES_MAX: usize = 64;
const PARAMETERS_MAX: usize = 256;
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Clone, Copy, Debug)]
pub enum Statement<'a> {
    Text(&'a str),
    /// The name that was given to [`Connection::prepare`].
    Prepared(&'a str),
}

/// The result of one statement.
#[derive(Debug, Default)]
pub struct Outcome {
    pub rows: Vec<Row>,
    /// The number of rows in the command tag.
    pub count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStatus {
    Idle,
    Open,
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Ready,
    /// Statements wait for `sync`.
    Queued,
    Busy,
    /// A COPY or a replication stream, with the directions that are still open.
    Copy {
        sends: bool,
        receives: bool,
    },
}

/// Dropping a connection closes it, and the server rolls back.
pub struct Connection {
    socket: Socket,
    state: State,
    transaction: TransactionStatus,
    process_id: i32,
    parameters: HashMap<String, String>,
    notices: VecDeque<ServerError>,
    /// The number of statements that have completed in this call.
    completed: usize,
    /// The error to return when the server is ready again.
    failure: Option<Box<ServerError>>,
}

impl Connection {
    /// Connects to the first host that is available and meets `target_session_attrs`.
    pub async fn connect(config: &Config) -> Result<Connection> {
        config.check()?;
        if config.user().is_empty() {
            return Err(Error::Config("it names no user".to_owned()));
        }

        let mut failure = None;
        for host in config.hosts()? {
            // The state of a TLS handshake would make every caller's future large.
            match Box::pin(Connection::dial(&Dialer { config, host: &host })).await {
                Err(error) if error.is_transient() => failure = Some(error),
                other => return other,
            }
        }
        Err(failure.expect("there is at least one host"))
    }

    /// Logs in on an open stream, without TLS.
    pub async fn over(stream: impl Transport, config: &Config) -> Result<Connection> {
        let hosts = config.hosts()?;
        let dialer = Dialer { config, host: &hosts[0] };
        let socket = dialer.in_time(dialer.authenticate(stream, Channel::default())).await?;
        dialer.in_time(Connection::start(socket)).await
    }

    async fn dial(dialer: &Dialer<'_>) -> Result<Connection> {
        let socket = dialer.open().await?;
        let mut connection = dialer.in_time(Connection::start(socket)).await?;

        let is_unfit = match dialer.config.get("target_session_attrs") {
            Some("primary") => "SELECT pg_catalog.pg_is_in_recovery()",
            Some("read-write") => "SELECT pg_catalog.current_setting('transaction_read_only')::boolean",
            _ => return Ok(connection),
        };
        if dialer.in_time(connection.simple_one(is_unfit)).await?.is_true(0) {
            return Err(
                dialer.unreachable(io::Error::other("it is read-only, which target_session_attrs excludes"))
            );
        }
        Ok(connection)
    }

    async fn start(socket: Socket) -> Result<Connection> {
        let mut connection = Connection {
            socket,
            state: State::Busy,
            transaction: TransactionStatus::Idle,
            process_id: 0,
            parameters: HashMap::new(),
            notices: VecDeque::new(),
            completed: 0,
            failure: None,
        };
        connection.outcomes().await?;
        Ok(connection)
    }

    /// Limits how long one call may wait while no byte moves. There is no limit at first.
    pub fn set_timeout(&mut self, silence_max: Option<Duration>) {
        self.socket.silence_max = silence_max;
    }

    /// Returns a setting that the server reports by itself.
    pub fn parameter(&self, name: &str) -> Option<&str> {
        self.parameters.get(name).map(String::as_str)
    }

    /// Returns 0 if the server has reported no version.
    pub fn major_version(&self) -> u32 {
        let mut numbers =
            self.parameter("server_version").unwrap_or_default().split(|c: char| !c.is_ascii_digit());
        numbers.next().and_then(|major| major.parse().ok()).unwrap_or(0)
    }

    pub fn process_id(&self) -> i32 {
        self.process_id
    }

    pub fn transaction(&self) -> TransactionStatus {
        self.transaction
    }

    /// Returns the newest notices since the last call.
    pub fn take_notices(&mut self) -> Vec<ServerError> {
        mem::take(&mut self.notices).into()
    }

    /// Runs statements or a replication command by the simple protocol, and returns all their rows.
    pub async fn simple(&mut self, sql: &str) -> Result<Vec<Row>> {
        self.begin(|out| frontend::query(sql, out))?;
        self.rows().await
    }

    pub async fn simple_one(&mut self, sql: &str) -> Result<Row> {
        only_row(self.simple(sql).await?)
    }

    pub async fn query(&mut self, sql: &str, parameters: &[&str]) -> Result<Vec<Row>> {
        let parameters: Vec<Option<&str>> = parameters.iter().copied().map(Some).collect();
        self.begin(|out| write_statement(Statement::Text(sql), &parameters, out))?;
        frontend::sync(&mut self.socket.output);
        self.rows().await
    }

    pub async fn query_one(&mut self, sql: &str, parameters: &[&str]) -> Result<Row> {
        only_row(self.query(sql, parameters).await?)
    }

    /// Prepares a statement. With an empty name, this only checks it.
    pub async fn prepare(&mut self, name: &str, sql: &str) -> Result<()> {
        self.begin(|out| frontend::parse(name, sql, None, out))?;
        frontend::sync(&mut self.socket.output);
        self.outcomes().await.map(drop)
    }

    /// Adds a statement to the pipeline. Only `queue` and `sync` may follow.
    pub fn queue<P: AsRef<[u8]>>(
        &mut self,
        statement: Statement<'_>,
        parameters: &[Option<P>],
    ) -> Result<()> {
        self.continue_pipeline()?;
        write_statement(statement, parameters, &mut self.socket.output).map_err(malformed)?;
        self.state = State::Queued;
        Ok(())
    }

    /// Runs the pipeline, and returns an outcome for each statement. The server skips the statements after an error.
    pub async fn sync(&mut self) -> Result<Vec<Outcome>> {
        self.continue_pipeline()?;
        frontend::sync(&mut self.socket.output);
        self.outcomes().await
    }

    /// Starts `COPY ... TO STDOUT`, `COPY ... FROM STDIN` or `START_REPLICATION`.
    pub async fn start_copy(&mut self, sql: &str) -> Result<()> {
        self.begin(|out| frontend::query(sql, out))?;
        while self.state == State::Busy {
            self.receive().await?;
        }
        match self.state {
            State::Copy { .. } => Ok(()),
            _ => Err(malformed("the statement did not start a COPY")),
        }
    }

    /// Returns the next row or replication message, or `None` when `finish_copy` is due. It is cancel-safe.
    pub async fn read_copy(&mut self) -> Result<Option<Bytes>> {
        loop {
            let State::Copy { sends, receives } = self.state else { return Err(Error::Interrupted) };
            if !receives {
                return Ok(None);
            }
            match self.receive().await? {
                Some(Message::CopyData(body)) => return Ok(Some(body.into_bytes())),
                Some(Message::CopyDone) => self.state = State::Copy { sends, receives: false },
                _ => {}
            }
        }
    }

    /// Sends a replication message at once, or buffers rows for `COPY ... FROM STDIN`.
    pub async fn write_copy(&mut self, data: &[u8]) -> Result<()> {
        let State::Copy { sends: true, receives } = self.state else { return Err(Error::Interrupted) };
        frontend::CopyData::new(data).map_err(malformed)?.write(&mut self.socket.output);

        let sent = match receives {
            true => self.socket.flush().await,
            false if self.socket.output.len() < COPY_BUFFER_BYTES => Ok(()),
            false => self.send_rows().await,
        };
        sent.map_err(|error| self.fail(error))
    }

    /// Ends a COPY or a stream, discards the data that still arrives, and returns the number of copied rows.
    pub async fn finish_copy(&mut self) -> Result<u64> {
        let State::Copy { sends, .. } = self.state else { return Err(Error::Interrupted) };
        if sends {
            frontend::copy_done(&mut self.socket.output);
        }
        self.state = State::Busy;
        Ok(self.outcomes().await?.first().map_or(0, |outcome| outcome.count))
    }

    /// Tells the server that the session ends, which spares its log a warning.
    pub async fn close(mut self) {
        // Unsent output may hold statements that must not run any more.
        if self.socket.output.is_empty() {
            frontend::terminate(&mut self.socket.output);
            self.set_timeout(Some(CLOSE_TIMEOUT));
            drop(self.socket.flush().await);
        }
    }

    pub(crate) fn parameters(&self) -> &HashMap<String, String> {
        &self.parameters
    }

    pub(crate) fn into_socket(self) -> Socket {
        self.socket
    }

    fn begin(&mut self, write: impl FnOnce(&mut BytesMut) -> io::Result<()>) -> Result<()> {
        if self.state != State::Ready {
            return Err(Error::Interrupted);
        }
        self.state = State::Busy;
        write(&mut self.socket.output).map_err(malformed)
    }

    fn continue_pipeline(&mut self) -> Result<()> {
        match mem::replace(&mut self.state, State::Busy) {
            State::Ready | State::Queued => Ok(()),
            State::Busy | State::Copy { .. } => Err(Error::Interrupted),
        }
    }

    /// Reads while it sends, so that a refused row ends the COPY early.
    async fn send_rows(&mut self) -> Result<()> {
        while self.socket.has_output() {
            self.socket.exchange().await?;
            while let Some(frame) = self.socket.buffered()? {
                self.absorb(frame)?;
            }
        }
        Ok(())
    }

    async fn rows(&mut self) -> Result<Vec<Row>> {
        Ok(self.outcomes().await?.into_iter().flat_map(|outcome| outcome.rows).collect())
    }

    /// Collects results until the server is ready again.
    async fn outcomes(&mut self) -> Result<Vec<Outcome>> {
        let (mut outcomes, mut rows, mut bytes) = (Vec::new(), Vec::new(), 0);
        while self.state == State::Busy {
            match self.receive().await? {
                Some(Message::DataRow(body)) => {
                    bytes += size_of::<Row>() + body.buffer().len();
                    rows.push(Row::decode(&body)?);
                }
                Some(Message::CommandComplete(tag)) => {
                    bytes += size_of::<Outcome>();
                    outcomes
                        .push(Outcome { rows: mem::take(&mut rows), count: row_count(&tag).unwrap_or(0) });
                }
                Some(Message::EmptyQueryResponse) => {
                    bytes += size_of::<Outcome>();
                    outcomes.push(Outcome::default());
                }
                _ => {}
            }
            if bytes > RESULT_BYTES_MAX {
                return Err(malformed(format!("a result exceeds {RESULT_BYTES_MAX} bytes")));
            }
        }
        match self.state {
            State::Ready => Ok(outcomes),
            _ => Err(malformed("the statement started an unexpected COPY")),
        }
    }

    async fn receive(&mut self) -> Result<Option<Message>> {
        let frame = self.socket.receive().await;
        frame.and_then(|frame| self.absorb(frame)).map_err(|error| self.fail(error))
    }

    /// Gives the connection up unless the server is ready. The server's own error explains more than the close that follows it.
    fn fail(&mut self, error: Error) -> Error {
        if self.state != State::Ready {
            self.state = State::Busy;
        }
        self.failure.take().map_or(error, Error::Server)
    }

    /// Handles the messages that change the session's state, and returns the others.
    fn absorb(&mut self, frame: Frame) -> Result<Option<Message>> {
        let Frame::Message(message) = frame else {
            self.state = State::Copy { sends: true, receives: true };
            return Ok(None);
        };
        match message {
            Message::CopyInResponse(_) => self.state = State::Copy { sends: true, receives: false },
            Message::CopyOutResponse(_) => self.state = State::Copy { sends: false, receives: true },
            Message::BackendKeyData(key) => self.process_id = key.process_id(),
            Message::ParameterStatus(body) if self.parameters.len() < PARAMETERS_MAX => {
                let (name, value) = (body.name().map_err(malformed)?, body.value().map_err(malformed)?);
                self.parameters.insert(name.to_owned(), value.to_owned());
            }
            Message::NoticeResponse(body) => {
                if self.notices.len() == NOTICES_MAX {
                    self.notices.pop_front();
                }
                self.notices.push_back(ServerError::decode(body.fields())?);
            }
            Message::ErrorResponse(body) => {
                let error = ServerError { statement: self.completed, ..ServerError::decode(body.fields())? };
                self.failure.get_or_insert_with(|| Box::new(error));
            }
            Message::ReadyForQuery(body) => {
                (self.state, self.completed) = (State::Ready, 0);
                self.transaction = match body.status() {
                    b'T' => TransactionStatus::Open,
                    b'E' => TransactionStatus::Failed,
                    _ => TransactionStatus::Idle,
                };
                return self.failure.take().map_or(Ok(None), |error| Err(Error::Server(error)));
            }
            Message::CommandComplete(_) | Message::EmptyQueryResponse => {
                self.completed += 1;
                return Ok(Some(message));
            }
            other => return Ok(Some(other)),
        }
        Ok(None)
    }
}

fn write_statement<P: AsRef<[u8]>>(
    statement: Statement<'_>,
    parameters: &[Option<P>],
    out: &mut BytesMut,
) -> io::Result<()> {
    let name = match statement {
        Statement::Text(sql) => frontend::parse("", sql, None, out).map(|()| "")?,
        Statement::Prepared(name) => name,
    };
    let all_text = None::<i16>;
    let write_value = |value: &Option<P>, out: &mut BytesMut| {
        let Some(value) = value else { return Ok(IsNull::Yes) };
        out.extend_from_slice(value.as_ref());
        Ok(IsNull::No)
    };
    frontend::bind("", name, all_text, parameters, write_value, all_text, out)
        .map_err(|_| io::Error::other("the parameters are too many or too long"))?;
    frontend::execute("", 0, out)
}

fn row_count(tag: &CommandCompleteBody) -> Option<u64> {
    tag.tag().ok()?.rsplit_once(' ')?.1.parse().ok()
}

fn only_row(rows: Vec<Row>) -> Result<Row> {
    let [row] = <[Row; 1]>::try_from(rows)
        .map_err(|rows| malformed(format!("expected one row, got {}", rows.len())))?;
    Ok(row)
}
