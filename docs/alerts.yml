# Alert rules for the metrics of `redlock monitor` and of contrib/prometheus. monitor.md beside this file says how to use them.
groups:
  - name: redlock
    rules:
      - alert: RedlockUnavailable
        expr: redlock_store_available == 0
        # Longer than the 45 s quarantine of a single Redis server after a restart, with the default max-ttl.
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No lock can be acquired.
          description: Open the monitor at {{ $labels.instance }} to see the cause and a suggested fix.

      - alert: RedlockNodeDown
        # While no lock can be acquired, RedlockUnavailable says so.
        expr: redlock_store_node_up == 0 unless ignoring (node) redlock_store_available == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The node {{ $labels.node }} is not granting locks.
          description: Locks still work, but can survive fewer node failures. Open the monitor at {{ $labels.instance }} for a suggested fix.

      - alert: RedlockHeldTooLong
        # Set the limit above your longest job. Exempt leaders with `redlock monitor --long-lived NAME`.
        # last_over_time bridges the gap that a failed list leaves in the metric.
        expr: last_over_time(redlock_store_oldest_lock_age_seconds[5m]) > 6 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A lock has been held for {{ $value | humanizeDuration }}.
          description: The holder may be stuck. Open the monitor at {{ $labels.instance }} to find the lock. If it belongs to a leader, exempt it with --long-lived.

      - alert: RedlockMonitorSilent
        # The first half finds, for an hour, a job whose monitors have all gone. Give each store a job of its own.
        # It ignores the instance, because that changes with every new pod. The second half finds that there is no monitor.
        expr: >-
          (present_over_time(redlock_store_available[1h]) unless on (job) redlock_store_available)
          or absent_over_time(redlock_store_available[1h])
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: It is not known whether locks can be acquired.
          description: redlock monitor has exited, is stuck, is not being scraped, or has a read-only user. An outage may go unnoticed.

      - alert: RedlockOverloaded
        # This metric comes from your Go services, not from the monitor.
        # The average also finds an overload that keeps coming back, or moves between replicas.
        expr: avg_over_time(max without (instance, pod) (redlock_locks_overloaded > bool 0)[5m:15s]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Callers in {{ $labels.job }} keep running out of time on a busy lock.
          description: The service's log names the lock. Look for a stuck holder, or shorten the work under the lock.
