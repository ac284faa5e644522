package accessrecord

import (
	"encoding/json/jsontext"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// item is one JSON object of a record.
type item []byte

// timeLayout is that of an event's own times. Its width is fixed, so that readers can compare times as strings.
const timeLayout = "2006-01-02T15:04:05.000000Z"

// sections names the lists of the configuration file whose entries become items.
var sections = map[reflect.Type]string{
	reflect.TypeFor[config.Client]():         "clients",
	reflect.TypeFor[config.Cluster]():        "clusters",
	reflect.TypeFor[config.Listener]():       "listeners",
	reflect.TypeFor[auth.CredentialConfig](): "credentials",
	reflect.TypeFor[identify.IssuerConfig](): "issuers",
}

// secretFields are left out. A weak token could be guessed from its hash, and a plugin may be given a password.
var secretFields = map[reflect.Type][]string{
	reflect.TypeFor[identify.Match]():  {"tokenSHA256"},
	reflect.TypeFor[auth.ExecConfig](): {"args", "env"},
}

// encoder writes structs as JSON with the field names of the configuration file, and leaves out empty fields.
// encoding/json would use the Go names, on which the hashes that hosts compare depend.
type encoder struct {
	b      []byte
	fields map[reflect.Type][]field
}

type field struct {
	name  string
	index int
}

func newEncoder() *encoder { return &encoder{fields: make(map[reflect.Type][]field)} }

// item returns an object with a kind and the fields of the given structs.
func (e *encoder) item(kind string, structs ...any) item {
	e.b = append(e.b[:0], `{"kind":`...)
	e.text(kind)
	for _, s := range structs {
		e.members(reflect.Indirect(reflect.ValueOf(s)))
	}
	e.b = append(e.b, '}')
	return terminal.EscapeJSON(make([]byte, 0, len(e.b)), e.b)
}

func (e *encoder) fieldsOf(t reflect.Type) []field {
	fields, known := e.fields[t]
	if known {
		return fields
	}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("yaml"), ",")
		if f.Name == "Refused" { // the file cannot set it, but it disables a grant or a match
			name = "refused"
		}
		section := sections[t]
		unrelated := section != "" && name != "name" && !configdiff.DecidesAccess(section, name)
		if name != "" && name != "-" && !unrelated && !slices.Contains(secretFields[t], name) {
			fields = append(fields, field{name, f.Index[0]})
		}
	}
	e.fields[t] = fields
	return fields
}

func (e *encoder) members(v reflect.Value) {
	for _, f := range e.fieldsOf(v.Type()) {
		if value := v.Field(f.index); !isEmpty(value) {
			e.key(f.name)
			e.value(value)
		}
	}
}

// isEmpty is false for a plain number, because approvals: 0 is not the default.
func isEmpty(v reflect.Value) bool {
	if v.Kind() == reflect.Slice || v.Kind() == reflect.Map {
		return v.Len() == 0
	}
	return v.IsZero() && v.Type() != reflect.TypeFor[int]()
}

func (e *encoder) value(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		e.value(v.Elem())
	case reflect.String:
		e.text(v.String())
	case reflect.Bool:
		e.b = strconv.AppendBool(e.b, v.Bool())
	case reflect.Slice:
		e.list(v)
	case reflect.Map:
		e.mapping(v)
	case reflect.Struct:
		e.object(v)
	default:
		e.number(v.Interface())
	}
}

func (e *encoder) number(n any) {
	switch n := n.(type) {
	case config.SocketMode:
		e.text(fmt.Sprintf("%04o", uint32(n)))
	case fmt.Stringer:
		e.text(n.String())
	default:
		e.b = fmt.Append(e.b, n)
	}
}

func (e *encoder) object(v reflect.Value) {
	if t, is := reflect.TypeAssert[time.Time](v); is {
		e.text(t.UTC().Format(timeLayout))
		return
	}
	e.b = append(e.b, '{')
	if m, is := reflect.TypeAssert[identify.Match](v); is && idOf(&m) != "" {
		e.key("id")
		e.text(idOf(&m))
	}
	e.members(v)
	e.b = append(e.b, '}')
}

func (e *encoder) list(v reflect.Value) {
	e.b = append(e.b, '[')
	for i := range v.Len() {
		e.comma()
		e.value(v.Index(i))
	}
	e.b = append(e.b, ']')
}

func (e *encoder) mapping(v reflect.Value) {
	values := make(map[string]reflect.Value, v.Len())
	for key, value := range v.Seq2() {
		values[key.String()] = value
	}
	e.b = append(e.b, '{')
	for _, key := range slices.Sorted(maps.Keys(values)) {
		e.key(key)
		e.value(values[key])
	}
	e.b = append(e.b, '}')
}

func (e *encoder) key(name string) {
	e.comma()
	e.text(name)
	e.b = append(e.b, ':')
}

// comma separates a member or an element from the previous one, if there is one.
func (e *encoder) comma() {
	if last := e.b[len(e.b)-1]; last != '{' && last != '[' {
		e.b = append(e.b, ',')
	}
}

func (e *encoder) text(s string) {
	e.b, _ = jsontext.AppendQuote(e.b, s) // it replaces invalid UTF-8
}
