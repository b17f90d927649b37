// Package manifest reads the YAML documents and the [Lists] that declare a fleet, and applies them to a store.
//
// The documents are the Proxies and Secrets that kubectl apply takes, and one FleetConfiguration. [Load] reads them
// strictly, and returns the problems of all files at once, each with its place. An [Applier] declares the proxies of a
// [Set] and follows changes of the files. [Secrets] holds the Secrets of the applied set.
//
// A set is accepted or refused as a whole. No error holds a value of a Secret.
package manifest
