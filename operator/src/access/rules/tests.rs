//! The generated block within the texts of others, and the order of statements.

use super::super::catalog::Role;
use super::super::declaration::Declaration;
use super::*;

fn names() -> Names {
    Names { database: "shop".to_owned(), namespace: "prod".to_owned() }
}

fn roles(login: Login) -> Roles {
    let certificate_uri = Some("meridian-role://shop.prod/all".to_owned());
    let declaration = Declaration { login: Some(login), certificate_uri, ..Default::default() };
    Roles([("all".to_owned(), Role { declaration: Some(declaration), ..Default::default() })].into())
}

fn pods() -> Roles {
    roles(Login::ServiceAccounts(["system:serviceaccount:prod:web".to_owned()].into()))
}

fn with_text(name: &str, text: &str) -> Rules {
    Rules { texts: [(name.to_owned(), text.to_owned())].into(), ..Default::default() }
}

fn heads(statements: &[String]) -> Vec<&str> {
    statements.iter().map(|statement| statement.split(" = ").next().unwrap()).collect()
}

#[test]
fn the_first_role_brings_a_default_rule_and_the_last_one_takes_everything_away() {
    let none = Rules::default();
    let made = none.clone().with_roles(&pods(), &names(), None);
    let lines =
        "hostssl all \"all\" all jwt provider=k8s_pods map=k8s_pods\nhostnossl all \"all\" all reject\n";
    assert_eq!(made.texts[HBA], format!("{BEGIN}\n{lines}{END}\n{DEFAULT_RULE}"));
    assert_eq!(
        made.texts[IDENT],
        format!("{BEGIN}\nk8s_pods \"system:serviceaccount:prod:web\" \"all\"\n{END}\n")
    );
    assert_eq!(
        heads(&made.statements(&none))[1..],
        ["ALTER SYSTEM SET meridian.ident", "ALTER SYSTEM SET meridian.hba"]
    );
    assert!(made.clone().with_roles(&pods(), &names(), None).statements(&made).is_empty());

    assert_eq!(
        made.clone().with_roles(&Roles::default(), &names(), None).statements(&made),
        [
            "ALTER SYSTEM RESET meridian.hba",
            "ALTER SYSTEM RESET meridian.ident",
            "DROP TOKEN PROVIDER IF EXISTS \"k8s_pods\""
        ]
    );
}

#[test]
fn a_text_from_sql_comes_back_byte_for_byte() {
    for (text, block_line) in [
        ("host all all 10.0.0.0/8 md5", 0),
        ("host all all 192.0.2.0/24 reject\r\n\t# DatabaseRoles\r\nhost all all all md5\r\n", 2),
    ] {
        let own = with_text(HBA, text);
        assert_eq!(own.clone().with_roles(&roles(Login::Password), &names(), None), own);

        let made = own.clone().with_roles(&pods(), &names(), None);
        assert_eq!(made.texts[HBA].lines().position(|line| line == BEGIN), Some(block_line));
        assert_eq!(made.with_roles(&Roles::default(), &names(), None), own);
    }
}

#[test]
fn the_operators_ca_joins_the_others_before_a_rule_needs_it() {
    let own = with_text(CLIENT_CA, "theirs");
    let made = own.clone().with_roles(&roles(Login::Certificate), &names(), Some("ours\n"));
    assert_eq!(made.texts[CLIENT_CA], format!("{BEGIN}\nours\n{END}\ntheirs"));
    assert!(made.texts[IDENT].contains("k8s_certificates \"meridian-role://shop.prod/all\" \"all\""));
    assert_eq!(heads(&made.statements(&own))[0], "ALTER SYSTEM SET meridian.client_ca");
}

#[test]
fn a_role_that_has_become_a_superuser_or_lacks_its_ca_is_rejected() {
    let mut superuser = pods();
    superuser.0.values_mut().for_each(|role| role.is_superuser = true);
    let rejected = with_text(HBA, &format!("{BEGIN}\nhost all \"all\" all reject\n{END}\n{DEFAULT_RULE}"));
    for roles in [superuser, roles(Login::Certificate)] {
        assert_eq!(Rules::default().with_roles(&roles, &names(), None), rejected);
    }
}

#[test]
fn a_password_role_needs_a_rule_that_can_match_it() {
    let web = Role { in_roles: ["staff".to_owned()].into(), ..Default::default() };
    let roles = Roles([("web".to_owned(), web), ("staff".to_owned(), Role::default())].into());
    for (pattern, expected) in
        [("all", true), ("web", true), ("+staff", true), ("/^w", true), ("staff", false), ("+other", false)]
    {
        assert_eq!(
            PasswordRules(Some(vec![pattern.to_owned()])).may_admit("web", &roles),
            expected,
            "{pattern}"
        );
    }
    assert!(PasswordRules(None).may_admit("web", &roles));
}

#[test]
fn an_error_quotes_the_line_that_it_numbers() {
    let made = with_text(HBA, "host all all all trust").with_roles(&pods(), &names(), None);
    assert_eq!(
        made.quote_line("F0000 line 5 of meridian.hba: no"),
        "F0000 line 1 of meridian.hba: no; that line is `host all all all trust`"
    );
    assert_eq!(made.quote_line("line 0 of meridian.hba"), "line 0 of meridian.hba");
}
