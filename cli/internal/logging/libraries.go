package logging

import (
	"fmt"

	"github.com/go-logr/logr"
	"go.uber.org/zap"
	"k8s.io/klog/v2"
)

// CaptureLibraries redirects klog, which client-go and related libraries use,
// and the standard logger to log, as warnings. Both are global: call it once,
// from main. restore undoes it for the standard logger.
//
// klog's verbosity stays at zero whatever the program's own is. From 6 on,
// Kubernetes libraries print request headers, including credentials.
func CaptureLibraries(log *zap.Logger) (restore func(), err error) {
	klog.SetLogger(logr.New(sink{log.Named("client-go")}))
	return zap.RedirectStdLogAt(log, zap.WarnLevel)
}

// sink is the logr side of CaptureLibraries. klog hands its warnings over as
// Info of level 0, which is why these are warnings here.
type sink struct{ log *zap.Logger }

// unparsable begins the message of RequestInfo about a list with an invalid
// query. Any client can trigger it with every request, and it quotes parts of
// the query, which may be secret.
const unparsable = "Couldn't parse request"

func (sink) Init(logr.RuntimeInfo)  {}
func (sink) Enabled(level int) bool { return level <= 0 }

func (s sink) Info(level int, msg string, pairs ...any) {
	if s.Enabled(level) {
		s.log.Warn(msg, fields(pairs)...)
	}
}

func (s sink) Error(err error, msg string, pairs ...any) {
	if msg == unparsable {
		return
	}
	s.log.Error(msg, append(fields(pairs), zap.Error(err))...)
}

func (s sink) WithValues(pairs ...any) logr.LogSink { return sink{s.log.With(fields(pairs)...)} }
func (s sink) WithName(name string) logr.LogSink    { return sink{s.log.Named(name)} }

// fields turns logr's keys and values into fields. Only texts and numbers are
// written; for anything else, such as a header map, only its type.
func fields(pairs []any) []zap.Field {
	var fs []zap.Field
	for i := 0; i+1 < len(pairs); i += 2 {
		key := fmt.Sprint(pairs[i])
		switch v := pairs[i+1].(type) {
		case string, bool, int, int32, int64, uint, uint32, uint64, float64, error, fmt.Stringer:
			fs = append(fs, zap.Any(key, v))
		default:
			fs = append(fs, zap.String(key, fmt.Sprintf("(%T)", v)))
		}
	}
	return fs
}
