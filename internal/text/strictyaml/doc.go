// Package strictyaml decodes YAML into Go structs and refuses everything that is
// unknown or ambiguous: unknown or repeated fields, values of the wrong type,
// nulls, durations without a unit, tags. It reports all problems at once,
// each with its line and the path of its field. Aliases and merge keys mean the same
// as their values written out.
//
// A struct field has the name in its yaml tag; one without a tag, or with the
// tag "-", cannot be set in a document. Fields that are not in the document
// keep their values. New elements of lists, maps and pointers start with the
// values that their SetDefaults method sets, if they have one.
//
// The fields of an embedded struct belong to the outer one. The tag
// strict:"sibling" moves a field one level up: in the document, it stands next
// to the struct that contains it, not inside. Thus one Go value can be several
// sections of a file.
package strictyaml
