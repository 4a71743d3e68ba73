//! A PostgreSQL client of one simulated router.

use router::Router;
use sim::{cluster::Cluster, disk::Life};
use std::sync::{Arc, OnceLock};
use tokio::sync::{Mutex, mpsc};
use tokio_postgres::{AsyncMessage, Config, NoTls, SimpleQueryMessage, SimpleQueryRow};

pub const PASSWORD: &str = "secret";
const STREAM_BYTES: usize = 64 << 10;
const CONNECTION_FAILURE: &str = "08006";

#[derive(Debug)]
pub struct Error {
    pub code: String,
    pub message: String,
}

impl Error {
    /// Whether a commit that ends with this error may have happened.
    pub fn leaves_doubt(&self) -> bool {
        [CONNECTION_FAILURE, "40003"].contains(&self.code.as_str())
    }
}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Error {
        match error.as_db_error() {
            Some(error) => {
                Error { code: error.code().code().to_owned(), message: error.message().to_owned() }
            }
            None => Error { code: CONNECTION_FAILURE.to_owned(), message: error.to_string() },
        }
    }
}

pub struct Client {
    session: tokio_postgres::Client,
    cluster: Arc<Cluster>,
    name: String,
    /// The payloads of its notifications.
    heard: Mutex<mpsc::UnboundedReceiver<String>>,
    /// The SQLSTATE with which the connection has ended.
    last_words: Arc<OnceLock<String>>,
}

impl Client {
    pub async fn connect(
        cluster: Arc<Cluster>,
        router: &Router,
        life: &Life,
        name: String,
    ) -> Result<Client, Error> {
        let (near, far) = tokio::io::duplex(STREAM_BYTES);
        life.run(router.serve_in_memory(far));

        let mut config = Config::new();
        let (session, mut connection) =
            config.user("root").password(PASSWORD).dbname("app").connect_raw(near, NoTls).await?;

        let ((hear, heard), last_words) = (mpsc::unbounded_channel(), Arc::new(OnceLock::new()));
        let end = last_words.clone();
        tokio::spawn(async move {
            while let Some(message) = std::future::poll_fn(|cx| connection.poll_message(cx)).await {
                match message {
                    Ok(AsyncMessage::Notification(said)) => drop(hear.send(said.payload().to_owned())),
                    Ok(_) => {}
                    Err(error) => return drop(end.set(Error::from(error).code)),
                }
            }
        });
        Ok(Client { session, cluster, name, heard: Mutex::new(heard), last_words })
    }

    /// Takes the payloads that have come so far.
    pub fn heard(&self) -> Vec<String> {
        let mut heard = self.heard.try_lock().unwrap();
        std::iter::from_fn(|| heard.try_recv().ok()).collect()
    }

    /// `None`: the connection has ended.
    pub async fn next_heard(&self) -> Option<String> {
        self.heard.lock().await.recv().await
    }

    pub fn last_words(&self) -> Option<String> {
        self.last_words.get().cloned()
    }

    pub fn is_closed(&self) -> bool {
        self.session.is_closed()
    }

    /// An internal error fails the whole run, and so does a statement that cannot be parsed.
    pub async fn run(&self, sql: &str) -> Result<Vec<SimpleQueryRow>, Error> {
        let (name, trace) = (&self.name, &self.cluster.trace);
        trace.event(format_args!("sql {name}: {sql}"));
        let answer = self.session.simple_query(sql).await.map_err(Error::from);

        match &answer {
            Ok(_) => trace.event(format_args!("sql {name} ok")),
            Err(error) if error.code.starts_with("XX") || error.code == "42601" => {
                self.cluster.fail(format!("{sql}: {error:?}"))
            }
            Err(Error { code, message }) => trace.event(format_args!("sql {name} error {code}: {message}")),
        }
        let row = |message| if let SimpleQueryMessage::Row(row) = message { Some(row) } else { None };
        Ok(answer?.into_iter().filter_map(row).collect())
    }

    /// The rows of a statement that must succeed, with `|` between their columns.
    pub async fn lines(&self, sql: &str) -> Vec<String> {
        self.run(sql).await.unwrap_or_else(|error| panic!("{sql}: {error:?}")).iter().map(line).collect()
    }

    /// Runs a question to the system views as far as the simulator can: the session has its catalog, and the scan is refused.
    pub async fn run_until_scan(&self, sql: &str) {
        let error = self.session.simple_query(sql).await.map_err(Error::from).expect_err(sql);
        assert!(error.message.contains("only compiled plans"), "{sql}: {error:?}");
    }

    /// The SQLSTATE of a statement that must fail.
    pub async fn refusal(&self, sql: &str) -> String {
        self.run(sql).await.expect_err(sql).code
    }

    /// The hint of a statement that must fail.
    pub async fn hint(&self, sql: &str) -> String {
        let error = self.session.simple_query(sql).await.expect_err(sql);
        error.as_db_error().and_then(|error| error.hint()).unwrap_or_default().to_owned()
    }

    /// The rows of CHECK TABLE that are not clean.
    pub async fn problems(&self, tables: &str) -> Result<Vec<String>, Error> {
        let rows = self.run(&format!("CHECK TABLE {tables}")).await?;
        assert!(!rows.is_empty(), "every table has a primary index");
        Ok(rows.iter().filter(|row| row.get("problems") != Some("0")).map(line).collect())
    }
}

pub fn line(row: &SimpleQueryRow) -> String {
    (0..row.len()).map(|at| row.get(at).unwrap_or("NULL")).collect::<Vec<_>>().join("|")
}
