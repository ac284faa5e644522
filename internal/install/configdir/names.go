package configdir

// ClientKubeconfig is the name of the kubeconfig for a machine's own users.
const ClientKubeconfig = "kubeconfig"

// PortsFile records the ports that clusters have used. It is separate from the configuration file, so that it survives manual
// edits. Every later release must be able to read it.
const PortsFile = "ports.json"

// StartsFile maps each client to the cluster in which its kubeconfig starts, so that a later kubeconfig does not move
// the client's commands to another cluster. It is separate from the configuration file, whose format has no
// field for it. Every later release must be able to read it.
const StartsFile = "start-clusters.json"

// kuberelay init writes the configuration file MainConfig, by default into PackagedDirectory.
const (
	MainConfig        = "config.yaml"
	PackagedDirectory = "/etc/kuberelay"
)
