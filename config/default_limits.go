package config

import (
	"fmt"
	"reflect"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// applyDefaultLimits gives each client the default of every limit that it does not set. Only the
// document can tell which those are, since 0 is a value too.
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
}
