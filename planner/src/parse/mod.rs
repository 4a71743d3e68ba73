//! SQL text to statements, by PostgreSQL's grammar. Hand-written: PostgreSQL's precedence, its error positions and the SQL
//! that psql and pg_dump send (`OPERATOR(pg_catalog.~)`, COPY options) decide what is accepted.

pub mod absent;
mod alter;
mod alter_options;
mod analyze;
mod as_of;
pub mod ast;
mod backup;
mod built_routines;
mod database;
pub mod cursor;
pub mod ddl;
pub mod distribute;
mod dml;
mod expr;
mod foreign_key;
mod grant;
pub mod tablespace;
mod index;
pub mod layout;
pub mod lexer;
mod lock_table;
pub mod calls;
pub mod collation;
pub mod extension;
pub mod like;
pub mod schema_elements;
pub mod margins;
pub mod merge;
pub mod normal_form;
mod parser;
pub mod partitions;
mod policy;
mod procedure;
mod purge;
mod access;
mod query;
pub mod range_type;
pub mod redact;
mod redundant_keys;
mod region;
pub mod reindex;
mod reshard;
mod returning;
mod role;
pub mod routine;
pub mod row_security;
mod nodes;
pub mod literals;
mod vocabulary;
mod release_0_5;
mod release_0_6;
mod release_0_7;
mod release_0_9;
mod since;
pub mod references;
pub mod search_cycle;
mod schema;
mod session;
mod show;
mod special_forms;
mod sql_json;
mod sql_json_table;
pub mod statistics_object;
pub mod storage;
pub mod stored;
mod subscription;
mod table;
pub mod triggers;
pub mod type_statements;
pub mod types;
mod unsupported;
pub mod versioned;
pub mod view;
mod window;
pub mod words;

pub use ast::Statement;
use ast::{SetExpr, StatementKind};
use ddl::Ddl;
use lexer::Tok;
use parser::Parser;

use crate::error::{PlanError, Result};

/// Splits a text at its semicolons and parses each statement. Empty ones are left out; an empty text gives none.
///
/// # Errors
/// The first error; nothing is returned then, as PostgreSQL runs nothing of a text that does not parse.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    crate::budget::bounded(|| parse_statements(text))
}

fn parse_statements(text: &str) -> Result<Vec<Statement>> {
    let tokens = lexer::tokenize(text)?;
    let mut p = Parser::new(text, tokens);
    let mut out = Vec::new();
    loop {
        while p.eat_punct(';') {}
        if *p.peek() == Tok::End {
            return Ok(out);
        }
        crate::budget::step();
        p.parameters = 0;
        let start = p.start();
        let offset = p.at() - 1;
        let first = p.pos;
        let kind = p.statement_kind().map_err(|e| p.name_unsupported(first, e))?;
        if !matches!(p.peek(), Tok::End | Tok::Punct(';')) {
            return Err(p.name_unsupported(first, p.unexpected_at(p.pos)));
        }
        let as_of = p.time_of_statement(&kind)?;
        out.push(Statement {
            text: redact::shown_text(p.text_since(start), &kind).into(),
            offset,
            fingerprint: p.fingerprint_since(first),
            kind,
            parameters: p.parameters,
            as_of,
            warnings: std::mem::take(&mut p.warnings),
            variables: None,
            altered_table_id: None,
        });
    }
}

/// Parses a lone expression (a column's default, a CHECK constraint).
///
/// # Errors
/// As `parse`.
pub fn parse_expr(text: &str) -> Result<ast::Expr> {
    let tokens = lexer::tokenize(text)?;
    let mut p = Parser::new(text, tokens);
    let expr = p.expr()?;
    if *p.peek() != Tok::End {
        return p.unexpected();
    }
    Ok(expr)
}

/// Parses the name of a type as SQL spells it (`character varying(10)`).
///
/// # Errors
/// As `parse`; `UndefinedObject` for a type that does not exist.
pub fn parse_type(text: &str) -> Result<datum::SqlType> {
    types::resolve_type(&parse_type_name(text)?)
}

