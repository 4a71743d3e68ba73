//! Tests of the syntax of rules and maps, and of their verdicts.

use super::hba::{Attempt, Method, Rules};
use super::ident::{Maps, Naming, Principal};
use super::*;
use proptest::prelude::*;

/// Ana is a member of staff.
fn with_role<T>(name: &str, then: impl FnOnce(Role<'_>) -> T) -> T {
    then(Role { name, is_member_of: &|group| group == name || (name, group) == ("ana", "staff") })
}

fn line_for(rules: &str, role: &str, database: &str, address: &str) -> Option<u32> {
    let rules = Rules::parse(rules).unwrap();
    with_role(role, |role| {
        let attempt = Attempt { role, database, address: address.parse().unwrap(), is_encrypted: true };
        rules.first_match(attempt).unwrap().map(|rule| rule.line_number)
    })
}

#[test]
fn the_first_matching_line_decides() {
    let rules = "hostnossl all all all reject
        host shop,bank +staff 10.1.0.0/16 md5
        host sameuser all 10.0.0.7 255.0.0.255 md5
        host samerole all fd00::/8 md5
        host \"all\" /^b.b$ all md5
        host replication all all md5";
    for (role, database, address, line) in [
        ("ana", "bank", "10.1.2.3", Some(2)),
        ("ana", "bank", "::ffff:10.1.2.3", Some(2)),
        ("ana", "bank", "10.2.2.3", None),
        ("bob", "bank", "10.1.2.3", None),
        ("bob", "bob", "10.9.9.7", Some(3)),
        ("bob", "bob", "10.9.9.8", None),
        ("ana", "staff", "fd12::1", Some(4)),
        ("bob", "all", "::1", Some(5)),
        ("bob", "replication", "::1", None),
    ] {
        assert_eq!(line_for(rules, role, database, address), line, "{role} {database} {address}");
    }
}

#[test]
fn files_work_as_editors_save_them() {
    let rules = "\u{feff}# comment \\\r\nstill a comment\r\n\r\nlocal all all peer\r\n\
        host\t\"a \"\"b\"\"#\",\\\r\n  shop\tall 0.0.0.0/0 \\\r\nscram-sha-256 # why\r\nhost all all ::/0 reject";
    assert_eq!(line_for(rules, "bob", "a \"b\"#", "10.0.0.1"), Some(5));
    assert_eq!(line_for(rules, "bob", "shop", "10.0.0.1"), Some(5));
    assert_eq!(line_for(rules, "bob", "shop", "::1"), Some(8));
    assert_eq!(Rules::parse(rules).unwrap().local_lines, [4]);
}

#[test]
fn a_bad_line_is_named_with_its_cause() {
    for (line, cause) in [
        ("host all all all trust", "\"trust\" is not supported"),
        ("host all all all password", "not supported"),
        ("hostgssenc all all all md5", "connection type"),
        ("host all all db.example.org md5", "host names"),
        ("host all all samenet md5", "samenet"),
        ("host all all 10.0.0.1 md5", "10.0.0.1/32"),
        ("host all all 10.0.0.0/33 md5", "not a network"),
        ("host all all ::1 255.0.0.0 md5", "address family"),
        ("host all @admins all md5", "includes a file"),
        ("include more.conf", "included files"),
        ("host all \"ana all md5", "not closed"),
        ("host all\u{a0}all all md5", "no-break space"),
        ("host all all md5", "address is missing"),
        ("/etc/pg_hba.conf", "it is a path"),
        ("host all all all", "before the method"),
        ("host all /( all md5", "regular expression"),
        ("host all all all cert", "hostssl"),
        ("host all all all md5 clientcert=verify-ca", "hostssl"),
        ("host all all all jwt provider=corp", "hostssl"),
        ("hostssl all all all jwt", "provider=NAME"),
        ("hostssl all all all cert clientcert=verify-ca", "only clientcert=verify-full"),
        ("hostssl all all all md5 map=people", "no option \"map\""),
    ] {
        let error = Rules::parse(&format!("host all all all md5\n{line}")).err().expect(line);
        assert!(error.number == 2 && error.problem.contains(cause), "{line}: {error:?}");
    }
}

#[test]
fn rules_that_could_never_match_or_would_stall_a_router_are_refused() {
    let problem = |text: String| Rules::parse(&text).err().unwrap().problem;
    assert!(problem(format!("host all +{} all reject", "z".repeat(64))).contains("cut to 63 bytes"));
    assert!(problem(format!("host {} all all reject", "z".repeat(64))).contains("cut to 63 bytes"));
    assert!(
        problem("host all \"/^team_\\w{1,63}$\" all reject\n".repeat(100)).contains("too large together")
    );
    assert!(Rules::parse(&"host all /^team_[a-z0-9_]+$ all reject\n".repeat(500)).is_ok());
}

fn allows(map: Option<&str>, subject: &str, groups: &[&str], role: &str, naming: Naming) -> bool {
    let maps = r#"people /^(.*)@example\.org$ \1
        people group:analysts analyst
        people group:/^team-(.*)$ \1_reader
        people boss +staff
        people chief root
        other eve all"#;
    let principal = Principal { subject: subject.into(), groups: groups.iter().map(|&g| g.into()).collect() };
    with_role(role, |role| Maps::parse(maps).unwrap().allows(map, &principal, role, naming).unwrap())
}

#[test]
fn a_map_keeps_subjects_and_groups_apart() {
    let people = |subject, groups, role| allows(Some("people"), subject, groups, role, Naming::AnyPattern);
    assert!(people("ana@example.org", &[], "ana") && !people("ana@example.org", &[], "bob"));
    assert!(people("x", &["analysts"], "analyst") && people("x", &["team-eu"], "eu_reader"));
    assert!(people("boss", &[], "ana") && !people("boss", &[], "bob"));
    assert!(!people("group:analysts", &[], "analyst") && !people("analysts", &[], "analyst"));
    assert!(!people("x", &["ana@example.org", "boss"], "ana"));
    assert!(!people("all@example.org", &[], "bob") && !people("+staff@example.org", &[], "ana"));
    assert!(!people("eve", &[], "bob"));
}

#[test]
fn a_superuser_must_be_spelled_out() {
    assert!(allows(None, "root", &[], "root", Naming::AnyPattern));
    for (map, subject) in [(None, "root"), (Some("people"), "root@example.org"), (Some("other"), "eve")] {
        assert!(!allows(map, subject, &[], "root", Naming::Literal), "{subject}");
    }
    assert!(allows(Some("people"), "chief", &[], "root", Naming::Literal));
}

#[test]
fn rules_never_lack_their_provider_or_ca() {
    let set = |setting, text: &str| AccessChange::Set { setting, value: Some(text.to_owned()) };
    let rules =
        set(AccessSetting::Hba, "hostssl all all all jwt provider=corp map=m\nhostssl all all all cert");
    let provider = TokenProvider { name: "corp".into(), ..Default::default() };
    let mut config = AccessConfig::default();
    let refusal = |config: &AccessConfig, change| config.clone().change(change).unwrap_err().to_string();

    assert!(refusal(&config, &rules).starts_with("line 1 of meridian.hba: it needs token provider"));
    config.change(&AccessChange::CreateProvider { provider, or_replace: false }).unwrap();
    assert!(refusal(&config, &rules).starts_with("line 2 of meridian.hba: it needs a CA"));
    config.change(&set(AccessSetting::ClientCa, "pem")).unwrap();
    assert!(config.change(&rules).unwrap()[0].0.contains("map \"m\" is empty"));

    let drop = AccessChange::DropProvider { name: "corp".into(), if_exists: true };
    assert_eq!(refusal(&config, &drop), "line 1 of meridian.hba needs token provider \"corp\"");
    let reset = AccessChange::Set { setting: AccessSetting::ClientCa, value: None };
    assert!(refusal(&config, &reset).starts_with("line 2 of meridian.hba needs"));
    let comments = set(AccessSetting::Hba, "# nothing\nlocal all all peer");
    assert!(refusal(&config, &comments).contains("no rule"));
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]

    #[test]
    fn no_text_makes_a_parser_panic(
        text in r##"(hostssl |host |all |md5|jwt |provider=|10\.0\.0\.0|/8 |group:|[ ,"#\\\n\r/+@(=é1])+"##,
    ) {
        for rule in Rules::parse(&text).iter().flat_map(|rules| &rules.rules) {
            prop_assert_ne!(&rule.authentication.method, &Method::Jwt { provider: String::new() });
        }
        let lines = text.split('\n').count();
        prop_assert!(Maps::parse(&text).err().is_none_or(|error| error.number as usize <= lines));
    }
}
