"""Cuts a psql script into statements, and runs them so that the output of each is known."""
import contextlib, functools, os, pathlib, re, subprocess, tempfile, typing

TIMEOUT_S = 600
MARK = "@@%d@@"
TOKEN = re.compile(
    r"--[^\n]*|/\*.*?\*/|[eE]'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|\"[^\"]*\"|(\$\w*\$).*?\1|\\;|\\[^\n]*|\w+|.", re.S
)
COPY_IN = re.compile(r"\bcopy\b[^;]*?\bfrom\s+std(?:in|out)\b", re.I)
END_OF_DATA = re.compile(r"^\\\.$", re.M)


class Statement(typing.NamedTuple):
    """SQL with its semicolon, or a command of psql. `data` are the lines that a COPY FROM STDIN reads."""

    text: str
    data: str = ""

    @property
    def words(self):
        return words(self.text)


# A slow statement counts as a difference, and does not cost the script the answers after it.
TIME_LIMIT = Statement("SET statement_timeout = '30s';")


@functools.cache
def words(text):
    """The text in lower case and on one line, without comments, and with nothing in its strings."""

    def plain(token):
        if token.startswith(("--", "/*")):
            return " "
        return "''" if re.match(r"[eE]?'|\$\w*\$", token) else token.lower()

    return " ".join("".join(plain(token.group()) for token in TOKEN.finditer(text)).split())


def end_of_data(text, at):
    """Where the data of a COPY that ends at `at` end. A COPY that is meant to fail has none: the next end mark is another's."""
    end = END_OF_DATA.search(text, at)
    return at if not end or COPY_IN.search(text, at, end.start()) else end.end()


def is_complete(sql):
    """Whether a semicolon outside parentheses ends the statement, which it does not in a function's body."""
    return "begin atomic" not in sql or re.search(r"\bend ?;$", sql)


def split(text):
    statements, at, start, depth = [], 0, 0, 0
    while at < len(text):
        token = TOKEN.match(text, at).group()
        at += len(token)
        depth += (token == "(") - (token == ")")
        is_command = token.startswith("\\") and token != "\\;"
        if not is_command and not (token == ";" and depth <= 0 and is_complete(words(text[start:at]))):
            continue

        end = at
        for _ in COPY_IN.findall(words(text[start:end])):
            at = end_of_data(text, at)
        statements.append(Statement(text[start:end].strip(), text[end:at]))
        start, depth = at, 0
    return statements


def read(file):
    """The statements of a file. Where one of PostgreSQL's tests has the server read a file of data, psql sends it."""
    statements, data = [], None
    for statement in split(file.read_text(errors="replace")):
        if named := re.search(r"^\\set filename :abs_srcdir '/(.*)'", statement.text, re.M):
            data = file.resolve().parent.parent / named[1]
        elif data and (copy := re.search(r"^copy (\w+) from :'filename';", statement.text, re.I | re.M)):
            statements.append(Statement(f"\\copy {copy[1]} from '{data}'"))
        elif copy := re.search(r"^\\copy (\w+) from '(data/.*)'", statement.text, re.M):
            statements.append(Statement(f"\\copy {copy[1]} from '{file.resolve().parent.parent / copy[2]}'"))
        elif not statement.words.startswith("\\set echo"):
            statements.append(statement)
    return statements


def run(url, statements, options):
    """The output of each statement, and what followed the last. None: psql did not get through the statement."""
    env = dict(os.environ, PGTZ="PST8PDT", PGDATESTYLE="Postgres, MDY", PGCONNECT_TIMEOUT="10")
    with tempfile.TemporaryDirectory() as folder:
        script = f"\\echo {MARK % 0}\n"
        for number, statement in enumerate(statements, 1):
            text = statement.text
            if COPY_IN.search(statement.words):
                # psql takes the data of a COPY that fails for SQL, and SQL for the data of one that should have failed.
                # In a file of its own, neither runs into the next statement.
                own = pathlib.Path(folder, str(number))
                own.write_text(text + statement.data + "\n")
                text = f"\\i {own}"
            script += f"{text}\n\\echo {MARK % number}\n"
        pipes = dict(input=script.encode(), stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        try:
            out = subprocess.run(["psql", "-X", *options, url], env=env, timeout=TIMEOUT_S, **pipes).stdout
        except subprocess.TimeoutExpired as late:
            out = late.stdout or b""

    out = re.sub(r"^psql:\S+:\d+: ", "", out.decode(errors="replace"), flags=re.M)
    parts = re.split(r"^@@(\d+)@@\n", out, flags=re.M)
    found = {int(number): output for output, number in zip(parts[::2], parts[1::2])}
    return [found.get(number) for number in range(1, len(statements) + 1)], parts[-1]


def ask(url, sql):
    """The lines of the answer."""
    done = subprocess.run(["psql", "-XqAt", url, "-c", sql], check=True, stdout=subprocess.PIPE, text=True)
    return done.stdout.splitlines()


@contextlib.contextmanager
def database(url, name):
    """The URL of a new database. It is dropped afterwards, with the prepared transactions and the roles that were made in it."""
    own = re.sub(r"^(\w+://[^/?]*)/[^?]*", rf"\1/{name}", url)
    roles = "SELECT quote_ident(rolname) FROM pg_roles"
    before = set(ask(url, roles))
    ask(url, f"CREATE DATABASE {name}")
    try:
        yield own
    finally:
        for prepared in ask(url, f"SELECT quote_literal(gid) FROM pg_prepared_xacts WHERE database = '{name}'"):
            ask(own, f"ROLLBACK PREPARED {prepared}")
        ask(url, f"DROP DATABASE {name} WITH (FORCE)")
        # The scripts' roles begin so. Others may be of somebody else who uses the server.
        if made := [role for role in ask(url, roles) if role not in before and role.startswith("regress")]:
            ask(url, f"DROP ROLE {', '.join(made)}")
