package ec2_test

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/proxyfleet/fleet/internal/testbed/cloudapi"
	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/ec2"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
	"github.com/proxyfleet/fleet/provider/internal/upgradetest"
)

// lag is the longest that AWS documents.
const lag = 5 * time.Minute

// bed is a region and a provider with its default delays, in virtual time.
type bed struct {
	backendtest.Driver
	*ec2test.Region
	config  map[string]any
	request provider.Request
}

func bubble(t *testing.T, test func(*testing.T, *bed)) {
	t.Setenv("AWS_CA_BUNDLE", "") // the SDK cannot apply it to a transport in memory
	synctest.Test(t, func(t *testing.T) {
		b := &bed{Region: ec2test.New(), config: ec2test.Config(t, "http://127.0.0.1"), request: backendtest.Request("u", placement)}
		b.T = t
		b.With(func(s *ec2test.State) { s.Step = time.Second })
		b.restart()
		test(t, b)
		if left := b.Leftovers(); len(left) > 0 {
			t.Errorf("these cost money: %v", left)
		}
	})
}

func (b *bed) restart() provider.Provider {
	b.Provider = backendtest.Open(b.T, ec2.New, backendtest.Fleet, b.config)
	ec2.Over(b.Provider, cloudapi.InMemory{Handler: b.Region})
	return b.Provider
}

// edited changes the spec of the request.
func (b *bed) edited() provider.Request {
	b.request.Marks.Hash += "x"
	b.request.Placement.MachineType = "t3a.micro"
	return b.request
}

func (b *bed) audit(made, existing int) {
	b.T.Helper()
	if all, left := len(b.History()), len(cloudapi.Existing(b.History())); all != made || left != existing {
		b.T.Errorf("%d instances were made and %d exist, want %d and %d", all, left, made, existing)
	}
}

func TestCreatesOfEightProcessesMakeOneInstance(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.Remove(b.Boot(b.request))
		b.With(func(s *ec2test.State) { s.Lag, s.Alternate = lag, true })
		var group sync.WaitGroup
		for range 8 {
			p := b.restart()
			group.Go(func() {
				if _, err := p.Create(t.Context(), b.request); err != nil {
					t.Error(err)
				}
			})
		}
		group.Wait()
		b.audit(2, 1)
	})
}

func TestLostLaunchIsMetAfterEdit(t *testing.T) {
	for _, restart := range []bool{false, true} {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *ec2test.State) { s.Lag = lag })
			b.Inject(cloudapi.Fault{Call: "RunInstances", Lose: true})
			_, err := b.Create(t.Context(), b.request)
			b.WantError(err, "transient/Unreachable")
			if restart {
				b.restart()
			}
			if in := b.Make(b.edited()); in.Marks.Hash != "v1-1" {
				t.Errorf("Create returned %+v, want the first instance", in)
			}
			b.audit(1, 1)
		})
	}
}

func TestInstanceOutlivesTokensOfPredecessors(t *testing.T) {
	bubble(t, func(_ *testing.T, b *bed) {
		b.Remove(b.Boot(b.request))
		b.Boot(b.request)
		time.Sleep(48 * time.Hour)
		b.restart()
		b.Make(b.edited())
		b.audit(2, 1)
	})
}

func TestRepeatedCreateAfterLongShortageMakesOneInstance(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.Remove(b.Boot(b.request))
		second := b.Boot(b.request)
		time.Sleep(48 * time.Hour) // the first token is forgotten
		b.Remove(second)
		b.With(func(s *ec2test.State) { s.SoldOut = placement.MachineType })
		for range 4 { // until the second instance is no longer listed
			_, err := b.Create(t.Context(), b.request)
			b.WantError(err, "quota_exceeded/NoCapacity")
			time.Sleep(30 * time.Minute)
		}
		b.With(func(s *ec2test.State) { s.SoldOut, s.Lag = "", lag })
		b.Make(b.request)
		b.Make(b.request)
		b.audit(3, 1)
	})
}

