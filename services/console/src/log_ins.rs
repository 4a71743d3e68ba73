//! Who is logged in. A log-in is some live sessions of the router: one for the editor, and a few that the panels share.
//!
//! All are opened at once, because the server cannot read the password afterwards (`SealedPassword`). They count against the limits of the router, the role and the
//! database, which so bound the number of log-ins. If one of them ends, as by `pg_terminate_backend`, the log-in ends.

use crate::connection::{Connection, Credentials, Handle, SqlPort};
use crate::outcome::{Report, Transaction};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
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

/// An AES-256 key, which encrypts one password and nothing else. Its nonce can therefore be constant.
pub type PasswordKey = [u8; 32];

/// The password, encrypted with a key that only the browser keeps. Neither side alone can read it, and a change of database needs both.
struct SealedPassword(Vec<u8>);

impl SealedPassword {
    fn new(password: &str, key: &PasswordKey) -> SealedPassword {
        let (mut bytes, (cipher, nonce)) = (password.as_bytes().to_vec(), cipher_of(key));
        cipher.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes).expect("a password is short");
        SealedPassword(bytes)
    }

    /// Returns `None` for a wrong key.
    fn open(&self, key: &PasswordKey) -> Option<String> {
        let (mut bytes, (cipher, nonce)) = (self.0.clone(), cipher_of(key));
        String::from_utf8(cipher.open_in_place(nonce, Aad::empty(), &mut bytes).ok()?.to_vec()).ok()
    }
}

fn cipher_of(key: &PasswordKey) -> (LessSafeKey, Nonce) {
    let key = UnboundKey::new(&AES_256_GCM, key).expect("the key has 32 bytes");
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; NONCE_LEN]))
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
    password: SealedPassword,
    /// When the password was typed. A change of database does not prolong the log-in.
    began: Instant,
    last_request: Mutex<Instant>,
}

impl LogIn {
    async fn open(
        port: &SqlPort,
        client: SocketAddr,
        credentials: &Credentials,
        password: SealedPassword,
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
            password,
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

/// The secrets that a browser receives for a new log-in.
pub struct Issued {
    pub key: Key,
    pub password_key: PasswordKey,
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
    pub async fn begin(&self, client: SocketAddr, credentials: &Credentials) -> Result<Issued, Box<Report>> {
        self.open(client, credentials, Instant::now()).await
    }

    /// Logs the role of `earlier` in to another database. The router authenticates it again, by that database's rules.
    ///
    /// # Errors
    /// The router's refusal.
    pub async fn begin_in(
        &self,
        client: SocketAddr,
        earlier: &LogIn,
        database: String,
        password_key: &PasswordKey,
    ) -> Result<Issued, Box<Report>> {
        let wrong_key =
            || Report::error("28000", "the browser's key does not belong to this log-in; log in again");
        let password = earlier.password.open(password_key).ok_or_else(wrong_key)?;
        let credentials = Credentials { user: earlier.user.clone(), password, database };
        self.open(client, &credentials, earlier.began).await
    }

    async fn open(
        &self,
        client: SocketAddr,
        credentials: &Credentials,
        began: Instant,
    ) -> Result<Issued, Box<Report>> {
        let password_key: PasswordKey = rand::random();
        let password = SealedPassword::new(&credentials.password, &password_key);
        let opening = async {
            let _turn = self.logging_in.acquire().await.expect("it is never closed");
            LogIn::open(&self.port, client, credentials, password).await
        };
        let log_in = timeout(LOG_IN_TIMEOUT, opening).await.unwrap_or_else(|_| {
            let seconds = LOG_IN_TIMEOUT.as_secs();
            Err(Report::error(
                "57P03",
                format!("the router has not let you in within {seconds} s; try again"),
            ))
        })?;

        let key = Key { cookie: secret(), token: secret() };
        self.by_key.lock().insert(key.clone(), Arc::new(LogIn { began, ..log_in }));
        Ok(Issued { key, password_key })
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
