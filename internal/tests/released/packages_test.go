package released

// These imports make go test compile the program's dependencies before the timeout starts. With empty caches that takes minutes.
import (
	_ "github.com/spf13/cobra"

	_ "github.com/proxyfleet/fleet/command/tracing"
	_ "github.com/proxyfleet/fleet/controller"
	_ "github.com/proxyfleet/fleet/lease/boltlog"
	_ "github.com/proxyfleet/fleet/manifest"
	_ "github.com/proxyfleet/fleet/metrics"
	_ "github.com/proxyfleet/fleet/provider/gcp"
	_ "github.com/proxyfleet/fleet/provider/kvm"
	_ "github.com/proxyfleet/fleet/provider/kvm2"
	_ "github.com/proxyfleet/fleet/provider/local"
	_ "github.com/proxyfleet/fleet/provider/pod"
	_ "github.com/proxyfleet/fleet/store/bolt"
)