func TestKeysOfAnotherAccount(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Boot(b.request)
		ec2test.SetKeys(t, b.config, "222222222222")
		b.Inject(cloudapi.Fault{Status: 401, Body: ec2test.Refusal("AuthFailure", "")})
		for _, want := range []string{"permanent/CredentialsRejected", "permanent/AccountChanged"} {
			_, err := b.List(t.Context())
			b.WantError(err, want)
		}
		b.Want(in, "permanent/AccountChanged")
		_, err := b.Create(t.Context(), b.request)
		b.WantError(err, "permanent/AccountChanged")

		ec2test.SetKeys(t, b.config, ec2test.Account)
		b.Want(in, "Running")
		b.config["region"] = "us-west-2"
		b.restart()
		b.Want(in, "permanent/NotConfigured")
	})
}

func TestCreateAfterDelete(t *testing.T) {
	for _, tt := range []struct {
		name          string
		edit          bool
		after, within time.Duration
	}{
		{"predecessors are listed", true, time.Minute, time.Second},
		{"only their tokens remain", false, 2 * time.Hour, time.Second},
		{"their tokens have other parameters", true, 2 * time.Hour, 9 * time.Minute},
		{"their tokens are forgotten", true, 25 * time.Hour, time.Second},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(t *testing.T, b *bed) {
				for range 3 {
					b.Remove(b.Boot(b.request))
				}
				time.Sleep(tt.after)
				if tt.edit {
					b.edited()
				}
				start := time.Now()
				if b.Make(b.request); time.Since(start) > tt.within {
					t.Errorf("the create took %v, want at most %v", time.Since(start), tt.within)
				}
				b.audit(4, 1)
			})
		})
	}
}

func TestAnotherTypeAfterNoCapacity(t *testing.T) {
	for _, keep := range []bool{false, true} {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *ec2test.State) { s.SoldOut, s.KeepTokens, s.Lag = placement.MachineType, keep, lag })
			for range 3 {
				_, err := b.Create(t.Context(), b.request)
				b.WantError(err, "quota_exceeded/NoCapacity")
			}
			if in, err := b.Create(t.Context(), b.edited()); in.Incarnation == "" {
				t.Errorf("Create returned %+v and %v, want an instance at once", in, err)
			}
			b.restart()
			b.Make(b.request)
			b.audit(1, 1)
		})
	}
}

func TestUnlistedNewInstanceIsNotGone(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.With(func(s *ec2test.State) { s.Lag = lag })
		in, doomed := b.Make(b.request), b.Make(backendtest.Request("v", placement))
		b.Want(in, "not_found")
		b.WantError(b.Delete(t.Context(), backendtest.Ref(doomed)), "")
		delayer, _ := provider.As[provider.Delayer](b.Provider)
		time.Sleep(delayer.Delays().Settle - delayer.Delays().Call)
		b.Want(in, "Running")
		b.audit(2, 1)
	})
}

func TestFailedPageFailsList(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		for n := range 5 {
			b.Make(backendtest.Request(fmt.Sprint(n), placement))
		}
		for _, f := range []cloudapi.Fault{
			{Status: 503, Body: ec2test.Refusal("Unavailable", "a zone is disrupted")}, {Lose: true}, {Status: 200}, {Status: 200, Body: "<html></html>"},
		} {
			f.Skip = 2
			b.Inject(f)
			if all, err := b.List(t.Context()); provider.ClassOf(err) != provider.ErrTransient {
				t.Errorf("with %+v: %d instances and %v", f, len(all), err)
			}
		}
		b.Listed(5)
	})
}

func TestSpotInterruptionLeadsToOneReplacement(t *testing.T) {
	bubble(t, func(_ *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.Interrupt(in.Incarnation)
		b.Make(b.request)
		b.audit(1, 1)
		b.Await(in, "not_found")
		b.Boot(b.request)
		b.Make(b.request)
		b.audit(2, 1)
	})
}

