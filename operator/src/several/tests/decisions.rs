//! Single situations.

use super::{CELLS, Look, address, cells_of, empty, names, pod_name, spec, survey};
use crate::cells::Cluster;
use crate::clusters::Clusters;
use crate::decide::Step;
use crate::observe::{Observed, RouterPods};
use crate::secrets::Founding;
use crate::several::situation::{Permits, is_alone};
use crate::several::{manifest, report};
use crds::KubernetesCluster;
use proto::admin::AdminError;
use proto::wire::permits_request::Claim;
use proto::wire::{
    OverviewReply, Permit, PermitsRequest, PermitsRow, StatusReply, StewardClaim, UpgradeStatus,
};
use std::collections::BTreeMap;
use std::time::Duration;

const EU: usize = 0;
const US: usize = 1;
const AP: usize = 2;

impl Look {
    fn step(&self) -> Step {
        self.plan().decision.step
    }

    fn told(&self) -> String {
        self.plan().decision.operation.unwrap_or_default().message
    }

    fn overview(&mut self) -> &mut OverviewReply {
        let Cluster::Running(overview) = &mut self.cluster else { panic!("the cluster does not run") };
        overview
    }

    fn permits(&mut self) -> &mut Permits {
        self.permits.as_mut().unwrap()
    }

    fn listed(&mut self) -> &mut Vec<KubernetesCluster> {
        self.spec.clusters.as_mut().unwrap()
    }

    fn reasons(&self) -> Vec<&'static str> {
        self.plan().problems.iter().map(|problem| problem.reason).collect()
    }
}

fn permit(holder: &str) -> Permit {
    Permit { holder: holder.to_owned(), ..Default::default() }
}

#[test]
fn an_invalid_address_range_is_refused_before_anything_is_built() {
    let problem = |cidr: &str| {
        let mut spec = spec();
        spec.clusters.as_mut().unwrap()[US].cidrs = vec!["10.2.0.0/16".to_owned(), cidr.to_owned()];
        Clusters::of(&spec, Some("eu"), &names(), &BTreeMap::new()).err()
    };
    for cidr in ["10.1.0.0/16", "10.1.2.3/32", "0.0.0.0/0", "fd00:1::/64", "fd00::1/128", "::/0"] {
        assert_eq!(problem(cidr), None, "{cidr}");
    }

    let v4 = [
        "10.1.128.0/16",
        "10.0.0.0/0",
        "300.1.1.1/8",
        "010.0.0.0/8",
        "10.0.0.0/33",
        "10.0.0.0/08",
        "10.1/16",
    ];
    for cidr in v4.into_iter().chain(["fd00::1/64", "fd00::/129", "::ffff:10.0.0.0/104"]) {
        let problem = problem(cidr).expect(cidr);
        assert_eq!(problem.reason, "CidrInvalid");
        assert!(problem.message.contains(&format!("{cidr} of cluster us")), "{problem:?}");
    }
}

#[test]
fn an_operator_leaves_a_database_alone_in_which_it_has_no_place() {
    let reason = |spec: &crds::DatabaseSpec, name, set: &str| {
        let sets = BTreeMap::from([(set.to_owned(), 2)]);
        Clusters::of(spec, name, &names(), &sets).err().map(|problem| problem.reason)
    };
    let mut spec = spec();
    assert_eq!(reason(&spec, Some("us"), "shop-us"), None);
    assert_eq!(reason(&spec, None, "shop-us"), Some("ClusterUnnamed"));
    assert_eq!(reason(&spec, Some("mars"), "shop-mars"), Some("ClusterNotListed"));
    assert_eq!(reason(&spec, Some("us"), "shop-eu"), Some("RegionElsewhere"));

    spec.clusters.as_mut().unwrap()[US].lost = Some(true);
    assert_eq!(reason(&spec, Some("us"), "shop-us"), Some("ClusterLost"));
}

#[test]
fn only_the_founder_founds_and_only_when_every_cell_says_that_it_is_empty() {
    let step_after = |change: fn(&mut Look)| {
        let mut look = Look::at_first(EU);
        change(&mut look);
        look.step()
    };
    let Step::Initialize { to, addresses } = step_after(|_| {}) else { panic!("all cells wait") };
    assert_eq!((to, addresses.len()), (address(AP * CELLS), 6));

    assert_eq!(Look::at_first(US).step(), Step::Nothing);
    assert_eq!(step_after(|look| look.founding = Founding::Done), Step::Nothing);
    assert_eq!(step_after(|look| look.listed()[EU].founder = None), Step::Nothing);
    assert_eq!(
        step_after(|look| look.survey = survey(EU, |cell| (cell != 3).then(|| empty(cell)))),
        Step::Nothing
    );
    assert_eq!(step_after(|look| look.survey.own_name_fault = Some("no".to_owned())), Step::Nothing);
    assert_eq!(step_after(|look| look.spec.regions.truncate(2)), Step::Nothing, "ap may still have cells");
    assert_eq!(
        step_after(|look| look.survey.own[0].status.as_mut().unwrap().version.push('1')),
        Step::Nothing
    );
}

