//! The sample of a new demo: a small bookshop, loaded over the router's own protocol with its progress shown.

use anstream::println;
use anyhow::Context;
use router::Router;
use std::net::SocketAddr;
use std::path::Path;
use tokio_util::task::AbortOnDropHandle;

/// The regions of a demo, and the parts of the sample that depend on them.
pub struct Layout {
    /// The primary region comes first.
    pub regions: &'static [&'static str],
    /// Statements that give the database its regions.
    placement: &'static str,
    /// Settings of the module `by-country`.
    countries: &'static str,
    /// The residency policy of the table `cards`.
    card_residency: &'static str,
    /// The name and country of a customer, who is stored where `countries` says.
    last_customer: &'static str,
    /// The kind and the name of each backup site. The name is also that of its folder.
    pub backup_sites: &'static [(&'static str, &'static str)],
    /// The routers at which `to_try` works.
    pub try_in: &'static str,
    /// Statements to try in this order, each with what it shows.
    pub to_try: &'static [(&'static str, &'static str)],
}

/// Three regions, each of which keeps its rows to itself.
pub const CONTINENTS: Layout = Layout {
    regions: &["eu-west", "us-east", "ap-south"],
    placement: r#"ALTER DATABASE app SET PRIMARY REGION "eu-west";
         ALTER DATABASE app ADD REGION "us-east";
         ALTER DATABASE app ADD REGION "ap-south";
         ALTER DATABASE app PLACEMENT RESTRICTED"#,
    countries: r#""eu-west" = 'DE FR SE', "us-east" = 'US CA', "ap-south" = 'IN'"#,
    card_residency: "stay_home(country)",
    last_customer: "'Ravi', 'IN'",
    backup_sites: &[("REGION", "eu-west"), ("REGION", "us-east"), ("REGION", "ap-south")],
    try_in: "any region",
    to_try: &[
        (
            "update customers set country = 'IN' where name = 'Ada' returning name, meridian_region;",
            "Ada moves to India, and so does her row",
        ),
        ("show ranges from table customers;", "no region has a copy of another one's rows"),
        ("explain analyze select * from customers;", "who was asked, and what crossed a border"),
        ("select holder, number from cards;", "refused: card numbers do not leave their region"),
        (
            "explain residency for by_country(country) on orders;",
            "what a rule would move, and a warning of the key in its way",
        ),
    ],
};

/// Three European regions that replicate each other's rows, and an American one that gets none of them.
pub const SUPER_REGION: Layout = Layout {
    regions: &["frankfurt", "paris", "dublin", "virginia"],
    placement: "ALTER DATABASE app SET PRIMARY REGION frankfurt;
         ALTER DATABASE app ADD SUPER REGION eu VALUES frankfurt, paris, dublin SURVIVE REGION FAILURE;
         ALTER DATABASE app ADD REGION virginia;
         ALTER DATABASE app PLACEMENT RESTRICTED",
    countries: "frankfurt = 'DE', paris = 'FR', dublin = 'IE SE', virginia = 'US CA'",
    card_residency: "stay_home(country) WITHIN SUPER REGION",
    last_customer: "'Colette', 'FR'",
    backup_sites: &[("SUPER REGION", "eu"), ("REGION", "virginia")],
    try_in: "paris",
    to_try: &[
        (
            "show ranges from table customers;",
            "European rows have replicas in three regions, none in virginia",
        ),
        ("select meridian_inject_fault('crash', 'frankfurt', '10 minutes');", "Frankfurt is lost"),
        (
            "insert into customers (name, country) values ('Clara', 'DE') returning name, meridian_region;",
            "its rows can still be written",
        ),
        (
            "select holder, number from cards where meridian_region = 'frankfurt';",
            "its card numbers can still be read here, but not in virginia",
        ),
        ("select meridian_inject_fault('crash', 'frankfurt', '0');", "Frankfurt comes back"),
    ],
};

