"""Tests login rules, tokens, client certificates and the PROXY protocol on real processes."""

import argparse
import sys
import time

import psycopg

from cluster import Failure, work_folder

from . import balancer, certificates, commands, pooler, rules, tokens, verdicts
from .scene import scene

SHORT = [
    *(rules.changes, rules.lock_out, verdicts.verdicts, tokens.tokens, tokens.late_proofs, tokens.rotation),
    *(certificates.certificates, certificates.bundles, certificates.administrators, certificates.psql, balancer.balancer),
    *(tokens.key_forms, certificates.unusable_authorities, certificates.subjects),
    *(commands.false_server, commands.verified_server),
]
LONG = [tokens.key_files, tokens.session_max, certificates.jdbc, pooler.pooler, rules.restore]
CASES = {case.__name__: case for case in [*SHORT, *LONG]}


def main() -> None:
    listed = "\n".join(["cases:", *(f"  {name}: {case.__doc__}" for name, case in CASES.items())])
    parser = argparse.ArgumentParser("test-access.sh", None, __doc__, listed, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--cases", nargs="+", choices=CASES, default=list(CASES), metavar="CASE", help="only these")
    parser.add_argument(
        "--short", action="store_const", dest="cases", const=[case.__name__ for case in SHORT], help="the quick ones"
    )
    names, failed = parser.parse_args().cases, []

    with work_folder() as work, scene(work) as shared:
        for name in names:
            started = time.monotonic()
            try:
                CASES[name](shared)
                print(f"ok   {name} ({time.monotonic() - started:.0f} s)")
            except (Failure, psycopg.Error) as failure:
                print(f"FAIL {name}: {failure}")
                failed.append(name)
            shared.reset()
    if failed:
        sys.exit(f"FAIL {', '.join(failed)}")


main()
