# When each alert fires, and when it does not: promtool test rules FILE. Each test
# is one situation; exp_alerts: [] means that the alert does not fire.
# Situations that last days are in kuberelay.rules_days_test.yml.
rule_files: [kuberelay.rules.yml]
evaluation_interval: 1m

tests:
- name: no instance has the metrics of kuberelay
  interval: 1m
  input_series:
  - {series: 'up{job="node", instance="bastion-1:9100"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 2m, alertname: KuberelayAbsent, exp_alerts: []}
  - eval_time: 11m
    alertname: KuberelayAbsent
    exp_alerts:
    - exp_labels: {severity: "critical"}
      exp_annotations:
        summary: "Prometheus has no metrics from kuberelay."
        description: "No target has had kuberelay's metrics for 3 minutes. Either no instance is running or Prometheus no longer finds them."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayabsent"
- name: one instance of two is enough
  interval: 1m
  input_series:
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801", version="v1", revision="abc", goversion="go1"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayAbsent, exp_alerts: []}
- name: an instance does not answer
  interval: 1m
  input_series:
  - {series: 'up{job="kuberelay", instance="bastion-1:9801"}', values: '1x5 0x10'}
  - {series: 'up{job="node", instance="bastion-1:9100"}', values: '0x15'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayDown, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayDown
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "kuberelay on bastion-1:9801 does not respond."
        description: "The metrics of bastion-1:9801 could not be scraped for 2 minutes. Its clients are cut off, unless they use another host."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaydown"
- name: an instance answers after one scrape that failed
  interval: 1m
  input_series:
  - {series: 'up{job="kuberelay", instance="bastion-1:9801"}', values: '1 1 0 1x10'}
  alert_rule_test:
  - {eval_time: 2m, alertname: KuberelayDown, exp_alerts: []}
  - {eval_time: 8m, alertname: KuberelayDown, exp_alerts: []}
- name: a process is started five times
  interval: 1m
  input_series:
  - {series: 'process_start_time_seconds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x3 1200x2 1400x2 1600x2 1800x10'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x80'}
  - {series: 'process_start_time_seconds{job="node", instance="bastion-1:9100"}', values: '1+60x20'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayRestarting, exp_alerts: []}
  - eval_time: 14m
    alertname: KuberelayRestarting
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "kuberelay on bastion-1:9801 keeps restarting."
        description: "It was started 4 times in 15 minutes. Each restart ends its clients' watches and sessions."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrestarting"
- name: kuberelay shares a job with other programs
  interval: 1m
  input_series:
  - {series: 'kuberelay_build_info{job="pods", instance="relay"}', values: '1x20 stale'}
  - {series: 'up{job="pods", instance="relay"}', values: '1x20 0x10'}
  - {series: 'process_start_time_seconds{job="pods", instance="relay"}', values: '1+60x20 stale'}
  - {series: 'process_open_fds{job="pods", instance="relay"}', values: '900x20 stale'}
  - {series: 'process_max_fds{job="pods", instance="relay"}', values: '1000x20 stale'}
  - {series: 'up{job="pods", instance="other"}', values: '0x30'}
  - {series: 'process_start_time_seconds{job="kuberelay/exporter", instance="other"}', values: '1+60x30'}
  - {series: 'process_open_fds{job="kuberelay/exporter", instance="other"}', values: '900x30'}
  - {series: 'process_max_fds{job="kuberelay/exporter", instance="other"}', values: '1000x30'}
  promql_expr_test:
  - expr: count by (alertname, instance) (last_over_time(ALERTS{alertstate="firing", instance!=""}[30m]))
    eval_time: 30m
    exp_samples:
    - {labels: '{alertname="KuberelayDown", instance="relay"}', value: 1}
    - {labels: '{alertname="KuberelayRestarting", instance="relay"}', value: 1}
    - {labels: '{alertname="KuberelayFilesNearLimit", instance="relay"}', value: 1}
- name: a process is restarted for an upgrade
  interval: 1m
  input_series:
  - {series: 'process_start_time_seconds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x3 1200x20'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x80'}
  alert_rule_test:
  - {eval_time: 12m, alertname: KuberelayRestarting, exp_alerts: []}
- name: a request panics
  interval: 1m
  input_series:
  - {series: 'kuberelay_panics_total{job="kuberelay", instance="bastion-1:9801", where="request"}', values: '0x20 3x40'}
  - {series: 'kuberelay_panics_total{job="kuberelay", instance="bastion-1:9801", where="health probe"}', values: '2x60'}
  alert_rule_test:
  - {eval_time: 19m, alertname: KuberelayPanics, exp_alerts: []}
  - eval_time: 30m
    alertname: KuberelayPanics
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", where: "request", severity: "warning"}
      exp_annotations:
        summary: "kuberelay on bastion-1:9801 panics."
        description: "Recovered panics in \"request\" within 15 minutes: 3. Each ended one piece of work, such as a request, but not the process."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypanics"
  - {eval_time: 50m, alertname: KuberelayPanics, exp_alerts: []}
- name: the health checks of a cluster hang, until the watchdog restarts the process
  interval: 15s
  input_series:
  - {series: 'kuberelay_stalled{job="kuberelay", instance="bastion-1:9801", what="health checks of cluster prod"}', values: '0x10 1 0x40'}
  - {series: 'kuberelay_stalled{job="kuberelay", instance="bastion-1:9801", what="gossip"}', values: '0x51'}
  alert_rule_test:
  - {eval_time: 2m, alertname: KuberelayStalled, exp_alerts: []}
  - eval_time: 4m
    alertname: KuberelayStalled
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", what: "health checks of cluster prod", severity: "warning"}
      exp_annotations:
        summary: "kuberelay on bastion-1:9801 is stuck, or was in the last 5 minutes."
        description: "A part of the process is stuck: health checks of cluster prod. systemd's watchdog or a liveness probe of /healthz restarts it; without either, restart it by hand."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaystalled"
  - {eval_time: 10m, alertname: KuberelayStalled, exp_alerts: []}
- name: files are used up
  interval: 1m
  input_series:
  - {series: 'process_open_fds{job="kuberelay", instance="bastion-1:9801"}', values: '100x5 900x20'}
  - {series: 'process_max_fds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x25'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x80'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayFilesNearLimit, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayFilesNearLimit
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "kuberelay on bastion-1:9801 is running out of file descriptors."
        description: "It uses 90% of the files that it may open. At the limit it can neither accept nor open connections."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilesnearlimit"
- name: somebody opens connections and says nothing
  interval: 1m
  input_series:
  - {series: 'kuberelay_connections_refused_total{job="kuberelay", instance="bastion-1:9801", listener="team", reason="share"}', values: '0x5 0+120x30'}
  - {series: 'kuberelay_connections_refused_total{job="kuberelay", instance="bastion-1:9801", listener="team", reason="busy"}', values: '0+6x35'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayConnectionsRefused, exp_alerts: []}
  - eval_time: 22m
    alertname: KuberelayConnectionsRefused
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", listener: "team", reason: "share", severity: "warning"}
      exp_annotations:
        summary: "Listener team of bastion-1:9801 refuses connections: share."
        description: "2 connections or requests per second have been refused for 10 minutes, with the reason share."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconnectionsrefused"
- name: there are files left
  interval: 1m
  input_series:
  - {series: 'process_open_fds{job="kuberelay", instance="bastion-1:9801"}', values: '700x30'}
  - {series: 'process_max_fds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x30'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x80'}
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayFilesNearLimit, exp_alerts: []}
- name: all API servers of one cluster of two are out
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x5 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x5 1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '1x5 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="MISCONFIGURED"}', values: '0x5 1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="staging", upstream="10.9.0.1:6443", state="READY"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 6m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
  - eval_time: 8m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
  - {eval_time: 20m, alertname: KuberelayNoRedundancy, exp_alerts: []}
- name: all servers are MISCONFIGURED, which pages unless only the health checks' credential is refused
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="only-probes", upstream="10.0.0.11:6443", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="only-probes", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '1x20'}
  - {series: 'kuberelay_probe_credential_refused{job="kuberelay", instance="bastion-1:9801", cluster="only-probes"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="only-probes"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="also-clients", upstream="10.0.0.11:6443", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="also-clients", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '1x20'}
  - {series: 'kuberelay_probe_credential_refused{job="kuberelay", instance="bastion-1:9801", cluster="also-clients"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="also-clients"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="certificate", upstream="10.0.0.11:6443", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="certificate", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="certificate"}', values: '1x20'}
  alert_rule_test:
  - eval_time: 10m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "also-clients", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster also-clients."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
    - exp_labels: {job: "kuberelay", cluster: "certificate", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster certificate."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
- name: all servers are DEGRADED, which pages unless the latest requests are served
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="served", upstream="10.0.0.11:6443", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="served", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '1x20'}
  - {series: 'kuberelay_latest_requests_served{job="kuberelay", instance="bastion-1:9801", cluster="served"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="unserved", upstream="10.0.0.11:6443", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="unserved", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '1x20'}
  - {series: 'kuberelay_latest_requests_served{job="kuberelay", instance="bastion-1:9801", cluster="unserved"}', values: '0x20'}
  promql_expr_test:
  - eval_time: 10m
    expr: count by (cluster) (ALERTS{alertstate="firing", alertname="KuberelayClusterUnavailable"})
    exp_samples: [{labels: '{cluster="unserved"}', value: 1}]
- name: one API server is degraded, and the other is only suspect
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="SUSPECT"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="MISCONFIGURED"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
  - {eval_time: 20m, alertname: KuberelayNoRedundancy, exp_alerts: []}
- name: one of two API servers is left
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '1x5 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DOWN"}', values: '0x5 1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="MISCONFIGURED"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayNoRedundancy, exp_alerts: []}
  - eval_time: 18m
    alertname: KuberelayNoRedundancy
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "Only one API server of cluster prod is left, as seen from bastion-1:9801."
        description: "For 10 minutes, all others have failed their health checks, or have had an open circuit breaker. The next failure is an outage."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaynoredundancy"
  - {eval_time: 10m, alertname: KuberelayUpstreamDown, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayUpstreamDown
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.12:6443", state: "DOWN", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.12:6443 of cluster prod is DOWN, as seen from bastion-1:9801."
        description: "It has not responded for 5 minutes. Its requests go to other servers, if any are left."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamdown"
  - {eval_time: 18m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
- name: a cluster has one API server only
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 25m, alertname: KuberelayNoRedundancy, exp_alerts: []}
  - {eval_time: 25m, alertname: KuberelayUpstreamDown, exp_alerts: []}
  - {eval_time: 25m, alertname: KuberelayUpstreamMisconfigured, exp_alerts: []}
  - {eval_time: 25m, alertname: KuberelayUpstreamDegraded, exp_alerts: []}
- name: a certificate does not verify
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x2 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x2 1x20'}
  alert_rule_test:
  - {eval_time: 4m, alertname: KuberelayUpstreamMisconfigured, exp_alerts: []}
  - eval_time: 6m
    alertname: KuberelayUpstreamMisconfigured
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", state: "MISCONFIGURED", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.11:6443 of cluster prod is MISCONFIGURED, as seen from bastion-1:9801."
        description: "Its certificate does not verify, it belongs to another cluster, or it refuses the kubeconfig's credential. This does not go away by itself."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreammisconfigured"
- name: readyz fails for long
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x2 0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="SUSPECT"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DEGRADED"}', values: '0x2 1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x60'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="MISCONFIGURED"}', values: '0x60'}
  alert_rule_test:
  - {eval_time: 16m, alertname: KuberelayUpstreamDegraded, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayUpstreamDegraded
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", state: "DEGRADED", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.11:6443 of cluster prod has not been ready for 15 minutes, as seen from bastion-1:9801."
        description: "Its /readyz fails, or no API server of the cluster responds in time. It gets requests only if no server is in a better state."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamdegraded"
- name: an API server comes and goes
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1 0 1 0 1 0 1 0 1 0 1x30'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayUpstreamFlapping, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayUpstreamFlapping
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", state: "READY", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.11:6443 of cluster prod is flapping, as seen from bastion-1:9801."
        description: "It changed between ready and not ready 10 times in 15 minutes. Its watches break each time."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamflapping"
  - {eval_time: 38m, alertname: KuberelayUpstreamFlapping, exp_alerts: []}
- name: API servers are restarted one after the other
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x3 0x2 1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '1x8 0x2 1x20'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayUpstreamFlapping, exp_alerts: []}
- name: one server is marked as failing, and the mark of another is soon withdrawn
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_failing{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443"}', values: '0x4 1x9 0x5'}
  - {series: 'kuberelay_upstream_failing{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443"}', values: '0x4 1 1 0x13'}
  alert_rule_test:
  - {eval_time: 6m, alertname: KuberelayUpstreamFailing, exp_alerts: []}
  - eval_time: 7m
    alertname: KuberelayUpstreamFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.11:6443 of cluster prod fails requests that other servers serve, as seen from bastion-1:9801."
        description: "Its health check may pass. The affected clients use other servers. kuberelay status names the requests."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamfailing"
  - {eval_time: 15m, alertname: KuberelayUpstreamFailing, exp_alerts: []}
- name: a breaker opens again and again
  interval: 1m
  input_series:
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '1x10 0 0 1 0 0 1 0 0 1 0 0 1 0 0 1 0 0'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - eval_time: 25m
    alertname: KuberelayBreakerOpen
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", state: "closed", severity: "warning"}
      exp_annotations:
        summary: "The circuit breaker of API server 10.0.0.11:6443 of cluster prod stays open on bastion-1:9801."
        description: "It has been open for 2 minutes, or for most of the last 10, even if the health check passes. kuberelay status says why."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaybreakeropen"
- name: a breaker stays open
  interval: 15s
  input_series:
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '1x40 0x40'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x80'}
  alert_rule_test:
  - {eval_time: 12m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - eval_time: 13m
    alertname: KuberelayBreakerOpen
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", state: "closed", severity: "warning"}
      exp_annotations:
        summary: "The circuit breaker of API server 10.0.0.11:6443 of cluster prod stays open on bastion-1:9801."
        description: "It has been open for 2 minutes, or for most of the last 10, even if the health check passes. kuberelay status says why."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaybreakeropen"
- name: a breaker opens once for a few seconds
  interval: 5s
  input_series:
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '1x119 0 0 1x120'}
  alert_rule_test:
  - {eval_time: 10m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 11m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 12m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 13m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 17m, alertname: KuberelayBreakerOpen, exp_alerts: []}
- name: the breaker of a restarting server is open
  interval: 1m
  input_series:
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '1x10 0x6 1x10'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '0x10 1x6 0x10'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 20m, alertname: KuberelayBreakerOpen, exp_alerts: []}
- name: one of three API servers has an open breaker, and later a second
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.13:6443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '0x30'}
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="closed"}', values: '1x14 0x15'}
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.13:6443", state="closed"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayNoRedundancy, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayNoRedundancy, exp_alerts: []}
  - eval_time: 26m
    alertname: KuberelayNoRedundancy
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "Only one API server of cluster prod is left, as seen from bastion-1:9801."
        description: "For 10 minutes, all others have failed their health checks, or have had an open circuit breaker. The next failure is an outage."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaynoredundancy"
- name: the last usable API server has an open breaker too
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="READY"}', values: '1x15'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="READY"}', values: '0x15'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DOWN"}', values: '1x15'}
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '0x15'}
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="closed"}', values: '0x15'}
  alert_rule_test:
  - eval_time: 12m
    alertname: KuberelayNoRedundancy
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "Only one API server of cluster prod is left, as seen from bastion-1:9801."
        description: "For 10 minutes, all others have failed their health checks, or have had an open circuit breaker. The next failure is an outage."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaynoredundancy"
- name: a breaker was open for a minute
  interval: 1m
  input_series:
  - {series: 'kuberelay_breaker_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="closed"}', values: '1x10 0 1x20'}
  alert_rule_test:
  - {eval_time: 11m, alertname: KuberelayBreakerOpen, exp_alerts: []}
  - {eval_time: 16m, alertname: KuberelayBreakerOpen, exp_alerts: []}
- name: an answer is that of another request
  interval: 1m
  input_series:
  - {series: 'kuberelay_mismatched_answers_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443"}', values: '0x10 1x100'}
  - {series: 'kuberelay_mismatched_answers_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443"}', values: '0x110'}
  alert_rule_test:
  - {eval_time: 10m, alertname: KuberelayMismatchedAnswers, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayMismatchedAnswers
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.11:6443", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.11:6443 of cluster prod mixes up answers, as seen from bastion-1:9801."
        description: "In the last hour it answered requests with the answers to other requests. kuberelay did not pass them on, but the server's other clients may not notice."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaymismatchedanswers"
  - {eval_time: 80m, alertname: KuberelayMismatchedAnswers, exp_alerts: []}
- name: the retry budget is used up for long
  interval: 1m
  input_series:
  - {series: 'kuberelay_retry_budget_exhausted_total{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x5 0+5x20'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayRetryBudgetExhausted, exp_alerts: []}
  - eval_time: 15m
    alertname: KuberelayRetryBudgetExhausted
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "Requests for cluster prod fail more often than bastion-1:9801 may retry them."
        description: "More than a fifth of the requests have needed a retry for 5 minutes. Clients see errors that a retry would have hidden."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayretrybudgetexhausted"
- name: the retry budget is used up for a moment
  interval: 1m
  input_series:
  - {series: 'kuberelay_retry_budget_exhausted_total{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x5 3x20'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayRetryBudgetExhausted, exp_alerts: []}
  - {eval_time: 14m, alertname: KuberelayRetryBudgetExhausted, exp_alerts: []}
- name: many watches cannot continue, and few
  interval: 1m
  input_series:
  - {series: 'kuberelay_stream_resumes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", result="failed", reason="lost"}', values: '0x5 30x40'}
  - {series: 'kuberelay_stream_resumes_total{job="kuberelay", instance="bastion-1:9801", cluster="staging", result="failed", reason="lost"}', values: '0x5 3x40'}
  - {series: 'kuberelay_stream_resumes_total{job="kuberelay", instance="bastion-1:9801", cluster="dev", result="resumed", reason="lost"}', values: '0x5 300x40'}
  alert_rule_test:
  - {eval_time: 4m, alertname: KuberelayStreamsNotResumed, exp_alerts: []}
  - eval_time: 15m
    alertname: KuberelayStreamsNotResumed
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "Watches on cluster prod through bastion-1:9801 ended with their API server."
        description: "Watches and followed logs that found no other server to continue on within 15 minutes: 30."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaystreamsnotresumed"
  - {eval_time: 40m, alertname: KuberelayStreamsNotResumed, exp_alerts: []}
- name: one get in ten takes more than a second
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="0.5"}', values: '0+90x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="1"}', values: '0+90x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="2.5"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="+Inf"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="0.5"}', values: '0+10x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="1"}', values: '0+10x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="2.5"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="+Inf"}', values: '0+100x40'}
  alert_rule_test:
  - {eval_time: 12m, alertname: KuberelayLatencyHigh, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayLatencyHigh
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", verb: "get", quantile: "0.99", severity: "warning"}
      exp_annotations:
        summary: "get requests for cluster prod through bastion-1:9801 are slow."
        description: "One in a hundred has taken longer than 2.35s, for 15 minutes. Kubernetes' own objective for a single object is 1 second."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaylatencyhigh"
- name: only lists take long
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="0.5"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="1"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="2.5"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="get", le="+Inf"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="0.5"}', values: '0+10x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="1"}', values: '0+10x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="2.5"}', values: '0+100x40'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", listener="team", cluster="prod", verb="list", le="+Inf"}', values: '0+100x40'}
  alert_rule_test:
  - {eval_time: 30m, alertname: KuberelayLatencyHigh, exp_alerts: []}
