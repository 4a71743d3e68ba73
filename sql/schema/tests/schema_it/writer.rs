//! Writes rows that no other client writes, and so knows what each of them may hold.

use crate::client::{Client, Error};
use crate::script::TABLES;
use crate::world::{World, think};
use rand::{RngExt, rngs::StdRng};
use std::collections::BTreeMap;

/// Of one writer in one table.
const ROWS: u32 = 6;
/// Each writer has so many ids and stamps.
const SHARE: u32 = 100_000;
/// A write may fail for its connection, a constraint, a conflict, a closed region or an outage, and for nothing else.
const EXCUSES: [&str; 5] = ["08", "23", "40", "55", "57"];

/// What a client knows of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Committed,
    Failed,
    Unknown,
}

impl Fate {
    pub fn of<T>(commit: &Result<T, Error>) -> Fate {
        match commit {
            Ok(_) => Fate::Committed,
            Err(error) if error.leaves_doubt() => Fate::Unknown,
            Err(_) => Fate::Failed,
        }
    }
}

/// A table and an id.
pub type RowName = (&'static str, u32);
/// Column `n`, which no two writes share; `None`: the row is absent.
pub type Stamp = Option<u32>;

pub struct Write {
    pub sql: String,
    row: RowName,
    stamp: Stamp,
}

#[derive(Debug, Default)]
struct History {
    acknowledged: Stamp,
    /// A commit without an answer may arrive at any later time.
    doubtful: Vec<Stamp>,
}

pub struct Writer {
    first_id: u32,
    last_stamp: u32,
    rows: BTreeMap<RowName, History>,
    /// Rows that may violate a constraint, so that some changes fail. They are written next.
    spoiled: Vec<RowName>,
}

impl Writer {
    pub fn new(number: u32) -> Writer {
        let first_id = number * SHARE;
        let names = TABLES.into_iter().flat_map(|table| (0..ROWS).map(move |n| (table, first_id + n)));
        let rows = names.map(|name| (name, History::default())).collect();
        Writer { first_id, last_stamp: first_id, rows, spoiled: Vec::new() }
    }

    fn some_row(&self, rng: &mut StdRng) -> RowName {
        (TABLES[rng.random_range(0..TABLES.len())], self.first_id + rng.random_range(0..ROWS))
    }

    /// A statement whose outcome does not depend on what the row holds.
    pub fn draw(&mut self, rng: &mut StdRng) -> Write {
        let row @ (table, id) = self.spoiled.pop().unwrap_or_else(|| self.some_row(rng));
        if rng.random_ratio(1, 6) {
            return Write { sql: format!("DELETE FROM {table} WHERE id = {id}"), row, stamp: None };
        }

        self.last_stamp += 1;
        let (n, land) = (self.last_stamp, if rng.random() { "DE" } else { "US" });
        let taken = self.rows[&(table, self.some_row(rng).1)].acknowledged.unwrap_or(n);
        let spoilers = [(taken, "1"), (0, "1"), (n, "NULL"), (n, "9")];
        let spoiler = spoilers.get(rng.random_range(0..10 * spoilers.len()));
        self.spoiled.extend(spoiler.map(|_| row));
        let (u, p) = spoiler.copied().unwrap_or((n, ["1", "2", "3"][n as usize % 3]));

        let sql = format!(
            "INSERT INTO {table} (id, n, u, p, land) VALUES ({id}, {n}, {u}, {p}, '{land}') \
             ON CONFLICT (id) DO UPDATE SET n = {n}, u = {u}, p = {p}, land = '{land}'"
        );
        Write { sql, row, stamp: Some(n) }
    }

    pub fn note(&mut self, writes: &[Write], fate: Fate) {
        for write in writes {
            let history = self.rows.entry(write.row).or_default();
            match fate {
                Fate::Committed => history.acknowledged = write.stamp,
                Fate::Unknown => history.doubtful.push(write.stamp),
                Fate::Failed => {}
            }
        }
    }

    /// Runs one transaction.
    pub async fn step(&mut self, world: &World, client: &Client, rng: &mut StdRng) {
        let (writes, fate) = match rng.random_range(0..10) {
            0..2 => return drop(self.verify(world, client, self.some_row(rng)).await),
            2..5 => {
                let writes = vec![self.draw(rng), self.draw(rng)];
                let fate = write_slowly(client, &writes, rng).await;
                (writes, fate)
            }
            _ => {
                let write = self.draw(rng);
                let told = client.run(&write.sql).await;
                if let Err(error) = &told
                    && !EXCUSES.iter().any(|class| error.code.starts_with(class))
                {
                    world.cluster.fail(format!("{}: {error:?}", write.sql));
                }
                (vec![write], Fate::of(&told))
            }
        };

        world.cluster.tally.count(if fate == Fate::Committed { "writes" } else { "failed writes" });
        self.note(&writes, fate);
    }

    pub async fn verify_all(&self, world: &World, client: &Client) -> Result<(), Error> {
        for row in self.rows.keys() {
            self.verify(world, client, *row).await?;
        }
        Ok(())
    }

    /// Reads a row by its key and by its stamp, for which there may be an index. A wrong answer fails the run.
    async fn verify(&self, world: &World, client: &Client, name: RowName) -> Result<(), Error> {
        let ((table, id), history) = (name, &self.rows[&name]);
        let wrong = |what: String| world.cluster.fail(format!("row {id} of {table} {what}; {history:?}"));

        let found = client.run(&format!("SELECT * FROM {table} WHERE id = {id}")).await?;
        let stamp: Stamp = found.first().and_then(|row| row.get("n")?.parse().ok());
        if found.len() > 1 || stamp != history.acknowledged && !history.doubtful.contains(&stamp) {
            wrong(format!("is there {} times with {stamp:?}", found.len()));
        }
        let Some((row, n)) = found.first().zip(stamp) else { return Ok(()) };

        for column in row.columns().iter().map(|column| column.name()) {
            let rule =
                [("seven", 7), ("next", n + 1)].into_iter().find(|(prefix, _)| column.starts_with(prefix));
            if rule.is_some_and(|(_, value)| row.get(column) != Some(&value.to_string())) {
                wrong(format!("has {:?} in {column}", row.get(column)));
            }
        }

        let by_stamp = client.run(&format!("SELECT id FROM {table} WHERE n = {n} LIMIT 2")).await?;
        if by_stamp.len() != 1 && history.doubtful.is_empty() {
            wrong(format!("is found {} times by its stamp", by_stamp.len()));
        }
        Ok(())
    }
}

/// A block that stays open for a while, so that schema changes meet users of the old version.
async fn write_slowly(client: &Client, writes: &[Write], rng: &mut StdRng) -> Fate {
    let pause_ms_max = if rng.random_ratio(1, 12) { 1_500 } else { 100 };
    for sql in ["BEGIN"].into_iter().chain(writes.iter().map(|write| write.sql.as_str())) {
        if client.run(sql).await.is_err() {
            drop(client.run("ROLLBACK").await);
            return Fate::Failed;
        }
        think(rng, pause_ms_max).await;
    }
    Fate::of(&client.run("COMMIT").await)
}
