//! INSERT, UPDATE, DELETE and COPY.

use super::ast::*;
use super::cursor::CurrentOf;
use super::ddl::{CopySource, CopyStatement, ObjectName};
use super::lexer::Tok;
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use crate::plan::{CopyFormat, CopyOptions, CopyVerbosity};
use datum::DatumError;
use datum::encoding::Encoding;

impl Parser<'_> {
    pub fn insert(&mut self, with: Option<With>, at: usize) -> Result<Insert> {
        self.expect_all(&["insert", "into"])?;
        let table = self.object_name()?;
        let alias = if self.eat("as") { Some(self.name()?) } else { None };
        let mut insert = Insert { with, alias, ..Insert::new(table, at) };
        if self.is_punct('(') && !self.begins_query(self.open_parentheses()) {
            self.insert_targets(&mut insert)?;
        }
        insert.overriding = self.overriding()?;
        if !self.eat_all(&["default", "values"]) {
            insert.source = Some(self.query()?);
        }
        let at = self.at();
        if self.eat_all(&["on", "conflict"]) {
            let mut target = ConflictTarget::None;
            if self.is_punct('(') {
                let keys =
                    self.paren_list(|p| Ok((p.expr()?, p.operator_class(catalog::index::Method::Btree)?)))?;
                target = ConflictTarget::Keys(keys, self.index_predicate()?.map(|written| written.expr));
            } else if self.eat_all(&["on", "constraint"]) {
                target = ConflictTarget::Constraint(self.name()?);
            }
            self.expect("do")?;
            let update = if self.eat("nothing") {
                None
            } else {
                self.expect_all(&["update", "set"])?;
                let assignments = self.assignments()?;
                let filter = if self.eat("where") { Some(self.expr()?) } else { None };
                Some((assignments, filter))
            };
            insert.on_conflict = Some(ConflictClause { target, update, at });
        }
        (insert.returning, insert.row_names) = self.returning()?;
        Ok(insert)
    }
    pub(super) fn insert_targets(&mut self, insert: &mut Insert) -> Result<()> {
        for (column, part) in self.paren_list(Self::target)? {
            insert.parts.extend(part.map(|part| (insert.columns.len(), part)));
            insert.columns.push(column);
        }
        Ok(())
    }

    /// A column that a statement writes, and the part of it that subscripts and fields name.
    fn target(&mut self) -> Result<((String, usize), Option<Expr>)> {
        let (at, name) = (self.at(), self.name()?);
        let part = match matches!(self.peek(), Tok::Punct('[' | '.')) {
            true => Some(self.subscripts(Expr::new(at, ExprKind::Column(vec![name.clone()])))?),
            false => None,
        };
        Ok(((name, at), part))
    }

    pub(super) fn overriding(&mut self) -> Result<Option<bool>> {
        if !self.eat("overriding") {
            return Ok(None);
        }
        let is_system = self.eat("system");
        if !is_system {
            self.expect("user")?;
        }
        self.expect("value")?;
        Ok(Some(is_system))
    }

    pub(super) fn assignments(&mut self) -> Result<Vec<Assignment>> {
        self.comma_list(|p| {
            let is_list = p.is_punct('(');
            let targets = if is_list { p.paren_list(Self::target)? } else { vec![p.target()?] };
            let (columns, parts) = targets.into_iter().unzip();
            if !p.eat_op("=") {
                return p.unexpected();
            }
            Ok(Assignment { columns, is_list, parts, value: p.expr()? })
        })
    }
    /// All the subscripts and fields that follow `target`.
    fn subscripts(&mut self, target: Expr) -> Result<Expr> {
        let part = match self.eat_punct('.') {
            true => Expr::new(target.at, ExprKind::Field { expr: Box::new(target), name: self.label()? }),
            false => self.subscript(target)?,
        };
        if matches!(self.peek(), Tok::Punct('[' | '.')) {
            self.nested(|p| p.subscripts(part))
        } else {
            Ok(part)
        }
    }
    /// The alias of a target table; SET is not reserved but never one.
    pub(super) fn target_alias(&mut self) -> Result<Option<String>> {
        if self.eat("as") || (self.is_name() && !self.is("set")) {
            return self.name().map(Some);
        }
        Ok(None)
    }
    pub fn update(&mut self, with: Option<With>, at: usize) -> Result<Update> {
        self.expect("update")?;
        let table = self.table_name()?;
        let alias = self.target_alias()?;
        self.expect("set")?;
        let assignments = self.assignments()?;
        let from = if self.eat("from") { self.table_list()? } else { vec![] };
        let (filter, current_of) = self.dml_filter()?;
        let (returning, row_names) = self.returning()?;
        Ok(Update { with, table, alias, assignments, from, filter, current_of, returning, row_names, at })
    }
    pub fn delete(&mut self, with: Option<With>, at: usize) -> Result<Delete> {
        self.expect_all(&["delete", "from"])?;
        let table = self.table_name()?;
        let alias = self.target_alias()?;
        let using = if self.eat("using") { self.table_list()? } else { vec![] };
        let (filter, current_of) = self.dml_filter()?;
        let (returning, row_names) = self.returning()?;
        Ok(Delete { with, table, alias, using, filter, current_of, returning, row_names, at })
    }
    fn dml_filter(&mut self) -> Result<(Option<Expr>, Option<CurrentOf>)> {
        let current_of = self.current_of()?;
        let filter = if current_of.is_none() && self.eat("where") { Some(self.expr()?) } else { None };
        Ok((filter, current_of))
    }

    pub fn copy(&mut self) -> Result<CopyStatement> {
        let at = self.at();
        self.expect("copy")?;
        let mut binary = self.eat("binary");
        let source = if self.eat_punct('(') {
            let query = Box::new(self.copied_query()?);
            self.expect_punct(')')?;
            CopySource::Query(query)
        } else {
            let name = self.object_name()?;
            let columns = if self.is_punct('(') {
                self.paren_list(|p| {
                    let at = p.at();
                    Ok((p.name()?, at))
                })?
            } else {
                vec![]
            };
            CopySource::Table { name, columns }
        };
        let from = self.eat("from");
        if !from {
            self.expect("to")?;
        }
        if from && matches!(source, CopySource::Query(_)) {
            return self.unexpected();
        }
        if self.is("program") {
            return Err(PlanError::not_supported("COPY with a program").at(self.at()));
        }
        if matches!(self.peek(), Tok::String(_)) {
            return Err(PlanError::not_supported("COPY with a file of the server").at(self.at()).with_hint(
                "Use COPY FROM STDIN or COPY TO STDOUT; psql's \\copy does so for a file of the client.",
            ));
        }
        self.expect(if from { "stdin" } else { "stdout" })?;
        let mut out = CopyStatement {
            source,
            from,
            options: CopyOptions::default(),
            force_quote: Some(vec![]),
            force_not_null: Some(vec![]),
            force_null: Some(vec![]),
            filter: None,
            at,
        };
        let mut given = Given::default();
        if self.eat_all(&["using", "delimiters"]) || self.eat("delimiters") {
            given.delimiter = Some(self.string()?);
        }
        self.eat("with");
        if self.eat_punct('(') {
            loop {
                self.copy_option(&mut out, &mut given)?;
                if !self.eat_punct(',') {
                    break;
                }
            }
            self.expect_punct(')')?;
        } else {
            loop {
                if self.eat("binary") {
                    binary = true;
                } else if self.eat("freeze") {
                    out.options.freeze = true;
                } else if self.eat("delimiter") {
                    self.eat("as");
                    given.delimiter = Some(self.string()?);
                } else if self.eat("null") {
                    self.eat("as");
                    given.null = Some(self.string()?);
                } else if self.eat("csv") {
                    out.options.format = CopyFormat::Csv;
                } else if self.eat("header") {
                    out.options.header = true;
                } else if self.eat("quote") {
                    self.eat("as");
                    given.quote = Some(self.string()?);
                } else if self.eat("escape") {
                    self.eat("as");
                    given.escape = Some(self.string()?);
                } else if self.eat_all(&["force", "quote"]) {
                    out.force_quote = if self.eat_op("*") { None } else { Some(self.name_list()?) };
                } else if self.eat_all(&["force", "not", "null"]) {
                    out.force_not_null = if self.eat_op("*") { None } else { Some(self.name_list()?) };
                } else if self.eat_all(&["force", "null"]) {
                    out.force_null = if self.eat_op("*") { None } else { Some(self.name_list()?) };
                } else if self.eat("encoding") {
                    out.options.encoding = Some(self.copy_encoding()?);
                } else {
                    break;
                }
            }
        }
        if binary {
            out.options.format = CopyFormat::Binary;
        }
        given.apply(&mut out.options).map_err(|e| e.at(at))?;
        check_default_marker(&out)?;
        check_on_error(&out.options)?;
        if out.options.header_match && !out.from {
            let what = "cannot use \"match\" with HEADER in COPY TO".to_owned();
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(what)));
        }
        if !out.from && self.is("where") {
            let what = "WHERE clause not allowed with COPY TO".to_owned();
            return Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(self.at()));
        }
        if self.eat("where") {
            out.filter = Some(self.expr()?);
        }
        Ok(out)
    }

    /// The query of `COPY (...) TO`, which is the statement's own. A write becomes `WITH written AS (write) SELECT * FROM written`.
    fn copied_query(&mut self) -> Result<Query> {
        let at = self.at();
        let with = self.with_clause()?;
        if !self.is_any(&["insert", "update", "delete", "merge"]) {
            return self.query_after_with(with, at);
        }

        let query = self.query_or_write()?;
        let returning = match &query.body {
            SetExpr::Write(Write::Insert(insert)) => &insert.returning[..],
            SetExpr::Write(Write::Update(update)) => &update.returning[..],
            SetExpr::Write(Write::Delete(delete)) => &delete.returning[..],
            SetExpr::Write(Write::Merge(merge)) => &merge.returning[..],
            _ => &[],
        };
        if returning.is_empty() {
            return Err(
                PlanErrorKind::FeatureNotSupported("COPY query must have a RETURNING clause".into()).into()
            );
        }

        // No identifier is empty, so this name hides no table.
        let name = ObjectName { database: None, schema: None, name: String::new(), at, only: false };
        let mut with = with.unwrap_or(With { recursive: false, ctes: Vec::new(), at });
        let written = CommonTable {
            name: String::new(),
            columns: Vec::new(),
            materialized: None,
            query,
            search: None,
            cycle: None,
            at,
        };
        with.ctes.push(written);

        let items = vec![SelectItem { expr: Expr::new(at, ExprKind::Star(Vec::new())), alias: None }];
        let select =
            Select { items, from: vec![TableExpr::Table { name, alias: None, at }], ..Select::empty(at) };
        Ok(Query { with: Some(with), ..Query::of(SetExpr::Select(Box::new(select)), at) })
    }

    fn copy_encoding(&mut self) -> Result<Encoding> {
        let at = self.at();
        let name = if self.is_name() { self.name()? } else { self.string()? };
        let invalid = || {
            DatumError::InvalidParameterValue(
                "argument to option \"encoding\" must be a valid encoding name".to_owned(),
            )
        };
        Encoding::named(&name)
            .ok_or_else(invalid)
            .and_then(Encoding::supported)
            .map_err(|error| PlanError::from(error).at(at))
    }
    fn copy_flag(&mut self) -> Result<bool> {
        if matches!(self.peek(), Tok::Punct(',' | ')')) {
            return Ok(true);
        }
        let at = self.at();
        let word = match self.next() {
            Tok::Ident { name, .. } => name,
            Tok::String(s) => s.to_ascii_lowercase(),
            Tok::Number(n) => n,
            _ => return Err(self.unexpected_at(self.pos - 1)),
        };
        match word.as_str() {
            "true" | "on" | "1" => Ok(true),
            "false" | "off" | "0" => Ok(false),
            _ => Err(PlanError::new(PlanErrorKind::SyntaxError("a Boolean value is expected".into())).at(at)),
        }
    }

    /// `None`: `*`.
    fn copy_columns(&mut self) -> Result<Option<Vec<String>>> {
        if self.eat_op("*") { Ok(None) } else { self.paren_names().map(Some) }
    }

    /// Takes the value of the option at `at`, as a word or a string.
    fn copy_choice<T: Copy>(&mut self, option: &str, choices: &[(&str, T)], at: usize) -> Result<T> {
        let (Tok::Ident { name: word, .. } | Tok::String(word) | Tok::Number(word)) = self.peek().clone()
        else {
            return self.unexpected();
        };
        self.pos += 1;

        let found =
            choices.iter().find(|(name, _)| name.eq_ignore_ascii_case(&word)).map(|(_, value)| *value);
        found.ok_or_else(|| invalid_option(&format!("COPY {option} \"{word}\" not recognized")).at(at))
    }

    fn reject_limit(&mut self) -> Result<u64> {
        let sign = if self.eat_op("-") { "-" } else { "" };
        let (Tok::String(digits) | Tok::Number(digits)) = self.peek().clone() else {
            return self.unexpected();
        };
        self.pos += 1;

        let text = format!("{sign}{digits}");
        let limit: i64 = text.trim().parse().map_err(|_| {
            PlanError::from(DatumError::InvalidTextRepresentation {
                type_name: "bigint".into(),
                value: text.clone(),
            })
        })?;
        if limit <= 0 {
            return Err(invalid_option(&format!("REJECT_LIMIT ({limit}) must be greater than zero")));
        }
        Ok(limit.unsigned_abs())
    }

    fn copy_option(&mut self, out: &mut CopyStatement, given: &mut Given) -> Result<()> {
        let at = self.at();
        let name = self.label()?;
        if given.names.contains(&name) {
            return Err(PlanError::new(PlanErrorKind::SyntaxError(
                "conflicting or redundant options".into(),
            ))
            .at(at));
        }
        given.names.push(name.clone());
        match name.as_str() {
            "format" => {
                let at = self.at();
                let format = match self.next() {
                    Tok::Ident { name, .. } => name,
                    Tok::String(s) => s,
                    _ => return Err(self.unexpected_at(self.pos - 1)),
                };
                out.options.format = match format.as_str() {
                    "text" => CopyFormat::Text,
                    "csv" => CopyFormat::Csv,
                    "binary" => CopyFormat::Binary,
                    other => {
                        return Err(PlanError::new(PlanErrorKind::InvalidParameterValue(format!(
                            "COPY format \"{other}\" not recognized"
                        )))
                        .at(at));
                    }
                };
            }
            "freeze" => out.options.freeze = self.copy_flag()?,
            "delimiter" => given.delimiter = Some(self.string()?),
            "null" => given.null = Some(self.string()?),
            "header" => {
                if self.eat("match") {
                    out.options.header = true;
                    out.options.header_match = true;
                } else {
                    out.options.header = self.copy_flag()?;
                }
            }
            "quote" => given.quote = Some(self.string()?),
            "escape" => given.escape = Some(self.string()?),
            "force_quote" => out.force_quote = self.copy_columns()?,
            "force_not_null" => out.force_not_null = self.copy_columns()?,
            "force_null" => out.force_null = self.copy_columns()?,
            "default" => out.options.default_marker = Some(self.string()?),
            "on_error" if !out.from => {
                return Err(invalid_option("COPY ON_ERROR cannot be used with COPY TO").at(at));
            }
            "on_error" => {
                let choices = [("stop", false), ("ignore", true)];
                out.options.skips_bad_rows = self.copy_choice("ON_ERROR", &choices, at)?;
            }
            "log_verbosity" => {
                let choices = [
                    ("silent", CopyVerbosity::Silent),
                    ("default", CopyVerbosity::Default),
                    ("verbose", CopyVerbosity::Verbose),
                ];
                out.options.verbosity = self.copy_choice("LOG_VERBOSITY", &choices, at)?;
            }
            "reject_limit" => out.options.reject_limit = Some(self.reject_limit()?),
            "encoding" => out.options.encoding = Some(self.copy_encoding()?),
            other => {
                return Err(PlanError::new(PlanErrorKind::SyntaxError(format!(
                    "option \"{other}\" not recognized"
                )))
                .at(at));
            }
        }
        Ok(())
    }
}

