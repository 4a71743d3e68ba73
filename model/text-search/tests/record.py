#!/usr/bin/python3
"""Records what PostgreSQL 15 answers. Its database needs the locale C.UTF-8 and the extensions pg_trgm and unaccent.

record.py URL answers [SEED [COUNT]] > answers.txt     random calls; a line has a name, the arguments and the answer
record.py URL stems > stems.txt                        words of this machine's translated messages, with their stems
record.py URL letters > ../data/letters.txt            likewise marks
"""

import contextlib
import gettext
import pathlib
import random
import re
import sys
import textwrap
from collections.abc import Iterator, Sequence
from typing import Any

import psycopg

Connection = psycopg.Connection[tuple[Any, ...]]

CALLS = {
    "tokens": "select string_agg(tokid || '=' || token, '|') from ts_parse('default', %s)",
    "vector": "select %s::tsvector",
    "query": "select %s::tsquery",
    "send_vector": "select encode(tsvectorsend(%s::tsvector), 'hex')",
    "send_query": "select encode(tsquerysend(%s::tsquery), 'hex')",
    "compare_vectors": "select sign(tsvector_cmp(%s::tsvector, %s::tsvector))",
    "compare_queries": "select sign(tsquery_cmp(%s::tsquery, %s::tsquery))",
    "concat": "select %s::tsvector || %s::tsvector",
    "to_tsvector": "select to_tsvector('english', %s::text)",
    "to_tsquery": "select to_tsquery('english', %s)",
    "plain": "select plainto_tsquery('english', %s)",
    "phrase": "select phraseto_tsquery('english', %s)",
    "web": "select websearch_to_tsquery('english', %s)",
    "querytree": "select querytree(%s::tsquery)",
    "rewrite": "select ts_rewrite(%s::tsquery, %s::tsquery, %s::tsquery)",
    "match": "select %s::tsvector @@ %s::tsquery",
    "rank": "select encode(float4send(ts_rank(%s::tsvector, %s::tsquery, %s::int)), 'hex')",
    "rank_cd": "select encode(float4send(ts_rank_cd(%s::tsvector, %s::tsquery, %s::int)), 'hex')",
    "headline": "select ts_headline('english', %s::text, %s::tsquery, %s)",
    "trigrams": "select array_to_string(show_trgm(%s), '|')",
    "similarity": "select encode(float4send(similarity(%s, %s)), 'hex')",
    "word_similarity": "select encode(float4send(word_similarity(%s, %s)), 'hex')",
    "strict_word_similarity": "select encode(float4send(strict_word_similarity(%s, %s)), 'hex')",
    "unaccent": "select unaccent(%s::text)",
}
LANGUAGES = (
    "ar arabic hy armenian eu basque ca catalan da danish nl dutch en_GB english fi finnish fr french de german el greek hi hindi "
    "hu hungarian id indonesian ga irish it italian lt lithuanian ne nepali nb norwegian pt portuguese ro romanian ru russian "
    "sr serbian es spanish sv swedish ta tamil tr turkish"
)
SHORT_PIECES = "a b cd ef Gh e E x 1 23 4 é Ж \u0301 ² . . . - - _ @ / / : ~ + & ; # < > ' \" \\ ! ? = ,"
PIECES = [
    *SHORT_PIECES.split(),
    *[
        " ",
        " ",
        ".com",
        "://",
        "..",
        "<a ",
        "</a>",
        "<!--",
        "-->",
        "<script>",
        "</script>",
        "<style ",
        "&#",
        "a@b.cd",
        "1.2",
        "<?x",
    ],
]
PROSE = "the a of in cats Cat running runs fat rat sea painted ocean breath foo-bar 12 1.5 <i> x.com/a naïve day after"
WORDS = PROSE.split()
LEXEMES = ["a", "b", "c", "ab", "abc", "d"]


def some(items: Sequence[str], most: int, separator: str = "") -> str:
    return separator.join(random.choices(items, k=random.randint(0, most)))


def vector() -> str:
    def position() -> str:
        weighted = str(random.choice([*range(1, 10)] * 6 + [200, 16380])) + random.choice(["", "", "", "A", "B", "C"])
        return weighted if random.random() < 0.98 else "20000"

    def entry(lexeme: str) -> str:
        return lexeme if random.random() < 0.1 else lexeme + ":" + ",".join(position() for _ in range(random.randint(1, 3)))

    return " ".join(entry(lexeme) for lexeme in random.sample(LEXEMES, random.randint(0, 6)))


def query(
    lexemes: Sequence[str] = LEXEMES, depth: int = 3, modifiers: Sequence[str] = ("", "", "", "", "", ":*", ":A", ":BD")
) -> str:
    roll = random.random()
    if depth == 0 or roll < 0.2:
        return random.choice(lexemes) + random.choice(modifiers)
    left, right = (query(lexemes, depth - 1, modifiers) for _ in range(2))
    pair = left + random.choice(["&", "&", "|", "|", "<->", "<->", "<2>", "<0>"]) + right
    return f"!{left}" if roll < 0.3 else random.choice([pair, f"({pair})"])


def distinct_query() -> str:
    """PostgreSQL's rank of a query with both `a` and `a:*` depends on how its library sorts."""
    return query([lexeme + random.choice(["", "", "", ":*", ":A"]) for lexeme in LEXEMES], modifiers=[""])


