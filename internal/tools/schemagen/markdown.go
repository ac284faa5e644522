package main

import (
	"encoding/json"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"
)

// page writes the reference: the schema's sections, each a table of its fields.
type page struct {
	top *schema
	// paths are the positions in the file of the definitions' structs. Each
	// struct is described at its first position.
	paths map[string]string
	order []string // the names of the definitions, as the page has them
}

const introduction = `# Configuration reference

This page lists every field of the YAML file that ` + "`kuberelay serve --config=FILE`" + ` reads. It is generated from the source. To create your first file, [run ` + "`kuberelay init`" + `](serve.md). To see most sections in use, read the [example configuration](https://github.com/kuberelay/kuberelay/blob/main/config/testdata/example.yaml).

To validate a file, run ` + "`kuberelay check`" + `, which lists every error with its line number. Unknown fields, wrong types, durations without a unit and fields without a value are all errors. So are [empty values that would give more access](identity-providers.md#unsafe-settings). For completion in your editor, use the JSON Schema from ` + "`kuberelay schema`" + `.

The file and ` + "`host.yaml`" + ` may have anchors, aliases, merge keys (` + "`<<`" + `) and empty documents, but no tags. A mapping's own fields win over merged ones, and an earlier merge over a later one. All aliases together may stand for 1,000,000 keys and values, and 16 MiB of text.

Ansible, Helm and Puppet rewrite values that have no quotes. kuberelay accepts what they make of large numbers (` + "`4.194304e+06`" + `) and of times with a zone. They also write the ` + "`socketMode`" + ` 0660 as 432, which kuberelay reads as 0660. Other modes are ambiguous, or are refused, as 384 for 0600 is. So ` + "`kuberelay check`" + ` advises quotes for each.

The file contains no secrets. It refers to tokens and private keys by path. All paths must be absolute.

`

// document writes the reference of the configuration file; root is the root of
// the source.
func document(w io.Writer, root string) error {
	top, err := build(root, "`")
	if err != nil {
		return err
	}
	p := page{top: top, paths: map[string]string{}}
	p.place(top, "")
	var b strings.Builder
	b.WriteString(introduction)
	p.contents(&b)
	b.WriteString("\n## Top-level fields\n\n")
	p.table(&b, top)
	for _, name := range p.order {
		p.section(&b, name)
	}
	_, err = io.WriteString(w, b.String())
	return err
}

// place records the positions of the structs in s, outer ones first within each
// section of the file.
func (p *page) place(s *schema, at string) {
	for _, name := range s.order {
		path := strings.TrimPrefix(at+"."+name, ".")
		field := s.Properties[name]
		if field.Items != nil {
			field = field.Items
			path += "[]"
		}
		def, isStruct := strings.CutPrefix(field.Ref, "#/$defs/")
		if !isStruct || p.paths[def] != "" {
			continue
		}
		p.paths[def] = path
		p.order = append(p.order, def)
		p.place(p.top.Defs[def], path)
	}
}

// contents lists the sections, each with its subsections on the same line.
func (p *page) contents(b *strings.Builder) {
	b.WriteString("- [top-level fields](#top-level-fields)")
	separator := ""
	for _, name := range p.order {
		path := p.paths[name]
		if outer(path) {
			separator = "\n- "
		}
		fmt.Fprintf(b, "%s[%s](#%s)", separator, path[strings.LastIndex(path, ".")+1:], anchor(path))
		separator = ", "
		if outer(path) {
			separator = ": "
		}
	}
	b.WriteString("\n")
}

func (p *page) section(b *strings.Builder, name string) {
	path := p.paths[name]
	def := p.top.Defs[name]
	level := "###"
	if outer(path) {
		level = "##"
	}
	fmt.Fprintf(b, "\n%s %s\n\n", level, path)
	_, plainName, _ := strings.Cut(name, ".")
	if text := withoutName(def.Description, plainName); text != "" {
		fmt.Fprintf(b, "%s\n\n", sentence(text))
	}
	p.table(b, def)
}