#[test]
fn a_founding_is_completed_only_by_the_cluster_that_began_it() {
    let mut look = Look::at_first(EU);
    look.survey = survey(EU, |cell| Some(StatusReply { initialized: cell == 3, ..empty(cell) }));
    assert_eq!(look.step(), Step::Nothing);
    assert!(look.told().contains("did not begin"), "{}", look.told());

    look.founding = Founding::Begun;
    assert!(matches!(look.step(), Step::Initialize { to, .. } if to == address(3)));
}

#[test]
fn an_empty_cell_with_an_old_template_restarts_before_the_founding() {
    let mut look = Look::at_first(EU);
    look.observed.cells[1].outdated = true;
    assert_eq!(look.step(), Step::Restart { pod: pod_name(1), gently: false });
}

#[test]
fn a_new_cluster_starts_its_cells_when_they_can_reach_all_others() {
    let starts_after = |change: fn(&mut Look)| {
        let mut look = Look { observed: Observed::default(), ..Look::at_rest(AP) };
        look.overview().cells.truncate(AP * CELLS);
        change(&mut look);
        look.plan().starts_cells
    };
    assert!(starts_after(|_| {}));
    assert!(!starts_after(|look| look.overview().cells[0].address = names().cell_address("shop-eu-0")));
    assert!(!starts_after(|look| look.survey = survey(AP, |cell| (cell < CELLS).then(|| empty(cell)))));
    assert!(!starts_after(|look| look.permits().is_newest = false));
    assert!(!starts_after(|look| look.cluster = Cluster::Silent));
    assert!(starts_after(|look| look.cluster = Cluster::New { waiting: Vec::new() }));

    let founder = Look { observed: Observed::default(), cluster: Cluster::Silent, ..Look::at_first(EU) };
    assert!(founder.plan().starts_cells);
}

#[test]
fn a_database_of_one_cluster_rolls_to_addresses_with_a_domain() {
    let mut look = Look::at_rest(EU);
    look.overview().cells.truncate(CELLS);
    look.overview().cells[1].address = names().cell_address("shop-eu-1");
    look.observed.cells[1].outdated = true;
    assert_eq!(look.step(), Step::Restart { pod: pod_name(1), gently: false });

    look.survey.own_name_fault = Some("no such name".to_owned());
    assert_eq!(look.step(), Step::Nothing);

    let mut overview = look.overview().clone();
    assert!(!is_alone(&names(), &look.observed, &overview));
    overview.cells[1].version = "0.8.2".to_owned();
    assert!(is_alone(&names(), &look.observed, &overview), "that cell grants no permits");
    assert!(!is_alone(&names(), &Observed::default(), &overview), "they are another cluster's");
}

#[test]
fn the_permit_is_kept_until_the_registry_shows_what_became_of_the_cell() {
    let mut look = Look::at_rest(US);
    assert!(!look.plan().wants_permit);

    look.observed.cells[0].outdated = true;
    let mut plan = look.plan();
    assert!(plan.wants_permit && !plan.decision.may_evict);
    plan.wait_for_permit(Some("eu"));
    assert_eq!(plan.decision.step, Step::Nothing);
    assert_eq!(
        plan.decision.operation.unwrap().message,
        "waiting for cluster eu; then: shop-us-0 restarts; 1 to go"
    );

    (look.observed.cells[0].outdated, look.observed.cells[0].ready) = (false, false);
    assert!(look.plan().wants_permit, "the registry takes it for live");
    look.observed.cells.remove(0);
    assert!(look.plan().wants_permit, "its pod is being made anew");
    look.overview().cells[US * CELLS].state = "silent".to_owned();
    assert!(!look.plan().wants_permit, "now the others see it");
}

#[test]
fn a_holder_waits_a_while_for_its_pod_to_be_ready() {
    let mut look = Look::at_rest(US);
    look.observed.cells[0].ready = false;
    look.overview().cells[US * CELLS].state = "silent".to_owned();
    assert!(!look.plan().wants_permit, "it does not claim the permit for that");

    (look.permits().row.disruption, look.permits().now_ms) = (Some(permit("us")), 60_000);
    look.permits().row.queue.push(permit("eu"));
    assert!(look.plan().wants_permit);

    look.observed.cells[0].trouble = Some("CrashLoopBackOff".to_owned());
    assert!(!look.plan().wants_permit, "this pod does not come");
    (look.observed.cells[0].trouble, look.permits().now_ms) = (None, 300_000);
    assert!(!look.plan().wants_permit, "it has waited long enough");
}

