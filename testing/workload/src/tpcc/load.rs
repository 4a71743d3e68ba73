//! Makes the tables and fills them by COPY (clause 4.3.3).

use super::random::{NAMES, Random, last_name};
use super::schema::{self, DISTRICTS, Database, SCHEMA, Table};
use super::session::{Cents, Error, Session, Values};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{SinkExt, StreamExt, TryStreamExt, stream};
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

/// Rows of one COPY, which is a transaction.
const COPY_ROWS_MAX: usize = 10_000;
const WAREHOUSES_AT_ONCE: usize = 4;
/// Each customer has paid so much.
const FIRST_PAYMENT: Cents = Cents(1_000);
const NULL: &str = r"\N";

/// Who has filled the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loaded {
    Now,
    Earlier,
}

/// In so many parts `load` counts: the items, the stock and the districts of each warehouse, and the statistics.
pub fn load_parts(database: &Database) -> u64 {
    2 + database.warehouses as u64 * (1 + DISTRICTS as u64)
}

/// Loads the database, unless an earlier call has. The comment on the schema says what a complete load holds.
///
/// # Errors
/// `OtherLoad`: the schema exists with other contents, which are left alone.
pub fn load<'a>(database: &'a Database, parts_done: &'a AtomicU64) -> BoxFuture<'a, Result<Loaded, Error>> {
    Box::pin(async move {
        let Database { warehouses, shrink, regions, .. } = database;
        let wanted = format!("warehouses: {warehouses}, shrink: {shrink}, regions: [{}]", regions.join(", "));
        let mut session = Session::open(database.url_of(1), Values::InText).await?;
        let comment = "select coalesce(obj_description(oid, 'pg_namespace'), 'no complete load') from pg_namespace where nspname = $1";
        if let Some(row) = session.rows(comment, &[&SCHEMA.to_owned()]).await?.pop() {
            let found = row.text(0)?;
            return if found == wanted { Ok(Loaded::Earlier) } else { Err(Error::OtherLoad(found)) };
        }

        session.run(&format!("create schema {SCHEMA}")).await?;
        for definition in database.definitions() {
            let made = session.run(&definition).await;
            if made.is_err() {
                // The schema is still empty, and would be in the way of the next try. The first error is the one to report.
                let _ = session.run(&format!("drop schema {SCHEMA} cascade")).await;
            }
            made?;
        }

        Loader::open(database, 1).await?.items().await?;
        parts_done.fetch_add(1, Relaxed);
        let fill =
            |warehouse| async move { Loader::open(database, warehouse).await?.warehouse(parts_done).await };
        stream::iter(1..=*warehouses)
            .map(fill)
            .buffer_unordered(WAREHOUSES_AT_ONCE)
            .try_collect::<()>()
            .await?;

        session.run(&format!("analyze {}", schema::table_names())).await?;
        session.rows(&format!("comment on schema {SCHEMA} is $1"), &[&wanted]).await?;
        Ok(Loaded::Now)
    })
}

/// Writes lines of values that are separated by `|`.
async fn copy(session: &Session, table: &Table, lines: impl Iterator<Item = String>) -> Result<(), Error> {
    let names: Vec<&str> = table.columns.iter().filter_map(|column| column.split(' ').next()).collect();
    let statement = format!("copy {} ({}) from stdin (delimiter '|')", table.name, names.join(", "));

    let mut lines = lines.peekable();
    while lines.peek().is_some() {
        let data: String = lines.by_ref().take(COPY_ROWS_MAX).map(|line| line + "\n").collect();
        let mut sink = std::pin::pin!(session.client.copy_in::<_, Bytes>(&statement).await?);
        sink.send(Bytes::from(data)).await?;
        sink.as_mut().finish().await?;
    }
    Ok(())
}

/// Two streets, a city, a state and a postal code.
fn address(random: &mut Random) -> String {
    let [street_1, street_2, city] = [(); 3].map(|()| random.text(10, 20));
    format!("{street_1}|{street_2}|{city}|{}|{}11111", random.text(2, 2), random.digits(4))
}

/// A tax or a discount of up to so many ten-thousandths.
fn rate(random: &mut Random, max: i32) -> String {
    format!("0.{:04}", random.within(0, max))
}

struct Loader<'d> {
    database: &'d Database,
    warehouse: i32,
    session: Session,
    random: Random,
    now: String,
}

