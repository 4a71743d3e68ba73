//! The rows of EXPLAIN: a line of text each, or one document of JSON.

use crate::session::Session;
use crate::session::execution::run::{Bound, Mode};
use crate::session::plans::planning;
use crate::session::plans::prepared::Prepared;
use crate::wire::Wire;
use datum::{Datum, EvalContext};
use planner::distribute::{Exchanges, Gateway, is_wanted};
use planner::explain::{Costs, Fragments, Profile, Timing};
use planner::parse::Statement;
use planner::parse::ast::StatementKind;
use planner::parse::ddl::Session as Command;
use planner::plan::Explain;
use planner::{Env, Plan, PlanKind, Rel, Road};
use std::collections::BTreeSet;
use std::sync::Arc;
use tables::SessionCatalog;
use tables::error::{SqlError, SqlResult};
use tables::query::RowBatch;

impl Session {
    /// # Errors
    /// As the statement, if it is run or forecast.
    pub(crate) async fn explain(
        &mut self,
        wire: &mut Wire,
        explain: &Explain,
        bound: &Bound,
        catalog: &Arc<SessionCatalog>,
        mode: Mode,
    ) -> SqlResult<RowBatch> {
        let profile = Profile::new(if explain.timing { Timing::On } else { Timing::Off });
        let StatementKind::Explain { statement, .. } = &bound.prepared.statement.kind else {
            return Err(SqlError::internal("EXPLAIN of nothing"));
        };
        let (inner, planned) = match self.named_by_execute(statement, catalog).await? {
            Some((inner, compiled)) => {
                catalog.may_run(&compiled.plan)?;
                (inner, Some(compiled.plan.clone()))
            }
            None => {
                let prepared =
                    Prepared::new(Arc::new(Statement::clone(statement)), bound.prepared.declared.clone());
                let for_values = (!explain.analyze && !bound.params.is_empty())
                    .then(|| prepared.choose(catalog, Some(&bound.params), &self.choosing(&prepared)));
                let planned = for_values.transpose()?.map(|choice| choice.planned.compiled.plan.clone());
                (Bound { prepared, params: bound.params.clone(), formats: Vec::new() }, planned)
            }
        };
        let mut summary =
            if explain.analyze { self.analyze(wire, &inner, mode, &profile).await? } else { Vec::new() };

        // The statement that is analysed is planned by itself.
        let ran = profile.plan();
        let plan = planner::with_regions(
            ran.as_deref().or(planned.as_deref()).unwrap_or(&explain.statement),
            &self.eval_context(),
        );
        if explain.consistency {
            summary.extend(self.costs_by_level(&plan, catalog));
        }
        let costs = if explain.costs { Costs::Shown } else { Costs::Hidden };
        let gateway = if explain.distsql { self.gateway_of_fragments(&plan, catalog) } else { None };
        let (fragments, eval) = (gateway.map(|gateway| Fragments::of(&plan, gateway)), self.eval_context());
        let mut root = planner::explain::tree(&plan, costs, &mut |rel, node| {
            profile.describe(rel, node);
            if explain.distsql {
                planner::explain::place(plan.road, rel, node);
                fragments.iter().for_each(|fragments| fragments.place(rel, node));
                for line in
                    gateway.iter().flat_map(|gateway| summaries(catalog, (&plan, rel), *gateway, &eval))
                {
                    node.add("Summary", line);
                }
            }
        });

        // Lines that stand in place of the tree.
        let text = &bound.prepared.statement.text;
        let forecast = match &explain.statement.kind {
            PlanKind::Ddl(ddl) if schema::is_explainable(ddl) => {
                let ddl = planning::with_parameters(ddl, statement.parameters, &bound.params)?;
                Some(self.forecast(catalog, text, &ddl).await?)
            }
            PlanKind::Session(command) if !explain.analyze => match &**command {
                Command::Citus(call) => {
                    Box::pin(self.forecast_call(call, bound, &explain.statement.parameters)).await?
                }
                _ => None,
            },
            _ => None,
        };

        if explain.json {
            for (name, value) in forecast.into_iter().flat_map(|preview| preview.properties()) {
                root.add(name, value);
            }
            root.rewrite(&|text| catalog.name_types(text).to_string());
            return Ok(vec![vec![Datum::Json(root.json(&summary).into())]]);
        }
        let summary = summary.iter().map(|(name, value)| format!("{name}: {value}"));
        let lines =
            forecast.map_or_else(|| root.text(), |preview| preview.lines()).into_iter().chain(summary);
        Ok(lines.map(|line| vec![Datum::text(catalog.name_types(&line))]).collect())
    }

    /// `None`: this session would send no part of the plan to cells.
    fn gateway_of_fragments<'g>(&'g self, plan: &Plan, catalog: &'g SessionCatalog) -> Option<Gateway<'g>> {
        let database = catalog.snapshot.database_by_id(catalog.database_id)?;
        let (exchanges, memory_bytes) = (Exchanges::of(&self.eval_context()), self.query_memory_bytes());
        let gateway = Gateway { region: &self.services.options.region, database, exchanges, memory_bytes };
        let are_sent =
            plan.road == Road::DataFusion && self.txn.as_of.is_none() && is_wanted(&self.eval_context());
        are_sent.then_some(gateway)
    }
}

/// On which terms an aggregate leaves the regions that keep its rows: a line for each.
fn summaries(
    catalog: &SessionCatalog,
    operator: (&Plan, &Rel),
    gateway: Gateway<'_>,
    ctx: &EvalContext,
) -> BTreeSet<String> {
    let env = Env { params: &[], slots: &[], outer: &[], answers: None, ctx };
    let portions = tables::policy::summarise(&catalog.snapshot, operator, gateway, &env).unwrap_or_default();
    let guarded = portions.iter().filter(|(_, terms)| terms.rows_min > 0);
    guarded
        .map(|(portion, terms)| {
            format!("from {}, in groups of at least {} rows", portion.home.region, terms.rows_min)
        })
        .collect()
}