#[test]
fn a_permit_covers_a_look_that_began_under_it_and_not_long_ago() {
    let mut permits = Permits { now_ms: 40_000, ..Default::default() };
    permits.row.disruption = Some(Permit { since_ms: 35_000, ..permit("eu") });
    let covers = |permits: &Permits, cluster, seconds| permits.covers(cluster, Duration::from_secs(seconds));
    assert!(covers(&permits, "eu", 4) && !covers(&permits, "eu", 6) && !covers(&permits, "us", 4));

    permits.row.disruption = Some(permit("eu"));
    assert!(covers(&permits, "eu", 29) && !covers(&permits, "eu", 30));
}

#[test]
fn the_budget_opens_for_a_cordoned_node_and_closes_when_another_cluster_has_waited() {
    let mut look = Look::at_rest(US);
    let open_and_wanted = |look: &Look| (look.plan().decision.may_evict, look.plan().wants_permit);
    assert_eq!(open_and_wanted(&look), (false, false));

    look.maintenance.has_draining_node = true;
    assert_eq!(open_and_wanted(&look), (true, true));

    look.maintenance.is_budget_open = true;
    (look.permits().row.disruption, look.permits().now_ms) = (Some(permit("us")), 60_000);
    assert_eq!(open_and_wanted(&look), (true, true), "nobody waits");
    look.permits().row.queue.push(permit("eu"));
    assert_eq!(open_and_wanted(&look), (false, true), "the budget closes first");
    look.maintenance.is_budget_open = false;
    assert_eq!(open_and_wanted(&look), (false, false));
}

#[test]
fn what_all_clusters_share_is_the_steward_s() {
    let mut look = Look::at_rest(US);
    look.spec.replicas = 5;
    look.overview().upgrade =
        Some(UpgradeStatus { pending_version: "0.10".to_owned(), ..Default::default() });
    assert_eq!(look.step(), Step::Nothing);

    look.is_steward = true;
    assert_eq!(look.step(), Step::Configure { voters: 5 });
    look.spec.replicas = 3;
    assert_eq!(look.step(), Step::FinishUpgrade);

    assert!(look.plan().decision.rolled);
    look.overview().cells[0].version = "0.10.0".to_owned();
    assert!(!look.plan().decision.rolled, "routers wait for the cells of all clusters");
}

#[test]
fn an_older_manifest_takes_no_order_back_and_deletes_no_volume() {
    for state in ["leaving", "decommissioned"] {
        let mut look = Look::at_rest(US);
        look.overview().cells[US * CELLS].state = state.to_owned();
        assert_ne!(look.step(), Step::Nothing);
        look.permits().is_newest = false;
        assert_eq!(look.step(), Step::Nothing);
    }
}

#[test]
fn a_manifest_that_mixes_up_the_domains_deletes_no_volume_with_replicas() {
    let mut look = Look::at_rest(US);
    look.spec.regions[US].cells = 1;
    look.listed()[EU].domain = "us.test".to_owned();
    look.listed()[US].domain = "eu.test".to_owned();
    assert_eq!(look.step(), Step::Nothing);
    assert!(
        look.told().starts_with(&format!("waiting for {} to become empty", address(3))),
        "{}",
        look.told()
    );
}

#[test]
fn a_registry_that_only_other_clusters_vouch_for_deletes_no_volume() {
    let mut look = Look::at_rest(AP);
    look.spec.regions[AP].cells = 1;
    look.overview().cells.truncate(AP * CELLS);
    let removal = Step::RemoveLast { set: "shop-ap".to_owned(), pod: pod_name(5), left: 1 };
    assert_eq!(look.step(), removal);

    look.survey.own.clear();
    assert_eq!(look.step(), Step::Nothing);
    look.observed.cells[1].trouble = Some("no node takes it".to_owned());
    look.overview().cluster_id = vec![10u8].into();
    for known_id in [None, Some("0b".to_owned())] {
        look.survey.known_id = known_id;
        assert_eq!(look.step(), Step::Nothing, "the volume of a pod that cannot start may hold data");
        assert!(look.told().contains("clusterId of Secret shop-operator"), "{}", look.told());
    }
    look.survey.known_id = Some("0a".to_owned());
    assert_eq!(look.step(), removal, "a cell that can never start must be able to go");
}

