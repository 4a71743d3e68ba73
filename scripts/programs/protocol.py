#!/usr/bin/env python3
"""Single messages of the protocol, and sessions on two routers. `protocol.py URL OTHER_URL` exits with 0 if all of it holds."""

import select
import sys
import time

import psycopg
from psycopg.pq import DiagnosticField

WAIT_SECONDS_MAX = 120


def check(what, got, wanted):
    if got != wanted:
        sys.exit(f"{what}: wanted {wanted!r}, got {got!r}")


def connect(url):
    return psycopg.connect(url, autocommit=True, prepare_threshold=None)


def value(conn, query, *parameters):
    return conn.execute(query, parameters).fetchone()[0]


def wait_until(conn, query, *parameters):
    deadline = time.monotonic() + WAIT_SECONDS_MAX
    while not value(conn, query, *parameters):
        check(f"in time: {query}", time.monotonic() < deadline, True)
        time.sleep(0.05)


def state(result):
    return (result.error_field(DiagnosticField.SQLSTATE) or b"").decode()


def results(raw):
    return list(iter(raw.get_result, None))


def parse_reports_unknown_names(a, _):
    raw = a.pgconn
    check("Parse", state(raw.prepare(b"bad", b"SELECT foo")), "42703")
    check("the failed statement", state(raw.describe_prepared(b"bad")), "26000")
    check("Parse of a schema change", state(raw.prepare(b"", b"CREATE TABLE t (c not_yet)")), "")

    raw.prepare(b"good", b"SELECT $1::int4")
    listed = a.execute("SELECT name, statement, parameter_types::text, from_sql FROM pg_prepared_statements")
    check("pg_prepared_statements", listed.fetchall(), [("good", "SELECT $1::int4", "{integer}", False)])


def fetch_is_prepared_before_its_cursor(a, _):
    a.pgconn.prepare(b"f", b"FETCH ALL IN q")
    check("columns before DECLARE", a.pgconn.describe_prepared(b"f").nfields, 0)
    with a.transaction():
        a.execute("DECLARE q CURSOR FOR SELECT n, n::text FROM generate_series(1, 3) n")
        fetched = a.pgconn.exec_prepared(b"f", [])
        check("rows and columns", (fetched.ntuples, fetched.nfields), (3, 2))


def statement_timeout_runs_between_messages(a, b):
    raw = a.pgconn
    a.execute("SET statement_timeout = '200ms'")
    raw.enter_pipeline_mode()
    raw.send_prepare(b"x", b"SELECT 1")
    raw.send_flush_request()
    answers = results(raw)

    b.execute("SELECT pg_sleep(0.3)")
    raw.send_query_prepared(b"x", [])
    raw.pipeline_sync()
    check("a late Bind", "57014" in map(state, answers + results(raw)), True)


def rows_precede_their_error(a, _):
    for source in (b"generate_series(1, 9) n", b"(VALUES (1), (2), (3), (4)) v (n)"):
        a.pgconn.send_query_params(b"SELECT 6 / (3 - n) FROM " + source, [])
        a.pgconn.set_single_row_mode()
        check(source, [state(r) or r.get_value(0, 0) for r in results(a.pgconn)], [b"3", b"6", "22012"])


def a_procedure_commits_within_a_batch(a, b):
    a.execute("CREATE TABLE protocol_calls (n bigint)")
    insert = "INSERT INTO protocol_calls VALUES (v)"
    a.execute(f"CREATE PROCEDURE protocol_put(v int) LANGUAGE plpgsql AS 'BEGIN {insert}; COMMIT; {insert}; END'")
    a.cursor().executemany("CALL protocol_put(%s)", [[1], [2], [3]])
    check("rows", value(a, "SELECT count(*) FROM protocol_calls"), 6)

    # If that COMMIT fails, a retry of the CALL alone would lose the statement before it.
    a.execute("CREATE TABLE protocol_skew (n bigint)")
    outcome = None
    try:
        with a.pipeline():
            value(a, "INSERT INTO protocol_calls SELECT count(*) FROM protocol_skew RETURNING n")
            b.execute("INSERT INTO protocol_skew SELECT count(*) FROM protocol_calls")
            a.execute("DO 'BEGIN COMMIT; END'")
    except psycopg.Error as error:
        outcome = error.sqlstate
    check("a conflict", (outcome, value(b, "SELECT count(*) FROM protocol_calls")), ("40001", 6))
    a.execute("DROP PROCEDURE protocol_put; DROP TABLE protocol_calls, protocol_skew")


def a_busy_session_is_terminated(a, b):
    pid = a.info.backend_pid
    a.pgconn.send_query(b"SELECT pg_sleep(600)")
    wait_until(b, "SELECT count(*) FROM pg_stat_activity WHERE pid = %s AND state = 'active'", pid)
    b.execute("SELECT pg_terminate_backend(%s)", [pid])
    check("the victim", state(a.pgconn.get_result()), "57P01")


