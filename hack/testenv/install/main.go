// Command install prints the paths of programs that tests run, such as kube-apiserver. It installs those that are missing, so that no
// test has to wait for a download.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/proxyfleet/fleet/internal/testbed/programs"
)

func main() {
	for _, name := range os.Args[1:] {
		found, err := programs.Find(context.Background(), name)
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		fmt.Println(found[name])
	}
}
