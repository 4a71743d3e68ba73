//! Verdicts, and what becomes of a report that is changed by somebody without a key, with a router's, or with one region's.

use crate::attestation::{Attestation, Find, Place, Scan};
use crate::subject::{
    Cell, CopyKind, Domicile, Policy, Premises, Range, RangeCopy, SeparatedMember, Subject, SuperRegion,
    Table,
};
use crate::traffic::Counters;
use crate::{Finding, Forgery, LIMITS, Report, Time, Verdict, Verified, describe, page, verify};
use proto::TlsFiles;
use proto::certs::{self, Pair};
use proto::identity::{Claims, Identity, Refusal, Scope};
use proto::signature::{Authorities, SignatureError};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

const EU: u32 = 16;

/// The CA of the cluster `shop`, whose cell s1 stands in `eu`, and s2 in `us`.
struct World(Pair);

impl World {
    fn new() -> World {
        World(certs::ca(None).unwrap())
    }

    fn key_with(&self, role: Identity, scope: Option<Scope>) -> Arc<TlsFiles> {
        let own = certs::node(&self.0, &Claims { role: Some(role), scope }, &[], None).unwrap();
        TlsFiles::from_pem(&self.0.cert, &own).unwrap()
    }

    fn key(&self, role: Identity, cluster: &str, region: &str) -> Arc<TlsFiles> {
        let scope = Scope { cluster: cluster.into(), region: Some(region.into()), transitional: false };
        self.key_with(role, Some(scope))
    }

    fn router(&self) -> Arc<TlsFiles> {
        self.key(Identity::Router, "shop", "eu")
    }

    /// In which s2 has found keys of `EU` in these places.
    fn report(&self, subject: Subject, places: &[Place]) -> Report {
        let attest = |cell: &Cell| {
            let scan = scan(&subject, cell, if cell.id == 2 { places } else { &[] });
            Attestation::sign(scan, &self.key(Identity::Cell, "shop", &cell.region)).unwrap()
        };
        let attestations = subject.premises.cells.iter().map(attest).collect();
        Report::new(subject, attestations, Vec::new(), &self.router()).unwrap()
    }

    /// As somebody does who has a router's key.
    fn judged_anew(&self, report: Report) -> Report {
        Report::new(report.subject, report.attestations, report.silences, &self.router()).unwrap()
    }

    fn verify(&self, report: &Report) -> Result<Verified, Forgery> {
        self.verify_with(report, &["eu", "us"])
    }

    fn verify_with(&self, report: &Report, regions: &[&str]) -> Result<Verified, Forgery> {
        let required: Vec<String> = regions.iter().map(|region| (*region).to_owned()).collect();
        let authorities = Authorities::from_pem(&self.0.cert).unwrap();
        verify(&Report::from_json(&report.to_json()).unwrap(), &authorities, &required)
    }
}

fn voter(cell: u64, region: &str) -> RangeCopy {
    RangeCopy { kind: CopyKind::Voter, region: Some(region.into()), cell }
}

fn subject() -> Subject {
    let cell = |id, region: &str| Cell { id, region: region.into(), zone: "a".into() };
    let premises = Premises {
        at: Time(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis() as u64),
        database: "shop".into(),
        database_id: 20_000,
        regions: vec!["eu".into(), "us".into()],
        is_restricted: true,
        domiciles: vec![Domicile { id: EU, name: "shop/eu".into(), regions: Some(vec!["eu".into()]) }],
        cells: vec![cell(1, "eu"), cell(2, "us")],
        retired_cells: Vec::new(),
        super_regions: Vec::new(),
        separated_members: Vec::new(),
    };
    let policy = Policy {
        module: "by_country".into(),
        columns: vec!["country".into()],
        code_sha256: "c0de".into(),
        settings_sha256: "5e77".into(),
        is_placed: true,
    };
    let table = Table {
        name: "public.people".into(),
        locality: Some("REGIONAL BY ROW".into()),
        domiciles: vec![EU],
        policy: Some(policy),
        is_misplaced: false,
    };
    Subject {
        nonce: "1".into(),
        release: "0.9.0".into(),
        premises,
        tables: vec![table],
        ranges: vec![Range { id: 7, domicile: EU, copies: vec![voter(1, "eu")] }],
        unlisted_domiciles: Vec::new(),
        backups: Vec::new(),
        earlier: None,
        routers: Vec::new(),
        silent_routers: 0,
        unverified: None,
        slots: Vec::new(),
        crossed: Vec::new(),
        omissions: Vec::new(),
    }
}