def a_session_that_terminates_itself_commits_nothing(a, b):
    a.execute("CREATE TABLE protocol_last (done bool)")
    a.pgconn.send_query(b"INSERT INTO protocol_last VALUES (pg_terminate_backend(pg_backend_pid()))")
    check("the victim", state(a.pgconn.get_result()), "57P01")
    check("its rows", value(b, "SELECT count(*) FROM protocol_last"), 0)
    b.execute("DROP TABLE protocol_last")


def views_show_the_connection_and_its_work(a, _):
    tls = a.execute("SELECT ssl, version, bits >= 128 FROM pg_stat_ssl WHERE pid = pg_backend_pid()")
    check("pg_stat_ssl", tls.fetchall(), [(True, "TLSv1.3", True)])

    counters = """SELECT xact_commit, xact_rollback, tup_inserted, tup_updated, tup_deleted
                  FROM pg_stat_database WHERE datname = current_database()"""
    a.execute("CREATE TABLE protocol_counted (n int)")
    before = a.execute(counters).fetchone()
    a.execute("INSERT INTO protocol_counted VALUES (1), (2), (3) RETURNING n")
    a.execute("BEGIN; UPDATE protocol_counted SET n = 0 WHERE n > 1; DELETE FROM protocol_counted WHERE n = 1; ROLLBACK")
    check("pg_stat_database", [new - old for new, old in zip(a.execute(counters).fetchone(), before)], [2, 1, 3, 2, 1])
    a.execute("DROP TABLE protocol_counted")


def a_restart_reaches_other_routers(a, b):
    insert = "INSERT INTO protocol_ids DEFAULT VALUES RETURNING id"
    a.execute("CREATE TABLE protocol_ids (id serial PRIMARY KEY)")
    check("the first id", value(b, insert), 1)
    a.execute("ALTER SEQUENCE protocol_ids_id_seq RESTART WITH 500")
    check("after RESTART", value(b, insert), 500)
    a.execute("TRUNCATE protocol_ids RESTART IDENTITY")
    check("after RESTART IDENTITY", value(b, insert), 1)

    with a.transaction():
        a.execute("TRUNCATE protocol_ids RESTART IDENTITY")
        own = [value(a, insert) for _ in range(3)]
    check("ids of the restarting transaction are taken", (own, value(b, insert) > 3), ([1, 2, 3], True))
    a.execute("DROP TABLE protocol_ids")


def default_storage_clauses_are_silent(a, _):
    warnings = []
    a.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
    with a.transaction(force_rollback=True):
        a.execute("CREATE TABLE protocol_quiet (v text) TABLESPACE pg_default")
        a.execute('CREATE INDEX protocol_v ON protocol_quiet (v) TABLESPACE pg_default')
        a.execute("CREATE TABLE protocol_copy WITH (fillfactor = 50) AS SELECT v FROM protocol_quiet")
    check("warnings", warnings, [])


def abandoned_temporary_tables_go(a, b):
    a.execute("CREATE TEMP TABLE protocol_left (id serial)")
    b.execute("CREATE TEMP TABLE protocol_kept AS SELECT 7")
    pid = a.info.backend_pid

    # An open schema change keeps the session from dropping its tables.
    with b.transaction(force_rollback=True):
        b.execute("CREATE TABLE protocol_open ()")
        a.close()
        wait_until(b, "SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = %s", pid)
    wait_until(b, "SELECT count(*) = 0 FROM pg_class WHERE starts_with(relname, 'protocol_left')")
    check("the table of a live session", value(b, "TABLE protocol_kept"), 7)


def an_asynchronous_client_gets_the_end_of_each_result(a, _):
    """libpq waited for ever if a result ended in a TLS record that its buffer could not take at once."""
    check("TLS is in use", a.pgconn.ssl_in_use, True)
    for rows in (kib * 1024 // 111 + more for kib in (32, 48, 64, 80) for more in (-2, -1, 0)):
        # A new connection has the smallest buffer.
        raw = psycopg.pq.PGconn.connect(f"{a.info.dsn} password={a.info.password}".encode())
        raw.send_query(f"SELECT repeat('x', 100) FROM generate_series(1, {rows})".encode())
        for expected in (rows, None):
            while raw.is_busy():
                check(f"the end of {rows} rows arrives", select.select([raw.socket], [], [], WAIT_SECONDS_MAX)[0], [raw.socket])
                raw.consume_input()
            check("the rows", getattr(raw.get_result(), "ntuples", None), expected)
        raw.finish()


def main(url, other_url):
    for test, second in (
        (views_show_the_connection_and_its_work, url),
        (parse_reports_unknown_names, url),
        (fetch_is_prepared_before_its_cursor, url),
        (statement_timeout_runs_between_messages, url),
        (rows_precede_their_error, url),
        (an_asynchronous_client_gets_the_end_of_each_result, url),
        (a_procedure_commits_within_a_batch, url),
        (a_busy_session_is_terminated, url),
        (a_session_that_terminates_itself_commits_nothing, url),
        (a_restart_reaches_other_routers, other_url),
        (default_storage_clauses_are_silent, url),
        (abandoned_temporary_tables_go, url),
    ):
        print(test.__name__, flush=True)
        a, b = connect(url), connect(second)
        test(a, b)
        a.close()
        b.close()


if __name__ == "__main__":
    main(*sys.argv[1:])
