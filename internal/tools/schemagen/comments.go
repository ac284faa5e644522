package main

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// module is this module's path, the prefix of its packages' paths.
const module = "github.com/kuberelay/kuberelay/"

// comments are the comments of all structs in the packages read so far.
type comments struct {
	root string
	// quote surrounds the names of fields in a description.
	quote string
	// name returns the name that a field has for the reader, or "" if it has none.
	name func(reflect.StructField) string
	// types and fields are keyed by package path, type name and, for fields,
	// field name.
	types, fields map[string]string
	read          map[string]bool
}

func newComments(root, quote string) *comments {
	return &comments{root: root, quote: quote, name: strictyaml.Name, types: map[string]string{}, fields: map[string]string{}, read: map[string]bool{}}
}

// load reads the package of t.
func (c *comments) load(t reflect.Type) error {
	pkg := t.PkgPath()
	relative, ours := strings.CutPrefix(pkg, module)
	if !ours || c.read[pkg] {
		return nil
	}
	c.read[pkg] = true
	directory := filepath.Join(c.root, filepath.FromSlash(relative))
	entries, err := os.ReadDir(directory)
	if err != nil {
		return err
	}
	files := token.NewFileSet()
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
			continue
		}
		file, err := parser.ParseFile(files, filepath.Join(directory, e.Name()), nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		c.add(pkg, file)
	}
	return nil
}

func (c *comments) add(pkg string, file *ast.File) {
	for _, decl := range file.Decls {
		group, ok := decl.(*ast.GenDecl)
		if !ok || group.Tok != token.TYPE {
			continue
		}
		for _, spec := range group.Specs {
			named, isType := spec.(*ast.TypeSpec)
			if !isType {
				continue
			}
			doc := named.Doc
			if doc == nil {
				doc = group.Doc
			}
			key := pkg + "." + named.Name.Name
			c.types[key] = doc.Text()
			if s, isStruct := named.Type.(*ast.StructType); isStruct {
				c.addFields(key, s)
			}
		}
	}
}

// addFields records the comment of each field: the one above it, or else the
// one at the end of its line. A field without any gets the comment of the field
// above it, if that mentions it.
func (c *comments) addFields(key string, s *ast.StructType) {
	above := ""
	for _, f := range s.Fields.List {
		text := cmp.Or(f.Doc.Text(), f.Comment.Text())
		for _, name := range f.Names {
			if text == "" && regexp.MustCompile(`\b`+name.Name+`\b`).MatchString(above) {
				text = above
			}
			c.fields[key+"."+name.Name] = text
		}
		above = text
	}
}

// field returns the description of a field of t.
func (c *comments) field(t reflect.Type, f reflect.StructField) string {
	return c.description(c.fields[t.PkgPath()+"."+t.Name()+"."+f.Name], t)
}

// structure returns the description of a struct.
func (c *comments) structure(t reflect.Type) string {
	return c.description(c.types[t.PkgPath()+"."+t.Name()], t)
}

// description turns a comment into one paragraph, with the names of t's fields
// as in the file.
func (c *comments) description(comment string, t reflect.Type) string {
	text := strings.Join(strings.Fields(comment), " ")
	text = link.ReplaceAllString(text, "$1")
	for f := range t.Fields() {
		if c.name(f) == "" {
			continue
		}
		pattern := `\b` + f.Name + `\b`
		if f.Name == "TLS" { // Except at its beginning, the comment means the protocol.
			pattern = "^" + pattern
		}
		text = regexp.MustCompile(pattern).ReplaceAllString(text, c.quote+c.name(f)+c.quote)
	}
	return text
}

// link is a reference of a Go comment.
var link = regexp.MustCompile(`\[([A-Za-z.]+)\]`)
