// Package docs runs the commands in the documentation, exactly as written and
// in order, on a real control plane: every block of README.md and docs/*.md
// that is marked sh. placements_test.go lists the sections that run on the
// installation of another page.
//
// It uses its own network, mount and process namespaces, in which /etc, /run,
// /var/log and /var/lib can be written without affecting the host, the users
// alice and bob exist, and the API servers have the addresses given in the
// documents. That requires root; without it, the tests report which blocks were
// not run. KUBERELAY_E2E_BINARY names a kuberelay to use in place of building one.
//
// Instructions for the tests are in a comment on the line before a block, which
// a reader does not see:
//
//	<!-- not run: REASON -->          it is not run
//	<!-- not run (WORD): REASON -->   its commands that begin with WORD are not
//	<!-- as: USER -->                 who types it; else root does
//	<!-- on: MACHINE -->              where root types it, in hosts.md; see machines_test.go
//	<!-- file: PATH -->               the block is the content of a file
//	<!-- append: PATH -->             the same, at the end of the file
//	<!-- add: PATH -->                the same, in place of the file's line that equals its first,
//	                                  and of the indented lines below that
//	<!-- output -->                   what the block before it prints, line by line;
//	                                  a line may end in … where it goes on
//
// A comment within a block that begins with "# …" is something that the reader
// does by other means; commands_test.go does it in their place.
package docs
