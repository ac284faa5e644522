package config

import (
	"fmt"
	"math"
	"reflect"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// burstSeconds caps the inherited burst of a client that sets a lower rate, at this many seconds'
// worth of requests. It is the ratio of burst to rate in the defaultLimits that kuberelay init writes.
const burstSeconds = 5

// applyDefaultLimits gives each client the default of every limit that it does not set. It looks for
// unset limits in the YAML document, because 0 is a valid value.
func (f *File) applyDefaultLimits(document *strictyaml.Document, p *problems) {
	if err := f.DefaultLimits.Validate(); err != nil {
		p.addFields("defaultLimits", err)
		return // otherwise each client would have the same problems
	}
	for field, value := range reflect.ValueOf(f.DefaultLimits).Fields() {
		for i := range f.Clients {
			if !document.Has(fmt.Sprintf("clients[%d].limits.%s", i, field.Tag.Get("yaml"))) {
				reflect.ValueOf(&f.Clients[i].Limits).Elem().FieldByIndex(field.Index).Set(value)
			}
		}
	}
	for i := range f.Clients {
		own := &f.Clients[i].Limits
		usual := f.DefaultLimits.RequestsPerSecond
		slower := own.RequestsPerSecond > 0 && (own.RequestsPerSecond < usual || usual == 0)
		if slower && document.Has("defaultLimits.burst") && !document.Has(fmt.Sprintf("clients[%d].limits.burst", i)) {
			own.Burst = int(min(float64(own.Burst), math.Ceil(burstSeconds*own.RequestsPerSecond)))
		}
	}
}
