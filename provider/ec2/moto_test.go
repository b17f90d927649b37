package ec2_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/proxyfleet/fleet/internal/testbed/ec2test"
	"github.com/proxyfleet/fleet/internal/testbed/programs"
	"github.com/proxyfleet/fleet/internal/testbed/testenv"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/ec2"
	"github.com/proxyfleet/fleet/provider/internal/backend/backendtest"
)

// The provider works with moto, an imitation of AWS by other authors. Its addresses are public ones, and are never contacted.
func TestMoto(t *testing.T) {
	moto := startMoto(t)
	var laterPages atomic.Int32
	smallPages := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ParseForm(); r.Form.Has("MaxResults") {
			r.Form.Set("MaxResults", "5")
		}
		if r.Form.Has("NextToken") {
			laterPages.Add(1)
		}
		status, body := post(t, moto, r.Header.Get("Authorization"), r.Form)
		w.WriteHeader(status)
		io.WriteString(w, body)
	}))
	defer smallPages.Close()
	find := func(query, pattern string) string {
		form, _ := url.ParseQuery("Version=2016-11-15&" + query)
		_, body := post(t, moto, "AWS4-HMAC-SHA256 Credential=test/20260101/us-east-1/ec2/aws4_request, SignedHeaders=host, Signature=0", form)
		return regexp.MustCompile(pattern).FindString(body)
	}
	config := ec2test.Config(t, smallPages.URL)
	config["securityGroups"] = []string{find("Action=CreateSecurityGroup&GroupName=proxy&GroupDescription=proxy", `sg-\w+`)}
	config["subnets"] = map[string]string{"us-east-1b": find("Action=DescribeSubnets&Filter.1.Name=availability-zone&Filter.1.Value.1=us-east-1b", `subnet-\w+`)}
	config["settle"] = "2s"
	at := provider.Placement{Zone: "us-east-1b", MachineType: "t3.micro", Image: find("Action=DescribeImages&Filter.1.Name=name&Filter.1.Value.1=ubuntu*", `ami-[0-9a-f]+`)}

	for _, provisioning := range []string{"onDemand", "spot"} {
		config["provisioning"] = provisioning
		d := backendtest.Driver{T: t, Provider: backendtest.Open(t, ec2.New, backendtest.Fleet, config)}
		for n := range 6 {
			r := backendtest.Request(fmt.Sprint("u", n), at)
			if in := d.Boot(r); in.Marks != r.Marks || in.Created.IsZero() || d.Make(r).Incarnation != in.Incarnation {
				t.Errorf("the instance is %+v, or a second Create made another", in)
			}
		}
		const volumes = "Action=DescribeVolumes&Filter.1.Name=tag-key&Filter.1.Value.1=proxyfleet:fleet"
		before := find(volumes, `vol-\w+`)
		for _, in := range d.Listed(6) {
			d.Remove(in)
		}
		d.Listed(0)
		if after := find(volumes, `vol-\w+`); before == "" || after != "" {
			t.Errorf("a tagged volume: %q before the deletion, %q after it", before, after)
		}
	}
	if laterPages.Load() == 0 {
		t.Error("no list had a second page")
	}
}

func post(t *testing.T, server, authorization string, form url.Values) (int, string) {
	request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, server, strings.NewReader(form.Encode()))
	request.Header = http.Header{"Authorization": {authorization}, "Content-Type": {"application/x-www-form-urlencoded"}}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return http.StatusBadGateway, err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

// startMoto runs moto on loopback and returns its URL.
func startMoto(t *testing.T) string {
	testenv.Long(t)
	found, err := programs.Pinned(t.Context(), "python3", "moto_server") // what moto imitates differs between versions
	testenv.Check(t, err)
	cmd := exec.CommandContext(t.Context(), found["python3"], found["moto_server"], "-H", "127.0.0.1", "-p", "0")
	cmd.Env = append(os.Environ(), "AWS_EC2_METADATA_DISABLED=true")
	log, _ := cmd.StderrPipe()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if address := regexp.MustCompile(`http://127\.0\.0\.1:\d+`).FindString(lines.Text()); address != "" {
			go io.Copy(io.Discard, log)
			return address
		}
		t.Log(lines.Text())
	}
	t.Fatal("moto ended before it served")
	return ""
}