fn invalid_option(what: &str) -> PlanError {
    PlanError::new(PlanErrorKind::InvalidParameterValue(what.into()))
}

fn check_default_marker(statement: &CopyStatement) -> Result<()> {
    let options = &statement.options;
    let Some(marker) = &options.default_marker else { return Ok(()) };
    if options.format == CopyFormat::Binary {
        return Err(PlanErrorKind::SyntaxError("cannot specify DEFAULT in BINARY mode".into()).into());
    }
    if marker.contains(['\n', '\r']) {
        return Err(invalid_option("COPY default representation cannot use newline or carriage return"));
    }

    let what = if !statement.from {
        "COPY DEFAULT cannot be used with COPY TO"
    } else if marker.as_bytes().contains(&options.delimiter) {
        "COPY delimiter character must not appear in the DEFAULT specification"
    } else if options.format == CopyFormat::Csv && marker.as_bytes().contains(&options.quote) {
        "CSV quote character must not appear in the DEFAULT specification"
    } else if *marker == options.null {
        "NULL specification and DEFAULT specification cannot be the same"
    } else {
        return Ok(());
    };
    Err(PlanErrorKind::FeatureNotSupported(what.into()).into())
}

fn check_on_error(options: &CopyOptions) -> Result<()> {
    if options.skips_bad_rows && options.format == CopyFormat::Binary {
        return Err(PlanErrorKind::SyntaxError("only ON_ERROR STOP is allowed in BINARY mode".into()).into());
    }
    if options.reject_limit.is_some() && !options.skips_bad_rows {
        return Err(invalid_option("COPY REJECT_LIMIT requires ON_ERROR to be set to IGNORE"));
    }
    Ok(())
}

