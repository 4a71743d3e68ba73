//! What tests ask of a connection: statements that succeed, rows as text, errors by their code.

use tokio_postgres::{Client, SimpleQueryMessage};

/// One or several statements, all of which succeed.
pub async fn run(client: &Client, sql: &str) {
    client.batch_execute(sql).await.unwrap_or_else(|e| panic!("{sql}: {e:?}"));
}
/// All values of all rows as text.
pub async fn table(client: &Client, sql: &str) -> Vec<Vec<String>> {
    let messages = client.simple_query(sql).await.unwrap_or_else(|e| panic!("{sql}: {e:?}"));
    let row = |m: SimpleQueryMessage| match m {
        SimpleQueryMessage::Row(r) => {
            Some((0..r.len()).map(|i| r.get(i).unwrap_or("NULL").to_owned()).collect())
        }
        _ => None,
    };
    messages.into_iter().filter_map(row).collect()
}
/// The same in one text: columns by `|`, a line for each row.
pub async fn rows(client: &Client, sql: &str) -> String {
    table(client, sql).await.iter().map(|r| r.join("|")).collect::<Vec<_>>().join("\n")
}
/// Returns the requests to all regions that the output of EXPLAIN ANALYZE reports.
pub fn requests(plan: &str) -> u32 {
    let regions = plan.lines().find(|line| line.contains("regions: ")).unwrap_or_else(|| panic!("{plan}"));
    regions.split('(').skip(1).map(|part| part.split(' ').next().unwrap().parse::<u32>().unwrap()).sum()
}
/// A statement that fails with this SQLSTATE and a message with this text.
pub async fn refused(client: &Client, sql: &str, code: &str, text: &str) {
    let error = client.batch_execute(sql).await.expect_err(sql);
    let said = error.as_db_error().unwrap_or_else(|| panic!("{sql}: {error:?}"));
    assert!(said.code().code() == code && said.message().contains(text), "{sql}: {said:?}");
}

/// A connection that collects the warnings of its statements.
pub struct WarnedClient {
    pub client: Client,
    warnings: std::sync::mpsc::Receiver<String>,
}

impl WarnedClient {
    pub async fn connect(url: &str) -> WarnedClient {
        let (sender, warnings) = std::sync::mpsc::channel();
        let hear = move |notice: tokio_postgres::error::DbError| {
            if notice.severity() == "WARNING" {
                drop(sender.send(format!("{} {}", notice.message(), notice.detail().unwrap_or_default())));
            }
        };
        WarnedClient {
            client: workload::postgres::connect_and_hear(url, hear).await.expect("a connection"),
            warnings,
        }
    }

    /// Runs statements, and returns a line with the message and the detail of each warning.
    pub async fn warnings_of(&self, sql: &str) -> String {
        self.warnings.try_iter().for_each(drop);
        run(&self.client, sql).await;
        Vec::from_iter(self.warnings.try_iter()).join("\n")
    }
}

/// Puts all regions of a database into the super region `world`. Its tables may then have policies, and keys of any kind.
pub async fn confine_to_own_regions(client: &Client, database: &str) {
    let members = format!(
        "select string_agg(quote_ident(region), ', ') from meridian_catalog.regions where database = '{database}'"
    );
    let members = rows(client, &members).await;
    run(client, &format!("alter database {database} add super region world values {members}")).await;
}