/// Statements, each with what it does. `Layout::fill_in` replaces the names in braces.
const STATEMENTS: &[(&str, &str)] = &[
    ("regions", "{placement}"),
    (
        "authors",
        "CREATE TABLE authors (id int PRIMARY KEY, name text NOT NULL, born int);
         INSERT INTO authors VALUES (1, 'Mary Shelley', 1797), (2, 'Jules Verne', 1828), (3, 'Selma Lagerlof', 1858),
             (4, 'Rabindranath Tagore', 1861), (5, 'Jorge Luis Borges', 1899)",
    ),
    (
        "books, to be read in every region",
        "CREATE TABLE books (id int PRIMARY KEY, author_id int NOT NULL, title text NOT NULL, price numeric(8,2) NOT NULL)
             LOCALITY GLOBAL;
         CREATE INDEX books_author ON books (author_id);
         INSERT INTO books VALUES (1, 1, 'Frankenstein', 9.90), (2, 1, 'The Last Man', 12.50),
             (3, 2, 'Twenty Thousand Leagues Under the Seas', 11.00), (4, 2, 'Around the World in Eighty Days', 10.00),
             (5, 3, 'The Wonderful Adventures of Nils', 14.20), (6, 4, 'Gitanjali', 8.75), (7, 5, 'Ficciones', 13.40)",
    ),
    (
        "policies: where rows live, and how keys are spread",
        "CREATE POLICY MODULE by_country FROM BUILTIN 'by-country' WITH ({countries});
         CREATE POLICY MODULE stay_home FROM BUILTIN 'by-country' WITH ({countries}, stay = 'number');
         CREATE POLICY MODULE spread FROM BUILTIN 'hash-buckets' WITH (buckets = 8)",
    ),
    (
        "orders, in buckets, because their numbers only grow",
        "CREATE TABLE orders (id bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY, book_id int NOT NULL,
             quantity int NOT NULL CHECK (quantity > 0), country text NOT NULL, placed timestamptz NOT NULL DEFAULT now())
             SHARD BY spread(id);
         INSERT INTO orders (book_id, quantity, country) VALUES (1, 1, 'DE'), (3, 2, 'FR'), (3, 1, 'US'), (5, 4, 'SE'),
             (7, 1, 'IN'), (2, 1, 'BR'), (1, 3, 'DE')",
    ),
    (
        "customers and their cards, each in the region of its country",
        "CREATE TABLE customers (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text NOT NULL, country text NOT NULL)
             RESIDENCY by_country(country);
         CREATE TABLE cards (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), holder text NOT NULL, country text NOT NULL,
             number text NOT NULL) RESIDENCY {card_residency};
         INSERT INTO customers (name, country) VALUES ('Ada', 'DE'), ('Emil', 'SE'), ('Grace', 'US'), ({last_customer});
         INSERT INTO cards (holder, country, number) VALUES ('Ada', 'DE', '4000 0027 6000 0016'),
             ('Grace', 'US', '4242 4242 4242 4242'), ({last_customer}, '4000 0035 6000 0008')",
    ),
];

impl Layout {
    fn fill_in(&self, sql: &str) -> String {
        sql.replace("{placement}", self.placement)
            .replace("{countries}", self.countries)
            .replace("{card_residency}", self.card_residency)
            .replace("{last_customer}", self.last_customer)
    }
}

/// Loads the sample.
///
/// # Errors
/// A statement failed, or the router did not answer.
pub async fn load(
    router: &Router,
    address: SocketAddr,
    password: &str,
    layout: &Layout,
) -> anyhow::Result<()> {
    let (client, _server) = connect(router, address, password).await?;
    for (i, (what, sql)) in STATEMENTS.iter().enumerate() {
        println!("sample {}/{}: {what}", i + 1, STATEMENTS.len());
        client.batch_execute(&layout.fill_in(sql)).await.with_context(|| format!("sample table {what}"))?;
    }
    Ok(())
}

/// Lets the cluster back itself up, each site into a folder below `data_dir`, which is absolute.
///
/// # Errors
/// A folder cannot be made, or a URL cannot name it.
pub async fn back_up(
    router: &Router,
    address: SocketAddr,
    password: &str,
    data_dir: &Path,
    layout: &Layout,
) -> anyhow::Result<()> {
    let (client, _server) = connect(router, address, password).await?;
    for (kind, name) in layout.backup_sites {
        let folder = data_dir.join(name).join("backup");
        cell::store::make_private_directory(&folder)
            .with_context(|| format!("cannot make {}", folder.display()))?;
        let path = folder.to_str().context("its path is not UTF-8")?.replace('\'', "''");
        let location =
            format!("CREATE OR REPLACE BACKUP LOCATION local FOR {kind} \"{name}\" AT 'file://{path}'");
        client.batch_execute(&location).await?;
    }
    let schedule =
        "CREATE BACKUP SCHEDULE IF NOT EXISTS demo FOR CLUSTER INTO LOCATION local WITH retention = '1 day'";
    Ok(client.batch_execute(schedule).await?)
}

/// A session over a listener of its own, which serves until the handle is dropped. The one that people use opens when everything is there.
async fn connect(
    router: &Router,
    address: SocketAddr,
    password: &str,
) -> anyhow::Result<(tokio_postgres::Client, AbortOnDropHandle<std::io::Result<()>>)> {
    let listener = tokio::net::TcpListener::bind((address.ip(), 0)).await?;
    let port = listener.local_addr()?.port();
    let serving = router.clone();
    let server = AbortOnDropHandle::new(tokio::spawn(async move { serving.serve(listener).await }));

    let url = format!("postgresql://root:{password}@{}:{port}/app?sslmode=require", address.ip());
    Ok((workload::postgres::connect(&url).await.context("cannot connect to the new router")?, server))
}
