package clients

import (
	"fmt"
	"strings"
	"testing"
)

// stern prints every line once, never reopens a log, and still finds new pods.
func TestClientStern(t *testing.T) {
	install(t, "stern")
	bothWays(t, func(t *testing.T, r *relay) {
		r.createPod("first")
		stern := r.start("stern . --namespace=$NAMESPACE --include=$NAMESPACE --color=never")
		want := "+ first › main\n"
		for i := range 10 {
			line := fmt.Sprintf("%s line %d\n", r.namespace, i)
			check(t, cluster.AppendLog(line))
			if i == 5 {
				r.kill()
			}
			stern.await(line)
			want += "first main " + line
		}
		r.createPod("second")
		stern.await(`second main \S+ line 9`)
		if got, _, _ := strings.Cut(stern.output(), "+ second"); got != want {
			t.Errorf("stern printed\n%s\nwant\n%s", got, want)
		}
	})
}