// table has a row for each field of s.
func (p *page) table(b *strings.Builder, s *schema) {
	b.WriteString("| Field | Type | Default | Description |\n|---|---|---|---|\n")
	first := map[string]string{} // of those that have one description
	for _, name := range s.order {
		field := s.Properties[name]
		text := withoutName(field.Description, name)
		text, standard := withoutDefault(text, field.Default)
		if s.requires(name) {
			standard = "**required**"
			text = strings.TrimSuffix(text, " Required.")
		}
		if other := first[field.Description]; other != "" && text != "" {
			text = "see `" + other + "`."
		} else {
			first[field.Description] = name
		}
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", name, p.kind(field), standard, sentence(text))
	}
}

func (s *schema) requires(name string) bool {
	return slices.Contains(s.Required, name)
}

// kind describes the form of a field's value.
func (p *page) kind(s *schema) string {
	switch {
	case s.Ref != "":
		path := p.paths[strings.TrimPrefix(s.Ref, "#/$defs/")]
		return fmt.Sprintf("[fields](#%s)", anchor(path))
	case s.Items != nil && s.Items.Ref != "":
		path := p.paths[strings.TrimPrefix(s.Items.Ref, "#/$defs/")]
		return fmt.Sprintf("[list](#%s)", anchor(path))
	case s.Items != nil:
		return "list: " + p.kind(s.Items)
	case s.Const != "":
		return "`" + s.Const + "`"
	case s.Enum != nil:
		return "`" + strings.Join(s.Enum, "`, `") + "`"
	case s.Pattern == durationPattern:
		return "duration"
	case s.Pattern == hedgePattern:
		return "duration, `auto`, `off`"
	case s.Format == "date-time":
		return "time"
	case s.Type == "object": // of any names
		values, _ := s.AdditionalProperties.(*schema)
		return "map: " + p.kind(values)
	}
	if kind, one := s.Type.(string); one {
		return kind
	}
	return "string"
}

// value writes a default as the file does.
func value(v any) string {
	if r := reflect.ValueOf(v); r.Kind() == reflect.String {
		return r.String()
	}
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	var list []string
	if json.Unmarshal(text, &list) == nil {
		for i, item := range list { // In single quotes, where YAML has no escapes.
			list[i] = "'" + item + "'"
		}
		return "[" + strings.Join(list, ", ") + "]"
	}
	return string(text)
}

// verb matches what may follow the name at the beginning of a comment: "Name is
// …", "Name identifies …".
var verb = regexp.MustCompile(`^([a-z]+s|are) `)

// withoutName removes the name at the beginning of a description, which is
// usual for Go comments.
func withoutName(text, name string) string {
	rest, found := strings.CutPrefix(text, "`"+name+"` ")
	if !found {
		rest, found = strings.CutPrefix(text, name+" ")
	}
	if !found || !verb.MatchString(rest) {
		return text
	}
	rest = strings.TrimPrefix(rest, "is ")
	return strings.TrimPrefix(rest, "are ")
}

// stated matches the last sentence of a description if it only states a
// default.
var stated = regexp.MustCompile(` Default ([^ ]+|[0-9]+ (s|ms|m|h))\.$`)

// withoutDefault moves a default from the end of a description to its own
// column; v is the schema's default, or nil.
func withoutDefault(text string, v any) (rest, standard string) {
	said := stated.FindStringSubmatch(text)
	switch {
	case v != nil:
		standard = "`" + value(v) + "`"
		if said != nil && strings.Trim(strings.ReplaceAll(said[1], " ", ""), `"`) == value(v) {
			text = strings.TrimSuffix(text, said[0])
		}
	case said != nil:
		standard = said[1]
		text = strings.TrimSuffix(text, said[0])
	}
	return text, standard
}

// code matches code spans, which Markdown does not change, and characters that
// it interprets.
var code = regexp.MustCompile("`[^`]*`|[*_|<]")

// escape keeps Markdown from interpreting characters in a comment.
func escape(text string) string {
	return code.ReplaceAllStringFunc(text, func(found string) string {
		if len(found) > 1 {
			return found
		}
		return `\` + found
	})
}

// sentence capitalizes a description and escapes it for Markdown.
func sentence(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return escape(strings.ToUpper(text[:size]) + text[size:])
}

// outer reports whether a section is at the top level of the file.
func outer(path string) bool { return !strings.Contains(path, ".") }

// anchor is the anchor that GitHub generates for a heading.
func anchor(heading string) string {
	return strings.ToLower(regexp.MustCompile(`[^A-Za-z0-9-]`).ReplaceAllString(heading, ""))
}
