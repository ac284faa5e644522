package textfile

import (
	"bytes"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrPEMWhiteSpace means that a key or certificate is complete, but is not PEM because of its white space.
var ErrPEMWhiteSpace = errors.New("has other white space than PEM allows, as after pasting: " +
	"put each BEGIN and END marker on a line of its own, with plain spaces and no indentation")

// CheckPEM returns [ErrPEMWhiteSpace], after the name of the text, if [RestorePEM] would find more blocks in the text.
// Use it to explain why the text could not be used.
func CheckPEM(name string, text []byte) error {
	if bytes.Equal(RestorePEM(text), text) {
		return nil
	}
	return fmt.Errorf("%s %w", name, ErrPEMWhiteSpace)
}

// RestorePEM returns the blocks of a text with the white space that PEM requires. A password manager's field, for
// example, replaces or drops line breaks. If that would yield no further block, it returns the text unchanged.
//
// Use it only for a file that no other program reads, because that program would still refuse the file.
func RestorePEM(text []byte) []byte {
	blocks := blocksInAnyWhiteSpace(string(text))
	readable := 0
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		readable++
	}
	if len(blocks) <= readable {
		return text
	}
	var restored []byte
	for _, block := range blocks {
		restored = append(restored, pem.EncodeToMemory(block)...)
	}
	return restored
}

// blocksInAnyWhiteSpace returns the complete PEM blocks that have no headers.
func blocksInAnyWhiteSpace(text string) (blocks []*pem.Block) {
	const dashes = "-----"
	for _, part := range strings.Split(text, dashes+"BEGIN")[1:] {
		label, rest, _ := strings.Cut(part, dashes)
		body, rest, _ := strings.Cut(rest, dashes+"END")
		endLabel, _, closed := strings.Cut(rest, dashes)
		words := strings.Fields(label)
		complete := closed && slices.Equal(words, strings.Fields(endLabel))
		content, err := base64.StdEncoding.DecodeString(strings.Join(strings.Fields(body), ""))
		if complete && err == nil {
			blocks = append(blocks, &pem.Block{Type: strings.Join(words, " "), Bytes: content})
		}
	}
	return blocks
}
