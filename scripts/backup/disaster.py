"""Restores into a cluster that has fewer regions and cells than the original."""

from pathlib import Path

from cluster import SECOND_BASE_PORT, Cluster, Failure, until

from .location import LOCATION, Job, Site, create_location, folder_site

ZONES = ["zone-0", "zone-1", "zone-2"] * 3
NO_PLACE = "55000"
VERIFY = f"verify backup database {{}} in location {LOCATION}"
RESTORE = f"restore database {{}} from location {LOCATION}"


def reports(job: Job, *texts: str) -> None:
    job.succeed()
    detail = job.cluster.value(f"select detail from meridian_catalog.backup_jobs where id = {job.id}") or ""
    if missing := [text for text in texts if text not in detail]:
        raise Failure(f"{job.statement} does not report {missing}: {detail}")


def expect_rows(cluster: Cluster, database: str, count: int) -> None:
    if (found := cluster.ask("select count(*) from t", database, "eu")[0][0]) != count:
        raise Failure(f"{database} has {found} rows, and not {count}")


def fill(cluster: Cluster) -> None:
    cluster.ask("create database six primary region eu survive zone and node failure")
    cluster.ask("create database split primary region ap regions eu placement restricted")
    cluster.ask("create role staff; grant staff to root; alter role root set work_mem = '8MB'")
    for database in "six", "postgres":
        cluster.ask("create table t (id int primary key); insert into t values (1)", database)
    cluster.ask("create table t (id serial, primary key (meridian_region, id)) locality regional by row", "split")
    for region in "eu", "ap":
        cluster.ask("insert into t values (1)", "split", region)
    Job(cluster, f"backup cluster into location {LOCATION}").succeed()


def without_key(cluster: Cluster, site: Site) -> None:
    site.key_file.write_text(site.key[::-1])
    Job(cluster, RESTORE.format("split"), "new_db_name = 'whole'").fail("XX001", "without_regions = 'ap'")
    verify = Job(cluster, VERIFY.format("split"), "level = 'restore'", "without_regions = 'ap'")
    reports(verify, "equal to the database", 'omitted regions: "t"')


def with_fewer_cells(cluster: Cluster) -> None:
    for options, would_fail in ("", True), ("with survive = 'zone'", False):
        plan = str(cluster.ask(f"explain {RESTORE.format('six')} {options}"))
        if ("Would fail" in plan) != would_fail:
            raise Failure(f"EXPLAIN RESTORE misjudges the number of cells: {plan}")

    Job(cluster, RESTORE.format("six")).fail(NO_PLACE, "survive = 'zone'")
    reports(Job(cluster, VERIFY.format("six"), "level = 'restore'"), "survival goal is lowered")

    job = Job(cluster, f"restore cluster from location {LOCATION}", "survive = 'zone'", "without_regions = 'ap'")
    reports(job, 'primary region is now "eu"', 'setval: "t_id_seq"', "membership in staff", "setting work_mem")
    for database in "six", "split", "postgres_restored":
        expect_rows(cluster, database, 1)

    cluster.kill(3)
    until("a cell is missed", lambda: cluster.value("select count(*) from meridian_catalog.cells where state = 'live'") == 2)
    reports(Job(cluster, RESTORE.format("six"), "new_db_name = 'few'", "survive = 'none'"), "one replica")
    expect_rows(cluster, "few", 1)
    cluster.start()
    lacking = "select count(*) from meridian_catalog.ranges where cardinality(replicas) < 3"
    until("the ranges get their replicas", lambda: cluster.value(lacking) == 0)


def restore_what_is_left(home: Path) -> None:
    eu, ap = (folder_site(home / "sites", region) for region in ("eu", "ap"))
    default = f"create backup location {LOCATION} at 'file://{home}/sites/default'"
    (home / "sites/default").mkdir()
    with Cluster(home / "old", ["eu"] * 6 + ["ap"] * 3, zones=ZONES, base_port=SECOND_BASE_PORT) as old:
        create_location(old, [eu, ap])
        old.ask(default)
        fill(old)
        without_key(old, ap)

    with Cluster(home / "new", ["eu"] * 3, base_port=SECOND_BASE_PORT) as new:
        create_location(new, [eu])
        new.ask(default)
        with_fewer_cells(new)
        new.check_health()
