//! The statements and refusals for roles in various states.

use super::*;
use serde_json::{Value, from_value, json};

fn resource(name: &str, mut spec: Value) -> DatabaseRole {
    spec["databaseRef"] = "shop".into();
    DatabaseRole::new(name, from_value(spec).unwrap())
}

fn plain() -> Role {
    Role { switches: [true, false, false, false, false], ..Default::default() }
}

fn member_of(group: &str) -> Role {
    Role { in_roles: [group.to_owned()].into(), ..plain() }
}

fn roles() -> Roles {
    let all = [
        ("root", Role { is_superuser: true, ..plain() }),
        ("admins", member_of("root")),
        ("oncall", member_of("admins")),
        ("staff", plain()),
        ("web", Role { declaration: Some(create(&resource("web", json!({}))).declaration), ..plain() }),
    ];
    Roles(all.into_iter().map(|(name, role)| (name.to_owned(), role)).collect())
}

#[test]
fn a_resource_takes_no_role_of_others_and_none_that_leads_to_a_superuser() {
    let spec: DatabaseSpec = from_value(json!({ "regions": [], "users": [{ "name": "etl" }] })).unwrap();
    for (name, given, expected) in [
        ("web", json!({ "inRoles": ["staff", "later"] }), None),
        ("new", json!({}), None),
        ("staff", json!({ "adopt": true }), None),
        ("staff", json!({}), Some("RoleExists")),
        ("app", json!({ "adopt": true }), Some("RoleTaken")),
        ("etl", json!({}), Some("RoleTaken")),
        ("second", json!({ "name": "web", "adopt": true }), Some("RoleTaken")),
        ("pg-monitor", json!({ "adopt": true }), Some("RoleRefused")),
        ("meridian", json!({}), Some("RoleRefused")),
        ("root", json!({ "adopt": true }), Some("RoleRefused")),
        ("oncall", json!({ "adopt": true }), Some("RoleRefused")),
        ("new", json!({ "inRoles": ["oncall"] }), Some("RoleRefused")),
        ("new", json!({ "settings": { "Role": "root" } }), Some("RoleRefused")),
    ] {
        let all = [resource("web", json!({})), resource(name, given.clone())];
        assert_eq!(refusal(&all[1], &all, &spec, &roles()).map(|it| it.reason), expected, "{name} {given}");
    }
}

#[test]
fn only_differences_are_written_and_only_what_was_declared_is_removed() {
    let roles = roles();
    let web = resource(
        "web",
        json!({
            "certificate": true, "createDb": true, "connectionLimit": 5, "inRoles": ["staff", "later"],
            "settings": { "search_path": "a, \"$user\"", "app.Note": "it's" },
        }),
    );
    let both = |resource: &DatabaseRole, found: &Role, verifier| {
        let first = update(resource, found, &roles, verifier);
        let second = configure(resource, &Role { declaration: Some(first.declaration), ..found.clone() });
        Change { statements: [first.statements, second.statements].concat(), ..second }
    };
    let mut first = both(&web, &roles.0["web"], None);
    assert_eq!(
        first.statements,
        [
            r#"ALTER ROLE "web" LOGIN PASSWORD NULL CREATEDB CONNECTION LIMIT 5"#,
            r#"GRANT "staff" TO "web""#,
            r#"ALTER ROLE "web" SET "app"."note" TO 'it''s'"#,
            r#"ALTER ROLE "web" SET "search_path" TO 'a', '$user'"#,
        ]
    );

    first.declaration.settings.values_mut().for_each(|it| it.stored = Some("respelled".to_owned()));
    let found = Role {
        can_log_in: true,
        switches: [true, true, false, false, false],
        connection_limit: Some(5),
        in_roles: ["staff", "by_hand"].map(str::to_owned).into(),
        settings: ["search_path", "app.note", "by_hand"]
            .map(|it| (it.to_owned(), "respelled".to_owned()))
            .into(),
        declaration: Some(first.declaration.clone()),
        ..plain()
    };
    let second = both(&web, &found, None);
    assert_eq!((second.statements.len(), &second.declaration), (0, &first.declaration));

    assert_eq!(
        both(&resource("web", json!({ "password": {} })), &found, Some("v")).statements,
        [
            r#"ALTER ROLE "web" NOCREATEDB CONNECTION LIMIT -1 PASSWORD 'v'"#,
            r#"REVOKE "staff" FROM "web""#,
            r#"ALTER ROLE "web" RESET "app"."note""#,
            r#"ALTER ROLE "web" RESET "search_path""#,
        ]
    );
}

#[test]
fn a_resource_that_returns_restores_the_login_unless_an_administrator_had_removed_it() {
    let (roles, web) = (roles(), resource("web", json!({ "password": {} })));
    let declaration = Some(update(&web, &roles.0["web"], &roles, None).declaration);
    for (can_log_in, retiring, returning) in [
        (true, r#"ALTER ROLE "web" NOLOGIN PASSWORD NULL"#, r#"ALTER ROLE "web" LOGIN PASSWORD 'v'"#),
        (false, r#"ALTER ROLE "web" PASSWORD NULL"#, r#"ALTER ROLE "web" PASSWORD 'v'"#),
    ] {
        let found = Role { can_log_in, declaration: declaration.clone(), ..plain() };
        assert!(update(&web, &found, &roles, None).statements.is_empty());

        let retired = retire("web", &found);
        assert_eq!(retired.statements, [retiring]);
        let found = Role { declaration: Some(retired.declaration), ..plain() };
        assert_eq!(update(&web, &found, &roles, Some("v")).statements, [returning]);
    }
}

#[test]
fn a_resource_sets_nothing_that_needs_a_superuser() {
    let privileged = ["session_replication_role".to_owned()].into();
    for (name, is_refused) in [("Session_Replication_Role", true), ("pgaudit.log", true), ("work_mem", false)]
    {
        let web = resource("web", json!({ "settings": { name: "x" } }));
        assert_eq!(settings_refusal(&web, &privileged).is_some(), is_refused, "{name}");
    }
}
