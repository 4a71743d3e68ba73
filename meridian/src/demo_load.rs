//! `meridian demo --load`: clients that keep the sample shop busy, over the protocol and at a modest rate.
//!
//! ```text
//! shoppers      one in each region: read books, customers and baskets there, and order and report across borders
//! noisy seller  two sessions that change the stock of one tenant all the time
//! stocktaking   holds one of that tenant's rows for a while, so that others wait for its lock
//! ```
//! Their own tables lie in the schema `market`. In the sample's they only add orders, which they delete again, so nothing grows.

use anstream::println;
use anyhow::Context;
use futures::future::join_all;
use rand::RngExt;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, SystemTime};
use tokio::time::sleep;
use workload::postgres::connect;

/// Those of the sample.
const BOOKS: u32 = 7;
const SELLERS: u32 = 20;
const NOISY_SELLER: u32 = 1;
/// In each region.
const BASKETS: u32 = 200;
/// The id of an order is the microsecond at which it was placed, far above those that people get.
const ORDER_ID_MIN: u64 = 1_000_000_000_000_000;
const RECONNECT_AFTER: Duration = Duration::from_secs(1);

/// A region, and where its router listens.
pub type Gateway = (&'static str, SocketAddr);

#[derive(Clone, Copy)]
enum Visitor {
    Shopper,
    NoisySeller,
    Stocktaking,
}

impl Visitor {
    /// Its `application_name`.
    fn name(self) -> &'static str {
        match self {
            Visitor::Shopper => "shopper",
            Visitor::NoisySeller => "noisy-seller",
            Visitor::Stocktaking => "stocktaking",
        }
    }

    /// The mean time between two of its transactions.
    fn pause(self) -> Duration {
        Duration::from_millis(match self {
            Visitor::Shopper => 200,
            Visitor::NoisySeller => 100,
            Visitor::Stocktaking => 6_000,
        })
    }

    /// One or several statements, which are one transaction.
    fn transaction(self, region: &str) -> String {
        match self {
            Visitor::Shopper => shopping(region),
            Visitor::NoisySeller => format!(
                "UPDATE market.stock SET copies = copies % 1000 + 1 WHERE seller_id = {NOISY_SELLER} AND book_id = {}",
                up_to(BOOKS)
            ),
            Visitor::Stocktaking => format!(
                "UPDATE market.stock SET copies = 100 WHERE seller_id = {NOISY_SELLER} AND book_id = 1; SELECT pg_sleep(2)"
            ),
        }
    }
}

fn up_to(most: u32) -> u32 {
    rand::rng().random_range(1..=most)
}

fn shopping(region: &str) -> String {
    let (book, seller) = (up_to(BOOKS), up_to(SELLERS));
    let basket = format!("meridian_region = '{region}' AND id = {}", up_to(BASKETS));
    match up_to(100) {
        1..=35 => format!("SELECT title, price FROM books WHERE id = {book}"),
        36..=60 => format!("UPDATE market.baskets SET book_id = {book}, quantity = {} WHERE {basket}", up_to(3)),
        61..=75 => format!("SELECT name, country FROM customers WHERE meridian_region = '{region}'"),
        76..=83 => format!("SELECT book_id, copies FROM market.stock WHERE seller_id = {seller}"),
        84..=93 => format!(
            "UPDATE market.baskets SET quantity = 0 WHERE {basket};
             UPDATE market.stock SET copies = (copies + 99) % 100 WHERE seller_id = {seller} AND book_id = {book};
             INSERT INTO orders (id, book_id, quantity, country) VALUES ({}, {book}, 1, '{}')",
            new_order_id(),
            country_in(region)
        ),
        94..=96 => "SELECT country, count(*) FROM customers GROUP BY country".to_owned(),
        97..=99 => "SELECT title, sum(quantity) FROM orders JOIN books ON books.id = book_id GROUP BY title ORDER BY 2 DESC LIMIT 3"
            .to_owned(),
        _ => format!("DELETE FROM orders WHERE id >= {ORDER_ID_MIN} AND placed < now() - interval '15 minutes'"),
    }
}

