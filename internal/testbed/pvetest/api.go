package pvetest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

type object = map[string]any

// refusal is an error response. Handlers return it in place of data.
type refusal struct {
	status int
	text   string
}

func failed(format string, args ...any) refusal {
	return refusal{http.StatusInternalServerError, fmt.Sprintf(format, args...)}
}

// request is a call that a node received.
type request struct {
	*http.Request
	endpoint, node, vmid string
	vm                   *VM
}

type route struct {
	call, pattern string
	on, privilege string
	serve         func(request) any
}

// Handler returns the API.
func (c *Cluster) Handler() http.Handler {
	const vm, seeds = " /nodes/{node}/qemu/{vmid}", " /nodes/{node}/storage/proxyfleet"
	mux := http.NewServeMux()
	for _, rt := range []route{
		{"members", "GET /cluster/status", "/", "Sys.Audit", c.members},
		{"list", "GET /cluster/resources", "", "", c.list},
		{"nextid", "GET /cluster/nextid", "", "", c.nextID},
		{"permissions", "GET /access/permissions", "", "", c.permissions},
		{"certificates", "GET /nodes/{node}/certificates/info", "", "", c.certificates},
		{"node", "GET /nodes/{node}/status", "/", "Sys.Audit", c.nodeStatus},
		{"storages", "GET /nodes/{node}/storage", "", "", storages},
		{"tasks", "GET /nodes/{node}/tasks", "", "", c.listTasks},
		{"task", "GET /nodes/{node}/tasks/{upid}/status", "", "", c.taskStatus},
		{"upload", "POST" + seeds + "/upload", "/storage/proxyfleet", "Datastore.AllocateTemplate", c.upload},
		{"seeds", "GET" + seeds + "/content", "/storage/proxyfleet", "Datastore.Audit", c.content},
		{"deleteSeed", "DELETE" + seeds + "/content/{volume}", "/storage/proxyfleet", "Datastore.Allocate", c.deleteVolume},
		{"create", "POST /nodes/{node}/qemu", "/vms", "VM.Allocate", c.create},
		{"status", "GET" + vm + "/status/current", "/vms", "VM.Audit", c.status},
		{"agent", "GET" + vm + "/agent/network-get-interfaces", "/vms", "VM.GuestAgent.Audit", c.agent},
		{"stop", "POST" + vm + "/status/stop", "/vms", "VM.PowerMgmt", c.stop},
		{"destroy", "DELETE" + vm, "/vms", "VM.Allocate", c.destroy},
	} {
		mux.HandleFunc(strings.Replace(rt.pattern, " ", " /api2/json", 1), func(w http.ResponseWriter, r *http.Request) {
			formErr := r.ParseForm()
			if err := r.ParseMultipartForm(16 << 20); formErr != nil || r.ContentLength < 0 || err != nil && !errors.Is(err, http.ErrNotMultipart) {
				w.WriteHeader(http.StatusNotImplemented)
				return
			}
			c.Pass(w, r, rt.call, func() (status int, body string) {
				c.With(func(*State) { status, body = encode(c.dispatch(rt, r)) })
				return status, body
			})
		})
	}
	return mux
}

func encode(result any) (int, string) {
	status, response := http.StatusOK, object{"data": result}
	if r, ok := result.(refusal); ok {
		status, response = r.status, object{"data": nil, "message": r.text + "\n"}
	}
	body, _ := json.Marshal(response)
	return status, string(body)
}

func (c *Cluster) dispatch(rt route, received *http.Request) any {
	r := request{Request: received, endpoint: "pve1", node: received.PathValue("node"), vmid: received.PathValue("vmid")}
	if slices.Contains(nodes(), r.Host) {
		r.endpoint = r.Host
	}
	r.vm = c.state.VMs[r.vmid]
	switch {
	case c.state.Down[r.endpoint]:
		panic(http.ErrAbortHandler)
	case r.Header.Get("Authorization") != "PVEAPIToken="+TokenID+"="+Secret:
		return refusal{http.StatusUnauthorized, "Authentication failed!"}
	case rt.privilege != "" && !c.may(rt.on, rt.privilege):
		return denied(rt.on, rt.privilege)
	case c.state.Down[r.node]:
		return refusal{595, "No route to host"}
	case r.vmid != "" && (r.vm == nil || r.vm.Node != r.node):
		return failed("Configuration file 'nodes/%s/qemu-server/%s.conf' does not exist", r.node, r.vmid)
	}
	return rt.serve(r)
}

func (c *Cluster) may(on, privilege string) bool {
	return slices.Contains(c.state.Privileges[on], privilege)
}

