//! A read of the past needs the privileges of that time and of the present, and shows no erased row.

use crate::backends::session;
use crate::demo::Demo;
use crate::sql::{refused, rows, run};
use futures::TryStreamExt;
use tokio_postgres::Client;

const OBJECTS: &str = "
    create role analyst; create role team; create role heir; create role outsider; create role stranger; create role sleeper;
    create table users (id int primary key, email text, ssn text); insert into users values (1, 'ada@example.org', '123');
    create table by_column as table users; grant select (id) on by_column to analyst;
    create table of_team as table users; grant select on of_team to team;
    create table given as table users;
    create table narrowed as table users; analyze narrowed;
    create schema closed; create table closed.users as table users; grant select on closed.users to analyst;
    create view late_view as table given;
    create function late_function() returns text language sql security definer as 'select email from given';
    revoke all on function late_function from public;
    create function whole_row() returns text language sql security definer as 'select n::text from narrowed n';

    create table members (who name); insert into members values ('analyst');
    create function is_member() returns boolean language plpgsql as 'begin return exists (select from members where who = current_user); end';
    create table docs (body text); insert into docs values ('secret');
    create table by_function as table docs; create table opened as table docs; create table loosened as table docs;
    create table by_role as table docs; create table steady as table docs;
    create policy p on docs using (current_user in (select who from members));
    create policy p on by_function using (is_member());
    create policy p on loosened using (false);
    create policy p on by_role using (pg_has_role('team', 'member'));
    create function tenant() returns text language sql stable return current_user::text;
    create policy p on steady using (tenant() = 'outsider');
    alter table docs enable row level security; alter table by_function enable row level security;
    alter table opened enable row level security; alter table loosened enable row level security;
    alter table by_role enable row level security; alter table steady enable row level security;

    create table parted_members (who name) partition by list (who); create table all_members partition of parted_members default;
    insert into parted_members values ('analyst');
    create table by_partition as table docs; create table by_clock as table docs; create table by_hidden_clock as table docs;
    create policy p on by_partition using (current_user in (select who from parted_members));
    create policy p on by_clock using (now() > '2020-01-01');
    create function is_due() returns boolean language plpgsql as 'begin return current_date > ''2020-01-01''; end';
    create policy p on by_hidden_clock using (is_due());
    alter table by_partition enable row level security; alter table by_clock enable row level security;
    alter table by_hidden_clock enable row level security;
    create view by_privilege as select case when has_table_privilege('users', 'select') then email else 'hidden' end from given;
    create function run_text(statement text) returns void language plpgsql as 'begin execute statement; end';
    grant select on parted_members, by_partition, by_clock, by_hidden_clock, by_privilege to public;

    create table people (id int primary key, name text); insert into people values (7, 'Ada'), (8, 'Bob');
    create table visits (person int references people on delete cascade) partition by list (person);
    create table all_visits partition of visits default; insert into visits values (7);
    create table notes (body text); insert into notes values ('of Ada');
    create table bills (payer text); insert into bills values ('Ada');
    create materialized view names as select name from people;
    grant select on narrowed, members, docs, by_function, opened, loosened, by_role, steady, people to public;
    revoke connect on database history from public; grant connect on database history to analyst, team, heir, outsider, sleeper";

/// A superuser, and a session at another router that takes other roles.
pub struct Scene {
    admin: Client,
    reader: Client,
    /// Before all changes.
    then: String,
    snapshot: String,
}

impl Scene {
    pub async fn new(demo: &Demo) -> Scene {
        run(&session(demo, 0, "app").await.0, "create database history").await;
        let (admin, reader) = (session(demo, 0, "history").await.0, session(demo, 1, "history").await.0);
        run(&admin, OBJECTS).await;
        let snapshot = rows(&admin, "select pg_export_snapshot()").await;
        let then = rows(&admin, "select clock_timestamp()").await;
        Scene { admin, reader, then, snapshot }
    }

