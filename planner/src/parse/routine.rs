//! CREATE, ALTER and DROP of functions and procedures, and the names by which other statements mean one.

pub use super::ddl::routine::*;

use super::ast::{Statement, StatementKind};
use super::ddl::{Ddl, ObjectName, Session, SetValue};
use super::lexer::Tok;
use super::parser::Parser;
use super::words;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::routine::{BodyForm, DeclaredVolatility, Mode, Parallel, RoutineKind};

fn syntax_error(what: &str, at: usize) -> PlanError {
    PlanError::new(PlanErrorKind::SyntaxError(what.to_owned())).at(at)
}

/// Gives an option its value, which it must not have yet.
fn set_once<T>(option: &mut Option<T>, value: T, at: usize) -> Result<()> {
    match option.replace(value) {
        Some(_) => Err(syntax_error("conflicting or redundant options", at)),
        None => Ok(()),
    }
}

fn statement(routine: RoutineStatement) -> Ddl {
    Ddl::Routine(Box::new(routine))
}

impl Parser<'_> {
    /// Takes FUNCTION or one of its kin.
    pub(super) fn routine_word(&mut self) -> Option<RoutineWord> {
        use RoutineWord::{Aggregate, Cast, Function, Operator, Procedure, Routine};
        [Function, Procedure, Routine, Aggregate, Operator, Cast]
            .into_iter()
            .find(|word| self.routine_word_of_kind(*word))
    }

    /// The name of a function, which may be a word such as `left` that no table can have.
    pub(super) fn function_name(&mut self) -> Result<ObjectName> {
        let Some(name) = self.word().filter(|word| words::is_type_func(word)).map(str::to_owned) else {
            return self.object_name();
        };
        let at = self.at();
        self.pos += 1;
        Ok(ObjectName { database: None, schema: None, name, at, only: false })
    }

    /// `name [(parameters)]`.
    pub(super) fn routine_name(&mut self, word: RoutineWord) -> Result<RoutineName> {
        let name = match word {
            RoutineWord::Operator => return self.operator_name(),
            RoutineWord::Cast => return self.cast_name(),
            _ => self.function_name()?,
        };
        let parameters = match word {
            RoutineWord::Aggregate => Some(self.aggregate_parameters()?),
            _ if self.is_punct('(') => Some(self.routine_parameters(Self::parameter)?),
            _ => None,
        };
        Ok(RoutineName { word, name, parameters })
    }

    /// `(*)`, or a list in which ORDER BY may stand for a comma.
    pub(super) fn aggregate_parameters(&mut self) -> Result<Vec<WrittenParameter>> {
        self.expect_punct('(')?;
        let mut parameters = Vec::new();
        if !self.eat_op("*") {
            if !self.is("order") {
                parameters = self.comma_list(Self::parameter)?;
            }
            if self.eat_all(&["order", "by"]) {
                parameters.extend(self.comma_list(Self::parameter)?);
            }
        }
        self.expect_punct(')').map(|()| parameters)
    }

    fn routine_parameters(
        &mut self,
        one: fn(&mut Self) -> Result<WrittenParameter>,
    ) -> Result<Vec<WrittenParameter>> {
        self.expect_punct('(')?;
        let parameters = if self.is_punct(')') { Vec::new() } else { self.comma_list(one)? };
        self.expect_punct(')').map(|()| parameters)
    }

    fn mode(&mut self) -> Option<Mode> {
        if self.eat_all(&["in", "out"]) {
            return Some(Mode::InOut);
        }
        let all =
            [("in", Mode::In), ("out", Mode::Out), ("inout", Mode::InOut), ("variadic", Mode::Variadic)];
        all.into_iter().find(|(word, _)| self.eat(word)).map(|(_, mode)| mode)
    }

    fn parameter_name(&mut self) -> Result<String> {
        match self.word() {
            Some(word) if words::is_reserved(word) || words::is_col_name(word) => self.unexpected(),
            _ => self.label(),
        }
    }

    /// `[mode] [name] type`, where the mode may also follow the name.
    fn parameter(&mut self) -> Result<WrittenParameter> {
        let mode = self.mode();

        // A word is the name unless a type ends with it.
        let first = self.pos;
        if let Ok(ty) = self.parameter_type()
            && (self.is_punct(',')
                || self.is_punct(')')
                || self.is_op("=")
                || self.is_any(&["default", "order"]))
        {
            return Ok(WrittenParameter { name: String::new(), mode, ty, default: None });
        }
        self.pos = first;

        let name = if self.is("setof") { String::new() } else { self.parameter_name()? };
        let mode = mode.or_else(|| self.mode());
        Ok(WrittenParameter { name, mode, ty: self.parameter_type()?, default: None })
    }

    fn parameter_with_default(&mut self) -> Result<WrittenParameter> {
        let mut parameter = self.parameter()?;
        if self.eat("default") || self.eat_op("=") {
            let start = self.start();
            parameter.default = Some((self.expr()?, self.text_since(start)));
        }
        Ok(parameter)
    }

    fn parameter_type(&mut self) -> Result<WrittenType> {
        if self.is("setof") {
            let what = "functions cannot accept set arguments".to_owned();
            return Err(PlanErrorKind::InvalidFunctionDefinition(what).into());
        }

        let dots = (0..).take_while(|n| *self.peek_at(2 * n + 1) == Tok::Punct('.')).count();
        if dots == 0 || !matches!(self.peek_at(2 * dots + 1), Tok::Op(op) if op == "%") {
            return self.type_name().map(WrittenType::Named);
        }
        let ObjectName { database: schema, schema: table, name: column, at, only } = self.object_name()?;
        self.pos += 1;
        self.expect("type")?;
        let table = ObjectName { database: None, schema, name: table.unwrap_or_default(), at, only };
        Ok(WrittenType::OfColumn { table, column })
    }

    /// What follows CREATE, if it makes a function or a procedure.
    pub(super) fn create_routine(&mut self, at: usize) -> Result<Option<Ddl>> {
        let first = self.pos;
        let or_replace = self.eat_all(&["or", "replace"]);
        let kinds = [RoutineKind::Function, RoutineKind::Procedure];
        let Some(kind) = kinds.into_iter().find(|kind| self.eat(kind.name())) else {
            self.pos = first;
            return Ok(None);
        };

        // `$1` in the statement is a parameter of the routine.
        let of_statement = self.parameters;
        let mut create = CreateRoutine {
            kind,
            or_replace,
            name: self.function_name()?,
            parameters: self.routine_parameters(Self::parameter_with_default)?,
            returns: None,
            returns_set: false,
            language: None,
            quoted: Vec::new(),
            standard: None,
            options: RoutineOptions::default(),
            at,
        };
        if kind == RoutineKind::Function && !self.is_at(1, "null") && self.eat("returns") {
            self.result_clause(&mut create)?;
        }
        self.definition_clauses(&mut create)?;
        create.standard = self.standard_body()?;
        self.parameters = of_statement;
        Ok(Some(statement(RoutineStatement::Create(create))))
    }

    fn result_clause(&mut self, create: &mut CreateRoutine) -> Result<()> {
        if !self.eat("table") {
            create.returns_set = self.eat("setof");
            create.returns = Some(self.parameter_type()?);
            return Ok(());
        }

        let columns = self.paren_list(|p| {
            let (name, ty) = (p.parameter_name()?, p.parameter_type()?);
            Ok(WrittenParameter { name, mode: Some(Mode::Table), ty, default: None })
        })?;
        if create.parameters.iter().any(|parameter| parameter.mode().is_output()) {
            return Err(syntax_error("OUT and INOUT arguments aren't allowed in TABLE functions", 0));
        }
        create.parameters.extend(columns);
        create.returns_set = true;
        Ok(())
    }

    fn definition_clauses(&mut self, create: &mut CreateRoutine) -> Result<()> {
        let mut quoted = None;
        loop {
            let at = self.at();
            if self.eat("language") {
                let name = if matches!(self.peek(), Tok::String(_)) { self.string()? } else { self.role()? };
                set_once(&mut create.language, name, at)?;
            } else if self.eat("as") {
                let mut texts = vec![self.string()?];
                if self.eat_punct(',') {
                    texts.push(self.string()?);
                }
                set_once(&mut quoted, texts, at)?;
            } else if self.is("window") && create.kind == RoutineKind::Procedure {
                self.pos += 1;
                create.options.of_function_at.get_or_insert(at);
            } else if self.is_any(&["window", "transform"]) {
                let clause = self.label()?.to_uppercase();
                return Err(
                    PlanError::not_supported(format!("{clause} in the definition of a routine")).at(at)
                );
            } else if !self.routine_option(&mut create.options)? {
                create.quoted = quoted.unwrap_or_default();
                return Ok(());
            }
        }
    }

    /// Takes one clause, and says whether there was one.
    fn routine_option(&mut self, options: &mut RoutineOptions) -> Result<bool> {
        let at = self.at();
        if self.eat_all(&["external", "security"]) || self.eat("security") {
            let is_definer = self.eat("definer");
            if !is_definer {
                self.expect("invoker")?;
            }
            set_once(&mut options.is_security_definer, is_definer, at)?;
        } else if self.is_any(&["set", "reset"]) {
            options.settings.push(self.routine_setting()?);
        } else if self.function_option(options)? {
            options.of_function_at.get_or_insert(at);
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    /// As `routine_option`, for those that only functions have.
    fn function_option(&mut self, options: &mut RoutineOptions) -> Result<bool> {
        use DeclaredVolatility::{Immutable, Stable, Volatile};

        let at = self.at();
        let volatilities = [("immutable", Immutable), ("stable", Stable), ("volatile", Volatile)];
        if let Some((_, volatility)) = volatilities.into_iter().find(|(word, _)| self.eat(word)) {
            set_once(&mut options.volatility, volatility, at)?;
        } else if self.eat("strict") || self.eat_all(&["returns", "null", "on", "null", "input"]) {
            set_once(&mut options.is_strict, true, at)?;
        } else if self.eat_all(&["called", "on", "null", "input"]) {
            set_once(&mut options.is_strict, false, at)?;
        } else if self.eat("leakproof") {
            set_once(&mut options.is_leakproof, true, at)?;
        } else if self.eat_all(&["not", "leakproof"]) {
            set_once(&mut options.is_leakproof, false, at)?;
        } else if self.eat("cost") {
            set_once(&mut options.cost, self.estimate("COST")?, at)?;
        } else if self.eat("rows") {
            set_once(&mut options.rows, self.estimate("ROWS")?, at)?;
        } else if self.eat("parallel") {
            let parallel = match self.name()?.as_str() {
                "safe" => Parallel::Safe,
                "restricted" => Parallel::Restricted,
                "unsafe" => Parallel::Unsafe,
                _ => {
                    return Err(syntax_error(
                        "parameter \"parallel\" must be SAFE, RESTRICTED, or UNSAFE",
                        0,
                    ));
                }
            };
            set_once(&mut options.parallel, parallel, at)?;
        } else if self.is("support") {
            return Err(PlanError::not_supported("SUPPORT in the definition of a routine").at(at));
        } else {
            return Ok(false);
        }
        Ok(true)
    }

    fn estimate(&mut self, clause: &str) -> Result<f32> {
        let is_negative = !self.eat_op("+") && self.eat_op("-");
        let Tok::Number(text) = self.peek().clone() else { return self.unexpected() };
        self.pos += 1;
        let number = text.parse::<f32>().ok().filter(|number| *number > 0.0 && !is_negative);
        number
            .ok_or_else(|| PlanErrorKind::InvalidParameterValue(format!("{clause} must be positive")).into())
    }

    /// SET also has its forms with key words here, such as SET TIME ZONE.
    fn routine_setting(&mut self) -> Result<(String, Option<SetValue>)> {
        let first = self.pos;
        match self.session()? {
            Some(Session::Set { name, value, local: false }) => Ok((name, Some(value))),
            Some(Session::Reset { name }) => Ok((name.unwrap_or_else(|| "all".to_owned()), None)),
            _ => Err(self.unexpected_at(first + 1)),
        }
    }

    fn standard_body(&mut self) -> Result<Option<StandardBody>> {
        if self.is("return") {
            return Ok(Some(StandardBody {
                form: BodyForm::Return,
                statements: vec![self.body_statement()?],
            }));
        }
        if !self.eat_all(&["begin", "atomic"]) {
            return Ok(None);
        }

        let mut statements = Vec::new();
        while !self.eat("end") {
            if !self.is_punct(';') {
                statements.push(self.body_statement()?);
            }
            self.expect_punct(';')?;
        }
        Ok(Some(StandardBody { form: BodyForm::Atomic, statements }))
    }

    fn body_statement(&mut self) -> Result<Statement> {
        let (first, start) = (self.pos, self.start());
        let is_return = self.eat("return");
        if is_return {
            // Only an expression may follow. It is then read once more, as a select list.
            self.expr()?;
            let end = std::mem::replace(&mut self.pos, first);
            self.tokens[first].tok = Tok::Ident { name: "select".to_owned(), quoted: false };
            let statement = self.inner_statement()?;
            if self.pos != end {
                return Err(self.unexpected_at(end));
            }
            let text = format!("SELECT{}", &self.text_since(start)["return".len()..]);
            return Ok(Statement { text: text.into(), ..statement });
        }

        let statement = self.inner_statement()?;
        statement.refuse_as_of("the body of a routine")?;
        let is_query = matches!(
            statement.kind,
            StatementKind::Query(_)
                | StatementKind::Insert(_)
                | StatementKind::Update(_)
                | StatementKind::Delete(_)
        );
        if is_query {
            return Ok(statement);
        }
        let words = if matches!(statement.kind, StatementKind::Ddl(_)) { 2 } else { 1 };
        let tag = statement.text.split_whitespace().take(words).collect::<Vec<_>>().join(" ").to_uppercase();
        let what = format!("{tag} is not yet supported in unquoted SQL function body");
        Err(PlanErrorKind::FeatureNotSupported(what).into())
    }

    /// What follows ALTER and the word.
    pub(super) fn alter_routine(&mut self, word: RoutineWord) -> Result<Ddl> {
        if word == RoutineWord::Cast {
            return Err(self.unexpected_at(self.pos - 1));
        }
        let routine = self.routine_name(word)?;
        let action = if word != RoutineWord::Operator && self.eat_all(&["rename", "to"]) {
            AlterRoutine::Rename(self.name()?)
        } else if self.eat_all(&["owner", "to"]) {
            AlterRoutine::Owner(self.role()?)
        } else if self.are(&["set", "schema"]) && matches!(self.peek_at(2), Tok::Ident { .. }) {
            self.pos += 2;
            AlterRoutine::SetSchema(self.name()?)
        } else if word == RoutineWord::Operator {
            self.expect("set")?;
            return Err(PlanError::not_supported("ALTER OPERATOR ... SET of an estimator").at(self.at()));
        } else if self.is("depends") || self.are(&["no", "depends"]) {
            return Err(PlanError::not_supported("DEPENDS ON EXTENSION").at(self.at()));
        } else {
            let mut options = RoutineOptions::default();
            if word == RoutineWord::Aggregate || !self.routine_option(&mut options)? {
                return self.unexpected();
            }
            while self.routine_option(&mut options)? {}
            self.eat("restrict");
            AlterRoutine::Options(options)
        };
        Ok(statement(RoutineStatement::Alter { routine, action }))
    }

    /// What follows DROP and the word.
    pub(super) fn drop_routine(&mut self, word: RoutineWord) -> Result<Ddl> {
        let if_exists = self.eat_if_exists();
        let routines = self.comma_list(|p| p.routine_name(word))?;
        Ok(statement(RoutineStatement::Drop { word, routines, if_exists, cascade: self.cascade() }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn created(sql: &str) -> CreateRoutine {
        let kind = crate::parse::parse(sql).unwrap().remove(0).kind;
        let StatementKind::Ddl(ddl) = kind else { panic!("{kind:?}") };
        let Ddl::Routine(routine) = *ddl else { panic!("{ddl:?}") };
        let RoutineStatement::Create(create) = *routine else { panic!("{routine:?}") };
        create
    }

    #[test]
    fn a_word_is_a_name_unless_a_type_ends_with_it() {
        let create = created(
            "create function f(double precision, double double precision, text, text text, out x t.c%type, \
             y in out timestamp(3) with time zone, variadic int[] = '{}') as ''",
        );
        let shown = |own: &WrittenParameter| format!("{:?} {}:{}", own.mode(), own.name, own.ty);
        let wanted = [
            "In :float8",
            "In double:float8",
            "In :text",
            "In text:text",
            "Out x:t.c%TYPE",
            "InOut y:timestamptz",
            "Variadic :int4[]",
        ];
        assert_eq!(create.parameters.iter().map(shown).collect::<Vec<_>>(), wanted);
    }

    #[test]
    fn semicolons_of_an_atomic_body_do_not_end_the_statement() {
        let sql = "create function f(int) returns int begin atomic ; select case when true then 1 end; RETURN $1; end; select 2";
        let body = created(sql).standard.unwrap();
        let texts: Vec<&str> = body.statements.iter().map(|statement| &*statement.text).collect();
        assert_eq!(texts, ["select case when true then 1 end", "SELECT $1"]);

        let all = crate::parse::parse(sql).unwrap();
        assert_eq!((all.len(), all[0].parameters), (2, 0));
    }
}
