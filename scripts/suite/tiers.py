"""The parts of `make test` and `make test-all`. CONTRIBUTING.md says which part to run after which change.

Each part is a shell command that runs in the checkout, with the binary in $MERIDIAN and the user's ARGS in "$@".
"""

CARGO_TEST = "scripts/cargo.sh test --workspace"
PAGE_TEST = "/usr/bin/python3 -B scripts/programs/tutorial.py"

# `make test` runs these beside the Rust tests. No name may be that of a crate.
SHORT = {
    "programs": "scripts/test-programs.sh",
    "browser": 'scripts/console.sh test "$@"',
    "processes": "scripts/test-processes.sh",
    "members": "scripts/test-members.sh",
    "regions": "scripts/test-regions.sh",
    "restore": 'scripts/test-backup.sh --short "$@"',
    "mix": 'scripts/test-mix.sh --short --seeds 1 --no-dump "$@"',
    "tutorial": f"{PAGE_TEST} docs/start/tutorial.md",
    "dist": "scripts/test-dist.sh",
    "tools": 'python3 -B -m unittest discover --start-directory scripts/suite --top-level-directory scripts "$@"',
}

# `make test` runs only the first seeds of these searches. The part `simulations` runs all their seeds, and checks their coverage.
SHORT_SEEDS = {
    "sim_it seeds": 5,
    "sim_it seeds_with_foreign_keys_leave_no_orphans": 2,
    "sim_it isolation::no_level_leaves_orphans": 2,
    "sim_it isolation::read_committed_loses_no_update": 2,
    "sim_it isolation::repeatable_read_is_snapshot_isolation": 2,
    "sim_it sessions::seeds_of_sessions_keep_every_promise": 5,
    "sim_it sessions::staged_commits_keep_every_promise_wherever_their_coordinators_stop": 3,
    "sim_it stored_locks::a_locked_row_has_one_holder_at_a_time": 2,
    "sim_it stored_locks::prepared_transactions_commit_and_stay_serializable": 3,
    "schema_it seeds::schema_changes_are_whole_under_faults": 2,
}

# `make test-all` runs these after `make test`, one at a time.
LONG = {
    "simulations": 'scripts/test.sh --only sim,schema -- "$@"',
    "planted-faults": f'{CARGO_TEST} --no-fail-fast --test sim_it --test schema_it -- --ignored "$@"',
    "sim": f"SEEDS=${{SEEDS:-100}} {CARGO_TEST} --test sim_it seeds -- --nocapture",
    "sim-schema": f"SEEDS=${{SEEDS:-100}} {CARGO_TEST} --test schema_it are_whole_under_faults -- --nocapture",
    "placement": f"CELLS=${{CELLS:-1000}} RANGES_FOR_CELL=100 {CARGO_TEST} --test cell_it a_large_cluster_with -- --nocapture",
    "mix": '[ $# != 0 ] || scripts/test-mix.sh --short; scripts/test-mix.sh "$@"',
    "queries": '[ $# != 0 ] || scripts/test-queries.sh --short; scripts/test-queries.sh "$@"',
    "work": 'scripts/test-work.sh "$@"',
    "backup": 'scripts/test-backup.sh "$@"',
    "reshard": 'scripts/test-reshard.sh "$@"',
    "copies": "scripts/test-copies.sh",
    "cuts": "scripts/test-cuts.sh",
    "chrony": "scripts/test-chrony.sh",
    "coming-from": f"{PAGE_TEST} docs/start/coming-from.md",
    "upgrade": 'for release in ${*:-459148ed d11b12e e9ab9c8}; do scripts/test-upgrade.sh "$release"; done',
    "root": "scripts/test-root.sh",
    "starvation": 'scripts/test-starvation.sh "$@"',
    "kubernetes": "env -u KUBECONFIG E2E_NODES=3 E2E_SMALL=1 E2E_PREBUILT=1 e2e-kind/run ${*:-1 6 7}",
}

# These take hours or download gigabytes, so they run only when ONLY names them.
ON_REQUEST = {
    "accept": "scripts/accept.sh",
    "apps": 'scripts/test-apps.sh "$@"',
    "drivers": 'scripts/test-drivers.sh "$@"',
    "regress": 'scripts/test-regress.sh "$@"',
    "e2e": 'e2e-kind/run "$@"',
    "e2e-clusters": "e2e-kind/run ${*:-20 21 22 23 24 25}",
    "release": 'scripts/release.sh; MERIDIAN="${CARGO_TARGET_DIR:-target}/release/meridian" scripts/test.sh',
}

# These parts do not start the development binary.
WITHOUT_BINARY = {"tools", "simulations", "planted-faults", "sim", "sim-schema", "placement", "release"}

# These test binaries run in virtual time or have no clock at all, so they may be kept waiting for the processor.
BACKGROUND = {"sim_it", "streams_it", "schema_it", "planner_it", "datum_it", "text_search_it", "routines_it", "tidy_it"}