- name: somebody tries tokens
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="unauthenticated"}', values: '0x5 0+120x30'}
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="limit"}', values: '0+600x35'}
  - {series: 'kuberelay_limited_total{job="kuberelay", instance="bastion-1:9801", client="script"}', values: '0+600x35'}
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="credential"}', values: '0x35'}
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="audit"}', values: '0x35'}
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="forbidden"}', values: '0+6x35'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayManyRefusals, exp_alerts: []}
  - eval_time: 22m
    alertname: KuberelayManyRefusals
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", reason: "unauthenticated", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 refuses many requests: unauthenticated."
        description: "2 requests per second have been refused for 10 minutes, with the reason unauthenticated."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaymanyrefusals"
  - eval_time: 22m
    alertname: KuberelayLimitsHit
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", client: "script", severity: "warning"}
      exp_annotations:
        summary: "Client script is over its limits on bastion-1:9801."
        description: "Its requests have been rejected with 429 for 15 minutes. Clients retry them later, so they are slow but seldom see an error."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaylimitshit"
  - {eval_time: 22m, alertname: KuberelayCredentialUnavailable, exp_alerts: []}
- name: a person mistypes a path now and then
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="forbidden"}', values: '0+12x40'}
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="limit"}', values: '0+2x40'}
  - {series: 'kuberelay_limited_total{job="kuberelay", instance="bastion-1:9801", client="script"}', values: '0+2x40'}
  alert_rule_test:
  - {eval_time: 30m, alertname: KuberelayManyRefusals, exp_alerts: []}
  - {eval_time: 30m, alertname: KuberelayLimitsHit, exp_alerts: []}
