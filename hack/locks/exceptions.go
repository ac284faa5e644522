package main

// operation is a mutex that is held during a whole operation, including its
// hooks. It may be held while hooks are called; locking it again, or in another
// order, is still reported.
type operation struct{ mutex, why string }

// operations are all exceptions in this repository.
var operations = []operation{
	{"daemon.reloader.mu", "one reload at a time: it reads the configuration and builds parts that nothing else uses yet"},
	{"enforce.Enforcer.deciding", "one decision at a time: packages grant and revocation check and record theirs under it"},
	{"grant.clientQueue.turn", "the queue in which clients wait for that lock, and which only they enter"},
}

// contexts is the package whose funcs may be called under a lock, as those of package
// context may. What they do is still followed.
const contexts = "github.com/kuberelay/kuberelay/internal/run/cancelable"

// except removes allowed findings, and adds one for each exception that is no
// longer needed.
func except(found []finding, allowed []operation) []finding {
	used := map[string]bool{}
	var left []finding
	for _, f := range found {
		excused := false
		for _, o := range allowed {
			if f.hook && f.held == o.mutex {
				used[o.mutex], excused = true, true
			}
		}
		if !excused {
			left = append(left, f)
		}
	}
	for _, o := range allowed {
		if !used[o.mutex] {
			left = append(left, finding{function: "exceptions.go", does: "lists an operation without need", held: o.mutex, why: "nothing foreign is called under it: remove the line"})
		}
	}
	return left
}
