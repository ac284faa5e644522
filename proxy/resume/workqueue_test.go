package resume

import (
	"testing"
	"testing/synctest"
)

func TestFewWorkersStayAndNoneAfterTheLastWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ended := &NewListener(nil).queue, make(chan struct{}, 10)
		w.count(1)
		for range cap(ended) {
			go func() { w.work(); ended <- struct{}{} }()
		}
		if synctest.Wait(); len(ended) != cap(ended)-maxIdle {
			t.Errorf("%d workers stay, want %d", cap(ended)-len(ended), maxIdle)
		}
		w.count(-1)
		if synctest.Wait(); len(ended) != cap(ended) {
			t.Errorf("%d workers stay without a watch", cap(ended)-len(ended))
		}
	})
}
