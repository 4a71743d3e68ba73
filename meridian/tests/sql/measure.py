"""Counts the statements of PostgreSQL's regression scripts that a server answers as PostgreSQL does (`compare.py --count`).

A statement is left out if it matches LEFT_OUT, or if PostgreSQL answers it otherwise once those are gone. The subject has no say in
that. Both servers then get the same set-up and the same script, without the statements that match.
"""
import collections, hashlib, json, re, time
import psql_scripts

DEFINES = r"\b(create|alter|drop|comment on) (or replace )?"
# Patterns over `Statement.words`, so neither comments nor strings match.
LEFT_OUT = {
    "EXPLAIN": r"^explain\b",
    "C": rf"\blanguage (c|internal)\b|\bstype ?= ?internal\b|{DEFINES}(operator (class|family)|text search (parser|template))\b",
    "event triggers": rf"{DEFINES}event trigger\b",
    "rules": rf"{DEFINES}rule\b",
    "large objects": r"\blo(_\w+|read|write) ?\(|\blarge object\b|\bpg_largeobject|\blo_compat_privileges\b|^\\lo_",
    # Columns are often called `path` or `line`, so these two count only where a type stands.
    "geometry": r"\b(point|lseg|box|circle|polygon)\b|::(path|line)\b|^create (temp )?table .*\w (path|line) ?[,)]",
    "XML": r"\bxml|_to_xml|\bxpath",
    "dictionaries in files": r"\b(ispell|hunspell|synonym|thesaurus)",
}
# These commands of psql ask the server nothing, and are no statements.
PSQL_ALONE = re.compile(r"\\(a|c|connect|echo|else|endif|getenv|if|pset|quit|set|t|unset|x)\b")
# Loading these takes longer than most scripts, so it is done only for those that name them.
LARGE_TABLES = ("onek", "tenk")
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
    setup = psql_scripts.read(common) if common.exists() else []
    unused = [table for table in LARGE_TABLES if not any(table in s.words for s in statements)]
    return [s for s in setup if not any(table in s.words for table in unused)]


def answers(url, setup, statements):
    with psql_scripts.database(url, DATABASE) as own:
        psql_scripts.run(own, setup, OPTIONS)
        return psql_scripts.run(own, statements, OPTIONS)[0]


def cached_answers(url, setup, statements, cache):
    if not cache:
        return answers(url, setup, statements)
    server = psql_scripts.ask(url, "SELECT version(), current_user, current_setting('lc_collate'), current_setting('lc_ctype')")
    file = cache / hashlib.sha256(json.dumps([server, OPTIONS, setup, statements]).encode()).hexdigest()
    if not file.exists():
        cache.mkdir(parents=True, exist_ok=True)
        file.write_text(json.dumps(answers(url, setup, statements)))
    return json.loads(file.read_text())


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
    return lines if "order by" in statement.words or statement.words.startswith("\\d") else sorted(lines)


def count(file, args):
    """How many statements of the script are alike, different and left out. Writes the latter two to `args.out`."""
    statements = psql_scripts.read(file)
    setup = setup_of(file, statements)
    kept = without_needs(setup), without_needs(statements)
    whole = cached_answers(args.oracle, setup, statements, args.cache)
    wanted = cached_answers(args.oracle, *kept, args.cache)
    got = answers(args.subject, *kept)

    counts, differences, left_out = collections.Counter(), [], []
    reasons = needs(setup + statements)[len(setup) :]
    for statement, reason, *outputs in zip(statements, reasons, whole, wanted, got):
        if PSQL_ALONE.match(statement.words):
            continue
        in_whole, in_oracle, in_subject = (compared(statement, output) for output in outputs)
        if reason or in_oracle is None or in_oracle != in_whole:
            counts["left out"] += 1
            left_out.append(f"==== left out ({reason or 'depends on the others'}): {statement.text}\n")
        elif in_subject == in_oracle:
            counts["alike"] += 1
        else:
            counts["different"] += 1
            differences.append(f"==== different: {statement.text}\n---- wanted\n{outputs[1]}---- got\n{outputs[2]}\n")
    if args.out:
        args.out.mkdir(parents=True, exist_ok=True)
        (args.out / (name_of(file) + ".txt")).write_text("".join(differences + left_out))
    return counts


def print_row(name, counts, start):
    alike, counted = counts["alike"], counts["alike"] + counts["different"]
    # Rounded down, so that 95.0 means at least 95.
    share = f"{1000 * alike // counted / 10:.1f}" if counted else "-"
    print(f"{name:32}{alike:7}{counted:7}{share:>7}{counts['left out']:10}{time.monotonic() - start:6.0f}", flush=True)


def main(args):
    print(f"{'script':32}{'alike':>7}{'of':>7}{'%':>7}{'left out':>10}{'s':>6}")
    total, first_start = collections.Counter(), time.monotonic()
    for file in args.files:
        start = time.monotonic()
        counts = count(file, args)
        print_row(name_of(file), counts, start)
        total += counts
    print_row("total", total, first_start)
