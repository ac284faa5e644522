package command

import (
	"github.com/kuberelay/kuberelay/cli/internal/logging"
	"github.com/kuberelay/kuberelay/config"
)

// LogErrorsOnly limits client-go's logging to errors until restore is called, so that it does not
// clutter the command's output.
func LogErrorsOnly(s Streams) (restore func(), err error) {
	log, _, err := logging.New(s.Err, config.LevelError, config.FormatAuto)
	if err != nil {
		return nil, err
	}
	return logging.CaptureLibraries(log)
}
