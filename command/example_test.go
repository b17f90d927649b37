package command_test

import (
	"github.com/proxyfleet/fleet/command"
	"github.com/proxyfleet/fleet/provider/local"
)

// The main function of a proxyfleet that links only the provider local.
func ExampleMain() {
	command.Main(command.Program{Providers: map[string]command.ProviderType{
		"local": {New: local.New},
	}})
}
