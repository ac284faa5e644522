name: Bug
description: Something does not work as documented, or as with kubectl proxy.
labels: [bug]
body:
- type: textarea
  id: seen
  attributes:
    label: What did you see?
    description: The command or request, and what it printed. Log lines help.
  validations: {required: true}
- type: textarea
  id: expected
  attributes:
    label: What did you expect?
  validations: {required: true}
- type: input
  id: version
  attributes:
    label: Version
    description: The output of "kuberelay --version".
    placeholder: kuberelay v1.2.3 (go1.27.5, linux/amd64)
  validations: {required: true}
- type: textarea
  id: doctor
  attributes:
    label: The doctor's findings
    description: >-
      The output of "kuberelay doctor", for "kuberelay serve" with --config=FILE.
      It has no secrets, but names your servers, files and clients: replace what nobody should read.
    render: text
- type: input
  id: cluster
  attributes:
    label: The cluster
    description: Its version, and who runs it.
    placeholder: 1.37, three API servers, kubeadm
