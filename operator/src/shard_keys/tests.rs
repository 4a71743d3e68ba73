//! The steps of reshards, for looks that follow one another.

use super::next::{Found, Reshard, Step, Stored, next};
use crds::{LogicalDatabase, ReshardStatus};
use serde_json::{Value, json};

/// A database with the tables `a` and `b`, and the status that the last look has left.
struct World {
    found: Found,
    listed: Vec<ReshardStatus>,
}

impl World {
    fn new() -> World {
        let tables = ["a", "b"].map(|name| (name.to_owned(), Stored::default())).into();
        World { found: Found { modules: vec!["m".to_owned()], tables, now_s: 1_000 }, listed: Vec::new() }
    }

    fn table(&mut self, name: &str) -> &mut Stored {
        self.found.tables.get_mut(name).unwrap()
    }

    /// The table is or was on its way from no key to `m(Id)`.
    fn reshard(&mut self, name: &str, stage: &str, state: &str) -> &mut Reshard {
        let (table, is_switched) = (self.table(name), ["reversible", "complete"].contains(&stage));
        table.key = is_switched.then(|| r#""m"("Id")"#.to_owned());
        table.last.insert(Reshard {
            id: 7,
            new_key: Some(r#"m("Id")"#.to_owned()),
            stage: stage.to_owned(),
            state: state.to_owned(),
            progress: 0.25,
            switched_s: is_switched.then_some(1_000),
            ..Default::default()
        })
    }

    /// Stage and step of each table, under a manifest with these tables.
    fn look(&mut self, tables: &[Value]) -> String {
        let database = json!({ "name": "app", "owner": "app", "tables": tables });
        let database: LogicalDatabase = serde_json::from_value(database).unwrap();
        let all = next(&database, &self.found, &self.listed);

        let describe = |(status, step): &(ReshardStatus, Step)| match step {
            Step::Begin(clause) => format!("{:?} {clause}", status.stage),
            Step::Steer(verb) => format!("{:?} {verb}", status.stage),
            Step::Stop(problem) => format!("{:?} {}", status.stage, problem.reason),
            Step::Rest | Step::Wait => format!("{:?} {step:?}", status.stage),
        };
        let said = all.iter().map(describe).collect::<Vec<_>>().join("; ");
        self.listed = all.into_iter().map(|(status, _)| status).collect();
        said
    }
}

fn by(name: &str, column: &str) -> Value {
    json!({ "name": name, "shardBy": { "module": "m", "columns": [column], "reversibleFor": "10m" } })
}

fn without_key(name: &str) -> Value {
    json!({ "name": name, "shardBy": {} })
}

const BEGINS: &str = r#"Pending SET SHARD BY "m"("Id")"#;

#[test]
fn a_new_key_is_listed_runs_its_stages_and_is_completed_after_its_window() {
    let (mut world, manifest) = (World::new(), [by("a", "Id"), by("missing", "Id")]);
    assert_eq!(world.look(&manifest), "Pending Wait");
    assert_eq!(world.look(&manifest), BEGINS);

    world.reshard("a", "fill", "running");
    assert_eq!(world.look(&manifest), "Fill Wait");
    assert_eq!(world.listed[0].percent, Some(25));
    world.reshard("a", "switch", "resting");
    assert_eq!(world.look(&manifest), "Switch SWITCH");

    world.reshard("a", "reversible", "resting");
    world.found.now_s = 1_599;
    assert_eq!(world.look(&manifest), "Reversible Rest");
    assert_eq!(world.listed[0].reversible_until.as_ref().map(|time| time.0.as_second()), Some(1_600));
    world.found.now_s = 1_600;
    assert_eq!(world.look(&manifest), "Reversible COMPLETE");

    world.reshard("a", "complete", "succeeded");
    assert_eq!(world.look(&manifest), "Complete Rest");
    assert_eq!(world.look(&[]), "", "a key that the manifest does not name stays");
    world.look(&[without_key("a")]);
    assert_eq!(world.look(&[without_key("a")]), "Pending DROP SHARD BY");
}

#[test]
fn taking_the_change_back_cancels_it_however_the_manifest_says_so() {
    for (stage, state) in [("fill", "running"), ("reversible", "resting")] {
        for earlier in [vec![], vec![without_key("a")], vec![by("a", "other")]] {
            let mut world = World::new();
            world.look(&[by("a", "Id")]);
            world.reshard("a", stage, state);
            assert_eq!(world.look(&earlier), "Reversing CANCEL", "{stage} {earlier:?}");
            assert_eq!(world.look(&earlier), "Reversing CANCEL", "until it is over");
        }
    }
}

#[test]
fn a_change_that_was_taken_back_can_be_made_again_at_once() {
    let (mut world, manifest) = (World::new(), [by("a", "Id")]);
    world.look(&manifest);
    world.reshard("a", "reversible", "resting");
    world.look(&[]);

    world.reshard("a", "switch", "running");
    assert_eq!(world.look(&manifest), "Reversing Wait");
    world.reshard("a", "abandoned", "cancelled");
    assert_eq!([world.look(&manifest), world.look(&manifest)], ["Pending Wait", BEGINS]);
}

#[test]
fn reshards_of_others_are_left_alone() {
    let mut world = World::new();
    world.reshard("a", "reversible", "resting");
    assert_eq!(world.look(&[]), "");

    // A new version of the module.
    let reshard = world.reshard("a", "reversible", "resting");
    reshard.old_key = reshard.new_key.clone();
    world.found.now_s = 9_999;
    assert_eq!(world.look(&[by("a", "Id")]), "Reversible Rest");
    assert_eq!(world.look(&[]), "");
}

#[test]
fn what_has_failed_is_tried_again_only_for_a_new_change() {
    let (mut world, manifest) = (World::new(), [by("a", "Id")]);
    world.look(&manifest);
    world.reshard("a", "abandoned", "failed").error = Some("checksums differ".to_owned());
    assert_eq!([world.look(&manifest), world.look(&manifest)], ["Failed ReshardFailed"; 2]);

    assert_eq!(world.look(&[]), "");
    assert_eq!([world.look(&manifest), world.look(&manifest)], ["Pending Wait", BEGINS]);
    world.reshard("a", "switch", "resting").error = Some("checksums differ".to_owned());
    assert_eq!(world.look(&manifest), "Switch ReshardFailed");
}

#[test]
fn a_group_gets_one_statement_and_only_if_its_tables_agree() {
    let (mut world, both) = (World::new(), [by("a", "Id"), by("b", "Id")]);
    world.found.tables.values_mut().for_each(|table| table.group = Some(1));
    assert_eq!(world.look(&[by("a", "Id"), without_key("b")]), "Pending ShardKeysDiffer");
    world.look(&both);
    assert_eq!(world.look(&both), format!("{BEGINS}; Pending Rest"));

    for name in ["a", "b"] {
        world.reshard(name, "reversible", "resting");
    }
    let torn = world.look(&[by("a", "Id"), without_key("b")]);
    assert_eq!(torn, "Reversible ShardKeysDiffer; Reversible ShardKeysDiffer");
    assert_eq!(world.look(&both[..1]), "Reversible Rest", "one table speaks for its group");
    world.look(&both);
    assert_eq!(world.look(&[]), "Reversing CANCEL; Reversing Rest");
}

#[test]
fn a_table_waits_for_its_module_and_for_its_locality() {
    let (mut world, manifest) = (World::new(), [by("a", "Id")]);
    let modules = std::mem::take(&mut world.found.modules);
    assert_eq!(world.look(&manifest), "Pending ModuleMissing");

    world.found.modules = modules;
    world.table("a").is_changing = true;
    assert_eq!(world.look(&manifest), "Pending Wait");
}