#[test]
fn a_foreign_registry_renews_no_volume() {
    let mut look = Look::at_rest(AP);
    look.overview().cells[5].state = "decommissioned".to_owned();
    assert_eq!(look.step(), Step::Renew { pod: pod_name(5) });

    look.overview().cluster_id = vec![10u8].into();
    assert_eq!(look.step(), Step::Nothing, "the pod answers with another id");
    look.survey.own.clear();
    assert_eq!(look.step(), Step::Nothing, "the volume's id is unknown");
}

#[test]
fn a_cluster_without_regions_is_drained_in_its_turn_and_its_routers_go_last() {
    let mut look = Look::at_rest(AP);
    look.spec.regions.pop();
    look.observed.routers.push(RouterPods { name: "shop-router-ap".to_owned(), ..Default::default() });
    assert_eq!(look.step(), Step::Decommission { store: 6, cancel: false });
    assert!(look.plan().wants_permit);

    look.overview().cells[0].state = "leaving".to_owned();
    assert_eq!(look.step(), Step::Nothing);
    look.overview().cells[5].state = "decommissioned".to_owned();
    look.overview().cells[5].replicas = 0;
    assert_eq!(look.step(), Step::RemoveLast { set: "shop-ap".to_owned(), pod: pod_name(5), left: 1 });

    look.observed.sets.clear();
    look.observed.cells.clear();
    assert_eq!(look.step(), Step::RemoveRouters { names: vec!["shop-router-ap".to_owned()] });
}

#[test]
fn a_lost_cluster_is_given_up_once_it_is_silent_and_a_lost_majority_names_the_repair() {
    let mut look = Look { is_steward: true, ..Look::at_rest(US) };
    look.spec.regions.remove(EU);
    look.listed()[EU].lost = Some(true);
    assert_eq!((look.plan().give_up.len(), look.reasons()), (0, vec!["LostClusterAnswers"]));

    for cell in cells_of(EU) {
        look.overview().cells[cell].state = "silent".to_owned();
    }
    assert_eq!((look.plan().give_up, look.reasons().len()), (vec![1, 2], 0));
    look.is_steward = false;
    assert!(look.plan().give_up.is_empty());

    look.overview().unavailable = 1;
    assert!(look.plan().problems[0].message.ends_with("`meridian cell repair --lost 1,2`"));
    look.cluster = Cluster::Stuck("no answer".to_owned());
    assert!(look.plan().problems[0].message.contains("meridian cell repair"));
}

#[test]
fn a_cluster_that_is_taken_out_with_its_cells_is_not_shut_out() {
    let mut look = Look::at_rest(EU);
    look.spec.regions.pop();
    look.listed().pop();
    assert!(look.plan().keeps_policy);
    assert_eq!((look.step(), look.reasons()), (Step::Nothing, vec!["ClusterNotListed"]));

    look.overview().cells.truncate(AP * CELLS);
    assert!(!look.plan().keeps_policy);
}

#[test]
fn a_cluster_is_shut_out_only_when_the_registry_shows_that_nothing_needs_it() {
    let is_shut_out_after = |change: fn(&mut Look)| {
        let mut look = Look::at_rest(US);
        look.spec.regions.remove(EU);
        look.listed()[EU].lost = Some(true);
        for cell in cells_of(EU) {
            look.overview().cells[cell].state = "silent".to_owned();
        }
        change(&mut look);
        !look.plan().keeps_policy
    };
    assert!(is_shut_out_after(|_| {}));
    assert!(!is_shut_out_after(|look| look.overview().cells[0].state = "live".to_owned()));
    assert!(!is_shut_out_after(|look| look.overview().unavailable = 1));
    assert!(!is_shut_out_after(|look| look.permits().is_newest = false));
    assert!(!is_shut_out_after(|look| look.cluster = Cluster::Stuck("no answer".to_owned())));
    assert!(!is_shut_out_after(|look| look.cluster = Cluster::Silent));
}

