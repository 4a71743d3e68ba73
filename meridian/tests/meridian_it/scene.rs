//! Sessions that meet in a database of their own.

use crate::backends::{session, until};
use crate::demo::Demo;
use crate::sql::run;
use tokio_postgres::Client;

/// Three sessions at different routers.
pub struct Scene {
    pub one: Client,
    pub two: Client,
    pub watcher: Client,
    second_pid: String,
}

impl Scene {
    /// Makes the database with these options of CREATE DATABASE, and the tables in it.
    pub async fn new(demo: &Demo, database: &str, options: &str, tables: &str) -> Scene {
        run(&session(demo, 0, "app").await.0, &format!("create database {database} {options}")).await;
        let one = session(demo, 0, database).await.0;
        run(&one, tables).await;

        let (two, second_pid) = session(demo, 1, database).await;
        Scene { one, two, watcher: session(demo, 2, database).await.0, second_pid }
    }

    pub async fn until_second_waits(&self) {
        let waits = format!("select cardinality(pg_blocking_pids({})) > 0", self.second_pid);
        until(&self.watcher, &waits, "t").await;
    }

    /// Commits the first session once the second one waits.
    pub async fn commit_when_waited_for(&self) {
        self.until_second_waits().await;
        run(&self.one, "commit").await;
    }
}
