//! `meridian policy`: sends policy modules to a database.

use crate::{database_url, progress};
use anstream::{eprintln, println};
use anyhow::Context;
use clap::{Args, Subcommand};
use datum::functions::string_any::{quote_ident, quote_literal};
use std::path::PathBuf;
use tokio_postgres::AsyncMessage;
use tokio_postgres::error::SqlState;

#[derive(Args)]
pub struct Options {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Creates a policy module of a file, which the database tests first
    Load {
        /// WebAssembly, as a compiler leaves it or as a component
        file: PathBuf,
        /// What tables call it; the file's name without its ending unless given
        #[arg(long)]
        name: Option<String>,
        /// A setting of the module, as name=value; may be given several times
        #[arg(long = "set", value_name = "NAME=VALUE", value_parser = setting)]
        settings: Vec<(String, String)>,
        /// Takes the place of the module of that name, and keeps its settings unless some are given
        #[arg(long)]
        replace: bool,
        /// Such as postgresql://user@host:5432/database?sslmode=verify-full&sslrootcert=ca.crt
        #[arg(long, env = "DATABASE_URL", hide_env_values = true)]
        url: Option<String>,
    },
}

fn setting(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("it has no '='")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Does what is asked for.
///
/// # Errors
/// The file cannot be read, or the database refuses it: the text says why.
pub async fn run(options: Options) -> anyhow::Result<()> {
    let What::Load { file, name, settings, replace, url } = options.what;
    let url = url.context("no database is named: give --url, or set DATABASE_URL")?;
    let code = std::fs::read(&file).with_context(|| format!("cannot read {}", file.display()))?;
    let name = match name.as_deref().or_else(|| file.file_stem()?.to_str()) {
        Some(name) => name.to_owned(),
        None => anyhow::bail!("{} gives no name: use --name", file.display()),
    };
    let print_notice = |message: AsyncMessage| {
        let AsyncMessage::Notice(notice) = message else { return };
        let text = with_advice(notice.message(), notice.detail(), notice.hint());
        progress::erase();
        eprintln!("{}: {text}", notice.severity().to_lowercase());
    };
    let client = database_url::connect_with_listener(&url, Box::new(print_notice)).await?;
    let refused = |e: tokio_postgres::Error| match e.as_db_error() {
        Some(said) => {
            let hint = match *said.code() {
                SqlState::DUPLICATE_OBJECT => {
                    Some("--replace puts this one in its place, --name gives it another name.")
                }
                _ => said.hint(),
            };
            let text = format!("{} (SQLSTATE {})", said.message(), said.code().code());
            anyhow::Error::msg(with_advice(&text, said.detail(), hint))
        }
        None => e.into(),
    };
    let sql = statement(&name, &settings, replace);
    let doing = if replace { "testing the module, also on the stored rows" } else { "testing the module" };
    progress::during(doing, client.execute(&sql, &[&code])).await.map_err(refused)?;
    let shown = "SELECT kind FROM meridian_catalog.policy_modules \
        WHERE database OPERATOR(pg_catalog.=) pg_catalog.current_database() AND name OPERATOR(pg_catalog.=) $1";
    let kind: String = client.query_one(shown, &[&name]).await.map_err(refused)?.get(0);
    println!("policy module {} is loaded: {kind}, {} bytes", quote_ident(&name), code.len());
    Ok(())
}

fn with_advice(text: &str, detail: Option<&str>, hint: Option<&str>) -> String {
    let line = |what: &str, text: &str| format!("\n{what}: {text}");
    let detail = detail.map_or(String::new(), |text| line("detail", text));
    let hint = hint.map_or(String::new(), |text| line("hint", text));
    format!("{text}{detail}{hint}")
}

/// The statement whose parameter is the module's code.
fn statement(name: &str, settings: &[(String, String)], replace: bool) -> String {
    let name = quote_ident(name);
    let verb = match replace {
        true => format!("ALTER POLICY MODULE {name} REPLACE"),
        false => format!("CREATE POLICY MODULE {name}"),
    };
    let setting = |(n, v): &(String, String)| format!("{} = {}", quote_literal(n), quote_literal(v));
    let settings: Vec<String> = settings.iter().map(setting).collect();
    let with = if settings.is_empty() { String::new() } else { format!(" WITH ({})", settings.join(", ")) };
    format!("{verb} FROM $1{with}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_settings_are_quoted() {
        let settings = [setting("eu-west=DE 'FR'").unwrap()];
        assert_eq!(
            statement("by-country", &settings, false),
            "CREATE POLICY MODULE \"by-country\" FROM $1 WITH ('eu-west' = 'DE ''FR''')"
        );
        assert_eq!(statement("spread", &[], true), "ALTER POLICY MODULE spread REPLACE FROM $1");
        assert!(setting("eu-west").is_err());
    }
}