fn new_order_id() -> u64 {
    let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    ORDER_ID_MIN + now.as_micros() as u64
}

fn country_in(region: &str) -> &'static str {
    match region {
        "us-east" | "virginia" => "US",
        "paris" => "FR",
        "dublin" => "IE",
        "ap-south" => "IN",
        _ => "DE",
    }
}

/// Goes on until it is dropped, unless its tables cannot be made. The first gateway is that of the primary region.
pub async fn run(gateways: Vec<Gateway>, password: String) {
    let url = |(_, address): &Gateway, name: &str| {
        format!("postgresql://root:{password}@{address}/app?sslmode=require&application_name={name}")
    };
    for gateway in &gateways {
        if let Err(error) = prepare(&url(gateway, "shop-setup")).await {
            println!("the shop is not kept busy: {error:#}");
            return;
        }
    }

    let Some(primary) = gateways.first() else { return };
    let mut visits = Vec::new();
    for gateway in &gateways {
        visits.push(visit(Visitor::Shopper, gateway.0, url(gateway, Visitor::Shopper.name())));
    }
    for visitor in [Visitor::NoisySeller, Visitor::NoisySeller, Visitor::Stocktaking] {
        visits.push(visit(visitor, primary.0, url(primary, visitor.name())));
    }
    println!("{} clients keep the shop busy", visits.len());
    join_all(visits).await;
}

/// Makes what is missing of the tables, and the baskets of the router's region.
async fn prepare(url: &str) -> anyhow::Result<()> {
    let client = connect(url).await.context("cannot connect")?;
    for sql in [
        "CREATE SCHEMA IF NOT EXISTS market",
        "CREATE TABLE IF NOT EXISTS market.stock (seller_id int, book_id int, copies int NOT NULL, PRIMARY KEY (seller_id, book_id))",
        "CREATE TABLE IF NOT EXISTS market.baskets (id int, book_id int, quantity int NOT NULL DEFAULT 0,
             PRIMARY KEY (meridian_region, id)) LOCALITY REGIONAL BY ROW",
    ] {
        client.batch_execute(sql).await?;
    }

    let distributed = "SELECT 1 FROM citus_tables WHERE table_name = 'market.stock'::regclass";
    if client.query_opt(distributed, &[]).await?.is_none() {
        client.batch_execute("SELECT create_distributed_table('market.stock', 'seller_id')").await?;
    }

    let stock = format!(
        "INSERT INTO market.stock SELECT seller, book, 100 FROM generate_series(1, {SELLERS}) seller, generate_series(1, {BOOKS}) book
             ON CONFLICT DO NOTHING"
    );
    let baskets = format!(
        "INSERT INTO market.baskets (id) SELECT n FROM generate_series(1, {BASKETS}) n ON CONFLICT DO NOTHING"
    );
    for sql in [stock, baskets] {
        client.batch_execute(&sql).await?;
    }
    Ok(())
}

/// People may end its session, cut its region off or drop its tables, so no error ends it.
async fn visit(visitor: Visitor, region: &'static str, url: String) {
    let mut reported = BTreeSet::new();
    loop {
        let Ok(client) = connect(&url).await else {
            sleep(RECONNECT_AFTER).await;
            continue;
        };
        while !client.is_closed() {
            sleep(visitor.pause() * (50 + up_to(100)) / 100).await;
            let sql = visitor.transaction(region);
            let Err(error) = client.batch_execute(&sql).await else { continue };

            // Conflicts, cancels and lost connections are part of the show.
            let code = error.code().map_or("08006", |code| code.code()).to_owned();
            if !matches!(&code[..2], "08" | "40" | "57") && reported.insert(code.clone()) {
                tracing::warn!(
                    client = visitor.name(),
                    region,
                    code = code.as_str(),
                    "a client of the demo's load is refused"
                );
            }
        }
    }
}
