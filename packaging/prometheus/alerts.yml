# Alert rules for Starling. They assume one Prometheus job per mesh, and StarlingNodeDown assumes
# that it is called starling.
groups:
  - name: starling-nodes
    rules:
      - alert: StarlingNodeDown
        expr: up{job="starling"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: Prometheus cannot scrape {{ $labels.instance }}.
          description: Start the node, or check the network and the scrape token.
      - alert: StarlingNotReady
        expr: starling_ready == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has not joined its mesh, or is still copying the state.
          description: Run starling doctor on that node.
      - alert: StarlingUnreached
        expr: starling_unreached == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No other node can connect to {{ $labels.instance }}.
          description: Open the firewall, or correct its --advertise.
      - alert: StarlingMemberDead
        expr: starling_members_dead > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} considers {{ $value }} members dead.
          description: Start them. If one will not return, run starling member remove.
      - alert: StarlingDiskLow
        expr: starling_disk_free_bytes < 2^30
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has less than 1 GiB of free disk space.
          description: Free some space. Below 64 MiB the node refuses writes.
      - alert: StarlingDiskFull
        expr: starling_disk_free_bytes < 64 * 2^20
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses writes, because its disk is full.
          description: Free some space. The node then resumes by itself.
      - alert: StarlingDiskSlow
        expr: starling_journal_oldest_batch_seconds > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: >-
            The disk of {{ $labels.instance }} lags by more than 1 s, so the node accepts no tasks.
          description: Reduce the load, or move the data directory to a faster disk.
      - alert: StarlingDiskRolledBack
        expr: >-
          starling_events_total{event="node.disk_put_back"} > 0
          unless starling_events_total{event="node.disk_put_back"} offset 1h > 0
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} started on an older copy of its journal.
          description: Run starling doctor, and find out what restored the disk.
      - alert: StarlingDescriptorsExhausted
        expr: increase(starling_events_total{event="node.descriptors_out"}[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} has run out of file descriptors.
          description: Raise its limit, or find the client that leaks connections.
      - alert: StarlingClockSkew
        expr: abs(starling_clock_seconds - timestamp(starling_clock_seconds)) > 10
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            The clock of {{ $labels.instance }} differs from that of Prometheus by more than 10 s.
          description: Synchronize the clocks with NTP.
      - alert: StarlingProtocolMismatch
        expr: increase(starling_events_total{event="node.protocol_differs"}[5m]) > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} refuses a member that uses another protocol version.
          description: Install the same release on every machine. starling doctor names the member.
      - alert: StarlingVersionsDiffer
        expr: count by (job) (count by (job, version, protocol) (starling_build_info)) > 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: The nodes of {{ $labels.job }} run different versions.
          description: Finish the upgrade.

  - name: starling-quorum
    rules:
      - alert: StarlingNoQuorum
        expr: starling_voters_reachable < starling_voters_needed
        for: 15s
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} cannot reach a quorum of the voters.
          description: Start the missing voters, or repair the network. Run starling doctor.
      - alert: StarlingVoterMissing
        expr: >-
          starling_voters_needed <= starling_voters_reachable
          and starling_voters_reachable < starling_voters
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} is missing a voter, and no spare has replaced it.
          description: Start the voter, or add a node that can replace it.
      - alert: StarlingNeedsRecovery
        expr: starling_needs_recovery == 1
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} reports that too many voters have lost their data for a quorum to
            return.
          description: Run starling mesh recover on one node. It says what may be lost.
      - alert: StarlingRemovedVoter
        expr: starling_voters_removed > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} reports a removed node that still has a voter's seat.
          description: Restore the quorum, or add a node that can take the seat.
      - alert: StarlingRegistersLarge
        expr: starling_pool_used{pool=~"registers|coordination"} > 0.8 * starling_pool_size
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: >-
            Strict keys, registers and leases take over 80% of their space on {{ $labels.instance
            }}.
          description: Delete those that you do not need, or raise storage.registers in the policy.
      - alert: StarlingDeadLettersLarge
        expr: starling_pool_used{pool="dead_letters"} > 0.8 * starling_pool_size
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Dead letters take over 80% of their pool on {{ $labels.instance }}."
          description: Requeue or drop them, or their skills will soon refuse offers.
      - alert: StarlingPoolFull
        expr: starling_pool_refusing == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The pool {{ $labels.pool }} of {{ $labels.instance }} refuses new data."
          description: starling doctor shows what fills it.
      - alert: StarlingPoolEvicting
        expr: increase(starling_pool_evicted_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "The pool {{ $labels.pool }} of {{ $labels.instance }} deletes records early."
          description: starling doctor names the setting that gives it more room.
      - alert: StarlingEventsLost
        expr: increase(starling_events_lost_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has deleted events before their group handled them."
          description: Add consumers, or raise storage.events in the policy.

  - name: starling-access
    rules:
      - alert: StarlingTokensExpiring
        expr: max by (job) (starling_tokens_expiring) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $value }} tokens of {{ $labels.job }} expire within 7 days.
          description: Find them with starling token ls, and create new ones.
      - alert: StarlingTokensRefused
        expr: rate(starling_token_refusals_total[5m]) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} keeps refusing tokens.
          description: Find the client whose token is wrong, expired, revoked or too narrow.
      - alert: StarlingCertificateExpiring
        expr: starling_api_certificate_expiry_seconds - time() < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: The TLS certificate of {{ $labels.instance }} expires within 14 days.
          description: Renew the certificate, and restart the node.

  - name: starling-work
    rules:
      - alert: StarlingTasksWaiting
        expr: starling_tasks_waiting > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.instance }} has tasks that no worker can accept.
          description: starling task show says why a task waits. Start a worker with its skill.
      - alert: StarlingTasksDiverged
        expr: sum by (job) (starling_tasks_diverged) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} tasks of {{ $labels.job }} wait for an acceptance."
          description: >-
            Roll back, or run starling task accept. starling doctor and starling task show print
            the whole command.
      - alert: StarlingTasksDeadLettered
        expr: increase(starling_tasks_dead_lettered_total[15m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Tasks have failed permanently on {{ $labels.instance }}.
          description: Inspect them with starling dead ls.
      - alert: StarlingTaskCompletedTwice
        expr: starling_tasks_completed_twice_total > 0
        labels: {severity: critical}
        annotations:
          summary: >-
            {{ $labels.instance }} has seen a task with two accepted results.
          description: >-
            Check the effects of the task that the log event auction.task_completed_twice names.
      - alert: StarlingGroupLagging
        expr: max by (job, group) (starling_group_alarm) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: An event has waited for the group {{ $labels.group }} for longer than max_lag.
          description: Start more consumers, or find the one that is stuck with starling group ls.
      - alert: StarlingEventsDeadLettered
        expr: max by (job, group) (delta(starling_group_dead[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: The group {{ $labels.group }} has dead-lettered events.
          description: Inspect them with starling dead ls.
      - alert: StarlingConflictsEscalated
        expr: max by (job) (starling_conflicts_escalated) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: >-
            {{ $labels.job }} has had escalated conflicts for an hour.
          description: See starling conflict ls and starling inbox.
