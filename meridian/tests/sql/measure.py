"""Counts the statements of PostgreSQL's regression scripts that a server answers as PostgreSQL does (`compare.py --count`).

A statement is left out if it matches LEFT_OUT, or if PostgreSQL answers it otherwise once those are gone. The subject has no say in
that. Both servers then get the same set-up and the same script, without the statements that match.

The worst difference is one without an error: both servers succeed, with other rows. Such a statement must be in the list of accepted
differences, unless it merely follows from a refusal. To tell, PostgreSQL runs the script again, and fails where the subject failed.
"""
import collections, hashlib, json, re, sys, time
import accepted, psql_scripts

DEFINES = r"\b(create|alter|drop|comment on) (or replace )?"
# Patterns over `Statement.words`, so neither comments nor strings match.
LEFT_OUT = {
    "EXPLAIN": r"^explain\b",
    "C": rf"\blanguage (c|internal)\b|\bstype ?= ?internal\b|{DEFINES}(operator (class|family)|text search (parser|template))\b",
    "event triggers": rf"{DEFINES}event trigger\b",
    "rules": rf"{DEFINES}rule\b",
    "writes to catalogs": r"^(update|delete from|merge into) pg_",
    "large objects": r"\blo(_\w+|read|write) ?\(|\blarge object\b|\bpg_largeobject|\blo_compat_privileges\b|^\\lo_",
    # Columns are often called `path` or `line`, so these two count only where a type stands.
    "geometry": r"\b(lseg|box|circle|polygon)\b|::(path|line)\b|^create (temp )?table .*\w (path|line) ?[,)]",
    "XML": r"\bxml|_to_xml|\bxpath",
    "dictionaries in files": r"\b(ispell|hunspell|synonym|thesaurus)",
}
# These commands of psql ask the server nothing, and are no statements.
PSQL_ALONE = re.compile(r"\\(a|c|connect|echo|else|endif|getenv|if|pset|quit|set|t|unset|x)\b")
# Loading these takes longer than most scripts, so it is done only for those that name them.
LARGE_TABLES = {"onek": "onek", "onek2": "onek2", "tenk1": "tenk[12]", "tenk2": "tenk2"}
# The script `create_index` makes these for the scripts after it.
COMMON_INDEX = re.compile(r"create index (onek|tenk)\w+ on ")
FAILING = psql_scripts.Statement("SELECT 1 / 0;")
# The classes of statements for which both servers succeed with other rows. All but the first two are sections of the list.
OTHER_ROWS = ("unlisted", "after a refusal", "open", "documented")
# What PostgreSQL's own runner has: the name of the database, and how psql is called.
DATABASE = "regression"
OPTIONS = ["-q", "-v", "HIDE_TABLEAM=on", "-v", "HIDE_TOAST_COMPRESSION=on"]


def needs(statements):
    """For each statement the key of LEFT_OUT that it matches, or None."""
    # Debian does not ship the library of the tests' C functions. Their calls fail in PostgreSQL with and without their definitions.
    defined = (re.match(r"create function (\w+)", s.words) for s in statements if ":'regresslib'" in s.text)
    calls = "".join(rf"|\b{name[1]} ?\(" for name in defined if name)
    patterns = dict(LEFT_OUT, C=LEFT_OUT["C"] + calls)
    texts = (statement.words for statement in statements)
    return [next((what for what, pattern in patterns.items() if re.search(pattern, text)), None) for text in texts]


def without_needs(statements):
    """The statements, with an empty one in the place of each that matches LEFT_OUT."""
    return [psql_scripts.Statement("") if what else s for s, what in zip(statements, needs(statements))]


def extension_of(file):
    folder = file.resolve().parent.parent
    return folder.name if folder.parent.name == "contrib" else None


def name_of(file):
    return f"{extension_of(file)}.{file.stem}" if extension_of(file) else file.stem


def setup_of(file, statements):
    """What an earlier script of PostgreSQL's schedule has made for this one: the extension, or the common tables."""
    if extension := extension_of(file):
        is_first = any(s.words.startswith("create extension") for s in statements)
        return [] if is_first else [psql_scripts.Statement(f'CREATE EXTENSION "{extension}";')]
    common = file.with_name("test_setup.sql")
    if file == common or not common.exists():
        return []

    setup = psql_scripts.read(common)
    if file.stem != "create_index":
        setup += [s for s in psql_scripts.read(file.with_name("create_index.sql")) if COMMON_INDEX.match(s.words)]
    script = " ".join(s.text for s in statements).lower()
    unused = [table for table, users in LARGE_TABLES.items() if not re.search(users, script)]
    return [s for s in setup if not any(re.search(rf"\b{table}\b", s.words) for table in unused)]


def answers(url, setup, statements):
    with psql_scripts.database(url, DATABASE) as own:
        psql_scripts.run(own, setup, OPTIONS)
        return psql_scripts.run(own, [psql_scripts.TIME_LIMIT, *statements], OPTIONS)[0][1:]


def cached_answers(url, setup, statements, cache):
    if not cache:
        return answers(url, setup, statements)
    server = psql_scripts.ask(url, "SELECT version(), current_user, current_setting('lc_collate'), current_setting('lc_ctype')")
    file = cache / hashlib.sha256(json.dumps([server, OPTIONS, setup, statements]).encode()).hexdigest()
    if not file.exists():
        cache.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(answers(url, setup, statements)))
    return json.loads(file.read_text())