def headline_options() -> str:
    least = random.randint(1, 6)
    options = [f"MinWords={least}, MaxWords={least + random.randint(1, 5)}"]
    options += random.sample(
        ["MaxFragments=1", "MaxFragments=3", "ShortWord=0", "StartSel='[ ', StopSel=]"], random.randint(0, 2)
    )
    return ",".join(options) if random.random() < 0.9 else some(["HighlightAll=on", "MaxWords", "=", "x", "3", ",", "'", " "], 3)


def cases() -> Iterator[tuple[str, ...]]:
    text, prose = some(PIECES, 14), some(WORDS, 8, " ")
    syntax = some([*"abA*:,1 '\\!&|()<->0", "<->", "a:1", " "], 7)
    plain, other = (query(modifiers=[""], depth=2) for _ in range(2))
    short, long = (some(["a", "b", "ab", "Ba", "é", "word", " ", " ", "-", "1"], most) for most in (5, 14))
    yield from [("tokens", some(PIECES, 14)) for _ in range(5)]
    yield from [("vector", syntax), ("query", syntax), ("query", query()), ("querytree", query())]
    yield from [("send_vector", vector()), ("send_query", query()), ("concat", vector(), vector())]
    yield "compare_vectors", *(some(["a:1", "a:2", "b:1A", "b:1", "a", "ab", "c"], 2, " ") for _ in range(2))
    yield from [("compare_queries", plain, other), ("unaccent", some("aÀßœ¼«\u0301Ёж ", 6))]
    yield from [("to_tsvector", f"{prose} {text}"), ("plain", prose), ("phrase", prose)]
    yield "to_tsquery", query(["the", "a", "cats", "fat", "foo-bar", "'the fat of cats'", "'in the'"])
    yield "web", some([*WORDS[:7], "or", "OR", " ", " ", " ", " ", " ", *'-""():&\\\'<'], 10)
    yield "rewrite", query(modifiers=[""]), query(modifiers=[""], depth=1), random.choice(["", "x", "x&y", "x|a"])
    yield from [("match", vector(), query()) for _ in range(3)]
    yield from [(name, vector(), distinct_query(), str(random.choice([0, random.randrange(64)]))) for name in ("rank", "rank_cd")]
    yield "headline", some(WORDS, 30, " "), query(["cat", "run", "fat", "ocean", "bar", "r"], 2), headline_options()
    yield from [("trigrams", long), *((name, short, long) for name in CALLS if name.endswith("similarity"))]


def ask(connection: Connection, sql: str, arguments: Sequence[str]) -> str:
    try:
        return str(connection.execute(f"select coalesce(({sql})::text, '')", arguments).fetchall()[0][0])
    except psycopg.Error as error:
        return f"ERROR: {error.diag.message_primary}"


def answers(connection: Connection, seed: str = "1", count: str = "150") -> None:
    random.seed(int(seed))
    for name, *arguments in sorted({case for _ in range(int(count)) for case in cases()}):
        print(name, *arguments, ask(connection, CALLS[name], arguments), ".", sep="\t")


def stems(connection: Connection) -> None:
    random.seed(1)
    for code, language in re.findall(r"(\S+) (\S+)", LANGUAGES):
        words: set[str] = set()
        for path in sorted(pathlib.Path(f"/usr/share/locale/{code}/LC_MESSAGES").glob("*.mo"), key=lambda p: "iso_" in p.name)[
            :4
        ]:
            with path.open("rb") as file, contextlib.suppress(UnicodeDecodeError):
                messages = vars(gettext.GNUTranslations(file))["_catalog"].values()
                words |= {word for word in " ".join(messages).lower().split() if re.fullmatch(r"[^!-@\[-`{-¿‐-⁞]{3,20}", word)}
        for word in random.sample(sorted(words), min(len(words), 40)):
            stem = ask(connection, "select (ts_lexize(%s::regdictionary, %s))[1]", [f"{language}_stem", word])
            print(language, word, stem, ".", sep="\t")


def characters(connection: Connection, wanted: str) -> None:
    def continuing(start: str) -> set[int]:
        sql = """select n from generate_series(128, 262143) as n where n not between 55296 and 57343
            and (select token from ts_parse('default', %s || chr(n) || 'é') limit 1) = %s || chr(n) || 'é'"""
        return {n for (n,) in connection.execute(sql, [start, start])}

    letters = continuing("")
    points = letters if wanted == "letters" else continuing("é") - letters
    firsts, lasts = (sorted(n for n in points if n + step not in points) for step in (-1, 1))
    runs = (f"{a:X}" if a == b else f"{a:X}-{b:X}" for a, b in zip(firsts, lasts, strict=True))
    print(textwrap.fill(" ".join(runs), 140, break_on_hyphens=False))


def main(url: str, what: str, *arguments: str) -> None:
    with psycopg.connect(url, autocommit=True) as connection:
        if what in ("letters", "marks"):
            characters(connection, what)
        elif what == "answers":
            answers(connection, *arguments)
        elif what == "stems":
            stems(connection)
        else:
            sys.exit(__doc__)


if __name__ == "__main__":
    main(*sys.argv[1:])
