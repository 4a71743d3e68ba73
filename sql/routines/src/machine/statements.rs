//! Statements that the host runs: SQL in the body, EXECUTE, CALL, and the end of a transaction.

use super::runner::Runner;
use super::state::{Awaited, Control, Flow, Value, after, fail, retry};
use super::values::row_type_of;
use crate::bind::{Bound, Evaluation, Output, Parameter, Script, Shape, Typed, check_assignable};
use crate::code::{Meaning, Purpose, Shown, SiteId, Source, TargetId};
use crate::error::{
    Error, FEATURE_NOT_SUPPORTED, INVALID_TRANSACTION_TERMINATION, NO_DATA_FOUND, NOT_IN_PREREQUISITE_STATE,
    NULL_VALUE_NOT_ALLOWED, SYNTAX_ERROR, TOO_MANY_ROWS,
};
use crate::parse::Strictness;
use datum::Datum;
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::parse::cursor::CurrentOf;
use planner::parse::ddl::{Ddl, FetchCount, Session};
use planner::routine::{Language, Level, Report, Rows, Run, Sql, Want, Wanted};
use std::sync::{Arc, OnceLock};

fn controls_transaction(statement: &Statement) -> bool {
    let StatementKind::Session(session) = &statement.kind else { return false };
    matches!(
        **session,
        Session::Begin(_)
            | Session::Commit { .. }
            | Session::Rollback { .. }
            | Session::Savepoint { .. }
            | Session::ReleaseSavepoint { .. }
            | Session::RollbackToSavepoint { .. }
            | Session::PrepareTransaction { .. }
            | Session::CommitPrepared { .. }
            | Session::RollbackPrepared { .. }
    )
}

pub fn first_word(statement: &Statement) -> String {
    statement.text.chars().take_while(char::is_ascii_alphabetic).collect::<String>().to_uppercase()
}

pub fn is_write(statement: &Statement) -> bool {
    use StatementKind::{Delete, Insert, Merge, Update};
    matches!(statement.kind, Insert(_) | Update(_) | Delete(_) | Merge(_))
}

/// Why a statement cannot stand in a body in SQL, if it cannot.
pub fn refusal_in_sql(statement: &Statement) -> Option<Error> {
    let message = match statement.kind {
        StatementKind::Copy(_) => "cannot COPY to/from client in an SQL function".to_owned(),
        _ if controls_transaction(statement) => {
            format!("{} is not allowed in an SQL function", first_word(statement))
        }
        _ => return None,
    };
    Some(Error::new(FEATURE_NOT_SUPPORTED, message))
}

fn refusal_in_plpgsql(statement: &Statement, source: Source) -> Option<Error> {
    let is_dynamic = matches!(source, Source::Dynamic { .. });
    let refusal = |message: &str| Error::new(FEATURE_NOT_SUPPORTED, message);
    match &statement.kind {
        StatementKind::Copy(_) => Some(refusal("cannot COPY to/from client in PL/pgSQL")),
        StatementKind::Ddl(ddl)
            if matches!(**ddl, Ddl::CreateTableAs(_)) && first_word(statement) != "CREATE" =>
        {
            let hint = "You might want to use EXECUTE ... INTO or EXECUTE CREATE TABLE ... AS instead.";
            Some(refusal("EXECUTE of SELECT ... INTO is not implemented").with_hint(hint))
        }
        _ if !controls_transaction(statement) => None,
        _ if is_dynamic => Some(refusal("EXECUTE of transaction commands is not implemented")),
        _ => Some(refusal("unsupported transaction command in PL/pgSQL")),
    }
}

