//! The rows of a super region are found in all three members and nowhere outside, under either placement.
//!
//! Backup files are compressed, so `scripts/super_regions` unpacks and searches them. Here only a backup's traffic is searched.

use super::leak_search::{Layout, Markers, Place};
use super::leaks;
use super::reports::{is_clean, report_that};
use super::sql::{refused, rows, run};
use evidence::{Report, Verdict};

const MEMBERS: &[&str] = &["eu-central", "eu-north", "eu-west"];
const HOME: &str = "eu-west";
const NEIGHBOUR: &str = "eu-central";
const OUTSIDER: &str = "us-east";

const CREATE: &str = r#"create database vault primary region "eu-west" regions "eu-central", "eu-north" survive region failure"#;
const CONFINE: &str = r#"alter database vault add super region eu values "eu-west", "eu-central", "eu-north" survive region failure"#;
/// The outsider comes last, so that it never has a replica, and reports are clean.
const ADD_OUTSIDER: &str = r#"alter database vault add region "us-east""#;

const PLACEMENT_DEFAULT: Layout = Layout {
    cells: &[(HOME, 2), (NEIGHBOUR, 2), ("eu-north", 1), (OUTSIDER, 1)],
    definition: &[CREATE, CONFINE, ADD_OUTSIDER],
    reaches: &[MEMBERS],
};
const PLACEMENT_RESTRICTED: Layout = Layout {
    cells: &[(HOME, 2), (NEIGHBOUR, 2), ("eu-north", 1), (OUTSIDER, 3)],
    definition: &[
        CREATE,
        CONFINE,
        "alter database vault survive zone failure",
        "alter database vault placement restricted",
        ADD_OUTSIDER,
    ],
    reaches: &[MEMBERS, &[OUTSIDER]],
};

async fn rows_stay_inside(layout: Layout) {
    let mut place = Place::create(layout).await;
    let (eu, us) = (Markers::new(HOME), Markers::new(OUTSIDER));
    let homes = [(&us, "notes_us"), (&eu, "notes_eu")];

    leaks::write_and_restart(&mut place, homes).await;
    let (neighbour, outsider) = (place.connect(NEIGHBOUR).await, place.connect(OUTSIDER).await);
    run(&neighbour, "create table in_primary as select mark from notes_eu limit 100").await;
    run(&outsider, "create index on in_primary (mark)").await;
    back_up_from_outside(&place).await;
    leaks::inspect_and_search(&mut place, homes).await;
    the_report_names_the_border(&place).await;

    leaks::a_global_copy_is_found(&place, &eu).await;
    leaks::errors_show_values_only_inside(&place, &eu).await;
}

async fn back_up_from_outside(place: &Place) {
    let client = place.connect(OUTSIDER).await;
    for (kind, name) in [("super region", "eu"), ("region", OUTSIDER)] {
        let folder = place.dir.path().join("sites").join(name);
        std::fs::create_dir_all(&folder).expect("a directory");
        run(
            &client,
            &format!(r#"create backup location safe for {kind} "{name}" at 'file://{}'"#, folder.display()),
        )
        .await;
    }
    run(&client, "backup database vault into location safe").await;
}

async fn the_report_names_the_border(place: &Place) {
    let Report { subject, summary, .. } = report_that(&place.connect(OUTSIDER).await, is_clean).await;
    let verdicts: Vec<_> = summary.super_regions.iter().map(|it| (it.name.as_str(), it.verdict)).collect();
    assert_eq!(verdicts, [("eu", Verdict::Clean)]);

    for part in MEMBERS.iter().copied().chain(["primary"]) {
        let name = format!("vault/{part}");
        let domicile =
            subject.premises.domiciles.iter().find(|domicile| domicile.name == name).expect("a rule");
        assert_eq!(
            domicile.regions.as_ref().map(|regions| regions.join(" ")),
            Some(MEMBERS.join(" ")),
            "{name}"
        );
    }
}

async fn audit_rows_stay_inside(layout: Layout) {
    let place = Place::create(layout).await;
    run(
        &place.connect(HOME).await,
        r#"set local meridian.may_export = on; alter database vault set primary region "us-east""#,
    )
    .await;
    leaks::audit_rows_stay_inside(&place, HOME, OUTSIDER).await;
}

async fn exchanges_and_spills_stay_inside(layout: Layout) {
    let place = Place::create(layout).await;
    let eu = Markers::new(HOME);
    leaks::exchanges_stay_inside(&place, &Markers::new(OUTSIDER), &eu).await;
    leaks::a_join_sends_no_local_rows(&place, &eu).await;

    let sort = "set meridian.query_memory = '1MB'; select count(x) from (
        select repeat('x', 100) || g || (select min(mark) from far) x from generate_series(1, 20000) g order by 1 offset 1) s";
    assert_eq!(rows(&place.connect(NEIGHBOUR).await, sort).await, "19999");
    refused(&place.connect(OUTSIDER).await, sort, "53200", r#"a disk in region "us-east""#).await;
    assert!(!place.outside(&eu).is_empty(), "a value that a client fetches is found");
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_stay_inside_under_placement_default() {
    rows_stay_inside(PLACEMENT_DEFAULT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rows_stay_inside_under_placement_restricted() {
    rows_stay_inside(PLACEMENT_RESTRICTED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_stay_inside_under_placement_default() {
    leaks::foreign_keys_stay_inside(&Place::create(PLACEMENT_DEFAULT).await, HOME, OUTSIDER).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_keys_stay_inside_under_placement_restricted() {
    leaks::foreign_keys_stay_inside(&Place::create(PLACEMENT_RESTRICTED).await, HOME, OUTSIDER).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_rows_stay_inside_under_placement_default() {
    audit_rows_stay_inside(PLACEMENT_DEFAULT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn audit_rows_stay_inside_under_placement_restricted() {
    audit_rows_stay_inside(PLACEMENT_RESTRICTED).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exchanges_and_spills_stay_inside_under_placement_default() {
    exchanges_and_spills_stay_inside(PLACEMENT_DEFAULT).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn exchanges_and_spills_stay_inside_under_placement_restricted() {
    exchanges_and_spills_stay_inside(PLACEMENT_RESTRICTED).await;
}