- name: a token file has expired, a plugin's credential is not asked for
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1200x40'}
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="plugin"}', values: '1200x40'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '3x40'}
  alert_rule_test:
  - {eval_time: 18m, alertname: KuberelayCredentialExpired, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayCredentialExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 has expired, or will within a minute."
        description: "It comes from a file that has not been renewed. Clients that need it get 503."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpired"
- name: a token file is renewed by an agent every 48 minutes of its hour
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '3600x48 6480x48 9360x48'}
  alert_rule_test:
  - {eval_time: 58m, alertname: KuberelayCredentialExpired, exp_alerts: []}
  - {eval_time: 100m, alertname: KuberelayCredentialExpired, exp_alerts: []}
  - {eval_time: 100m, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
- name: a token file that was renewed long ago has 30 days left
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '2592600x20'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="file", result="ok"}', values: '1x20'}
  - {series: 'kuberelay_credential_from_file{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1x20'}
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="plugin"}', values: '2592600x20'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '1x20'}
  alert_rule_test:
  - {eval_time: 9m, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayCredentialExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 expires in 29d 23h 50m 0s."
        description: "It comes from a file that has not been renewed."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpiressoon"
- name: a token file was renewed twice, and then no more
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '3600x47 6480x47 9360x70'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="file", result="ok"}', values: '_x48 1x47 2x70'}
  - {series: 'kuberelay_credential_from_file{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1x166'}
  alert_rule_test:
  - {eval_time: 47m, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
  - {eval_time: 95m, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
  - {eval_time: 145m, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
  - eval_time: 147m
    alertname: KuberelayCredentialExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 expires in 9m 0s."
        description: "It comes from a file that has not been renewed."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpiressoon"
  - eval_time: 156m
    alertname: KuberelayCredentialExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 has expired, or will within a minute."
        description: "It comes from a file that has not been renewed. Clients that need it get 503."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpired"
- name: a listener's certificate has 30 days left, and is renewed
  interval: 1m
  input_series:
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="kubectl"}', values: '2592600x20 157680000x10'}
  - {series: 'kuberelay_certificate_due_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="kubectl"}', values: '600x20 155088000x10'}
  alert_rule_test:
  - {eval_time: 9m, alertname: KuberelayCertificateExpiresSoon, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayCertificateExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", kind: "listener", name: "kubectl", severity: "warning"}
      exp_annotations:
        summary: "The listener certificate of kubectl on bastion-1:9801 expires in 29d 23h 50m 0s."
        description: "Nothing has renewed it."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycertificateexpiressoon"
  - {eval_time: 22m, alertname: KuberelayCertificateExpiresSoon, exp_alerts: []}
- name: an agent renews the relay's certificate of one hour, and then fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="relay"}', values: '3600x39 6000x39 8400x70'}
  - {series: 'kuberelay_certificate_due_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="relay"}', values: '2700x39 5100x39 7500x70'}
  alert_rule_test:
  - {eval_time: 41m, alertname: KuberelayCertificateExpiresSoon, exp_alerts: []}
  - {eval_time: 79m, alertname: KuberelayCertificateExpiresSoon, exp_alerts: []}
  - {eval_time: 124m, alertname: KuberelayCertificateExpiresSoon, exp_alerts: []}
  - eval_time: 131m
    alertname: KuberelayCertificateExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", kind: "relay", severity: "warning"}
      exp_annotations:
        summary: "The relay certificate on bastion-1:9801 expires in 9m 0s."
        description: "Nothing has renewed it."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycertificateexpiressoon"
  - {eval_time: 138m, alertname: KuberelayCertificateExpired, exp_alerts: []}
  - eval_time: 140m
    alertname: KuberelayCertificateExpired
    exp_alerts: []
- name: an issuer goes down after an hour, and stays down
  interval: 1m
  input_series:
  - {series: 'kuberelay_issuer_up{job="kuberelay", instance="bastion-1:9801", issuer="https://login.example.org"}', values: '1x60 0x1445'}
  - {series: 'kuberelay_issuer_keys_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", issuer="https://login.example.org"}', values: '86400+60x60 90000x1445'}
  alert_rule_test:
  - {eval_time: 70m, alertname: KuberelayIssuerUnreachable, exp_alerts: []}
  - eval_time: 80m
    alertname: KuberelayIssuerUnreachable
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", issuer: "https://login.example.org", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 cannot fetch the keys of issuer https://login.example.org."
        description: "Its tokens are accepted for 24 hours after the last fetch, unless it changes its keys. People may be unable to log in."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayissuerunreachable"
  - {eval_time: 23h, alertname: KuberelayIssuerKeysExpired, exp_alerts: []}
  - eval_time: 25h3m
    alertname: KuberelayIssuerKeysExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", issuer: "https://login.example.org", severity: "critical"}
      exp_annotations:
        summary: "All tokens of issuer https://login.example.org are refused."
        description: "Its keys could not be fetched since the start, or for 24 hours. Hosts: bastion-1:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayissuerkeysexpired"
- name: a plugin fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '3x40'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="error"}', values: '0x10 0+1x30'}
  alert_rule_test:
  - {eval_time: 13m, alertname: KuberelayCredentialRefreshFailing, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayCredentialRefreshFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "plugin", severity: "warning"}
      exp_annotations:
        summary: "Credential plugin of bastion-1:9801 cannot be renewed."
        description: "Its plugin, or the API server that issues it, has failed every time for 15 minutes. The current credential is used until it expires; then its clients get 503."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialrefreshfailing"
- name: a plugin fails now and then
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '0+1x40'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="error"}', values: '0+1x40'}
  alert_rule_test:
  - {eval_time: 30m, alertname: KuberelayCredentialRefreshFailing, exp_alerts: []}