    /// Call it when the objects are older than a follower read.
    pub async fn check(self) {
        self.policies_decide_by_present_rows().await;
        self.later_privileges_open_nothing().await;
        self.dropped_columns_are_left_to_the_owner().await;
        self.erased_rows_are_shown_to_nobody().await;
    }

    fn past(&self, query: &str) -> String {
        format!("{query} as of system time '{}'", self.then)
    }

    /// Changes the database, and waits until the reader's router has seen that.
    async fn change(&self, statements: &str, user: &str) {
        run(&self.admin, statements).await;
        run(&self.reader, "reset session authorization; select count(*) from pg_class").await;
        run(&self.reader, &format!("set session authorization {user}")).await;
    }

    /// Tries each way to an exact time.
    async fn is_refused(&self, query: &str, code: &str, text: &str) {
        refused(&self.reader, &self.past(query), code, text).await;
        let (then, snapshot) = (&self.then, &self.snapshot);
        for rest in [
            format!("as of system time '{then}'; {query}"),
            format!("as of system time '{then}'; declare c cursor for {query}; fetch c"),
            format!(
                "as of system time '{then}'; do $$ declare r record; begin for r in {query} loop end loop; end $$"
            ),
            format!("isolation level repeatable read; set transaction snapshot '{snapshot}'; {query}"),
        ] {
            refused(&self.reader, &format!("begin {rest}"), code, text).await;
            run(&self.reader, "rollback").await;
        }

        // A function's query is refused only after the copy has begun.
        run(&self.reader, &format!("begin as of system time '{then}'")).await;
        let copy = format!("copy ({query}) to stdout");
        let copied = match self.reader.copy_out(&copy).await {
            Ok(stream) => stream.try_collect::<Vec<_>>().await,
            Err(error) => Err(error),
        };
        let error = copied.expect_err(&copy);
        let said = error.as_db_error().expect("the server has refused");
        assert!(said.code().code() == code && said.message().contains(text), "{copy}: {said:?}");
        run(&self.reader, "rollback").await;
    }

    async fn follower_reads_give(&self, query: &str, expected: &str) {
        for time in ["follower_read_timestamp()", "with_max_staleness('1h')"] {
            let sql = format!("{query} as of system time {time}");
            assert_eq!(rows(&self.reader, &sql).await, expected, "{sql}");
            let prepared = self.reader.query(&sql, &[]).await.expect(&sql);
            assert_eq!(prepared.len(), expected.lines().count(), "{sql}");
        }
    }

    async fn policies_decide_by_present_rows(&self) {
        self.change("select", "analyst").await;
        assert_eq!(rows(&self.reader, &self.past("select body from docs")).await, "secret");
        self.follower_reads_give("select body from by_function", "secret").await;

        self.change("delete from members; delete from parted_members", "analyst").await;
        for (table, present) in [
            ("docs", ""),
            ("by_function", ""),
            ("by_partition", ""),
            ("by_clock", "secret"),
            ("by_hidden_clock", "secret"),
        ] {
            let query = format!("select body from {table}");
            self.is_refused(&query, "42501", "row-level security").await;
            self.follower_reads_give(&query, present).await;
        }
    }

