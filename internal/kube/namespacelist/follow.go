package namespacelist

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// watchTime is how long one watch of all namespaces lasts. It is short, so that a server that
	// has frozen hides a new namespace only briefly.
	watchTime = 15 * time.Second
	// watchGrace is how long the API server may overrun watchTime.
	watchGrace = 5 * time.Second
	// minPause is the least time between the starts of two watches. It doubles after each failure.
	minPause = time.Second
	// giveUpAfter is how long the watches may fail before the selection counts as outdated.
	giveUpAfter = 30 * time.Second
)

// The reasons why a selection is outdated. Their texts are for the client.
var (
	ErrChanged = errors.New("the set of namespaces that you may see has changed")
	ErrUnknown = errors.New("cannot tell whether the set of namespaces that you may see has changed")
)

var errExpired = errors.New("the API server has ended the watch with an error")

// NeedsFollowing reports whether a namespace can appear that the selection should have but lacks.
func (s *Selection) NeedsFollowing() bool { return len(s.patterns) > 0 }

// Follow watches all namespaces from the version at which the client's watch begins. It returns
// [ErrChanged] when a namespace matches a pattern but is missing from the selector: a new one, or
// one that was deleted before the lookup and that the client may still have. It returns
// [ErrUnknown] if it cannot watch, and the error of ctx when that ends.
func (s *Selection) Follow(ctx context.Context) error {
	position := s.from
	pause := minPause
	var failingSince time.Time
	for {
		began := time.Now()
		err := s.advance(ctx, &position)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrChanged):
			return err
		case errors.Is(err, errExpired) && position < s.version:
			return ErrUnknown // no list can show what was deleted before the lookup
		case errors.Is(err, errExpired):
			position = 0
		}
		switch {
		case err == nil:
			failingSince = time.Time{}
			pause = minPause
		case failingSince.IsZero():
			failingSince = time.Now()
		case time.Since(failingSince) >= giveUpAfter:
			return ErrUnknown
		default:
			pause = backoff.Next(pause, minPause, 2*giveUpAfter) // gives up before this limit
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause - time.Since(began)):
		}
	}
}

// advance sends one watch, and moves position to the version of its last event. If position is 0,
// a lookup comes first.
func (s *Selection) advance(ctx context.Context, position *uint64) error {
	if *position == 0 {
		names, version, err := s.lookUp(ctx, nil)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(names, s.lacks) {
			return ErrChanged
		}
		*position = max(version, s.version)
	}
	ctx, cancel := context.WithTimeout(ctx, watchTime+watchGrace)
	defer cancel()
	target := fmt.Sprintf("%s?watch=true&allowWatchBookmarks=true&resourceVersion=%d&timeoutSeconds=%d",
		collection, *position, watchTime/time.Second)
	var result error
	status, body, err := s.get(ctx, target, metadataOnly("PartialObjectMetadata"), func(events io.Reader) {
		result = s.read(events, position)
	})
	switch {
	case err != nil:
		return err
	case status != http.StatusOK:
		return &RefusedError{status, body}
	}
	return result
}

// read reads the events of one watch until it ends.
func (s *Selection) read(events io.Reader, position *uint64) error {
	for d := json.NewDecoder(events); ; {
		var event struct {
			Type   string
			Object object
		}
		switch err := d.Decode(&event); {
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case event.Type == "ERROR":
			return errExpired
		case s.lacks(event.Object.Metadata.Name):
			return ErrChanged
		}
		*position = max(*position, event.Object.version())
	}
}

// lacks reports whether a namespace matches a pattern but is missing from the selector.
func (s *Selection) lacks(name string) bool {
	_, selected := slices.BinarySearch(s.names, name)
	return !selected && s.matches(name)
}
