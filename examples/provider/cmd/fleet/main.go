// Command fleet is proxyfleet with the provider of the example cloud.
package main

import (
	"github.com/proxyfleet/fleet/command"
	examplecloud "github.com/proxyfleet/fleet/examples/provider"
)

func main() {
	command.Main(command.Program{Providers: map[string]command.ProviderType{
		"example": {New: examplecloud.New, Outlives: true},
	}})
}