fn scan(subject: &Subject, cell: &Cell, places: &[Place]) -> Scan {
    Scan {
        cell: cell.id,
        region: cell.region.clone(),
        subject_sha256: subject.digest(),
        premises_sha256: subject.premises.digest(),
        at: subject.premises.at,
        files: 12,
        spill_files: 0,
        finds: places.iter().map(|place| Find { domicile: EU, place: *place, count: 1 }).collect(),
        unexplained_files: 0,
        odd_files: Vec::new(),
        counters: Counters { process: cell.id.to_string(), crossings: Vec::new() },
        storage_class: None,
    }
}

#[test]
fn a_genuine_report_holds_however_its_file_is_laid_out() {
    let world = World::new();
    let report = world.report(subject(), &[]);
    let verified = world.verify(&report).unwrap();
    assert_eq!((report.summary.verdict, verified.cluster.as_deref()), (Verdict::Clean, Some("shop")));
    assert!(verified.cautions().is_empty());

    let value: serde_json::Value = serde_json::from_str(&report.to_json()).unwrap();
    assert_eq!(Report::from_json(&serde_json::to_string_pretty(&value).unwrap()), Ok(report.clone()));
    assert!(matches!(World::new().verify(&report), Err(Forgery::Seal(SignatureError::Untrusted(_)))));
}

