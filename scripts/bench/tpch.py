"""Tables, rows and queries derived from TPC-H, a benchmark of the Transaction Processing Performance Council. The figures are not comparable
with published TPC-H results. The rows come from tpchgen-cli, and the texts of the queries from DuckDB."""

import importlib
import itertools
import json
import os
import re
import subprocess
import sys
import time
from pathlib import Path

# Later wheels of DuckDB download the queries when they are first asked for.
PACKAGES = ["tpchgen-cli==4.0.0", "duckdb==1.1.3"]
CACHE = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache")) / "meridian" / "+".join(PACKAGES).replace("==", "-")
COPY_ROWS_MAX = 50_000
MONEY = "numeric(15,2)"
# Each table has its columns, all NOT NULL, and its primary key.
TABLES = {
    "region": ("r_regionkey int; r_name char(25); r_comment varchar(152)", "r_regionkey"),
    "nation": ("n_nationkey int; n_name char(25); n_regionkey int; n_comment varchar(152)", "n_nationkey"),
    "supplier": (
        f"s_suppkey int; s_name char(25); s_address varchar(40); s_nationkey int; s_phone char(15); s_acctbal {MONEY}; s_comment varchar(101)",
        "s_suppkey",
    ),
    "customer": (
        f"c_custkey int; c_name varchar(25); c_address varchar(40); c_nationkey int; c_phone char(15); c_acctbal {MONEY};"
        "c_mktsegment char(10); c_comment varchar(117)",
        "c_custkey",
    ),
    "part": (
        "p_partkey int; p_name varchar(55); p_mfgr char(25); p_brand char(10); p_type varchar(25); p_size int; p_container char(10);"
        f"p_retailprice {MONEY}; p_comment varchar(23)",
        "p_partkey",
    ),
    "partsupp": (f"ps_partkey int; ps_suppkey int; ps_availqty int; ps_supplycost {MONEY}; ps_comment varchar(199)", "ps_partkey, ps_suppkey"),
    "orders": (
        f"o_orderkey int; o_custkey int; o_orderstatus char(1); o_totalprice {MONEY}; o_orderdate date; o_orderpriority char(15);"
        "o_clerk char(15); o_shippriority int; o_comment varchar(79)",
        "o_orderkey",
    ),
    "lineitem": (
        f"l_orderkey int; l_partkey int; l_suppkey int; l_linenumber int; l_quantity {MONEY}; l_extendedprice {MONEY}; l_discount {MONEY};"
        f"l_tax {MONEY}; l_returnflag char(1); l_linestatus char(1); l_shipdate date; l_commitdate date; l_receiptdate date;"
        "l_shipinstruct char(25); l_shipmode char(10); l_comment varchar(44)",
        "l_orderkey, l_linenumber",
    ),
}
# The foreign keys with which no primary key begins.
INDEXES = [
    "nation (n_regionkey)",
    "supplier (s_nationkey)",
    "customer (c_nationkey)",
    "partsupp (ps_suppkey)",
    "orders (o_custkey)",
    "lineitem (l_partkey, l_suppkey)",
]


def install():
    if (CACHE / "queries.json").exists():
        return
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--upgrade", "--root-user-action=ignore", "--only-binary=:all:"]
    subprocess.run([*pip, "--target", CACHE, *PACKAGES], check=True)

    with duckdb(":memory:") as client:
        (CACHE / "queries.json").write_text(json.dumps(client.sql("select * from tpch_queries()").fetchall()))


def duckdb(path):
    """A connection to a DuckDB within this process, which uses all cores."""
    if str(CACHE) not in sys.path:
        sys.path.append(str(CACHE))
    return importlib.import_module("duckdb").connect(str(path), config={"autoinstall_known_extensions": False})


def queries(scale):
    """The texts by number, with the parameters that the specification validates."""
    texts = dict(json.loads((CACHE / "queries.json").read_text()))
    texts[11] = re.sub(r"0\.0001\d*", f"{0.0001 / float(scale):.10f}", texts[11])
    return texts


def generate(scale, folder):
    subprocess.run([CACHE / "bin/tpchgen-cli", "csv", "--quiet", "--overwrite", "--scale-factor", scale, "--output-dir", folder], check=True)


def copy(client, table, folder):
    with open(folder / f"{table}.csv", "rb") as file:
        file.readline()
        while rows := b"".join(itertools.islice(file, COPY_ROWS_MAX)):
            with client.cursor().copy(f"copy {table} from stdin (format csv)") as stream:
                stream.write(rows)


def load(server, folder, clauses=""):
    """Makes the database `tpch` anew from the generated files, with these clauses of CREATE DATABASE."""
    started = time.monotonic()
    with server.connect() as client:
        client.execute("drop database if exists tpch")
        client.execute(f"create database tpch {clauses}")

    with server.in_database("tpch").connect() as client:
        for table, (columns, key) in TABLES.items():
            client.execute(f"create table {table} ({columns.replace(';', ' not null,')} not null, primary key ({key}))")
            copy(client, table, folder)
        copied = time.monotonic()
        for index in INDEXES:
            client.execute(f"create index on {index}")
    print(f"{server.name}: COPY took {copied - started:.1f} s, the indexes {time.monotonic() - copied:.1f} s")


def load_duckdb(path, folder):
    """It gets no keys and no indexes, which it would not use."""
    started = time.monotonic()
    with duckdb(path) as client:
        for table, (columns, _) in TABLES.items():
            client.execute(f"create or replace table {table} ({columns.replace(';', ' not null,')} not null)")
            client.execute(f"copy {table} from '{folder / table}.csv' (header)")
    print(f"duckdb: COPY took {time.monotonic() - started:.1f} s")
