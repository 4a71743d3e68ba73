//! CREATE, ALTER, DROP and REFRESH of views and materialised views.

use super::ast::{Query, SetExpr, StatementKind};
use super::ddl::{Ddl, ObjectName};
use super::parser::Parser;
use super::storage::ParameterChange;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::view::{CheckOption, ViewKind, ViewOptions};
use datum::functions::string_any::quote_ident;

#[derive(Clone, Debug)]
pub enum ViewStatement {
    Create(Box<CreateView>),
    Drop {
        kind: ViewKind,
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
    /// What ALTER TABLE can say too; `as_table` is that statement.
    Alter {
        kind: ViewKind,
        as_table: Box<Ddl>,
    },
    /// ALTER VIEW ... SET (...) and RESET (...).
    SetOptions {
        name: ObjectName,
        if_exists: bool,
        changes: Vec<ViewOption>,
    },
    Refresh {
        name: ObjectName,
        concurrently: bool,
        with_data: bool,
    },
}

#[derive(Clone, Debug)]
pub struct CreateView {
    pub kind: ViewKind,
    pub name: ObjectName,
    pub or_replace: bool,
    pub if_not_exists: bool,
    /// Instead of the query's own, from the first.
    pub column_names: Vec<String>,
    pub options: ViewOptions,
    /// Of a materialised view.
    pub storage_parameters: super::storage::Parameters,
    pub sql: String,
    /// The same, parsed.
    pub query: Query,
    /// Of a materialised view: it gets its rows at once.
    pub with_data: bool,
}

/// An option with its new value; `None` takes it away.
#[derive(Clone, Copy, Debug)]
pub enum ViewOption {
    SecurityBarrier(Option<bool>),
    SecurityInvoker(Option<bool>),
    Check(CheckOption),
}

impl ViewOption {
    pub fn apply(self, options: &mut ViewOptions) {
        match self {
            ViewOption::SecurityBarrier(value) => options.security_barrier = value,
            ViewOption::SecurityInvoker(value) => options.security_invoker = value,
            ViewOption::Check(value) => options.set_check_option(value),
        }
        options.put_last(match self {
            ViewOption::SecurityBarrier(_) => 1,
            ViewOption::SecurityInvoker(_) => 2,
            ViewOption::Check(_) => 3,
        });
    }
}

/// Parses the stored query of a view.
///
/// # Errors
/// As `parse`.
pub fn parse_query(sql: &str) -> Result<Query> {
    match super::parse(sql)?.pop().map(|statement| statement.kind) {
        Some(StatementKind::Query(query)) => Ok(*query),
        _ => Err(PlanError::not_supported("a statement other than a query in this place")),
    }
}

impl Parser<'_> {
    /// Takes VIEW or MATERIALIZED VIEW.
    pub(super) fn view_kind(&mut self) -> Option<ViewKind> {
        if self.eat_all(&["materialized", "view"]) {
            return Some(ViewKind::Materialized);
        }
        self.eat("view").then_some(ViewKind::Plain)
    }

    /// What follows CREATE, if it makes a view.
    pub(super) fn create_view(&mut self) -> Result<Option<Ddl>> {
        let first = self.pos;
        let or_replace = self.eat_all(&["or", "replace"]);
        let is_scoped = self.eat("local") || self.eat("global");
        let is_temporary = self.eat("temporary") || self.eat("temp");
        let is_unlogged = self.eat("unlogged");
        let is_recursive = self.eat("recursive");
        let Some(kind) = self.view_kind() else {
            self.pos = first;
            return Ok(None);
        };
        let is_plain = kind == ViewKind::Plain;
        if is_scoped && !is_temporary || !is_plain && (or_replace || is_temporary || is_recursive) {
            return Err(self.unexpected_at(self.pos - 2));
        }
        if is_unlogged {
            return Err(PlanError::new(match kind {
                ViewKind::Plain => PlanErrorKind::SyntaxError(
                    "views cannot be unlogged because they do not have storage".into(),
                ),
                ViewKind::Materialized => {
                    PlanErrorKind::FeatureNotSupported("materialized views cannot be unlogged".into())
                }
            }));
        }

        let if_not_exists = !is_plain && self.eat_if_not_exists();
        let mut name = self.object_name()?;
        if is_temporary {
            name = name.into_temporary()?;
        }
        let column_names = if is_recursive || self.is_punct('(') { self.paren_names()? } else { vec![] };
        let (mut parameters, storage_parameters) = if is_plain {
            (self.storage_parameters()?, Vec::new())
        } else {
            (Vec::new(), self.view_storage()?)
        };

        self.expect("as")?;
        let (mut sql, mut query) = self.view_query(kind)?;
        if is_recursive {
            let columns = column_names.iter().map(|name| quote_ident(name)).collect::<Vec<_>>().join(", ");
            let own = quote_ident(&name.name);
            sql = format!("WITH RECURSIVE {own}({columns}) AS ({sql}) SELECT {columns} FROM {own}");
            query = parse_query(&sql)?;
        }

        let with_data = !is_plain && !self.eat_all(&["with", "no", "data"]);
        if with_data {
            self.eat_all(&["with", "data"]);
        } else if is_plain && self.eat("with") {
            let reach = if self.eat("local") { "local" } else { "cascaded" };
            self.eat("cascaded");
            self.expect_all(&["check", "option"])?;
            parameters.push(("check_option".into(), reach.into()));
        }
        let mut options = ViewOptions::default();
        new_options(&parameters)?.into_iter().for_each(|option| option.apply(&mut options));

        let create = CreateView {
            kind,
            name,
            or_replace,
            if_not_exists,
            column_names,
            options,
            storage_parameters,
            sql,
            query,
            with_data,
        };
        Ok(Some(Ddl::View(ViewStatement::Create(Box::new(create)))))
    }