- name: clients get 503 for want of a credential
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="credential"}', values: '0x5 0+6x20'}
  alert_rule_test:
  - {eval_time: 6m, alertname: KuberelayCredentialUnavailable, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayCredentialUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", reason: "credential", severity: "warning"}
      exp_annotations:
        summary: "Clients of bastion-1:9801 fail because a credential cannot be obtained, or is refused."
        description: "Requests that have failed for that reason within 5 minutes: 30."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialunavailable"
- name: a configuration file is refused
  interval: 1m
  input_series:
  - {series: 'kuberelay_config_last_reload_successful{job="kuberelay", instance="bastion-1:9801"}', values: '1x5 0x20'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayConfigReloadFailed, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayConfigReloadFailed
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "The configuration file of bastion-1:9801 was refused."
        description: "The previous configuration is still in effect, so the change has not granted or withdrawn anything. kuberelay status says whether to correct the file or to restart."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconfigreloadfailed"
- name: a configuration file is refused, and corrected within a minute
  interval: 1m
  input_series:
  - {series: 'kuberelay_config_last_reload_successful{job="kuberelay", instance="bastion-1:9801"}', values: '1x5 0 1x20'}
  alert_rule_test:
  - {eval_time: 6m, alertname: KuberelayConfigReloadFailed, exp_alerts: []}
  - {eval_time: 12m, alertname: KuberelayConfigReloadFailed, exp_alerts: []}
- name: the webhook refuses a notice
  interval: 1m
  input_series:
  - {series: 'kuberelay_webhook_notices_total{job="kuberelay", instance="bastion-1:9801", result="lost"}', values: '0x5 1x80'}
  - {series: 'kuberelay_webhook_notices_total{job="kuberelay", instance="bastion-1:9801", result="sent"}', values: '0+1x85'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayWebhookNoticesLost, exp_alerts: []}
  - eval_time: 7m
    alertname: KuberelayWebhookNoticesLost
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", result: "lost", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 has given up notices for its webhook."
        description: "Approvers may not have heard of a request for a grant, and nobody of an emergency grant."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaywebhooknoticeslost"
  - {eval_time: 70m, alertname: KuberelayWebhookNoticesLost, exp_alerts: []}
- name: the disk of the audit log is full
  interval: 1m
  input_series:
  - {series: 'kuberelay_audit_errors_total{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 0+10x20'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayAuditFailing, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayAuditFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", severity: "critical"}
      exp_annotations:
        summary: "The audit log cannot be written."
        description: "Events are lost, or with onFailure: block, requests that change something are refused. Hosts: bastion-1:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayauditfailing"
- name: an audit event was lost yesterday
  interval: 1m
  input_series:
  - {series: 'kuberelay_audit_errors_total{job="kuberelay", instance="bastion-1:9801"}', values: '1x30'}
  alert_rule_test:
  - {eval_time: 12m, alertname: KuberelayAuditFailing, exp_alerts: []}
- name: a certificate is being replaced, then the state file cannot be written
  interval: 1m
  input_series:
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="certificate", path="/etc/kuberelay/tls.crt"}', values: '0 0 1 0x20'}
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="state file", path="/var/lib/kuberelay/state.json"}', values: '0x5 1x20'}
  alert_rule_test:
  - {eval_time: 2m, alertname: KuberelayFileFailing, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayFileFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", what: "state file", path: "/var/lib/kuberelay/state.json", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 cannot use its state file /var/lib/kuberelay/state.json."
        description: "kuberelay status says why. Do not restart it before this is fixed, since it may not start again, or lose revocations."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilefailing"
- name: the audit log is deleted
  interval: 1m
  input_series:
  - {series: 'kuberelay_file_restored_total{job="kuberelay", instance="bastion-1:9801", what="audit log", path="/var/log/kuberelay/audit.jsonl"}', values: '0x5 1x30'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayFileRestored, exp_alerts: []}
  - eval_time: 7m
    alertname: KuberelayFileRestored
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", what: "audit log", path: "/var/log/kuberelay/audit.jsonl", severity: "warning"}
      exp_annotations:
        summary: "The audit log /var/log/kuberelay/audit.jsonl of bastion-1:9801 was deleted or changed by another program."
        description: "kuberelay has made it anew. The earlier events of a deleted audit log are gone."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayfilerestored"
  - {eval_time: 25m, alertname: KuberelayFileRestored, exp_alerts: []}
- name: the directory of recordings is gone for a while
  interval: 1m
  input_series:
  - {series: 'kuberelay_recording_writable{job="kuberelay", instance="bastion-1:9801"}', values: '1x5 0x10 1x10'}
  - {series: 'kuberelay_recording_writable{job="kuberelay", instance="bastion-2:9801"}', values: '1x5 0 1x20'}
  alert_rule_test:
  - {eval_time: 6m, alertname: KuberelayRecordingFailing, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayRecordingFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", severity: "critical"}
      exp_annotations:
        summary: "Shells cannot be recorded."
        description: "Shells of grants with record are refused; with onFailure: ignore they run without a record. Hosts: bastion-1:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingfailing"
  - {eval_time: 18m, alertname: KuberelayRecordingFailing, exp_alerts: []}
- name: a recording fails among many that are complete
  interval: 1m
  input_series:
  - {series: 'kuberelay_recordings_total{job="kuberelay", instance="bastion-1:9801", result="complete"}', values: '0+5x30'}
  - {series: 'kuberelay_recordings_total{job="kuberelay", instance="bastion-1:9801", result="failed"}', values: '0x5 1x25'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayShellsNotRecorded, exp_alerts: []}
  - eval_time: 7m
    alertname: KuberelayShellsNotRecorded
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", result: "failed", severity: "warning"}
      exp_annotations:
        summary: "Shells on bastion-1:9801 have no complete recording: failed."
        description: "It happened in the last 15 minutes. The shells were refused or ended; with onFailure: ignore some may have run without a record."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayshellsnotrecorded"
  - {eval_time: 25m, alertname: KuberelayShellsNotRecorded, exp_alerts: []}
- name: disks of recordings fill, or retention comes first
  interval: 1m
  input_series:
  # maxTotalBytes is more than the disk has.
  - {series: 'kuberelay_recording_free_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '1000-1x120'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '0+1x120'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '5000x120'}
  # Another program fills the disk.
  - {series: 'kuberelay_recording_free_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '1000-1x120'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '500x120'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '500x120'}
  # maxTotalBytes is reached first.
  - {series: 'kuberelay_recording_free_bytes{job="kuberelay", instance="bastion-3:9801"}', values: '1000-1x120'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-3:9801"}', values: '0+1x120'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-3:9801"}', values: '500x120'}
  # The oldest recordings make room.
  - {series: 'kuberelay_recording_free_bytes{job="kuberelay", instance="bastion-4:9801"}', values: '100x120'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-4:9801"}', values: '500x120'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-4:9801"}', values: '500x120'}
  alert_rule_test:
  - {eval_time: 55m, alertname: KuberelayRecordingDiskFilling, exp_alerts: []}
  - eval_time: 70m
    alertname: KuberelayRecordingDiskFilling
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "The disk of recordings on bastion-1:9801 is filling."
        description: "At the pace of the last 6 hours it is full within a day, and maxTotalBytes will not prevent that. Shells then cannot be recorded."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingdiskfilling"
    - exp_labels: {job: "kuberelay", instance: "bastion-2:9801", severity: "warning"}
      exp_annotations:
        summary: "The disk of recordings on bastion-2:9801 is filling."
        description: "At the pace of the last 6 hours it is full within a day, and maxTotalBytes will not prevent that. Shells then cannot be recorded."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingdiskfilling"
- name: recordings that may not be removed take the quota
  interval: 1m
  input_series:
  - {series: 'kuberelay_recording_protected_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '800x5 900x15'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '1000x20'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-1:9801"}', values: '1000x20'}
  - {series: 'kuberelay_recording_protected_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '300x20'}
  - {series: 'kuberelay_recording_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '1000x20'}
  - {series: 'kuberelay_recording_max_bytes{job="kuberelay", instance="bastion-2:9801"}', values: '1000x20'}
  alert_rule_test:
  - {eval_time: 10m, alertname: KuberelayRecordingQuotaFilling, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayRecordingQuotaFilling
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "Recordings on bastion-1:9801 that may not be removed are near maxTotalBytes."
        description: "Those that are running or younger than minAge take 90% of it. When they reach it, shells cannot be recorded."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrecordingquotafilling"
- name: a peer dies
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_failed_peers{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 1x20'}
  - {series: 'kuberelay_gossip_failed_peers{job="kuberelay", instance="bastion-2:9801"}', values: '0x25'}
  alert_rule_test:
  - {eval_time: 9m, alertname: KuberelayPeerFailed, exp_alerts: []}
  - eval_time: 12m
    alertname: KuberelayPeerFailed
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 has lost peers."
        description: "Peers that disappeared without leaving: 1. That fails no request, but drains and revocations do not reach those peers."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypeerfailed"
- name: one of three peers sees only one of the others
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-1:9801"}', values: '2x5 1x30'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-2:9801"}', values: '2x35'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-3:9801"}', values: '2x35'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayPeersMissing, exp_alerts: []}
  - eval_time: 25m
    alertname: KuberelayPeersMissing
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 does not see all peers."
        description: "It sees fewer instances than Prometheus does. Drains and revocations on one side do not reach the other."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaypeersmissing"
- name: a peer is upgraded
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_failed_peers{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 1x2 0x30'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-1:9801"}', values: '2x5 1x3 2x30'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-2:9801"}', values: '2x35'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-3:9801"}', values: '2x5 _x3 2x30'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayPeerFailed, exp_alerts: []}
  - {eval_time: 30m, alertname: KuberelayPeersMissing, exp_alerts: []}
- name: packets are filtered
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_udp_blocked_peers{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 2x20'}
  - {series: 'kuberelay_gossip_udp_blocked_peers{job="kuberelay", instance="bastion-2:9801"}', values: '0 1 0x23'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayGossipUDPBlocked, exp_alerts: []}
  - eval_time: 17m
    alertname: KuberelayGossipUDPBlocked
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "UDP from bastion-1:9801 does not reach its peers."
        description: "Peers that respond over TCP but not over UDP: 2. Updates take seconds longer, and peers are sometimes considered dead."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipudpblocked"
- name: a peer has another key
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_ignored_total{job="kuberelay", instance="bastion-1:9801", reason="key"}', values: '0x5 0+60x30'}
  - {series: 'kuberelay_gossip_ignored_total{job="kuberelay", instance="bastion-1:9801", reason="unknown_kind"}', values: '0+60x35'}
  alert_rule_test:
  - {eval_time: 14m, alertname: KuberelayGossipForeign, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayGossipForeign
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", reason: "key", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 receives gossip that does not belong to its mesh: key."
        description: "It has been ignoring traffic to its gossip port for 10 minutes. A peer may have a different key or label, or an address that is not allowed."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipforeign"
- name: two nodes have one name
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_name_conflicts_total{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 0+1x20'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayGossipNameConflict, exp_alerts: []}
  - eval_time: 10m
    alertname: KuberelayGossipNameConflict
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "Two peers of bastion-1:9801 have the same node name."
        description: "Each replaces the other, and what one reports is attributed to the other."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipnameconflict"
- name: a host loses the network of the API servers
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_isolated_upstreams{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 3x20'}
  - {series: 'kuberelay_gossip_isolated_upstreams{job="kuberelay", instance="bastion-2:9801"}', values: '0x25'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayIsolated, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayIsolated
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 is cut off from API servers that its peers reach."
        description: "API servers that it sees DOWN, and most peers see up: 3. The fault is in that host's network, not in the servers."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayisolated"
- name: an API server dies, and one host knows it first
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_isolated_upstreams{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 1 0x20'}
  alert_rule_test:
  - {eval_time: 9m, alertname: KuberelayIsolated, exp_alerts: []}
- name: one host goes through its peers for long, another for a moment
  interval: 1m
  input_series:
  - {series: 'kuberelay_relayed_connections{job="kuberelay", instance="bastion-1:9801", cluster="prod", peer="bastion-2"}', values: '0x2 4x2 0x20'}
  - {series: 'kuberelay_relayed_connections{job="kuberelay", instance="bastion-1:9801", cluster="prod", peer="bastion-3"}', values: '0x5 4x20'}
  - {series: 'kuberelay_relayed_connections{job="kuberelay", instance="bastion-2:9801", cluster="prod", peer="bastion-3"}', values: '0x5 2x1 0x20'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayRelaying, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayRelaying
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 reaches cluster prod through a peer."
        description: "Its own way to the API servers has failed. Its clients depend on a second host."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrelaying"
- name: a firewall closes the port of one peer's relay
  interval: 1m
  input_series:
  - {series: 'kuberelay_relay_peer_reachable{job="kuberelay", instance="bastion-1:9801", peer="bastion-2"}', values: '1x2 0x25'}
  - {series: 'kuberelay_relay_peer_reachable{job="kuberelay", instance="bastion-1:9801", peer="bastion-3"}', values: '1x28'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayRelayUnusable, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayRelayUnusable
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", peer: "bastion-2", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 cannot use the relay of bastion-2."
        description: "If it were cut off from a cluster, it could not go through that peer."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrelayunusable"
- name: somebody else has the port of gossip
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_running{job="kuberelay", instance="bastion-1:9801"}', values: '0x20'}
  - {series: 'kuberelay_gossip_running{job="kuberelay", instance="bastion-2:9801"}', values: '0 1x20'}
  alert_rule_test:
  - {eval_time: 4m, alertname: KuberelayGossipNotRunning, exp_alerts: []}
  - eval_time: 6m
    alertname: KuberelayGossipNotRunning
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 does not take part in gossip."
        description: "It cannot listen for peers, and keeps trying. That fails no request, but drains and revocations are not exchanged with other hosts."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaygossipnotrunning"
- name: one host of three was not given the new configuration
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_drifted_peers{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 2x60'}
  - {series: 'kuberelay_gossip_drifted_peers{job="kuberelay", instance="bastion-2:9801"}', values: '0x5 1x20 0x40'}
  alert_rule_test:
  - {eval_time: 30m, alertname: KuberelayConfigDrift, exp_alerts: []}
  - eval_time: 40m
    alertname: KuberelayConfigDrift
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 and its peers have different configurations."
        description: "Peers whose configuration has differed for 30 minutes: 2. A client's rights may depend on the host."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconfigdrift"

# Just below a threshold, just before an alert's time, and just after its window.
- name: refusals are below one a second
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="unauthenticated"}', values: '0+48x40'}
  alert_rule_test:
  - {eval_time: 30m, alertname: KuberelayManyRefusals, exp_alerts: []}
- name: refusals have been many for eight minutes
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="unauthenticated"}', values: '0x5 0+120x30'}
  alert_rule_test:
  - {eval_time: 16m, alertname: KuberelayManyRefusals, exp_alerts: []}
- name: a client is a little over its limit, for half an hour
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="limit"}', values: '0x5 0+12x30 360x40'}
  - {series: 'kuberelay_limited_total{job="kuberelay", instance="bastion-1:9801", client="script"}', values: '0x5 0+12x30 360x40'}
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayLimitsHit, exp_alerts: []}
  - eval_time: 30m
    alertname: KuberelayLimitsHit
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", client: "script", severity: "warning"}
      exp_annotations:
        summary: "Client script is over its limits on bastion-1:9801."
        description: "Its requests have been rejected with 429 for 15 minutes. Clients retry them later, so they are slow but seldom see an error."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaylimitshit"
  - {eval_time: 42m, alertname: KuberelayLimitsHit, exp_alerts: []}
- name: a token file expires within a minute
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1190x40'}
  alert_rule_test:
  - {eval_time: 18m, alertname: KuberelayCredentialExpired, exp_alerts: []}
  - eval_time: 19m
    alertname: KuberelayCredentialExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 has expired, or will within a minute."
        description: "It comes from a file that has not been renewed. Clients that need it get 503."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpired"
- name: a plugin failed, and nobody asked it since
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '3x60'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="error"}', values: '0x10 0+1x5 5x40'}
  alert_rule_test:
  - {eval_time: 40m, alertname: KuberelayCredentialRefreshFailing, exp_alerts: []}
- name: a plugin succeeded until half an hour ago
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '0+1x10 10x60'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="error"}', values: '0+1x70'}
  alert_rule_test:
  - eval_time: 40m
    alertname: KuberelayCredentialRefreshFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "plugin", severity: "warning"}
      exp_annotations:
        summary: "Credential plugin of bastion-1:9801 cannot be renewed."
        description: "Its plugin, or the API server that issues it, has failed every time for 15 minutes. The current credential is used until it expires; then its clients get 503."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialrefreshfailing"
- name: a credential could not be had for a minute
  interval: 1m
  input_series:
  - {series: 'kuberelay_denied_total{job="kuberelay", instance="bastion-1:9801", reason="credential"}', values: '0x5 0+6x20'}
  alert_rule_test:
  - {eval_time: 8m, alertname: KuberelayCredentialUnavailable, exp_alerts: []}
- name: a process is restarted every quarter of an hour
  interval: 1m
  input_series:
  - {series: 'process_start_time_seconds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x15 1960x15 2920x15 3880x15 4840x10'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x80'}
  alert_rule_test:
  - {eval_time: 66m, alertname: KuberelayRestarting, exp_alerts: []}
- name: the peer with another key was ten minutes ago
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_ignored_total{job="kuberelay", instance="bastion-1:9801", reason="key"}', values: '0x5 0+60x30 1800x30'}
  alert_rule_test:
  - {eval_time: 45m, alertname: KuberelayGossipForeign, exp_alerts: []}
- name: two nodes had one name half an hour ago
  interval: 1m
  input_series:
  - {series: 'kuberelay_gossip_name_conflicts_total{job="kuberelay", instance="bastion-1:9801"}', values: '0x5 0+1x5 5x60'}
  alert_rule_test:
  - {eval_time: 40m, alertname: KuberelayGossipNameConflict, exp_alerts: []}

# A failed scrape ("stale") does not restart an alert's pending time; if an instance
# is gone for good, its alerts end.
- name: a scrape fails while an API server is DOWN and a file is refused
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="DOWN"}', values: '1x2 stale 1x10'}
  - {series: 'kuberelay_config_last_reload_successful{job="kuberelay", instance="bastion-1:9801"}', values: '0x2 stale 0x10'}
  alert_rule_test:
  - eval_time: 6m
    alertname: KuberelayUpstreamDown
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", cluster: "prod", upstream: "10.0.0.12:6443", state: "DOWN", severity: "warning"}
      exp_annotations:
        summary: "API server 10.0.0.12:6443 of cluster prod is DOWN, as seen from bastion-1:9801."
        description: "It has not responded for 5 minutes. Its requests go to other servers, if any are left."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayupstreamdown"
  - eval_time: 6m
    alertname: KuberelayConfigReloadFailed
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "The configuration file of bastion-1:9801 was refused."
        description: "The previous configuration is still in effect, so the change has not granted or withdrawn anything. kuberelay status says whether to correct the file or to restart."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayconfigreloadfailed"
- name: a failed scrape neither resolves an alert nor adds one
  interval: 1m
  input_series:
  - {series: 'kuberelay_issuer_keys_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", issuer="corp"}', values: '0x31 stale'}
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="revocation list", path="/etc/crl"}', values: '1x31 stale'}
  - {series: 'kuberelay_gossip_isolated_upstreams{job="kuberelay", instance="bastion-1:9801"}', values: '2x31 stale'}
  - {series: 'kuberelay_recording_writable{job="kuberelay", instance="bastion-1:9801"}', values: '0x31 stale'}
  - {series: 'kuberelay_credential_refused{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1x31 stale'}
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '600x31 stale'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="file", result="ok"}', values: '1x31 stale'}
  - {series: 'kuberelay_credential_from_file{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '1x31 stale'}
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="plugin"}', values: '600x31 stale'}
  - {series: 'kuberelay_credential_refresh_total{job="kuberelay", instance="bastion-1:9801", credential="plugin", result="ok"}', values: '1x31 stale'}
  - {series: 'kuberelay_client_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", client="ann", kind="token"}', values: '600x31 stale'}
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="client-ca"}', values: '600x31 stale'}
  - {series: 'kuberelay_certificate_due_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="client-ca"}', values: '0x31 stale'}
  - {series: 'kuberelay_client_crl_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", listener="team"}', values: '600x31 stale'}
  - {series: 'kuberelay_issuer_up{job="kuberelay", instance="bastion-1:9801", issuer="corp"}', values: '0x31 stale'}
  - {series: 'kuberelay_relayed_connections{job="kuberelay", instance="bastion-1:9801", peer="b"}', values: '1x31 stale'}
  - {series: 'kuberelay_relay_peer_reachable{job="kuberelay", instance="bastion-1:9801", peer="b"}', values: '0x31 stale'}
  - {series: 'kuberelay_gossip_running{job="kuberelay", instance="bastion-1:9801"}', values: '0x31 stale'}
  - {series: 'kuberelay_gossip_drifted_peers{job="kuberelay", instance="bastion-1:9801"}', values: '1x31 stale'}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{alertstate="firing", alertname!="KuberelayAbsent"})
    eval_time: 32m
    exp_samples:
    - {labels: '{alertname="KuberelayCertificateExpired"}', value: 1}
    - {labels: '{alertname="KuberelayCertificateExpiresSoon"}', value: 1}
    - {labels: '{alertname="KuberelayClientCredentialExpiresSoon"}', value: 1}
    - {labels: '{alertname="KuberelayConfigDrift"}', value: 1}
    - {labels: '{alertname="KuberelayCredentialExpired"}', value: 1}
    - {labels: '{alertname="KuberelayCredentialExpiresSoon"}', value: 1}
    - {labels: '{alertname="KuberelayCredentialRefused"}', value: 1}
    - {labels: '{alertname="KuberelayFileFailing"}', value: 1}
    - {labels: '{alertname="KuberelayGossipNotRunning"}', value: 1}
    - {labels: '{alertname="KuberelayIsolated"}', value: 1}
    - {labels: '{alertname="KuberelayIssuerKeysExpired"}', value: 1}
    - {labels: '{alertname="KuberelayIssuerUnreachable"}', value: 1}
    - {labels: '{alertname="KuberelayRecordingFailing"}', value: 1}
    - {labels: '{alertname="KuberelayRelayUnusable"}', value: 1}
    - {labels: '{alertname="KuberelayRelaying"}', value: 1}
    - {labels: '{alertname="KuberelayRevocationListExpired"}', value: 1}
    - {labels: '{alertname="KuberelayRevocationListExpiresSoon"}', value: 1}
    - {labels: '{alertname="KuberelayRevocationsAtRisk"}', value: 1}
- name: the last sample of an instance is its only bad one
  interval: 1m
  input_series:
  - {series: 'kuberelay_issuer_keys_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", issuer="corp"}', values: '_x3 0 stale'}
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="revocation list", path="/etc/crl"}', values: '_x3 1 stale'}
  - {series: 'kuberelay_gossip_isolated_upstreams{job="kuberelay", instance="bastion-1:9801"}', values: '_x3 2 stale'}
  - {series: 'kuberelay_recording_writable{job="kuberelay", instance="bastion-1:9801"}', values: '_x3 0 stale'}
  - {series: 'kuberelay_credential_refused{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '_x3 1 stale'}
  promql_expr_test:
  - expr: count by (alertstate) (last_over_time(ALERTS{alertname!="KuberelayAbsent"}[10m]))
    eval_time: 10m
    exp_samples:
    - {labels: '{alertstate="pending"}', value: 6}
- name: an instance is gone
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.11:6443", state="DOWN"}', values: '1x20 stale'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.12:6443", state="MISCONFIGURED"}', values: '1x20 stale'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.13:6443", state="DEGRADED"}', values: '1x20 stale'}
  - {series: 'kuberelay_config_last_reload_successful{job="kuberelay", instance="bastion-1:9801"}', values: '0x20 stale'}
  - {series: 'kuberelay_gossip_failed_peers{job="kuberelay", instance="bastion-1:9801"}', values: '1x20 stale'}
  - {series: 'kuberelay_gossip_udp_blocked_peers{job="kuberelay", instance="bastion-1:9801"}', values: '1x20 stale'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-1:9801"}', values: '1x20 stale'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-2:9801"}', values: '2x40'}
  - {series: 'kuberelay_gossip_peers{job="kuberelay", instance="bastion-3:9801"}', values: '2x40'}
  - {series: 'process_open_fds{job="kuberelay", instance="bastion-1:9801"}', values: '900x20 stale'}
  - {series: 'process_max_fds{job="kuberelay", instance="bastion-1:9801"}', values: '1000x20 stale'}
  - {series: 'kuberelay_build_info{job="kuberelay", instance="bastion-1:9801"}', values: '1x20 stale'}
  alert_rule_test:
  - {eval_time: 24m, alertname: KuberelayUpstreamDown, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayUpstreamMisconfigured, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayUpstreamDegraded, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayConfigReloadFailed, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayPeerFailed, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayGossipUDPBlocked, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayPeersMissing, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayFilesNearLimit, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
  - {eval_time: 24m, alertname: KuberelayNoRedundancy, exp_alerts: []}

# Recording rules keep the labels of the target.
- name: recordings
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", outcome="served"}', values: '0+60x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", outcome="failed_by_cluster"}', values: '0+20x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="fine", outcome="served"}', values: '0+60x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="fine", outcome="failed_by_cluster"}', values: '0x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="quiet", outcome="served"}', values: '5x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", env="x", cluster="quiet", outcome="failed_by_cluster"}', values: '0x20'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="prod", client="alice", verb="get", group="", resource="pods", code="200"}', values: '0+60x20'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="prod", client="bob", verb="list", group="", resource="pods", code="504"}', values: '0+20x20'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="quiet", client="bob", verb="list", group="", resource="pods", code="200"}', values: '5x20'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="fine", client="bob", verb="list", group="", resource="pods", code="200"}', values: '0+60x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", state="DOWN"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="b", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="b", state="DOWN"}', values: '1x20'}
  - {series: 'kuberelay_upstream_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", le="0.1"}', values: '0+10x20'}
  - {series: 'kuberelay_upstream_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", le="0.2"}', values: '0+20x20'}
  - {series: 'kuberelay_upstream_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", le="+Inf"}', values: '0+20x20'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="prod", verb="get", le="0.1"}', values: '0+10x20'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", listener="me", cluster="prod", verb="get", le="0.1"}', values: '0+10x20'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", listener="team", cluster="prod", verb="get", le="+Inf"}', values: '0+10x20'}
  - {series: 'kuberelay_request_duration_seconds_bucket{job="kuberelay", instance="bastion-1:9801", env="x", listener="me", cluster="prod", verb="get", le="+Inf"}', values: '0+10x20'}
  promql_expr_test:
  - expr: round(60 * cluster:kuberelay_requests:rate5m{cluster="prod"}, 0.001)
    eval_time: 10m
    exp_samples: [{labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod"}', value: 80}]
  - expr: 60 * client:kuberelay_requests:rate5m{client="alice"}
    eval_time: 10m
    exp_samples: [{labels: '{job="kuberelay", instance="bastion-1:9801", env="x", client="alice"}', value: 60}]
  - expr: cluster:kuberelay_requests_failed:ratio_rate5m
    eval_time: 10m
    exp_samples:
    - {labels: 'cluster:kuberelay_requests_failed:ratio_rate5m{job="kuberelay", instance="bastion-1:9801", env="x", cluster="fine"}', value: 0}
    - {labels: 'cluster:kuberelay_requests_failed:ratio_rate5m{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod"}', value: 0.25}
  - expr: cluster:kuberelay_upstreams:count
    eval_time: 10m
    exp_samples: [{labels: 'cluster:kuberelay_upstreams:count{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod"}', value: 2}]
  - expr: cluster:kuberelay_upstreams_usable:sum
    eval_time: 10m
    exp_samples: [{labels: 'cluster:kuberelay_upstreams_usable:sum{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod"}', value: 1}]
  - expr: round(upstream_quantile:kuberelay_upstream_duration_seconds:rate5m, 0.001)
    eval_time: 10m
    exp_samples:
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", quantile="0.5"}', value: 0.1}
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", quantile="0.9"}', value: 0.18}
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", upstream="a", quantile="0.99"}', value: 0.198}
  - expr: round(cluster_verb_quantile:kuberelay_request_duration_seconds:rate5m, 0.001)
    eval_time: 10m
    exp_samples:
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", verb="get", quantile="0.5"}', value: 0.05}
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", verb="get", quantile="0.9"}', value: 0.09}
    - {labels: '{job="kuberelay", instance="bastion-1:9801", env="x", cluster="prod", verb="get", quantile="0.99"}', value: 0.099}
- name: a tenth of the requests fails on two hosts
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+540x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+60x15 900x14'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-2:9801", cluster="prod", outcome="served"}', values: '0+540x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-2:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+60x15 900x14'}
  alert_rule_test:
  - {eval_time: 4m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 19m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - eval_time: 6m
    alertname: KuberelayErrorRatioHigh
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "Requests for cluster prod fail."
        description: "10% of them fail, or are throttled by the cluster. That began at least 4 minutes ago."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayerrorratiohigh"
- name: the own credentials of two clients fail, and another client is served
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+60x12'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0+60x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+1200x12'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '_ 600+600x11'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="cy"}', values: '_ 600+600x11'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 12m
    exp_samples: []
- name: the own credential of a client fails, and the others pause
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0 5x11'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0 5x11'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+600x12'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '_ 600+600x11'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 12m
    exp_samples: []
- name: the own credentials of two clients fail for the first time, minutes apart
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0 5x11'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0 5x11'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '100x3 105x4 110x3'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '0x3 5x8'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="cy"}', values: '0x8 5x3'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 12m
    exp_samples: []
