package ec2

import (
	"context"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"golang.org/x/time/rate"

	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/internal/backend"
)

// client has the actions that the provider uses. A field with the SDK's client would make the linker keep hundreds of others.
type client struct {
	describeInstances  action[sdk.DescribeInstancesInput, sdk.DescribeInstancesOutput]
	describeImages     action[sdk.DescribeImagesInput, sdk.DescribeImagesOutput]
	runInstances       action[sdk.RunInstancesInput, sdk.RunInstancesOutput]
	terminateInstances action[sdk.TerminateInstancesInput, sdk.TerminateInstancesOutput]
}

type action[In, Out any] func(context.Context, *In, ...func(*sdk.Options)) (*Out, error)

// limits keep requests within the default token buckets of an account and region:
// https://docs.aws.amazon.com/ec2/latest/devguide/ec2-api-throttling.html
type limits struct{ reads, launches, terminations *rate.Limiter }

func newLimits(s settings) limits {
	limiter := func(every time.Duration, burst int) *rate.Limiter {
		return rate.NewLimiter(rate.Every(s.scaled(every)), burst)
	}
	return limits{reads: limiter(time.Second/10, 50), launches: limiter(time.Second/2, 4), terminations: limiter(time.Second/4, 25)}
}

// paced makes an action wait for its limiter and classify its errors.
func paced[In, Out any](c *connector, limiter *rate.Limiter, send action[In, Out]) action[In, Out] {
	return func(ctx context.Context, in *In, options ...func(*sdk.Options)) (*Out, error) {
		if err := limiter.Wait(ctx); err != nil {
			return nil, backend.Errorf(provider.ErrTransient, rateLimited, "%w", err)
		}
		out, err := send(ctx, in, options...)
		if err = failure(err); backend.Reason(err) == backend.CredentialsRejected {
			c.loaded.Store(false)
		}
		return out, err
	}
}

func filter(name string, values ...string) types.Filter {
	return types.Filter{Name: &name, Values: values}
}

const (
	pageSize = 500
	maxPages = 1000
)

// describe returns the matching instances of all pages, each once.
func (c *client) describe(ctx context.Context, filters ...types.Filter) ([]machine, error) {
	var all []machine
	seen := map[string]bool{}
	request := &sdk.DescribeInstancesInput{Filters: filters, MaxResults: aws.Int32(pageSize)}
	for range maxPages {
		page, err := c.describeInstances(ctx, request)
		if err != nil {
			return nil, err
		}
		if page.Reservations == nil { // the SDK accepts an empty body or any XML
			return nil, unexpected()
		}
		for _, reservation := range page.Reservations {
			for _, in := range reservation.Instances {
				if m := machineOf(in); !seen[m.id] {
					all, seen[m.id] = append(all, m), true
				}
			}
		}
		if request.NextToken = page.NextToken; aws.ToString(page.NextToken) == "" {
			return withoutCopies(all), nil
		}
	}
	return nil, unexpected()
}

// at returns the instances of a place, in all states.
func (c *client) at(ctx context.Context, p place) ([]machine, error) {
	all, err := c.describe(ctx, filter("tag:"+nameTag, p.name))
	return slices.DeleteFunc(all, func(m machine) bool { return m.place != p }), err
}
