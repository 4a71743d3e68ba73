//! `meridian whatif`: says what each database would be left with if cells were lost now. It only asks `meridian_whatif`.

use crate::progress;
use anstream::println;
use anyhow::Context;
use clap::Args;

const QUESTION: &str = "SELECT database, outcome, loses_commits, coalesce(detail, '') FROM meridian_whatif($1) ORDER BY database";

#[derive(Args)]
pub struct Options {
    /// region=NAME, zone=NAME, zone=REGION/NAME or cells=NUMBER,NUMBER; several are lost together
    #[arg(long, required = true, value_name = "WHAT")]
    lose: Vec<String>,
    /// Fails unless every database would go on
    #[arg(long)]
    check: bool,
    /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
    #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
    url: Option<String>,
}

/// Prints a line for each database that the role sees into.
///
/// # Errors
/// The database refuses the question, or `--check` fails.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let url = options.url.as_deref().context("no database is named: give --url, or set DATABASE_URL")?;
    let lose = options.lose.join(",");
    let ask = async {
        let client = crate::database_url::connect(url).await?;
        client.query(QUESTION, &[&lose]).await.map_err(|error| match error.as_db_error() {
            Some(said) => anyhow::Error::msg(said.message().to_owned()),
            None => anyhow::Error::from(error),
        })
    };
    let rows = progress::during("waiting for the database", ask).await?;

    let fates: Vec<(String, &str, bool, &str)> = rows
        .iter()
        .map(|row| (row.get::<_, &str>(0).escape_debug().to_string(), row.get(1), row.get(2), row.get(3)))
        .collect();
    let width = fates.iter().map(|(name, ..)| name.chars().count()).max().unwrap_or(0).max("database".len());
    println!("{:width$}  outcome    commits      why", "database");
    for (name, outcome, loses_commits, detail) in &fates {
        let commits = if *loses_commits { "may be lost" } else { "are kept" };
        let line = format!("{name:width$}  {outcome:9}  {commits:11}  {}", detail.escape_debug());
        println!("{}", line.trim_end());
    }

    let hurt = fates.iter().filter(|(_, outcome, ..)| *outcome != "goes on").count();
    anyhow::ensure!(!options.check || hurt == 0, "{hurt} of {} databases would not go on", fates.len());
    Ok(())
}
