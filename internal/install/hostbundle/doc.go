// Package hostbundle is the format of a bundle: the text with which a host joins an installation, or is updated.
package hostbundle
