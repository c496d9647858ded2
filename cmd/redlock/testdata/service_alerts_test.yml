# Tests of docs/alerts.yml for a team without a monitor, for `promtool test rules`. The series have one value every 15 s,
# and are shaped like those that contrib/prometheus exports on real servers in each situation.
rule_files:
  - ../../../docs/alerts.yml
evaluation_interval: 15s

tests:
  - name: a held lock, timeouts on a busy lock, and leases that the service lets expire
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="acquired"}', values: 1x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="held"}', values: 0+40x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="timeout"}', values: 0+110x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="canceled"}', values: 0+20x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x60}
      - {series: 'redlock_leases_lost_total{job="shop", instance="a", reason="not_renewed"}', values: 0+1x60}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 0+10x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1x60}
    promql_expr_test: &nothing_fires
      - expr: &fired group by (alertname) (present_over_time(ALERTS{alertstate="firing"}[1h]))
        eval_time: 15m
        exp_samples: []

  - name: an idle service last saw its server down
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="acquired"}', values: 1x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x60}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 0x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1x4 0x55}
    promql_expr_test: *nothing_fires

  - name: a rolling deploy closes a Locker
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", pod="a", outcome="acquired"}', values: 0+450x9 4050x2 stale}
      - {series: 'redlock_acquires_total{job="shop", instance="a", pod="a", outcome="closed"}', values: 0x9 200x2 stale}
      - {series: 'redlock_leases_lost_total{job="shop", instance="a", pod="a", reason="closed"}', values: 0x11 1 stale}
      - {series: 'redlock_waiters{job="shop", instance="a", pod="a"}', values: 1x9 0x2 stale}
      - {series: 'redlock_node_voting{job="shop", instance="a", pod="a", server="r1"}', values: 1x9 0x2 stale}
      - {series: 'redlock_acquires_total{job="shop", instance="b", pod="b", outcome="acquired"}', values: _x9 200+450x51}
      - {series: 'redlock_acquires_total{job="shop", instance="b", pod="b", outcome="no_quorum"}', values: _x9 0x51}
      - {series: 'redlock_leases_lost_total{job="shop", instance="b", pod="b", reason="expired"}', values: _x9 0x51}
    promql_expr_test: *nothing_fires

  - name: Prometheus begins to scrape an old process, misses some scrapes, and sees its counters reset
    interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="shop", instance="a"}', values: -9000x23 stale _x3 -9000x23 770x8}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="quarantined"}', values: 1360x23 stale _x3 1360x23 0x8}
      - {series: 'redlock_leases_lost_total{job="shop", instance="a", reason="expired"}', values: 2x23 stale _x3 2x23 0x8}
    promql_expr_test: *nothing_fires

  - name: an old process goes away just after Prometheus has begun to scrape it
    interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="shop", instance="a"}', values: -9000x4 stale}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="quarantined"}', values: 1360x4 stale}
      - {series: 'redlock_leases_lost_total{job="shop", instance="a", reason="expired"}', values: 2x4 stale}
    promql_expr_test: *nothing_fires

  - name: one call fails in a brief outage, and its replica then stays idle beside a busy one
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x4 1x55}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 0x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1x4 0x55}
      - {series: 'redlock_acquires_total{job="shop", instance="b", outcome="acquired"}', values: 0+1000x60}
      - {series: 'redlock_node_voting{job="shop", instance="b", server="r1"}', values: 1x60}
    promql_expr_test: *nothing_fires

  - name: two of five servers are down
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="acquired"}', values: 0+450x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x60}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 0+1x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1 0x59}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r2"}', values: 1 0x59}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r3"}', values: 1x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r4"}', values: 1x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r5"}', values: 1x60}
    promql_expr_test: *nothing_fires

  - name: a restart that only standby leaders wait for
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x60}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 12x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1x4 0x3 1x51}
    promql_expr_test: *nothing_fires

  - name: a restart of a second, with best effort or on PostgreSQL
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="acquired"}', values: 0+450x60}
      - {series: 'redlock_acquires_total{job="shop", instance="a", outcome="no_quorum"}', values: 0x20 36x39}
      - {series: 'redlock_waiters{job="shop", instance="a"}', values: 0x19 30 0x39}
      - {series: 'redlock_node_voting{job="shop", instance="a", server="r1"}', values: 1x19 0 1x39}
    promql_expr_test: *nothing_fires

  - name: a restart fails the calls of two replicas for 45 s, and is one alert
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", namespace="prod", instance="a", pod="a", node="w1", outcome="acquired"}', values: 0+225x20 4500 4500 4500+225x37}
      - {series: 'redlock_acquires_total{job="shop", namespace="prod", instance="b", pod="b", node="w2", outcome="acquired"}', values: 0+225x20 4500 4500 4500+225x37}
      - {series: 'redlock_acquires_total{job="shop", namespace="prod", instance="a", pod="a", node="w1", outcome="quarantined"}', values: 0x20 104 331 558 680x36}
      - {series: 'redlock_acquires_total{job="shop", namespace="prod", instance="b", pod="b", node="w2", outcome="quarantined"}', values: 0x20 104 331 558 680x36}
    alert_rule_test:
      - alertname: RedlockCallsFailing
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop, namespace: prod}
            exp_annotations:
              summary: An outage or a pause of the lock store has failed about 1360 of the calls of shop in five minutes.
              description: &look_for_cause The service's log and `redlock doctor` show the cause. If the store works again, look for a restart, a failover or evictions.
      - {alertname: RedlockCallsFailing, eval_time: 12m}

  - name: a restart makes callers without a deadline wait for 45 s
    interval: 15s
    input_series:
      - {series: 'redlock_waiters{job="shop", instance="a", node="w1"}', values: 0x4 9 24 39 0x52}
      - {series: 'redlock_node_voting{job="shop", instance="a", node="w1", server="r1"}', values: 1x4 0 0 0 1x52}
    alert_rule_test:
      - alertname: RedlockCallersWaiting
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop}
            exp_annotations:
              summary: Callers in shop have had to wait for an outage or a pause of the lock store.
              description: *look_for_cause
      - {alertname: RedlockCallersWaiting, eval_time: 8m}
    promql_expr_test:
      - {expr: *fired, eval_time: 15m, exp_samples: [{labels: '{alertname="RedlockCallersWaiting"}', value: 1}]}

  - name: a nightly job fails in an outage
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", node="w1", outcome="no_quorum"}', values: 0x4 1x55}
      - {series: 'redlock_waiters{job="shop", instance="a", node="w1"}', values: 0x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", node="w1", server="r1"}', values: _x5 0x55}
    alert_rule_test:
      - {alertname: RedlockServiceBlocked, eval_time: 4m}
      - alertname: RedlockCallsFailing
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: An outage or a pause of the lock store has failed about 1 of the calls of shop in five minutes.
              description: *look_for_cause

  - name: one replica is cut off, and fails too few of the service's calls to matter
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="shop", instance="a", node="w1", outcome="no_quorum"}', values: 0x4 1+1x55}
      - {series: 'redlock_waiters{job="shop", instance="a", node="w1"}', values: 0x60}
      - {series: 'redlock_node_voting{job="shop", instance="a", node="w1", server="r1"}', values: 1x4 0x55}
      - {series: 'redlock_acquires_total{job="shop", instance="b", node="w2", outcome="acquired"}', values: 0+1000x60}
    alert_rule_test:
      - {alertname: RedlockCallsFailing, eval_time: 4m}
      - alertname: RedlockServiceBlocked
        eval_time: 4m
        exp_alerts:
          - exp_labels: {severity: critical, job: shop}
            exp_annotations:
              summary: shop has been unable to acquire locks for 3m 0s of the last ten minutes.
              description: At the last attempt, the store was unreachable, was paused or refused this service. The service's log and `redlock doctor` show the cause.

  - name: lasting trouble that fails few calls, or counts as another error
    interval: 15s
    input_series:
      - {series: 'redlock_acquires_total{job="refused login", outcome="error"}', values: 0+75x20}
      - {series: 'redlock_waiters{job="refused login"}', values: 0x20}
      - {series: 'redlock_node_voting{job="refused login", server="r1"}', values: 0x20}
      - {series: 'redlock_waiters{job="repeated pauses"}', values: 1x20}
      - {series: 'redlock_node_voting{job="repeated pauses", server="r1"}', values: 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0 0 0 1 1 0}
      - {series: 'redlock_acquires_total{job="full server", outcome="no_quorum"}', values: 0x3 1x3 2x3 3x3 4x4}
      - {series: 'redlock_node_voting{job="full server", server="r1"}', values: 1x20}
      - {series: 'redlock_acquires_total{job="hourly, full server", outcome="no_quorum"}', values: 0x9 1x10}
      - {series: 'redlock_node_voting{job="hourly, full server", server="r1"}', values: 1x20}
      - {series: 'redlock_acquires_total{job="nightly, hung server", outcome="timeout"}', values: 0x9 1x10}
      - {series: 'redlock_node_voting{job="nightly, hung server", server="r1"}', values: 1x9 0x10}
    promql_expr_test:
      - expr: &firing_by_job group by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - {labels: '{alertname="RedlockServiceBlocked", job="refused login"}', value: 1}
          - {labels: '{alertname="RedlockCallsFailing", job="refused login"}', value: 1}
          - {labels: '{alertname="RedlockCallsFailing", job="hourly, full server"}', value: 1}
          - {labels: '{alertname="RedlockCallsFailing", job="nightly, hung server"}', value: 1}
          - {labels: '{alertname="RedlockServiceBlocked", job="repeated pauses"}', value: 1}
          - {labels: '{alertname="RedlockCallsFailing", job="full server"}', value: 1}

  - name: a lease is lost
    interval: 15s
    input_series:
      - {series: 'redlock_leases_lost_total{job="shop", instance="a", pod="a", node="w1", reason="expired"}', values: 0x24 1x35}
    alert_rule_test:
      - alertname: RedlockLeasesLost
        eval_time: 7m
        exp_alerts:
          - exp_labels: {severity: warning, job: shop, reason: expired}
            exp_annotations:
              summary: shop has lost a lock while it was working (expired).
              description: The work may have stopped halfway, or overlapped with the next holder's. The service's log names the lock.
      - {alertname: RedlockLeasesLost, eval_time: 12m}

  - name: the first value of a counter is not zero
    interval: 15s
    input_series:
      - {series: 'process_start_time_seconds{job="new group", instance="a"}', values: -9000x40}
      - {series: 'redlock_leases_lost_total{job="new group", instance="a", group="cart", reason="removed"}', values: _x30 1x10}
      - {series: 'process_start_time_seconds{job="new process", instance="a"}', values: _x30 440x10}
      - {series: 'redlock_acquires_total{job="new process", instance="a", outcome="acquired"}', values: _x30 0+450x10}
      - {series: 'redlock_acquires_total{job="new process", instance="a", outcome="no_quorum"}', values: _x30 300x10}
      - {series: 'redlock_leases_lost_total{job="exits at once", instance="a", reason="expired"}', values: _x30 1 stale}
      - {series: 'redlock_leases_lost_total{job="after a reset", instance="a", reason="expired"}', values: 2x29 1x10}
    promql_expr_test:
      - expr: *firing_by_job
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="RedlockLeasesLost", job="new group"}', value: 1}
          - {labels: '{alertname="RedlockCallsFailing", job="new process"}', value: 1}
          - {labels: '{alertname="RedlockLeasesLost", job="exits at once"}', value: 1}
          - {labels: '{alertname="RedlockLeasesLost", job="after a reset"}', value: 1}

  - name: one overload lasts, one moves between replicas, and one ends
    interval: 1m
    input_series:
      - {series: 'redlock_locks_overloaded{job="lasts", instance="a"}', values: 1x15}
      - {series: 'redlock_locks_overloaded{job="moves", instance="a", pod="a", node="w1"}', values: 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1}
      - {series: 'redlock_locks_overloaded{job="moves", instance="b", pod="b", node="w2"}', values: 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0}
      - {series: 'redlock_locks_overloaded{job="ends", instance="a"}', values: 50x5 0x10}
    alert_rule_test:
      - {alertname: RedlockOverloaded, eval_time: 9m}
      - alertname: RedlockOverloaded
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: warning, job: lasts}
            exp_annotations:
              summary: Callers in lasts keep running out of time on a busy lock.
              description: &look_for_holder The service's log names the lock. Look for a stuck holder, or shorten the work under the lock.
          - exp_labels: {severity: warning, job: moves}
            exp_annotations:
              summary: Callers in moves keep running out of time on a busy lock.
              description: *look_for_holder
