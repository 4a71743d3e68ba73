# Cases for `promtool test rules`. scripts/test-alerts.sh extracts rules.yaml from the chart.
rule_files: [rules.yaml]
tests:
  - name: the driver runs in another Kubernetes cluster
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="a"}', values: 2x15 }
      - { series: 'meridian_placement_age_seconds{job="shop", pod="a"}', values: 1x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []

  - name: one cell is cut off
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="a"}', values: 2x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="b"}', values: 0+60x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []

  - name: the first range has lost its majority
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="a"}', values: 0+60x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="b"}', values: 0+60x15 }
      - { series: 'meridian_placement_age_seconds{job="shop", pod="a"}', values: 1x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="MeridianRangesUnwatched"}', value: 1 }]

  - name: the driver is stuck
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
      - { series: 'meridian_heartbeat_age_seconds{job="shop", pod="a"}', values: 2x15 }
      - { series: 'meridian_placement_age_seconds{job="shop", pod="a"}', values: 0+60x15 }
      - { series: 'meridian_placement_age_seconds{job="shop", pod="b"}', values: 1x15 }
      - { series: 'meridian_ranges{job="shop", pod="a"}', values: 9x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="MeridianRangesUnwatched"}', value: 1 }]

  - name: cells of 0.9 have a driver
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
      - { series: 'meridian_ranges{job="shop", pod="a"}', values: 9x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: []

  - name: cells of 0.9 have no driver
    interval: 1m
    input_series:
      - { series: 'meridian_cell_replicas{job="shop", pod="a"}', values: 9x15 }
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="MeridianRangesUnwatched"}', value: 1 }]

  - name: one consumer of changes stalls until its slot is lost
    interval: 1m
    input_series:
      - { series: 'meridian_replication_slot_lag_seconds{job="shop", slot="live"}', values: 3x70 }
      - { series: 'meridian_replication_slot_retention_seconds{job="shop", slot="live"}', values: 3600x70 }
      - { series: 'meridian_replication_slot_lag_seconds{job="shop", slot="stalled"}', values: 0+60x70 }
      - { series: 'meridian_replication_slot_retention_seconds{job="shop", slot="stalled"}', values: 3600x70 }
      - { series: 'meridian_replication_slot_lost{job="shop", slot="stalled"}', values: 0x60 1x9 }
    promql_expr_test:
      - expr: count by (alertname, slot) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples: [{ labels: '{alertname="MeridianSlotStalled", slot="stalled"}', value: 1 }]
      - expr: count by (slot) (ALERTS{alertstate="firing", alertname="MeridianSlotLost"})
        eval_time: 65m
        exp_samples: [{ labels: '{slot="stalled"}', value: 1 }]

  - name: a purge is held back, another is incomplete, and expired rows stay
    interval: 1m
    input_series:
      - { series: 'meridian_purge_running_seconds{job="shop", database="held"}', values: 0+60x30 }
      - { series: 'meridian_purge_running_seconds{job="shop", database="well"}', values: 0x30 }
      - { series: 'meridian_purge_incomplete{job="shop", database="split"}', values: 1x30 }
      - { series: 'meridian_purge_incomplete{job="shop", database="well"}', values: 0 1x5 0x24 }
      - { series: 'meridian_expiry_oldest_row_seconds{job="shop", database="blocked", table="t"}', values: 90000x30 }
      - { series: 'meridian_expiry_oldest_row_seconds{job="shop", database="well", table="t"}', values: 3600x30 }
      - { series: 'meridian_expiry_overdue_seconds{job="shop", database="stuck", table="t"}', values: 21000+60x30 }
      - { series: 'meridian_expiry_overdue_seconds{job="shop", database="well", table="t"}', values: 60x30 }
    promql_expr_test:
      - expr: count by (alertname, database) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - { labels: '{alertname="MeridianPurgeHeldBack", database="held"}', value: 1 }
          - { labels: '{alertname="MeridianPurgeIncomplete", database="split"}', value: 1 }
          - { labels: '{alertname="MeridianExpiredRowsStay", database="blocked"}', value: 1 }
          - { labels: '{alertname="MeridianExpiryOverdue", database="stuck"}', value: 1 }
