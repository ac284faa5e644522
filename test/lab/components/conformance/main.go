// Command conformance runs Kubernetes' end-to-end tests of sig-api-machinery. It
// takes the flags of Kubernetes' e2e.test, but leaves out the tests of all other
// groups, which take much longer to compile.
package main

import (
	"flag"
	"os"

	"github.com/onsi/ginkgo/v2"
	"github.com/onsi/gomega"
	_ "k8s.io/kubernetes/test/e2e/apimachinery" // registers the tests
	"k8s.io/kubernetes/test/e2e/framework"
)

// exit is what Ginkgo reports a failure to, after it has written its reports.
type exit struct{}

func (exit) Fail() { os.Exit(1) }

func main() {
	framework.RegisterCommonFlags(flag.CommandLine)
	framework.RegisterClusterFlags(flag.CommandLine)
	flag.Parse()
	framework.AfterReadingAllFlags(&framework.TestContext)
	gomega.RegisterFailHandler(framework.Fail)
	suite, reporter := framework.CreateGinkgoConfig()
	ginkgo.RunSpecs(exit{}, "sig-api-machinery", suite, reporter)
}
