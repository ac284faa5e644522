// Package yamledit changes a YAML file that people also edit. It keeps the file's comments, anchors and aliases.
//
// [Parse] reads a [Document], the methods of [Node] change it, and [Document.Encode] returns the new text. Encode
// fails rather than return a text with other values.
package yamledit
