# Tests of docs/alerts.yml, for `promtool test rules`. A series has one value a minute.
rule_files:
  - ../../../docs/alerts.yml

tests:
  - name: all is well, but for a restart
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a"}
        values: 1x9 0 1x70
      - series: redlock_store_node_up{instance="a", node="n1"}
        values: 1x9 0 0 0 1x68
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[80m])
        eval_time: 80m
        exp_samples: []

  - name: an outage is one alert
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a"}
        values: 1 0x10
      - series: redlock_store_node_up{instance="a", node="n1"}
        values: 1 0x10
    alert_rule_test:
      - alertname: RedlockUnavailable
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: No lock can be acquired.
              description: Open the monitor at a to see the cause and a suggested fix.
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RedlockUnavailable"}', value: 1}

  - name: one node is down
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a"}
        values: 1x10
      - series: redlock_store_node_up{instance="a", node="n1"}
        values: 1x10
      - series: redlock_store_node_up{instance="a", node="n2"}
        values: 1 0x9
    alert_rule_test:
      - alertname: RedlockNodeDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, node: n2}
            exp_annotations:
              summary: The node n2 is not granting locks.
              description: Locks still work, but can survive fewer node failures. Open the monitor at a for a suggested fix.

  - name: a monitor with a read-only user sees a node go down
    interval: 1m
    input_series:
      - series: redlock_store_node_up{instance="a", node="n2"}
        values: 0x10
    promql_expr_test:
      - expr: count(ALERTS{alertname="RedlockNodeDown", alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{}', value: 1}

  - name: a lock is held for over six hours, while one list fails, and is then released
    interval: 1m
    input_series:
      - series: redlock_store_oldest_lock_age_seconds{instance="a"}
        values: 21000+60x17 stale 22140 22200 0
    alert_rule_test:
      - alertname: RedlockHeldTooLong
        eval_time: 15m
      - alertname: RedlockHeldTooLong
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a}
            exp_annotations:
              summary: A lock has been held for 6h 10m 0s.
              description: The holder may be stuck. Open the monitor at a to find the lock. If it belongs to a leader, exempt it with --long-lived.
      - alertname: RedlockHeldTooLong
        eval_time: 21m

  - name: a new pod replaces the monitor
    interval: 1m
    input_series:
      - series: redlock_store_available{job="redlock", instance="a", pod="monitor-a"}
        values: 1x10 stale
      - series: redlock_store_available{job="redlock", instance="b", pod="monitor-b"}
        values: _x11 1x70
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[80m])
        eval_time: 80m
        exp_samples: []

  - name: the monitor of one store of two ends
    interval: 1m
    input_series:
      - series: redlock_store_available{job="shop", instance="a"}
        values: 1x10
      - series: redlock_store_available{job="billing", instance="b"}
        values: 1 stale
    promql_expr_test:
      - expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
        eval_time: 6m
        exp_samples:
          - {labels: '{alertname="RedlockMonitorSilent", instance="b"}', value: 1}

  - name: there is no monitor
    interval: 1m
    alert_rule_test:
      - alertname: RedlockMonitorSilent
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning}
            exp_annotations:
              summary: It is not known whether locks can be acquired.
              description: redlock monitor has exited, is stuck, is not being scraped, or has a read-only user. An outage may go unnoticed.

  - name: one overload lasts, one moves between replicas, and one ends
    interval: 1m
    input_series:
      - series: redlock_locks_overloaded{job="lasts", instance="a"}
        values: 1x15
      - series: redlock_locks_overloaded{job="moves", instance="a"}
        values: 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1
      - series: redlock_locks_overloaded{job="moves", instance="b"}
        values: 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0
      - series: redlock_locks_overloaded{job="ends", instance="a"}
        values: 50x5 0x10
    promql_expr_test:
      - expr: count by (job) (max_over_time(ALERTS{alertname="RedlockOverloaded", alertstate="firing"}[15m]))
        eval_time: 15m
        exp_samples:
          - {labels: '{job="lasts"}', value: 1}
          - {labels: '{job="moves"}', value: 1}
