//! Triggers, views, spill files and statistics copy values between the members of a super region, and not beyond.

use crate::demo::Demo;
use crate::residency::Hearing;
use crate::sql::{refused, rows, run};
use tokio_postgres::Client;

const MEMBER_LEAVES: &str = r#"alter database shop alter super region old_world values "eu-west""#;
const SORT: &str = "set local meridian.query_memory = '1MB'; select count(x) from \
    (select repeat('x', 100) || g || (select max(v) from member) x from generate_series(1, 20000) g order by 1 offset 1) s";
const SCHEMA: &str = r#"
    create table home (v text primary key);
    create table member (v text) locality regional by table in "ap-south";
    create table outside (v text primary key) locality regional by table in "us-east";
    create table everywhere (v text) locality global;
    create table child (v text references home on delete cascade) locality regional by table in "ap-south";
    create function act() returns trigger language plpgsql as $$
        begin execute current_setting('test.command'); return null; end $$;
    create trigger act after update on member for each row execute function act();
    create trigger act after delete on child for each row execute function act();
    insert into member values ('secret'), ('secret')"#;
const POLICIES: &str = "
    create table accounts (land text, iban text) residency lands (land) within super region;
    create table strict (land text, iban text) residency lands (land);
    create trigger act after insert on accounts for each row execute function act();
    create trigger act after insert on strict for each row execute function act()";