impl Loader<'_> {
    async fn open(database: &Database, warehouse: i32) -> Result<Loader<'_>, Error> {
        let mut session = Session::open(database.url_of(warehouse), Values::InText).await?;
        let now = session.row("select localtimestamp", &[]).await?.text(0)?;
        Ok(Loader { database, warehouse, session, random: Random::from_seed(warehouse as u64), now })
    }

    async fn items(mut self) -> Result<(), Error> {
        let random = &mut self.random;
        let line = |item| {
            let (image, name, price) =
                (random.within(1, 10_000), random.text(14, 24), Cents(random.within(100, 10_000)));
            format!("{item}|{image}|{name}|{price}|{}", random.description())
        };
        copy(&self.session, &schema::ITEM, (1..=self.database.items()).map(line)).await
    }

    async fn warehouse(mut self, parts_done: &AtomicU64) -> Result<(), Error> {
        let (warehouse, customers, random) = (self.warehouse, self.database.customers(), &mut self.random);
        let mut place = || format!("{}|{}|{}", random.text(6, 10), address(random), rate(random, 2_000));
        let paid = Cents(FIRST_PAYMENT.0 * customers);
        let line = format!("{warehouse}|{}|{}", place(), Cents(paid.0 * DISTRICTS));
        copy(&self.session, &schema::WAREHOUSE, std::iter::once(line)).await?;
        let line = |district| format!("{warehouse}|{district}|{}|{paid}|{}", place(), customers + 1);
        copy(&self.session, &schema::DISTRICT, (1..=DISTRICTS).map(line)).await?;

        self.stock().await?;
        parts_done.fetch_add(1, Relaxed);
        for district in 1..=DISTRICTS {
            self.customers(district).await?;
            self.orders(district).await?;
            parts_done.fetch_add(1, Relaxed);
        }
        Ok(())
    }

    async fn stock(&mut self) -> Result<(), Error> {
        let (warehouse, random) = (self.warehouse, &mut self.random);
        let line = |item| {
            let districts = [(); DISTRICTS as usize].map(|()| random.text(24, 24)).join("|");
            format!(
                "{warehouse}|{item}|{}|{districts}|0|0|0|{}",
                random.within(10, 100),
                random.description()
            )
        };
        copy(&self.session, &schema::STOCK, (1..=self.database.items()).map(line)).await
    }

    async fn customers(&mut self, district: i32) -> Result<(), Error> {
        let Loader { database, warehouse, session, random, now } = self;
        let line = |customer| {
            let last = if customer <= NAMES { last_name(customer - 1) } else { random.name_to_load() };
            let person =
                format!("{}|OE|{last}|{}|{}", random.text(8, 16), address(random), random.digits(16));
            let credit = if random.in_percent(10) { "BC" } else { "GC" };
            let account =
                format!("{credit}|50000|{}|-{FIRST_PAYMENT}|{FIRST_PAYMENT}|1|0", rate(random, 5_000));
            format!("{warehouse}|{district}|{customer}|{person}|{now}|{account}|{}", random.text(300, 500))
        };
        copy(session, &schema::CUSTOMER, (1..=database.customers()).map(line)).await?;

        let home = format!("{warehouse}|{district}");
        let line =
            |customer| format!("{home}|{customer}|{home}|{now}|{FIRST_PAYMENT}|{}", random.text(12, 24));
        copy(session, &schema::HISTORY, (1..=database.customers()).map(line)).await
    }

    async fn orders(&mut self, district: i32) -> Result<(), Error> {
        let Loader { database, warehouse, session, random, now } = self;
        let (mut orders, mut new_orders, mut lines) = (Vec::new(), Vec::new(), Vec::new());
        for (order, customer) in (1..).zip(random.permutation(database.customers())) {
            let (key, count) = (format!("{warehouse}|{district}|{order}"), random.within(5, 15));
            let is_delivered = order <= database.delivered();
            let carrier = if is_delivered { random.within(1, 10).to_string() } else { NULL.to_owned() };
            orders.push(format!("{key}|{customer}|{now}|{carrier}|{count}|1"));

            for number in 1..=count {
                let (delivered, amount) =
                    if is_delivered { (now.as_str(), 0) } else { (NULL, random.within(1, 999_999)) };
                let (item, info) = (random.within(1, database.items()), random.text(24, 24));
                lines.push(format!(
                    "{key}|{number}|{item}|{warehouse}|{delivered}|5|{}|{info}",
                    Cents(amount)
                ));
            }
            if !is_delivered {
                new_orders.push(key);
            }
        }

        copy(session, &schema::ORDERS, orders.into_iter()).await?;
        copy(session, &schema::NEW_ORDER, new_orders.into_iter()).await?;
        copy(session, &schema::ORDER_LINE, lines.into_iter()).await
    }
}
