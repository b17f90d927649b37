package ec2test

import (
	"encoding/base64"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Refusal returns the body of an error response.
func Refusal(code, message string) string {
	return element("Response", element("Errors", element("Error", text("Code", code), text("Message", message))), text("RequestID", "1"))
}

func refuse(code string) (int, string) { return http.StatusBadRequest, Refusal(code, "refused") }

func element(name string, children ...string) string {
	return "<" + name + ">" + strings.Join(children, "") + "</" + name + ">"
}

func text(name, value string) string { return element(name, html.EscapeString(value)) }

// ServeHTTP serves the query API. It does not check signatures.
func (g *Region) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.ParseForm() != nil {
		panic(http.ErrAbortHandler)
	}
	_, credential, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	account, _, _ := strings.Cut(credential, "/")
	action := r.Form.Get("Action")
	g.Pass(w, r, action, func() (status int, body string) {
		g.With(func(*State) { status, body = g.dispatch(action, account, r.Form) })
		if status == http.StatusOK {
			body = element(action+"Response", body)
		}
		return status, body
	})
}

func (g *Region) dispatch(action, account string, q url.Values) (int, string) {
	switch action {
	case "GetCallerIdentity":
		return http.StatusOK, element("GetCallerIdentityResult", text("Account", account))
	case "DescribeImages":
		return describeImages(q)
	case "DescribeInstances":
		return g.describe(account, q)
	case "RunInstances":
		return g.run(account, q)
	case "TerminateInstances":
		return g.terminate(account, q)
	}
	return http.StatusForbidden, Refusal("UnauthorizedOperation", action+" is not in the policy")
}

// numbered returns the values of a list, whose keys have a format.
func numbered(q url.Values, format string) (all []string) {
	for i := 1; q.Has(fmt.Sprintf(format, i)); i++ {
		all = append(all, q.Get(fmt.Sprintf(format, i)))
	}
	return all
}

func describeImages(q url.Values) (int, string) {
	if q.Get("ImageId.1") != Image {
		return refuse("InvalidAMIID.NotFound")
	}
	volume := element("ebs", text("volumeSize", "8"), text("deleteOnTermination", "false"))
	return http.StatusOK, element("imagesSet", element("item", text("imageId", Image), text("rootDeviceName", "/dev/xvda"), element("blockDeviceMapping",
		element("item", text("deviceName", "/dev/xvda"), volume),
		element("item", text("deviceName", "/dev/sdc"), text("virtualName", "ephemeral0")),
		element("item", text("deviceName", "/dev/xvdb"), volume))))
}

func (g *Region) run(account string, q url.Values) (int, string) {
	userData, err := base64.StdEncoding.DecodeString(q.Get("UserData"))
	if err != nil || len(userData) > 16384 || len(q.Get("ClientToken")) > 64 || q.Get("MaxCount") != "1" {
		return refuse("InvalidParameterValue")
	}
	in := &Instance{
		Account: account, Zone: q.Get("Placement.AvailabilityZone"), Token: q.Get("ClientToken"), Launched: time.Now(),
		Tags: instanceTags(q), Parameters: q, userData: userData, Spot: q.Get("InstanceMarketOptions.MarketType") == "spot",
	}
	key := [3]string{account, in.Zone, in.Token}
	if first := g.tokens[key]; first != nil && (first.Ended.IsZero() || time.Since(first.Ended) < 24*time.Hour) {
		return g.replay(first, q)
	}
	return g.launch(key, in)
}

func (g *Region) launch(key [3]string, in *Instance) (int, string) {
	if g.state.Unverified {
		return http.StatusBadRequest, Refusal("PendingVerification", "Your request for accessing resources in this region is being validated")
	}
	if in.Parameters.Get("InstanceType") == g.state.SoldOut {
		if in.end(""); !g.state.KeepTokens {
			g.tokens[key] = in
		}
		return http.StatusInternalServerError, Refusal("InsufficientInstanceCapacity", "no capacity in this zone")
	}
	if in.Spot && g.state.SpotToken != nil {
		in.Token = *g.state.SpotToken
	}
	in.ID = fmt.Sprintf("i-%017x", len(g.state.Instances)+1)
	g.tokens[key], g.state.Instances = in, append(g.state.Instances, in)
	return http.StatusOK, g.render(in, "pending")
}

