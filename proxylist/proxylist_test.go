package proxylist_test

import (
	"fmt"
	"log"
	"strings"
	"testing"

	"github.com/proxyfleet/fleet/proxylist"
)

func ExampleRead() {
	list, err := proxylist.Read(strings.NewReader(`[{"ip": "192.0.2.1", "port": 80, "user": "u", "pass": "p", "country": "DE", "speed": 3}]`), proxylist.Config{})
	if err != nil {
		log.Fatal(err)
	}
	e := list.Entries[0] // e.Endpoint goes into a lease.Candidate
	fmt.Println(e.Name, e.Password, e.Attributes, list.Warnings)
	// Output: 192-0-2-1-80-kse75l2gcg REDACTED map[country:DE] [ignored columns: speed]
}

func TestDoubtIsOneWarning(t *testing.T) {
	for text, want := range map[string]string{
		"socks4://h:1\nh:2\nsocks4a://h:3\nh:4":            "(2 in",
		"h:1:u:sesame DE\nh:2:u:sesame,DE":                 "remark",
		"h:1:u:sesame:DE\nh:2:u:sesame:US":                 "user:pass@host:port:DE",
		"h:1:u:{{sesame}}\nh:2:u:${sesame}":                "placeholder",
		"a.example:1 u sesame\na.example:2:Sesame":         "ignored",
		"a.example,1,u,sesame\na.example,2,u,sesame":       "header",
		"host,port,key,ip\nh,1,sesame,::1\nh,2,sesame,::1": "key, ip",
		"host,port,,,\nh,1,,sesame,\nh,2":                  "columns: number 4]",
		`[{"proxy":"h:1","tag":["sesame"]},"h:2"]`:         "in tag",
		"h:1:u:sesame\nh:1:u:other\nu:sesame@h:1":          "repeats line 1",
		`{"next":"/?sesame","data":["h:1","h:2"]}`:         "paged",
		`{"meta":{"total":3},"data":["h:1","h:2"]}`:        "paged",
	} {
		list, err := proxylist.Read(strings.NewReader(text), proxylist.Config{})
		if got := fmt.Sprint(list); err != nil || len(list.Entries) != 2 || len(list.Warnings) != 1 || !strings.Contains(got, want) || strings.Contains(got, "esame") {
			t.Errorf("%q: %s, %v; want two entries, and a warning with %q", text, got, err, want)
		}
	}
}

func TestRefusalNamesItsCause(t *testing.T) {
	for text, want := range map[string]string{
		"\n<!DOCTYPE html>\n<p>Log in":                "HTML",
		"PK\x03\x04\x14\x00\x00":                      "workbook",
		"[\n\"h:1\",\n\"h:2":                          "line 3",
		`{"alive":["h:1"],"dead":["h:2"]}`:            "several",
		`{"error":"sesame"}`:                          "JSON",
		"socks4://h:1":                                "SOCKS4",
		"h:1-10000\ni:1":                              "10000 entries",
		"h:1-9999:u:" + strings.Repeat("sesame", 660): "32 MiB",
		strings.Repeat("#,\n", 150_001):               "150000 lines",
		strings.Repeat("\n", 16<<20+1):                "16 MiB",
	} {
		_, err := proxylist.Read(strings.NewReader(text), proxylist.Config{MaxEntries: 10_000})
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "sesame") {
			t.Errorf("%.40q: %v, want %q", text, err, want)
		}
	}
}
