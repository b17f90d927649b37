// Package ec2 is the provider for instances of Amazon EC2.
//
// Names are not unique there and reads lag, but a client token launches at most one instance. The provider numbers the launches of a
// name, so that every process arrives at the same token, and takes the next only when the instance of the last one is gone.
//
// Get answers from a list that is at most 30 seconds old, and requests are paced below the default rate limits of an account.
//
// docs/providers/ec2.md covers set-up, the IAM policy and reasons.
//
// # Instances
//
// An ID is accounts/ACCOUNT/regions/REGION/zones/ZONE/instances/NAME, and the incarnation is EC2's instance ID. The provider asks STS
// for the account of each new key before it uses that key.
//
// A duplicate is possible if the process crashes directly after a launch, and EC2 has just forgotten the earlier tokens of that name.
// Garbage collection deletes it. An on-demand copy that keeps the tags is ignored, because it lacks the token. AWS does not promise
// that spot instances show their token, so their tags alone count.
package ec2
