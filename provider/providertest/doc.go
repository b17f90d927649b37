// Package providertest is the conformance suite of [provider.Provider], and an in-memory provider for tests of code that uses
// providers.
//
// A provider's test passes a [Harness] for its backend to [Run]:
//
//	func TestConformance(t *testing.T) {
//		providertest.Run(t, func(t testing.TB) providertest.Harness {
//			cloud := startCloud(t)
//			return providertest.Harness{
//				Open:     func(t testing.TB, fleet string) provider.Provider { return open(t, cloud, fleet) },
//				Request:  func() provider.Request { return provider.Request{Port: 3128} },
//				Outlives: true,
//				Inject:   cloud.Inject,
//			}
//		})
//	}
//
// Each case has its own backend. A case that needs a feature which the harness does not offer is skipped with the reason. The
// suite uses package time, so it runs in a testing/synctest bubble if the backend does.
package providertest