#[tokio::test(flavor = "multi_thread")]
async fn copies_stay_within_the_super_region_under_both_placements() {
    let demo = Demo::start();
    let admin = Hearing::at(&demo, 0, "app").await.0;
    run(&admin, r#"create database shop primary region "eu-west""#).await;
    let (eu, us) = (Hearing::at(&demo, 0, "shop").await, Hearing::at(&demo, 1, "shop").await);

    a_deny_list_warns_when_the_super_region_is_added(&eu).await;
    run(&eu.0, r#"alter database shop add region "us-east""#).await;
    run(&eu.0, "create policy module lands from builtin 'by-country' with ('eu-west' = 'DE', stay = 'iban')")
        .await;
    run(&eu.0, SCHEMA).await;
    refused(&eu.0, POLICIES, "42P16", r#"the rows of region "us-east" would be stored in every region"#)
        .await;
    a_tenant_is_named_only_to_members(&eu.0).await;
    a_cascade_passes_from_one_member_to_another(&Hearing::at(&demo, 1, "shop").await.0).await;

    for placement in ["default", "restricted"] {
        run(&eu.0, &format!("alter database shop placement {placement}")).await;
        triggers_write_to_members(&us.0).await;
        cascades_fire_triggers_at_members(&eu.0, &us.0).await;
        views_and_new_tables_take_rows_of_members(&eu, &us).await;
        only_members_spill_and_keep_statistics(&eu.0, &us.0).await;
    }

    run(&eu.0, POLICIES).await;
    the_clause_of_a_policy_is_shown(&eu.0).await;
    a_policy_narrows_triggers_unless_it_is_within(&eu.0).await;
    a_policy_may_name_a_super_region_as_a_home(&eu.0).await;

    let before = rows(&eu.0, "select now()::text").await;
    run(&eu.0, "drop table child; create materialized view kept as table member").await;
    refused(&eu.0, MEMBER_LEAVES, "42P16", r#"view "kept" would store rows of table "member""#).await;
    run(&eu.0, "drop materialized view kept").await;
    run(&eu.0, MEMBER_LEAVES).await;
    assert_eq!(common_values(&eu.0).await, "NULL");
    let copy = with_command("insert into home values ('late')", "update member set v = v");
    refused(&us.0, &copy, "42501", "outside of the super region").await;
    let of_past = format!("begin as of system time '{before}'; {SORT}");
    refused(&eu.0, &of_past, "53200", "must not be written to a disk").await;
}

/// A statement whose triggers run `command`.
fn with_command(command: &str, statement: &str) -> String {
    format!("set test.command = $${command}$$; {statement}")
}

async fn common_values(client: &Client) -> String {
    rows(client, "select max(most_common_vals::text) from pg_stats where tablename = 'member'").await
}

async fn a_deny_list_warns_when_the_super_region_is_added(eu: &Hearing) {
    let source = |lists: &str| format!("from builtin 'deny-list' with ({lists})");
    let partial = source("'ap-south' = 'DE FR', 'eu-west' = 'FR', 'us-east' = 'IT'");
    assert_eq!(eu.warnings(&format!("create policy module deny {partial}")).await, "");

    let warning = r#"policy "deny": region "ap-south" stores replicas of rows that it is denied"#;
    let add = r#"alter database shop add super region old_world values "eu-west", "ap-south""#;
    let said = eu.warnings(add).await;
    assert!(said.contains(warning) && said.matches("it is denied").count() == 1, "{said}");

    let complete = source("'ap-south' = 'DE', 'eu-west' = 'DE'");
    assert_eq!(eu.warnings(&format!("alter policy module deny replace {complete}")).await, "");
    assert!(eu.warnings(&format!("alter policy module deny replace {partial}")).await.contains(warning));
}

async fn a_policy_may_name_a_super_region_as_a_home(eu: &Client) {
    let setup = "create policy module worlds from builtin 'by-country' with (old_world = 'DE', otherwise = 'us-east');
        create policy module banned from builtin 'deny-list' with (old_world = 'US');
        create table citizens (land text) residency worlds (land);
        insert into citizens values ('DE'), ('US')";
    run(eu, setup).await;
    let replace =
        "alter policy module worlds replace from builtin 'by-country' with (otherwise = 'old_world')";
    let homes = "select meridian_region from citizens order by land";
    assert_eq!(rows(eu, homes).await, "eu-west\nus-east");
    run(eu, replace).await;
    assert_eq!(rows(eu, homes).await, "eu-west\neu-west");

    refused(eu, "alter database shop drop super region old_world", "2BP01", "no longer belong").await;

    let denied = "create table denied (r text, land text) residency banned (r, land)";
    refused(eu, denied, "42704", r#"names region "old_world""#).await;
    run(eu, "drop table citizens; drop policy module worlds, banned").await;
}

async fn the_clause_of_a_policy_is_shown(client: &Client) {
    assert!(
        rows(client, "show create table accounts")
            .await
            .contains("RESIDENCY lands(land) WITHIN SUPER REGION")
    );
    let listed =
        "select residency from meridian_catalog.tables where database = 'shop' and table_name = 'accounts'";
    assert_eq!(rows(client, listed).await, r#""lands"("land") WITHIN SUPER REGION"#);
    let watch = "alter table strict set residency lands (land) within super region mode monitor";
    refused(client, watch, "42601", "monitor").await;
}

async fn a_tenant_is_named_only_to_members(eu: &Client) {
    run(eu, "create table files (tenant int) locality regional by row").await;
    run(eu, "select create_distributed_table('files', 'tenant', shard_count => 2)").await;
    let regions = "select string_agg(region, ' ' order by region) from meridian_catalog.placement where kind = 'tenant'";
    let place = "select meridian_place_tenant('files', 7, copies => 3)";

    // The view shows each change at once, although the nearest replica of the other member's addressing rows lags.
    for _ in 0..5 {
        run(eu, place).await;
        assert_eq!(rows(eu, regions).await, "ap-south eu-west");
        run(eu, "select meridian_release_tenant('files', 7)").await;
        assert_eq!(rows(eu, regions).await, "NULL");
    }
    run(eu, place).await;
}

async fn a_cascade_passes_from_one_member_to_another(us: &Client) {
    let tables = r#"create table a (id int primary key);
        create table b (id int primary key references a on delete cascade) locality regional by table in "ap-south";
        create table c (id int primary key references b on delete cascade)"#;
    run(us, tables).await;
    run(us, "insert into a values (1); insert into b values (1); insert into c values (1)").await;
    run(us, "delete from a").await;
    assert_eq!(rows(us, "select count(*) from c").await, "0");
    run(us, "drop table a, b, c").await;
}

async fn triggers_write_to_members(us: &Client) {
    let fire = |command: &str| with_command(command, "update member set v = v");
    run(us, &fire("insert into home values (gen_random_uuid()); notify members")).await;
    for table in ["outside", "everywhere"] {
        let command = format!("insert into {table} values ('x')");
        refused(us, &fire(&command), "42501", "outside of the super region").await;
    }
    refused(us, &fire("create table made ()"), "42501", "change the schema").await;
}

async fn a_policy_narrows_triggers_unless_it_is_within(eu: &Client) {
    for command in ["insert into member values (null)", "notify members"] {
        run(eu, &with_command(command, "insert into accounts values ('DE')")).await;
        refused(eu, &with_command(command, "insert into strict values ('DE')"), "42501", "may not").await;
    }
}

async fn cascades_fire_triggers_at_members(eu: &Client, us: &Client) {
    run(eu, "insert into home values ('parent'); insert into child values ('parent')").await;
    let delete = with_command("select 1", "delete from home where v = 'parent'");
    refused(us, &delete, "0A000", "because the table has triggers").await;
    run(eu, &delete).await;
    assert_eq!(rows(eu, "select count(*) from child").await, "0");
}

async fn views_and_new_tables_take_rows_of_members(eu: &Hearing, us: &Hearing) {
    run(&eu.0, "create materialized view m as table member").await;
    refused(&eu.0, "create materialized view s as select attname from pg_stats", "42P16", "pg_stats").await;
    run(&eu.0, "drop materialized view m").await;

    assert_eq!(us.warnings("create table made as table member; drop table made").await, "");
    let leak = r#"in region "us-east", which a super region forbids"#;
    refused(&us.0, "create temp table made as table member", "42501", leak).await;

    let split = |table: &str| format!("alter table {table} split at select max(v) from member");
    run(&eu.0, &split("home")).await;
    refused(&eu.0, &split("outside"), "42501", "to another region").await;
}

async fn only_members_spill_and_keep_statistics(eu: &Client, us: &Client) {
    run(eu, SORT).await;
    refused(us, SORT, "53200", r#"must not be written to a disk in region "us-east""#).await;

    run(us, "analyze member").await;
    assert_eq!(common_values(eu).await, "{secret}");
    assert_eq!(common_values(us).await, "NULL");
}
