# Prometheus alert rules for Redlock. monitor.md beside this file says how to install them.
#
# The first group uses the metrics of your Go services (contrib/prometheus), and the second those of `redlock monitor`.
# A group stays quiet if you have never had its metrics. The rules expect a scrape and an evaluation every 15 s.
#
# "without (instance, pod, node)" combines the replicas of a service. If your replicas differ in further labels, add those.
groups:
  - name: redlock-services
    rules:
      # The next four rules count the calls and the lost leases of the last five minutes. increase() alone would miss
      # what a process has counted before its first scrape, and the first event in a new group of locks. A new series
      # therefore counts in full, unless its process is old and Prometheus has only just begun to scrape it.
      # That takes process_start_time_seconds, so add collectors.NewProcessCollector to a registry of your own.
      - record: redlock:old_process_newly_scraped
        expr: process_start_time_seconds < time() - 600 unless process_start_time_seconds offset 5m

      # If such a process goes away, its counts stay in the window.
      - record: redlock:old_counts
        expr: >-
          redlock:old_process_newly_scraped
          or (max_over_time(redlock:old_process_newly_scraped[5m]) unless process_start_time_seconds)

      - record: redlock:acquires:increase5m
        expr: >-
          (
            max_over_time(redlock_acquires_total[5m])
            unless present_over_time(redlock_acquires_total[1h] offset 5m)
            unless on (job, instance) redlock:old_counts
          ) or increase(redlock_acquires_total[5m])

      - record: redlock:leases_lost:increase5m
        expr: >-
          (
            max_over_time(redlock_leases_lost_total[5m])
            unless present_over_time(redlock_leases_lost_total[1h] offset 5m)
            unless on (job, instance) redlock:old_counts
          ) or increase(redlock_leases_lost_total[5m])

      # An idle replica may keep an old value here, so no alert relies on this alone.
      - record: redlock:no_voting_majority
        expr: avg without (server) (redlock_node_voting) <= 0.5

      - alert: RedlockCallsFailing
        # In five minutes, an outage or a pause has failed more than 1% of a service's calls, and at least three. Calls that
        # find a lock held, or time out while they wait for its holder, have other outcomes. There is no "for", because
        # a pause is over after 45 s.
        #
        # The second half is for a service that locks rarely, such as a nightly job: one failure is enough if no call got
        # an answer. The first call to a server that hangs counts as a timeout, and a refused login as an error.
        expr: >-
          (
            sum without (instance, pod, node, group, outcome) (redlock:acquires:increase5m{outcome=~"no_quorum|quarantined"}) >= 3
            > 0.01 * sum without (instance, pod, node, group, outcome) (redlock:acquires:increase5m)
          ) or (
            sum without (instance, pod, node, group, outcome) (
              redlock:acquires:increase5m{outcome=~"no_quorum|quarantined"}
              or redlock:acquires:increase5m{outcome=~"timeout|error"} and ignoring (group, outcome) redlock:no_voting_majority
            ) > 0
            unless sum without (instance, pod, node, group, outcome) (redlock:acquires:increase5m{outcome=~"acquired|held"}) > 0
          )
        labels:
          severity: critical
        annotations:
          summary: An outage or a pause of the lock store has failed about {{ $value | printf "%.0f" }} of the calls of {{ $labels.job }} in five minutes.
          description: The service's log and `redlock doctor` show the cause. If the store works again, look for a restart, a failover or evictions.

      - alert: RedlockCallersWaiting
        # Callers without a deadline wait for a pause to end, so they never count as failed. This finds a replica that has
        # had ten more of them than before, for at least 15 s. A standby leader waits all the time, and so adds nothing.
        expr: >-
          count_over_time(
            count without (instance, pod, node) (
              redlock:no_voting_majority
              and sum without (group) (redlock_waiters - min_over_time(redlock_waiters[5m])) >= 10
            )[5m:15s]
          ) > 1
        labels:
          severity: warning
        annotations:
          summary: Callers in {{ $labels.job }} have had to wait for an outage or a pause of the lock store.
          description: The service's log and `redlock doctor` show the cause. If the store works again, look for a restart, a failover or evictions.

      - alert: RedlockServiceBlocked
        # For more than two of the last ten minutes, a replica needed locks while no majority of its servers granted any.
        # This finds a single waiting caller, and a replica that keeps failing while others work.
        # If you raise max-ttl, keep the 120 s above the length of a restart and its pause.
        expr: >-
          15 * count_over_time(
            count without (instance, pod, node) (
              redlock:no_voting_majority
              and sum without (group, outcome) (
                redlock_waiters
                or (redlock_acquires_total{outcome=~"no_quorum|quarantined|error"} - redlock_acquires_total offset 1m) > 0
              ) > 0
            )[10m:15s]
          ) > 120
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.job }} has been unable to acquire locks for {{ $value | humanizeDuration }} of the last ten minutes."
          description: At the last attempt, the store was unreachable, was paused or refused this service. The service's log and `redlock doctor` show the cause.

      - alert: RedlockLeasesLost
        # The other reasons follow from the service's own choices, such as MaxHold or a shutdown.
        expr: sum without (instance, pod, node) (redlock:leases_lost:increase5m{reason=~"expired|removed"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.job }} has lost a lock while it was working ({{ $labels.reason }})."
          description: The work may have stopped halfway, or overlapped with the next holder's. The service's log names the lock.

      - alert: RedlockOverloaded
        # Callers have kept running out of time on a busy lock for more than ten minutes: see promises.md#overloaded-locks.
        # The average also finds an overload that keeps coming back, or moves between replicas.
        expr: avg_over_time(max without (instance, pod, node) (redlock_locks_overloaded > bool 0)[5m:15s]) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Callers in {{ $labels.job }} keep running out of time on a busy lock.
          description: The service's log names the lock. Look for a stuck holder, or shorten the work under the lock.

  - name: redlock-monitor
    rules:
      - alert: RedlockUnavailable
        # Two minutes outlast a restart of Redis and the pause of 45 s that follows. If you raise max-ttl, raise "for"
        # here and in RedlockNodeDown, so that it still outlasts a pause.
        expr: redlock_store_available == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: No lock can be acquired.
          description: Open the monitor at {{ $labels.instance }} to see the cause and a suggested fix.

      - alert: RedlockOftenUnavailable
        # Three or more outages, each perhaps too short for RedlockUnavailable, have taken a fifth of 15 minutes.
        expr: 1 - avg_over_time(redlock_store_available[15m]) > 0.2 and changes(redlock_store_available[15m]) > 4
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: Locks were unavailable for {{ $value | humanizePercentage }} of the last 15 minutes.
          description: Look for repeated restarts, failovers or evictions. The monitor at {{ $labels.instance }} shows the cause during a pause.

      - alert: RedlockNodeDown
        # A minority of the servers is down. While no lock can be acquired, RedlockUnavailable says so instead.
        expr: redlock_store_node_up == 0 unless ignoring (server) redlock_store_available == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The server {{ $labels.server }} is not granting locks.
          description: Locks still work, but can survive fewer server failures. Open the monitor at {{ $labels.instance }} for a suggested fix.

      - alert: RedlockHeldTooLong
        # Set the limit above your longest job. Shared locks and minimum holds do not count. Leaders hold their locks
        # indefinitely on purpose, so exempt them with `redlock monitor --long-lived NAME`.
        # last_over_time bridges the gap that a failed list leaves in the metric.
        expr: last_over_time(redlock_store_oldest_lock_age_seconds[5m]) > 6 * 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A lock has been held for {{ $value | humanizeDuration }}.
          description: The holder may be stuck. Open the monitor at {{ $labels.instance }} to find the lock. If it belongs to a leader, exempt it with --long-lived.

      - alert: RedlockMonitorSilent
        # A job has or had a monitor, but none of its monitors says whether locks work. Give each store a job of its own.
        # The alert ends a day after the monitor's last metrics, unless the job's name begins with redlock-monitor and it
        # still has a target. If the monitor has a read-only user on purpose, replace the metric after "unless" with
        # redlock_store_poll_age_seconds.
        expr: >-
          group by (job, namespace) (
            up{job=~"redlock-monitor.*"}
            or present_over_time(redlock_store_available[1d])
            or present_over_time(redlock_store_poll_age_seconds{poll="nodes"}[1d])
          ) unless on (job, namespace) redlock_store_available
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: It is not known whether locks can be acquired.
          description: The monitor of the job {{ $labels.job }} has exited, is stuck, is not being scraped, or has a read-only user. An outage may go unnoticed.
