# Recording and alerting rules for kuberelay; add this file to rule_files in
# prometheus.yml. A job may also scrape other programs: kuberelay_build_info tells which
# targets are kuberelay. Warnings keep all labels of the target.
#
# severity: critical means that users suffer now, or that records or protection are
# being lost. It fires once for all hosts of a job. Causes are warnings. The
# runbook_url leads to docs/runbooks.md: what the alert means and what to do.
# A failed scrape ends all series of its target until the next one, which resets
# pending alerts and resolves firing ones. So gauges are read with last_over_time, which
# bridges one failure at scrape intervals of up to a minute. It also prolongs a single bad
# sample, so a "for" is never shorter than its window.
#
# kuberelay.rules_test.yml shows for each when it fires and when it does not;
# make suite NAME=rules runs that, and NAME=prometheus all expressions against a real Prometheus.
groups:
- name: kuberelay.recordings
  rules:
  # All requests but those that were refused for their client's own fault.
  - record: cluster:kuberelay_requests:rate5m
    expr: sum without (outcome) (rate(kuberelay_request_outcomes_total{outcome!="refused"}[5m]))
  - record: client:kuberelay_requests:rate5m
    expr: sum without (listener, cluster, verb, group, resource, code) (rate(kuberelay_requests_total[5m]))
  - record: cluster:kuberelay_requests_failed:ratio_rate5m
    expr: |
      sum without (outcome) (rate(kuberelay_request_outcomes_total{outcome=~"failed.*"}[5m]))
      / (cluster:kuberelay_requests:rate5m > 0)
  - record: cluster_verb_quantile:kuberelay_request_duration_seconds:rate5m
    expr: histogram_quantile(0.5, sum without (listener) (rate(kuberelay_request_duration_seconds_bucket[5m])))
    labels: {quantile: "0.5"}
  - record: cluster_verb_quantile:kuberelay_request_duration_seconds:rate5m
    expr: histogram_quantile(0.9, sum without (listener) (rate(kuberelay_request_duration_seconds_bucket[5m])))
    labels: {quantile: "0.9"}
  - record: cluster_verb_quantile:kuberelay_request_duration_seconds:rate5m
    expr: histogram_quantile(0.99, sum without (listener) (rate(kuberelay_request_duration_seconds_bucket[5m])))
    labels: {quantile: "0.99"}
  - record: upstream_quantile:kuberelay_upstream_duration_seconds:rate5m
    expr: histogram_quantile(0.5, rate(kuberelay_upstream_duration_seconds_bucket[5m]))
    labels: {quantile: "0.5"}
  - record: upstream_quantile:kuberelay_upstream_duration_seconds:rate5m
    expr: histogram_quantile(0.9, rate(kuberelay_upstream_duration_seconds_bucket[5m]))
    labels: {quantile: "0.9"}
  - record: upstream_quantile:kuberelay_upstream_duration_seconds:rate5m
    expr: histogram_quantile(0.99, rate(kuberelay_upstream_duration_seconds_bucket[5m]))
    labels: {quantile: "0.99"}
  # All API servers of a cluster, and those that requests may go to.
  - record: cluster:kuberelay_upstreams:count
    expr: count without (upstream, state) (kuberelay_upstream_state{state="READY"})
  - record: cluster:kuberelay_upstreams_usable:sum
    expr: sum without (upstream, state) (kuberelay_upstream_state{state=~"READY|SUSPECT|DEGRADED"})
  # When a host was last seen to have a cluster. A range selector cannot tell that a series has ended.
  - record: cluster:kuberelay_host_can_serve:timestamp
    expr: timestamp(kuberelay_host_can_serve)

