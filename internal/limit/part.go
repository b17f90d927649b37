package limit

import "strings"

// partMark separates a target from the name of one of its parts.
const partMark = " part:"

const (
	// AssetPart names the part of a target that has its images, scripts, styles and fonts.
	AssetPart = "assets"
	// OutsideMark follows the name of a part for the requests that its limit has not been seen to cover.
	OutsideMark = "+"
)

// Part returns the key of a part of a target, such as a host with its own quota. The part without a name has that of the target.
func Part(target, name string) string {
	if name == "" || target == "" {
		return target
	}
	return target + partMark + name
}

// Split is the inverse of [Part].
func Split(key string) (target, name string) {
	target, name, _ = strings.Cut(key, partMark)
	return target, name
}

// Whole returns the target of a key that [Part] has made.
func Whole(key string) string {
	target, _ := Split(key)
	return target
}

// Describe names a part for people. The store does not know which URLs it has.
func Describe(name string) string {
	name, outside := strings.CutSuffix(name, OutsideMark)
	switch name {
	case "":
		name = "Pages"
	case AssetPart:
		name = "Assets"
	default:
		name = "Quota " + name
	}
	if outside {
		name += ", other hosts or folders"
	}
	return name
}
