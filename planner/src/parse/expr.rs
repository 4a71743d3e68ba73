//! Expressions, by PostgreSQL's precedence (manual 4.1.6), climbing from loose to tight.

use super::ast::*;
use super::lexer::Tok;
use super::parser::{DEPTH_MAX, Parser};
use super::words;
use crate::error::{PlanError, PlanErrorKind, Result};

// Binding powers, loosest first.
const OR: u8 = 1;
const AND: u8 = 2;
const NOT: u8 = 3;
const IS: u8 = 4;
const COMPARISON: u8 = 5;
const RANGE: u8 = 6;
const OTHER_OP: u8 = 7;
const ADD: u8 = 8;
const MULTIPLY: u8 = 9;
const POWER: u8 = 10;
const AT_ZONE: u8 = 11;
const COLLATE: u8 = 12;
const SIGN: u8 = 13;

const NORMAL_FORMS: [&str; 4] = ["nfc", "nfd", "nfkc", "nfkd"];

impl Parser<'_> {
    pub fn expr(&mut self) -> Result<Expr> {
        self.nested(|p| p.expr_above(0))
    }
    /// PostgreSQL's `b_expr`, near enough: no AND, OR, NOT, BETWEEN, IN, LIKE, IS outside parentheses.
    pub fn restricted_expr(&mut self) -> Result<Expr> {
        self.nested(|p| p.expr_above(RANGE))
    }
    /// The default of a column: as `restricted_expr`, with comparisons and IS DISTINCT FROM. Constraints may follow it.
    pub fn default_expr(&mut self) -> Result<Expr> {
        let left = self.restricted_comparison()?;
        let (at, negated) = (self.at(), self.are(&["is", "not"]));
        if !self.eat_all(&["is", "distinct", "from"]) && !self.eat_all(&["is", "not", "distinct", "from"]) {
            return Ok(left);
        }
        let right = Box::new(self.restricted_comparison()?);
        Ok(Expr::new(at, ExprKind::IsDistinct { left: Box::new(left), right, negated }))
    }

    fn restricted_comparison(&mut self) -> Result<Expr> {
        let left = Box::new(self.restricted_expr()?);
        let at = self.at();
        let Some(op) = ["<", ">", "=", "<=", ">=", "<>"].into_iter().find(|op| self.eat_op(op)) else {
            return Ok(*left);
        };
        let right = Box::new(self.restricted_expr()?);
        Ok(Expr::new(at, ExprKind::Binary { op: OperatorName::plain(op), left, right }))
    }

    pub fn expr_list(&mut self) -> Result<Vec<Expr>> {
        self.comma_list(Self::expr)
    }

    /// An expression of operators that bind tighter than `min`.
    fn expr_above(&mut self, min: u8) -> Result<Expr> {
        let mut left = self.prefix(min)?;
        // Chains lean left: bound their length by what the passes' stacks bear.
        let mut links = 0;
        let mut compared = false;
        loop {
            links += 1;
            if links + self.depth > 5 * DEPTH_MAX {
                return Err(PlanError::new(PlanErrorKind::StatementTooComplex(format!(
                    "expression of more than {} operators in a row",
                    5 * DEPTH_MAX
                )))
                .at(self.at()));
            }
            let at = self.at();
            let boxed = |e: Expr| Box::new(e);
            match self.peek().clone() {
                Tok::Op(op) if op == "::" => {
                    self.pos += 1;
                    let ty = self.type_name()?;
                    left = Expr::new(at, ExprKind::Cast { expr: boxed(left), ty });
                }
                Tok::Punct('[') => left = self.subscript(left)?,
                Tok::Punct('.')
                    if matches!(
                        left.kind,
                        ExprKind::Subscript { .. } | ExprKind::Slice { .. } | ExprKind::Field { .. }
                    ) =>
                {
                    self.pos += 1;
                    let name = if self.eat_op("*") { "*".to_owned() } else { self.label()? };
                    left = Expr::new(left.at, ExprKind::Field { expr: boxed(left), name });
                }
                Tok::Op(op) => {
                    let power = match op.as_str() {
                        "<" | ">" | "=" | "<=" | ">=" | "<>" => COMPARISON,
                        "+" | "-" => ADD,
                        "*" | "/" | "%" => MULTIPLY,
                        "^" => POWER,
                        ":=" | "=>" | ".." => return Ok(left),
                        _ => OTHER_OP,
                    };
                    if power <= min {
                        return Ok(left);
                    }
                    if power == COMPARISON && std::mem::replace(&mut compared, true) {
                        return self.unexpected();
                    }
                    self.pos += 1;
                    left = self.infix(left, OperatorName::plain(&op), power, at)?;
                }
                Tok::Ident { name, quoted: false } => match name.as_str() {
                    "or" if OR > min => {
                        self.pos += 1;
                        let right = self.nested(|p| p.expr_above(OR))?;
                        left = match left {
                            Expr { at, kind: ExprKind::Or(mut args), .. } if links > 1 => {
                                args.push(right);
                                links -= 1;
                                Expr::new(at, ExprKind::Or(args))
                            }
                            l => Expr::new(at, ExprKind::Or(vec![l, right])),
                        };
                    }
                    "and" if AND > min => {
                        self.pos += 1;
                        let right = self.nested(|p| p.expr_above(AND))?;
                        left = match left {
                            Expr { at, kind: ExprKind::And(mut args), .. } if links > 1 => {
                                args.push(right);
                                links -= 1;
                                Expr::new(at, ExprKind::And(args))
                            }
                            l => Expr::new(at, ExprKind::And(vec![l, right])),
                        };
                    }
                    "is" if IS > min => {
                        self.pos += 1;
                        left = self.is_test(left, at)?;
                    }
                    "isnull" if IS > min => {
                        self.pos += 1;
                        left = Expr::new(at, ExprKind::IsNull { expr: boxed(left), negated: false });
                    }
                    "notnull" if IS > min => {
                        self.pos += 1;
                        left = Expr::new(at, ExprKind::IsNull { expr: boxed(left), negated: true });
                    }
                    // `substring(a SIMILAR b ESCAPE c)` has a SIMILAR of its own
                    "similar" if !self.is_at(1, "to") => return Ok(left),
                    "between" | "in" | "like" | "ilike" | "similar" if RANGE > min => {
                        left = self.range_test(left, false, at)?;
                    }
                    "not"
                        if RANGE > min
                            && ["between", "in", "like", "ilike", "similar"]
                                .iter()
                                .any(|w| self.is_at(1, w)) =>
                    {
                        self.pos += 1;
                        left = self.range_test(left, true, at)?;
                    }
                    "at" if AT_ZONE > min && self.is_at(1, "time") && self.is_at(2, "zone") => {
                        self.pos += 3;
                        let zone = self.nested(|p| p.expr_above(AT_ZONE))?;
                        left = Expr::call(at, "timezone", vec![zone, left]);
                    }
                    "at" if AT_ZONE > min && self.is_at(1, "local") => {
                        self.pos += 2;
                        left = Expr::call(at, "timezone", vec![left]);
                    }
                    "collate" if COLLATE > min => {
                        self.pos += 1;
                        let mut collation = vec![self.label()?];
                        while self.eat_punct('.') {
                            collation.push(self.label()?);
                        }
                        left = Expr::new(at, ExprKind::Collate { expr: boxed(left), collation });
                    }
                    "operator" if OTHER_OP > min && *self.peek_at(1) == Tok::Punct('(') => {
                        let op = self.operator_call()?;
                        left = self.infix(left, op, OTHER_OP, at)?;
                    }
                    "overlaps" if OTHER_OP > min => {
                        self.pos += 1;
                        let right = self.nested(|p| p.expr_above(OTHER_OP))?;
                        let mut args = period(left, "left")?;
                        args.extend(period(right, "right")?);
                        left = Expr::call(at, "overlaps", args);
                    }
                    _ => return Ok(left),
                },
                _ => return Ok(left),
            }
        }
    }
    /// `OPERATOR(schema.op)`
    fn operator_call(&mut self) -> Result<OperatorName> {
        self.expect("operator")?;
        self.expect_punct('(')?;
        let mut schema = None;
        while !matches!(self.peek(), Tok::Op(_)) {
            schema = Some(self.label()?);
            self.expect_punct('.')?;
        }
        let Tok::Op(name) = self.next() else { return self.unexpected() };
        self.expect_punct(')')?;
        Ok(OperatorName { schema, name })
    }
    pub fn any_operator(&mut self) -> Result<OperatorName> {
        if self.is("operator") {
            return self.operator_call();
        }
        match self.next() {
            Tok::Op(name) => Ok(OperatorName { schema: None, name }),
            _ => Err(self.unexpected_at(self.pos.saturating_sub(1))),
        }
    }
    /// What follows an infix operator: an operand, or ANY/ALL.
    fn infix(&mut self, left: Expr, op: OperatorName, power: u8, at: usize) -> Result<Expr> {
        if self.is_any(&["any", "some", "all"]) && *self.peek_at(1) == Tok::Punct('(') {
            let all = self.is("all");
            self.pos += 2;
            let expr = Box::new(left);
            let kind = if self.is_query_ahead() {
                let query = Box::new(self.query()?);
                ExprKind::QuantifiedQuery { expr, op, all, query, negated: false }
            } else {
                ExprKind::Quantified { expr, op, all, array: Box::new(self.expr()?) }
            };
            self.expect_punct(')')?;
            return Ok(Expr::new(at, kind));
        }
        let right = self.nested(|p| p.expr_above(power))?;
        Ok(Expr::new(at, ExprKind::Binary { op, left: Box::new(left), right: Box::new(right) }))
    }
    /// The name of one of Unicode's normal forms, as a literal.
    pub(super) fn normal_form(&mut self) -> Option<Expr> {
        let at = self.at();
        let form = NORMAL_FORMS.into_iter().find(|form| self.eat(form))?;
        Some(Expr::new(at, ExprKind::String(form.to_uppercase())))
    }
    fn is_test(&mut self, left: Expr, at: usize) -> Result<Expr> {
        let negated = self.eat("not");
        let expr = Box::new(left);
        let kind = if self.eat("null") {
            ExprKind::IsNull { expr, negated }
        } else if self.eat("true") {
            ExprKind::IsBool { expr, value: Some(true), negated }
        } else if self.eat("false") {
            ExprKind::IsBool { expr, value: Some(false), negated }
        } else if self.eat("unknown") {
            ExprKind::IsBool { expr, value: None, negated }
        } else if self.eat_all(&["distinct", "from"]) {
            let right = Box::new(self.nested(|p| p.expr_above(IS))?);
            ExprKind::IsDistinct { left: expr, right, negated }
        } else if self.is("normalized") || self.is_any(&NORMAL_FORMS) {
            let args = std::iter::once(*expr).chain(self.normal_form()).collect();
            self.expect("normalized")?;
            let test = Expr::call(at, "is_normalized", args);
            if negated { ExprKind::Not(Box::new(test)) } else { test.kind }
        } else if self.eat("json") {
            let test = self.json_predicate(*expr, at);
            if negated { ExprKind::Not(Box::new(test)) } else { test.kind }
        } else if self.is("document") {
            return Err(PlanError::not_supported("IS DOCUMENT").at(at));
        } else {
            return self.unexpected();
        };
        Ok(Expr::new(at, kind))
    }
    /// BETWEEN, IN, LIKE, ILIKE, SIMILAR TO.
    fn range_test(&mut self, left: Expr, negated: bool, at: usize) -> Result<Expr> {
        let expr = Box::new(left);
        if self.eat("between") {
            let symmetric = self.eat("symmetric") || {
                self.eat("asymmetric");
                false
            };
            let low = Box::new(self.restricted_expr()?);
            self.expect("and")?;
            let high = Box::new(self.restricted_expr()?);
            return Ok(Expr::new(at, ExprKind::Between { expr, low, high, negated, symmetric }));
        }
        if self.eat("in") {
            self.expect_punct('(')?;
            let kind = if self.is_query_ahead() {
                let query = Box::new(self.query()?);
                ExprKind::QuantifiedQuery { expr, op: OperatorName::plain("="), all: false, query, negated }
            } else {
                ExprKind::InList { expr, list: self.expr_list()?, negated }
            };
            self.expect_punct(')')?;
            return Ok(Expr::new(at, kind));
        }
        let (op, not_op, escape_function) = if self.eat("like") {
            ("~~", "!~~", "like_escape")
        } else if self.eat("ilike") {
            ("~~*", "!~~*", "like_escape")
        } else {
            self.expect_all(&["similar", "to"])?;
            ("~", "!~", "similar_to_escape")
        };
        let name = OperatorName::plain(if negated { not_op } else { op });
        if self.is_any(&["any", "some", "all"]) && *self.peek_at(1) == Tok::Punct('(') {
            return self.infix(*expr, name, RANGE, at);
        }
        let mut pattern = self.nested(|p| p.expr_above(RANGE))?;
        let similar = escape_function == "similar_to_escape";
        if self.eat("escape") {
            let escape = self.nested(|p| p.expr_above(RANGE))?;
            pattern = Expr::call(at, escape_function, vec![pattern, escape]);
        } else if similar {
            pattern = Expr::call(at, escape_function, vec![pattern]);
        }
        Ok(Expr::new(at, ExprKind::Binary { op: name, left: expr, right: Box::new(pattern) }))
    }
    pub fn subscript(&mut self, left: Expr) -> Result<Expr> {
        let at = left.at;
        self.expect_punct('[')?;
        let expr = Box::new(left);
        let lower = if self.is_punct(':') { None } else { Some(Box::new(self.expr()?)) };
        let kind = if self.eat_punct(':') {
            let upper = if self.is_punct(']') { None } else { Some(Box::new(self.expr()?)) };
            ExprKind::Slice { expr, lower, upper }
        } else {
            let Some(index) = lower else { return self.unexpected() };
            ExprKind::Subscript { expr, index }
        };
        self.expect_punct(']')?;
        Ok(Expr::new(at, kind))
    }

    fn prefix(&mut self, min: u8) -> Result<Expr> {
        let at = self.at();
        match self.peek().clone() {
            Tok::Op(op) if op == "-" || op == "+" => {
                self.pos += 1;
                let operand = self.nested(|p| p.expr_above(SIGN))?;
                // As in PostgreSQL's doNegate: a signed literal is one literal.
                if let (ExprKind::Number(n), "-") = (&operand.kind, op.as_str()) {
                    let n = n.strip_prefix('-').map_or_else(|| format!("-{n}"), str::to_string);
                    return Ok(Expr::new(at, ExprKind::Number(n)));
                }
                Ok(Expr::new(at, ExprKind::Unary { op: OperatorName::plain(&op), expr: Box::new(operand) }))
            }
            Tok::Op(op) if !matches!(op.as_str(), "::" | ":=" | "=>" | ".." | "*") => {
                self.pos += 1;
                let operand = self.nested(|p| p.expr_above(OTHER_OP))?;
                Ok(Expr::new(at, ExprKind::Unary { op: OperatorName::plain(&op), expr: Box::new(operand) }))
            }
            Tok::Ident { name, quoted: false } if name == "not" && min <= COMPARISON => {
                self.has_syntax_of_0_11 |= min >= NOT;
                self.pos += 1;
                let operand = self.nested(|p| p.expr_above(NOT - 1))?;
                Ok(Expr::new(at, ExprKind::Not(Box::new(operand))))
            }
            Tok::Ident { name, quoted: false }
                if name == "operator" && *self.peek_at(1) == Tok::Punct('(') =>
            {
                let op = self.operator_call()?;
                let operand = self.nested(|p| p.expr_above(OTHER_OP))?;
                Ok(Expr::new(at, ExprKind::Unary { op, expr: Box::new(operand) }))
            }
            _ => self.primary(),
        }
    }

    fn primary(&mut self) -> Result<Expr> {
        let at = self.at();
        let lit = |kind| Ok(Expr::new(at, kind));
        match self.peek().clone() {
            Tok::Number(n) => {
                self.pos += 1;
                lit(ExprKind::Number(n))
            }
            Tok::String(s) => {
                self.pos += 1;
                lit(ExprKind::String(s))
            }
            Tok::BitString(s) => {
                self.pos += 1;
                lit(ExprKind::BitString(s))
            }
            Tok::Param(n) => {
                if n == 0 {
                    return Err(PlanError::new(PlanErrorKind::UndefinedParameter(0)).at(at));
                }
                self.pos += 1;
                self.parameters = self.parameters.max(n);
                let param = Expr::new(at, ExprKind::Param(n));
                self.field_selections(param)
            }
            Tok::Punct('(') => self.parenthesised(),
            Tok::Ident { quoted, name } => {
                if !quoted && let Some(expr) = self.special_form(&name, at)? {
                    return Ok(expr);
                }
                self.name_or_call(at)
            }
            _ => self.unexpected(),
        }
    }
    pub fn is_query_ahead(&self) -> bool {
        // `((SELECT ...))` and `(SELECT ...) UNION ...` count, too
        let ahead = self.open_parentheses();
        self.begins_query(ahead) && (ahead == 0 || !self.closes_before_end(ahead))
    }

    /// The number of opening parentheses that follow.
    pub(super) fn open_parentheses(&self) -> usize {
        (0..).take_while(|ahead| *self.peek_at(*ahead) == Tok::Punct('(')).count()
    }

    /// Whether a query begins so many tokens ahead. `values` without a row is the name of a column.
    pub(super) fn begins_query(&self, ahead: usize) -> bool {
        ["select", "with", "table"].iter().any(|word| self.is_at(ahead, word))
            || (self.is_at(ahead, "values") && *self.peek_at(ahead + 1) == Tok::Punct('('))
    }

    /// Whether `((select 1) + 2` rather than `((select 1) union ...`: one of the `ahead` parentheses before the query closes,
    /// and an operator or a comma follows.
    fn closes_before_end(&self, ahead: usize) -> bool {
        const CLAUSES: [&str; 9] =
            ["union", "intersect", "except", "order", "limit", "offset", "fetch", "for", "with"];
        let (mut depth, mut still_open, mut i) = (ahead, ahead, ahead);
        while still_open > 0 {
            match self.peek_at(i) {
                Tok::End => return false,
                Tok::Punct('(') => depth += 1,
                Tok::Punct(')') => depth -= 1,
                _ => {}
            }
            i += 1;

            if depth < still_open {
                still_open = depth;
                let is_at_end = matches!(self.peek_at(i), Tok::Punct(')' | ';') | Tok::End);
                if !is_at_end && !CLAUSES.iter().any(|word| self.is_at(i, word)) {
                    return true;
                }
            }
        }
        false
    }
    fn parenthesised(&mut self) -> Result<Expr> {
        let at = self.at();
        self.pos += 1;
        if self.is_query_ahead() {
            let query = Box::new(self.nested(|p| p.query())?);
            self.expect_punct(')')?;
            let expr = Expr::new(at, ExprKind::ScalarQuery(query));
            return self.field_selections(expr);
        }
        let first = self.expr()?;
        if self.eat_punct(',') {
            let mut items = vec![first];
            items.extend(self.expr_list()?);
            self.expect_punct(')')?;
            return Ok(Expr::new(at, ExprKind::Row { items, explicit: false }));
        }
        self.expect_punct(')')?;
        self.field_selections(Expr { is_enclosed: true, ..first })
    }
    /// `(expr).field`, `(expr).*`
    fn field_selections(&mut self, mut expr: Expr) -> Result<Expr> {
        while self.is_punct('.') {
            let at = self.at();
            self.pos += 1;
            if self.is_op("*") {
                if let ExprKind::Column(parts) = expr.kind {
                    self.pos += 1;
                    return Ok(Expr::new(expr.at, ExprKind::Star(parts)));
                }
                self.pos += 1;
                return Ok(Expr::new(at, ExprKind::Field { expr: Box::new(expr), name: "*".into() }));
            }
            let name = self.label()?;
            expr = Expr::new(at, ExprKind::Field { expr: Box::new(expr), name });
        }
        Ok(expr)
    }

    /// A column, or a call.
    fn name_or_call(&mut self, at: usize) -> Result<Expr> {
        let first_word = self.word().map(str::to_string);
        let quoted_or_name = self.is_name();
        let follows_parenthesis = self.pos > 0 && self.tokens[self.pos - 1].tok == Tok::Punct('(');
        self.has_syntax_of_0_11 |= follows_parenthesis && self.is("values");
        let first = match &first_word {
            Some(w) if words::is_reserved(w) => return self.unexpected(),
            _ => self.label()?,
        };
        let mut parts = vec![first];
        while self.is_punct('.') {
            self.pos += 1;
            if self.is_op("*") {
                self.pos += 1;
                return Ok(Expr::new(at, ExprKind::Star(parts)));
            }
            parts.push(self.label()?);
        }
        if self.is_punct('(') && !(parts.len() == 1 && first_word.as_deref().is_some_and(words::is_col_name))
        {
            let call = self.call(parts)?;
            return Ok(Expr::new(at, ExprKind::Call(Box::new(call))));
        }
        if parts.len() == 1 && !quoted_or_name {
            self.pos -= 1;
            return self.unexpected();
        }
        Ok(Expr::new(at, ExprKind::Column(parts)))
    }
    /// At the opening parenthesis of a call.
    pub fn call(&mut self, name: Vec<String>) -> Result<Call> {
        let mut call = self.call_arguments(name)?;
        self.expect_punct(')')?;
        self.call_clauses(&mut call)?;
        Ok(call)
    }
    /// Parses a call from its opening parenthesis up to the closing one.
    pub(super) fn call_arguments(&mut self, name: Vec<String>) -> Result<Call> {
        self.expect_punct('(')?;
        let mut call = Call::plain(name, vec![]);
        if self.eat_op("*") {
            call.star = true;
        } else if !self.is_punct(')') {
            call.distinct = self.eat("distinct");
            if !call.distinct {
                self.eat("all");
            }
            loop {
                if self.eat("variadic") {
                    call.variadic = true;
                }
                let name =
                    if self.is_name() && matches!(self.peek_at(1), Tok::Op(o) if o == "=>" || o == ":=") {
                        let name = self.name()?;
                        self.pos += 1;
                        Some(name)
                    } else {
                        None
                    };
                call.args.push(Argument { name, expr: self.expr()? });
                if !self.eat_punct(',') {
                    break;
                }
            }
            if self.eat_all(&["order", "by"]) {
                call.order_by = self.order_items()?;
            }
        }
        Ok(call)
    }
    /// Parses the clauses behind the closing parenthesis of a call.
    pub(super) fn call_clauses(&mut self, call: &mut Call) -> Result<()> {
        if self.eat_all(&["within", "group"]) {
            self.expect_punct('(')?;
            self.expect_all(&["order", "by"])?;
            call.within_group = self.order_items()?;
            self.expect_punct(')')?;
        }
        if self.is("filter") && *self.peek_at(1) == Tok::Punct('(') {
            self.pos += 2;
            self.expect("where")?;
            call.filter = Some(self.expr()?);
            self.expect_punct(')')?;
        }
        if self.is_any(&["ignore", "respect"]) && self.is_at(1, "nulls") {
            return Err(PlanError::not_supported("IGNORE/RESPECT NULLS").at(self.at()));
        }
        if self.eat("over") {
            call.over = Some(if self.is_punct('(') {
                Over::Spec(self.window_spec()?)
            } else {
                Over::Name(self.name()?)
            });
        }
        Ok(())
    }
    pub fn order_items(&mut self) -> Result<Vec<OrderItem>> {
        self.comma_list(|p| {
            let expr = p.expr()?;
            let mut item = OrderItem { expr, descending: false, nulls_first: None, using: None };
            if p.eat("desc") {
                item.descending = true;
            } else if p.eat("using") {
                let op = p.any_operator()?;
                match op.name.as_str() {
                    "<" => {}
                    ">" => item.descending = true,
                    _ => return Err(PlanError::not_supported(format!("ORDER BY USING {op}")).at(p.at())),
                }
                item.using = Some(op);
            } else {
                p.eat("asc");
            }
            if p.eat("nulls") {
                item.nulls_first = Some(p.eat("first"));
                if item.nulls_first == Some(false) {
                    p.expect("last")?;
                }
            }
            Ok(item)
        })
    }
}

/// The two ends of a period of OVERLAPS.
fn period(e: Expr, side: &str) -> Result<Vec<Expr>> {
    match e.kind {
        ExprKind::Row { items, .. } if items.len() == 2 => Ok(items),
        _ => {
            let what = format!("wrong number of parameters on {side} side of OVERLAPS expression");
            Err(PlanError::new(PlanErrorKind::SyntaxError(what)).at(e.at))
        }
    }
}