    async fn later_privileges_open_nothing(&self) {
        let changes = "update users set email = 'masked'; grant select on users, by_column, late_view to analyst;
            grant usage on schema closed to analyst; grant execute on function late_function to analyst; grant team to analyst;
            alter table opened disable row level security; alter policy p on loosened using (true);
            grant connect on database history to stranger; create role newcomer in role outsider; alter role sleeper login";
        self.change(changes, "analyst").await;
        for source in [
            "users",
            "by_column",
            "of_team",
            "closed.users",
            "late_view",
            "late_function()",
            "opened",
            "loosened",
            "by_role",
        ] {
            self.is_refused(&format!("select * from {source}"), "42501", "at that time").await;
        }
        assert_eq!(rows(&self.reader, &self.past("select id from by_column")).await, "1");
        self.follower_reads_give("select email from users", "masked").await;

        run(&self.reader, "prepare recent as select * from users as of system time '-1us'").await;
        for inner in ["execute recent", "explain analyze select * from users as of system time ''-1us''"] {
            refused(
                &self.reader,
                &self.past(&format!("select * from run_text('{inner}')")),
                "0A000",
                "a routine",
            )
            .await;
        }

        run(&self.reader, "set role team").await;
        self.is_refused("select * from of_team", "42501", "at that time").await;
        self.change("alter table given owner to heir", "heir").await;
        self.is_refused("select * from given", "42501", "at that time").await;
        for user in ["stranger", "newcomer", "sleeper"] {
            self.change("select", user).await;
            refused(&self.reader, &self.past("select * from pg_db_role_setting"), "42501", "at that time")
                .await;
            self.is_refused("select * from people", "42501", "at that time").await;
        }

        self.change("grant select on users to outsider", "outsider").await;
        assert_eq!(rows(&self.reader, &self.past("select * from by_privilege")).await, "hidden");
        assert_eq!(rows(&self.reader, &self.past("select body from steady")).await, "secret");
        self.change("revoke select on steady from public", "outsider").await;
        self.is_refused("select body from steady", "42501", "permission denied for table steady").await;
    }

    async fn dropped_columns_are_left_to_the_owner(&self) {
        self.change("alter table narrowed drop ssn, alter id type bigint", "outsider").await;
        for query in [
            "select * from narrowed",
            "select n from narrowed n",
            "select max(ssn) from narrowed",
            "select * from whole_row()",
        ] {
            self.is_refused(query, "42501", "at that time").await;
        }
        assert_eq!(
            rows(&self.reader, &self.past("select id, email from narrowed")).await,
            "1|ada@example.org"
        );
        let statistics = self.past("select count(*) filter (where attname = 'ssn') from pg_stats");
        assert_eq!(rows(&self.reader, &statistics).await, "0");
        self.follower_reads_give("select * from narrowed", "1|ada@example.org").await;
        assert_eq!(rows(&self.admin, &self.past("select ssn from narrowed")).await, "123");
    }

    async fn erased_rows_are_shown_to_nobody(&self) {
        const MARK: &str = "begin; set local meridian.erasure = 'request 1'";
        self.change("delete from notes", "root").await;
        run(&self.admin, &format!("{MARK}; update bills set payer = null; prepare transaction 'erasure'"))
            .await;
        run(&self.admin, "commit prepared 'erasure'").await;
        self.is_refused("select * from bills", "55000", "erased rows").await;

        run(&self.admin, &format!("{MARK}; delete from people where id = 7; commit")).await;
        self.follower_reads_give("select name from people", "Bob").await;
        let in_block = "begin as of system time follower_read_timestamp(); select name from people; commit";
        assert_eq!(rows(&self.reader, in_block).await, "Bob");
        let reset = format!(
            "begin as of system time follower_read_timestamp(); {}; select * from people",
            self.past("set transaction")
        );
        refused(&self.reader, &reset, "55000", "erased rows").await;
        run(&self.reader, "rollback").await;
        for source in ["people", "visits", "all_visits"] {
            self.is_refused(&format!("select * from {source}"), "55000", "erased rows").await;
        }
        assert_eq!(rows(&self.reader, &self.past("select body from notes")).await, "of Ada", "no mark");

        let later = rows(&self.admin, "select clock_timestamp()").await;
        self.change("refresh materialized view names", "root").await;
        assert_eq!(
            rows(&self.reader, &format!("select name from people as of system time '{later}'")).await,
            "Bob"
        );
        refused(
            &self.reader,
            &format!("select * from names as of system time '{later}'"),
            "55000",
            "erased rows",
        )
        .await;
        self.follower_reads_give("select name from names", "Bob").await;
    }
}
