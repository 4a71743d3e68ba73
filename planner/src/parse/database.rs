//! CREATE and DROP DATABASE, and the options of a clone.
//!
//! The backup service copies a template that has contents, so such a statement becomes a command of the session.

use super::ast::StatementKind;
use super::collation::LocaleOptions;
use super::ddl::backup::{BackupStatement, CloneDatabase, Lifetime, Retention};
use super::ddl::{CreateDatabase, DatabaseOptions, Ddl, RegionOptions, Session};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::names::EMPTY_TEMPLATES;
use datum::{Datum, EvalContext, TypeId, text_format};
use std::time::Duration;

const LIFETIME_MAX: Duration = Duration::from_secs(3_660 * 86_400);

/// Returns the statement for a parsed CREATE DATABASE, which begins at `at`.
pub(super) fn statement_of(mut create: Box<CreateDatabase>, at: usize) -> Result<StatementKind> {
    create.template.take_if(|name| name == "default");
    let Some(source) = create.template.take_if(|name| !EMPTY_TEMPLATES.contains(&name.as_str())) else {
        if create.as_of.is_some() || create.retention != Retention::default() {
            let clause = if create.as_of.is_some() { "AS OF SYSTEM TIME" } else { "WITH (expires, backup)" };
            return Err(syntax_error(format!("{clause} needs a TEMPLATE that names a database"), at));
        }
        return Ok(StatementKind::Ddl(Box::new(Ddl::CreateDatabase(create))));
    };

    let CreateDatabase { regions, locale, .. } = *create;
    let has_layout = regions.primary.is_some()
        || !regions.regions.is_empty()
        || regions.survival.is_some()
        || regions.restricted.is_some();
    if has_layout || create.isolation.is_some() {
        return Err(PlanError::not_supported("TEMPLATE together with regions or ISOLATION")
            .with_hint("A clone has those of its template. Change them afterwards with ALTER DATABASE.")
            .at(at));
    }

    let clone = CloneDatabase {
        name: create.name,
        if_not_exists: create.if_not_exists,
        source,
        owner: create.owner,
        encoding: create.encoding,
        lc_collate: locale.lc_collate.or_else(|| locale.locale.clone()),
        lc_ctype: locale.lc_ctype.or(locale.locale),
        icu_locale: locale.icu_locale,
        options: create.options,
        postgres_version: create.postgres_version,
        with_data: create.with_data,
        retention: create.retention,
    };
    let statement = Box::new(BackupStatement::Clone(Box::new(clone)));
    Ok(StatementKind::Session(Box::new(Session::Backup { statement, as_of: create.as_of })))
}

fn syntax_error(text: String, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(text)).at(at)
}

/// Reads the value of the option `expires`.
fn lifetime(text: &str) -> Option<Lifetime> {
    if text.eq_ignore_ascii_case("never") {
        return Some(Lifetime::Unlimited);
    }

    // An interval without a unit means seconds, and the clone would be dropped almost at once.
    if text.trim().parse::<f64>().is_ok() {
        return None;
    }
    let parsed = text_format::input(TypeId::INTERVAL.plain(), text, &EvalContext::default());
    let Ok(Datum::Interval(interval)) = parsed else { return None };
    let duration = Duration::from_micros(interval.comparison_value().try_into().ok()?);
    (!duration.is_zero() && duration <= LIFETIME_MAX).then_some(Lifetime::Limited(duration))
}

