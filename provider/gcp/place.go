package gcp

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/proxyfleet/fleet/provider"
)

// place is the location and name of a machine.
type place struct {
	project, zone, name string
	assumed             bool // the ID did not name the project
}

// id returns the instance ID.
func (a place) id() string {
	return "projects/" + a.project + "/zones/" + a.zone + "/instances/" + a.name
}

// instanceID matches an ID. The first release wrote IDs without a project.
var instanceID = regexp.MustCompile(`^(?:projects/([a-z0-9.:-]+)/)?zones/([a-z0-9-]+)/instances/([a-z][a-z0-9-]*)$`)

// Account returns the configured project.
func (p *machines) Account(context.Context) (string, error) {
	return "projects/" + p.settings.Project, nil
}

// parseID returns the place in an ID, which may differ from the current configuration and spec.
func (p *machines) parseID(op, id string) (place, error) {
	parts := instanceID.FindStringSubmatch(id)
	if parts == nil {
		return place{}, &provider.Error{Op: op, Class: provider.ErrPermanent, Reason: provider.NotConfigured,
			Err: fmt.Errorf("%q is not an instance of Compute Engine", id)}
	}
	at := place{project: parts[1], zone: parts[2], name: parts[3]}
	if at.project == "" {
		at.project, at.assumed = p.oldProject, true
	}
	return at, nil
}

// projectOfOldIDs returns the project for IDs without one: the project that the first release stored in the state directory, or else
// the configured one.
func projectOfOldIDs(stateDir, configured string) (string, error) {
	if stateDir == "" {
		return configured, nil
	}
	file := filepath.Join(stateDir, "project")
	kept, err := os.ReadFile(file)
	switch project := strings.TrimSpace(string(kept)); {
	case errors.Is(err, fs.ErrNotExist):
		return configured, nil
	case err != nil:
		return "", fmt.Errorf("state of the gcp provider: %w", err)
	case !projectID.MatchString(project):
		return "", fmt.Errorf("state of the gcp provider: %s: want the ID of the project in which this provider has made instances; "+
			"correct it, or remove it when none of them is left", file)
	default:
		return project, nil
	}
}
