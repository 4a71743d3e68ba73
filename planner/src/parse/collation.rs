//! COLLATE clauses, and CREATE, ALTER and DROP COLLATION.

use super::ddl::{Ddl, ObjectName};
use super::lexer::{Tok, tokenize};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

/// The COLLATE clause of a column or of an index's key.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Collate {
    pub name: Option<ObjectName>,
    /// What the binder has found for the name; 0: nothing, or the collation of the column's type.
    pub id: u32,
}

impl Collate {
    /// The name whose parts an expression holds.
    pub fn name_of(parts: &[String], at: usize) -> ObjectName {
        let mut parts = parts.iter().rev().cloned();
        ObjectName {
            name: parts.next().unwrap_or_default(),
            schema: parts.next(),
            database: parts.next(),
            at,
            only: false,
        }
    }
}

#[derive(Clone, Debug)]
pub enum CollationStatement {
    /// ALTER DATABASE ... REFRESH COLLATION VERSION.
    RefreshDatabase(String),
    Create {
        name: ObjectName,
        if_not_exists: bool,
        source: CollationSource,
    },
    Alter {
        name: ObjectName,
        action: AlterCollation,
    },
    Drop {
        names: Vec<ObjectName>,
        if_exists: bool,
        cascade: bool,
    },
}

#[derive(Clone, Debug)]
pub enum CollationSource {
    From(ObjectName),
    Options(LocaleOptions),
}

/// What CREATE COLLATION and CREATE DATABASE say of a locale.
#[derive(Clone, Debug, Default)]
pub struct LocaleOptions {
    pub provider: Option<String>,
    pub locale: Option<String>,
    pub lc_collate: Option<String>,
    pub lc_ctype: Option<String>,
    pub icu_locale: Option<String>,
    pub deterministic: Option<String>,
    pub version: Option<String>,
}

#[derive(Clone, Debug)]
pub enum AlterCollation {
    Rename(String),
    Owner(String),
    SetSchema(String),
    RefreshVersion,
    /// COMMENT ON COLLATION.
    Comment(Option<String>),
}

fn syntax_error(text: String, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(text)).at(at)
}

fn set_once(option: &mut Option<String>, value: String, at: usize) -> Result<()> {
    option
        .replace(value)
        .map_or(Ok(()), |_| Err(syntax_error("conflicting or redundant options".to_owned(), at)))
}

impl LocaleOptions {
    /// Takes an option of CREATE DATABASE, and says whether it is one of these.
    pub(super) fn take_of_database(&mut self, option: &str, value: &str, at: usize) -> Result<bool> {
        let slot = match option {
            "locale_provider" => &mut self.provider,
            "locale" => &mut self.locale,
            "lc_collate" => &mut self.lc_collate,
            "lc_ctype" => &mut self.lc_ctype,
            "icu_locale" => &mut self.icu_locale,
            "collation_version" => &mut self.version,
            _ => return Ok(false),
        };
        if value != "default" {
            set_once(slot, value.to_owned(), at)?;
        }
        Ok(true)
    }
}