func (g *Region) replay(first *Instance, q url.Values) (int, string) {
	switch {
	case first.Parameters.Encode() != q.Encode():
		return refuse("IdempotentParameterMismatch")
	case first.ID == "" || g.state.gone(first):
		return refuse("IdempotentInstanceTerminated")
	}
	return http.StatusOK, g.render(first, g.state.stateAt(first, time.Now()))
}

func instanceTags(q url.Values) map[string]string {
	prefix := fmt.Sprint("TagSpecification.", 1+slices.Index(numbered(q, "TagSpecification.%d.ResourceType"), "instance"))
	tags, values := map[string]string{}, numbered(q, prefix+".Tag.%d.Value")
	for i, key := range numbered(q, prefix+".Tag.%d.Key") {
		tags[key] = values[i]
	}
	return tags
}

func (g *Region) render(in *Instance, state string) string {
	var tags []string
	for key, value := range in.Tags {
		tags = append(tags, element("item", text("key", key), text("value", value)))
	}
	more := ""
	switch {
	case state == terminated:
		more = element("stateReason", text("code", in.Cause), text("message", in.Cause))
	case state == g.state.Running && in.Parameters.Get("NetworkInterface.1.AssociatePublicIpAddress") == "true":
		more = text("ipAddress", g.state.Address(in.Tags["Name"]))
	}
	if in.Spot {
		more += text("instanceLifecycle", "spot")
	}
	return element("instancesSet", element("item", text("instanceId", in.ID), text("clientToken", in.Token), text("privateIpAddress", "192.0.2.200"),
		text("launchTime", in.Launched.UTC().Format("2006-01-02T15:04:05.000Z")), element("instanceState", text("name", state)),
		element("placement", text("availabilityZone", in.Zone)), element("tagSet", tags...), more))
}

func (in *Instance) field(filter string) string {
	switch filter {
	case "instance-id":
		return in.ID
	case "client-token":
		return in.Token
	case "availability-zone":
		return in.Zone
	}
	key, ok := strings.CutPrefix(filter, "tag:")
	if !ok {
		panic("ec2test: unknown filter " + filter)
	}
	return in.Tags[key]
}

func (g *Region) describe(account string, q url.Values) (int, string) {
	size, _ := strconv.Atoi(q.Get("MaxResults"))
	if size < 5 || size > 1000 {
		return refuse("InvalidParameterValue")
	}
	at := time.Now()
	if g.reads++; !g.state.Alternate || g.reads%2 == 0 {
		at = at.Add(-g.state.Lag)
	}
	after := q.Get("NextToken")
	all := slices.DeleteFunc(slices.Clone(g.state.Instances), func(in *Instance) bool {
		return in.Account != account || in.ID <= after || g.state.stateAt(in, at) == ""
	})
	for i, filter := range numbered(q, "Filter.%d.Name") {
		values := numbered(q, "Filter."+strconv.Itoa(i+1)+".Value.%d")
		all = slices.DeleteFunc(all, func(in *Instance) bool { return !slices.Contains(values, in.field(filter)) })
	}
	next := ""
	if size = min(size, g.state.PageSize); len(all) > size {
		all, next = all[:size], text("nextToken", all[size-1].ID)
	}
	var items []string
	for _, in := range all {
		items = append(items, element("item", g.render(in, g.state.stateAt(in, at))))
	}
	return http.StatusOK, element("reservationSet", items...) + next
}

func (g *Region) terminate(account string, q url.Values) (int, string) {
	for _, id := range numbered(q, "InstanceId.%d") {
		i := slices.IndexFunc(g.state.Instances, func(in *Instance) bool { return in.ID == id && in.Account == account })
		if i < 0 || g.state.stateAt(g.state.Instances[i], time.Now()) == "" {
			return refuse("InvalidInstanceID.NotFound")
		}
		g.state.Instances[i].end("Client.UserInitiatedShutdown")
	}
	return http.StatusOK, element("instancesSet")
}