func denied(on, privilege string) refusal {
	return refusal{http.StatusForbidden, fmt.Sprintf("Permission check failed (%s, %s)", on, privilege)}
}

func bit(b bool) int {
	if b {
		return 1
	}
	return 0
}

func (c *Cluster) members(r request) any {
	all := []object{{"type": "cluster", "id": "cluster", "name": "pve", "quorate": bit(!c.state.NoQuorum[r.endpoint])}}
	for _, n := range nodes() {
		all = append(all, object{"type": "node", "id": "node/" + n, "name": n, "online": bit(!c.state.Down[n]), "local": bit(n == r.endpoint)})
	}
	return all
}

// knows reports whether a node has heard of a guest.
func (c *Cluster) knows(node string, vm *VM) bool {
	return vm != nil && !c.state.NoQuorum[node] && (vm.Node == node || time.Since(vm.Created) >= c.state.Lag)
}

func (c *Cluster) list(r request) any {
	all := []object{}
	for id, vm := range c.state.VMs {
		if c.may("/vms", "VM.Audit") && c.knows(r.endpoint, vm) {
			number, _ := strconv.Atoi(id)
			all = append(all, object{"id": "qemu/" + id, "type": "qemu", "vmid": number, "node": vm.Node, "status": c.word(vm), "tags": vm.Tags, "lock": vm.Lock})
		}
	}
	return all
}

func (c *Cluster) nextID(r request) any {
	if c.knows(r.endpoint, c.state.VMs[r.FormValue("vmid")]) {
		return refusal{http.StatusBadRequest, "Parameter verification failed."}
	}
	return r.FormValue("vmid")
}

func (c *Cluster) permissions(r request) any {
	has := object{}
	for _, privilege := range c.state.Privileges[r.FormValue("path")] {
		has[privilege] = 1
	}
	return object{r.FormValue("path"): has}
}

func (c *Cluster) certificates(r request) any {
	return []object{
		{"filename": "pve-ssl.pem", "fingerprint": fingerprint([]byte(r.node))},
		{"filename": "pve-root-ca.pem", "fingerprint": fingerprint([]byte(c.state.Authority))},
	}
}

func storages(request) any {
	return []object{
		{"storage": "local-lvm", "type": "lvmthin", "content": "rootdir,images", "active": 1},
		{"storage": "proxyfleet", "type": "dir", "content": "import,iso", "active": 1},
	}
}

func (c *Cluster) listTasks(r request) any {
	all := []object{}
	for _, t := range slices.Backward(c.tasks) {
		switch {
		case t.node != r.node, r.Form.Has("vmid") && t.vmid != r.FormValue("vmid"), r.Form.Has("typefilter") && t.kind != r.FormValue("typefilter"):
		case t.exit != "":
			all = append(all, object{"upid": t.id, "type": t.kind, "status": t.exit, "endtime": cmp.Or(t.ended, time.Now()).Unix()})
		case r.FormValue("source") == "all":
			all = append(all, object{"upid": t.id, "type": t.kind, "status": "RUNNING"})
		}
	}
	return all
}

func (c *Cluster) taskStatus(r request) any {
	for _, t := range slices.Backward(c.tasks) {
		switch {
		case t.id != r.PathValue("upid") || t.node != r.node:
		case t.exit == "":
			return object{"status": "running"}
		default:
			return object{"status": "stopped", "exitstatus": t.exit}
		}
	}
	return refusal{http.StatusBadRequest, "no such task"}
}

func (c *Cluster) upload(r request) any {
	file, header, err := r.FormFile("filename")
	if err != nil || r.FormValue("content") != "iso" || !strings.HasSuffix(header.Filename, ".iso") {
		return refusal{http.StatusBadRequest, "Parameter verification failed."}
	}
	content, _ := io.ReadAll(file)
	t := c.begin(r.endpoint, "imgcopy", "")
	c.after(1, func() { c.state.ISOs[r.node+"/proxyfleet:iso/"+header.Filename], t.exit = content, "OK" })
	return t.id
}

func (c *Cluster) content(r request) any {
	all := []object{}
	for key := range c.state.ISOs {
		if volume, ok := strings.CutPrefix(key, r.node+"/"); ok {
			all = append(all, object{"volid": volume, "format": "iso"})
		}
	}
	return all
}

func (c *Cluster) deleteVolume(r request) any {
	delete(c.state.ISOs, r.node+"/"+r.PathValue("volume"))
	t := c.begin(r.node, "imgdel", "")
	t.exit = "OK"
	return t.id
}