impl Parser<'_> {
    /// Reads the value after the word POSTGRES_VERSION.
    pub(super) fn postgres_version(&mut self) -> Result<datum::PostgresVersion> {
        self.eat_op("=");
        let at = self.at();
        let (Tok::String(text) | Tok::Number(text)) = self.peek().clone() else { return self.unexpected() };
        self.pos += 1;
        text.parse().map_err(|why| PlanError::new(PlanErrorKind::InvalidParameterValue(why)).at(at))
    }

    /// Reads what follows CREATE DATABASE.
    pub(super) fn create_database(&mut self) -> Result<Ddl> {
        let mut create = Box::new(CreateDatabase {
            if_not_exists: self.eat_if_not_exists(),
            name: self.name()?,
            owner: None,
            encoding: None,
            template: None,
            locale: LocaleOptions::default(),
            regions: RegionOptions::default(),
            options: DatabaseOptions::default(),
            isolation: None,
            postgres_version: None,
            as_of: None,
            with_data: true,
            retention: Retention::default(),
        });

        if *self.peek_at(1) != Tok::Punct('(') {
            self.eat("with");
        }
        while self.word().is_some() {
            self.database_option(&mut create)?;
        }
        Ok(Ddl::CreateDatabase(create))
    }

    fn database_option(&mut self, create: &mut CreateDatabase) -> Result<()> {
        if self.region_option(&mut create.regions)? || self.alterable_option(&mut create.options)? {
            return Ok(());
        }

        if self.eat_all(&["with", "no", "data"]) {
            create.with_data = false;
        } else if *self.peek_at(1) == Tok::Punct('(') && self.eat("with") {
            create.retention = self.retention()?;
        } else if let Some(time) = self.as_of()? {
            create.as_of = Some(time);
        } else if self.eat("postgres_version") {
            create.postgres_version = Some(self.postgres_version()?);
        } else {
            self.database_option_with_value(create)?;
        }
        Ok(())
    }

    /// Reads the list of options after the name in ALTER DATABASE, if one follows.
    pub(super) fn altered_database_options(&mut self) -> Result<Option<DatabaseOptions>> {
        let (start, mut options) = (self.pos, DatabaseOptions::default());
        self.eat("with");
        while self.alterable_option(&mut options)? {}

        if options == DatabaseOptions::default() {
            self.pos = start;
            return Ok(None);
        }
        Ok(Some(options))
    }

    /// Reads one of the `DatabaseOptions`, and says whether one followed.
    fn alterable_option(&mut self, options: &mut DatabaseOptions) -> Result<bool> {
        let at = self.at();
        let is_repeated = if self.eat("allow_connections") {
            options
                .allows_connections
                .replace(self.database_flag("allow_connections")?.unwrap_or(true))
                .is_some()
        } else if self.eat("connection") {
            options.connection_limit.replace(self.connection_limit()?).is_some()
        } else if self.eat("is_template") {
            options.is_template.replace(self.database_flag("is_template")?.unwrap_or(false)).is_some()
        } else {
            return Ok(false);
        };
        if is_repeated {
            Err(syntax_error("conflicting or redundant options".to_owned(), at))
        } else {
            Ok(true)
        }
    }

    /// Reads `name [=] value`.
    fn database_option_with_value(&mut self, create: &mut CreateDatabase) -> Result<()> {
        self.refuse_bare_retention("with")?;
        let (at, option) = (self.at(), self.label()?);
        self.eat_op("=");
        let value = self.parameter_value()?;
        if create.locale.take_of_database(&option, &value, at)? {
            return Ok(());
        }

        match option.as_str() {
            "owner" => create.owner = Some(value),
            "encoding" => create.encoding = Some(value),
            "isolation" => create.isolation = Some(value),
            "template" => create.template = Some(value),
            "tablespace" if value != "default" => super::tablespace::check(&value)?,
            "tablespace" | "strategy" => {}
            _ => return Err(syntax_error(format!("option \"{option}\" not recognized"), at)),
        }
        Ok(())
    }

    /// Explains that the options of a clone need parentheses after `keyword`, if they follow without them.
    pub(super) fn refuse_bare_retention(&self, keyword: &str) -> Result<()> {
        let offset = usize::from(self.is(keyword));
        if !(self.is_at(offset, "expires") || self.is_at(offset, "backup"))
            || *self.peek_at(offset + 1) == Tok::Punct('.')
        {
            return Ok(());
        }
        Err(syntax_error("the options of a clone need parentheses".to_owned(), self.at())
            .with_hint(format!("Write {} (expires = '3 days').", keyword.to_uppercase())))
    }

    /// Reads `(expires = ..., backup = ...)`.
    pub(super) fn retention(&mut self) -> Result<Retention> {
        let at = self.at();
        let invalid = |text: String| PlanError::new(PlanErrorKind::InvalidParameterValue(text)).at(at);

        let mut retention = Retention::default();
        for (name, value) in self.parameter_list()? {
            match name.as_str() {
                "expires" => {
                    let error = || {
                        invalid(format!("invalid value for option expires: \"{value}\"")).with_hint(
                            "Give a positive interval of at most 10 years, such as '3 days', or 'never'.",
                        )
                    };
                    retention.lifetime = Some(lifetime(&value).ok_or_else(error)?);
                }
                "backup" => {
                    let parsed = if value.is_empty() { Ok(true) } else { text_format::parse_bool(&value) };
                    let error = |_| invalid("option backup requires a Boolean value".to_owned());
                    retention.is_backed_up = Some(parsed.map_err(error)?);
                }
                _ => {
                    return Err(invalid(format!("option \"{name}\" not recognized"))
                        .with_hint("The options of a clone are expires and backup."));
                }
            }
        }
        Ok(retention)
    }

    /// Reads what follows DROP DATABASE.
    pub(super) fn drop_database(&mut self) -> Result<Ddl> {
        let (if_exists, name) = (self.eat_if_exists(), self.name()?);
        let (mut force, mut if_expired) = (false, false);
        if self.eat("with") || self.is_punct('(') {
            for (at, option) in self.paren_list(|p| Ok((p.at(), p.label()?)))? {
                match option.as_str() {
                    "force" => force = true,
                    "expired" => if_expired = true,
                    _ => {
                        let text = format!("unrecognized DROP DATABASE option \"{option}\"");
                        return Err(syntax_error(text, at).with_hint("The options are FORCE and EXPIRED."));
                    }
                }
            }
        }

        // CockroachDB's CASCADE says what happens anyway. Its RESTRICT, which keeps a database with tables, is a syntax error.
        self.eat("cascade");
        Ok(Ddl::DropDatabase { name, if_exists, force, if_expired })
    }

    /// Reads the Boolean value of an option; `None` for DEFAULT.
    fn database_flag(&mut self, option: &str) -> Result<Option<bool>> {
        self.eat_op("=");
        let at = self.at();
        let value = match self.next() {
            Tok::Ident { name: text, .. } | Tok::String(text) | Tok::Number(text) => {
                text.to_ascii_lowercase()
            }
            _ => return Err(self.unexpected_at(self.pos - 1)),
        };
        match value.as_str() {
            "true" | "on" | "1" => Ok(Some(true)),
            "false" | "off" | "0" => Ok(Some(false)),
            "default" => Ok(None),
            _ => Err(syntax_error(format!("{option} requires a Boolean value"), at)),
        }
    }
}
