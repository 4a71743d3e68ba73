//! Statements that act on the rows of a query: CockroachDB's SPLIT AT, and the functions by which Citus distributes a table.
//!
//! These functions change the catalog, which no expression can. A SELECT of one such call therefore becomes a statement of its own,
//! whose query selects the arguments.

use super::ast::{
    Call, Expr, ExprKind, Query, Select, SelectItem, SetExpr, Statement, StatementKind, TableExpr, TypeName,
};
use super::ddl::{ObjectName, PolicyCall, Session};
use super::parser::Parser;
use crate::error::{PlanError, PlanErrorKind, Result};
use catalog::reshard::Goal;
use datum::TypeId;

/// In the place of a parameter's type: the argument keeps its own.
const ANY: &str = "any";

/// ALTER TABLE or ALTER INDEX with SPLIT or UNSPLIT.
#[derive(Clone, Debug)]
pub struct Split {
    /// A table, or an index.
    pub relation: ObjectName,
    /// Of `table@index`.
    pub index: Option<String>,
    pub verb: SplitVerb,
    /// `None`: ALL.
    pub query: Option<Statement>,
    /// Selects the time of WITH EXPIRATION.
    pub expiration: Option<Statement>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SplitVerb {
    Split,
    Unsplit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CitusFunction {
    CreateDistributedTable,
    CreateReferenceTable,
    UndistributeTable,
    AlterDistributedTable,
    Tenant(TenantFunction),
    Rebalance(RebalanceFunction),
}

/// These act on ranges, and at once. Citus has only the first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TenantFunction {
    Isolate,
    Place,
    Release,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RebalanceFunction {
    Start,
    Wait,
    Stop,
}

#[derive(Clone, Debug)]
pub struct CitusCall {
    pub function: CitusFunction,
    /// The name of the result's column.
    pub label: String,
    /// Gives the arguments of one call in each row, in the order of the parameters. The table comes as text.
    pub query: Statement,
}

/// What one call asks of its table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Distribution {
    ByColumn { column: String, colocation: Colocation, shard_count: Option<i32> },
    Reference,
    None,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Colocation {
    Default,
    None,
    With(ObjectName),
}

/// A statement that begins a reshard, or moves one on.
#[derive(Clone, Debug)]
pub struct ReshardStatement {
    pub target: ReshardTarget,
    pub action: ReshardAction,
    pub pace: Pace,
}

#[derive(Clone, Debug)]
pub enum ReshardTarget {
    Table {
        name: ObjectName,
        if_exists: bool,
    },
    /// The tables that use a module.
    Module(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReshardAction {
    /// Names the key that the table is to have, whatever it has now or is getting.
    To(WantedKey),
    /// RESHARD with a verb, which is the goal of the `Pace`.
    Steer,
    /// A fault on request: damages the new shape, so that the next comparison fails.
    InjectWrongRow,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WantedKey {
    /// SET SHARD BY.
    Module(PolicyCall),
    /// DROP SHARD BY.
    NoModule,
    Distribution(NewDistribution),
}

/// The arguments of `alter_distributed_table`. What is `None` stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewDistribution {
    pub column: Option<String>,
    pub shard_count: Option<i32>,
    pub colocation: Option<Colocation>,
    pub cascades: Option<bool>,
}

/// How far a statement takes a reshard, and whether it returns before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pace {
    pub goal: Goal,
    pub is_detached: bool,
}

impl Pace {
    /// That of a statement which says nothing.
    pub const THROUGH: Pace = Pace { goal: Goal::Complete, is_detached: false };

    /// The goal of a reshard that is to rest before this stage.
    pub fn goal_before(stage: &str) -> Option<Goal> {
        match stage {
            "switch" => Some(Goal::Verify),
            "complete" => Some(Goal::Switch),
            _ => None,
        }
    }
}

impl CitusFunction {
    fn called_by(expr: &Expr) -> Option<(CitusFunction, &Call)> {
        let ExprKind::Call(call) = &expr.kind else { return None };
        let (name, schema) = call.name.split_last()?;
        let function = match name.as_str() {
            "create_distributed_table" => CitusFunction::CreateDistributedTable,
            "create_reference_table" => CitusFunction::CreateReferenceTable,
            "undistribute_table" => CitusFunction::UndistributeTable,
            "alter_distributed_table" => CitusFunction::AlterDistributedTable,
            "isolate_tenant_to_new_shard" => CitusFunction::Tenant(TenantFunction::Isolate),
            "meridian_place_tenant" => CitusFunction::Tenant(TenantFunction::Place),
            "meridian_release_tenant" => CitusFunction::Tenant(TenantFunction::Release),
            "citus_rebalance_start" => CitusFunction::Rebalance(RebalanceFunction::Start),
            "citus_rebalance_wait" => CitusFunction::Rebalance(RebalanceFunction::Wait),
            "citus_rebalance_stop" => CitusFunction::Rebalance(RebalanceFunction::Stop),
            _ => return None,
        };
        schema.iter().all(|schema| schema == "pg_catalog").then_some((function, &**call))
    }

    pub fn result_type(self) -> TypeId {
        match self {
            CitusFunction::Tenant(TenantFunction::Release) => TypeId::BOOL,
            CitusFunction::Tenant(_) | CitusFunction::Rebalance(RebalanceFunction::Start) => TypeId::INT8,
            _ => TypeId::VOID,
        }
    }

    /// Names and types of the parameters, and how many have no default.
    fn parameters(self) -> (&'static [(&'static str, &'static str)], usize) {
        const TABLE: (&str, &str) = ("table_name", "regclass");
        const TENANT: (&str, &str) = ("tenant_id", ANY);
        const MODE: (&str, &str) = ("shard_transfer_mode", "text");
        match self {
            CitusFunction::Tenant(TenantFunction::Isolate) => {
                (&[TABLE, TENANT, ("cascade_option", "text"), MODE], 2)
            }
            CitusFunction::Tenant(TenantFunction::Place) => {
                (&[TABLE, TENANT, ("cell_class", "text"), ("copies", "int4")], 2)
            }
            CitusFunction::Tenant(TenantFunction::Release) => (&[TABLE, TENANT], 2),
            CitusFunction::Rebalance(RebalanceFunction::Start) => (
                &[
                    ("rebalance_strategy", "text"),
                    ("drain_only", "bool"),
                    MODE,
                    ("parallel_transfer_reference_tables", "bool"),
                    ("parallel_transfer_colocated_shards", "bool"),
                ],
                0,
            ),
            CitusFunction::Rebalance(_) => (&[], 0),
            CitusFunction::CreateDistributedTable => (
                &[
                    TABLE,
                    ("distribution_column", "text"),
                    ("distribution_type", "text"),
                    ("colocate_with", "text"),
                    ("shard_count", "int4"),
                ],
                2,
            ),
            CitusFunction::CreateReferenceTable => (&[TABLE], 1),
            CitusFunction::UndistributeTable => (&[TABLE, ("cascade_via_foreign_keys", "bool")], 1),
            // Citus lacks the last two.
            CitusFunction::AlterDistributedTable => (
                &[
                    TABLE,
                    ("distribution_column", "text"),
                    ("shard_count", "int4"),
                    ("colocate_with", "text"),
                    ("cascade_to_colocated", "bool"),
                    ("rest_before", "text"),
                    ("detached", "bool"),
                ],
                1,
            ),
        }
    }

    /// One expression for each parameter, NULL where the call gives none.
    fn arguments(self, call: &Call, at: usize) -> Result<Vec<Expr>> {
        let (parameters, required) = self.parameters();
        let mismatch = || {
            let listed: Vec<String> = parameters.iter().map(|(name, ty)| format!("{name} {ty}")).collect();
            let name = call.name.join(".");
            PlanError::new(PlanErrorKind::UndefinedFunction(format!(
                "function {name} does not take these arguments"
            )))
            .with_hint(format!("It is {name}({}).", listed.join(", ")))
            .at(at)
        };
        if *call != Call::plain(call.name.clone(), call.args.clone()) {
            return Err(mismatch());
        }

        let mut given: Vec<Option<Expr>> = vec![None; parameters.len()];
        for (position, argument) in call.args.iter().enumerate() {
            let named = |name: &String| parameters.iter().position(|(own, _)| own == name);
            let place = argument.name.as_ref().map_or(Some(position), named).and_then(|n| given.get_mut(n));
            *place.filter(|place| place.is_none()).ok_or_else(mismatch)? = Some(argument.expr.clone());
        }
        if given[..required].contains(&None) {
            return Err(mismatch());
        }

        let values = given.into_iter().map(|value| value.unwrap_or_else(|| Expr::new(at, ExprKind::Null)));
        let typed = |(value, (_, ty)): (Expr, &(&str, &str))| match *ty {
            ANY => value,
            "regclass" => cast(cast(value, ty), "text"),
            _ => cast(value, ty),
        };
        let mut values: Vec<Expr> = values.zip(parameters).map(typed).collect();
        if values.is_empty() {
            // A call without arguments is a row too.
            values.push(cast(Expr::new(at, ExprKind::Null), "text"));
        }
        Ok(values)
    }
}

/// Turns `SELECT * FROM f(...)` into `SELECT f(...)` for these functions.
fn lift_call(select: &mut Select) {
    if let [TableExpr::Function { calls, ordinality: false, alias: None, .. }] = &select.from[..]
        && let ([function], [item]) = (&calls[..], &mut select.items[..])
        && matches!(&item.expr.kind, ExprKind::Star(table) if table.is_empty())
        && CitusFunction::called_by(&function.expr).is_some()
    {
        item.expr = function.expr.clone();
        select.from.clear();
    }
}

fn cast(expr: Expr, name: &str) -> Expr {
    let (at, schema, name) = (expr.at, Some("pg_catalog".to_owned()), name.to_owned());
    let ty = TypeName { schema, name, modifiers: Vec::new(), interval_fields: None, array: false, at };
    Expr::new(at, ExprKind::Cast { expr: Box::new(expr), ty })
}

impl Parser<'_> {
    /// The statement of a query that began at the token `first`.
    pub(super) fn query_or_citus_call(&self, mut query: Query, first: usize) -> Result<StatementKind> {
        let SetExpr::Select(select) = &mut query.body else {
            return Ok(StatementKind::Query(Box::new(query)));
        };
        lift_call(select);
        let called = select.items.iter().find_map(|item| Some((item, CitusFunction::called_by(&item.expr)?)));
        let Some((item, (function, call))) = called else { return Ok(StatementKind::Query(Box::new(query))) };

        let name = call.name.last().cloned().unwrap_or_default();
        if select.items.len() > 1 {
            return Err(PlanError::not_supported(format!("{name} beside other columns")).at(item.expr.at));
        }
        let (label, arguments) =
            (item.alias.clone().unwrap_or(name), function.arguments(call, item.expr.at)?);
        select.items = arguments.into_iter().map(|expr| SelectItem { expr, alias: None }).collect();

        let query = self.statement_since(first, StatementKind::Query(Box::new(query)));
        Ok(StatementKind::Session(Box::new(Session::Citus(Box::new(CitusCall { function, label, query })))))
    }

    /// ALTER TABLE or ALTER INDEX with SPLIT or UNSPLIT, if that is the statement.
    pub(super) fn split_statement(&mut self) -> Result<Option<Session>> {
        let first = self.pos;
        let Some((relation, index)) = self.split_target() else {
            self.pos = first;
            return Ok(None);
        };

        let verb = if self.is("split") { SplitVerb::Split } else { SplitVerb::Unsplit };
        self.pos += 1;
        let query =
            if verb == SplitVerb::Unsplit && self.eat("all") { None } else { Some(self.split_query()?) };
        let expiration = if verb == SplitVerb::Split { self.split_expiration()? } else { None };
        Ok(Some(Session::Split(Box::new(Split { relation, index, verb, query, expiration }))))
    }

    /// WITH EXPIRATION, as a query of its one value.
    fn split_expiration(&mut self) -> Result<Option<Statement>> {
        let first = self.pos;
        if !self.eat_all(&["with", "expiration"]) {
            return Ok(None);
        }
        let expr = cast(self.expr()?, "timestamptz");

        let mut kind = super::parse("SELECT NULL")?.remove(0).kind;
        if let StatementKind::Query(query) = &mut kind
            && let SetExpr::Select(select) = &mut query.body
        {
            select.items = vec![SelectItem { expr, alias: None }];
        }
        Ok(Some(self.statement_since(first, kind)))
    }

    /// A statement that stands for the tokens from `first` on.
    fn statement_since(&self, first: usize, kind: StatementKind) -> Statement {
        Statement {
            text: self.text_since(self.tokens[first].start).into(),
            offset: self.tokens[first].at - 1,
            fingerprint: self.fingerprint_since(first),
            kind,
            parameters: self.parameters,
            as_of: None,
            warnings: Vec::new(),
            variables: None,
            altered_table_id: None,
        }
    }

    fn split_target(&mut self) -> Option<(ObjectName, Option<String>)> {
        if !self.eat_all(&["alter", "table"]) && !self.eat_all(&["alter", "index"]) {
            return None;
        }
        let relation = self.object_name().ok()?;
        let index = if self.eat_op("@") { Some(self.name().ok()?) } else { None };
        self.is_any(&["split", "unsplit"]).then_some((relation, index))
    }

    fn split_query(&mut self) -> Result<Statement> {
        self.expect("at")?;
        let first = self.pos;
        let query = self.inner_statement()?;
        query.refuse_as_of("SPLIT AT")?;
        match query.kind {
            StatementKind::Query(_) => Ok(query),
            _ => Err(self.unexpected_at(first)),
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::parse::parse;

    const STATEMENTS: [&str; 13] = [
        "select alter_distributed_table ( 't' , shard_count => 8 , rest_before => 'switch' )",
        "alter table if exists t set shard by m ( a , b ) rest before complete detached",
        "alter table t drop shard by rest before switch",
        "alter table t reshard reverse detached",
        "alter policy module m reshard complete",
        "alter table s . t split at values ( 1 , 'a' ) , ( 2 , 'b' ) with expiration '2030-01-01'",
        "alter index t @ i unsplit at select 1",
        "select create_distributed_table ( 't' , 'a' , colocate_with => 'none' , shard_count := 4 ) as done",
        "select undistribute_table ( x ) from names",
        "create table t ( a int , b int , primary key ( ( a , b ) hash , c desc ) ) split into 4 tablets",
        "create table t ( a int primary key using hash with ( bucket_count = 4 ) , b int unique using hash )",
        "create table t ( a int ) primary key ( a ) , interleave in parent p ( a ) on delete no action",
        "create unique index on t ( a asc , b ) include ( c ) split at values ( ( 1 ) , ( 2 , 3 ) )",
    ];

    #[test]
    fn a_statement_that_lacks_or_repeats_words_parses_or_is_refused() {
        for statement in STATEMENTS {
            assert!(parse(statement).is_ok(), "{statement}");
            let words: Vec<&str> = statement.split(' ').collect();
            for (end, start) in
                (0..=words.len()).flat_map(|end| (0..=words.len()).map(move |start| (end, start)))
            {
                let text = [&words[..end], &words[start..]].concat().join(" ");
                let is_bug =
                    |error: crate::PlanError| matches!(error.kind(), crate::PlanErrorKind::Internal(_));
                assert!(!parse(&text).is_err_and(is_bug), "{text}");
            }
        }
    }
}
