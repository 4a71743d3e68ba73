"""Short transactions, by pgbench. The servers take three turns, so what else the machine does meets all of them."""

import re
import subprocess
from dataclasses import dataclass, field

SCRIPTS = {
    "select1": "select 1;",
    "update": "\\set aid random(1, 100000 * :scale)\nupdate pgbench_accounts set abalance = abalance + 1 where aid = :aid;",
}
BUILT_IN = {"read": "select-only", "text": "select-only", "tpcb": "tpcb-like", "cut": "tpcb-like", "spread": "tpcb-like"}
# These have their values in the text. The others are prepared.
SIMPLE = {"text"}
TURNS = 3
HEADING = "case     clients  server        per_s   p50_ms   p99_ms  cpu_us/txn  failed  rate_ratio"


@dataclass
class Tally:
    rate: float = 0
    cpu_s: float = 0
    failed: int = 0
    times_us: list = field(default_factory=list)

    def percentile_ms(self, percent):
        self.times_us.sort()
        return self.times_us[len(self.times_us) * percent // 100] / 1000


def script(options, case):
    if case in BUILT_IN:
        return ["-b", BUILT_IN[case]]
    file = options.work / f"{case}.sql"
    file.write_text(SCRIPTS[case])
    return ["-s", str(options.scale), "-f", file]


def drive(options, server, case, shares, tally):
    """One turn, with so many clients at each listener."""
    seconds = max(options.seconds // TURNS, 1)
    protocol = "simple" if case in SIMPLE else "prepared"
    command = ["pgbench", "-n", "-M", protocol, "-T", str(seconds), "-l", f"--log-prefix={options.work}/times", *script(options, case)]
    before = server.cpu_s()
    runs = [
        subprocess.Popen([*command, "-c", str(share), url], stdout=subprocess.PIPE, text=True)
        for share, url in zip(shares, server.urls)
        if share
    ]
    for run in runs:
        report = run.communicate()[0]
        if run.returncode:
            raise SystemExit(f"pgbench has failed against {server.name}")
        tally.rate += float(re.search(r"^tps = ([0-9.]+)", report, re.M)[1]) / TURNS
    tally.cpu_s += server.cpu_s() - before

    for log in options.work.glob("times.*"):
        times = [line.split(maxsplit=3)[2] for line in log.read_text().splitlines()]
        tally.times_us += map(int, filter(str.isdigit, times))
        tally.failed += times.count("failed")
        log.unlink()


def warm_up(options, servers):
    """Reads accounts, because a cell that has just got a lease has none of its rows in memory."""
    for server in servers:
        for _ in range(TURNS):
            drive(options, server, "read", [3, 3, 2], Tally())


def compare(options, servers, case, clients):
    """Prints a line for each server, with the ratio of its rate to that of the first."""
    tallies = [Tally() for _ in servers]
    for turn in range(TURNS):
        # A single client visits the listeners one after the other.
        shares = [(clients + (listener + turn) % 3) // 3 for listener in range(3)]
        for server, tally in zip(servers, tallies):
            drive(options, server, case, shares, tally)

    peer = tallies[0]
    for server, tally in zip(servers, tallies):
        p50, p99, cpu_us = tally.percentile_ms(50), tally.percentile_ms(99), tally.cpu_s * 1e6 / len(tally.times_us)
        ratio = "" if tally is peer else f" {tally.rate / peer.rate:11.2f}"
        print(f"{case:8} {clients:7}  {server.name:9} {tally.rate:9.0f} {p50:8.3f} {p99:8.3f} {cpu_us:11.0f} {tally.failed:7}{ratio}")
