#!/usr/bin/python3
"""generate-patterns.py URL [SEED [COUNT]] > patterns.txt

Prints random regular expressions, a text for each, and the text with all matches and groups marked by the server at URL.
"""
import random
import sys

import psycopg

QUANTIFIERS = ["*", "+", "?", "{2}", "{0,2}", "{1,3}", "{2,}", "{1,1}", "*", "+", "?"]
LEAVES = ["a", "a", "b", "b", "c", ".", ".", "[ab]", "[^a]", " ", "€", r"\w"]
ANCHORS = ["^", "$", r"\m", r"\M", r"\y", r"\Y"]


def expression(depth, groups):
    """`groups` says of each group so far whether it is closed; it is None within a lookaround."""
    branches = range(random.choice([1, 1, 1, 2, 3]))
    return "|".join("".join(piece(depth, groups) for _ in range(random.choice([0, 1, 1, 2, 2, 2, 3, 3]))) for _ in branches)


def piece(depth, groups):
    roll = random.random()
    if roll < 0.05:
        return random.choice(ANCHORS)
    if roll < 0.09 and depth:
        return "(" + random.choice(["?=", "?!", "?<=", "?<!"]) + expression(depth - 1, None) + ")"
    quantifier = random.choice(QUANTIFIERS) + random.choice(["", "", "?"])
    return atom(depth, groups) + random.choice(["", quantifier])


def atom(depth, groups):
    roll = random.random()
    closed = [i + 1 for i, is_closed in enumerate(groups or []) if is_closed]
    if roll < 0.08 and closed:
        return f"\\{random.choice(closed)}"
    if roll < 0.55 or not depth:
        return random.choice(LEAVES)
    if roll < 0.65 or groups is None:
        return "(?:" + expression(depth - 1, groups) + ")"

    number = len(groups)
    groups.append(False)
    inner = expression(depth - 1, groups)
    groups[number] = True
    return f"({inner})"


random.seed(int(sys.argv[2]) if len(sys.argv) > 2 else 1)
with psycopg.connect(sys.argv[1], autocommit=True) as server:
    for _ in range(int(sys.argv[3]) if len(sys.argv) > 3 else 1500):
        pattern = ""
        while not 4 <= len(pattern) <= 40:
            pattern = expression(2, [])
        text = "".join(random.choices("aaaabbbc €", k=random.randrange(10)))
        query = r"select regexp_replace(%s, %s, '<\&:\1,\2,\3,\4>', 'g')"
        print(pattern, text, server.execute(query, [text, pattern]).fetchone()[0], sep="\t")
