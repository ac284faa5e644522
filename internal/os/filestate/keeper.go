package filestate

import (
	"errors"
	"sync/atomic"

	"go.uber.org/zap"
)

// Kept is a file that the process relies on while it runs.
type Kept struct {
	What string // such as "state file"
	Path string
	// Keep checks the file, and recreates it if necessary and possible, which it reports as restored. An
	// error says why the file cannot be used now.
	Keep func() (restored bool, err error)
}

// Logged wraps an error of [Kept.Keep] that the [Keeper] should not log, because the code that owns the file
// logs both the failure and the recovery.
type Logged struct{ Err error }

func (l Logged) Error() string { return l.Err.Error() }

// Report is the status of a [Kept] file.
type Report struct {
	What, Path string
	Err        error  // why it cannot be used; nil if it can
	Restored   uint64 // how often it was recreated
}

// Keeper checks and restores files, and reports changes in their status.
type Keeper struct {
	Log   *zap.Logger
	Event func(text string) // gets a sentence for operators about each change

	reports atomic.Pointer[[]Report]
}

// Reports returns the results of the last round, which must not be modified. It never blocks.
func (k *Keeper) Reports() []Report {
	if reports := k.reports.Load(); reports != nil {
		return *reports
	}
	return nil
}

// Round calls [Kept.Keep] for each file, and drops the reports of all other files. Only one goroutine may
// call it.
func (k *Keeper) Round(files []Kept) {
	type key struct{ what, path string }
	before := make(map[key]Report, len(files))
	for _, r := range k.Reports() {
		before[key{r.What, r.Path}] = r
	}
	index := make(map[key]int, len(files))
	var reports []Report
	for _, f := range files {
		id := key{f.What, f.Path}
		i, listed := index[id] // several listeners may have one certificate
		if !listed {
			i = len(reports)
			index[id] = len(reports)
			reports = append(reports, Report{What: f.What, Path: f.Path, Restored: before[id].Restored})
		}
		restored, err := f.Keep()
		if restored {
			reports[i].Restored++
		}
		if reports[i].Err == nil { // the first check is that of the file's owner
			reports[i].Err = err
		}
	}
	for _, r := range reports {
		k.announce(before[key{r.What, r.Path}], r)
	}
	k.reports.Store(&reports)
}

func (k *Keeper) announce(before, after Report) {
	name := after.What + " " + after.Path
	log := k.Log.With(zap.String("what", after.What), zap.String("path", after.Path))
	switch {
	case after.Err != nil && before.Err == nil:
		if !errors.As(after.Err, new(Logged)) {
			log.Error("cannot use a file; trying again every second", zap.Error(after.Err))
		}
		k.Event(name + " cannot be used: " + after.Err.Error())
	case after.Restored > before.Restored:
		log.Warn("a file was deleted or changed by another program, and has been recreated")
		k.Event(name + " was deleted or changed, and has been recreated")
	case after.Err == nil && before.Err != nil:
		if !errors.As(before.Err, new(Logged)) {
			log.Info("a file can be used again")
		}
		k.Event(name + " can be used again")
	}
}
