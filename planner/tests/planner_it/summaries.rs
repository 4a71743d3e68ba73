//! What the planner moves into an aggregate that may leave its region where its rows may not.

use crate::catalog_view::Small;
use planner::distribute::{Summary, summarised_scans};
use planner::plan::PlanKind;
use planner::rules::{for_each_rel_mut, for_each_scalar_mut};
use planner::{CatalogView, Plan, Rel, Relation, Scalar, TableRef, bind, parse};
use std::sync::Arc;

const GROUPS: &str = "(select land, sum(id) total from p group by 1) s";

/// The policy of `p` keeps its rows in their regions. If the flag is set, it lets every aggregate leave but `min`.
struct Guarded(Small, bool);

impl CatalogView for Guarded {
    fn current_database(&self) -> &str {
        self.0.current_database()
    }
    fn current_user(&self) -> &str {
        self.0.current_user()
    }
    fn search_path(&self) -> Vec<String> {
        self.0.search_path()
    }
    fn schema_exists(&self, name: &str) -> bool {
        self.0.schema_exists(name)
    }
    fn relation(&self, schema: Option<&str>, name: &str) -> Option<Relation> {
        self.0.relation(schema, name)
    }
    fn table_by_id(&self, id: u32) -> Option<TableRef> {
        self.0.table_by_id(id)
    }
    fn schema_name(&self, id: u32) -> Option<String> {
        self.0.schema_name(id)
    }
    fn role(&self, name: &str) -> Option<Arc<catalog::RoleDescriptor>> {
        self.0.role(name)
    }
    fn is_remote(&self, table: &TableRef) -> bool {
        table.descriptor.name == "p"
    }
    fn needs_summary(&self, summary: &Summary) -> bool {
        self.1 && summary.calls.iter().all(|(function, _)| *function != "min")
    }
}

fn plan(sql: &str) -> Plan {
    bind(&parse(sql).unwrap()[0], &Guarded(Small::new(), true), &[])
        .unwrap_or_else(|error| panic!("{sql}: {error}"))
}

/// The aggregates of a plan that read one table, and take no value from another query.
fn summaries(plan: &Plan) -> usize {
    let PlanKind::Query(query) = &plan.kind else { panic!("no query") };
    let mut count = 0;
    for mut tree in plan.ctes.iter().map(|cte| &cte.rel).chain([&**query]).cloned() {
        for_each_rel_mut(&mut tree, &mut |rel: &mut Rel| {
            let mut takes_values = false;
            for_each_scalar_mut(rel, &mut |scalar| {
                takes_values |=
                    scalar.any(&mut |part| matches!(part, Scalar::Slot { .. } | Scalar::Outer { .. }));
            });
            count += usize::from(summarised_scans(rel).is_some() && !takes_values);
        });
    }
    count
}

#[test]
fn neither_a_join_nor_the_value_of_another_query_goes_into_a_summary() {
    for sql in [
        format!("select c, total from (values ('FR'), ('US')) v (c) join {GROUPS} on c = land"),
        format!("select c, total from (values ('FR'), ('US')) v (c) left join {GROUPS} on c = land"),
        format!("select total from (select v from r limit 2) x join {GROUPS} on v = land"),
        format!("select total from r join {GROUPS} on v = land order by id limit 1"),
        format!("select total from {GROUPS} where land in (select v from r where id = 1)"),
        format!("select total from {GROUPS} where land = (select v from r where id = 1)"),
        format!("select total from r, lateral (select * from {GROUPS} where land = v) l where id < 5"),
        "select total from (values ('FR')) v (c)
         join (select land, sum(id) total, min(id) unread from p group by 1) s on c = land"
            .to_owned(),
        "select max(id) from p".to_owned(),
    ] {
        let plan = plan(&sql);
        assert_eq!(summaries(&plan), 1, "{sql}:\n{}", planner::explain(&plan).join("\n"));
    }
}

#[test]
fn a_condition_on_groups_and_constants_narrows_a_summary_as_it_does_any_aggregate() {
    let sql = format!("select total from {GROUPS} where land = 'FR' and total > 7");
    let unfenced = bind(&parse(&sql).unwrap()[0], &Guarded(Small::new(), false), &[]).unwrap();
    let text = planner::explain(&plan(&sql)).join("\n");

    assert!(text.contains("policy_region(501::oid, 'FR'::text)"), "{text}");
    assert_eq!(text, planner::explain(&unfenced).join("\n"));
}

#[test]
fn a_clients_offset_0_stays_a_fence_beside_a_summary() {
    let sql = format!(
        "select total from {GROUPS}, (select v, count(*) from r group by v offset 0) own where v = 'FR'"
    );
    let text = planner::explain(&plan(&sql)).join("\n");
    assert_eq!(text.matches("Limit").count(), 1, "{text}");
}
