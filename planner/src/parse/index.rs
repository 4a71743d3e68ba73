//! The parts of an index's definition: access method, keys, included columns and predicate.

use super::ast::ExprKind;
use super::collation::Collate;
use super::ddl::{CreateIndex, IndexColumnDef, IndexKey, ObjectName, WrittenExpr};
use super::layout::KeyLayout;
use super::lexer::{Tok, Token};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::index::Method;
use datum::operator_class::OperatorClass;

/// 0A000, in PostgreSQL's words.
fn method_lacks(method: Method, what: &str) -> PlanError {
    let text = format!("access method \"{}\" does not support {what}", method.name());
    PlanError::new(PlanErrorKind::FeatureNotSupported(text))
}

impl Parser<'_> {
    /// `[USING method]`
    pub(super) fn access_method(&mut self) -> Result<Method> {
        if !self.eat("using") {
            return Ok(Method::Btree);
        }
        let (at, name) = (self.at(), self.name()?);
        Method::ALL.into_iter().find(|method| method.name() == name).ok_or_else(|| match name.as_str() {
            "rtree" => PlanError::not_supported(format!("access method \"{name}\"")).at(at),
            _ => PlanError::new(PlanErrorKind::UndefinedObject(format!(
                "access method \"{name}\" does not exist"
            ))),
        })
    }

    pub(super) fn index_column(&mut self, method: Method) -> Result<IndexColumnDef> {
        let (key, collate) = self.index_key()?;
        let operator_class = self.operator_class(method)?;
        if let Some(class) = operator_class.filter(|_| self.is_punct('(')) {
            self.paren_list(|p| p.class_option(class))?;
        }

        let descending = self.eat("desc");
        if (descending || self.eat("asc")) && method != Method::Btree {
            return Err(method_lacks(method, "ASC/DESC options"));
        }
        let mut nulls_first = descending;
        if self.eat("nulls") {
            nulls_first = self.eat("first");
            if !nulls_first {
                self.expect("last")?;
            }
            if method != Method::Btree {
                return Err(method_lacks(method, "NULLS FIRST/LAST options"));
            }
        }
        Ok(IndexColumnDef { key, collate, operator_class, operator: None, descending, nulls_first })
    }

    pub(super) fn index_key(&mut self) -> Result<(IndexKey, Collate)> {
        let start = self.start();
        let expr = self.restricted_expr()?;
        let (mut sql, end) = (self.text_since(start), self.pos);
        let mut collate = if self.eat("collate") { self.collation()? } else { Collate::default() };

        let (mut bare, mut outermost) = (&expr, collate.name.clone());
        while let ExprKind::Collate { expr, collation } = &bare.kind {
            outermost.get_or_insert_with(|| Collate::name_of(collation, bare.at));
            bare = expr;
        }
        if let ExprKind::Column(parts) = &bare.kind
            && let [name] = &parts[..]
        {
            return Ok((IndexKey::Column(name.clone()), Collate { name: outermost, id: 0 }));
        }

        // As in PostgreSQL, a COLLATE clause around the whole expression is that of the key.
        let mut kept = &expr;
        if let ExprKind::Collate { expr: inner, .. } = &expr.kind {
            (kept, sql, collate.name) = (&**inner, self.without_last_collate(start, end), outermost);
        }
        Ok((IndexKey::Expression(WrittenExpr { sql, expr: Box::new(kept.clone()) }), collate))
    }

    /// The text from a byte up to token number `end`, without the COLLATE clause that only parentheses follow.
    fn without_last_collate(&self, start: usize, end: usize) -> String {
        let tokens = &self.tokens[..end];
        let is_collate =
            |token: &&Token| matches!(&token.tok, Tok::Ident { name, quoted: false } if name == "collate");
        let clause = tokens.iter().rev().find(is_collate).map_or(start, |token| token.start);
        let closing = tokens.iter().rev().take_while(|token| token.tok == Tok::Punct(')')).count();
        self.text[start..clause].to_owned() + &")".repeat(closing)
    }

    pub(super) fn operator_class(&mut self, method: Method) -> Result<Option<&'static OperatorClass>> {
        if !self.is_name() || self.is_any(&["nulls", "hash"]) {
            return Ok(None);
        }

        let name = self.object_name()?;
        // Both order by the lower case, as every index of citext does.
        if matches!(name.name.as_str(), "citext_ops" | "citext_pattern_ops") && method != Method::Gin {
            return Ok(None);
        }
        let own = OperatorClass::of_method(method.name()).iter().find(|class| class.name == name.name);
        let class = match method {
            Method::Btree | Method::Gin | Method::Gist | Method::SpGist => own,
            Method::Hash | Method::Hnsw | Method::Ivfflat => {
                own.or_else(|| OperatorClass::by_name(&name.name))
            }
            Method::Brin if name.name.ends_with("_bloom_ops") || name.name.ends_with("_minmax_multi_ops") => {
                return Err(PlanError::not_supported(format!("operator class \"{name}\"")).at(name.at));
            }
            Method::Brin => name
                .name
                .strip_suffix("_minmax_ops")
                .and_then(|ty| OperatorClass::by_name(&format!("{ty}_ops"))),
        };
        let is_built_in = name.schema.as_deref().is_none_or(|schema| schema == "pg_catalog");
        class.filter(|class| is_built_in || class.extension().is_some()).map(Some).ok_or_else(|| {
            let text =
                format!("operator class \"{name}\" does not exist for access method \"{}\"", method.name());
            PlanError::new(PlanErrorKind::UndefinedObject(text))
        })
    }

    /// An option such as the length of GiST's signatures is checked and forgotten, since an inverted index has none.
    fn class_option(&mut self, class: &OperatorClass) -> Result<()> {
        let invalid = |text: String| Err(datum::DatumError::InvalidParameterValue(text).into());
        let name = self.label()?;
        let Some(option) = class.options().iter().find(|option| option.name == name) else {
            return invalid(match class.options() {
                [] => format!("operator class {} has no options", class.name),
                _ => format!("unrecognized parameter \"{name}\""),
            });
        };
        if !self.eat_op("=") {
            return self.unexpected();
        }

        let is_quoted = matches!(self.peek(), Tok::String(_));
        let value = if is_quoted { self.string()?.parse().unwrap_or(0) } else { self.integer()? };
        if !(option.min..=option.max).contains(&value) {
            let text = format!("value {value} out of bounds for option \"{name}\"");
            let detail = format!("Valid values are between \"{}\" and \"{}\".", option.min, option.max);
            return Err(PlanError::from(datum::DatumError::InvalidParameterValue(text)).with_detail(detail));
        }
        if value % option.multiple_of != 0 {
            return invalid(format!("{name} value must be a multiple of {}", option.multiple_of));
        }
        Ok(())
    }

    /// `[INCLUDE (column, ...)]` of CREATE INDEX.
    pub(super) fn included_columns(&mut self) -> Result<Vec<String>> {
        if !self.eat("include") {
            return Ok(Vec::new());
        }
        self.paren_list(|p| match p.index_key()?.0 {
            IndexKey::Column(name) => Ok(name),
            IndexKey::Expression(_) => {
                let text = "expressions are not supported in included columns".to_owned();
                Err(PlanError::new(PlanErrorKind::FeatureNotSupported(text)))
            }
        })
    }

    /// What follows EXCLUDE in the constraint `name`.
    pub(super) fn exclusion(&mut self, name: Option<String>) -> Result<CreateIndex> {
        let table =
            ObjectName { database: None, schema: None, name: String::new(), at: self.at(), only: false };
        let method = self.access_method()?;
        if matches!(method, Method::Gin | Method::Brin) || method.is_vector() {
            return Err(method_lacks(method, "exclusion constraints"));
        }

        let columns = self.paren_list(|p| {
            let column = p.index_column(method)?;
            p.expect("with")?;
            if p.eat("pg_catalog") {
                p.expect_punct('.')?;
            }
            Ok(IndexColumnDef { operator: Some(p.any_operator()?), ..column })
        })?;
        let include = self.included_columns()?;
        let layout = KeyLayout::with_parameters(self.storage_parameters()?);
        if self.eat_all(&["using", "index", "tablespace"]) {
            self.tablespace()?;
        }

        let mut predicate = None;
        if self.eat("where") {
            self.expect_punct('(')?;
            predicate = Some(self.written_expr()?);
            self.expect_punct(')')?;
        }
        Ok(CreateIndex {
            name,
            table,
            if_not_exists: false,
            unique: false,
            concurrently: false,
            method,
            layout,
            columns,
            include,
            nulls_not_distinct: false,
            predicate,
        })
    }

    /// `[NULLS [NOT] DISTINCT]`; says whether NOT was there.
    pub(super) fn nulls_not_distinct(&mut self) -> bool {
        !self.eat_all(&["nulls", "distinct"]) && self.eat_all(&["nulls", "not", "distinct"])
    }

    /// `[WHERE condition]`
    pub(super) fn index_predicate(&mut self) -> Result<Option<WrittenExpr>> {
        self.eat("where").then(|| self.written_expr()).transpose()
    }

    pub(super) fn written_expr(&mut self) -> Result<WrittenExpr> {
        let start = self.start();
        let expr = Box::new(self.expr()?);
        Ok(WrittenExpr { sql: self.text_since(start), expr })
    }
}
