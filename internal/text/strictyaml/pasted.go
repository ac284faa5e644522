package strictyaml

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// Wikis, chats and word processors replace quotes, hyphens and spaces with characters that look
// the same, and add invisible ones. YAML takes all of them for letters.

// describePasted names such a character and says what to do; "" for any other character.
func describePasted(r rune) string {
	var kind, advice string
	switch {
	case r <= unicode.MaxASCII:
		return ""
	case unicode.In(r, unicode.Pi, unicode.Pf) || strings.ContainsRune("\u201a\u201e\u2032\u2033", r):
		kind = "a typographic quote"
		advice = `type " or ' in its place`
	case unicode.Is(unicode.Pd, r) || r == '\u2212':
		kind = "a typographic dash"
		advice = "type - in its place"
	case r == '\u2026':
		kind = "an ellipsis"
		advice = "write the value out"
	case r == '\u00a0' || r == '\u202f':
		kind = "a no-break space"
		advice = "delete it, or type a space in its place"
	case unicode.IsSpace(r):
		kind = "an unusual space"
		advice = "delete it, or type a space in its place"
	case unicode.In(r, unicode.Cf, unicode.Cc, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector):
		kind = "an invisible character"
		advice = "delete it"
	case r >= '\uff01' && r <= '\uff5e':
		kind = "a full-width character"
		advice = "type " + string(r-'\uff01'+'!') + " in its place"
	default:
		return ""
	}
	return fmt.Sprintf("%s (%U): %s", kind, r, advice)
}

// firstPasted describes the first pasted character of a text, and returns its position, counted in
// characters from 1. The description is empty if there is none.
func firstPasted(text string) (description string, position int) {
	for _, r := range text {
		position++
		if description = describePasted(r); description != "" {
			return description, position
		}
	}
	return "", 0
}

// ExplainPasted adds to each problem the typographic or invisible character that its line of data
// has, if any. The cause of a syntax error may be on any earlier line.
func (p Problems) ExplainPasted(data []byte) {
	if len(p) == 0 {
		return
	}
	pasted := pastedByLine(string(textfile.Decode(data)))
	for _, problem := range p {
		i, onItsLine := slices.BinarySearchFunc(pasted, problem.Line, func(c pastedCharacter, line int) int { return c.line - line })
		if !onItsLine {
			if problem.Path != "" || i == 0 {
				continue
			}
			i--
		}
		c := pasted[i]
		problem.Err = fmt.Errorf("%w; line %d, column %d has %s", problem.Err, c.line, c.column, c.description)
	}
}

type pastedCharacter struct {
	line, column int // from 1
	description  string
}

// pastedByLine returns the first pasted character of each line that has one outside its comment.
func pastedByLine(text string) (all []pastedCharacter) {
	for i, line := range strings.Split(text, "\n") {
		code, _, _ := strings.Cut(" "+line, " #")
		if description, position := firstPasted(code); description != "" {
			all = append(all, pastedCharacter{i + 1, position - 1, description})
		}
	}
	return all
}

// Pasted returns a sentence for each string in a decoded value that has a typographic or invisible
// character. The sentence has the string's path, but not the string, which may be a secret.
// Fields with the tag prose:"true" are text for people, and may have such characters.
func Pasted(decoded any) []string {
	s := pastedSearch{types: map[reflect.Type]*fields{}}
	s.visit(reflect.ValueOf(decoded))
	return s.found
}

type pastedSearch struct {
	types map[reflect.Type]*fields
	path  []string
	found []string
}

func (s *pastedSearch) visit(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if description, _ := firstPasted(v.String()); description != "" {
			s.found = append(s.found, secret.Scrub(strings.Join(s.path, ""))+" has "+description)
		}
	case reflect.Pointer:
		s.visit(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			s.visitChild("["+strconv.Itoa(i)+"]", v.Index(i))
		}
	case reflect.Map:
		entries := map[string][2]reflect.Value{}
		for key, value := range v.Seq2() {
			entries[key.String()] = [2]reflect.Value{key, value}
		}
		for _, name := range slices.Sorted(maps.Keys(entries)) {
			for _, part := range entries[name] {
				s.visitChild(pathKey(name, false), part)
			}
		}
	case reflect.Struct:
		if s.types[v.Type()] == nil {
			s.types[v.Type()] = fieldsOf(v.Type())
		}
		for _, f := range s.types[v.Type()].list {
			if v.Type().FieldByIndex(f.index).Tag.Get("prose") != "true" {
				s.visitChild(pathKey(f.name, len(s.path) == 0), v.FieldByIndex(f.index))
			}
		}
	default:
	}
}

func (s *pastedSearch) visitChild(step string, v reflect.Value) {
	s.path = append(s.path, step)
	s.visit(v)
	s.path = s.path[:len(s.path)-1]
}
