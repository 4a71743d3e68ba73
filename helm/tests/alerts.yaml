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
