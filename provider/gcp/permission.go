package gcp

import (
	"regexp"
	"slices"
	"strings"

	"google.golang.org/api/googleapi"
)

// permissionName matches an IAM permission.
var permissionName = regexp.MustCompile(`\b(compute|iam)\.[a-zA-Z]{1,40}\.[a-zA-Z]{1,40}\b`)

// withPermissions appends to text the permissions that only source names. It quotes nothing else of source, which may hold secrets.
func withPermissions(text, source string) string {
	const most = 32
	named := permissionName.FindAllString(text, most)
	var missing []string
	for _, name := range permissionName.FindAllString(source, most) {
		isHost := strings.Contains(name, ".googleapis.")
		if !isHost && !slices.Contains(named, name) && !slices.Contains(missing, name) {
			missing = append(missing, name)
		}
	}
	if len(missing) == 0 {
		return text
	}
	return text + "; missing permissions: " + strings.Join(missing, ", ")
}

// denials returns the parts of a response that may name a permission. Its message names only the first missing one.
func denials(answer *googleapi.Error) string {
	parts := []string{answer.Message, infoOf(answer)["permission"]}
	for _, item := range answer.Errors {
		parts = append(parts, item.Message)
	}
	return strings.Join(parts, "\n")
}
