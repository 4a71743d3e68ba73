"""A subscription finds rows by the keys of partitions, and sets identity columns, as PostgreSQL's apply worker does."""

from .apply import Pair
from .harness import Scene, case, equal

# The keys of the two partitions, and the replica identity that they have at the source.
KEYS = (
    ("(primary key (id, kind))", "(primary key (id, kind))", "default"),
    ("(primary key (id))", "(primary key (id))", "full"),
    ("(primary key (id))", "(primary key (kind, id))", "full"),
    ("(primary key (id))", "", "full"),
)


@case()
def a_keyless_root_has_partitions_with_keys(scene: Scene) -> None:
    """The keys are equal, differ, or are missing in one partition, which then has equal rows."""
    schema, changes = "", ""
    for number, (first, second, identity) in enumerate(KEYS):
        name = f"t{number}"
        schema += f"""
            create table {name} (id int, kind int not null, label text) partition by list (kind);
            create table {name}_a partition of {name} {first} for values in (1);
            create table {name}_b partition of {name} {second} for values in (2);
            alter table {name} replica identity full;
            alter table {name}_a replica identity {identity};
            alter table {name}_b replica identity {identity};"""
        changes += f"""
            insert into {name} select id, kind from generate_series(1, 4) id, generate_series(1, 2) kind;
            update {name} set label = 'first' where id = 1 and kind = 1;
            update {name} set id = 5 where id = 2 and kind = 2;
            update {name} set kind = 1 where id = 5;
            delete from {name} where id = 3 and kind = 2;"""

    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    pair.subscribe("for all tables with (publish_via_partition_root)")
    tables = [f"t{number}" for number in range(len(KEYS))]
    pair.agree(*tables)
    for statement in changes.split(";")[:-1]:
        source.run(statement)
        if statement.strip().startswith("insert"):
            pair.agree(*tables)
    source.run("""insert into t3 values (4, 2), (4, 2);
        update t3_b set label = 'one' where ctid = (select min(ctid) from t3_b where id = 4);
        delete from t3_b where ctid = (select min(ctid) from t3_b where id = 4 and label is null)""")
    pair.agree(*tables)


@case()
def an_equal_row_leaves_its_keyless_partition(scene: Scene) -> None:
    """Only the subscriber has partitions, so it gets an update. The row keeps the column that the source lacks."""
    pair = Pair(source := scene.postgres(), scene.meridian(), "select")
    source.run("create table t (id int, kind int); alter table t replica identity full")
    pair.target.run("""create table t (id int, kind int, own text) partition by list (kind);
        create table t_a partition of t (primary key (id)) for values in (1); create table t_b partition of t for values in (2)""")
    source.run("insert into t values (1, 2), (1, 2), (1, 2)")
    for database in source, pair.target:
        database.run("create view shared as select id, kind from t")
    pair.subscribe()
    pair.agree("shared")
    pair.target.run("update t set own = 'kept'")
    for change in "kind = 1", "id = 2":
        source.run(f"update t set {change} where ctid = (select min(ctid) from t where (id, kind) = (1, 2))")
        pair.agree("shared")
    equal("the own column", pair.target.run("select own from t"), [("kept",)] * 3)


@case()
def an_identity_gets_a_new_value(scene: Scene) -> None:
    """The source sets columns that are GENERATED ALWAYS to DEFAULT. Other sessions still cannot give them a value."""
    schema = "create table t (id int generated always as identity primary key, n int generated always as identity, label text)"
    pair = Pair(source := scene.postgres(), scene.meridian(), schema)
    pair.target.run("alter table t add own text")
    source.run("insert into t (label) values ('a'), ('b'), ('c')")
    for database in source, pair.target:
        database.run("create view shared as select id, n, label from t")
    pair.subscribe()
    pair.agree("shared")
    for statement in "update t set n = default", "update t set id = default where label = 'b'", "update t set label = 'd'":
        source.run(statement)
        pair.agree("shared")
    pair.target.refuses("set session_replication_role = replica; update t set n = 1", "428C9")