    /// Takes what says how PostgreSQL stores a materialised view, which has no options of a view.
    /// It repeats three clauses of `storage_clauses`.
    fn view_storage(&mut self) -> Result<Vec<(String, String)>> {
        self.eat_all(&["using", "heap"]);
        let parameters = self.storage_parameters()?;
        if self.eat("tablespace") {
            self.tablespace()?;
        }
        Ok(parameters)
    }

    fn view_query(&mut self, kind: ViewKind) -> Result<(String, Query)> {
        let refusal = |what: &str| {
            PlanError::new(PlanErrorKind::FeatureNotSupported(format!(
                "{}s must not contain {what}",
                kind.name()
            )))
        };
        if !self.is_query_ahead() {
            return self.unexpected();
        }
        let statement = self.inner_statement()?;
        statement.refuse_as_of("a view")?;
        if statement.parameters > 0 {
            return Err(PlanError::new(PlanErrorKind::UndefinedParameter(statement.parameters)));
        }

        let query = match statement.kind {
            StatementKind::Query(query) => *query,
            StatementKind::Ddl(_) => return Err(refusal("SELECT INTO")),
            _ => return self.unexpected(),
        };
        if query
            .with
            .iter()
            .flat_map(|with| &with.ctes)
            .any(|cte| matches!(cte.query.body, SetExpr::Write(_)))
        {
            return Err(refusal("data-modifying statements in WITH"));
        }
        Ok((statement.text.to_string(), query))
    }

    pub(super) fn drop_view(&mut self, kind: ViewKind) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        let names = self.object_names()?;
        Ok(Ddl::View(ViewStatement::Drop { kind, names, if_exists, cascade: self.cascade() }))
    }

    pub(super) fn alter_view(&mut self, kind: ViewKind) -> Result<Ddl> {
        let first = self.pos;
        let if_exists = self.eat_if_exists();
        let name = self.object_name()?;
        let changes = match kind {
            ViewKind::Plain if self.is("set") && !self.is_at(1, "schema") => {
                self.pos += 1;
                new_options(&self.parameter_list()?)?
            }
            ViewKind::Plain if self.eat("reset") => {
                self.parameter_list()?.iter().filter_map(|(name, _)| removed_option(name)).collect()
            }
            ViewKind::Plain | ViewKind::Materialized => {
                if self.is_any(&["attach", "detach"]) {
                    return self.unexpected();
                }
                self.pos = first;
                return Ok(Ddl::View(ViewStatement::Alter { kind, as_table: Box::new(self.alter_table()?) }));
            }
        };
        Ok(Ddl::View(ViewStatement::SetOptions { name, if_exists, changes }))
    }

    pub(super) fn refresh(&mut self) -> Result<Ddl> {
        self.expect_all(&["materialized", "view"])?;
        let concurrently = self.eat("concurrently");
        let name = self.object_name()?;
        let with_data = !self.eat_all(&["with", "no", "data"]);
        if with_data {
            self.eat_all(&["with", "data"]);
        }
        Ok(Ddl::View(ViewStatement::Refresh { name, concurrently, with_data }))
    }
}

/// The options of a view that `ALTER TABLE ... SET` or `RESET` changes.
///
/// # Errors
/// `InvalidParameterValue`.
pub fn changed_options(change: &ParameterChange) -> Result<Vec<ViewOption>> {
    match change {
        ParameterChange::Set(parameters) => new_options(parameters),
        ParameterChange::Reset(names) => Ok(names.iter().filter_map(|name| removed_option(name)).collect()),
    }
}

fn new_options(parameters: &[(String, String)]) -> Result<Vec<ViewOption>> {
    let invalid = |what: String| PlanError::new(PlanErrorKind::InvalidParameterValue(what));
    let mut options = Vec::new();
    for (at, (name, written)) in parameters.iter().enumerate() {
        if parameters[..at].iter().any(|(earlier, _)| earlier == name) {
            return Err(invalid(format!("parameter \"{name}\" specified more than once")));
        }

        let value = written.trim_matches(['\'', '"']).to_ascii_lowercase();
        let flag = || match value.as_str() {
            "" | "true" | "t" | "on" | "yes" | "y" | "1" => Ok(Some(true)),
            "false" | "f" | "off" | "no" | "n" | "0" => Ok(Some(false)),
            _ => Err(invalid(format!("invalid value for boolean option \"{name}\": {value}"))),
        };
        options.push(match (name.as_str(), value.as_str()) {
            ("security_barrier", _) => ViewOption::SecurityBarrier(flag()?),
            ("security_invoker", _) => ViewOption::SecurityInvoker(flag()?),
            ("check_option", "local") => ViewOption::Check(CheckOption::Local),
            ("check_option", "cascaded") => ViewOption::Check(CheckOption::Cascaded),
            ("check_option", _) => {
                return Err(invalid(format!("invalid value for enum option \"{name}\": {value}"))
                    .with_detail("Valid values are \"local\" and \"cascaded\"."));
            }
            _ => return Err(invalid(format!("unrecognized parameter \"{name}\""))),
        });
    }
    Ok(options)
}

/// As in PostgreSQL, RESET accepts any name.
fn removed_option(name: &str) -> Option<ViewOption> {
    match name {
        "security_barrier" => Some(ViewOption::SecurityBarrier(None)),
        "security_invoker" => Some(ViewOption::SecurityInvoker(None)),
        "check_option" => Some(ViewOption::Check(CheckOption::None)),
        _ => None,
    }
}
