//! The modules that are checked in: the ready-made ones and the one in C.

use std::path::Path;
use std::process::Command;

use policies::{Aggregate, Grouping, ValueKind, Verdict, builtin};
use policies::{
    BUILTINS, Column, Decision, Error, Host, Kind, Loaded, Policy, Residency, Shape, ShardKey, Value,
};
use sha2::{Digest, Sha256};

const BUILT: &str = "../policies/built";

fn load(host: &Host, name: &str, settings: &[(&str, &str)]) -> policies::Result<Loaded> {
    host.load(name, builtin(name).unwrap(), settings)
}

fn shard_key(host: &Host, name: &str, settings: &[(&str, &str)]) -> ShardKey {
    match load(host, name, settings).unwrap() {
        Loaded { policy: Policy::ShardKey(policy), self_tests: 3.., .. } => policy,
        _ => panic!("{name} is a shard key with self-tests"),
    }
}

fn residency(host: &Host, name: &str, settings: &[(&str, &str)]) -> Residency {
    match load(host, name, settings).unwrap() {
        Loaded { policy: Policy::Residency(policy), self_tests: 3.., .. } => policy,
        _ => panic!("{name} is a residency policy with self-tests"),
    }
}

fn text(text: &str) -> Value<'_> {
    Value::Text(text.into())
}

#[test]
fn shard_keys_map_rows() {
    let host = Host::new(None).unwrap();
    let hash = shard_key(&host, "hash", &[("bytes", "8")]);
    assert_eq!(hash.shape(), Shape { width: 8, unique: false, ordered: false, buckets: None });
    let rows: Vec<_> = (0..2_500).map(|n| [Value::Int64(n), text("x")]).collect();
    let all = hash.map_rows(&rows).unwrap();
    assert_eq!(all.len(), 2_500);
    let distinct: std::collections::BTreeSet<_> = all.iter().collect();
    assert_eq!(distinct.len(), 2_500);
    let alone = hash.map_rows(&rows[2_400..2_401]).unwrap();
    assert_eq!(alone.iter().next(), all.iter().nth(2_400), "a key does not depend on the block");

    let buckets = shard_key(&host, "hash-buckets", &[("buckets", "4")]);
    assert_eq!(buckets.shape().buckets, Some(4));
    let mut counts = [0; 4];
    buckets.map_rows(&rows).unwrap().iter().for_each(|key| counts[usize::from(key[0])] += 1);
    assert!(counts.iter().all(|count| (500..750).contains(count)), "{counts:?}");

    let geo = shard_key(&host, "geo", &[]);
    let error = geo.map_rows(&[[Value::Float64(100.0), Value::Float64(0.0)]]).unwrap_err();
    assert!(matches!(&error, Error::RowRefused { reason, .. } if reason.contains("latitude")), "{error}");
    assert_eq!(error.kind(), Kind::Refused);
    let wrong = [Column { name: "place".into(), kind: ValueKind::Text }];
    assert!(matches!(geo.check_columns(&wrong), Err(Error::ColumnsRefused { .. })));

    let tenant = shard_key(&host, "tenant", &[("acme-eu", "acme")]);
    let keys = tenant.map_rows(&[[text("acme")], [text("acme-eu")]]).unwrap();
    let keys: Vec<_> = keys.iter().collect();
    assert!(keys[0][..4] == keys[1][..4] && keys[0] != keys[1]);
}