func TestLaunchThatFailsLaterIsCreateFailed(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Make(b.request)
		b.With(func(s *ec2test.State) {
			s.Instances[0].Ended, s.Instances[0].Cause = time.Now(), "Client.VolumeLimitExceeded"
		})
		time.Sleep(time.Minute)
		_, err := b.Get(t.Context(), backendtest.Ref(in))
		if b.WantError(err, "quota_exceeded/QuotaExceeded"); !err.(*provider.Error).CreateFailed {
			t.Errorf("%v is not CreateFailed", err)
		}
	})
}

func TestSettingsReachTheLaunchAndNothingIsLeft(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.config["provisioning"], b.config["address"], b.config["subnets"] = "onDemand", "internal", map[string]string{"us-east-1a": "subnet-0a"}
		b.request.Placement.DiskSizeGb = 20
		b.restart()
		b.Remove(b.Boot(b.request))
		b.audit(1, 0)
		b.With(func(s *ec2test.State) {
			for key, want := range map[string]string{
				"InstanceMarketOptions.MarketType": "", "InstanceInitiatedShutdownBehavior": "terminate", "MetadataOptions.HttpTokens": "required",
				"NetworkInterface.1.SubnetId": "subnet-0a", "NetworkInterface.1.SecurityGroupId.1": "sg-01", "NetworkInterface.1.AssociatePublicIpAddress": "false",
				"BlockDeviceMapping.1.Ebs.VolumeSize": "20", "BlockDeviceMapping.2.Ebs.VolumeSize": "8", "TagSpecification.2.ResourceType": "volume",
			} {
				if got := s.Instances[0].Parameters.Get(key); got != want {
					t.Errorf("%s is %q, want %q", key, got, want)
				}
			}
		})
	})
}

func TestCopyIsIgnoredAndDuplicateIsCollectable(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		in := b.Boot(b.request)
		b.With(func(s *ec2test.State) {
			duplicate, copied := *s.Instances[0], *s.Instances[0]
			duplicate.ID, duplicate.Token = "i-a", b.request.Name+".7"
			copied.ID, copied.Token = "i-b", "from-the-console"
			s.Instances = append(s.Instances, &duplicate, &copied)
		})
		duplicate := b.Listed(2)[1]
		if duplicate.ID != in.ID+"/i-a" {
			t.Errorf("the duplicate has the ID %s", duplicate.ID)
		}
		if got, err := b.Get(t.Context(), provider.Ref{ID: in.ID, UID: "u", Incarnation: "i-a"}); got.Incarnation != "i-a" {
			t.Errorf("Get returned %+v and %v, want the incarnation of the ref", got, err)
		}
		b.WantError(b.Delete(t.Context(), backendtest.Ref(duplicate)), "")
		b.WantError(b.Delete(t.Context(), provider.Ref{ID: in.ID, UID: "u", Incarnation: "i-b"}), "")
		time.Sleep(time.Minute)
		b.Want(in, "Running")
		b.audit(3, 2)
	})
}

func TestSpotInstancesAreFoundByTheirTags(t *testing.T) {
	for _, token := range []string{"", "0b8f4a52-of-the-spot-service"} {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *ec2test.State) { s.SpotToken, s.Lag = &token, lag })
			for made := 1; made <= 3; made++ {
				for range 4 { // as the fleet repeats a Create, here with edits and restarts
					_, err := b.Create(t.Context(), b.edited())
					b.WantError(err, "")
					if len(b.History()) == made {
						b.restart()
					}
					time.Sleep(3 * time.Minute)
				}
				time.Sleep(lag)
				b.audit(made, 1)
				in := b.Listed(1)[0]
				b.Want(in, "Running")
				b.WantError(b.Delete(t.Context(), backendtest.Ref(in)), "") // as garbage collection does
				time.Sleep(2 * lag)
				b.audit(made, 0)
			}
		})
	}
}

func TestCopyOnDemandIsNeverOurs(t *testing.T) {
	for _, token := range []string{"", "from-the-console"} {
		bubble(t, func(t *testing.T, b *bed) {
			in := b.Boot(b.request)
			b.With(func(s *ec2test.State) { s.Instances[0].Token, s.Instances[0].Spot = token, false })
			b.Listed(0)
			b.WantError(b.Delete(t.Context(), backendtest.Ref(in)), "")
			time.Sleep(time.Minute)
			b.audit(1, 1)
		})
	}
}

