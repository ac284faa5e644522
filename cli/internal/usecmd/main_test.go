package usecmd

import (
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) {
	clientcmd.RecommendedHomeFile = "/nonexistent/.kube/config" // client-go has read HOME already
	leaktest.Main(m)
}
