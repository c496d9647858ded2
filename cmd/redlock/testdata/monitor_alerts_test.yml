# Tests of docs/alerts.yml for the metrics of the monitor, for `promtool test rules`.
rule_files:
  - ../../../docs/alerts.yml

tests:
  - name: all is well, but for a restart
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a"}
        values: 1x9 0 0 1x69
      - series: redlock_store_node_up{instance="a", server="n1"}
        values: 1x9 0 0 0 1x68
    promql_expr_test:
      - expr: count_over_time(ALERTS{alertstate="firing"}[80m])
        eval_time: 80m
        exp_samples: []

  - name: an outage is one alert
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a", node="w1"}
        values: 1 0x10
      - series: redlock_store_node_up{instance="a", node="w1", server="n1"}
        values: 1 0x10
    alert_rule_test:
      - alertname: RedlockUnavailable
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a, node: w1}
            exp_annotations:
              summary: No lock can be acquired.
              description: Open the monitor at a to see the cause and a suggested fix.
    promql_expr_test:
      - expr: count by (alertname) (ALERTS)
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RedlockUnavailable"}', value: 1}

  - name: short outages take 60% of the time
    interval: 15s
    input_series:
      - series: redlock_store_available{instance="a"}
        values: 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1
    alert_rule_test:
      - alertname: RedlockOftenUnavailable
        eval_time: 9m
        exp_alerts:
          - exp_labels: {severity: critical, instance: a}
            exp_annotations:
              summary: Locks were unavailable for 62.16% of the last 15 minutes.
              description: Look for repeated restarts, failovers or evictions. The monitor at a shows the cause during a pause.

  - name: one server is down
    interval: 1m
    input_series:
      - series: redlock_store_available{instance="a", node="w1"}
        values: 1x10
      - series: redlock_store_node_up{instance="a", node="w1", server="n1"}
        values: 1x10
      - series: redlock_store_node_up{instance="a", node="w1", server="n2"}
        values: 1 0x9
    alert_rule_test:
      - alertname: RedlockNodeDown
        eval_time: 6m
        exp_alerts:
          - exp_labels: {severity: warning, instance: a, node: w1, server: n2}
            exp_annotations:
              summary: The server n2 is not granting locks.
              description: Locks still work, but can survive fewer server failures. Open the monitor at a for a suggested fix.

  - name: a monitor with a read-only user sees a server go down
    interval: 1m
    input_series:
      - series: redlock_store_node_up{instance="a", server="n2"}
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

  - name: monitors go silent
    interval: 1m
    input_series:
      - series: redlock_store_available{job="works", instance="a"}
        values: 1x70
      - series: redlock_store_available{job="exits", instance="a"}
        values: 1 stale
      - series: redlock_store_available{job="pods", namespace="works", instance="a"}
        values: 1x70
      - series: redlock_store_available{job="pods", namespace="exits", instance="b"}
        values: 1 stale
      - series: redlock_store_poll_age_seconds{job="read-only", instance="a", poll="nodes"}
        values: 1x70
    promql_expr_test:
      - expr: count by (alertname, job, namespace) (ALERTS{alertstate="firing"})
        eval_time: 70m
        exp_samples:
          - {labels: '{alertname="RedlockMonitorSilent", job="exits"}', value: 1}
          - {labels: '{alertname="RedlockMonitorSilent", job="pods", namespace="exits"}', value: 1}
          - {labels: '{alertname="RedlockMonitorSilent", job="read-only"}', value: 1}

  - name: a monitor is configured, but has never answered
    interval: 1m
    input_series:
      - series: up{job="redlock-monitor", instance="a"}
        values: 0x5
      - series: up{job="shop", instance="b"}
        values: 0x5
    alert_rule_test:
      - alertname: RedlockMonitorSilent
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: warning, job: redlock-monitor}
            exp_annotations:
              summary: It is not known whether locks can be acquired.
              description: The monitor of the job redlock-monitor has exited, is stuck, is not being scraped, or has a read-only user. An outage may go unnoticed.
