package errorstream

import (
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Placeholder is what the error stream holds until the Status arrives.
const Placeholder = " "

// success is the Status of a command that has exited with 0.
const success = `{"metadata":{},"status":"Success"}`

// maxCause bounds the cause in a reason.
const maxCause = 1 << 10

// Reason tells a user why kuberelay ends an exec session.
func Reason(cause error) string {
	return "kuberelay has ended the exec session: " + message.CutWith(cause.Error(), maxCause, "[cut]")
}

// Failure returns the [Reason] as a Status, which kubectl prints as an error.
func Failure(cause error) []byte {
	failure := metav1.Status{Status: metav1.StatusFailure, Reason: metav1.StatusReasonInternalError, Message: Reason(cause)}
	status, _ := json.Marshal(failure) // strings always marshal
	return status
}
