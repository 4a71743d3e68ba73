//! The traits of `planner::routine`, for both languages.

use crate::bind::{Cache, Layout};
use crate::check::{check_signature, check_sql, expressions};
use crate::error::Describe;
use crate::machine::{Compiled, Running};
use crate::parse::{Options, Strictness, parse};
use crate::trigger_fields::trigger_fields;
use planner::routine::{
    Definition, Failure, Impure, Invocation, Language, Languages, Machine, Prepare, Program, Report,
    TriggerFields,
};
use planner::{CatalogView, PlanError, Scalar};
use std::sync::Arc;

pub struct Interpreter {
    pub describe: Describe,
}

impl Languages for Interpreter {
    fn check(
        &self,
        definition: &Definition,
        catalog: &dyn CatalogView,
        settings: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Vec<Report>, Failure> {
        let describe = self.describe;
        if definition.language == Language::PlPgSql {
            check_signature(definition).map_err(|error| error.described(describe))?;
        }

        let options =
            Options { shadowing: Strictness::of("shadowed_variables", settings), ..Options::of(settings) };
        let (code, warnings) = parse(definition.clone(), options, describe)?;
        let layout = Layout::resolve(&code, catalog, describe)?;
        if definition.language == Language::Sql {
            check_sql(&code, &layout, catalog).map_err(|error| code.faulted(error, 0, describe))?;
        }
        Ok(warnings)
    }

    fn compile(
        &self,
        definition: Definition,
        settings: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Arc<dyn Program>, Failure> {
        let (code, _) = parse(definition, Options::of(settings), self.describe)?;
        Ok(Arc::new(Compiled { code, cache: Cache::default(), describe: self.describe }))
    }
}

impl Program for Compiled {
    fn definition(&self) -> &Definition {
        &self.code.definition
    }

    fn start(self: Arc<Self>, call: Invocation) -> Box<dyn Machine> {
        Box::new(Running::new(self, call))
    }

    fn expressions(&self, catalog: &dyn CatalogView) -> Result<Vec<Scalar>, Impure> {
        expressions(self, catalog, None)
    }

    fn expressions_with_queries(
        &self,
        catalog: &dyn CatalogView,
        prepare: Prepare<'_>,
    ) -> Result<Vec<Scalar>, Impure> {
        expressions(self, catalog, Some(prepare))
    }

    fn failure(&self, error: PlanError) -> Failure {
        (self.describe)(error)
    }

    fn trigger_fields(&self) -> Option<TriggerFields> {
        trigger_fields(&self.code)
    }
}
