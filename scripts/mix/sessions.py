"""The router and the settings with which a transaction runs."""

from .draw import Draw
from .script import NO_CONFLICT, REGIONS, ours

LEVELS = ["read committed", "repeatable read", "serializable"]
ZONES = ["UTC", "Asia/Tokyo", "America/New_York"]
SETTINGS = [
    *(f"enable_{plan} = off" for plan in ("seqscan", "seqscan", "seqscan", "indexscan", "hashjoin", "nestloop")),
    *(f"meridian.{setting}" for setting in ("fragments = off", "exchanges = shuffle", "exchanges = broadcast")),
    *(f"meridian.{setting}" for setting in ("read_from = 'columns'", "read_from = 'columns'", "query_cores = 3")),
]


def another_router(draw: Draw) -> str:
    draw.router = draw.one(cell for cell in REGIONS if cell != draw.router)
    return f"\\at {draw.router}"


def session(draw: Draw, level: str = "") -> list[str]:
    """The first lines of a transaction, which runs at another router than the last one."""
    level = level or draw.one(LEVELS)
    settings = [f"default_transaction_isolation = '{level}'", *draw.random.sample(SETTINGS, draw.one([0, 1, 2]))]
    line = f"set timezone = '{draw.one(ZONES)}' {ours(''.join(f'; set {setting}' for setting in settings))}"
    return [another_router(draw), line + NO_CONFLICT * (level == "read committed")]


def atomic(lines: list[str]) -> list[str]:
    return lines if len(lines) == 1 else ["begin", *lines, "commit"]
