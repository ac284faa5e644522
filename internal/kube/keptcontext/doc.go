// Package keptcontext chooses the context of a kubeconfig that a configuration file names without one. That is
// the context that was current when kuberelay serve first used the kubeconfig, so kubectl config use-context
// changes neither a cluster nor a credential.
//
// Each loaded configuration has a [Set], which begins with the contexts that the daemon has saved. So a command
// that reads a kubeconfig through an [Entry] gets the context that the daemon uses. Only the daemon writes that
// file, with a [Saver].
//
// # Rules
//
//   - The kept context is used as long as it exists, with any edits.
//   - If it is gone, a context with the same cluster and user takes its place, as after a rename.
//   - Otherwise the current context does, if all contexts have its cluster and user, and neither was in the file
//     beside the kept ones. A tool has then written the file anew.
//   - If the saved contexts cannot be read, the current context is used only if all contexts have its cluster and
//     user.
//   - All entries that name one kubeconfig share its context. A new entry is refused while the current context has
//     another cluster or user, because its author may have meant either. The same holds for an entry with a new path,
//     if that file has the entry's earlier context too.
//
// Each refusal is a [*AmbiguousError], and ends when the entry names a context.
package keptcontext
