//! Expressions that begin with a keyword and have a grammar of their own, such as CASE, CAST and SUBSTRING.

use super::ast::*;
use super::lexer::Tok;
use super::parser::Parser;
use super::words;
use crate::error::{PlanError, Result};

impl Parser<'_> {
    /// Forms that begin with a key word; `None`: an ordinary name.
    pub(super) fn special_form(&mut self, word: &str, at: usize) -> Result<Option<Expr>> {
        let opens = *self.peek_at(1) == Tok::Punct('(');
        let done = |kind| Ok(Some(Expr::new(at, kind)));
        match word {
            "null" => {
                self.pos += 1;
                done(ExprKind::Null)
            }
            "true" | "false" => {
                self.pos += 1;
                done(ExprKind::Bool(word == "true"))
            }
            "default" => {
                self.pos += 1;
                done(ExprKind::Default)
            }
            "case" => self.case(at).map(Some),
            "cast" if opens => {
                self.pos += 2;
                let expr = Box::new(self.expr()?);
                self.expect("as")?;
                let ty = self.type_name()?;
                self.expect_punct(')')?;
                done(ExprKind::Cast { expr, ty })
            }
            "exists" if opens => {
                self.pos += 2;
                let query = Box::new(self.nested(|p| p.query())?);
                self.expect_punct(')')?;
                done(ExprKind::Exists(query))
            }
            "array" => {
                self.pos += 1;
                if self.eat_punct('(') {
                    let query = Box::new(self.nested(|p| p.query())?);
                    self.expect_punct(')')?;
                    return done(ExprKind::ArrayQuery(query));
                }
                self.array_items(at).map(Some)
            }
            "row" if opens => {
                self.pos += 2;
                let items = if self.is_punct(')') { vec![] } else { self.expr_list()? };
                self.expect_punct(')')?;
                done(ExprKind::Row { items, explicit: true })
            }
            "coalesce" if opens => {
                self.pos += 1;
                let args = self.paren_list(Self::expr)?;
                done(ExprKind::Coalesce(args))
            }
            "greatest" | "least" if opens => {
                self.pos += 1;
                let args = self.paren_list(Self::expr)?;
                done(ExprKind::MinMax { greatest: word == "greatest", args })
            }
            "collation" if self.is_at(1, "for") => {
                self.pos += 2;
                self.expect_punct('(')?;
                let arg = self.expr()?;
                self.expect_punct(')')?;
                done(Expr::call(at, "pg_collation_for", vec![arg]).kind)
            }
            "nullif" if opens => {
                self.pos += 2;
                let a = Box::new(self.expr()?);
                self.expect_punct(',')?;
                let b = Box::new(self.expr()?);
                self.expect_punct(')')?;
                done(ExprKind::NullIf(a, b))
            }
            "grouping" if opens => {
                self.pos += 1;
                let args = self.paren_list(Self::expr)?;
                done(ExprKind::Grouping(args))
            }
            "extract" if opens => {
                self.pos += 2;
                let field_at = self.at();
                let field = match self.next() {
                    Tok::Ident { name, .. } => name,
                    Tok::String(s) => s,
                    _ => return Err(self.unexpected_at(self.pos - 1)),
                };
                self.expect("from")?;
                let arg = self.expr()?;
                self.expect_punct(')')?;
                Ok(Some(Expr::call(at, "extract", vec![Expr::new(field_at, ExprKind::String(field)), arg])))
            }
            "position" if opens => {
                self.pos += 2;
                let needle = self.restricted_expr()?;
                self.expect("in")?;
                let hay = self.restricted_expr()?;
                self.expect_punct(')')?;
                Ok(Some(Expr::call(at, "position", vec![hay, needle])))
            }
            "substring" if opens => {
                self.pos += 2;
                self.substring(at).map(Some)
            }
            "overlay" if opens => {
                self.pos += 2;
                let mut args = vec![self.expr()?];
                if self.eat("placing") {
                    args.push(self.expr()?);
                    self.expect("from")?;
                    args.push(self.expr()?);
                    if self.eat("for") {
                        args.push(self.expr()?);
                    }
                } else {
                    return self.plain_call(at, "overlay", args).map(Some);
                }
                self.expect_punct(')')?;
                Ok(Some(Expr::call(at, "overlay", args)))
            }
            "trim" if opens => {
                self.pos += 2;
                self.trim(at).map(Some)
            }
            "normalize" if opens => {
                self.pos += 2;
                let mut args = vec![self.expr()?];
                if self.eat_punct(',') {
                    let Some(form) = self.normal_form() else { return self.unexpected() };
                    args.push(form);
                }
                self.expect_punct(')')?;
                Ok(Some(Expr::call(at, "normalize", args)))
            }
            "treat" | "xmlelement" | "xmlconcat" | "xmlforest" | "xmlparse" | "xmlpi" | "xmlroot"
            | "xmlserialize" | "xmlexists"
                if opens =>
            {
                Err(PlanError::not_supported(word.to_uppercase()).at(at))
            }
            "current_date" | "current_time" | "current_timestamp" | "localtime" | "localtimestamp"
            | "current_user" | "current_role" | "session_user" | "user" | "current_catalog" => {
                self.value_function(word, at).map(Some)
            }
            "current_schema" if !opens => self.value_function(word, at).map(Some),
            "interval" if matches!(self.peek_at(1), Tok::String(_)) || opens => self.interval_literal(at),
            _ => match JsonForm::named(word).filter(|_| opens) {
                Some(form) => self.json_function(form, at).map(Some),
                None => self.typed_literal(word, at),
            },
        }
    }

    fn value_function(&mut self, word: &str, at: usize) -> Result<Expr> {
        const NAMES: [&str; 11] = [
            "current_date",
            "current_time",
            "current_timestamp",
            "localtime",
            "localtimestamp",
            "current_user",
            "current_role",
            "session_user",
            "user",
            "current_catalog",
            "current_schema",
        ];
        self.pos += 1;
        let Some(name) = NAMES.into_iter().find(|n| *n == word) else { return self.unexpected() };
        let timed = matches!(name, "current_time" | "current_timestamp" | "localtime" | "localtimestamp");
        let precision = if timed && self.eat_punct('(') {
            let p = self.integer()?;
            self.expect_punct(')')?;
            Some(p.clamp(0, 6) as i32)
        } else {
            None
        };
        Ok(Expr::new(at, ExprKind::ValueFunction { name, precision }))
    }

    /// `INTERVAL '1' DAY`, `INTERVAL(3) '1.5'`
    fn interval_literal(&mut self, at: usize) -> Result<Option<Expr>> {
        let save = self.pos;
        self.pos += 1;
        let mut modifiers = vec![];
        if self.is_punct('(') {
            match self.paren_list(Self::integer) {
                Ok(m) if matches!(self.peek(), Tok::String(_)) => modifiers = m,
                _ => {
                    self.pos = save;
                    return Ok(None);
                }
            }
        }
        let value_at = self.at();
        let value = self.string()?;
        let (interval_fields, field_modifiers) = self.interval_fields()?;
        if !field_modifiers.is_empty() {
            modifiers = field_modifiers;
        }
        let ty =
            TypeName { schema: None, name: "interval".into(), modifiers, interval_fields, array: false, at };
        let expr = Box::new(Expr::new(value_at, ExprKind::String(value)));
        Ok(Some(Expr::new(at, ExprKind::Cast { expr, ty })))
    }

    /// `DATE '2020-01-01'`, `double precision '1'`, `pg_catalog.int4 '1'`: a type name right before a string.
    fn typed_literal(&mut self, word: &str, at: usize) -> Result<Option<Expr>> {
        if words::is_reserved(word) || (words::is_type_func(word) && word != "binary") {
            return Ok(None);
        }
        // Cheap test first: a string must follow the type within a few tokens.
        let near = (1..=8).any(|i| matches!(self.peek_at(i), Tok::String(_)));
        let starts =
            matches!(self.peek_at(1), Tok::String(_) | Tok::Punct('(') | Tok::Punct('.') | Tok::Punct('['))
                || ["precision", "varying", "with", "without", "character", "char"]
                    .iter()
                    .any(|w| self.is_at(1, w));
        if !near || !starts {
            return Ok(None);
        }
        let save = self.pos;
        if let Ok(ty) = self.type_name()
            && matches!(self.peek(), Tok::String(_))
        {
            let value_at = self.at();
            let value = self.string()?;
            let expr = Box::new(Expr::new(value_at, ExprKind::String(value)));
            return Ok(Some(Expr::new(at, ExprKind::Cast { expr, ty })));
        }
        self.pos = save;
        Ok(None)
    }

    fn case(&mut self, at: usize) -> Result<Expr> {
        self.expect("case")?;
        let operand = if self.is("when") { None } else { Some(Box::new(self.expr()?)) };
        let mut whens = Vec::new();
        while self.eat("when") {
            let condition = self.expr()?;
            self.expect("then")?;
            whens.push((condition, self.expr()?));
        }
        if whens.is_empty() {
            return self.unexpected();
        }
        let otherwise = if self.eat("else") { Some(Box::new(self.expr()?)) } else { None };
        self.expect("end")?;
        Ok(Expr::new(at, ExprKind::Case { operand, whens, otherwise }))
    }

    fn array_items(&mut self, at: usize) -> Result<Expr> {
        self.expect_punct('[')?;
        let mut items = Vec::new();
        if !self.is_punct(']') {
            loop {
                let at = self.at();
                items.push(if self.is_punct('[') {
                    self.nested(|p| p.array_items(at))?
                } else {
                    self.expr()?
                });
                if !self.eat_punct(',') {
                    break;
                }
            }
        }
        self.expect_punct(']')?;
        Ok(Expr::new(at, ExprKind::Array(items)))
    }

    fn substring(&mut self, at: usize) -> Result<Expr> {
        let one = |at| Expr::new(at, ExprKind::Number("1".into()));
        let mut args = vec![self.expr()?];
        if self.eat("from") {
            args.push(self.expr()?);
            if self.eat("for") {
                args.push(self.expr()?);
            }
        } else if self.eat("for") {
            let len = self.expr()?;
            if self.eat("from") {
                args.push(self.expr()?);
            } else {
                args.push(one(at));
            }
            // As in PostgreSQL: the length of `FOR` alone is cast to int4.
            let ty = TypeName {
                schema: None,
                name: "int4".into(),
                modifiers: vec![],
                interval_fields: None,
                array: false,
                at,
            };
            args.push(Expr::new(len.at, ExprKind::Cast { expr: Box::new(len), ty }));
        } else if self.eat("similar") {
            args.push(self.expr()?);
            self.expect("escape")?;
            args.push(self.expr()?);
        } else {
            return self.plain_call(at, "substring", args);
        }
        self.expect_punct(')')?;
        Ok(Expr::call(at, "substring", args))
    }

    /// The rest of a call that could have had key words between its arguments, and has commas.
    fn plain_call(&mut self, at: usize, name: &str, mut args: Vec<Expr>) -> Result<Expr> {
        while self.eat_punct(',') {
            args.push(self.expr()?);
        }
        self.expect_punct(')')?;
        let args = args.into_iter().map(|expr| Argument { name: None, expr }).collect();
        Ok(Expr::new(at, ExprKind::Call(Box::new(Call::plain(vec![name.into()], args)))))
    }

    fn trim(&mut self, at: usize) -> Result<Expr> {
        let name = if self.eat("leading") {
            "ltrim"
        } else if self.eat("trailing") {
            "rtrim"
        } else {
            self.eat("both");
            "btrim"
        };
        let mut args = Vec::new();
        if self.eat("from") {
            args = self.expr_list()?;
        } else {
            let first = self.expr()?;
            if self.eat("from") {
                args = self.expr_list()?;
                args.push(first);
            } else {
                args.push(first);
                while self.eat_punct(',') {
                    args.push(self.expr()?);
                }
            }
        }
        self.expect_punct(')')?;
        Ok(Expr::call(at, name, args))
    }
}
