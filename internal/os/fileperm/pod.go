package fileperm

import (
	"io/fs"
	"os"
	"slices"
)

// InPod reports whether this process runs in a Kubernetes pod.
func InPod() bool { return os.Getenv("KUBERNETES_SERVICE_HOST") != "" }

// Others returns the permission bits by which other users would have access to a file: those of its
// group, and of everybody. In a pod, the process's own groups are not others. Only the pod's
// containers have them, and at each mount the kubelet opens all files of a volume to the fsGroup.
func Others(info fs.FileInfo) fs.FileMode {
	if group, known := groupOf(info); known && InPod() {
		if groups, _ := os.Getgroups(); group == os.Getegid() || slices.Contains(groups, group) {
			return 0o007
		}
	}
	return 0o077
}