- name: a client without a credential keeps retrying after a short outage
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+60x12'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0+60x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+600x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x2 60 120 180 240x6'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '0+600x12'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 12m
    exp_samples: []
- name: the own credentials of three clients fail
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+60x12'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0+60x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+1800x12'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '_ 600+600x11'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="cy"}', values: '_ 600+600x11'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="di"}', values: '_ 600+600x11'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 7m
    exp_samples: [{labels: '{}', value: 1}]
- name: the own credential of the only client fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0 5x11'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob", code="200"}', values: '0 5x11'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+600x12'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '_ 600+600x11'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 7m
    exp_samples: [{labels: '{}', value: 1}]
- name: a client without a credential keeps retrying while a tenth of the other requests fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+54x12'}
  - {series: 'kuberelay_requests_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="ann", code="200"}', values: '0+54x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_kuberelay"}', values: '0+600x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+6x12'}
  - {series: 'kuberelay_unshared_credential_failures_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", client="bob"}', values: '_ 600+600x11'}
  promql_expr_test:
  - expr: count(count_over_time(ALERTS{alertname="KuberelayErrorRatioHigh"}[12m]))
    eval_time: 7m
    exp_samples: [{labels: '{}', value: 1}]
- name: a certificate of a client has expired
  interval: 1m
  input_series:
  - {series: 'kuberelay_client_credential_expiry_timestamp_seconds{job="kuberelay", client="ann", kind="certificate"}', values: '0x6'}
  alert_rule_test:
  - eval_time: 6m
    alertname: KuberelayClientCredentialExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", client: "ann", kind: "certificate", severity: "warning"}
      exp_annotations:
        summary: "A certificate of client ann has expired."
        description: "It is in use, and has not been replaced."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclientcredentialexpiressoon"
- name: four requests in a hundred fail
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+576x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+24x30'}
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
- name: the only request of the hour fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x10 1x20'}
  alert_rule_test:
  - {eval_time: 11m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 15m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 16m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
- name: all requests fail for two minutes, and then nobody calls
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x10 600 1200x20'}
  alert_rule_test:
  - {eval_time: 12m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 14m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 15m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 16m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 17m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
- name: somebody calls every four minutes, and always fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x10 1x3 2x3 3x3 4x3'}
  alert_rule_test:
  - eval_time: 19m
    alertname: KuberelayErrorRatioHigh
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "Requests for cluster prod fail."
        description: "100% of them fail, or are throttled by the cluster. That began at least 4 minutes ago."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayerrorratiohigh"
  - eval_time: 22m
    alertname: KuberelayErrorRatioHigh
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "Requests for cluster prod fail."
        description: "100% of them fail, or are throttled by the cluster. That began at least 4 minutes ago."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayerrorratiohigh"
- name: etcd is out, which pages once
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x5 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '1x5 0x20'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0x25'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x5 60+60x20'}
  alert_rule_test:
  - eval_time: 9m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
  - {eval_time: 10m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 15m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
- name: one of two hosts is cut off
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
- name: the only host of one cluster dies
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x5 stale'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '1x5 stale'}
  - {series: 'up{job="kuberelay", instance="bastion-1:9801"}', values: '1x5 0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="staging", upstream="a", state="READY"}', values: '1x35'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
  - eval_time: 30m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
- name: the roles are removed
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '1x5 0x15'}
  - {series: 'kuberelay_credential_refused{job="kuberelay", instance="bastion-1:9801", credential="prod"}', values: '0x5 1x15'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayCredentialRefused, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayCredentialRefused
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "prod", severity: "warning"}
      exp_annotations:
        summary: "A cluster refuses credential prod of bastion-1:9801."
        description: "The cluster does not accept it, or lets it act as none of its users. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialrefused"
  - eval_time: 9m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
- name: three quiet hosts learn of removed roles from a request each, which pages once
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '1x5 0x15'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x5 1x3 2x3 3x6'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-2:9801", cluster="prod"}', values: '1x7 0x13'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-2:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x7 1x3 2x3 3x4'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-3:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-3:9801", cluster="prod"}', values: '1x8 0x12'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-3:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x8 1x3 2x3 3x3'}
  promql_expr_test:
  - expr: count by (alertname) (last_over_time(ALERTS{cluster="prod", severity="critical", alertstate="firing"}[20m]))
    eval_time: 20m
    exp_samples: [{labels: '{alertname="KuberelayClusterUnavailable"}', value: 1}]
- name: requests keep failing, and no host can serve for 2 minutes at a time
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '1x6 0 0 1 0 0 1 0 0 1 0 0 1 0 0'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x5 60+60x15'}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{cluster="prod", severity="critical", alertstate="firing"})
    eval_time: 12m
    exp_samples: [{labels: '{alertname="KuberelayErrorRatioHigh"}', value: 1}]
  - expr: count by (alertname) (ALERTS{cluster="prod", severity="critical", alertstate="firing"})
    eval_time: 14m
    exp_samples: [{labels: '{alertname="KuberelayErrorRatioHigh"}', value: 1}]
- name: no API server is ready for a moment, just as the last of three rare requests fails
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x13 0 0 1x4'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0x5 1x3 2x3 3x6'}
  promql_expr_test:
  - expr: count by (alertname) (ALERTS{cluster="prod", severity="critical", alertstate="firing"})
    eval_time: 16m
    exp_samples: [{labels: '{alertname="KuberelayErrorRatioHigh"}', value: 1}]
- name: the last undrained host dies, which pages once for all clusters
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="staging", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_drained{job="kuberelay", instance="bastion-1:9801"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '1x5 stale'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="staging", upstream="a", state="READY"}', values: '1x5 stale'}
  alert_rule_test:
  - {eval_time: 7m, alertname: KuberelayAllHostsDrained, exp_alerts: []}
  - eval_time: 15m
    alertname: KuberelayAllHostsDrained
    exp_alerts:
    - exp_labels: {job: "kuberelay", severity: "critical"}
      exp_annotations:
        summary: "No undrained host is left."
        description: "For 2 minutes, each host has been drained or down, so load balancers have no host. Run kuberelay hosts undrain on one."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayallhostsdrained"
  - {eval_time: 15m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
- name: the last undrained host is cut off
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_drained{job="kuberelay", instance="bastion-1:9801"}', values: '1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '0x20'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayAllHostsDrained, exp_alerts: []}
  - eval_time: 15m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
- name: an expired certificate pages only by its own alert
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x20'}
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="kubectl"}', values: '0x20'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
- name: an issuer without keys pages only by its own alert
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x20'}
  - {series: 'kuberelay_issuer_keys_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", issuer="https://login.example.org"}', values: '0x20'}
  alert_rule_test:
  - {eval_time: 15m, alertname: KuberelayClusterUnavailable, exp_alerts: []}
- name: an issuer without keys does not hide a refused credential
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '1x20'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x20'}
  - {series: 'kuberelay_issuer_keys_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", issuer="https://login.example.org"}', values: '0x20'}
  - {series: 'kuberelay_credential_refused{job="kuberelay", instance="bastion-1:9801", credential="prod"}', values: '1x20'}
  alert_rule_test:
  - eval_time: 15m
    alertname: KuberelayClusterUnavailable
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "critical"}
      exp_annotations:
        summary: "No host can serve cluster prod."
        description: "For 2 minutes, each host has been down, drained, without a ready API server, or unable to use its credential or files. kuberelay status says which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclusterunavailable"
- name: a host stays drained
  interval: 1m
  input_series:
  - {series: 'kuberelay_host_drained{job="kuberelay", instance="bastion-1:9801"}', values: '1x40'}
  alert_rule_test:
  - {eval_time: 29m, alertname: KuberelayHostDrained, exp_alerts: []}
  - eval_time: 31m
    alertname: KuberelayHostDrained
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", severity: "warning"}
      exp_annotations:
        summary: "bastion-1:9801 has been drained for 30 minutes."
        description: "Clients and load balancers avoid it until kuberelay hosts undrain."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayhostdrained"
- name: a user's certificate is due on two hosts, and is replaced
  interval: 1m
  input_series:
  - {series: 'kuberelay_client_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", client="ann", kind="certificate"}', values: '3660x5 stale'}
  - {series: 'kuberelay_client_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-2:9801", client="ann", kind="certificate"}', values: '3660x5 stale'}
  - {series: 'kuberelay_client_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", client="ann", kind="stored"}', values: '3660x15'}
  alert_rule_test:
  - eval_time: 1m
    alertname: KuberelayClientCredentialExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", client: "ann", kind: "certificate", severity: "warning"}
      exp_annotations:
        summary: "A certificate of client ann expires in 1h 0m 0s."
        description: "It is in use, and has not been replaced."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayclientcredentialexpiressoon"
  - {eval_time: 8m, alertname: KuberelayClientCredentialExpiresSoon, exp_alerts: []}
- name: the state file cannot be written
  interval: 1m
  input_series:
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="state file", path="/s"}', values: '0x5 1x10'}
  - {series: 'kuberelay_file_failing{job="kuberelay", instance="bastion-1:9801", what="webhook URL", path="/w"}', values: '1x15'}
  alert_rule_test:
  - {eval_time: 5m, alertname: KuberelayRevocationsAtRisk, exp_alerts: []}
  - eval_time: 9m
    alertname: KuberelayRevocationsAtRisk
    exp_alerts:
    - exp_labels: {job: "kuberelay", what: "state file", severity: "critical"}
      exp_annotations:
        summary: "The state file cannot be used."
        description: "Revocations may have no effect, or be lost by a restart. Hosts: bastion-1:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationsatrisk"
- name: the listeners' certificates of two hosts expire
  interval: 1m
  input_series:
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="team"}', values: '600x20'}
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-2:9801", kind="listener", name="team"}', values: '600x20'}
  alert_rule_test:
  - eval_time: 11m
    alertname: KuberelayCertificateExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", kind: "listener", severity: "critical"}
      exp_annotations:
        summary: "A listener certificate has expired, or will within a minute."
        description: "New connections that depend on it fail. Hosts: bastion-1:9801 bastion-2:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycertificateexpired"
- name: a managed cluster lists a private address
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="lb:443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="lb:443", state="DOWN"}', values: '0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.1:443", state="READY"}', values: '0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.1:443", state="DOWN"}', values: '1x30'}
  - {series: 'kuberelay_upstream_private{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.1:443"}', values: '1x30'}
  - {series: 'kuberelay_failover_lost{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '0x30'}
  promql_expr_test:
  - eval_time: 20m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(NoRedundancy|UpstreamDown)"})
    exp_samples: []
- name: a load balancer has one server left
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="lb:443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="lb:443", state="DOWN"}', values: '0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.1:443", state="READY"}', values: '1x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.1:443", state="DOWN"}', values: '0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.2:443", state="READY"}', values: '0x30'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.2:443", state="DOWN"}', values: '1x30'}
  - {series: 'kuberelay_upstream_private{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="10.0.0.2:443"}', values: '0x30'}
  - {series: 'kuberelay_failover_lost{job="kuberelay", instance="bastion-1:9801", cluster="prod"}', values: '1x30'}
  promql_expr_test:
  - eval_time: 9m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(NoRedundancy|UpstreamDown)"})
    exp_samples: [{labels: '{alertname="KuberelayUpstreamDown"}', value: 1}]
  - eval_time: 11m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(NoRedundancy|UpstreamDown)"})
    exp_samples: [{labels: '{alertname="KuberelayNoRedundancy"}', value: 1}, {labels: '{alertname="KuberelayUpstreamDown"}', value: 1}]
- name: a certificate is due after ten minutes, with a day left
  interval: 1m
  input_series:
  - {series: 'kuberelay_certificate_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="team"}', values: '87000x30'}
  - {series: 'kuberelay_certificate_due_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", kind="listener", name="team"}', values: '600x30'}
  promql_expr_test:
  - eval_time: 9m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(CertificateExpiresSoon)"})
    exp_samples: []
  - eval_time: 11m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(CertificateExpiresSoon)"})
    exp_samples: [{labels: '{alertname="KuberelayCertificateExpiresSoon"}', value: 1}]
- name: half of the requests are for a broken metrics-server
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+60x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+60x30'}
  - {series: 'kuberelay_isolated_errors_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", kind="aggregated_api"}', values: '0+60x30'}
  promql_expr_test:
  - eval_time: 9m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ErrorRatioHigh|AggregatedAPIFailing)"})
    exp_samples: []
  alert_rule_test:
  - {eval_time: 20m, alertname: KuberelayErrorRatioHigh, exp_alerts: []}
  - {eval_time: 9m, alertname: KuberelayAggregatedAPIFailing, exp_alerts: []}
  - eval_time: 20m
    alertname: KuberelayAggregatedAPIFailing
    exp_alerts:
    - exp_labels: {job: "kuberelay", cluster: "prod", severity: "warning"}
      exp_annotations:
        summary: "An aggregated API of cluster prod fails."
        description: "For 10 minutes, requests for an API such as metrics.k8s.io have failed. That does not affect other APIs. kubectl get apiservices shows which."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayaggregatedapifailing"
- name: a broken metrics-server hides no other failures
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0+50x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+1010x30'}
  - {series: 'kuberelay_isolated_errors_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", kind="aggregated_api"}', values: '0+1000x30'}
  promql_expr_test:
  - eval_time: 20m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ErrorRatioHigh|AggregatedAPIFailing)"})
    exp_samples: [{labels: '{alertname="KuberelayAggregatedAPIFailing"}', value: 1}, {labels: '{alertname="KuberelayErrorRatioHigh"}', value: 1}]
- name: a client repeats an invalid apply
  interval: 1m
  input_series:
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="served"}', values: '0x30'}
  - {series: 'kuberelay_request_outcomes_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", outcome="failed_by_cluster"}', values: '0+60x30'}
  - {series: 'kuberelay_isolated_errors_total{job="kuberelay", instance="bastion-1:9801", cluster="prod", kind="invalid_request"}', values: '0+60x30'}
  promql_expr_test:
  - eval_time: 20m
    expr: count by (alertname) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ErrorRatioHigh|AggregatedAPIFailing)"})
    exp_samples: []
- name: all API servers hang, so no alert says that clients are served, until one server is back
  interval: 1m
  input_series:
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="READY"}', values: '0x20 1x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="a", state="DEGRADED"}', values: '1x20 0x20'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-1:9801", cluster="prod", upstream="b", state="READY"}', values: '0x41'}
  - {series: 'kuberelay_relayed_connections{job="kuberelay", instance="bastion-1:9801", cluster="prod", peer="bastion-2"}', values: '2x41'}
  promql_expr_test:
  - expr: count by (alertname, cluster) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ClusterUnavailable|NoRedundancy|Relaying)"})
    eval_time: 18m
    exp_samples:
    - {labels: '{alertname="KuberelayClusterUnavailable", cluster="prod"}', value: 1}
  - expr: count by (alertname, cluster) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ClusterUnavailable|NoRedundancy|Relaying)"})
    eval_time: 40m
    exp_samples:
    - {labels: '{alertname="KuberelayNoRedundancy", cluster="prod"}', value: 1}
    - {labels: '{alertname="KuberelayRelaying", cluster="prod"}', value: 1}
- name: a host is down that has dropped the cluster old, and is the only one with staging
  interval: 1m
  input_series:
  - {series: 'up{job="kuberelay", instance="bastion-1:9801"}', values: '1x20 0x10'}
  - {series: 'up{job="kuberelay", instance="bastion-2:9801"}', values: '1x31'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="old"}', values: '1x5 stale'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-1:9801", cluster="staging"}', values: '1x20 stale'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-2:9801", cluster="staging"}', values: '1x5 stale'}
  - {series: 'kuberelay_host_can_serve{job="kuberelay", instance="bastion-2:9801", cluster="prod"}', values: '1x31'}
  - {series: 'kuberelay_upstream_state{job="kuberelay", instance="bastion-2:9801", cluster="prod", upstream="a", state="READY"}', values: '1x31'}
  promql_expr_test:
  - expr: count by (alertname, cluster) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ClusterUnavailable|NoRedundancy|Relaying)"})
    eval_time: 20m
    exp_samples: []
  - expr: count by (alertname, cluster) (ALERTS{alertstate="firing", alertname=~"Kuberelay(ClusterUnavailable|NoRedundancy|Relaying)"})
    eval_time: 30m
    exp_samples:
    - {labels: '{alertname="KuberelayClusterUnavailable", cluster="staging"}', value: 1}
