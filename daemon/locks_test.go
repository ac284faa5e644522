package daemon_test

import (
	"fmt"
	"reflect"
	"strings"
	"sync"
	"time"
	"unsafe"

	daemonlock "github.com/kuberelay/kuberelay/internal/run/lock"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// lock is a mutex somewhere in a daemon.
type lock struct {
	path string
	sync.Locker
}

// locksOf finds the mutexes that can be reached from a value through fields,
// pointers, slices and maps of this module's types. Nothing may change it
// meanwhile. Afterwards, the value waits less long for those that are held, and
// reports a part as stuck after the given grace time.
func locksOf(v any, grace time.Duration) []lock {
	w := walk{grace: grace, seen: map[unsafe.Pointer]bool{}}
	w.value(reflect.ValueOf(v), "")
	return w.found
}

type walk struct {
	grace time.Duration
	seen  map[unsafe.Pointer]bool
	found []lock
}

func (w *walk) value(v reflect.Value, path string) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() || w.seen[v.UnsafePointer()] {
			return
		}
		w.seen[v.UnsafePointer()] = true
		w.value(v.Elem(), path)
	case reflect.Interface:
		w.value(v.Elem(), path)
	case reflect.Slice, reflect.Array:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return
		}
		for i := range min(v.Len(), 2) { // the others are alike
			w.value(v.Index(i), fmt.Sprintf("%s[%d]", path, i))
		}
	case reflect.Map:
		for r := v.MapRange(); r.Next(); {
			w.value(r.Value(), path+"[…]")
		}
	case reflect.Struct:
		w.structure(v, path)
	}
}

func (w *walk) structure(v reflect.Value, path string) {
	t := v.Type()
	if !v.CanAddr() { // a value of a map
		held := reflect.New(t).Elem()
		if v.CanInterface() {
			held.Set(v)
		}
		return
	}
	at := reflect.NewAt(t, unsafe.Pointer(v.UnsafeAddr())) // without the mark that it is of an unexported field
	switch m := at.Interface().(type) {
	case *stall.Monitor:
		m.Grace = w.grace
	case *daemonlock.Mutex:
		w.found = append(w.found, lock{path, m})
		return
	case *sync.Mutex:
		w.found = append(w.found, lock{path, m})
		return
	case *sync.RWMutex:
		w.found = append(w.found, lock{path, m})
		return
	}
	if t.PkgPath() == reflect.TypeFor[stall.Query[int]]().PkgPath() && strings.HasPrefix(t.Name(), "Query[") {
		at.Elem().FieldByName("Timeout").SetInt(int64(100 * time.Millisecond))
	}
	if t.PkgPath() == "sync/atomic" && strings.HasPrefix(t.Name(), "Pointer[") {
		w.value(at.MethodByName("Load").Call(nil)[0], path)
		return
	}
	if t.PkgPath() != "" && !strings.HasPrefix(t.PkgPath(), "github.com/kuberelay/") {
		return
	}
	for i := range t.NumField() {
		f := at.Elem().Field(i)
		w.value(f, strings.TrimPrefix(path+"."+t.Field(i).Name, "."))
	}
}
