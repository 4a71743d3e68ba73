"""The parts of `make test` and `make test-all`. CONTRIBUTING.md says which part to run after which change.

Each part is a shell command that runs in the checkout, with the binary in $MERIDIAN and the user's ARGS in "$@".
"""

CARGO_TEST = "scripts/cargo.sh test --workspace"
NEW_SEEDS = "FIRST=${FIRST:-$((RANDOM * 32768 + RANDOM))} SEEDS=${SEEDS:-100}"
PAGE_TEST = "/usr/bin/python3 -B scripts/programs/tutorial.py"

# `make test` runs these beside the Rust tests. No name may be that of a crate.
SHORT = {
    "programs": "scripts/test-programs.sh",
    "browser": 'scripts/console.sh test "$@"',
    "processes": "scripts/test-processes.sh",
    "members": "scripts/test-members.sh",
    "regions": "scripts/test-regions.sh",
    "restore": 'scripts/test-backup.sh --short "$@"',
    "logical": 'scripts/test-replication.sh --short "$@"',
    "purge": "scripts/test-purge.sh --cases proof",
    "access": "scripts/test-access.sh --short",
    "expiry": "scripts/test-expiry.sh options obstacles cron_jobs",
    "mix": 'scripts/test-mix.sh --short --seeds 1 --no-dump "$@"',
    "executors": 'scripts/test-queries.sh --executors "$@"',
    "chaos": 'scripts/test-chaos.sh --short --seed 2 "$@"',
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
    "sim_it seeds_with_programs_count_every_row_once": 2,
    "sim_it additions::each_addition_counts_once": 1,
    "sim_it counters::values_come_once_and_in_order": 1,
    "sim_it merges::seeds_with_merges_keep_every_promise": 2,
    "sim_it regions::seeds_of_the_control_plane_lose_no_row": 1,
    "sim_it regions::seeds_of_six_voters_lose_no_row_with_a_zone_and_a_cell": 1,
    "sim_it combined::transactions_stay_serializable_through_every_recovery": 1,
    "streams_it seeds": 1,
    "schema_it seeds::schema_changes_are_whole_under_faults": 2,
    "schema_it changes_read::changes_add_up_to_the_rows_under_crashes_splits_merges_and_large_transactions": 2,
    "schema_it listening_faults::a_queue_on_skip_locked_and_listen_loses_and_doubles_no_job": 2,
    "schema_it listening_faults::all_listeners_hear_each_commit_once_and_in_one_order": 2,
    "schema_it reshard_faults::reshards_lose_no_write_under_faults": 1,
}

# The part `search` runs these simulations in turn with new seeds. Each number is a test's seeds in one turn.
SEARCHED = dict.fromkeys(SHORT_SEEDS, 1) | {
    "sim_it combined::transactions_stay_serializable_through_every_recovery": 8,
    "sim_it external::timestamps_agree_with_real_time": 1,
    "sim_it no_aborts::read_committed_never_fails_while_ranges_move_split_and_merge": 1,
    "sim_it pauses::seeds_with_long_pauses_keep_every_promise": 1,
    "sim_it regions::seeds_of_a_super_region_go_on_without_the_home": 1,
    "sim_it regions::seeds_of_a_witness_lose_no_row_with_a_region": 1,
    "sim_it regions::seeds_of_whatif_say_what_then_happens": 1,
    "sim_it uncertainty::no_read_misses_an_acknowledged_commit": 1,
    "schema_it merges_read::followers_backups_and_copies_have_the_rows_while_ranges_merge_and_cells_crash": 1,
    "schema_it service_jobs::a_standing_job_misses_no_change_whatever_happens_to_routers": 1,
}

# These tests of meridian_it run for minutes under load, or repeat a scenario. `make test` has other tests of the same features.
STRESS = [
    "backup_chains::the_log_has_no_hole_at_changes_of_regions_and_notices_a_lost_folder_or_key",
    "clones::a_clone_continues_after_a_crash_at_any_step",
    "online::a_generated_column_is_filled_while_others_write",
    "pauses::jobs_go_on_whenever_they_are_paused",
    "repairs::a_command_that_stops_every_replica_is_skipped_or_its_range_recreated",
    "repairs::a_database_without_any_replica_is_recreated_empty",
    "super_region_leaks::audit_rows_stay_inside_under_placement_restricted",
    "super_region_leaks::exchanges_and_spills_stay_inside_under_placement_restricted",
    "super_region_leaks::foreign_keys_stay_inside_under_placement_restricted",
    "super_region_leaks::rows_stay_inside_under_placement_restricted",
    "triggers::a_counting_trigger_stays_right_while_cells_and_routers_die",
]