def is_ordered(words):
    """Whether the statement or one of its subqueries has an ORDER BY. That of a window or an aggregate orders no rows."""
    while inner := re.search(r"\(([^()]*)\)", words):
        is_ordered_query = "order by" in inner[1] and re.match(r" *(select|with|values|table|\[\])", inner[1])
        if is_ordered_query:
            return True
        words = words[: inner.start()] + "[]" + words[inner.end() :]
    return "order by" in words or words.startswith("\\d")


def has_failed(output):
    return output is None or bool(re.search(r"^(ERROR|FATAL):", output, re.M))


def compared(statement, output):
    """What has to be alike: rows, warnings and the first line of an error. Rows are sorted unless the statement orders them."""
    if output is None:
        return None
    if statement.data:
        # If COPY fails before it asks for its data, psql goes on to complain of these.
        output = re.sub(r"(^ERROR:[^\n]*\n).*", r"\1", output, flags=re.M | re.S)
    output = re.sub(r"^LINE \d+:.*\n\s*\^\n?", "", output, flags=re.M)
    remarks = r"DETAIL|HINT|NOTICE|INFO" + ("|CONTEXT|WARNING" if "ERROR:" in output else "")
    output = re.sub(rf"^({remarks}):.*\n(?:(?!ERROR:|WARNING:)\S.*\n)*", "", output, flags=re.M)
    lines = [line.rstrip() for line in output.strip().splitlines()]
    return lines if is_ordered(statement.words) else sorted(lines)


def rows_of(statement, output):
    """As `compared`, without the warnings."""
    lines = compared(statement, output)
    return lines and [line for line in lines if not line.startswith("WARNING:")]


def with_refusals(statements, wanted, got):
    """The statements, with a failing one in the place of each that failed only in the subject."""
    return [FAILING if has_failed(g) and not has_failed(w) else s for s, w, g in zip(statements, wanted, got)]


def count(file, args, listed):
    """How many statements of the script are in each class. Writes those that are not alike to `args.out`."""
    statements = psql_scripts.read(file)
    setup = setup_of(file, statements)
    kept_setup, kept = without_needs(setup), without_needs(statements)
    whole = cached_answers(args.oracle, setup, statements, args.cache)
    wanted = cached_answers(args.oracle, kept_setup, kept, args.cache)
    got = answers(args.subject, kept_setup, kept)
    after_refusals = cached_answers(args.oracle, kept_setup, with_refusals(kept, wanted, got), args.cache)

    counts, differences, left_out = collections.Counter(), [], []
    reasons = needs(setup + statements)[len(setup) :]
    ids = accepted.ids_of([s.text for s in statements])
    for statement, statement_id, reason, in_whole, in_oracle, in_subject, in_refusing in zip(
        statements, ids, reasons, whole, wanted, got, after_refusals
    ):
        if PSQL_ALONE.match(statement.words):
            continue
        if reason or in_oracle is None or compared(statement, in_oracle) != compared(statement, in_whole):
            counts["left out"] += 1
            left_out.append(f"==== left out ({reason or 'depends on the others'}): {statement.text}\n")
            continue

        counts["counted"] += 1
        if compared(statement, in_subject) == compared(statement, in_oracle):
            counts["alike"] += 1
            continue

        rows = rows_of(statement, in_subject)
        if in_subject is None:
            kind = "unanswered"
        elif has_failed(in_oracle) or has_failed(in_subject) or rows == rows_of(statement, in_oracle):
            kind = "different"
        elif rows == rows_of(statement, in_refusing):
            kind = "after a refusal"
        else:
            kind = accepted.section_of(listed, name_of(file), statement_id, statement.words) or "unlisted"
        counts[kind] += 1
        differences.append(f"==== {kind} {statement_id}: {statement.text}\n---- wanted\n{in_oracle}---- got\n{in_subject}\n")

    if args.out:
        args.out.mkdir(parents=True, exist_ok=True)
        (args.out / (name_of(file) + ".txt")).write_text("".join(differences + left_out))
    return counts


def print_row(name, counts, start):
    alike, counted = counts["alike"], counts["counted"]
    # Rounded down, so that 95.0 means at least 95.
    share = f"{1000 * alike // counted / 10:.1f}" if counted else "-"
    other_rows = sum(counts[kind] for kind in OTHER_ROWS)
    figures = f"{alike:7}{counted:7}{share:>7}{counts['left out']:10}{other_rows:12}{counts['unlisted']:10}"
    print(f"{name:32}{figures}{time.monotonic() - start:6.0f}", flush=True)


def main(args):
    listed = accepted.read(args.accepted) if args.accepted else []
    print(f"{'script':32}{'alike':>7}{'of':>7}{'%':>7}{'left out':>10}{'other rows':>12}{'unlisted':>10}{'s':>6}")
    total, first_start = collections.Counter(), time.monotonic()
    for file in args.files:
        start = time.monotonic()
        counts = count(file, args, listed)
        print_row(name_of(file), counts, start)
        total += counts
    print_row("total", total, first_start)

    print("Both servers succeed with other rows:", ", ".join(f"{total[kind]} {kind}" for kind in OTHER_ROWS))
    if total["unanswered"]:
        sys.exit(f"A session ended early, and {total['unanswered']} statements got no answer.")
    if args.accepted and total["unlisted"]:
        sys.exit(f"Fix the unlisted ones, or add them to {args.accepted}. Search for '==== unlisted' in {args.out}.")