#[test]
fn residency_policies_place_rows_and_judge_transfers() {
    let host = Host::new(None).unwrap();
    let domiciles = ["eu-west", "us-east"];
    let by_country =
        residency(&host, "by-country", &[("eu-west", "DE FR"), ("us-east", "US"), ("stay", "iban")]);
    let decisions = by_country.place_rows(&[[text("US")], [text("FR")], [text("JP")]], &domiciles).unwrap();
    assert_eq!(decisions[..2], [Decision::Live(1), Decision::Live(0)]);
    assert!(matches!(&decisions[2], Decision::Deny(reason) if reason.contains("'JP'")));
    let transfer = |columns| by_country.may_transfer(columns, "eu-west", "us-east").unwrap();
    assert_eq!(transfer(&["id"]), Verdict::Allow);
    assert_eq!(transfer(&["id", "iban"]), Verdict::Deny("column iban does not leave eu-west".into()));

    let by_column = residency(&host, "by-column", &[]);
    let columns = [Column { name: "home".into(), kind: ValueKind::Text }];
    by_column.check_columns(&columns, &domiciles).unwrap();
    let decisions = by_column.place_rows(&[[text("us-east")], [text("mars")]], &domiciles).unwrap();
    assert_eq!(decisions[0], Decision::Live(1));
    assert!(matches!(&decisions[1], Decision::Deny(reason) if reason.contains("'mars'")));

    let deny_list = residency(&host, "deny-list", &[("us-east", "DE")]);
    let rows = [[text("us-east"), text("DE")], [text("eu-west"), text("DE")]];
    let decisions = deny_list.place_rows(&rows, &domiciles).unwrap();
    assert!(matches!(decisions[..], [Decision::Deny(_), Decision::Live(0)]));
}

#[test]
fn names_in_settings_that_nothing_bears_are_found() {
    let host = Host::new(None).unwrap();
    let column = |name: &str| Column { name: name.into(), kind: ValueKind::Text };
    // What the policy is asked about, the table's columns and the database's regions stay; settings change.
    let unmatched = |module: &str, asked: &[&str], settings: &[(&str, &str)]| {
        let asked: Vec<_> = asked.iter().map(|name| column(name)).collect();
        let columns = ["id", "country", "home", "iban"];
        let found = residency(&host, module, settings).unmatched(
            &asked,
            &columns,
            &["eu-west", "us-east"],
            std::time::Duration::MAX,
        );
        let list = |names: std::collections::BTreeSet<String>| Vec::from_iter(names).join(" ");
        (list(found.columns), list(found.domiciles))
    };
    let found = |columns: &str, domiciles: &str| (columns.to_owned(), domiciles.to_owned());
    let none = found("", "");

    let by_country = |settings| unmatched("by-country", &["country"], settings);
    assert_eq!(by_country(&[("eu-west", "DE FR"), ("us-east", "US"), ("stay", "iban")]), none);
    assert_eq!(by_country(&[("eu-west", "DE"), ("stay", "IBAN, ibna,iban")]), found("IBAN ibna", ""));
    assert_eq!(by_country(&[("eu-west", "DE"), ("stay", "*")]), none);
    assert_eq!(by_country(&[("eu-wset", "DE FR"), ("us-east", "US")]), found("", "eu-wset"));
    assert_eq!(by_country(&[("eu-west", "DE"), ("otherwise", "us")]), found("", "us"));
    assert_eq!(by_country(&[("eu-wset", "DE"), ("otherwise", "us-east")]), found("", "eu-wset"));

    let by_column = |settings| unmatched("by-column", &["home"], settings);
    assert_eq!(by_column(&[("otherwise", "eu-west"), ("stay", "iban")]), none);
    assert_eq!(by_column(&[("otherwise", "mars"), ("stay", "iban name")]), found("name", "mars"));

    let deny_list = |settings| unmatched("deny-list", &["home", "country"], settings);
    assert_eq!(deny_list(&[("us-east", "DE FR"), ("everywhere", "KP"), ("stay", "iban")]), none);
    assert_eq!(deny_list(&[("us-esat", "DE"), ("everywhere", "KP")]), found("", "us-esat"));
}

#[test]
fn settings_that_a_module_does_not_know_are_refused() {
    let host = Host::new(None).unwrap();
    let refusal = |settings| match load(&host, "hash", settings) {
        Err(Error::SettingsRefused { reason, .. }) => reason,
        other => panic!("{:?}", other.err()),
    };
    assert_eq!(refusal(&[("byte", "4")]), "unknown setting 'byte'; it knows bytes");
    assert_eq!(refusal(&[("bytes", "x")]), "bytes is 'x'; it takes a number from 2 to 8");
}