impl Parser<'_> {
    /// What follows COLLATE.
    pub(super) fn collation(&mut self) -> Result<Collate> {
        let (at, mut parts) = (self.at(), vec![self.label()?]);
        while self.eat_punct('.') {
            parts.push(self.label()?);
        }
        Ok(Collate { name: Some(Collate::name_of(&parts, at)), id: 0 })
    }

    pub(super) fn create_collation(&mut self) -> Result<Ddl> {
        let if_not_exists = self.eat_if_not_exists();
        let name = self.object_name()?;
        let source = if self.eat("from") {
            CollationSource::From(self.object_name()?)
        } else {
            self.collation_options()?
        };
        Ok(Ddl::Collation(CollationStatement::Create { name, if_not_exists, source }))
    }

    fn collation_options(&mut self) -> Result<CollationSource> {
        let (start, mut options, mut from) = (self.at(), LocaleOptions::default(), None);
        let given = self.paren_list(|p| {
            let (at, option) = (p.at(), p.label()?);
            let slot = match option.as_str() {
                "from" if p.eat_op("=") => {
                    from = Some(p.object_name()?);
                    return Ok(());
                }
                "provider" => &mut options.provider,
                "locale" => &mut options.locale,
                "lc_collate" => &mut options.lc_collate,
                "lc_ctype" => &mut options.lc_ctype,
                "deterministic" => &mut options.deterministic,
                "version" => &mut options.version,
                _ => {
                    return Err(syntax_error(format!("collation attribute \"{option}\" not recognized"), at));
                }
            };
            let value = match p.eat_op("=").then(|| p.next()) {
                Some(Tok::Ident { name: value, .. } | Tok::String(value) | Tok::Number(value)) => value,
                None if option == "deterministic" => "true".to_owned(),
                None => return Err(syntax_error(format!("{option} requires a parameter"), at)),
                Some(_) => return Err(p.unexpected_at(p.pos - 1)),
            };
            set_once(slot, value, at)
        })?;

        let conflict = |detail: &str| {
            Err(syntax_error("conflicting or redundant options".to_owned(), start).with_detail(detail))
        };
        match from {
            _ if options.locale.is_some() && (options.lc_collate.is_some() || options.lc_ctype.is_some()) => {
                conflict("LOCALE cannot be specified together with LC_COLLATE or LC_CTYPE.")
            }
            Some(_) if given.len() > 1 => {
                conflict("FROM cannot be specified together with any other options.")
            }
            Some(from) => Ok(CollationSource::From(from)),
            None => Ok(CollationSource::Options(options)),
        }
    }

    pub(super) fn alter_collation(&mut self) -> Result<Ddl> {
        let name = self.object_name()?;
        let action = if self.eat_all(&["rename", "to"]) {
            AlterCollation::Rename(self.name()?)
        } else if self.eat_all(&["owner", "to"]) {
            AlterCollation::Owner(self.role()?)
        } else if self.eat_all(&["set", "schema"]) {
            AlterCollation::SetSchema(self.name()?)
        } else {
            self.expect_all(&["refresh", "version"])?;
            AlterCollation::RefreshVersion
        };
        Ok(Ddl::Collation(CollationStatement::Alter { name, action }))
    }

    /// What follows COMMENT ON COLLATION.
    pub(super) fn comment_on_collation(&mut self) -> Result<Ddl> {
        let name = self.object_name()?;
        self.expect("is")?;
        let text = if self.eat("null") { None } else { Some(self.string()?).filter(|text| !text.is_empty()) };
        Ok(Ddl::Collation(CollationStatement::Alter { name, action: AlterCollation::Comment(text) }))
    }

    pub(super) fn drop_collation(&mut self) -> Result<Ddl> {
        let (if_exists, names) = (self.eat_if_exists(), self.object_names()?);
        Ok(Ddl::Collation(CollationStatement::Drop { names, if_exists, cascade: self.cascade() }))
    }
}

/// The text of an expression with `rename` applied to the name behind each COLLATE.
///
/// # Errors
/// The text does not consist of tokens; those of `rename`.
pub fn rename_collations(sql: &str, rename: impl Fn(&ObjectName) -> Result<String>) -> Result<String> {
    let tokens = tokenize(sql)?;
    let word = |at: usize| match tokens.get(at).map(|token| &token.tok) {
        Some(Tok::Ident { name, .. }) => Some(name.clone()),
        _ => None,
    };
    let is_dot = |at: usize| tokens.get(at).is_some_and(|token| token.tok == Tok::Punct('.'));

    let (mut out, mut copied) = (String::with_capacity(sql.len()), 0);
    for first in 1..tokens.len() {
        let is_clause =
            matches!(&tokens[first - 1].tok, Tok::Ident { name, quoted: false } if name == "collate");
        let is_column = first > 1 && is_dot(first - 2);
        let Some(name) = word(first).filter(|_| is_clause && !is_column && tokens[first].start >= copied)
        else {
            continue;
        };

        let (mut parts, mut last) = (vec![name], first);
        while let Some(part) = word(last + 2).filter(|_| is_dot(last + 1)) {
            parts.push(part);
            last += 2;
        }
        out.push_str(&sql[copied..tokens[first].start]);
        out.push_str(&rename(&Collate::name_of(&parts, 0))?);
        copied = tokens[last].end;
    }
    Ok(out + &sql[copied..])
}