#[test]
fn peers_reachable_says_what_is_missing() {
    fn fail(look: &mut Look, error: &str) {
        for answer in look.survey.peers[0].answers.iter_mut().flatten() {
            answer.status = Err(AdminError::Unreachable(error.to_owned()));
        }
    }
    let reason_after = |change: fn(&mut Look)| {
        let mut look = Look::at_rest(EU);
        change(&mut look);
        report::peers(&look.situation()).1
    };

    assert_eq!(reason_after(|_| {}), "Reachable");
    assert_eq!(
        reason_after(|look| look.survey.peers[0].answers = Err("no such name".to_owned())),
        "NameUnknown"
    );
    assert_eq!(
        reason_after(|look| look.survey.own_name_fault = Some("no such name".to_owned())),
        "NameUnknown"
    );
    assert_eq!(reason_after(|look| fail(look, "no connection within 2s")), "NoAnswer");
    assert_eq!(
        reason_after(|look| fail(look, "invalid peer certificate: UnknownIssuer")),
        "CertificateRefused"
    );
    assert_eq!(
        reason_after(|look| look.survey = survey(EU, |cell| (cell != 3).then(|| empty(cell)))),
        "NoAnswer"
    );

    let two_databases = |look: &mut Look| {
        let member = |cell: usize| StatusReply {
            initialized: true,
            cluster_id: vec![u8::from(cell < CELLS)].into(),
            cluster_version: "0.9".to_owned(),
            ..empty(cell)
        };
        look.survey = survey(EU, |cell| Some(member(cell)));
        assert_eq!(look.survey.to_ask().len(), CELLS, "only its own database is asked");
    };
    assert_eq!(reason_after(two_databases), "OtherDatabase");
    assert_eq!(reason_after(|look| look.survey = only_the_others("02")), "OtherDatabase");
}

/// No cell of the first cluster answers, and the others have the database 01.
fn only_the_others(known_id: &str) -> super::Survey {
    let member = |cell: usize| StatusReply {
        initialized: true,
        cluster_id: vec![1u8].into(),
        cluster_version: "0.9".to_owned(),
        ..empty(cell)
    };
    let mut heard = survey(EU, |cell| (cell >= CELLS).then(|| member(cell)));
    heard.known_id = Some(known_id.to_owned());
    heard
}

#[test]
fn another_database_is_neither_asked_nor_joined() {
    assert_eq!(only_the_others("01").to_ask().len(), 2, "its own is asked in each other cluster");

    let mut look = Look::at_rest(EU);
    (look.survey, look.cluster, look.permits) = (only_the_others("02"), Cluster::Silent, None);
    assert!(look.survey.to_ask().is_empty(), "so no permit is claimed, and no order given");
    assert_eq!(look.plan().decision.step, Step::Nothing);

    look.observed = Observed::default();
    assert!(!look.plan().starts_cells);
}

#[test]
fn manifest_current_tells_an_older_revision_from_a_different_one() {
    let mut look = Look::at_rest(EU);
    let reason = |look: &Look| report::manifest(&look.situation()).1;
    assert_eq!(reason(&look), "Current");

    (look.permits().is_newest, look.permits().row.revision) = (false, 1);
    assert_eq!(reason(&look), "Differs");
    look.permits().row.revision = 2;
    assert_eq!(reason(&look), "Behind");
    look.spec.revision = Some(3);
    assert_eq!(reason(&look), "Ahead");
}

#[test]
fn a_cluster_that_is_built_again_does_not_replace_the_manifest_by_a_part_of_it() {
    let after = |row: PermitsRow, revision: u64, digest: &str, observed: &Observed| {
        let claim = StewardClaim { revision, digest: digest.to_owned(), is_wanted: true, is_working: false };
        let claim = Some(Claim::Steward(manifest::as_sent(&claim, observed)));
        proto::permits::apply(row, &PermitsRequest { holder: "eu".to_owned(), claim }, 0)
    };
    let (with_cells, without) = (Look::at_rest(EU).observed, Observed::default());
    let whole = after(PermitsRow::default(), 4, "whole", &with_cells);
    assert!(whole.steward.is_some());

    for revision in [4, 5] {
        let row = after(whole.clone(), revision, "part", &without);
        assert_eq!((row.revision, row.digest.as_str(), row.steward.is_some()), (4, "whole", false));
    }
    assert_eq!(after(whole, 4, "next", &with_cells).digest, "next");
}

#[test]
fn an_autoscaler_does_not_change_the_manifest_that_clusters_compare() {
    let (before, mut spec) = (manifest::shared(&spec()), spec());
    (spec.routers.replicas, spec.image, spec.paused) = (40, Some("other".to_owned()), true);
    assert_eq!(manifest::shared(&spec), before);

    spec.databases[0].primary_region = Some("us".to_owned());
    assert_ne!(manifest::shared(&spec), before);
}

#[test]
fn clusters_compare_their_approvals_if_a_database_has_super_regions() {
    let mut spec = spec();
    spec.databases[0].super_regions = Some(Vec::new());
    let before = manifest::shared(&spec);

    spec.approved_plans = Some(vec!["0123456789abcdef".to_owned()]);
    assert_ne!(manifest::shared(&spec), before);
}