/// As `parse_type`, and looks nothing up.
///
/// # Errors
/// As `parse`.
pub fn parse_type_name(text: &str) -> Result<ast::TypeName> {
    let tokens = lexer::tokenize(text)?;
    let mut p = Parser::new(text, tokens);
    let ty = p.type_name()?;
    if *p.peek() != Tok::End {
        return p.unexpected();
    }
    Ok(ty)
}

impl Parser<'_> {
    fn statement_kind(&mut self) -> Result<StatementKind> {
        let (at, start, first) = (self.at(), self.start(), self.pos);
        if self.is("explain") {
            return self.explain();
        }
        if self.is_any(&["select", "values", "table", "with", "insert", "update", "delete", "merge"])
            || self.is_punct('(')
        {
            let with = self.with_clause()?;
            if self.is("insert") {
                return Ok(StatementKind::Insert(Box::new(self.insert(with, at)?)));
            }
            if self.is("update") {
                return Ok(StatementKind::Update(Box::new(self.update(with, at)?)));
            }
            if self.is("delete") {
                return Ok(StatementKind::Delete(Box::new(self.delete(with, at)?)));
            }
            if self.is("merge") {
                return Ok(StatementKind::Merge(Box::new(self.merge(with, at)?)));
            }
            let mut query = self.query_after_with(with, at)?;
            let SetExpr::Select(select) = &mut query.body else {
                return Ok(StatementKind::Query(Box::new(query)));
            };
            let Some(name) = select.into.take() else { return self.query_or_citus_call(query, first) };
            // SELECT INTO is CREATE TABLE AS.
            let is_unlogged = select.is_into_unlogged;
            let query = Box::new(Statement {
                text: self.text_since(start).into(),
                offset: at - 1,
                fingerprint: self.fingerprint_since(first),
                kind: StatementKind::Query(Box::new(query)),
                parameters: self.parameters,
                as_of: None,
                warnings: Vec::new(),
                variables: None,
                altered_table_id: None,
            });
            let (if_not_exists, column_names, with_data) = (false, vec![], true);
            let storage_parameters = Vec::new();
            let create = ddl::CreateTableAs {
                name,
                if_not_exists,
                is_unlogged,
                column_names,
                storage_parameters,
                on_commit: ddl::OnCommit::PreserveRows,
                query,
                with_data,
            };
            let ddl = Ddl::CreateTableAs(create);
            return Ok(StatementKind::Ddl(Box::new(ddl)));
        }
        if self.is("copy") {
            return Ok(StatementKind::Copy(Box::new(self.copy()?)));
        }
        if let Some(backup) = self.backup_statement()? {
            return Ok(StatementKind::Session(Box::new(backup)));
        }
        if let Some(subscription) = self.subscription_statement()? {
            return Ok(StatementKind::Session(Box::new(subscription)));
        }
        if let Some(split) = self.split_statement()? {
            return Ok(StatementKind::Session(Box::new(split)));
        }
        if let Some(statement) = self.search_statement()? {
            return Ok(StatementKind::Ddl(Box::new(ddl::Ddl::Search(statement))));
        }
        if let Some(statement) = self.publication_statement()? {
            return Ok(StatementKind::Ddl(Box::new(Ddl::Publication(statement))));
        }
        if let Some(statement) = self.drop_absent()? {
            return Ok(StatementKind::Session(Box::new(ddl::Session::DropAbsent(Box::new(statement)))));
        }
        let at = self.at();
        match self.schema_statement()? {
            Some(Ddl::CreateDatabase(create)) => return database::statement_of(create, at),
            Some(ddl) => return Ok(StatementKind::Ddl(Box::new(ddl))),
            None => {}
        }
        if let Some(query) = self.show_query()? {
            return Ok(query);
        }
        if let Some(session) = self.session()? {
            return Ok(StatementKind::Session(Box::new(session)));
        }
        const REFUSED: &[&str] = &["import", "security"];
        if let Some(word) = self.word().filter(|w| REFUSED.contains(w)) {
            return Err(PlanError::not_supported(word.to_uppercase()).at(at));
        }
        self.unexpected()
    }

    fn explain(&mut self) -> Result<StatementKind> {
        self.expect("explain")?;
        if self.eat_all(&["residency", "for"]) {
            return self.explain_residency();
        }

        let ExplainOptions { analyze, verbose, costs, distsql, consistency, json, timing, generic } =
            self.explain_options()?;
        let mut statement = Box::new(self.inner_statement()?);
        if generic && analyze {
            let what = "EXPLAIN options ANALYZE and GENERIC_PLAN cannot be used together".to_owned();
            return Err(crate::PlanErrorKind::InvalidParameterValue(what).into());
        }
        if generic {
            self.parameters = 0;
        }

        if backup::mark_explained(&mut statement.kind) {
            if analyze || json {
                let option = if analyze { "ANALYZE" } else { "(FORMAT JSON)" };
                return Err(PlanError::not_supported(format!("EXPLAIN {option} of BACKUP or RESTORE")));
            }
            return Ok(statement.kind);
        }
        Ok(StatementKind::Explain {
            analyze,
            verbose,
            costs,
            distsql,
            consistency,
            json,
            timing,
            generic,
            statement,
        })
    }

    fn explain_options(&mut self) -> Result<ExplainOptions> {
        let mut options = ExplainOptions { costs: true, timing: true, ..ExplainOptions::default() };
        if !self.is_punct('(') || self.is_query_ahead() {
            options.analyze = self.eat("analyze") || self.eat("analyse");
            options.verbose = self.eat("verbose");
            return Ok(options);
        }

        self.pos += 1;
        loop {
            let at = self.at();
            let name = self.label()?;
            let value = match self.peek().clone() {
                Tok::Ident { name, .. } => Some(name),
                Tok::String(text) => Some(text.to_ascii_lowercase()),
                Tok::Number(number) => Some(number),
                _ => None,
            };
            self.pos += usize::from(value.is_some());
            options.set(&name, value.as_deref()).map_err(|error| error.at(at))?;
            if !self.eat_punct(',') {
                break;
            }
        }
        self.expect_punct(')')?;
        Ok(options)
    }
}

