// Package nocloud builds the input that cloud-init reads at a machine's first boot.
//
// [VendorData] returns a script that turns a stock cloud image into a forward proxy. For datasources without vendor-data, [Combine]
// joins it with the user's document. A [Seed] is the disk of the NoCloud datasource. [SquidFiles] configures an installed Squid, as in
// a container. The formats are described at https://docs.cloud-init.io/en/latest/
//
// The vendor-data is a shell script, because a user's runcmd would replace that of a cloud-config. It installs Squid, because tinyproxy
// cannot block destinations by address.
package nocloud
