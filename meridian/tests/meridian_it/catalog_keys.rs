//! Catalogs are searched by their keys: a search gives the rows of the whole table, and makes no more of them in a larger database.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{rows, run, table};
use std::collections::{BTreeMap, BTreeSet};
use tokio_postgres::Client;

/// Objects of every kind, which name each other in every way.
const OBJECTS: &str = "
    create role reader;
    create schema other;
    create type mood as enum ('sad', 'ok');
    create type pair as (a int, b mood);
    create domain positive as int check (value > 0);
    create collation bytewise (locale = 'C');
    create sequence shared;
    create table customers (id serial primary key, name text collate bytewise not null unique, feels mood, home pair);
    create table orders (
        id bigint generated always as identity primary key,
        customer int references customers,
        amount positive default nextval('shared') check (amount < 1000),
        twice int generated always as (amount * 2) stored,
        kind oid default 'customers'::regclass,
        tags text[]
    );
    create index orders_by_amount on orders (amount) where amount > 5;
    create statistics orders_together on customer, amount from orders;
    create table other.orders (n int, whole customers, constraint orders_amount_check check (n > 0));
    create table other._orders (customer text references customers (name));
    create table events (id int primary key, customer int references customers) partition by range (id);
    create table events_low partition of events for values from (0) to (100) partition by range (id);
    create table other.events_lowest partition of events_low for values from (0) to (10);
    create table events_high partition of events for values from (100) to (200);
    create table notes (event int references events);
    create view names as select id, name, nextval('shared') from customers group by id;
    create materialized view totals as select customer, sum(amount) from orders group by 1;
    create index on totals (customer);
    create policy own on orders to reader using (customer in (select id from customers));
    create trigger quiet before update of amount on orders for each row execute function suppress_redundant_updates_trigger();
    create function doubled(n int) returns int return 2 * n;
    create function counted() returns bigint return (select count(doubled(id)) + nextval('shared') from customers);
    create view doubles as select doubled(id) from customers;
    grant select on orders to reader;
    grant update (name) on customers to reader;
    grant usage on sequence shared to reader;
    comment on table orders is 'a';
    comment on column orders.amount is 'b';
    comment on index orders_by_amount is 'c';
    comment on constraint orders_pkey on orders is 'd';
    comment on constraint orders_customer_fkey on orders is 'e';
    comment on policy own on orders is 'f';
    comment on statistics orders_together is 'g';
    comment on sequence shared is 'h';
    comment on type mood is 'i';
    comment on schema other is 'j';
    comment on column pair.a is 'k';
    insert into customers (name) values ('a'), ('b');
    analyze customers";

/// Of the values that an empty database has too, so many are tried for each key.
const BUILT_IN_VALUES: usize = 3;

async fn create_objects(client: &Client) {
    for statement in OBJECTS.split(';') {
        run(client, statement).await;
    }
}

/// The keys of each computed table with their positions, as EXPLAIN tells them.
async fn keys(client: &Client) -> BTreeMap<String, Vec<(String, usize)>> {
    let listed =
        "select c.oid::regclass, attname, attnum - 1 from pg_class c join pg_attribute on attrelid = c.oid
        where relnamespace::regnamespace::text in ('pg_catalog', 'information_schema')
        and attnum > 0 and atttypid::regtype::text in ('oid', 'name', '\"char\"')";
    let mut all: BTreeMap<String, Vec<(String, usize)>> = BTreeMap::new();
    for row in table(client, listed).await {
        all.entry(row[0].clone()).or_default().push((row[1].clone(), row[2].parse().unwrap()));
    }

    for (name, columns) in &mut all {
        let conditions: Vec<String> = columns.iter().map(|(column, _)| format!("{column} = '1'")).collect();
        let plan =
            rows(client, &format!("explain select from {name} where {}", conditions.join(" and "))).await;
        let named =
            plan.lines().find_map(|line| line.trim().strip_prefix("Search Key: ")).unwrap_or_default();
        columns.retain(|(column, _)| named.split(", ").any(|key| key == column));
    }
    all.retain(|_, columns| !columns.is_empty());
    all
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_of_a_catalog_gives_the_rows_of_the_whole_table() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    let keys = keys(&client).await;
    assert!(keys.len() > 50, "{keys:?}");

    let mut before = BTreeMap::new();
    for name in keys.keys() {
        before.insert(name, table(&client, &format!("select * from {name}")).await);
    }
    create_objects(&client).await;

    for (name, columns) in &keys {
        let whole = table(&client, &format!("select * from {name}")).await;
        assert!(!whole.is_empty(), "{name} has no rows to search for");
        for (column, at) in columns {
            let old: BTreeSet<&str> = before[name].iter().map(|row| &*row[*at]).collect();
            let mut values: BTreeSet<&str> =
                whole.iter().map(|row| &*row[*at]).filter(|value| !old.contains(value)).collect();
            values.extend(old.iter().step_by(old.len() / BUILT_IN_VALUES + 1));
            values.extend(
                ["0", "public"].into_iter().filter(|value| whole.iter().any(|row| row[*at] == *value)),
            );

            let check = async |condition: String, passes: &dyn Fn(&str) -> bool| {
                let sql = format!("select * from {name} where {column} {condition}");
                let wanted: Vec<_> = whole.iter().filter(|row| passes(&row[*at])).cloned().collect();
                assert_eq!(table(&client, &sql).await, wanted, "{sql}");
            };
            for value in &values {
                check(format!("= '{value}'"), &|own| own == *value).await;
            }
            let some: Vec<&str> = values.iter().copied().step_by(2).collect();
            check(format!("= any ('{{{}}}')", some.join(",")), &|own| some.contains(&own)).await;
            if column.ends_with("name") || column.ends_with("schema") {
                for prefix in ["o", "_or", "events_low", "pg_ta", "pu"] {
                    check(format!("~ '^({prefix}.*)$'"), &|own| own.starts_with(prefix)).await;
                }
            }
        }
    }
}

