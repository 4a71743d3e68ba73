//! Who is logged in. A log-in is some live sessions of the router: one for the editor, and a few that the panels share.
//!
//! All are opened at once, because the password is not kept. They count against the limits of the router, the role and the
//! database, which so bound the number of log-ins. If one of them ends, as by `pg_terminate_backend`, the log-in ends.

use crate::connection::{Connection, Credentials, Handle, SqlPort};
use crate::outcome::{Report, Transaction};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

/// A browser sends six requests at a time. With fewer free slots, one session for the panels is enough.
const PANEL_SESSIONS_MAX: usize = 5;
/// Log-ins that are checked at one time. Each costs the console the hashing that a client of the SQL port does itself.
const LOGGING_IN_MAX: usize = 4;
const LOG_IN_TIMEOUT: Duration = Duration::from_secs(30);
const AGE_MAX: Duration = Duration::from_secs(12 * 3_600);
/// Without any request.
const IDLE_MAX: Duration = Duration::from_secs(30 * 60);
/// Without a statement in the editor's open transaction, whose locks a closed tab would keep.
const IDLE_IN_TRANSACTION_MAX: Duration = Duration::from_secs(10 * 60);

const EDITOR_SETTINGS: [(&str, &str); 2] =
    [("application_name", "console editor"), ("client_encoding", "UTF8")];
/// No function or operator of a user may stand in for those that the panels mean.
const PANEL_SETTINGS: [(&str, &str); 5] = [
    ("application_name", "console"),
    ("client_encoding", "UTF8"),
    ("search_path", "pg_catalog"),
    ("DateStyle", "ISO"),
    ("statement_timeout", "10s"),
];

pub struct Editor {
    pub connection: Connection,
    pub last_used: Instant,
}

pub struct LogIn {
    pub user: String,
    pub database: String,
    pub editor: Arc<tokio::sync::Mutex<Editor>>,
    /// Those that run no statement. `free_panels` has a permit for each.
    pub panels: Mutex<Vec<Connection>>,
    pub free_panels: Arc<Semaphore>,
    pub editor_handle: Handle,
    pub panel_handles: Vec<Handle>,
    began: Instant,
    last_request: Mutex<Instant>,
}

impl LogIn {
    async fn open(
        port: &SqlPort,
        client: SocketAddr,
        credentials: &Credentials,
    ) -> Result<LogIn, Box<Report>> {
        let editor = Connection::open(port, client, credentials, &EDITOR_SETTINGS).await?;

        let mut panels = Vec::new();
        while panels.len() < PANEL_SESSIONS_MAX {
            match Connection::open(port, client, credentials, &PANEL_SETTINGS).await {
                Ok(connection) => panels.push(connection),
                Err(mut refusal) if panels.is_empty() => {
                    refusal
                        .detail
                        .get_or_insert_with(|| "The console needs at least two sessions.".to_owned());
                    return Err(refusal);
                }
                Err(_) => break,
            }
        }

        let now = Instant::now();
        Ok(LogIn {
            user: credentials.user.clone(),
            database: credentials.database.clone(),
            editor_handle: editor.handle.clone(),
            panel_handles: panels.iter().map(|panel| panel.handle.clone()).collect(),
            editor: Arc::new(tokio::sync::Mutex::new(Editor { connection: editor, last_used: now })),
            free_panels: Arc::new(Semaphore::new(panels.len())),
            panels: Mutex::new(panels),
            began: now,
            last_request: Mutex::new(now),
        })
    }

    fn is_over(&self) -> bool {
        // A statement of the editor may run for longer than a log-in may be idle.
        let is_idle = self.editor.try_lock().is_ok_and(|editor| {
            let (unused, is_open) =
                (editor.last_used.elapsed(), editor.connection.transaction != Transaction::Idle);
            let unasked = self.last_request.lock().elapsed();
            unused.min(unasked) > IDLE_MAX || (is_open && unused > IDLE_IN_TRANSACTION_MAX)
        });
        let has_lost_one = self.editor_handle.has_ended() || self.panel_handles.iter().any(Handle::has_ended);
        is_idle || has_lost_one || self.began.elapsed() > AGE_MAX
    }

    /// The sessions close when the last statement lets go of them.
    fn end(&self) {
        if self.editor.try_lock().is_err() {
            let editor = self.editor_handle.clone();
            tokio::spawn(async move { editor.cancel().await });
        }
    }
}

/// A browser must show both. Scripts cannot read the cookie, and the browser gives the token to no other port of the same host.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Key {
    pub cookie: String,
    pub token: String,
}

fn secret() -> String {
    format!("{:032x}", rand::random::<u128>())
}

pub struct LogIns {
    port: SqlPort,
    logging_in: Semaphore,
    by_key: Mutex<HashMap<Key, Arc<LogIn>>>,
    /// Only the process itself adds to them.
    by_one_time_token: Mutex<HashMap<String, Credentials>>,
}

impl LogIns {
    pub fn new(port: SqlPort) -> LogIns {
        let logging_in = Semaphore::new(LOGGING_IN_MAX);
        LogIns { port, logging_in, by_key: Mutex::default(), by_one_time_token: Mutex::default() }
    }

    /// # Errors
    /// The router's refusal.
    pub async fn begin(&self, client: SocketAddr, credentials: &Credentials) -> Result<Key, Box<Report>> {
        let opening = async {
            let _turn = self.logging_in.acquire().await.expect("it is never closed");
            LogIn::open(&self.port, client, credentials).await
        };
        let log_in = timeout(LOG_IN_TIMEOUT, opening).await.unwrap_or_else(|_| {
            let seconds = LOG_IN_TIMEOUT.as_secs();
            Err(Report::error(
                "57P03",
                format!("the router has not let you in within {seconds} s; try again"),
            ))
        })?;

        let key = Key { cookie: secret(), token: secret() };
        self.by_key.lock().insert(key.clone(), Arc::new(log_in));
        Ok(key)
    }

    /// Counts as a request.
    pub fn find(&self, key: &Key) -> Option<Arc<LogIn>> {
        let log_in = self.by_key.lock().get(key).cloned()?;
        if log_in.is_over() {
            self.end(key);
            return None;
        }
        *log_in.last_request.lock() = Instant::now();
        Some(log_in)
    }

    pub fn end(&self, key: &Key) {
        let removed = self.by_key.lock().remove(key);
        if let Some(log_in) = removed {
            log_in.end();
        }
    }

    pub fn end_those_that_are_over(&self) {
        self.by_key.lock().retain(|_, log_in| {
            let is_over = log_in.is_over();
            if is_over {
                log_in.end();
            }
            !is_over
        });
    }

    pub fn allow_once(&self, credentials: Credentials) -> String {
        let token = secret();
        self.by_one_time_token.lock().insert(token.clone(), credentials);
        token
    }

    pub fn redeem(&self, token: &str) -> Option<Credentials> {
        self.by_one_time_token.lock().remove(token)
    }
}
