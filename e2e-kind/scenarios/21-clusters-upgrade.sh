# A new image in all clusters at once, under load: one cell of all restarts at a time. Evictions take turns too.
# shellcheck shell=bash source=e2e-kind/lib-clusters.sh
. "$(dirname "$0")/../lib-clusters.sh"

use_shared
on 2 start_ledger upgrade

# Each change of a cell's pod is a line of one file, in the order of time: its name, when it was deleted, and whether it is ready.
changes=$E2E_LOGS/changes
watch_cells() {
  kubectl get pods -l app.kubernetes.io/component=cell --watch --request-timeout=30m \
    -o jsonpath='{.metadata.name}|{.metadata.deletionTimestamp}|{.status.conditions[?(@.type=="Ready")].status}{"\n"}' |
    while IFS= read -r line; do echo "$line"; done
}
for index in "${all[@]}"; do on "$index" watch_cells >>"$changes" 2>/dev/null & done
watched() { cut -d'|' -f1 "$changes" | sort -u | wc -l; }
eventually "all cells are watched" 30 gives $((3 * count)) watched

at=$SECONDS
image=docker.io/local/meridian:2
everywhere revise $(($(revision) + 1)) "\"image\": \"$image\""
images() {
  kubectl get pods -l app.kubernetes.io/component=cell -o jsonpath='{range .items[*]}{.spec.containers[0].image}{"\n"}{end}' | sort -u
}
everywhere eventually "every cell has the new image" 900 gives $image images
everywhere eventually "and then the routers" 120 gives $image \
  kubectl get deployments -o jsonpath='{.items[0].spec.template.spec.containers[0].image}'
everywhere settles 180
ok "all clusters have the new image after $((SECONDS - at)) s"

is "each cell restarted once, and at most one was down" "$((3 * count)) 1" "$(awk -F'|' '
  $2 != "" && !($1 in down) { down[$1] = 1; now++; restarts++ }
  $2 == "" && $3 == "True" && ($1 in down) { delete down[$1]; now-- }
  now > most { most = now }
  END { print restarts + 0, most + 0 }' "$changes")"
on 2 stop_ledger upgrade

budget() { kubectl get pdb shop-cells -o jsonpath='{.spec.maxUnavailable}'; }
is "no cell may be evicted as a rule" "0 0" "$(on 1 budget) $(on 2 budget)"
on 2 kubectl cordon node1 >/dev/null
on 2 eventually "the budget opens for a cordoned node" 90 gives 1 budget
on 1 kubectl cordon node1 >/dev/null
on 1 eventually "the second cluster gets its turn" 120 gives 1 budget
is "the budget of the first has closed for it" 0 "$(on 2 budget)"
everywhere kubectl uncordon node1 >/dev/null
everywhere eventually "the budget closes" 60 gives 0 budget
ok "budgets open in one cluster at a time"