impl Runner<'_> {
    /// Before anything that a handler may have to undo: asks for the checkpoints that the open blocks lack.
    pub fn guard(&mut self) -> Flow {
        for (depth, control) in self.state.controls.iter_mut().enumerate() {
            if let Control::Guard { has_checkpoint: has_checkpoint @ false, .. } = control {
                *has_checkpoint = true;
                self.state.awaited = Awaited::Checkpoint(depth);
                return retry(Want::Checkpoint);
            }
        }
        Ok(())
    }

    /// The values of a statement's parameters. `source` tells which operands belong to it.
    pub fn params(&self, typed: &Typed, source: Source) -> Flow<Vec<Datum>> {
        let using = if let Source::Dynamic { using } = source { self.operands(using) } else { &[] };
        let value = |parameter: &Parameter| match *parameter {
            Parameter::Variable(variable) => Some(&self.state.values[variable]),
            Parameter::Field(variable, at) => match &self.state.values[variable] {
                Datum::Record(record) => record.get(at),
                _ => None,
            },
            Parameter::Operand(at) => Some(&using[at].datum),
            Parameter::Table(at) => self.call.trigger.as_ref()?.tables.get(at),
        };
        let checked = |own: &Datum| self.check_current(own).map(|()| own.clone());
        typed.parameters.iter().map(|parameter| value(parameter).map_or(Ok(Datum::Null), checked)).collect()
    }

    /// Asks the host to run a statement, or for what must come before that.
    pub fn send<T>(
        &mut self,
        (typed, source): (&Typed, Source),
        shown: Shown,
        rows: Wanted,
        may_commit: bool,
    ) -> Flow<T> {
        let refusal = match self.code.definition.language {
            Language::Sql => refusal_in_sql(&typed.sql.statement),
            Language::PlPgSql => refusal_in_plpgsql(&typed.sql.statement, source),
        };
        refusal.map_or(Ok(()), Err)?;
        self.guard()?;

        let run = Run {
            sql: self.with_cursor(&typed.sql, source)?,
            params: self.params(typed, source)?,
            rows,
            may_commit,
        };
        self.state.awaited = Awaited::Statement(shown);
        retry(Want::Run(run))
    }

    /// Puts the name of a cursor in the place of its variable in WHERE CURRENT OF.
    fn with_cursor(&self, sql: &Arc<Sql>, source: Source) -> Flow<Arc<Sql>> {
        let Source::Site(site) = source else { return Ok(sql.clone()) };
        let is_cursor = |variable: &usize| self.layout.shapes[*variable].ty.id == datum::TypeId::REFCURSOR;
        let Some(variable) = self.code.sites[site].cursor.filter(is_cursor) else { return Ok(sql.clone()) };

        let mut statement = Statement::clone(&sql.statement);
        statement
            .kind
            .set_current_of(CurrentOf { cursor: self.cursor_name(variable)?.to_string(), key: None });
        Ok(Arc::new(Sql { statement: Arc::new(statement), types: sql.types.clone(), kept: OnceLock::new() }))
    }

    pub fn rows_of_site(
        &mut self,
        site: SiteId,
        bound: &Bound,
        wanted: Wanted,
        may_commit: bool,
    ) -> Flow<Rows> {
        if let Some(rows) = self.state.received.take() {
            return Ok(rows);
        }
        let mut shown = self.code.sites[site].shown.clone();
        match &bound.evaluation {
            Evaluation::Simple { columns, values } => {
                let row = values.iter().map(|value| self.value_of(value, site)).collect::<Flow<_>>()?;
                return Ok(Rows { columns: Some(columns.clone()), rows: vec![row], count: 1 });
            }
            Evaluation::Calling => shown.label = shown.label.filter(|label| *label == Shown::STATEMENT),
            Evaluation::Call { .. } | Evaluation::Statement => {}
        }
        self.send((&bound.typed, Source::Site(site)), shown, wanted, may_commit)
    }

    /// The statements of the EXECUTE at hand, whose text lies below so many operands.
    pub fn script(&mut self, using: usize) -> Flow<Arc<Script>> {
        if let Some((script, _)) = &self.state.script {
            return Ok(script.clone());
        }
        let (text, values) = self.operands(1 + using).split_at(1);
        let Some(text) = self.text_of(&text[0])?.map(Arc::<str>::from) else {
            return fail(NULL_VALUE_NOT_ALLOWED, "query string argument of EXECUTE is null");
        };
        let shape = |value: &Value| match &value.datum {
            Datum::Record(record) if value.ty.id == datum::TypeId::RECORD => {
                Shape::of_row(row_type_of(record))
            }
            _ => Shape::plain(value.ty),
        };

        let script = self.program.cache.script(
            text.clone(),
            values.iter().map(shape).collect(),
            self.trigger_with_tables(),
            &self.code.definition,
        );
        let script = script.map_err(|error| self.located(error, &Shown::statement(text)))?;
        self.state.script = Some((script.clone(), 0));
        Ok(script)
    }

    /// The result is that of the last statement.
    fn rows_of_script(&mut self, using: usize, wanted: Wanted) -> Flow<Rows> {
        let (script, received) = (self.script(using)?, self.state.received.take());
        let done = self.state.script.as_mut().map_or(0, |(_, done)| {
            *done += usize::from(received.is_some());
            *done
        });
        match script.statements.get(done) {
            Some(typed) => self.send(
                (typed, Source::Dynamic { using }),
                Shown::statement(script.text.clone()),
                wanted,
                false,
            ),
            None => Ok(received.unwrap_or_default()),
        }
    }

    pub fn rows_of(&mut self, source: Source, wanted: Wanted) -> Flow<Rows> {
        match source {
            Source::Site(site) => {
                let bound = self.bound(site)?;
                self.rows_of_site(site, &bound, wanted, false)
            }
            Source::Dynamic { using } => self.rows_of_script(using, wanted),
        }
    }

    /// The statement of a site; `None` for EXECUTE.
    fn statement_of(&self, source: Source) -> Option<&Statement> {
        if let Source::Site(site) = source { Some(&self.code.sites[site].statement) } else { None }
    }

    pub fn run(&mut self, source: Source, purpose: Purpose) -> Flow {
        let wanted = match (purpose, self.statement_of(source)) {
            (Purpose::Effect | Purpose::Discard, _) => Wanted::Count,
            (Purpose::Into { is_strict }, Some(statement)) => {
                let counts =
                    is_strict || is_write(statement) || self.strictness("too_many_rows") != Strictness::Off;
                Wanted::First(1 + usize::from(counts))
            }
            (Purpose::FirstRow | Purpose::Call, _) => Wanted::First(1),
            (Purpose::AllRows | Purpose::Into { .. }, _) => Wanted::All,
        };
        let result = match (purpose, source) {
            (Purpose::Call, Source::Site(site)) => self.rows_of_call(site)?,
            _ => self.rows_of(source, wanted)?,
        };

        let statement = self.statement_of(source);
        let is_query = statement.is_some_and(|statement| matches!(statement.kind, StatementKind::Query(_)));
        let sets_found = is_query || statement.is_some_and(is_write) || purpose == Purpose::AllRows;
        if purpose == Purpose::Effect && result.columns.is_some() {
            let error = Error::new(SYNTAX_ERROR, "query has no destination for result data");
            let hint = "If you want to discard the results of a SELECT, use PERFORM instead.";
            return Err(if is_query { error.with_hint(hint) } else { error }.into());
        }
        if sets_found {
            self.set_found(result.count > 0);
        }
        (self.state.row_count, self.state.result) = (result.count, result);
        Ok(())
    }

    fn rows_of_call(&mut self, site: SiteId) -> Flow<Rows> {
        let may_commit = self.call.may_commit && !self.is_guarded() && !self.is_in_writing_loop();
        if may_commit {
            self.drain_loops()?;
        }
        if self.state.received.is_none() {
            self.output_targets(site)?;
        }
        let bound = self.bound(site)?;
        self.rows_of_site(site, &bound, Wanted::First(1), may_commit)
    }

    /// The variables that a CALL passes for the output parameters of its procedure.
    fn output_targets(&self, site: SiteId) -> Flow<Vec<Meaning>> {
        let bound = self.bound(site)?;
        let Evaluation::Call { outputs } = &bound.evaluation else { return Ok(Vec::new()) };
        let target = |output: &Output| {
            let references = &self.code.sites[site].references;
            let reference =
                references.iter().find(|reference| Some(&reference.name) == output.argument.as_ref());
            let Some(meaning) = reference.and_then(|reference| self.layout.meaning(reference)) else {
                let parameter = &output.parameter;
                let what = "is an output parameter but corresponding argument is not writable";
                return fail(SYNTAX_ERROR, format!("procedure parameter {parameter} {what}"));
            };
            check_assignable(&self.code.variables[meaning.variable])?;
            Ok(meaning.clone())
        };
        outputs.iter().map(target).collect()
    }

    pub fn take_outputs(&mut self, site: SiteId) -> Flow {
        let Rows { columns: Some(columns), rows, .. } = self.state.result.clone() else { return Ok(()) };
        let values = rows.into_iter().flatten().zip(&columns.types);
        for (target, (datum, ty)) in self.output_targets(site)?.iter().zip(values) {
            self.store(target, Value { datum, ty: *ty })?;
        }
        Ok(())
    }

    /// Assigns the first row of the last result. `source` is `None` after FETCH.
    pub fn take_row(&mut self, targets: &[TargetId], source: Option<Source>, is_strict: bool) -> Flow {
        let Some(columns) = self.state.result.columns.clone() else {
            return fail(SYNTAX_ERROR, "INTO used with a command that cannot return data");
        };
        match (self.state.result.rows.len(), source) {
            (0, Some(source)) if is_strict => {
                return Err(Error::new(NO_DATA_FOUND, "query returned no rows")
                    .with_detail(self.shown_params(source)?)
                    .into());
            }
            (2.., Some(source)) => self.report_further_rows(source, is_strict)?,
            _ => {}
        }

        self.state.result.rows.truncate(1);
        let row = self.state.result.rows.first().cloned();
        self.store_row(targets, &columns, row.as_deref())
    }

    fn report_further_rows(&mut self, source: Source, is_strict: bool) -> Flow {
        let statement = self.statement_of(source);
        let strictness = match statement {
            _ if is_strict || statement.is_some_and(is_write) => Strictness::Refuse,
            Some(_) => self.strictness("too_many_rows"),
            None => Strictness::Off,
        };
        if strictness == Strictness::Off {
            return Ok(());
        }

        let report = Report {
            code: TOO_MANY_ROWS,
            message: "query returned more than one row".to_owned(),
            detail: self.shown_params(source)?,
            hint: statement.map(|_| "Make sure the query returns a single row, or use LIMIT 1.".to_owned()),
            ..Report::default()
        };
        if strictness == Strictness::Refuse {
            return Err(Error::from(report).into());
        }
        self.notice(Report { level: Level::Warning, ..report });
        Ok(())
    }

    /// The DETAIL that `print_strict_params` asks for.
    fn shown_params(&self, source: Source) -> Flow<Option<String>> {
        if !self.code.prints_strict_params {
            return Ok(None);
        }
        let named: Vec<(String, Value)> = match source {
            Source::Dynamic { using } => {
                (1..).map(|number| format!("${number}")).zip(self.operands(using).to_vec()).collect()
            }
            Source::Site(site) => {
                let references = self.code.sites[site].references.iter();
                let mut meanings: Vec<_> =
                    references.filter_map(|reference| self.layout.meaning(reference)).collect();
                meanings.sort_by_key(|meaning| meaning.variable);
                meanings.dedup();
                let name = |meaning: &Meaning| {
                    meaning.field.as_ref().unwrap_or(&self.code.variables[meaning.variable].name).clone()
                };
                meanings
                    .into_iter()
                    .filter_map(|meaning| Some((name(meaning), self.load(meaning).ok()?)))
                    .collect()
            }
        };

        let mut shown = Vec::new();
        for (name, value) in named {
            let quoted = self.text_of(&value)?.map(|text| format!("'{}'", text.replace('\'', "''")));
            shown.push(format!("{name} = {}", quoted.as_deref().unwrap_or("NULL")));
        }
        Ok((!shown.is_empty()).then(|| format!("parameters: {}", shown.join(", "))))
    }

    fn is_in_writing_loop(&self) -> bool {
        self.state.controls.iter().any(|control| matches!(control, Control::Rows(rows) if rows.writes))
    }

    /// `want` is `Commit` or `Rollback`.
    pub fn end_transaction(&mut self, want: Want) -> Flow {
        if !self.call.may_commit {
            return fail(INVALID_TRANSACTION_TERMINATION, "invalid transaction termination");
        }
        if self.is_guarded() {
            let verb = if matches!(want, Want::Commit { .. }) { "commit" } else { "roll back" };
            return fail(
                INVALID_TRANSACTION_TERMINATION,
                format!("cannot {verb} while a subtransaction is active"),
            );
        }
        if self.is_in_writing_loop() {
            let message = "cannot perform transaction commands inside a cursor loop that is not read-only";
            return fail(NOT_IN_PREREQUISITE_STATE, message);
        }
        self.drain_loops()?;
        after(want)
    }

    /// Reads the rest of each open loop's rows, and closes its cursor, which would not outlive the transaction.
    fn drain_loops(&mut self) -> Flow {
        for control in &mut self.state.controls {
            let Control::Rows(rows) = control else { continue };
            let Some(cursor) = rows.cursor.clone() else { continue };
            if let Some(rest) = self.state.received.take() {
                rows.rows.extend(rest.rows);
                rows.is_exhausted = true;
            }
            if !rows.is_exhausted {
                return retry(Want::Fetch { cursor, count: FetchCount::All, is_move: false });
            }
            rows.cursor = None;
            return retry(Want::Close { cursor });
        }
        Ok(())
    }
}
