// Package ec2 is the provider for instances of Amazon EC2.
//
// Names are not unique there and reads lag, but a client token launches at most one instance. The provider numbers the launches of a
// name, so that every process arrives at the same token, and takes the next only when the instance of the last one is gone.
//
// Get answers from a list that is at most 30 seconds old, and requests are paced below the default rate limits of an account.
//
// docs/providers/ec2.md covers set-up, the IAM policy and reasons.
package ec2
