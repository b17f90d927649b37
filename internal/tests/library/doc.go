// Package library holds nothing but tests. They use the root package as an importer does, with stores, providers and probers of their own.
package library
