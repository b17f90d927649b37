package auth_test

import (
	"fmt"
	"log"

	"github.com/proxyfleet/fleet/auth"
)

// A file of clients gives each token a name and a role. The API and the gateway take such clients in their configuration.
func Example() {
	clients, err := auth.Parse(`
# NAME  ROLE     TOKEN
prices  gateway  4f1c9a7e52d84b06a3c1
oncall  admin    b82d60e3a9f1457c8e04
`)
	if err != nil {
		log.Fatal(err)
	}
	for _, token := range []string{"4f1c9a7e52d84b06a3c1", "a guess"} {
		if client, ok := auth.Identify(token, func() []auth.Client { return clients }, nil); ok {
			fmt.Println(client.Name, "has the role", client.Role)
		} else {
			fmt.Println("unknown token")
		}
	}
	// Output:
	// prices has the role gateway
	// unknown token
}
