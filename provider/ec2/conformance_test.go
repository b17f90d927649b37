package ec2_test

import (
	"crypto/rand"
	"testing"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/ec2"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
	"github.com/proxyfleet/fleet/provider/providertest"
	"github.com/proxyfleet/fleet/secret"
)

var placement = provider.Placement{Zone: "us-east-1a", MachineType: "t3.micro", Image: ec2test.Image}

func TestOwnAccount(t *testing.T) { backendtest.OwnAccount(t, ec2.New, "EC2_ACCOUNT") }

func TestConformance(t *testing.T) {
	testenv.Long(t)
	providertest.Run(t, func(t testing.TB) providertest.Harness {
		region := ec2test.New()
		region.With(func(s *ec2test.State) { s.Step = time.Millisecond })
		config := region.Serve(t)
		config["settle"] = "2s"
		h := backendtest.Harness(t, ec2.New, config, placement)
		t.Cleanup(region.Heal)
		h.Refused["credentials"] = func(r *provider.Request) { r.Credentials = provider.Credentials{} }
		h.Refused["cloudInit"] = func(r *provider.Request) {
			noise := make([]byte, 16<<10)
			rand.Read(noise)
			r.CloudInit = secret.New(string(noise))
		}
		h.Count = func(testing.TB) int { return len(cloudapi.Existing(region.History())) }
		h.Plant = func(t testing.TB, r provider.Request) {
			if _, err := backendtest.Open(t, ec2.New, r.Marks.Fleet, config).Create(t.Context(), r); err != nil {
				t.Fatal(err)
			}
		}
		h.Inject = func(f providertest.Fault) bool {
			switch f {
			case providertest.Lags:
				region.With(func(s *ec2test.State) { s.Lag = 200 * time.Millisecond })
			case providertest.UnknownStatus:
				region.With(func(s *ec2test.State) { s.Running = "migrating" })
			case providertest.OtherAccount:
				ec2test.SetKeys(t, config, "222222222222")
			default:
				fault, ok := faults[f]
				region.Inject(fault)
				return ok
			}
			return true
		}
		return h
	})
}

var (
	internalError = ec2test.Refusal("InternalError", "")
	faults        = map[providertest.Fault]cloudapi.Fault{
		providertest.CreateFails:      {Call: "RunInstances", Status: 500, Body: internalError},
		providertest.CreateUnanswered: {Call: "RunInstances", Lose: true},
		providertest.DeleteFails:      {Call: "TerminateInstances", Status: 500, Body: internalError},
		providertest.DeleteUnanswered: {Call: "TerminateInstances", Lose: true},
		providertest.GetFails:         {Call: "DescribeInstances", Status: 500, Body: internalError},
		providertest.ListFails:        {Call: "DescribeInstances", Skip: 1, Status: 500, Body: internalError},
		providertest.GetRefused:       {Call: "DescribeInstances", Always: true, Status: 403, Body: ec2test.Refusal("UnauthorizedOperation", "")},
		providertest.CheckFails:       {Always: true, Status: 500, Body: internalError},
		providertest.Hangs:            {Always: true, Hang: true},
	}
)