# `make test` leaves these Rust tests to the parts `simulations` and `stress`.
LONG_TESTS = {
    "sim_it pauses::seeds_with_long_pauses_keep_every_promise",
    "sim_it a_seed_with_programs_repeats",
    "sim_it combined::a_seed_repeats",
    "schema_it seeds::a_seed_repeats",
    *(f"meridian_it {name}" for name in STRESS),
}

# `make test-all` runs these after `make test`, one at a time.
LONG = {
    "simulations": 'scripts/test.sh --only sim,schema -- "$@"',
    "stress": f"scripts/test.sh --only meridian -- {' '.join(STRESS)}",
    "planted-faults": f'{CARGO_TEST} --no-fail-fast --test sim_it --test schema_it -- --ignored "$@"',
    "search": 'scripts/test.sh --search -- "$@"',
    "sim": f"{NEW_SEEDS} {CARGO_TEST} --test sim_it seeds -- --nocapture",
    "sim-schema": f"{NEW_SEEDS} {CARGO_TEST} --test schema_it are_whole_under_faults -- --nocapture",
    "placement": f"CELLS=${{CELLS:-1000}} RANGES_FOR_CELL=100 {CARGO_TEST} --test cell_it a_large_cluster_with -- --nocapture",
    "mix": '[ $# != 0 ] || scripts/test-mix.sh --short; scripts/test-mix.sh "$@"',
    "queries": '[ $# != 0 ] || scripts/test-queries.sh --short; scripts/test-queries.sh "$@"',
    "executors": 'scripts/test-queries.sh --executors --seed $RANDOM --cases 2000 "$@"; '
    f"for rows in 0 2000; do SLT_OPERATOR_ROWS=$rows {CARGO_TEST} --test meridian_it statements_answer_as_written_down; done",
    "work": 'scripts/test-work.sh "$@"',
    "backup": '[ $# != 0 ] || scripts/test-backup-repair.sh; scripts/test-backup.sh "$@"',
    "logical": 'scripts/test-replication.sh "$@"',
    "postgres18": "scripts/test-postgres18.sh",
    "reshard": 'scripts/test-reshard.sh "$@"',
    "super-regions": 'scripts/test-super-regions.sh "$@"',
    "purge": 'scripts/test-purge.sh "$@"',
    "copies": "scripts/test-copies.sh",
    "chaos": 'scripts/test-chaos.sh "$@"',
    "access": "POSTGRES_BIN=$(scripts/postgres-programs.sh 18) SEED=${SEED:-$RANDOM} ROUNDS=${ROUNDS:-200} "
    'scripts/test-access.sh "$@"',
    "expiry": 'scripts/test-expiry.sh "$@"',
    "healing": 'scripts/test-healing.sh "$@"',
    "leases": "scripts/test-leases.sh",
    "cuts": "scripts/test-cuts.sh",
    "wan": "scripts/test-wan.sh",
    "alerts": "scripts/test-alerts.sh",
    "chrony": "scripts/test-chrony.sh",
    "coming-from": f"{PAGE_TEST} docs/start/coming-from.md",
    "upgrade": 'scripts/test-upgrade.sh "${1:-a340015b}"',
    "backlog": 'scripts/test-backlog.sh "$@"',
    "isolation": 'scripts/test-isolation.sh "$@"',
    "clearing": "scripts/test-clearing.sh",
    "large-rows": 'scripts/test-large-rows.sh "$@"',
    "cold-reads": 'scripts/test-cold-reads.sh "$@"',
    "root": "scripts/test-root.sh",
    "starvation": 'scripts/test-starvation.sh "$@"',
    "soak": 'scripts/test-soak.sh "$@"',
    "kubernetes": "env -u KUBECONFIG E2E_NODES=3 E2E_SMALL=1 E2E_PREBUILT=1 e2e-kind/run ${*:-1 6 7}",
}

# These take hours or download gigabytes, so they run only when ONLY names them.
ON_REQUEST = {
    "accept": "scripts/accept.sh",
    "apps": 'scripts/test-apps.sh "$@"',
    "drivers": 'scripts/test-drivers.sh "$@"',
    "regress": 'scripts/test-regress.sh "$@"',
    "e2e": 'e2e-kind/run "$@"',
    "e2e-clusters": "e2e-kind/run ${*:-20 21 22 23 31 24 25 26}",
    "release": 'scripts/release.sh; MERIDIAN="${CARGO_TARGET_DIR:-target}/release/meridian" scripts/test.sh',
}

# These parts do not start the development binary.
WITHOUT_BINARY = {"tools", "alerts", "simulations", "planted-faults", "search", "sim", "sim-schema", "placement", "release"}

# These test binaries run in virtual time or have no clock at all, so they may be kept waiting for the processor.
BACKGROUND = {"sim_it", "streams_it", "schema_it", "planner_it", "datum_it", "text_search_it", "routines_it", "tidy_it"}
