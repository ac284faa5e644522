package recording

import (
	"fmt"
	"strings"
	"testing"
)

func TestVerifyReadsEventsAfterAHoleInTheAuditLog(t *testing.T) {
	r := newRig(t, Config{})
	result := r.run("output")
	event := fmt.Sprintf(`{"annotations":{%q:%q,%q:%q}}`+"\n", AnnotationChain, result.Chain, AnnotationDirectory, result.Directory)
	for _, size := range []int{0, 100, 2 * maxEntry} {
		t.Run(fmt.Sprint(size, " bytes"), func(t *testing.T) {
			report, err := verifyOne(t.Context(), r.path(), strings.NewReader(strings.Repeat("\x00", size)+event))
			must(t, err)
			equal(t, report.Anchored, 1)
		})
	}
}
