package gateway_test

import (
	"context"
	"log"
	"net"

	"github.com/proxyfleet/fleet/discovery/client"
	"github.com/proxyfleet/fleet/gateway"
)

// A gateway for the programs of this machine, in front of a fleet's API.
func Example() {
	fleet, err := client.New(client.Config{BaseURL: "http://127.0.0.1:8090"})
	if err != nil {
		log.Fatal(err)
	}
	listener, err := net.Listen("tcp", "127.0.0.1:8888")
	if err != nil {
		log.Fatal(err)
	}
	g, err := gateway.New(gateway.Config{Store: fleet, Ports: []gateway.Port{{Listener: listener}}})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(g.Run(context.Background()))
}
