package index

// A selector for the attribute country also accepts the value of countryName, because lists give both the code and the name.
const (
	country     = "country"
	countryName = "countryName"
)

// Matches reports whether attributes satisfy a selector.
func Matches(selector, attributes map[string]string) bool {
	for key, want := range selector {
		if !has(attributes, key, want) && (key != country || !has(attributes, countryName, want)) {
			return false
		}
	}
	return true
}

func has(attributes map[string]string, key, want string) bool {
	value, ok := attributes[key]
	return ok && value == want
}