/// The questions of `catalog_questions.sql`, about the table `orders`.
fn questions(oid: &str) -> Vec<String> {
    let all = include_str!("../catalog_questions.sql").split(";\n").filter(|sql| !sql.trim().is_empty());
    all.map(|sql| sql.replace("@oid", &format!("'{oid}'"))).collect()
}

/// The sum over all scans of a plan.
fn made_in(plan: &str) -> usize {
    let counts = plan.lines().filter_map(|line| line.trim().strip_prefix("Rows Made: "));
    counts.map(|count| count.parse::<usize>().unwrap()).sum()
}

/// The same question, where no condition and no join reaches a scan.
fn without_keys(sql: &str) -> String {
    let is_catalog = |word: &&str| word.starts_with("pg_catalog.") || word.starts_with("information_schema.");
    let names: BTreeSet<&str> = sql.split_whitespace().filter(is_catalog).collect();
    names.into_iter().fold(sql.to_owned(), |sql, name| {
        sql.replace(&format!("{name} "), &format!("(select * from {name}\toffset 0) "))
    })
}

async fn add_tables(client: &Client, numbers: std::ops::Range<usize>) {
    let create = |n| {
        format!(
            "create table filler_{n} (id serial primary key, a text default 'x' check (a <> ''), up int references filler_{n});
            comment on table filler_{n} is 'one of many';"
        )
    };
    run(client, &numbers.map(create).collect::<String>()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_question_about_one_table_makes_no_more_rows_in_a_larger_database() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    create_objects(&client).await;
    add_tables(&client, 0..10).await;
    let questions = questions(&rows(&client, "select 'orders'::regclass::oid").await);

    let mut made = Vec::new();
    for sql in &questions {
        let (mut found, mut wanted) = (table(&client, sql).await, table(&client, &without_keys(sql)).await);
        found.sort();
        wanted.sort();
        assert!(!found.is_empty(), "{sql}");
        assert_eq!(found, wanted, "{sql}");
        made.push(made_in(&rows(&client, &format!("explain analyze {sql}")).await));
    }

    add_tables(&client, 10..100).await;
    for (sql, before) in questions.iter().zip(made) {
        let plan = rows(&client, &format!("explain analyze {sql}")).await;
        assert!(before > 0 && made_in(&plan) == before, "{before} rows were made before for {sql}:\n{plan}");
    }

    // A generic plan gets its keys when it runs.
    run(&client, "prepare named (text, oid[]) as select relname from pg_class where relname = $1 or oid = any ($2) order by 1").await;
    let execute = "execute named ('notes', array['filler_7'::regclass::oid, null])";
    assert_eq!(rows(&client, execute).await, "filler_7\nnotes");
    assert!(made_in(&rows(&client, &format!("explain analyze {execute}")).await) < 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_search_sees_the_changes_of_its_transaction() {
    let demo = Demo::start();
    let (client, _) = session(&demo, 0, "app").await;
    let columns = |name: &str| {
        format!(
            "select attname from pg_class c join pg_attribute on attrelid = c.oid where relname = '{name}' and attnum > 0"
        )
    };
    run(&client, "create table first (a int); insert into first values (1), (2)").await;

    run(&client, "begin; analyze first; savepoint s; alter table first rename to second").await;
    assert_eq!(rows(&client, &columns("first")).await, "");
    assert_eq!(rows(&client, &columns("second")).await, "a");
    assert_eq!(rows(&client, "select reltuples from pg_class where relname = 'second'").await, "2");

    run(&client, "rollback to s").await;
    assert_eq!(rows(&client, &columns("first")).await, "a");
    assert_eq!(rows(&client, &columns("second")).await, "");
}
