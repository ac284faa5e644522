package connlimit

const (
	// maxRoom is the limit if descriptors are plentiful.
	maxRoom = 16384
	// minRoom is the limit if there are hardly any descriptors.
	minRoom = 16
	// reserved are the descriptors kept for probes, operators, peers, logs and
	// files.
	reserved = 256
	// each is how many descriptors a client's connection may need: its own, and
	// two to API servers.
	each = 3
)

// Room is the limit that each of n servers of this process can have.
func Room(n int) int { return room(descriptors(), n) }

func room(descriptors, servers int) int {
	if descriptors == 0 {
		return maxRoom
	}
	return min(maxRoom, max(minRoom, (descriptors-reserved)/each/max(servers, 1)))
}
