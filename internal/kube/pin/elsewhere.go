package pin

import (
	"slices"

	"go.uber.org/zap"
)

// howToSwitch ends every message about a change that was not followed.
const howToSwitch = "To switch, restart the command; to follow every change, add --follow-kubeconfig"

// elsewhereError is returned in place of a kubeconfig that must not be used.
type elsewhereError struct {
	reason     string
	tokenFiles []string // that the kubeconfig names
}

func (e *elsewhereError) Error() string { return "the kubeconfig leads elsewhere: " + e.reason }

// Withholds reports whether a token file must not be read again either, because it may hold the
// other cluster's token now. Package auth recognises the error by this method.
func (e *elsewhereError) Withholds(tokenFile string) bool {
	return slices.Contains(e.tokenFiles, tokenFile)
}

func (e *elsewhereError) warn(log *zap.Logger, server string) {
	log.Warn("the kubeconfig no longer leads to the cluster that this command started with; staying with that cluster. "+howToSwitch,
		zap.String("server", server), zap.String("reason", e.reason))
}
