package fileperm

import (
	"io/fs"
	"os"
	"slices"
)

// InPod reports whether this process runs in a Kubernetes pod.
func InPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// Others returns the permission bits that give other users access to a file: the group and world bits. In a
// pod, the group bits are left out if the process is in the file's group. Only the pod's containers are in
// that group, and at each mount the kubelet gives the fsGroup access to all files of a volume.
func Others(info fs.FileInfo) fs.FileMode {
	if group, known := groupOf(info); known && InPod() {
		if groups, _ := os.Getgroups(); group == os.Getegid() || slices.Contains(groups, group) {
			return 0o007
		}
	}
	return 0o077
}
