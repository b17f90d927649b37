package gcp

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"google.golang.org/api/googleapi"

	"github.com/proxyfleet/fleet/internal/pause"
	"github.com/proxyfleet/fleet/provider"
	"github.com/proxyfleet/fleet/provider/gcp/internal/compute"
)

// disk returns the boot disk, which is deleted with its machine. Its default name would be the machine's and could collide with a
// predecessor's disk, which Compute Engine would attach unchanged or report as a conflict.
func (s settings) disk(r provider.Request) compute.AttachedDisk {
	from := compute.InitializeParams{
		DiskName: diskName(r.Name, r.Token), Labels: labels(r.Marks), SourceImage: r.Placement.Image, DiskSizeGb: r.Placement.DiskSizeGb,
	}
	if s.DiskType != "" {
		from.DiskType = "zones/" + r.Placement.Zone + "/diskTypes/" + s.DiskType
	}
	return compute.AttachedDisk{Boot: true, AutoDelete: true, InitializeParams: from}
}

// diskDigits is the length of the suffix that identifies the intent.
const diskDigits = 16

// diskName returns a name that is unique to an intent and stable across its retries.
func diskName(machine, token string) string {
	const longest = 63
	sum := sha256.Sum256([]byte(token))
	return fmt.Sprintf("%.*s-%.*x", longest-1-diskDigits, machine, diskDigits/2, sum[:diskDigits/2])
}

// insertLabelled sends an insert. If the role may not label disks, it retries without disk labels; such a disk is never collected.
func (p *machines) insertLabelled(ctx context.Context, r provider.Request, vm compute.Instance) (compute.Operation, error) {
	started, err := p.client.insert(ctx, r.Placement.Zone, requestID(r.Token), vm)
	if !denied(err, "compute.disks.setLabels") {
		return started, err
	}
	p.warnLabels.Do(func() {
		p.logger.WarnContext(ctx, "boot disks get no labels, and those that machines leave behind are not deleted: the role needs compute.disks.setLabels")
	})
	for i := range vm.Disks {
		vm.Disks[i].InitializeParams.Labels = nil
	}
	return p.client.insert(ctx, r.Placement.Zone, requestID(r.Token+" without labels"), vm) // another request needs another ID
}

// denied reports whether a request failed because permission is missing.
func denied(err error, permission string) bool {
	answer, ok := errors.AsType[*googleapi.Error](err)
	return ok && answer.Code == http.StatusForbidden && strings.Contains(answer.Message, "'"+permission+"'")
}

const (
	// diskInterval is the time between two collections of disks.
	diskInterval = time.Hour
	// diskAge is how long a disk has been unattached before it is deleted. The insert that makes a disk also attaches it, within
	// minutes, and no insert is sent later than a few minutes after its intent.
	diskAge = time.Hour
	// maxDisks bounds the deletions of one collection.
	maxDisks = 100
	// collectionTime bounds one collection.
	collectionTime = 10 * time.Minute
)

// Run deletes boot disks that machines left behind, until ctx ends. It logs a failure when its reason changes.
func (p *machines) Run(ctx context.Context) error {
	reported := ""
	for wait := p.settings.delays.Settle; ; wait = diskInterval {
		if !pause.For(ctx, wait) {
			return nil
		}
		reason := ""
		err := p.collectDisks(ctx)
		if err != nil {
			reason = err.Reason
		}
		if reason != "" && reason != reported {
			p.logger.WarnContext(ctx, "boot disks that machines left behind cannot be deleted", "err", err)
		}
		reported = reason
	}
}

// collectDisks deletes this fleet's unattached disks. A stale list is harmless: Compute Engine refuses to delete a disk in use, and
// the disks hold no data worth keeping.
func (p *machines) collectDisks(ctx context.Context) *provider.Error {
	const op = "collect disks"
	ctx, cancel := context.WithTimeout(ctx, collectionTime)
	defer cancel()
	disks, err := p.disksLeftBehind(ctx)
	if err != nil {
		return failure(ctx, op, err)
	}
	var first *provider.Error
	for _, disk := range disks {
		zone := lastOf(disk.Zone)
		if err := p.client.deleteDisk(ctx, zone, disk.Name); err == nil {
			p.logger.InfoContext(ctx, "boot disk deleted that no machine used", "zone", zone, "disk", disk.Name, "uid", disk.Labels[uidLabel])
		} else if first == nil {
			first = failure(ctx, op, err)
		}
	}
	return first
}

// disksLeftBehind returns up to maxDisks disks to delete.
func (p *machines) disksLeftBehind(ctx context.Context) ([]compute.Disk, error) {
	var disks []compute.Disk
	for token := ""; ; {
		page, err := p.client.disksPage(ctx, p.filter(), token)
		if err != nil {
			return nil, err
		}
		for _, scope := range page.Items {
			disks = append(disks, slices.DeleteFunc(scope.Disks, func(d compute.Disk) bool { return !p.leftBehind(d) })...)
		}
		if token = page.NextPageToken; token == "" || len(disks) >= maxDisks {
			return disks[:min(len(disks), maxDisks)], nil
		}
	}
}

// leftBehind reports whether this provider created the disk and it has been unattached for diskAge. The name is checked too, because
// an operator's copy may have the same labels.
func (p *machines) leftBehind(disk compute.Disk) bool {
	marks := disk.Labels
	digits, named := strings.CutPrefix(disk.Name, provider.Name(p.fleet, marks[uidLabel])+"-")
	if marks[fleetLabel] != p.fleet || !named || len(digits) != diskDigits || len(disk.Users) > 0 {
		return false
	}
	made, err := time.Parse(time.RFC3339, disk.CreationTimestamp)
	detached, _ := time.Parse(time.RFC3339, disk.LastDetachTimestamp) // zero where it never was
	return err == nil && time.Since(made) > diskAge && time.Since(detached) > diskAge
}