#[test]
fn a_file_shows_nothing_that_is_not_signed() {
    let text = World::new().report(subject(), &[]).to_json();
    for (old, new, refusal) in [
        (r#""nonce""#, r#""note":"all is well","nonce""#, "unknown field"),
        (r#""verdict""#, r#""verdict":"violated","verdict""#, "duplicate field"),
        (r#"Z","database""#, r#"+00:00","database""#, "a time is written"),
        (r#""format":1"#, r#""format":4"#, "format 4"),
    ] {
        let said = Report::from_json(&text.replace(old, new)).unwrap_err();
        assert!(said.contains(refusal), "{said}");
    }
}

#[test]
fn copies_that_ranges_know_are_leaving_and_others_are_stray() {
    use Place::{Columns, DepartingReplica, EngineFiles, LeftOverFiles, Log, Replica, Snapshot, Store};
    use Verdict::{Clean, Leaving, Violated};

    let (world, mut known) = (World::new(), subject());
    known.ranges[0].copies.push(voter(2, "us"));
    let cases: [(&[Place], Verdict, Verdict); 9] = [
        (&[], Clean, Leaving),
        (&[Replica], Violated, Leaving),
        (&[Log], Violated, Leaving),
        (&[Snapshot], Violated, Leaving),
        (&[Columns], Leaving, Leaving),
        (&[DepartingReplica, Log], Leaving, Leaving),
        (&[EngineFiles], Leaving, Leaving),
        (&[Store, EngineFiles], Violated, Violated),
        (&[LeftOverFiles], Violated, Violated),
    ];
    for (places, if_unknown, if_known) in cases {
        let verdicts =
            [subject(), known.clone()].map(|subject| world.report(subject, places).summary.verdict);
        assert_eq!(verdicts, [if_unknown, if_known], "{places:?}");
    }
}

#[test]
fn what_nobody_has_looked_at_is_never_clean() {
    let world = World::new();
    let changes: [(fn(&mut Report), Finding); 5] = [
        (|report| report.attestations.truncate(1), Finding::SilentCell { cell: 2 }),
        (|report| report.subject.ranges[0].copies.push(voter(9, "eu")), Finding::SilentCell { cell: 9 }),
        (|report| report.subject.unlisted_domiciles.push(EU), Finding::UnlistedRanges { domicile: EU }),
        (
            |report| report.attestations[1].scan.unexplained_files = 3,
            Finding::UnexplainedFiles { cell: 2, count: 3 },
        ),
        (
            |report| report.subject.premises.cells[1].region = "eu".into(),
            Finding::RegionWithoutCells { region: "us".into() },
        ),
    ];
    for (change, finding) in changes {
        let mut report = world.report(subject(), &[]);
        change(&mut report);
        let summary = world.judged_anew(report).summary;
        assert_eq!((summary.verdict, summary.findings), (Verdict::Incomplete, vec![finding]));
    }
}

#[test]
fn tables_count_that_the_catalog_knows_to_be_out_of_place() {
    let (world, mut subject) = (World::new(), subject());
    subject.tables[0].policy.as_mut().unwrap().is_placed = false;
    assert_eq!(world.report(subject.clone(), &[]).summary.verdict, Verdict::Leaving);

    subject.tables[0].is_misplaced = true;
    assert_eq!(world.report(subject, &[]).summary.verdict, Verdict::Violated);
}

#[test]
fn every_change_breaks_the_seal_and_a_new_seal_does_not_hide_it() {
    let world = World::new();
    let changes: [(fn(&mut Report), Forgery); 9] = [
        (|report| report.summary.verdict = Verdict::Clean, Forgery::Summary),
        (|report| report.summary.traffic.is_partial = true, Forgery::Summary),
        (|report| report.attestations.truncate(1), Forgery::Summary),
        (|report| report.attestations[1] = report.attestations[0].clone(), Forgery::Unlisted(1)),
        (|report| report.attestations[1].scan.finds.clear(), Forgery::Signature(2, SignatureError::Mismatch)),
        (|report| report.subject.tables.clear(), Forgery::OtherReport(1)),
        (|report| report.subject.ranges[0].copies.push(voter(2, "us")), Forgery::OtherReport(1)),
        (|report| report.subject.premises.domiciles[0].regions = None, Forgery::OtherReport(1)),
        (|report| report.subject.premises.cells.truncate(1), Forgery::OtherReport(1)),
    ];
    for (change, with_routers_key) in changes {
        let mut report = world.report(subject(), &[Place::Store]);
        change(&mut report);
        assert_eq!(world.verify(&report), Err(Forgery::Seal(SignatureError::Mismatch)));
        assert_eq!(world.verify(&report.sealed_by(&world.router()).unwrap()), Err(with_routers_key));
    }
}

#[test]
fn an_attestation_of_an_earlier_report_does_not_fit() {
    let (world, first) = (World::new(), subject());
    let mut report = world.report(Subject { nonce: "2".into(), ..first.clone() }, &[Place::Store]);
    report.attestations[1] = world.report(first, &[]).attestations.remove(1);
    assert_eq!(world.verify(&world.judged_anew(report)), Err(Forgery::OtherReport(2)));
}

#[test]
fn a_router_that_leaves_a_cell_out_is_given_away_by_the_others() {
    let (world, whole) = (World::new(), subject());
    let mut shown = whole.clone();
    shown.premises.cells.truncate(1);
    shown.premises.regions.truncate(1);

    let honest =
        Scan { premises_sha256: whole.premises.digest(), ..scan(&shown, &whole.premises.cells[0], &[]) };
    let attestation = Attestation::sign(honest, &world.key(Identity::Cell, "shop", "eu")).unwrap();
    let report = Report::new(shown, vec![attestation], Vec::new(), &world.router()).unwrap();
    assert_eq!(
        (report.summary.verdict, world.verify(&report)),
        (Verdict::Clean, Err(Forgery::OtherPremises(1)))
    );
}

#[test]
fn a_router_that_leaves_all_cells_out_has_no_clean_report() {
    let (world, mut shown) = (World::new(), subject());
    shown.premises.cells.clear();
    shown.premises.regions.clear();
    shown.ranges.clear();

    let mut report = world.report(shown, &[]);
    assert_eq!(report.summary.findings, [Finding::NoCells]);
    report.summary.findings.clear();
    report.summary.verdict = Verdict::Clean;
    assert_eq!(world.verify(&report.sealed_by(&world.router()).unwrap()), Err(Forgery::Summary));
}

#[test]
fn the_key_of_one_region_makes_no_report_that_passes_for_the_others() {
    let world = World::new();
    let unsigned = Forgery::UnsignedRegion { wanted: "us".into(), signed: "eu".into() };
    let mut alone = subject();
    alone.premises.cells.truncate(1);
    alone.premises.regions.truncate(1);
    let mut retired = alone.clone();
    retired.premises.retired_cells = subject().premises.cells.split_off(1);
    let mut moved = alone.clone();
    moved.premises.cells.push(Cell { id: 2, region: "eu".into(), zone: "a".into() });
    let mut leaving = alone.clone();
    leaving.tables[0].policy.as_mut().unwrap().is_placed = false;

    for (shown, verdict) in [
        (alone, Verdict::Clean),
        (retired, Verdict::Clean),
        (moved, Verdict::Clean),
        (leaving, Verdict::Leaving),
    ] {
        let report = world.report(shown, &[]);
        assert_eq!((report.summary.verdict, world.verify(&report)), (verdict, Err(unsigned.clone())));

        let unasked = world.verify_with(&report, &[]).unwrap();
        let shown = page(&report, Some(&unasked));
        assert!(shown.contains("No region was required") && shown.contains("by their certificates: eu<"));
        let cautions = world.verify_with(&report, &["eu"]).unwrap().cautions();
        assert!(cautions[0].starts_with("Only region eu was required"), "{cautions:?}");
    }
}

#[test]
fn regions_that_the_caller_did_not_expect_are_named() {
    let world = World::new();
    let cautions = world.verify_with(&world.report(subject(), &[]), &["eu"]).unwrap().cautions();
    assert!(matches!(&cautions[..], [only] if only.ends_with("would go unnoticed: us.")), "{cautions:?}");
}

#[test]
fn a_region_that_is_down_leaves_the_report_genuine_and_is_named() {
    let world = World::new();
    let mut report = world.report(subject(), &[]);
    report.attestations.truncate(1);
    let report = world.judged_anew(report);

    assert_eq!(report.summary.verdict, Verdict::Incomplete);
    assert_eq!(
        world.verify(&report).unwrap().cautions(),
        ["No cell has signed with a certificate of the required region us."]
    );
}

#[test]
fn only_a_cell_of_the_cluster_and_the_region_signs_for_a_cell() {
    let (world, subject) = (World::new(), subject());
    let clean = scan(&subject, &subject.premises.cells[1], &[]);
    let signed = |scan: &Scan, key: Arc<TlsFiles>| {
        let mut report = world.report(subject.clone(), &[Place::Store]);
        report.attestations[1] = Attestation::sign(scan.clone(), &key).unwrap();
        world.verify(&world.judged_anew(report)).unwrap_err()
    };

    assert_eq!(signed(&clean, world.key(Identity::Router, "shop", "us")), Forgery::Role(2));
    assert_eq!(signed(&clean, world.key(Identity::Admin, "shop", "us")), Forgery::Role(2));
    let abroad = || world.key(Identity::Cell, "shop", "eu");
    assert!(matches!(signed(&clean, abroad()), Forgery::Scope(2, Refusal::OtherRegion { .. })));
    assert_eq!(signed(&Scan { region: "eu".into(), ..clean.clone() }, abroad()), Forgery::Unlisted(2));

    let of_bank = signed(&clean, world.key(Identity::Cell, "bank", "us"));
    assert!(matches!(of_bank, Forgery::Scope(2, Refusal::OtherCluster { .. })));
    let unscoped = signed(&clean, world.key_with(Identity::Cell, None));
    assert!(matches!(unscoped, Forgery::Scope(2, Refusal::NoCluster(_))));
    let of_other_ca = signed(&clean, World::new().key(Identity::Cell, "shop", "us"));
    assert!(matches!(of_other_ca, Forgery::Signature(2, SignatureError::Untrusted(_))));

    let old = Scan { at: Time(clean.at.0 - 7_200_000), ..clean.clone() };
    assert_eq!(signed(&old, world.key(Identity::Cell, "shop", "us")), Forgery::Dated(2));
    let by_admin = world.report(subject.clone(), &[]).sealed_by(&world.key(Identity::Admin, "shop", "eu"));
    assert_eq!(world.verify(&by_admin.unwrap()), Err(Forgery::Sealer));
}

#[test]
fn certificates_without_a_scope_and_cells_of_one_process_are_pointed_out() {
    let (world, subject) = (World::new(), subject());
    let key = world.key_with(Identity::Cell, None);
    let attest = |cell: &Cell| {
        let counters = Counters { process: "one".into(), crossings: Vec::new() };
        Attestation::sign(Scan { counters, ..scan(&subject, cell, &[]) }, &key).unwrap()
    };
    let attestations = subject.premises.cells.iter().map(attest).collect();

    let report = Report::new(subject, attestations, Vec::new(), &key).unwrap();
    let verified = world.verify_with(&report, &[]).unwrap();
    let wanted = Verified {
        cluster: None,
        signed_regions: BTreeSet::new(),
        required_regions: BTreeSet::new(),
        regionless_cells: vec![1, 2],
        shares_process: true,
    };
    assert_eq!((verified.cautions().len(), verified), (4, wanted));

    // Such a certificate speaks for no region, whichever its cell names.
    let unsigned = Forgery::UnsignedRegion { wanted: "eu".into(), signed: "none".into() };
    assert_eq!(world.verify(&report), Err(unsigned));
}

#[test]
fn the_page_keeps_names_as_text_and_says_what_is_not_proven() {
    let (world, mut subject) = (World::new(), subject());
    subject.tables[0].name = "<script>alert(1)</script>\u{1b}[2J".into();
    subject.tables[0].is_misplaced = true;
    let report = world.report(subject, &[Place::LeftOverFiles]);
    assert!(report.summary.findings.iter().all(|finding| !describe(&report, finding).contains('\u{1b}')));

    let checked = page(&report, Some(&world.verify(&report).unwrap()));
    assert!(!checked.contains("<script") && checked.contains("&lt;script&gt;"));
    let stray = "Cell s2 in us holds rows of shop/eu in 1 left-over file, which it may not.";
    for shown in
        LIMITS.into_iter().chain(["Verdict: violated", stray, "s1 in eu", "by_country(country)", "c0de"])
    {
        assert!(checked.contains(shown), "{shown}");
    }
    assert!(!checked.contains("not checked") && page(&report, None).contains("were not checked"));
}

/// The super region `europe` confines `EU`, and `america` confines another domicile.
fn with_super_regions() -> Subject {
    let mut subject = subject();
    for (name, region, id) in [("america", "us", EU + 1), ("europe", "eu", EU)] {
        let own = SuperRegion {
            name: name.into(),
            regions: vec![region.into()],
            leaving: Vec::new(),
            domiciles: vec![id],
        };
        subject.premises.super_regions.push(own);
    }
    subject
}

fn verdicts(report: &Report) -> Vec<Verdict> {
    report.summary.super_regions.iter().map(|own| own.verdict).collect()
}

#[test]
fn each_super_region_has_a_verdict_that_a_router_cannot_change() {
    let world = World::new();
    let report = world.report(with_super_regions(), &[Place::Store]);
    assert_eq!((report.format, verdicts(&report)), (2, vec![Verdict::Clean, Verdict::Violated]));
    assert!(
        page(&report, Some(&world.verify(&report).unwrap())).contains("super region europe (eu): violated")
    );

    let mut forged = report.clone();
    forged.summary.super_regions[1].verdict = Verdict::Clean;
    assert_eq!(world.verify(&forged.sealed_by(&world.router()).unwrap()), Err(Forgery::Summary));

    let mut shortened = report;
    shortened.attestations.pop();
    assert_eq!(verdicts(&world.judged_anew(shortened)), [Verdict::Incomplete; 2]);
}

#[test]
fn a_former_member_keeps_both_sides_leaving() {
    let (world, mut subject) = (World::new(), with_super_regions());
    subject.premises.super_regions[1].leaving.push("us".into());
    let mut report = world.report(subject, &[]);
    assert_eq!((report.summary.verdict, verdicts(&report)), (Verdict::Leaving, vec![Verdict::Leaving; 2]));

    report.subject.premises.super_regions[1].leaving.clear();
    assert_eq!(world.verify(&world.judged_anew(report)), Err(Forgery::OtherReport(1)));
}

#[test]
fn a_separated_member_of_a_dropped_super_region_keeps_the_report_leaving() {
    let world = World::new();
    for (mut subject, each) in
        [(subject(), vec![]), (with_super_regions(), vec![Verdict::Clean, Verdict::Leaving])]
    {
        let member = SeparatedMember { super_region: "west".into(), region: "eu".into() };
        subject.premises.separated_members.push(member);
        let report = world.report(subject, &[]);
        assert_eq!((report.format, report.summary.verdict, verdicts(&report)), (2, Verdict::Leaving, each));
        world.verify(&report).unwrap();
    }
}

#[test]
fn a_missing_border_is_not_clean_in_any_format() {
    let world = World::new();
    let unrestricted = |mut subject: Subject| {
        subject.premises.is_restricted = false;
        subject
    };
    let mut half_confined = unrestricted(with_super_regions());
    half_confined.premises.super_regions.pop();

    for (subject, verdict, format) in [
        (Subject { tables: Vec::new(), ..unrestricted(subject()) }, Verdict::Unrestricted, 3),
        (unrestricted(subject()), Verdict::Violated, 3),
        (half_confined, Verdict::Violated, 3),
        (unrestricted(with_super_regions()), Verdict::Clean, 2),
    ] {
        let report = world.report(subject, &[]);
        assert_eq!((report.summary.verdict, report.format), (verdict, format));
        world.verify(&report).unwrap();

        // Release 0.10 signed this, and so can whoever has a router's key.
        let summary = crate::judge::summarize(&report.subject, &report.attestations, 2);
        let old = Report { format: 2, summary, ..report }.sealed_by(&world.router()).unwrap();
        world.verify(&old).unwrap();
        assert_eq!((old.summary.verdict, old.current_summary().verdict), (Verdict::Clean, verdict));
    }
}

#[test]
fn a_report_without_super_regions_signs_the_same_fields_as_in_release_0_9() {
    let mut subject = subject();
    let backup = r#"{"location":"main","domicile":16,"region":"eu","restorable":null}"#;
    subject.backups.push(serde_json::from_str(backup).unwrap());
    let report = World::new().report(subject, &[]);
    assert!(report.format == 1 && !report.to_json().contains("super_region"));
}

#[test]
fn slots_need_format_2_and_cannot_be_removed_after_the_cells_have_signed() {
    let (world, mut subject) = (World::new(), subject());
    let without = world.report(subject.clone(), &[]);
    assert!(without.format == 1 && !without.to_json().contains(r#""slots""#));

    let slot = r#"{"name":"feed","plugin":"pgoutput","region":"us","publications":["<p>"],"may_export":true,"is_lost":false}"#;
    subject.slots.push(serde_json::from_str(slot).unwrap());
    let mut report = world.report(subject, &[]);
    let shown = page(&report, Some(&world.verify(&report).unwrap()));
    assert!(report.format == 2 && shown.contains("<td>feed</td>") && shown.contains("<td>&lt;p&gt;</td>"));

    report.subject.slots.clear();
    assert_eq!(world.verify(&world.judged_anew(report)), Err(Forgery::OtherReport(1)));
}

#[test]
fn a_storage_class_needs_format_2_and_is_signed_by_its_cell() {
    let (world, subject) = (World::new(), subject());
    assert!(!world.report(subject.clone(), &[]).to_json().contains("storage_class"));

    let attest = |cell: &Cell| {
        let scan = Scan { storage_class: Some("own-key".into()), ..scan(&subject, cell, &[]) };
        Attestation::sign(scan, &world.key(Identity::Cell, "shop", &cell.region)).unwrap()
    };
    let attestations = subject.premises.cells.iter().map(attest).collect();
    let mut report = Report::new(subject, attestations, Vec::new(), &world.router()).unwrap();
    let shown = page(&report, Some(&world.verify(&report).unwrap()));
    assert!(report.format == 2 && shown.contains("<td>own-key</td>"));

    report.attestations[0].scan.storage_class = None;
    assert!(matches!(world.verify(&world.judged_anew(report)), Err(Forgery::Signature(1, _))));
}
