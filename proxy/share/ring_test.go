package share

import "testing"

func TestManyRingsShareOneBound(t *testing.T) {
	var all ringUsage
	rings, bytes := make([]ring, 1024), make([]byte, 16<<10)
	for version := range uint64(50) {
		for i := range rings {
			rings[i].all = &all
			rings[i].add(event{bytes: bytes, version: version})
		}
	}
	if kept, last := all.bytes.Load(), len(rings[1023].events); kept != allRingsBytes || last != 4 {
		t.Errorf("the rings keep %d bytes, and the last one %d events; want %d and 4", kept, last, allRingsBytes)
	}
}
