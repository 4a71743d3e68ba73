#!/usr/bin/env python3
"""Runs psql scripts against two servers and shows the statements that they answer differently.

Usage: compare.py [--out DIR] [--setup FILE.sql] ORACLE_URL SUBJECT_URL FILE.sql ...
       compare.py --count [--out DIR] [--cache DIR] [--accepted FILE] ORACLE_URL SUBJECT_URL FILE.sql ...

Made for PostgreSQL's own regression tests (src/test/regress/sql). Each file runs in one psql a side, in a new database (the
URLs name one to connect to first) in which the set-up has run. A statement is

  same     all of the output, errors with their SQLSTATE, text, position, detail and hint
  text     an error on both sides with the same SQLSTATE, but otherwise worded
  refused  the subject says 0A000: it does not do that
  wrong    anything else

Rows of a query without ORDER BY may come in any order. EXPLAIN is not compared. DIR gets a file for each script with all
differences; what is printed is the score of each script, then the most frequent errors of the subject.

--count prints the measure of docs/internals/testing.md instead, whose rules are in measure.py. Neither server may have a database `regression`.
--cache keeps the oracle's answers. With --accepted, it fails if a statement succeeds with other rows and FILE does not list it.
`make test-all ONLY=regress` starts both servers and calls this.
"""
import argparse, collections, os, pathlib, re, time
import measure, psql_scripts

OPTIONS = ["-v", "VERBOSITY=verbose", "-v", "SHOW_CONTEXT=never"]


def fresh(url, setup, statements):
    """As `psql_scripts.run`, with the seconds, in a database of its own that has been set up."""
    with psql_scripts.database(url, f"compare_{os.getpid()}") as own:
        psql_scripts.run(own, setup, OPTIONS)
        start = time.monotonic()
        out, last = psql_scripts.run(own, [psql_scripts.TIME_LIMIT, *statements], OPTIONS)
        return out[1:], last, time.monotonic() - start


def tidy(sql, out):
    """What is compared: no source location; rows in one order if the query asks for none."""
    lines = [l.rstrip() for l in out.splitlines() if not l.startswith("LOCATION:")]
    if not re.search(r"order\s+by", sql, re.I) and "ERROR:" not in out:
        lines.sort()
    return lines


def state(out):
    found = re.search(r"^(?:ERROR|FATAL):\s+(\w{5}): (.*)", out or "", re.M)
    return found.groups() if found else (None, None)


def judge(sql, oracle, subject):
    if oracle is None or psql_scripts.words(sql).startswith("explain"):
        return "same"
    if subject is None:
        return "wrong"
    if tidy(sql, oracle) == tidy(sql, subject):
        return "same"
    (want, _), (got, _) = state(oracle), state(subject)
    if got is not None and got == want:
        return "text"
    return "refused" if got == "0A000" else "wrong"


def arguments():
    args = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    args.add_argument("--count", action="store_true")
    args.add_argument("--accepted", type=pathlib.Path)
    args.add_argument("--cache", type=pathlib.Path)
    args.add_argument("--out", type=pathlib.Path)
    args.add_argument("--setup", type=pathlib.Path)
    args.add_argument("oracle")
    args.add_argument("subject")
    args.add_argument("files", nargs="+", type=pathlib.Path)
    return args.parse_args()


def main(args):
    setup = psql_scripts.read(args.setup) if args.setup else []
    errors = collections.Counter()
    print(f"{'file':24}{'same':>6}{'text':>6}{'refused':>8}{'wrong':>7}{'of':>6}{'s':>8}{'s':>6}")
    for file in args.files:
        statements = psql_scripts.read(file)
        (want, _, before), (got, last, after) = (fresh(u, setup, statements) for u in (args.oracle, args.subject))
        verdicts, report = collections.Counter(), []
        for (sql, _), w, g in zip(statements, want, got):
            verdict = judge(sql, w, g)
            verdicts[verdict] += 1
            if verdict == "same":
                continue
            report.append(f"==== {verdict}: {sql}\n---- wanted\n{w}---- got\n{g}")
            if verdict != "text" and state(g)[0] and state(g)[0] != "25P02":
                errors[" ".join(state(g))] += 1
        has_ended_early = any(w is not None and g is None for w, g in zip(want, got))
        if has_ended_early:
            report.append(f"==== ended early\n{last}")
        if args.out:
            args.out.mkdir(parents=True, exist_ok=True)
            (args.out / (file.stem + ".txt")).write_text("\n".join(report) + "\n")
        counts = "".join(f"{verdicts[v]:{w}}" for v, w in (("same", 6), ("text", 6), ("refused", 8), ("wrong", 7)))
        early = "  ended early" if has_ended_early else ""
        print(f"{file.stem:24}{counts}{len(statements):6}{before:8.1f}{after:6.1f}{early}", flush=True)
    for text, count in errors.most_common(60):
        print(f"{count:5}  {text}")


if __name__ == "__main__":
    chosen = arguments()
    (measure.main if chosen.count else main)(chosen)
