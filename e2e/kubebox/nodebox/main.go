// nodebox is kubelet or kubeadm, by the name it is called with. For tests only.
// It is apart from kubebox so that the suites without real nodes need not build it.
package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"k8s.io/component-base/cli"
	_ "k8s.io/component-base/logs/json/register"
	_ "k8s.io/component-base/metrics/prometheus/clientgo"
	kubeadm "k8s.io/kubernetes/cmd/kubeadm/app"
	kubeadmerrors "k8s.io/kubernetes/cmd/kubeadm/app/util/errors"
	kubelet "k8s.io/kubernetes/cmd/kubelet/app"
)

func main() {
	switch filepath.Base(os.Args[0]) {
	case "kubelet":
		os.Exit(cli.Run(kubelet.NewKubeletCommand(context.Background())))
	case "kubeadm":
		// The bootstrap template reads kubeadm's errors, so print them as the released program does.
		kubeadmerrors.HandleError(kubeadm.Run())
	default:
		fmt.Fprintln(os.Stderr, "call this program as kubelet or kubeadm")
		os.Exit(2)
	}
}
