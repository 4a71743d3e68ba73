// flux-wait applies the manifests on its standard input and waits for them, with the code that Flux's kustomize-controller uses.
//
// It prints Current, Failed or InProgress, and Flux's explanation on the next line. It exits with 1 only if it has no verdict.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/polling"
	"github.com/fluxcd/pkg/ssa"
	"github.com/fluxcd/pkg/ssa/utils"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

func main() {
	timeout := flag.Duration("timeout", time.Minute, "how long to wait")
	flag.Parse()

	verdict, err := applyAndWait(*timeout)
	if err != nil {
		fmt.Fprintln(os.Stderr, "flux-wait:", err)
		os.Exit(1)
	}
	fmt.Println(verdict)
}

func applyAndWait(timeout time.Duration) (string, error) {
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(clientcmd.NewDefaultClientConfigLoadingRules(), nil)
	config, err := loader.ClientConfig()
	if err != nil {
		return "", err
	}
	namespace, _, err := loader.Namespace()
	if err != nil {
		return "", err
	}
	config.QPS = -1
	kube, err := client.New(config, client.Options{})
	if err != nil {
		return "", err
	}

	objects, err := utils.ReadObjects(os.Stdin)
	if err != nil {
		return "", err
	}
	if len(objects) == 0 {
		return "", fmt.Errorf("the standard input has no manifest")
	}
	for _, object := range objects {
		object.SetNamespace(namespace)
	}

	poller := polling.NewStatusPoller(kube, kube.RESTMapper(), polling.Options{})
	manager := ssa.NewResourceManager(kube, poller, ssa.Owner{Field: "kustomize-controller", Group: "kustomize.toolkit.fluxcd.io"})
	changes, err := manager.ApplyAllStaged(context.Background(), objects, ssa.DefaultApplyOptions())
	if err != nil {
		return "", err
	}

	err = manager.WaitForSet(changes.ToObjMetadataSet(), ssa.WaitOptions{Interval: 500 * time.Millisecond, Timeout: timeout, FailFast: true})
	switch {
	case err == nil:
		return "Current", nil
	case strings.Contains(err.Error(), "status: 'Failed'"):
		return "Failed\n" + err.Error(), nil
	case strings.Contains(err.Error(), "status: 'InProgress'"):
		return "InProgress\n" + err.Error(), nil
	}
	return "", err
}