- name: kuberelay.process
  rules:
  - alert: KuberelayAbsent
    expr: absent(kuberelay_build_info)
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "Prometheus has no metrics from kuberelay."
      description: "No target has had kuberelay's metrics for 3 minutes. Either no instance is running or Prometheus no longer finds them."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayabsent
  # A target that has not responded for a day is known only by its job's name.
  - alert: KuberelayDown
    expr: up == 0 and on (job, instance) (last_over_time(kuberelay_build_info[1d]) or up{job=~".*kuberelay.*"})
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: kuberelay on {{ $labels.instance }} does not respond.
      description: The metrics of {{ $labels.instance }} could not be scraped for 2 minutes. Its clients are cut off, unless they use another host.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaydown
  - alert: KuberelayRestarting
    expr: changes(process_start_time_seconds[15m]) > 3 and on (job, instance) last_over_time(kuberelay_build_info[15m])
    labels: {severity: warning}
    annotations:
      summary: kuberelay on {{ $labels.instance }} keeps restarting.
      description: It was started {{ $value }} times in 15 minutes. Each restart ends its clients' watches and sessions.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrestarting
  - alert: KuberelayPanics
    expr: increase(kuberelay_panics_total[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: kuberelay on {{ $labels.instance }} panics.
      description: "Recovered panics in \"{{ $labels.where }}\" within 15 minutes: {{ $value | printf \"%.0f\" }}. Each ended one piece of work, such as a request, but not the process."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypanics
  # A watchdog ends the process within half a minute, so perhaps only one scrape shows it.
  - alert: KuberelayStalled
    expr: max_over_time(kuberelay_stalled[5m]) == 1
    labels: {severity: warning}
    annotations:
      summary: kuberelay on {{ $labels.instance }} is stuck, or was in the last 5 minutes.
      description: "A part of the process is stuck: {{ $labels.what }}. systemd's watchdog or a liveness probe of /healthz restarts it; without either, restart it by hand."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaystalled
  - alert: KuberelayFilesNearLimit
    expr: |
      last_over_time(process_open_fds[2m]) / last_over_time(process_max_fds[2m]) > 0.8
      and on (job, instance) last_over_time(kuberelay_build_info[2m])
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: kuberelay on {{ $labels.instance }} is running out of file descriptors.
      description: It uses {{ $value | humanizePercentage }} of the files that it may open. At the limit it can neither accept nor open connections.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilesnearlimit
  - alert: KuberelayConnectionsRefused
    expr: rate(kuberelay_connections_refused_total[5m]) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "Listener {{ $labels.listener }} of {{ $labels.instance }} refuses connections: {{ $labels.reason }}."
      description: "{{ $value | humanize }} connections or requests per second have been refused for 10 minutes, with the reason {{ $labels.reason }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconnectionsrefused

- name: kuberelay.upstreams
  rules:
  # It must precede KuberelayClusterUnavailable, which it silences in the same evaluation.
  - alert: KuberelayAllHostsDrained
    expr: |
      count by (job) (last_over_time(kuberelay_host_drained[2m]) == 1)
      unless on (job)
      (
        last_over_time(kuberelay_upstream_state{state="READY"}[2m])
        unless on (job, instance) last_over_time(kuberelay_host_drained[2m]) == 1
      )
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "No undrained host is left."
      description: "For 2 minutes, each host has been drained or down, so load balancers have no host. Run kuberelay hosts undrain on one."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayallhostsdrained
  # The known clusters, without those that some undrained host serves. It needs no requests. A host that is down
  # counts with the clusters of its last scrape. While it fires, it silences the alerts that say that clients are served.
  # Other alerts page instead if all hosts are gone or drained, and for a full disk, an expired
  # certificate or an issuer without keys. A host serves if only its health checks' credential is refused,
  # or if its latest requests have succeeded.
  - alert: KuberelayClusterUnavailable
    expr: |
      (
        count by (job, cluster) (last_over_time(kuberelay_upstream_state{state="READY"}[2m]))
        or
        count by (job, cluster) (
          last_over_time(kuberelay_host_can_serve[1d]) and on (job, instance) up == 0
          unless (
            last_over_time(cluster:kuberelay_host_can_serve:timestamp[1d])
            < on (job, instance) group_left () max by (job, instance) (last_over_time(cluster:kuberelay_host_can_serve:timestamp[1d]))
          )
        )
      )
      and on () last_over_time(kuberelay_upstream_state{state="READY"}[2m])
      unless
      count by (job, cluster) (
        (
          last_over_time(kuberelay_upstream_state{state=~"READY|SUSPECT"}[2m]) == 1
          or last_over_time(kuberelay_probe_credential_refused[2m]) == 1
          or last_over_time(kuberelay_latest_requests_served[2m]) == 1
        )
        unless on (job, instance) last_over_time(kuberelay_host_drained[2m]) == 1
        unless on (job, instance, cluster) (
          last_over_time(kuberelay_host_can_serve[2m]) == 0
          unless on (job, instance) increase(kuberelay_audit_errors_total[5m]) > 0
          unless on (job, instance) (
            (
              last_over_time(kuberelay_certificate_expiry_timestamp_seconds{kind="listener"}[2m]) - time() < 60
              or last_over_time(kuberelay_issuer_keys_expiry_timestamp_seconds[2m]) - time() < 60
            )
            unless on (job, instance) last_over_time(kuberelay_credential_refused[2m]) == 1
          )
        )
      )
      unless on (job) ALERTS{alertname="KuberelayAllHostsDrained"}
    for: 2m
    labels: {severity: critical}
    annotations:
      summary: "No host can serve cluster {{ $labels.cluster }}."
      description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable
  # The second part is for a host that cannot tell yet whether failover is lost.
  # Silencing by a pending alert would restart the ten minutes.
  - alert: KuberelayNoRedundancy
    expr: |
      (
        last_over_time(kuberelay_failover_lost[2m]) == 1
        or
        (
          last_over_time(cluster:kuberelay_upstreams_usable:sum[2m]) == 1
          or
          last_over_time(cluster:kuberelay_upstreams_usable:sum[2m]) - count without (upstream, state) (
            last_over_time(kuberelay_upstream_state{state=~"READY|SUSPECT|DEGRADED"}[2m]) == 1
            and ignoring (state) last_over_time(kuberelay_breaker_state{state="closed"}[2m]) == 0
          ) <= 1
        )
        and last_over_time(cluster:kuberelay_upstreams:count[2m]) > 1
        unless last_over_time(kuberelay_failover_lost[2m])
      )
      unless on (job, cluster) ALERTS{alertname="KuberelayClusterUnavailable", alertstate="firing"}
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: Only one API server of cluster {{ $labels.cluster }} is left, as seen from {{ $labels.instance }}.
      description: For 10 minutes, all others have failed their health checks, or have had an open circuit breaker. The next failure is an outage.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaynoredundancy
  - alert: KuberelayUpstreamDown
    expr: |
      last_over_time(kuberelay_upstream_state{state="DOWN"}[2m]) == 1
      unless ignoring (state) last_over_time(kuberelay_upstream_private[2m]) == 1
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} is DOWN, as seen from {{ $labels.instance }}.
      description: It has not responded for 5 minutes. Its requests go to other servers, if any are left.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamdown
  - alert: KuberelayUpstreamMisconfigured
    expr: last_over_time(kuberelay_upstream_state{state="MISCONFIGURED"}[2m]) == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} is MISCONFIGURED, as seen from {{ $labels.instance }}.
      description: Its certificate does not verify, it belongs to another cluster, or it refuses the kubeconfig's credential. This does not go away by itself.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreammisconfigured
  - alert: KuberelayUpstreamDegraded
    expr: last_over_time(kuberelay_upstream_state{state="DEGRADED"}[2m]) == 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} has not been ready for 15 minutes, as seen from {{ $labels.instance }}.
      description: Its /readyz fails, or no API server of the cluster responds in time. It gets requests only if no server is in a better state.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamdegraded
  - alert: KuberelayUpstreamFlapping
    expr: changes(kuberelay_upstream_state{state="READY"}[15m]) > 6
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} is flapping, as seen from {{ $labels.instance }}.
      description: It changed between ready and not ready {{ $value }} times in 15 minutes. Its watches break each time.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamflapping
  - alert: KuberelayUpstreamFailing
    expr: last_over_time(kuberelay_upstream_failing[2m]) == 1
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} fails requests that other servers serve, as seen from {{ $labels.instance }}.
      description: Its health check may pass. The affected clients use other servers. kuberelay status names the requests.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamfailing
  # Half-open counts as open. The second part is for a breaker that opens again and again. A server that
  # is DOWN may only be restarting, and has its own alert.
  - alert: KuberelayBreakerOpen
    expr: |
      (
        last_over_time(kuberelay_breaker_state{state="closed"}[2m]) == 0
        unless ignoring (state) last_over_time(kuberelay_upstream_state{state="DOWN"}[2m]) == 1
      )
      or
      (
        avg_over_time(kuberelay_breaker_state{state="closed"}[10m]) < 0.5
        unless ignoring (state) avg_over_time(kuberelay_upstream_state{state="DOWN"}[10m]) > 0.25
      )
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: The circuit breaker of API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} stays open on {{ $labels.instance }}.
      description: It has been open for 2 minutes, or for most of the last 10, even if the health check passes. kuberelay status says why.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaybreakeropen
  - alert: KuberelayMismatchedAnswers
    expr: increase(kuberelay_mismatched_answers_total[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: API server {{ $labels.upstream }} of cluster {{ $labels.cluster }} mixes up answers, as seen from {{ $labels.instance }}.
      description: In the last hour it answered requests with the answers to other requests. kuberelay did not pass them on, but the server's other clients may not notice.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaymismatchedanswers

- name: kuberelay.requests
  rules:
  # For all hosts together. It is absent while there are no requests.
  - record: job_cluster:kuberelay_requests_failed:ratio_rate2m
    expr: |
      sum by (job, cluster) (rate(kuberelay_request_outcomes_total{outcome=~"failed.*"}[2m10s]))
      / (sum by (job, cluster) (rate(kuberelay_request_outcomes_total{outcome!="refused"}[2m10s])) > 0)
  # Failures of clients' own credentials page nobody while at most two clients have them, and
  # another client was served within 15 minutes. Otherwise this is 0.
  - record: job_cluster:kuberelay_requests_not_paging:rate2m
    expr: |
      sum by (job, cluster) (rate(kuberelay_unshared_credential_failures_total[2m10s]))
      and count by (job, cluster) (sum by (job, cluster, client) (rate(kuberelay_unshared_credential_failures_total[5m])) > 0) <= 2
      and on (job, cluster) (
        rate(kuberelay_requests_total{code=~"[123].."}[15m]) > 0
        unless on (job, cluster, client) rate(kuberelay_unshared_credential_failures_total[5m]) > 0
      )
      or 0 * job_cluster:kuberelay_requests_failed:ratio_rate2m
  # The ratio among the other requests, so that a client that keeps retrying hides no other failures.
  # Isolated errors, as of an aggregated API, are left out too.
  - record: job_cluster:kuberelay_requests_failed_paging:ratio_rate2m
    expr: |
      (
        sum by (job, cluster) (rate(kuberelay_request_outcomes_total{outcome=~"failed.*"}[2m10s]) or -rate(kuberelay_isolated_errors_total[2m10s]))
        - job_cluster:kuberelay_requests_not_paging:rate2m
      ) / clamp_min(
        (sum by (job, cluster) (rate(kuberelay_request_outcomes_total{outcome!="refused"}[2m10s]) or -rate(kuberelay_isolated_errors_total[2m10s])) > 0)
        - job_cluster:kuberelay_requests_not_paging:rate2m,
        0.001
      )
  # Present after 4 minutes and three failures, and only within a minute of a failure that pages.
  - record: job_cluster:kuberelay_requests_failed_paging:sustained4m
    expr: |
      min_over_time(job_cluster:kuberelay_requests_failed_paging:ratio_rate2m[4m]) > 0.05
      and last_over_time(job_cluster:kuberelay_requests_failed_paging:ratio_rate2m[3m] offset 4m) > 0.05
      and sum by (job, cluster) (increase(kuberelay_request_outcomes_total{outcome=~"failed.*"}[10m]) or -increase(kuberelay_isolated_errors_total[10m])) > 2.5
      and on (job, cluster) kuberelay_request_outcomes_total{outcome=~"failed.*"} > kuberelay_request_outcomes_total{outcome=~"failed.*"} offset 1m
      unless (
        sum by (job, cluster) (kuberelay_request_outcomes_total{outcome=~"failed.*"} - kuberelay_request_outcomes_total{outcome=~"failed.*"} offset 1m > 0)
        <= sum by (job, cluster) (
          kuberelay_unshared_credential_failures_total - kuberelay_unshared_credential_failures_total offset 1m > 0
          and on (job, cluster) job_cluster:kuberelay_requests_not_paging:rate2m > 0
          or kuberelay_isolated_errors_total - kuberelay_isolated_errors_total offset 1m > 0
        )
      )
  # It begins with the series above, or 2 minutes later if KuberelayClusterUnavailable is pending then:
  # quiet hosts learn of a refused credential one by one. It lasts through pauses between requests,
  # and is silent while another alert pages.
  - alert: KuberelayErrorRatioHigh
    expr: |
      last_over_time(job_cluster:kuberelay_requests_failed_paging:ratio_rate2m[5m]) > 0.05
      and on (job, cluster) (
        (
          job_cluster:kuberelay_requests_failed_paging:sustained4m
          unless on (job, cluster) ALERTS{alertname="KuberelayClusterUnavailable", alertstate="pending"}
        )
        or (
          job_cluster:kuberelay_requests_failed_paging:sustained4m offset 2m
          and on (job, cluster) ALERTS{alertname="KuberelayClusterUnavailable", alertstate="pending"} offset 2m
        )
        or ALERTS{alertname="KuberelayErrorRatioHigh", alertstate="firing"}
      )
      unless on (job, cluster) last_over_time(ALERTS{alertname="KuberelayClusterUnavailable", alertstate="firing"}[5m])
      unless on (job) ALERTS{alertname="KuberelayAuditFailing", alertstate="firing"}
    labels: {severity: critical}
    annotations:
      summary: "Requests for cluster {{ $labels.cluster }} fail."
      description: "{{ $value | humanizePercentage }} of them fail, or are throttled by the cluster. That began at least 4 minutes ago."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayerrorratiohigh
  - alert: KuberelayAggregatedAPIFailing
    expr: sum by (job, cluster) (rate(kuberelay_isolated_errors_total{kind="aggregated_api"}[5m])) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "An aggregated API of cluster {{ $labels.cluster }} fails."
      description: "For 10 minutes, requests for an API such as metrics.k8s.io have failed. That does not affect other APIs. kubectl get apiservices shows which."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayaggregatedapifailing
  - alert: KuberelayRetryBudgetExhausted
    expr: increase(kuberelay_retry_budget_exhausted_total[5m]) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Requests for cluster {{ $labels.cluster }} fail more often than {{ $labels.instance }} may retry them.
      description: More than a fifth of the requests have needed a retry for 5 minutes. Clients see errors that a retry would have hidden.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayretrybudgetexhausted
  - alert: KuberelayStreamsNotResumed
    expr: sum by (job, instance, cluster) (increase(kuberelay_stream_resumes_total{result="failed"}[15m])) > 10
    labels: {severity: warning}
    annotations:
      summary: Watches on cluster {{ $labels.cluster }} through {{ $labels.instance }} ended with their API server.
      description: "Watches and followed logs that found no other server to continue on within 15 minutes: {{ $value | humanize }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaystreamsnotresumed
  - alert: KuberelayLatencyHigh
    expr: cluster_verb_quantile:kuberelay_request_duration_seconds:rate5m{quantile="0.99", verb=~"get|create|update|patch|delete"} > 1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.verb }} requests for cluster {{ $labels.cluster }} through {{ $labels.instance }} are slow."
      description: One in a hundred has taken longer than {{ $value | humanizeDuration }}, for 15 minutes. Kubernetes' own objective for a single object is 1 second.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaylatencyhigh
  - alert: KuberelayManyRefusals
    expr: rate(kuberelay_denied_total{reason!~"limit|credential|audit|recording"}[5m]) > 1
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} refuses many requests: {{ $labels.reason }}."
      description: "{{ $value | humanize }} requests per second have been refused for 10 minutes, with the reason {{ $labels.reason }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaymanyrefusals
  - alert: KuberelayLimitsHit
    expr: rate(kuberelay_limited_total[5m]) > 0.1
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "Client {{ $labels.client }} is over its limits on {{ $labels.instance }}."
      description: "Its requests have been rejected with 429 for 15 minutes. Clients retry them later, so they are slow but seldom see an error."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaylimitshit

- name: kuberelay.credentials
  rules:
  # A credential from a plugin or an API server is renewed when a client needs it, so
  # an expiry in the past only means that none did. It is excluded by its series in
  # kuberelay_credential_refresh_total. A file that was replaced has such a series, too.
  - alert: KuberelayCredentialExpired
    expr: |
      last_over_time(kuberelay_credential_expiry_timestamp_seconds[2m]) - time() < 60
      unless on (job, instance, credential)
      (last_over_time(kuberelay_credential_refresh_total[2m]) unless on (job, instance, credential) last_over_time(kuberelay_credential_from_file[2m]))
    labels: {severity: warning}
    annotations:
      summary: Credential {{ $labels.credential }} of {{ $labels.instance }} has expired, or will within a minute.
      description: It comes from a file that has not been renewed. Clients that need it get 503.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpired
  # The alert fires 30 days ahead, except for a credential that something seems to renew: one
  # that was replaced within a week, or that has at most two days left and is less than a day
  # old. For those it fires when a sixth of the lifetime is left, at most 4.8 hours ahead.
  # The kubelet renews its tokens when a fifth is left.
  - alert: KuberelayCredentialExpiresSoon
    expr: |
      (
        (
          last_over_time(kuberelay_credential_expiry_timestamp_seconds[2m]) - time() < 30 * 24 * 3600
          and
          (
            last_over_time(kuberelay_credential_expiry_timestamp_seconds[2m]) - time() > 2 * 24 * 3600
            or
            last_over_time(kuberelay_credential_expiry_timestamp_seconds[2m] offset 1d)
          )
          unless
          changes(kuberelay_credential_expiry_timestamp_seconds[7d]) > 0
        )
        or
        last_over_time(kuberelay_credential_expiry_timestamp_seconds[2m]) - time() < max_over_time((kuberelay_credential_expiry_timestamp_seconds - time())[1d:]) / 6
      )
      unless on (job, instance, credential)
      (last_over_time(kuberelay_credential_refresh_total[2m]) unless on (job, instance, credential) last_over_time(kuberelay_credential_from_file[2m]))
    labels: {severity: warning}
    annotations:
      summary: Credential {{ $labels.credential }} of {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
      description: It comes from a file that has not been renewed.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpiressoon
  # The series exists only while a renewal is due. The alert above covers stored credentials.
  - alert: KuberelayClientCredentialExpiresSoon
    expr: min by (job, client, kind) (last_over_time(kuberelay_client_credential_expiry_timestamp_seconds{kind!="stored"}[2m])) - time()
    labels: {severity: warning}
    annotations:
      summary: A {{ $labels.kind }} of client {{ $labels.client }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
      description: It is in use, and has not been replaced.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclientcredentialexpiressoon
  - alert: KuberelayCertificateExpired
    expr: count by (job, kind) (last_over_time(kuberelay_certificate_expiry_timestamp_seconds{kind=~"listener|client-ca"}[2m]) - time() < 60)
    labels: {severity: critical}
    annotations:
      summary: "A {{ $labels.kind }} certificate has expired, or will within a minute."
      description: "New connections that depend on it fail. Hosts:{{ range query `count by (instance) (last_over_time(kuberelay_certificate_expiry_timestamp_seconds{kind=~\"listener|client-ca\"}[2m]) - time() < 60)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycertificateexpired
  - alert: KuberelayCertificateExpiresSoon
    expr: |
      last_over_time(kuberelay_certificate_expiry_timestamp_seconds[2m]) - time()
      and last_over_time(kuberelay_certificate_due_timestamp_seconds[2m]) < time()
    labels: {severity: warning}
    annotations:
      summary: The {{ $labels.kind }} certificate {{ with $labels.name }}of {{ . }} {{ end }}on {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
      description: Nothing has renewed it.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycertificateexpiressoon
  - alert: KuberelayCredentialRefreshFailing
    expr: |
      sum without (result) (increase(kuberelay_credential_refresh_total{result="error"}[15m])) > 0
      unless
      sum without (result) (increase(kuberelay_credential_refresh_total{result="ok"}[15m])) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: Credential {{ $labels.credential }} of {{ $labels.instance }} cannot be renewed.
      description: Its plugin, or the API server that issues it, has failed every time for 15 minutes. The current credential is used until it expires; then its clients get 503.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialrefreshfailing
  - alert: KuberelayCredentialUnavailable
    expr: increase(kuberelay_denied_total{reason="credential"}[5m]) > 0
    for: 2m
    labels: {severity: warning}
    annotations:
      summary: Clients of {{ $labels.instance }} fail because a credential cannot be obtained, or is refused.
      description: "Requests that have failed for that reason within 5 minutes: {{ $value | humanize }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialunavailable
  - alert: KuberelayCredentialRefused
    expr: last_over_time(kuberelay_credential_refused[2m]) == 1
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: "A cluster refuses credential {{ $labels.credential }} of {{ $labels.instance }}."
      description: "The cluster does not accept it, or lets it act as none of its users. kuberelay status says which."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialrefused
  - alert: KuberelayIssuerUnreachable
    expr: last_over_time(kuberelay_issuer_up[2m]) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot fetch the keys of issuer {{ $labels.issuer }}."
      description: Its tokens are accepted for 24 hours after the last fetch, unless it changes its keys. People may be unable to log in.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayissuerunreachable
  - alert: KuberelayIssuerKeysExpired
    expr: count by (job, issuer) (last_over_time(kuberelay_issuer_keys_expiry_timestamp_seconds[2m]) - time() < 60)
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "All tokens of issuer {{ $labels.issuer }} are refused."
      description: "Its keys could not be fetched since the start, or for 24 hours. Hosts:{{ range query `count by (instance) (last_over_time(kuberelay_issuer_keys_expiry_timestamp_seconds[2m]) - time() < 60)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayissuerkeysexpired
  - alert: KuberelayRevocationListExpired
    expr: count by (job, listener) (last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m]) - time() < 60)
    labels: {severity: critical}
    annotations:
      summary: "A revocation list of listener {{ $labels.listener }} has expired, or will within a minute."
      description: "All client certificates of its authority are refused. Hosts:{{ range query `count by (instance) (last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m]) - time() < 60)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationlistexpired
  # A list that was replaced within the last three days is being renewed by something.
  - alert: KuberelayRevocationListExpiresSoon
    expr: |
      last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m]) - time() < 3 * 24 * 3600
      and
      last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m]) == last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m] offset 3d)
      or
      last_over_time(kuberelay_client_crl_expiry_timestamp_seconds[2m]) - time() < 6 * 3600
    labels: {severity: warning}
    annotations:
      summary: A revocation list of listener {{ $labels.listener }} of {{ $labels.instance }} {{ if gt $value 0.0 }}expires in {{ $value | humanizeDuration }}{{ else }}has expired{{ end }}.
      description: It has not been renewed in time.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationlistexpiressoon

- name: kuberelay.operation
  rules:
  - alert: KuberelayConfigReloadFailed
    expr: last_over_time(kuberelay_config_last_reload_successful[2m]) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: The configuration file of {{ $labels.instance }} was refused.
      description: The previous configuration is still in effect, so the change has not granted or withdrawn anything. kuberelay status says whether to correct the file or to restart.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconfigreloadfailed
  - alert: KuberelayHostDrained
    expr: last_over_time(kuberelay_host_drained[2m]) == 1
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has been drained for 30 minutes."
      description: "Clients and load balancers avoid it until kuberelay hosts undrain."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayhostdrained
  - alert: KuberelayWebhookNoticesLost
    expr: increase(kuberelay_webhook_notices_total{result="lost"}[1h]) > 0
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has given up notices for its webhook."
      description: Approvers may not have heard of a request for a grant, and nobody of an emergency grant.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaywebhooknoticeslost
  - alert: KuberelayAuditFailing
    expr: count by (job) (increase(kuberelay_audit_errors_total[5m]) > 0)
    labels: {severity: critical}
    annotations:
      summary: "The audit log cannot be written."
      description: "Events are lost, or with onFailure: block, requests that change something are refused. Hosts:{{ range query `count by (instance) (increase(kuberelay_audit_errors_total[5m]) > 0)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayauditfailing
  - alert: KuberelayFileFailing
    expr: last_over_time(kuberelay_file_failing[2m]) == 1
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot use its {{ $labels.what }} {{ $labels.path }}."
      description: kuberelay status says why. Do not restart it before this is fixed, since it may not start again, or lose revocations.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilefailing
  - alert: KuberelayRevocationsAtRisk
    expr: count by (job, what) (last_over_time(kuberelay_file_failing{what=~"state file|revocation list"}[2m]) == 1)
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "The {{ $labels.what }} cannot be used."
      description: "Revocations may have no effect, or be lost by a restart. Hosts:{{ range query `count by (instance) (last_over_time(kuberelay_file_failing{what=~\"state file|revocation list\"}[2m]) == 1)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationsatrisk
  - alert: KuberelayFileRestored
    expr: increase(kuberelay_file_restored_total[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "The {{ $labels.what }} {{ $labels.path }} of {{ $labels.instance }} was deleted or changed by another program."
      description: kuberelay has made it anew. The earlier events of a deleted audit log are gone.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilerestored

# Only instances with recording.directory have the gauges. A directory at maxTotalBytes is
# normal: the oldest recordings make room.
- name: kuberelay.shells
  rules:
  - alert: KuberelayRecordingFailing
    expr: count by (job) (last_over_time(kuberelay_recording_writable[2m]) == 0)
    for: 3m
    labels: {severity: critical}
    annotations:
      summary: "Shells cannot be recorded."
      description: "Shells of grants with record are refused; with onFailure: ignore they run without a record. Hosts:{{ range query `count by (instance) (last_over_time(kuberelay_recording_writable[2m]) == 0)` | sortByLabel `instance` }} {{ .Labels.instance }}{{ end }}."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingfailing
  - alert: KuberelayShellsNotRecorded
    expr: increase(kuberelay_recordings_total{result!="complete"}[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "Shells on {{ $labels.instance }} have no complete recording: {{ $labels.result }}."
      description: "It happened in the last 15 minutes. The shells were refused or ended; with onFailure: ignore some may have run without a record."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayshellsnotrecorded
  # The free space of tomorrow, plus what retention by size will have given back by then.
  - alert: KuberelayRecordingDiskFilling
    expr: |
      predict_linear(kuberelay_recording_free_bytes[6h], 86400)
      + clamp_min(predict_linear(kuberelay_recording_bytes[6h], 86400) - last_over_time(kuberelay_recording_max_bytes[2m]), 0)
      < 0
    for: 1h
    labels: {severity: warning}
    annotations:
      summary: "The disk of recordings on {{ $labels.instance }} is filling."
      description: "At the pace of the last 6 hours it is full within a day, and maxTotalBytes will not prevent that. Shells then cannot be recorded."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingdiskfilling
  - alert: KuberelayRecordingQuotaFilling
    expr: last_over_time(kuberelay_recording_protected_bytes[2m]) / last_over_time(kuberelay_recording_max_bytes[2m]) > 0.8
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "Recordings on {{ $labels.instance }} that may not be removed are near maxTotalBytes."
      description: "Those that are running or younger than minAge take {{ $value | humanizePercentage }} of it. When they reach it, shells cannot be recorded."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingquotafilling

# Only instances with a gossip section have these metrics.
- name: kuberelay.gossip
  rules:
  - alert: KuberelayPeerFailed
    expr: last_over_time(kuberelay_gossip_failed_peers[2m]) > 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} has lost peers."
      description: "Peers that disappeared without leaving: {{ $value }}. That fails no request, but drains and revocations do not reach those peers."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypeerfailed
  # Assumes that all instances of a job form one mesh.
  - alert: KuberelayPeersMissing
    expr: last_over_time(kuberelay_gossip_peers[2m]) + 1 < on (job) group_left () count by (job) (last_over_time(kuberelay_gossip_peers[2m]))
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not see all peers."
      description: It sees fewer instances than Prometheus does. Drains and revocations on one side do not reach the other.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypeersmissing
  - alert: KuberelayGossipUDPBlocked
    expr: last_over_time(kuberelay_gossip_udp_blocked_peers[2m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "UDP from {{ $labels.instance }} does not reach its peers."
      description: "Peers that respond over TCP but not over UDP: {{ $value }}. Updates take seconds longer, and peers are sometimes considered dead."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipudpblocked
  - alert: KuberelayGossipForeign
    expr: rate(kuberelay_gossip_ignored_total{reason=~"key|plaintext|label|cidr"}[5m]) > 0
    for: 10m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} receives gossip that does not belong to its mesh: {{ $labels.reason }}."
      description: It has been ignoring traffic to its gossip port for 10 minutes. A peer may have a different key or label, or an address that is not allowed.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipforeign
  - alert: KuberelayGossipNameConflict
    expr: increase(kuberelay_gossip_name_conflicts_total[15m]) > 0
    labels: {severity: warning}
    annotations:
      summary: "Two peers of {{ $labels.instance }} have the same node name."
      description: Each replaces the other, and what one reports is attributed to the other.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipnameconflict
  # When a server dies, one instance is the first to notice; the others follow at once.
  - alert: KuberelayIsolated
    expr: last_over_time(kuberelay_gossip_isolated_upstreams[2m]) > 0
    for: 3m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} is cut off from API servers that its peers reach."
      description: "API servers that it sees DOWN, and most peers see up: {{ $value }}. The fault is in that host's network, not in the servers."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayisolated
  # Probes keep a connection open on each route through a peer, even if it does not work.
  - alert: KuberelayRelaying
    expr: |
      sum without (peer) (last_over_time(kuberelay_relayed_connections[2m])) > 0
      unless on (job, cluster) ALERTS{alertname="KuberelayClusterUnavailable", alertstate="firing"}
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} reaches cluster {{ $labels.cluster }} through a peer."
      description: Its own way to the API servers has failed. Its clients depend on a second host.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrelaying
  - alert: KuberelayRelayUnusable
    expr: last_over_time(kuberelay_relay_peer_reachable[2m]) == 0
    for: 15m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} cannot use the relay of {{ $labels.peer }}."
      description: If it were cut off from a cluster, it could not go through that peer.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrelayunusable
  - alert: KuberelayGossipNotRunning
    expr: last_over_time(kuberelay_gossip_running[2m]) == 0
    for: 5m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} does not take part in gossip."
      description: It cannot listen for peers, and keeps trying. That fails no request, but drains and revocations are not exchanged with other hosts.
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipnotrunning
  # Long enough for a change to be rolled out.
  - alert: KuberelayConfigDrift
    expr: last_over_time(kuberelay_gossip_drifted_peers[2m]) > 0
    for: 30m
    labels: {severity: warning}
    annotations:
      summary: "{{ $labels.instance }} and its peers have different configurations."
      description: "Peers whose configuration has differed for 30 minutes: {{ $value }}. A client's rights may depend on the host."
      runbook_url: https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconfigdrift
