# Situations that last days. promtool evaluates all rules at every interval, so it is an hour here.
# That suits alerts without "for", which do not depend on earlier evaluations.
rule_files: [kuberelay.rules.yml]
evaluation_interval: 1h

tests:
- name: a token for two days is not renewed for a day
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="file"}', values: '172800x1500'}
  alert_rule_test:
  - {eval_time: 23h, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
  - eval_time: 25h
    alertname: KuberelayCredentialExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", credential: "file", severity: "warning"}
      exp_annotations:
        summary: "Credential file of bastion-1:9801 expires in 23h 0m 0s."
        description: "It comes from a file that has not been renewed."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelaycredentialexpiressoon"
- name: a client certificate was renewed this morning
  interval: 1m
  input_series:
  - {series: 'kuberelay_credential_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", credential="cert"}', values: '172800x300 345600x1200'}
  alert_rule_test:
  - {eval_time: 25h, alertname: KuberelayCredentialExpiresSoon, exp_alerts: []}
- name: a revocation list is published once a day, and then no more
  interval: 10m
  input_series:
  - {series: 'kuberelay_client_crl_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", listener="kubectl"}', values: '90000x144 176400x300'}
  alert_rule_test:
  - {eval_time: 18h, alertname: KuberelayRevocationListExpired, exp_alerts: []}
  - {eval_time: 42h, alertname: KuberelayRevocationListExpired, exp_alerts: []}
  - eval_time: 49h
    alertname: KuberelayRevocationListExpired
    exp_alerts:
    - exp_labels: {job: "kuberelay", listener: "kubectl", severity: "critical"}
      exp_annotations:
        summary: "A revocation list of listener kubectl has expired, or will within a minute."
        description: "All client certificates of its authority are refused. Hosts: bastion-1:9801."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationlistexpired"
  - {eval_time: 42h, alertname: KuberelayRevocationListExpiresSoon, exp_alerts: []}
- name: a revocation list for a week is not renewed
  interval: 1h
  input_series:
  - {series: 'kuberelay_client_crl_expiry_timestamp_seconds{job="kuberelay", instance="bastion-1:9801", listener="kubectl"}', values: '604800x200'}
  alert_rule_test:
  - {eval_time: 95h, alertname: KuberelayRevocationListExpiresSoon, exp_alerts: []}
  - eval_time: 120h
    alertname: KuberelayRevocationListExpiresSoon
    exp_alerts:
    - exp_labels: {job: "kuberelay", instance: "bastion-1:9801", listener: "kubectl", severity: "warning"}
      exp_annotations:
        summary: "A revocation list of listener kubectl of bastion-1:9801 expires in 2d 0h 0m 0s."
        description: "It has not been renewed in time."
        runbook_url: "https://github.com/kuberelay/kuberelay/blob/main/docs/runbooks.md#kuberelayrevocationlistexpiressoon"
