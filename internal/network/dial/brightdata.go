package dial

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

var (
	// brightDataMember finds an error of Bright Data in Proxy-Status, by the name of the proxy or by the code in its details.
	brightDataMember = regexp.MustCompile(`(?:^|,)\s*"?brd\.[^,]*;\s*error=.*|details="(?:client|policy)[-_]\d{5}.*`)
	brightDataCode   = regexp.MustCompile(`\b(client|policy)[-_](\d{5})\b`)
)

// usageLimit is the number of the error for a zone that has reached its limit.
const usageLimit = "10100"

// BrightDataSign returns the sign of an error of that vendor, whose codes say more than its statuses: a spent zone has 502, and a
// forbidden site 402. The vendor may sign HTTPS itself, so these errors also arrive inside a tunnel.
func BrightDataSign(status int, h http.Header) Sign {
	if status < http.StatusBadRequest {
		return ""
	}
	mark := strings.Join(slices.Concat(h["X-Brd-Err-Code"], h["X-Brd-Error"], brightDataMember.FindStringSubmatch(proxyStatus(h))), " ")
	switch code := brightDataCode.FindStringSubmatch(mark); {
	case mark == "":
		return ""
	case code == nil:
		if status != http.StatusTooManyRequests && aboutTraffic.MatchString(strings.ReplaceAll(mark, "Bright Data", "")) {
			return NoTraffic
		}
	case code[1] == "policy":
		return Denied
	case code[2] == usageLimit:
		return NoTraffic
	}
	return signOfBrightDataStatus(status)
}

func signOfBrightDataStatus(status int) Sign {
	switch status {
	case http.StatusPaymentRequired:
		return Denied
	case http.StatusUnauthorized: // the account does not admit the address of this host
		return WrongLogin
	}
	return signOfMarked(status)
}
