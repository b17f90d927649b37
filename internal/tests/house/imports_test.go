package house

import "testing"

const (
	// leaves are the packages that people take one by one.
	leaves = "./secret ./proxy ./provider ./provider/monitor ./health ./lease ./gc ./discovery ./nocloud"
	// implementations stand behind a contract, and a program names those that it needs.
	implementations = "./provider/local ./provider/pod ./provider/gcp ./provider/kvm ./provider/kvm2 " +
		"./store/bolt ./lease/boltlog ./controller ./metrics"
	// suites are conformance tests that happen to be importable.
	suites = "./proxy/storetest ./provider/providertest"
	// programs put the parts together.
	programs = "./service ./command/... ./cmd/... ./examples/..."
	// tracing is what a package needs that makes spans with a TracerProvider it is given.
	tracing = " go.opentelemetry.io/otel/trace go.opentelemetry.io/otel/trace/noop go.opentelemetry.io/otel/attribute go.opentelemetry.io/otel/codes"
)

// house has the import rules. A package may import the standard library and what its row names; a package without a
// row fails, so that each new one is thought about once. What a row lets in brings its own dependencies along: those are
// for the bans. The table says what the design is. It is not edited to make a build pass.
var house = rules{
	rows: []row{
		{".", leaves + " ./reconcile ./internal/message ./internal/scheduler" + tracing,
			"the root joins the leaves; a program that embeds it links only the implementations that it names"},
		{"./internal/scheduler", "./proxy ./provider ./health ./lease ./reconcile ./internal/message k8s.io/client-go/util/workqueue" + tracing,
			"it turns events into passes, probes and candidates for leases"},
		{"./reconcile", "./secret ./proxy ./provider ./health ./internal/message" + tracing,
			"the state machine knows contracts only, and works without the queue and the lease store"},
		{"./internal/message", "",
			"the root and the state machine bound the text of providers in the same way"},

		{"./secret", "",
			"secret sits below every other package, because the model, the providers and the leases all carry credentials"},
		{"./proxy", "./secret",
			"the model and its contracts are imported by most packages, so they have no dependencies"},
		{"./provider", "./secret" + tracing,
			"the provider contract is implemented in other modules: it stands without the model, and its configuration is JSON, not YAML"},
		{"./health", "./secret ./internal/dial" + tracing,
			"the probing engine is fed and lists nothing; it dials as traffic does"},
		{"./lease", "./secret",
			"a crawler author embeds the lease store alone, and nothing else comes along"},
		{"./gc", "./secret ./provider" + tracing,
			"the sweeper compares what providers list with records that it is handed"},
		{"./provider/monitor", "./secret ./provider" + tracing,
			"the monitor runs the checks that providers offer"},
		{"./discovery", "./secret ./proxy ./lease ./provider/monitor ./discovery/internal/wire ./internal/safejson go.opentelemetry.io/otel/propagation" + tracing,
			"the HTTP API shows proxies, leases and check results; what the root or the sweeper knows it takes through small interfaces of its own"},
		{"./nocloud", "./secret github.com/kdomanski/iso9660 github.com/go-crypt/crypt/algorithm/shacrypt",
			"the seed builder is the same for every provider; it needs a disk image and a hash that crypt(3) knows"},

		{"./proxy/storetest", "./internal/testbed/poll ./secret ./proxy github.com/google/go-cmp/cmp github.com/google/go-cmp/cmp/cmpopts",
			"a suite knows the contract that it judges and no implementation"},
		{"./provider/providertest", "./internal/testbed/poll ./secret ./provider github.com/google/go-cmp/cmp github.com/google/go-cmp/cmp/cmpopts",
			"a suite knows the contract that it judges and no implementation"},

		{"./internal/follow", "",
			"documents, tokens and certificates are followed alike, whatever they hold"},
		{"./internal/pause", "",
			"packages wait in one way, which brings no dependency along"},
		{"./internal/safejson", "",
			"the API, the command line and the log escape their JSON alike"},
		{"./discovery/internal/wire", "./secret",
			"server and client share the JSON of the API, and neither shall bring the other's imports along"},
		{"./discovery/client", "./secret ./internal/pause ./lease ./discovery/internal/wire",
			"the client fulfils the lease contract over HTTP; a crawler that leases from a server needs no model and no server"},
		{"./lease/leasehttp", "./lease ./internal/route golang.org/x/net/publicsuffix golang.org/x/net/idna github.com/andybalholm/brotli github.com/klauspost/compress/zstd",
			"it serves the lease contract and works over any store of it; it decompresses pages to recognise bans"},
		{"./lease/internal/record", "./lease",
			"the logs share one encoding of records"},
		{"./gateway", "./secret ./lease ./lease/leasehttp ./gateway/internal/socks5 ./internal/authority ./internal/route ./internal/dial ./internal/pause ./internal/forward ./internal/destination",
			"the gateway works over any lease store, and knows nothing else of the fleet"},
		{"./internal/route", "./lease ./internal/blame ./internal/dial ./internal/forward ./internal/keeper ./internal/pause",
			"the request path knows a lease store, and neither of its fronts"},
		{"./internal/blame ./internal/keeper", "./lease",
			"they know leases and outcomes, and no protocol"},
		{"./internal/authority", "",
			"it issues certificates, and knows nothing of the gateway"},
		{"./gateway/internal/socks5", "",
			"it has only the messages of the protocol"},
		{"./lease/boltlog", "./secret ./lease ./lease/internal/record ./internal/boltfile go.etcd.io/bbolt/...",
			"it serves the log contract of lease, in a file of its own"},
		{"./lease/handover", "./lease ./lease/internal/record",
			"it serves the log contract of lease in memory, and leaves the transport to its caller"},
		{"./lease/internal/engine", "./secret github.com/valkey-io/valkey-go",
			"it connects to Valkey or Redis, and knows nothing of leases"},
		{"./lease/valkeylog", "./secret ./internal/pause ./lease ./lease/internal/... github.com/valkey-io/valkey-go",
			"it serves the log contract of lease in an engine"},
		{"./lease/share", "./secret ./internal/pause ./lease ./lease/valkeylog ./lease/internal/engine github.com/valkey-io/valkey-go",
			"it serves the lease contract through an engine, without the HTTP API"},
		{"./store/bolt", "./secret ./proxy ./internal/boltfile go.etcd.io/bbolt/...",
			"a store serves the contract of proxy, and turns the reasons of the reconciler into Events"},
		{"./internal/boltfile", "go.etcd.io/bbolt/...",
			"two files are bbolt's, and both need the same checks, whatever they hold"},
		{"./manifest/internal/proxylist", "./proxy",
			"the syntax of lists needs only the endpoint of the model"},
		{"./manifest", "./secret ./proxy ./lease golang.org/x/net/idna golang.org/x/net/publicsuffix ./manifest/internal/proxylist ./internal/follow go.yaml.in/yaml/v3",
			"documents become declarations, secrets and rules for targets; it works without the reconciler"},

		{"./internal/dial", "./secret",
			"probes and traffic reach a proxy in the same way, and classify its failures alike"},
		{"./internal/forward ./internal/destination", "golang.org/x/sys/unix",
			"the provider local and the gateway relay and refuse by the same rules"},
		{"./provider/local", "./secret ./provider ./internal/forward ./internal/destination",
			"a provider knows its contract and its backend"},
		{"./provider/pod", "./secret ./internal/pause ./provider ./nocloud k8s.io/...",
			"a provider knows its contract and its backend; the Squid in a pod is configured as that on a machine"},
		{"./provider/gcp", "./secret ./internal/pause ./provider ./nocloud cloud.google.com/... google.golang.org/... github.com/googleapis/... " +
			"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp go.opentelemetry.io/otel/metric/noop go.opentelemetry.io/otel/propagation" + tracing,
			"a provider knows its contract and its backend; what otelhttp would take from global state it is given"},
		{"./provider/gcp/gcptest", "cloud.google.com/go/compute/apiv1/computepb google.golang.org/protobuf/...",
			"a backend to test against knows the messages of the API and nothing of the provider"},
		{"./provider/kvm", "./secret ./provider ./nocloud ./provider/internal/libvirt golang.org/x/crypto/ssh/... github.com/digitalocean/go-libvirt/...",
			"a provider knows its contract and its backend; what both libvirt providers need alike is shared, neither knows the other"},
		{"./provider/kvm2", "./secret ./provider ./nocloud ./provider/internal/libvirt golang.org/x/crypto/ssh/... github.com/digitalocean/go-libvirt/..." + tracing,
			"a provider knows its contract and its backend; what both libvirt providers need alike is shared, neither knows the other"},
		{"./provider/internal/libvirt", "./secret ./internal/pause ./provider ./nocloud golang.org/x/crypto/ssh/... github.com/digitalocean/go-libvirt/... libvirt.org/go/libvirtxml",
			"a provider knows its contract and its backend; libvirt's own types of its XML spare us ours"},
		{"./provider/internal/libvirt/libvirttest", "./internal/testbed/poll ./internal/testbed/testenv ./secret ./provider ./provider/providertest ./provider/internal/libvirt ./internal/testbed/hypervisor libvirt.org/go/libvirtxml",
			"both libvirt providers pass the same tests, over the same hypervisor; it knows neither"},

		{"./api/v1alpha1", "./secret ./proxy ./provider/monitor k8s.io/apimachinery/...",
			"the Kubernetes objects are thin wrappers round the model and the check result"},
		{"./controller", "./secret ./internal/pause ./proxy ./reconcile ./provider/monitor ./api/v1alpha1 k8s.io/...",
			"it serves the store contract over the API server, and turns the reasons of the reconciler into Events"},
		{"./metrics", leaves + " github.com/prometheus/...",
			"it fulfils the recorder interfaces of the leaves; the root's has only plain types"},

		{"./internal/testbed/double", "./secret ./proxy",
			"a double knows only the contract that it serves"},
		{"./internal/testbed/hypervisor", "",
			"it starts a hypervisor for tests"},
		{"./internal/testbed/poll", "",
			"the tests of any package may wait with it"},
		{"./internal/testbed/rfc9110", "",
			"the gateway and the provider local pass the same cases, on sockets alone"},
		{"./internal/testbed/programs", "",
			"it finds the programs of other projects that tests run"},
		{"./internal/testbed/cluster", "./internal/testbed/programs",
			"it starts a Kubernetes cluster for tests, and knows it by its programs alone"},
		{"./internal/testbed/testenv", "./internal/testbed/programs ./internal/testbed/cluster",
			"it gives tests what they need from outside this module"},
		{"./internal/testbed/valkeytest", "./lease ./internal/testbed/poll ./internal/testbed/testenv github.com/valkey-io/valkey-go",
			"it runs engines for tests, and judges any lease store by its contract"},
		{"./internal/testbed/world", "./internal/pause ./internal/testbed/poll ./internal/testbed/testenv",
			"its sites and proxies judge the program from outside, so they share none of its protocols"},
		{"./hack/testenv/k8s/cluster", "./internal/testbed/cluster",
			"it runs the cluster of the tests for experiments"},
		{"./internal/tests/house ./internal/tests/guides ./internal/tests/released ./internal/tests/scale ./internal/tests/traffic ./internal/tests/walk ./deploy", "",
			"they hold nothing but tests"},
		{"./hack/testenv/libvirt/guest", "sigs.k8s.io/yaml",
			"the tiny guest reads cloud-config, and is no part of the product"},
		{"./service", ". " + leaves + " ./store/bolt ./lease/boltlog ./metrics ./manifest ./internal/follow ./internal/pause" + tracing,
			"it assembles one fleet; providers, other stores and the command line are the program's choice"},
		{"./command", ". " + leaves + " ./service ./gateway ./internal/authority ./lease/leasehttp ./internal/route ./internal/destination ./internal/follow ./internal/pause ./lease/handover ./manifest ./metrics ./store/bolt ./discovery/client ./command/internal/... github.com/spf13/..." + tracing,
			"the command line adds flags, listeners and signals to the service; the large parts are its parameters"},
		{"./command/internal/remote", "./secret ./internal/pause ./lease ./discovery/client ./command/internal/cli ./command/internal/smallfile " +
			"./internal/keeper ./internal/safejson github.com/spf13/... golang.org/x/sys/unix golang.org/x/term go.yaml.in/yaml/v3",
			"the client commands know a server by its HTTP API only"},
		{"./command/internal/cli", "./secret ./command/internal/smallfile github.com/spf13/...",
			"the server's and the client's commands share it, so it knows neither"},
		{"./command/internal/clustermode", ". ./proxy ./discovery ./provider/monitor github.com/spf13/..." + tracing,
			"the contract of the cluster mode has no Kubernetes type"},
		{"./command/internal/serving ./command/internal/logging ./command/internal/smallfile", "./command/internal/smallfile ./internal/follow ./internal/safejson" + tracing,
			"listeners, log and files of a process do not depend on the fleet"},
		{"./command/kubernetes", "./command ./command/internal/... ./controller ./api/v1alpha1 k8s.io/... github.com/google/uuid github.com/spf13/... go.opentelemetry.io/...",
			"the cluster mode is the only part of the command line that calls Kubernetes"},
		{"./command/valkey", "./secret ./command ./lease/valkeylog",
			"it is the only part of the command line that links the client of the engine"},
		{"./command/tracing", "go.opentelemetry.io/... github.com/go-logr/logr",
			"it sets up the OpenTelemetry SDK, and knows nothing of the fleet"},
		{"./cmd/...", "...",
			"the binary joins everything"},
		{"./examples/...", "...",
			"an example shows how parts are joined"},
	},

	bans: []ban{
		{who: "./secret", never: "...",
			why: "it imports nothing at all, the standard library included, so that no package has a reason to avoid it"},
		{who: "./lease", never: "net/http",
			why: "a crawler that only leases links no HTTP stack for it; leasehttp is where HTTP comes in"},
		{who: "./...", except: ". " + programs, never: ".",
			why: "a part that needs the root cannot be taken alone"},
		{who: "./...", except: programs, never: implementations,
			why: "an implementation is chosen by the program, never by a library package"},
		{who: ". " + leaves, never: "k8s.io/api/... k8s.io/apimachinery/pkg/apis/... k8s.io/apimachinery/pkg/runtime/... k8s.io/client-go/kubernetes/... " +
			"k8s.io/client-go/dynamic/... k8s.io/client-go/rest/... sigs.k8s.io/controller-runtime/... cloud.google.com/... google.golang.org/...",
			why: "a fleet on one machine links neither Kubernetes nor a cloud"},
		{who: "./...", except: "./metrics ./service ./command ./command/valkey ./command/kubernetes ./command/tracing ./cmd/... ./examples/provider/cmd/fleet ./examples/quickstart", never: "github.com/prometheus/...",
			why: "packages tell their recorders, and the binary decides where the figures go"},
		{who: "./service ./command ./command/internal/... ./examples/...",
			never: "k8s.io/api/... k8s.io/apimachinery/pkg/apis/... k8s.io/client-go/rest/... cloud.google.com/... google.golang.org/api/... " +
				"google.golang.org/grpc/... github.com/digitalocean/go-libvirt/...",
			why: "Kubernetes, cloud SDKs and gRPC take minutes to compile, so only a program that names them links them"},
		{who: "./cmd/... ./controller", never: "k8s.io/client-go/kubernetes/... k8s.io/client-go/informers/...",
			why: "each typed client links the types of all API groups"},
		{who: "./...", except: "./lease/internal/engine ./lease/valkeylog ./lease/share ./command/valkey ./internal/testbed/valkeytest ./cmd/...", never: "github.com/valkey-io/valkey-go/...",
			why: "only a program that names the engine links its client"},
		{who: "./service ./command/...", never: "./provider/local ./provider/pod ./provider/gcp ./provider/kvm ./provider/kvm2",
			why: "provider types are parameters"},
		{who: "./secret ./proxy ./lease", never: "go.opentelemetry.io/...",
			why: "they make no spans"},
		{who: "./...", except: "./provider/gcp ./command/kubernetes ./command/tracing ./cmd/...", never: "go.opentelemetry.io/otel go.opentelemetry.io/contrib/...",
			why: "the global package is state that a library must not touch, and it brings net/http and the propagators along; " +
				"gcp wraps its HTTP transport"},
		{who: "./...", except: "./command/tracing ./cmd/...", never: "go.opentelemetry.io/otel/sdk/... go.opentelemetry.io/otel/exporters/...",
			why: "who exports traces, and where to, is the binary's decision"},
		{who: "./...", except: suites + " ./internal/testbed/poll ./internal/testbed/rfc9110 ./internal/testbed/testenv ./internal/testbed/valkeytest ./internal/testbed/world ./provider/internal/libvirt/libvirttest ./examples/provider/cloud/cloudtest ./examples/internal/crawltest", never: "testing",
			why: "a package that imports testing puts its flags into every program"},
	},
}

func TestImports(t *testing.T) {
	for _, problem := range house.problems(loadGraph(t)) {
		t.Error(problem)
	}
}