#[derive(Default)]
struct ExplainOptions {
    analyze: bool,
    verbose: bool,
    costs: bool,
    distsql: bool,
    consistency: bool,
    json: bool,
    timing: bool,
    generic: bool,
}

impl ExplainOptions {
    fn set(&mut self, name: &str, value: Option<&str>) -> Result<()> {
        let on = !matches!(value, Some("off" | "false" | "0"));
        match name {
            "analyze" | "analyse" => self.analyze = on,
            "verbose" => self.verbose = on,
            "costs" => self.costs = on,
            "distsql" => self.distsql = on,
            "consistency" => self.consistency = on,
            "timing" => self.timing = on,
            "generic_plan" => self.generic = on,
            "memory" | "serialize" if on && value != Some("none") => {
                let refusal = PlanError::not_supported(format!("EXPLAIN ({})", name.to_uppercase()));
                return Err(refusal.with_hint("Leave the option out."));
            }
            "memory" | "serialize" | "buffers" | "summary" | "settings" | "wal" => {}
            "format" if value == Some("text") => self.json = false,
            "format" if value == Some("json") => self.json = true,
            "format" => {
                let what = format!("EXPLAIN (FORMAT {})", value.unwrap_or_default().to_uppercase());
                return Err(PlanError::not_supported(what));
            }
            other => {
                let what = format!("unrecognized EXPLAIN option \"{other}\"");
                return Err(PlanError::new(crate::PlanErrorKind::SyntaxError(what)));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_at(sql: &str) -> (String, Option<usize>) {
        let e = parse(sql).err().unwrap_or_else(|| panic!("parsed: {sql}"));
        (e.to_string(), e.0.position)
    }

    #[test]
    fn what_clients_send_parses() {
        for sql in [
            "select 1; select 2;;",
            "SELECT n.nspname as \"Schema\", CASE c.relkind WHEN 'r' THEN 'table' END FROM pg_catalog.pg_class c LEFT JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.relkind IN ('r','p','') AND n.nspname !~ '^pg_toast' AND c.relname OPERATOR(pg_catalog.~) '^(t)$' COLLATE pg_catalog.default AND pg_catalog.pg_table_is_visible(c.oid) ORDER BY 1,2;",
            "select a.attnum, pg_catalog.format_type(a.atttypid, a.atttypmod), (select substring(pg_catalog.pg_get_expr(d.adbin, d.adrelid, true) for 128) from pg_catalog.pg_attrdef d where d.adrelid = a.attrelid) from pg_catalog.pg_attribute a where a.attrelid = '16' and a.attnum > 0 and not a.attisdropped",
            "select pg_catalog.\"char\" 'x', 'a'::pg_catalog.\"char\", array_agg(x order by y desc nulls last) filter (where z) over (partition by a order by b rows between 1 preceding and unbounded following exclude ties)",
            "copy t from stdin with (freeze on)",
            "copy t (a, b) to stdout csv header quote '\"' force quote *",
            "copy (select 1) to stdout with (format csv, delimiter ';', null 'x', header)",
            "copy t from stdin with (format csv, header match)",
            "COPY pgbench_accounts FROM STDIN WITH BINARY",
            "begin isolation level serializable, read only; set transaction isolation level read committed; commit and chain",
            "set search_path to a, b; set time zone 'UTC'; set local x.y = 3; set names 'utf8'; set session characteristics as transaction read write",
            "show jobs; pause job 3; show transaction isolation level; show ranges from table t; show hot ranges; reset all; discard all",
            "create table if not exists s.t (id bigserial primary key, a varchar(10) not null default 'x' || 'y' check (a <> ''), b numeric(10,2) unique, c timestamptz default now(), constraint k unique (a, b) include (c), foreign key (a) references o (x) on delete cascade) with (fillfactor=90)",
            "alter table only t add primary key (a), add column b int, drop constraint if exists x cascade, alter column c type int using c::int",
            "create unique index concurrently if not exists i on only t using btree (a desc nulls last, b text_ops) include (c)",
            "grant select, insert (a) on table t to public, x with grant option; revoke all privileges on all tables in schema s from y cascade; grant a, b to c",
            "insert into t as x (a, b) overriding system value values (1, default), (2, 3) on conflict (a) do update set b = excluded.b, (c, d) = row(1, 2) where x.a > 1 returning *, a as z",
            "update t set a = 1 from u join v using (k) where t.id = u.id returning t.*",
            "delete from only t using u where t.id = u.id",
            "with a (x) as materialized (select 1) select * from a cross join lateral (select a.x) q natural left join (b join c on true) as j",
            "select * from generate_series(1, 10) with ordinality as g(n, i), rows from (unnest(array[1,2]), f(3)) as r, current_date d",
            "select distinct on (a) a, b from t group by grouping sets ((a, b), (), rollup (a, (b, c))), cube (d) having count(*) > 1 window w as (order by a) order by a using > limit 10 offset 5 rows for update of t skip locked",
            "(select 1 union all select 2) intersect select 3 order by 1 fetch first 2 rows with ties",
            "select -1, - 2 ^ 2, not a is null and b between symmetric 1 and 2 or c not in (1, 2), x is not distinct from y, a at time zone 'utc' at time zone 'cet'",
            "select date '2020-01-01', interval '1' day, interval(3) '1.5', timestamp with time zone '2020-01-01 00:00', float8 '1', int4 '2', '{1,2}'::int[], cast(1 as decimal(3,1))",
            "select extract(year from now()), position('a' in 'abc'), substring('abc' from 2 for 1), overlay('abc' placing 'x' from 2), trim(both 'x' from 'xax'), trim('  a '), (array[[1,2],[3,4]])[1][2], a[1:2], (t.x).y",
            "select 1 = any (array[1]), 2 > all (select 1), (1, 2) = (select 1, 2), exists (select), array(select 1), 'a' like any (array['a'])",
            "explain (analyze, costs off) select 1; prepare p (int, text) as select $1, $2; execute p (1, 'a'); deallocate all; declare c cursor with hold for select 1; fetch 10 from c; close all",
            "comment on column s.t.c is 'x'; vacuum analyze t; vacuum (full) ; truncate table a, b restart identity cascade; lock table t in share mode",
            "create role r with login password 'x' connection limit 3 in role a; alter user r set search_path to x; drop role if exists r; reassign owned by a, b to c; drop owned by a cascade",
            "select a as select, b \"from\", c value from t where ((select 1) = 1) and ((a))",
            "select * from t as of system time '-10s' where a = 1; select 1 from t as of; select 1 from t as x as of system time follower_read_timestamp()",
            "begin as of system time '-1h', read only; set transaction as of system time 1580361670629466905.0000000001",
            "select case when a then 1 else 2 end, coalesce(a, b), nullif(a, b), greatest(1, 2), current_timestamp(3), localtime, session_user",
        ] {
            if let Err(e) = parse(sql) {
                panic!("{e} at {:?}: {sql}", e.0.position);
            }
        }
    }

    #[test]
    fn syntax_errors_carry_postgres_positions() {
        assert_eq!(error_at("select 1 +"), ("syntax error at end of input".into(), Some(11)));
        assert_eq!(error_at("selec 1"), ("syntax error at or near \"selec\"".into(), Some(1)));
        assert_eq!(
            error_at("select 1; select from where"),
            ("syntax error at or near \"where\"".into(), Some(23))
        );
        assert_eq!(error_at("select 'é', )"), ("syntax error at or near \")\"".into(), Some(13)));
        assert_eq!(error_at("select 1 < 2 < 3").1, Some(14));
        assert_eq!(
            error_at("create operator class c for type int").0,
            "CREATE OPERATOR CLASS is not supported"
        );
    }

    #[test]
    fn a_statement_reads_at_one_time() {
        let one = "select (select 1 from b as of system time '-1s') from a as of system time '-1s'";
        assert!(parse(one).unwrap()[0].as_of.is_some());
        assert!(parse("select 1 from a").unwrap()[0].as_of.is_none());
        let (text, at) = error_at("select * from a, (select * from b as of system time '-1s') b");
        assert_eq!(text, "AS OF SYSTEM TIME stands in a part of the statement only");
        assert_eq!(at, Some(35));
        let two = "select * from a as of system time '-1s' union select * from b as of system time '-2s'";
        assert_eq!(error_at(two).0, "reading at several times in one statement is not supported");
        assert!(error_at("insert into a select * from b as of system time '-1s'").0.contains("part of"));
        let inner = parse("explain select * from a as of system time '-1s'").unwrap();
        let StatementKind::Explain { statement, .. } = &inner[0].kind else { panic!("{inner:?}") };
        assert!(statement.as_of.is_some() && inner[0].as_of.is_none());
    }

    #[test]
    fn deep_nesting_is_refused_not_a_crash() {
        // Without optimisation `DEPTH_MAX` levels outgrow the 2 MiB of a test's thread. The program's threads have 128 MiB.
        std::thread::Builder::new().stack_size(16 << 20).spawn(parse_deep_texts).unwrap().join().unwrap();
    }

    fn parse_deep_texts() {
        let deep = format!("select {}1{}", "(".repeat(100_000), ")".repeat(100_000));
        assert!(matches!(parse(&deep).unwrap_err().kind(), crate::PlanErrorKind::StatementTooComplex(_)));
        let chain = format!("select 1{}", " + 1".repeat(100_000));
        assert!(matches!(parse(&chain).unwrap_err().kind(), crate::PlanErrorKind::StatementTooComplex(_)));
        let minus = format!("select {}1", "- ".repeat(100_000));
        assert!(parse(&minus).is_err());
    }

    #[test]
    fn statements_keep_their_text_and_place() {
        let s = parse(" select 1 ;  select $2 -- x\n").unwrap();
        assert_eq!((s[0].text.as_ref(), s[0].offset), ("select 1", 1));
        assert_eq!((s[1].text.as_ref(), s[1].offset, s[1].parameters), ("select $2", 13, 2));
    }
}
