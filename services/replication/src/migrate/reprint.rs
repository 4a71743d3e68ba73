//! Decides whether two texts define the same thing, by having PostgreSQL parse and print both.
//!
//! The servers print some definitions differently, for example with other casts or parentheses. PostgreSQL prints a text back from a
//! temporary object, in a transaction that is rolled back. Its own output can change when it is parsed again, so this is repeated.
//!
//! The object's owner has written the text, and even parsing it can run that role's code, such as the CHECK of a domain. So the
//! statements run in a SECURITY DEFINER function of the owner, which unlike SET ROLE they cannot leave.

use super::error::Result;
use super::server::{Server, rejection};
use crate::client::{identifier, literal};

const ROUNDS_MAX: usize = 3;
const RUNNER: &str =
    "CREATE FUNCTION pg_temp.meridian_run(sql text, OUT printed text) LANGUAGE plpgsql SECURITY DEFINER
    AS 'BEGIN EXECUTE sql INTO printed; END'";

/// A part of a definition that a temporary object can hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Query,
    /// The text after `USING`.
    Index,
    Exclusion,
    Function,
}

#[derive(Debug, PartialEq, Eq)]
struct Probe {
    kind: Kind,
    text: String,
    /// The parts of the definition that both servers print alike.
    rest: String,
}

impl Probe {
    /// Splits a value of `definitions.sql`. The context is the relation that it refers to, or a function's schema.
    fn new(form: &str, context: &str, value: &str) -> Option<Probe> {
        let select = |list: &str, from: &str| match from {
            "" => format!("SELECT ROW({list}\n)::text AS value"),
            _ => format!("SELECT ROW({list}\n)::text AS value FROM {from}"),
        };
        let (kind, text, rest) = match form {
            "query" => (Kind::Query, value.to_owned(), String::new()),
            "expression" => (Kind::Query, select(value, context), String::new()),
            "list" => {
                let (head, tail) = value.split_once('(')?;
                let (list, tail) = tail.rsplit_once(')')?;
                (Kind::Query, select(list, context), format!("{head}{tail}"))
            }
            "trigger" => {
                let (head, tail) = value.split_once(" WHEN (")?;
                let (condition, tail) = tail.rsplit_once(") EXECUTE FUNCTION ")?;
                (
                    Kind::Query,
                    select(condition, &format!("{context} old, {context} new")),
                    format!("{head}{tail}"),
                )
            }
            "index" => {
                let (head, tail) = value.split_once(&format!("{context} USING "))?;
                (Kind::Index, tail.to_owned(), head.to_owned())
            }
            "exclusion" => (Kind::Exclusion, value.to_owned(), String::new()),
            "function" => {
                (Kind::Function, value.replacen(&format!(" {context}."), " pg_temp.", 1), String::new())
            }
            _ => return None,
        };
        Some(Probe { kind, text, rest })
    }

    /// The statements that create the temporary object, and print it.
    fn statements(&self, context: &str) -> String {
        let table = format!("CREATE TEMP TABLE meridian_probe (LIKE {context})");
        let text = &self.text;
        match self.kind {
            Kind::Query => format!(
                "CREATE TEMP VIEW meridian_probe AS {text}\n; SELECT pg_get_viewdef('pg_temp.meridian_probe'::regclass)"
            ),
            Kind::Index => format!(
                "{table}; CREATE INDEX meridian_index ON pg_temp.meridian_probe USING {text}\n;
                SELECT substring(pg_get_indexdef('pg_temp.meridian_index'::regclass) FROM '^.*? USING (.*)$')"
            ),
            Kind::Exclusion => format!(
                "{table}; ALTER TABLE pg_temp.meridian_probe ADD {text}\n;
                SELECT pg_get_constraintdef(oid) FROM pg_constraint WHERE conrelid = 'pg_temp.meridian_probe'::regclass AND contype = 'x'"
            ),
            Kind::Function => format!(
                "SET LOCAL check_function_bodies = off; {text}\n;
                SELECT pg_get_functiondef(oid) FROM pg_proc WHERE pronamespace = pg_my_temp_schema() AND proname <> 'meridian_run'"
            ),
        }
    }

    /// Replaces the text by PostgreSQL's, and returns false if that rejects it.
    async fn reprint(&mut self, source: &mut Server, context: &str, prelude: &str) -> Result<bool> {
        let sql = format!("{prelude}; SELECT pg_temp.meridian_run({})", literal(&self.statements(context)));
        source.run("BEGIN").await?;
        let printed = source.text(&sql).await;
        source.run("ROLLBACK").await?;
        match printed {
            Ok(text) if !text.is_empty() => {
                // Meridian prints the constants of an IN list without this cast, which changes nothing.
                self.text = text.replace("'::character varying)::text", "'::text)");
                Ok(true)
            }
            result => rejection(result).map(|_| false),
        }
    }
}

/// A text that PostgreSQL rejects differs from all others.
pub(super) async fn are_equal(
    source: &mut Server,
    form: &str,
    context: &str,
    owner: &str,
    values: [&str; 2],
) -> Result<bool> {
    let [Some(mut one), Some(mut other)] = values.map(|value| Probe::new(form, context, value)) else {
        return Ok(false);
    };
    if one.rest != other.rest {
        return Ok(false);
    }
    let role = identifier(owner);
    let mut prelude = format!("{RUNNER}; ALTER FUNCTION pg_temp.meridian_run(text) OWNER TO {role}");
    let has_temp = format!("SELECT has_database_privilege({}, current_database(), 'TEMP')", literal(owner));
    if !source.is_true(&has_temp).await? {
        prelude = format!("GRANT TEMP ON DATABASE {} TO {role}; {prelude}", identifier(&source.database));
    }

    for _ in 0..ROUNDS_MAX {
        if !one.reprint(source, context, &prelude).await? || !other.reprint(source, context, &prelude).await?
        {
            return Ok(false);
        }
        if one.text == other.text {
            return Ok(true);
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_clauses_around_an_expression_are_compared_too() {
        let rest = |form, value| Probe::new(form, "s.t", value).unwrap().rest;
        assert_eq!(rest("list", "CHECK ((a > 0)) NOT VALID"), "CHECK  NOT VALID");
        assert_eq!(
            rest("index", "CREATE UNIQUE INDEX i ON s.t USING btree (a)"),
            "CREATE UNIQUE INDEX i ON "
        );
        assert_eq!(rest("trigger", "AFTER INSERT WHEN (a) EXECUTE FUNCTION f()"), "AFTER INSERTf()");
        assert_eq!(Probe::new("trigger", "s.t", "AFTER INSERT EXECUTE FUNCTION f()"), None);
    }
}
