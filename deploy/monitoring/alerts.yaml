# Alert rules for Prometheus. Add this file to rule_files in prometheus.yml.
#
# All instances report the same numbers of a store's operations, so those rules use the greatest one.
groups:
  - name: pawl
    rules:
      - alert: PawlOperationWaitsForPerson
        expr: max by (realm) (pawl_operations_waiting) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Operations of the store {{ $labels.realm }} need a person ({{ $value }}): find out whether the action happened, and record it."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/resolve-operations.md

      - alert: PawlOperationWaitsTooLong
        expr: max by (realm) (pawl_operations_waiting_oldest_seconds) > 86400
        labels: {severity: critical}
        annotations:
          summary: "An operation of the store {{ $labels.realm }} still needs a person, {{ $value | humanizeDuration }} after it was started."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/resolve-operations.md

      - alert: PawlDuplicateSuspected
        expr: sum by (kind) (increase(pawl_suspected_duplicates_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "An action of the kind {{ $labels.kind }} may have happened twice: compare the provider's records with the operation's history."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#an-action-may-have-happened-twice

      - alert: PawlProviderRejectsCredentials
        expr: sum by (kind) (increase(pawl_provider_credentials_rejected_total[10m])) > 0
        labels: {severity: critical}
        annotations:
          summary: "The provider of the kind {{ $labels.kind }} rejects its credentials, so no action runs: replace the secret of its provider file."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlOperationStalled
        expr: max by (realm) (pawl_operations_stalled) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No program takes over operations of the store {{ $labels.realm }} ({{ $value }}): start one that performs their kind."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlOperationOpenTooLong
        # Versions before 0.4 export only the second metric, which includes pending operations.
        expr: (max by (realm) (pawl_operations_not_pending_oldest_seconds) or max by (realm) (pawl_operations_open_oldest_seconds)) > 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An operation of the store {{ $labels.realm }} has no outcome, {{ $value | humanizeDuration }} after it was started: check its provider."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlOperationPendingTooLong
        expr: max by (realm) (pawl_operations_pending_oldest_seconds) > 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An operation of the store {{ $labels.realm }} is still pending at its provider after {{ $value | humanizeDuration }}."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlRequestsWait
        expr: max by (realm) (pawl_approvals_waiting_oldest_seconds) > 4 * 3600
        labels: {severity: info}
        annotations:
          summary: "A request of the store {{ $labels.realm }} has waited for an answer for {{ $value | humanizeDuration }}: remind its approvers."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlRequestsExpireSoon
        expr: max by (realm) (pawl_approvals_expiring) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Requests of the store {{ $labels.realm }} expire within an hour ({{ $value }}): have them answered."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlRequestsExpired
        expr: max by (realm) (pawl_approvals_expired_last_hour) > 0
        labels: {severity: warning}
        annotations:
          summary: "Requests of the store {{ $labels.realm }} expired in the last hour ({{ $value }}), and their actions didn't run: find out why."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlNoticesUndelivered
        expr: max by (realm) (pawl_notices_undelivered) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The receiver doesn't accept notices of the store {{ $labels.realm }} ({{ $value }}): run pawl notices, which says why."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/notices.md#if-no-notice-arrives

      - alert: PawlStoreUnreachable
        expr: pawl_store_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} can't use the store {{ $labels.realm }}, and starts no operations: its log says why."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlNoMetrics
        expr: absent(pawl_store_up)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "No instance of Pawl reports metrics: check that one is running, and that Prometheus reaches it."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlStoreUnsafe
        expr: max by (realm) (pawl_store_problems) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A setting of the store {{ $labels.realm }} breaks a guarantee: run pawl check, which says what to change."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlRequestsNotConfirmed
        expr: sum by (job) (rate(pawl_requests_total{result="unavailable"}[5m])) / sum by (job) (rate(pawl_requests_total[5m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The store doesn't confirm {{ $value | humanizePercentage }} of the requests to {{ $labels.job }}: check whether it is overloaded."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlCallsFail
        expr: >-
          sum by (kind) (rate(pawl_step_duration_seconds_count{step="call", result="error"}[10m]))
          / sum by (kind) (rate(pawl_step_duration_seconds_count{step="call"}[10m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the provider calls of the kind {{ $labels.kind }} fail: check the provider, and the log."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlConnectionsExhausted
        expr: rate(pawl_store_connection_wait_seconds_total[5m]) > 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Calls of {{ $labels.instance }} wait for a connection to the store: allow more with pool_max_conns."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlPurgeLags
        expr: max by (realm) (pawl_purge_lag_seconds) > 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Old operations of the store {{ $labels.realm }} aren't deleted: run pawl purge, which says why."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlReloadFailed
        expr: pawl_config_reload_failed == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} hasn't applied all of its configuration. Its log shows an error, or keys that need a restart."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert

      - alert: PawlRulesDiffer
        expr: count by (realm) (count by (realm, fingerprint) (pawl_rules_info)) > 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The servers of the store {{ $labels.realm }} have {{ $value }} different sets of rules or approvers: give all the same configuration."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#servers-have-different-rules

      - alert: PawlCertificateExpires
        expr: pawl_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires within a week, or has expired: renew it."
          runbook_url: https://github.com/pawl-go/pawl/blob/main/docs/guides/monitor.md#what-to-do-about-an-alert