/// Options that were given: their defaults depend on the format.
#[derive(Default)]
struct Given {
    names: Vec<String>,
    delimiter: Option<String>,
    null: Option<String>,
    quote: Option<String>,
    escape: Option<String>,
}

impl Given {
    fn apply(self, o: &mut CopyOptions) -> Result<()> {
        let csv = o.format == CopyFormat::Csv;
        if o.format == CopyFormat::Binary && (self.delimiter.is_some() || self.null.is_some() || o.header) {
            return Err(PlanError::new(PlanErrorKind::SyntaxError(
                "cannot specify DELIMITER, NULL or HEADER in BINARY mode".into(),
            )));
        }
        let one = |s: &str, what: &str| match s.as_bytes() {
            [b] if *b != b'\n' && *b != b'\r' => Ok(*b),
            _ => Err(invalid_option(&format!("COPY {what} must be a single one-byte character"))),
        };
        o.delimiter = match &self.delimiter {
            Some(d) => one(d, "delimiter")?,
            None if csv => b',',
            None => b'\t',
        };
        o.null = match self.null {
            Some(n) if n.contains(['\n', '\r']) => {
                return Err(invalid_option("COPY null representation cannot use newline or carriage return"));
            }
            Some(n) => n,
            None if csv => String::new(),
            None => "\\N".into(),
        };
        if !csv && (self.quote.is_some() || self.escape.is_some()) {
            return Err(PlanError::new(PlanErrorKind::FeatureNotSupported(
                "COPY quote available only in CSV mode".into(),
            )));
        }
        if let Some(q) = &self.quote {
            o.quote = one(q, "quote")?;
            o.escape = o.quote;
        }
        if let Some(e) = &self.escape {
            o.escape = one(e, "escape")?;
        }
        if !csv && b"\\.abcdefghijklmnopqrstuvwxyz0123456789".contains(&o.delimiter) {
            return Err(invalid_option(&format!("COPY delimiter cannot be \"{}\"", o.delimiter as char)));
        }
        if csv && o.delimiter == o.quote {
            return Err(invalid_option("COPY delimiter and quote must be different"));
        }
        if o.null.as_bytes().contains(&o.delimiter) {
            return Err(invalid_option("COPY delimiter must not appear in the NULL specification"));
        }
        Ok(())
    }
}
