//! ANALYZE and VACUUM, and the switch of automatic ANALYZE.

use super::ddl::{Analyze, Ddl, ObjectName};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};

fn syntax(what: String, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(what)).at(at)
}

fn boolean(word: &str) -> Option<bool> {
    match word {
        "true" | "on" | "1" => Some(true),
        "false" | "off" | "0" => Some(false),
        _ => None,
    }
}

impl Parser<'_> {
    /// After ANALYZE.
    pub(super) fn analyze_statement(&mut self) -> Result<Ddl> {
        let mut verbose = false;
        if self.is_punct('(') {
            for (at, name, value) in self.paren_list(Self::utility_option)? {
                if name == "buffer_usage_limit" {
                    continue;
                }
                if name != "verbose" && name != "skip_locked" {
                    return Err(syntax(format!("unrecognized ANALYZE option \"{name}\""), at));
                }
                let is_on =
                    boolean(&value).ok_or_else(|| syntax(format!("{name} requires a Boolean value"), at))?;
                verbose = if name == "verbose" { is_on } else { verbose };
            }
        } else {
            verbose = self.eat("verbose");
        }
        Ok(Ddl::Analyze(Analyze {
            is_vacuum: false,
            gathers: true,
            verbose,
            tables: self.analyzed_tables()?,
        }))
    }

    /// After VACUUM. Its other options have no effect, and are not checked.
    pub(super) fn vacuum_statement(&mut self) -> Result<Ddl> {
        let (mut gathers, mut verbose, mut is_full) = (false, false, false);
        let is_listed = self.eat_punct('(');
        while match is_listed {
            true => !self.eat_punct(')'),
            false => self.is_any(&["full", "freeze", "verbose", "analyze", "analyse"]),
        } {
            let option = match self.next() {
                Tok::End => return self.unexpected(),
                Tok::Ident { name, .. } if name == "analyze" || name == "analyse" => &mut gathers,
                Tok::Ident { name, .. } if name == "verbose" => &mut verbose,
                Tok::Ident { name, .. } if name == "full" => &mut is_full,
                _ => continue,
            };
            *option = !is_listed || self.option_value().and_then(|value| boolean(&value)) != Some(false);
        }
        if is_full {
            let text = "VACUUM FULL has no effect: use PURGE DATABASE to remove deleted rows and the values of dropped columns from disk";
            self.warnings.push(text.to_owned());
        }
        Ok(Ddl::Analyze(Analyze { is_vacuum: true, gathers, verbose, tables: self.analyzed_tables()? }))
    }

    /// Whether what follows ALTER is SYSTEM with the parameter `autovacuum`.
    pub(super) fn is_autovacuum_switch(&self) -> bool {
        self.are(&["system", "set", "autovacuum"]) || self.are(&["system", "reset", "autovacuum"])
    }

    pub(super) fn autovacuum_switch(&mut self) -> Result<Ddl> {
        if self.eat_all(&["system", "reset", "autovacuum"]) {
            return Ok(Ddl::SetAutovacuum { is_on: true });
        }
        self.expect_all(&["system", "set", "autovacuum"])?;
        if !self.eat_op("=") {
            self.expect("to")?;
        }

        let Some(value) = self.option_value() else { return self.unexpected() };
        self.pos += 1;
        let is_on = match value.as_str() {
            "default" | "yes" => Some(true),
            "no" => Some(false),
            other => boolean(other),
        };
        let what = || "parameter \"autovacuum\" requires a Boolean value".to_owned();
        Ok(Ddl::SetAutovacuum { is_on: is_on.ok_or_else(|| PlanErrorKind::InvalidParameterValue(what()))? })
    }

    /// The position, the name and the value of an option. One without a value is on.
    fn utility_option(&mut self) -> Result<(usize, String, String)> {
        let (at, name, value) = (self.at(), self.label()?, self.option_value());
        self.pos += usize::from(value.is_some());
        Ok((at, name, value.unwrap_or_else(|| "on".to_owned())))
    }

    /// The next token if it can be a value. It is not taken.
    fn option_value(&self) -> Option<String> {
        match self.peek() {
            Tok::Ident { name: text, .. } | Tok::String(text) | Tok::Number(text) => {
                Some(text.to_ascii_lowercase())
            }
            _ => None,
        }
    }

    fn analyzed_tables(&mut self) -> Result<Vec<(ObjectName, Vec<String>)>> {
        if matches!(self.peek(), Tok::End | Tok::Punct(';')) {
            return Ok(vec![]);
        }
        self.comma_list(|p| {
            let name = p.table_name()?;
            Ok((name, if p.is_punct('(') { p.paren_names()? } else { vec![] }))
        })
    }
}