func TestPendingVerificationIsRetried(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		b.With(func(s *ec2test.State) { s.Unverified = true })
		_, err := b.Create(t.Context(), b.request)
		b.WantError(err, "transient/PendingVerification")
		b.With(func(s *ec2test.State) { s.Unverified = false })
		b.Boot(b.request)
		b.audit(1, 1)
	})
}

func TestErrorsGoByCode(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		for code, want := range map[string]string{
			"InsufficientFreeAddressesInSubnet": "quota_exceeded/NoCapacity", "MaxSpotInstanceCountExceeded": "quota_exceeded/QuotaExceeded",
			"VcpuLimitExceeded": "quota_exceeded/QuotaExceeded", "RequestLimitExceeded": "transient/RateLimited",
			"UnauthorizedOperation": "permanent/PermissionDenied", "AuthFailure": "permanent/CredentialsRejected", "Blocked": "permanent/AccountBlocked",
			"Unsupported": "permanent/InvalidRequest", "InvalidAMIID.NotFound": "permanent/ImageNotFound", "Novel": "transient/BackendError",
		} {
			for _, call := range []string{"RunInstances", "DescribeInstances"} {
				b.Inject(cloudapi.Fault{Call: call, Status: 500, Body: ec2test.Refusal(code, "Value (hunter2) for userData")})
			}
			if got := b.Check()[0]; !strings.HasSuffix(want, "/"+got.Reason) {
				t.Errorf("Check with %s: %+v", code, got)
			}
			_, err := b.Create(t.Context(), b.request)
			if b.WantError(err, want); strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%v quotes user data", err)
			}
		}
	})
}

func TestCredentialsMayComeLater(t *testing.T) {
	config := ec2test.New().Serve(t)
	path := config["credentialsFile"].(string)
	os.WriteFile(path, []byte("[default]\ncredential_process = echo hunter2\n"), 0o600)
	d := backendtest.Driver{T: t, Provider: backendtest.Open(t, ec2.New, "f", config)}
	if got := d.Check()[0]; got.Reason != "NoCredentials" || strings.Contains(got.Message, "hunter2") {
		t.Errorf("Check: %+v", got)
	}
	ec2test.SetKeys(t, config, ec2test.Account)
	d.Listed(0)
}

func TestAllProblemsAreReported(t *testing.T) {
	_, err := ec2.New(provider.Environment{}, []byte(`{"securityGroups": ["default"], "subnets": {"a": "b"}, "endpoint": "http://example.com", "settle": "0"}`))
	for field := range strings.FieldsSeq(`region provisioning address securityGroups[0] subnets["a"] endpoint settle`) {
		if err == nil || !strings.Contains(err.Error(), field+":") {
			t.Errorf("want a problem of %s: %v", field, err)
		}
	}
}

// An account may describe 20 times a second, and launch twice a second after a burst of 5.
func TestRequestsPerHour(t *testing.T) {
	testenv.Long(t)
	for _, proxies := range backendtest.Sizes() {
		bubble(t, func(t *testing.T, b *bed) {
			b.With(func(s *ec2test.State) { s.PageSize = 1000 })
			b.config["allowedClients"] = []string{"192.0.2.0/24"}
			b.restart()
			if got := b.Hourly(proxies, placement, b.Requests); got > 400 {
				t.Errorf("%d requests an hour, want at most 400", got)
			}
			all := b.History()
			if took := all[proxies-1].Created.Sub(all[0].Created); float64(proxies) > 5+2*took.Seconds() {
				t.Errorf("%d launches within %v", proxies, took)
			}
		})
	}
}

func TestUpgradeReplacesNothing(t *testing.T) {
	bubble(t, func(t *testing.T, b *bed) {
		upgradetest.Keeps(t, b.Provider, placement, "v1-49ec901bd6a005399ac53b672053a3ea")
	})
}