#[test]
fn a_module_in_c_follows_the_contract() {
    let host = Host::new(None).unwrap();
    let bytes = std::fs::read("../c/prefix.wasm").unwrap();
    let Loaded { policy: Policy::ShardKey(prefix), self_tests: 1, .. } =
        host.load("prefix", &bytes, &[]).unwrap()
    else {
        panic!("it is a shard key with one self-test")
    };
    assert_eq!(prefix.shape(), Shape { width: 4, unique: false, ordered: true, buckets: None });
    let keys = prefix.map_rows(&[[text("Ada")], [text("Adelheid")]]).unwrap();
    assert!(keys.iter().eq([b"Ada\0", b"Adel"]));
    assert!(matches!(host.load("prefix", &bytes, &[("a", "b")]), Err(Error::SettingsRefused { .. })));
}

#[test]
fn aggregates_leave_by_contract_1_1_and_not_by_1_0() {
    let host = Host::new(None).unwrap();
    let sum = Aggregate { function: "sum", columns: &["amount"], keys: &["country"] };
    let settings = [("eu-west", "DE"), ("stay", "amount"), ("aggregate", "amount"), ("group_size", "7")];
    let policy = residency(&host, "by-country", &settings);
    assert_eq!(policy.may_aggregate(sum, "eu-west", "us-east"), Ok(Grouping::AtLeast(7)));
    let refusal = Grouping::Deny("max does not leave eu-west; count, sum and avg do".into());
    assert_eq!(policy.may_aggregate(Aggregate { function: "max", ..sum }, "eu-west", "us-east"), Ok(refusal));

    let bytes = std::fs::read("tests/fixtures/by-country-1.0.wasm").unwrap();
    let Policy::Residency(earlier) = host.load("earlier", &bytes, &settings[..2]).unwrap().policy else {
        panic!("it is a residency policy")
    };
    assert_eq!(earlier.may_transfer(&["country"], "eu-west", "us-east"), Ok(Verdict::Allow));
    assert!(matches!(earlier.may_aggregate(sum, "eu-west", "us-east"), Ok(Grouping::Deny(_))));
}

#[test]
fn the_ready_made_modules_are_those_of_the_list() {
    let list = std::fs::read_to_string(format!("{BUILT}/SHA256SUMS")).unwrap();
    let mut found: Vec<_> = BUILTINS
        .iter()
        .map(|(name, bytes)| format!("{}  {name}.wasm", hex::encode(Sha256::digest(bytes))))
        .collect();
    found.sort_by(|a, b| a[64..].cmp(&b[64..]));
    assert_eq!(found, list.lines().collect::<Vec<_>>(), "run wasm-policies/policies/build.sh");
}

#[test]
fn a_new_policy_is_called_as_its_folder() {
    let directory = tempfile::tempdir().unwrap();
    let begin = |name: &str| Command::new("../new").arg(directory.path().join(name)).output().unwrap();
    let begun = begin("by-age");
    assert!(begun.status.success() && String::from_utf8_lossy(&begun.stdout).contains("by_age.wasm"));
    let package = std::fs::read_to_string(directory.path().join("by-age/Cargo.toml")).unwrap();
    assert!(package.contains("name = \"by-age\""), "{package}");
    assert!(!begin("by age").status.success(), "no package can be called so");
}

#[test]
fn the_ready_made_modules_can_be_built_again() {
    let rustc = Command::new("rustc")
        .args(["--print", "target-libdir", "--target", "wasm32-unknown-unknown"])
        .output();
    let library = String::from_utf8(rustc.unwrap().stdout).unwrap();
    if !Path::new(library.trim()).exists() {
        eprintln!("not checked: rustup target add wasm32-unknown-unknown");
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    let build = Command::new("../policies/build.sh")
        .arg(directory.path())
        .env("CARGO_TARGET_DIR", env!("CARGO_TARGET_TMPDIR"))
        .output()
        .unwrap();
    assert!(build.status.success(), "{}", String::from_utf8_lossy(&build.stderr));
    let host = Host::new(None).unwrap();
    for (name, bytes) in BUILTINS {
        let settings: &[_] = if *name == "by-country" { &[("eu-west", "DE")] } else { &[] };
        let again = std::fs::read(directory.path().join(format!("{name}.wasm"))).unwrap();
        // Their examples fix what they answer. The bytes are those of the list only with the same compiler.
        let tests = |bytes: &[u8]| host.load(name, bytes, settings).unwrap().self_tests;
        assert_eq!(tests(&again), tests(bytes), "{name}");
    }
}
