//! `meridian explain`: draws the plan of a statement.

use crate::drawing::{self, Operator};
use crate::progress;
use anstream::println;
use anyhow::Context;
use clap::{ArgGroup, Args};
use std::path::{Path, PathBuf};
use tokio_postgres::SimpleQueryMessage;

#[derive(Args)]
#[command(group = ArgGroup::new("input").required(true).args(["statement", "file", "plan"]))]
pub struct Options {
    /// The statement, without EXPLAIN
    statement: Option<String>,
    /// A file that holds the statement
    #[arg(long, short)]
    file: Option<PathBuf>,
    /// A file with the output of EXPLAIN (DISTSQL, FORMAT JSON), as `psql -At` prints it; no database is asked
    #[arg(long, conflicts_with = "analyze")]
    plan: Option<PathBuf>,
    /// Where the picture goes
    #[arg(long, value_name = "FILE")]
    svg: PathBuf,
    /// Runs the statement, also one that writes, and adds rows and times
    #[arg(long)]
    analyze: bool,
    /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
    #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
    url: Option<String>,
}

/// Writes the picture.
///
/// # Errors
/// A file cannot be read or written, or the database refuses the statement: the text says why.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let document = match &options.plan {
        Some(plan) => read(plan)?,
        None => progress::during("waiting for the database", ask(&options)).await?,
    };
    let root = Operator::of_document(&document)?;

    let path = options.svg.display();
    std::fs::write(&options.svg, drawing::svg(&root)).with_context(|| format!("cannot write {path}"))?;
    println!("the plan is drawn in {path}");
    Ok(())
}

fn read(path: &Path) -> anyhow::Result<String> {
    let text = std::fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

async fn ask(options: &Options) -> anyhow::Result<String> {
    let url = options.url.as_deref().context("no database is named: give --url, or set DATABASE_URL")?;
    let statement = match &options.file {
        Some(file) => read(file)?,
        None => options.statement.clone().unwrap_or_default(),
    };
    let explain = format!("EXPLAIN (DISTSQL, FORMAT JSON, ANALYZE {}) {statement}", options.analyze);

    let client = crate::database_url::connect(url).await?;
    // This refuses a text of several statements, of which all but the first would really run.
    client.prepare(&explain).await?;

    let answer = client.simple_query(&explain).await?;
    let document = answer.iter().find_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    Ok(document.context("the database has sent no plan")?.to_owned())
}
