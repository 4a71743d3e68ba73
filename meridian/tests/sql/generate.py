#!/usr/bin/env python3
"""Writes the .slt files beside it: the statements of source/*.sql with the answers of PostgreSQL.

Usage: generate.py PSQL_ARGUMENT...   (for example -h SOCKET_DIRECTORY -U postgres; the cluster's collation must be C)

A source file holds one statement or comment a line. A query whose text has no ORDER BY is compared with its rows sorted.
Lines named in differences.md (`- file: statement`) are left out, until the difference is gone.
SLT=joins,views writes only these files.
A file NAME.pg18.sql is for PostgreSQL 18, and runs in a database of that version. Only the files of the server's version are written.
"""
import os, pathlib, re, subprocess, sys

here = pathlib.Path(__file__).parent
left_out = set(re.findall(r"^- \w+: `(.*)`", (here / "differences.md").read_text(), re.M))


def run(database, sql):
    """(sqlstate or None, columns, rows); every statement in a session of its own."""
    args = ["psql", *sys.argv[1:], "-X", "-q", "-d", database, "-A", "-v", "VERBOSITY=sqlstate", "-v", "ON_ERROR_STOP=1"]
    args += ["-F", "\x1f", "-R", "\x1e", "-P", "null=NULL", "-P", "footer=off", "-c", sql]
    done = subprocess.run(args, capture_output=True, text=True)
    if done.returncode:
        return re.search(r"ERROR:\s+(\w{5})", done.stderr).group(1), 0, []
    out = done.stdout.removesuffix("\n")
    if not out:
        return None, 0, []
    head, *rows = out.split("\x1e")
    return None, head.count("\x1f") + 1, [[v or "(empty)" for v in r.split("\x1f")] for r in rows]


version = run("postgres", "SHOW server_version_num")[2][0][0][:2]
for source in sorted((here / "source").glob("*.sql")):
    if source.stem not in os.environ.get("SLT", source.stem).split(","):
        continue
    if version != (source.stem.partition(".pg")[2] or "15"):
        print(f"{source.name} is for another version than PostgreSQL {version}, and is skipped", file=sys.stderr)
        continue
    database = "slt_" + source.stem.replace(".", "_")
    run("postgres", f"DROP DATABASE IF EXISTS {database}")
    run("postgres", f"CREATE DATABASE {database}")
    text = f"# Written by generate.py from source/{source.name}: the answers are PostgreSQL {version}'s.\n"
    for line in source.read_text().splitlines():
        if not line.strip() or line.startswith("--"):
            continue
        # What changes tables is run in PostgreSQL even when it is left out here, or all that follows would differ.
        statement = line.rstrip().removesuffix(";")
        state, columns, rows = run(database, statement)
        if statement in left_out:
            continue
        if state:
            text += f"\nstatement error ({state})\n{statement}\n"
        elif columns:
            ordered = "ORDER BY" in statement and "_agg(" not in statement
            body = rows if ordered else sorted(rows)
            shown = "".join("\t".join(r) + "\n" for r in body)
            text += f"\nquery {'T' * columns}{'' if ordered else ' rowsort'}\n{statement}\n----\n{shown}"
        else:
            text += f"\nstatement ok\n{statement}\n"
    (here / (source.stem + ".slt")).write_text(text)
