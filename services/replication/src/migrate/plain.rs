//! Presents a database of Meridian as plain PostgreSQL can hold it, for a migration that `out` has begun.
//!
//! Sessions at the target then see hidden columns as ordinary ones, and the stream carries them. At the source, a few objects stand in
//! for the built-ins that definitions and applications use.

use super::error::Result;
use super::inventory::Inventory;
use super::server::{Server, Side};
use crate::client::{Config, literal};
use planner::parse::lexer::{Tok, tokenize};

const SETTINGS: [&str; 2] = ["meridian.plain_dump", "meridian.plain_dump_regions"];
/// The table that marks such a migration at the target.
pub(super) const MARK: &str = "CREATE TABLE meridian_migrate.plain ()";
const FUNCTIONS: [&str; 2] = ["gateway_region", "unique_rowid"];

/// The stand-ins outside the schema `meridian_compat`, as `definitions` names them.
pub(super) const STAND_INS: [&str; 4] = [
    "function public.gateway_region()",
    "function public.unique_rowid()",
    "cast text to public.meridian_internal_region",
    "operator public.=(public.meridian_internal_region, text)",
];

/// Meridian treats text as a region where one is expected. A generated column needs an immutable cast.
pub(super) const REGION_STAND_INS: &str = "
    CREATE FUNCTION meridian_compat.region(text) RETURNS public.meridian_internal_region LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
        RETURN $1::name::public.meridian_internal_region;
    CREATE CAST (text AS public.meridian_internal_region) WITH FUNCTION meridian_compat.region(text) AS ASSIGNMENT;
    CREATE FUNCTION meridian_compat.is_region(public.meridian_internal_region, text) RETURNS bool LANGUAGE sql IMMUTABLE PARALLEL SAFE
        RETURN $1 = meridian_compat.region($2);
    CREATE OPERATOR public.= (LEFTARG = public.meridian_internal_region, RIGHTARG = text, FUNCTION = meridian_compat.is_region)";

/// The statements that let PostgreSQL act as a router of `region`.
///
/// A row id has the same layout as in Meridian: the time in units of 10 µs, and a tag of 15 bits. So it exceeds the ids that Meridian
/// has given out, and the tags keep apart those of one instant.
pub(super) fn stand_ins(region: &str) -> String {
    format!(
        "CREATE SCHEMA meridian_compat;
        CREATE SEQUENCE meridian_compat.row_id_tags MINVALUE 0 MAXVALUE 32767 CYCLE;
        GRANT USAGE ON SCHEMA meridian_compat TO PUBLIC;
        GRANT USAGE ON SEQUENCE meridian_compat.row_id_tags TO PUBLIC;
        CREATE FUNCTION public.unique_rowid() RETURNS bigint LANGUAGE sql
            RETURN ((extract(epoch FROM clock_timestamp()) * 100000)::bigint << 15) | nextval('meridian_compat.row_id_tags');
        CREATE FUNCTION public.gateway_region() RETURNS text LANGUAGE sql STABLE PARALLEL SAFE RETURN {}::text",
        literal(region)
    )
}

/// Directs a definition's calls of Meridian's functions to their stand-ins, which an empty search path would not find.
pub(super) fn qualify_calls(sql: &str) -> String {
    if !FUNCTIONS.iter().any(|name| sql.contains(name)) {
        return sql.to_owned();
    }
    let Ok(tokens) = tokenize(sql) else { return sql.to_owned() };

    let mut qualified = sql.to_owned();
    for (at, token) in tokens.iter().enumerate().rev() {
        let is_known = matches!(&token.tok, Tok::Ident { name, .. } if FUNCTIONS.contains(&name.as_str()));
        let is_call = tokens.get(at + 1).is_some_and(|next| next.tok == Tok::Punct('('))
            && tokens.get(at + 2).is_some_and(|next| next.tok == Tok::Punct(')'));
        let has_schema = at > 0 && tokens[at - 1].tok == Tok::Punct('.');
        if is_known && is_call && !has_schema {
            qualified.insert_str(token.start, "public.");
        }
    }
    qualified
}

/// The connection for `pg_dump`.
pub(super) fn config(target: &Config) -> Config {
    SETTINGS.into_iter().fold(target.clone(), |config, name| config.with_setting(name, "on"))
}

pub(super) async fn turn_on(target: &mut Server) -> Result<()> {
    target.run(&SETTINGS.map(|name| format!("SET {name} = on;")).concat()).await.map(drop)
}

/// Turns the presentation on if this is the target of such a migration.
pub(super) async fn resume(server: &mut Server) -> Result<()> {
    let is_marked = "SELECT to_regclass('meridian_migrate.plain') IS NOT NULL";
    if server.side == Side::Target && server.is_true(is_marked).await? {
        turn_on(server).await?;
    }
    Ok(())
}

pub(super) async fn is_on(target: &mut Server) -> Result<bool> {
    target.is_true(&format!("SELECT current_setting('{}', true) = 'on'", SETTINGS[1])).await
}

/// Names the tables for which the presentation has added columns to the target's inventory.
pub(super) async fn tables_with_hidden_columns(
    target: &mut Server,
    shown: &Inventory,
) -> Result<Vec<String>> {
    if !is_on(target).await? {
        return Ok(Vec::new());
    }
    target.run(&SETTINGS.map(|name| format!("SET {name} = off;")).concat()).await?;
    let visible = Inventory::read(target, &shown.skipped).await?;
    turn_on(target).await?;

    let mut names = Vec::new();
    for (name, table) in &shown.tables {
        if visible.tables.get(name).is_some_and(|own| own.columns.len() < table.columns.len()) {
            names.push(name.to_string());
        }
    }
    Ok(names)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unqualified_calls_go_to_the_stand_ins() {
        let rest = "own.unique_rowid(), 'é unique_rowid()', unique_rowid";
        assert_eq!(
            qualify_calls(&format!("gateway_region(), {rest}, (unique_rowid())")),
            format!("public.gateway_region(), {rest}, (public.unique_rowid())")
        );
    }
}
