//! What statements have in common that differ only in constants.

use super::places::Places;
use crate::bind::number;
use crate::parse::Statement;
use crate::parse::ast::{Expr, ExprKind, StatementKind};
use crate::parse::lexer::{Tok, Token, tokenize};
use crate::scalar::Scalar;
use datum::{Datum, SqlType, TypeId};
use std::sync::Arc;

/// The tokens of a statement, with the constants taken out for which a parameter could stand.
pub struct Pattern {
    /// Statements with the same key have the same syntax tree but for `constants`, and these have the same types.
    pub key: String,
    /// In the order of the text.
    pub constants: Vec<Constant>,
}

pub struct Constant {
    /// A string is text here, whatever type its place will give it.
    pub value: Datum,
    ty: SqlType,
    at: usize,
}

impl Pattern {
    /// Leaves the statement as it is. `None`: it is no query or write, or it has parameters.
    pub fn of(statement: &mut Statement) -> Option<Pattern> {
        use StatementKind::{Delete, Insert, Merge, Query, Update};
        let is_fit = matches!(statement.kind, Query(_) | Insert(_) | Update(_) | Delete(_) | Merge(_));
        if !is_fit || statement.parameters > 0 || statement.kind.open_current_of().is_some() {
            return None;
        }
        let tokens = tokenize(&statement.text).ok()?;
        // The parser makes a query of SHOW, from another text.
        if matches!(&tokens[0].tok, Tok::Ident { name, .. } if name == "show") {
            return None;
        }

        // By the first token of each. Two expressions in one place are the parser's own work, and stay as they are.
        let mut found: Vec<(usize, Option<(usize, Constant)>)> = Vec::new();
        Places(&mut |expr| {
            if let Ok(first) = tokens.binary_search_by_key(&expr.at, |token| token.at + statement.offset) {
                found.push((first, written(expr, &tokens[first..])));
            }
        })
        .statement(&mut statement.kind);
        found.sort_unstable_by_key(|(first, _)| *first);
        found.dedup_by(|later, earlier| {
            let is_double = later.0 == earlier.0;
            earlier.1.take_if(|_| is_double);
            is_double
        });

        let mut pattern =
            Pattern { key: String::with_capacity(2 * statement.text.len()), constants: Vec::new() };
        let mut next = 0;
        for (first, (length, constant)) in
            found.into_iter().filter_map(|(first, found)| Some((first, found?)))
        {
            tokens[next..first].iter().for_each(|token| pattern.add_token(&token.tok));
            pattern.add_constant(constant);
            next = first + length;
        }
        tokens[next..].iter().for_each(|token| pattern.add_token(&token.tok));
        Some(pattern)
    }

    /// No token has a NUL.
    fn add_token(&mut self, tok: &Tok) {
        let (kind, text) = match tok {
            Tok::Ident { name, quoted } => (if *quoted { '"' } else { 'a' }, name.as_str()),
            Tok::String(text) => ('\'', text.as_str()),
            Tok::BitString(text) => ('b', text.as_str()),
            Tok::Number(text) => ('0', text.as_str()),
            Tok::Op(text) => ('+', text.as_str()),
            Tok::Punct(sign) => (*sign, ""),
            Tok::Param(_) | Tok::End => return,
        };
        self.key.push(kind);
        self.key.push_str(text);
        self.key.push('\0');
    }

    fn add_constant(&mut self, constant: Constant) {
        self.key.push_str(match constant.ty.id {
            TypeId::INT4 => "$4\0",
            TypeId::INT8 => "$8\0",
            TypeId::NUMERIC => "$n\0",
            _ => "$s\0",
        });
        self.constants.push(constant);
    }

    /// The statement of this pattern with parameters for some of its constants, which are named by their ascending positions in
    /// `constants`; and the types of these parameters. It is for `BindAs::Template`, and has no text.
    pub fn template(&self, statement: &Statement, lifted: &[usize]) -> (Statement, Vec<Option<SqlType>>) {
        let parameters = lifted.len() as u32;
        let mut template = Statement { text: Arc::from(""), parameters, ..statement.clone() };
        Places(&mut |expr| {
            if let Ok(index) = lifted.binary_search_by_key(&expr.at, |at| self.constants[*at].at) {
                expr.kind = ExprKind::Param(index as u32 + 1);
            }
        })
        .statement(&mut template.kind);
        (template, lifted.iter().map(|at| Some(self.constants[*at].ty)).collect())
    }
}

/// The constant that an expression is, if `tokens` begin with just that; and how many of them it takes.
fn written(expr: &Expr, tokens: &[Token]) -> Option<(usize, Constant)> {
    let (length, digits) = match (&expr.kind, &tokens[0].tok, tokens.get(1).map(|token| &token.tok)) {
        (ExprKind::String(text), Tok::String(token), _) if text == token => {
            return Some((
                1,
                Constant { value: Datum::text(text), ty: TypeId::UNKNOWN.plain(), at: expr.at },
            ));
        }
        (ExprKind::Number(digits), Tok::Number(token), _) if digits == token => (1, digits),
        (ExprKind::Number(digits), Tok::Op(sign), Some(Tok::Number(token)))
            if sign == "-" && digits.strip_prefix('-') == Some(token.as_str()) =>
        {
            (2, digits)
        }
        _ => return None,
    };
    let Scalar::Const { value, ty } = number(digits, expr.at).ok()? else { return None };
    Some((length, Constant { value, ty, at: expr.at }))
}
