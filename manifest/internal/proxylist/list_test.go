package proxylist

import (
	"fmt"
	"strings"
	"testing"
)

// describe returns the entries of a list, and "!N" for an unreadable line N.
func describe(t *testing.T, text string) string {
	t.Helper()
	var all []string
	for line := range Lines(text) {
		e, err := line.Entry("")
		s := fmt.Sprintf("%s %s %d %s/%s", e.Endpoint.Scheme, e.Endpoint.Host, e.Endpoint.Port, e.Username, e.Password)
		if len(e.Attributes) > 0 {
			s += fmt.Sprint(" ", e.Attributes)
		}
		if err != nil {
			s = fmt.Sprint("!", line.Number)
			if strings.Contains(err.Error(), "sesame") {
				t.Errorf("the error quotes the list: %v", err)
			}
		}
		all = append(all, s)
	}
	return strings.Join(all, "; ")
}

func TestLines(t *testing.T) {
	for _, c := range [][2]string{
		{"Gate.Example:80", "http gate.example 80 /"},
		{"[2001:DB8:0::1]:80:u:p", "http 2001:db8::1 80 u/p"},
		{"h:80:u:a:b@c#d%41,host", "http h 80 u/a:b@c#d%41,host"},
		{"h:80:key:", "http h 80 key/"},
		{"u:a:b@c%41@h:80", "http h 80 u/a:b@c%41"},
		{"u:1234@h:80", "http h 80 u/1234"},
		{"key@h:80", "http h 80 key/"},
		{"me@example.com:p@h:80", "http h 80 me@example.com/p"},
		{"192.0.2.1:80:me@example.com:1234", "http 192.0.2.1 80 me@example.com/1234"},
		{"u:1:2:3@h.example:80", "http h.example 80 u/1:2:3"},
		{"HTTPS://u%40x:a%3Ab+@h:80/", "https h 80 u@x/a:b+"},
		{"http://u:100%/?@h:80", "http h 80 u/100%/?"},
		{"socks5://h:80:u:p", "socks5h h 80 u/p"},
		{"\u200b h:80:u:p # the office\u00a0", "http h 80 u/p"},
		{`"h:80:u:a,""b"`, `http h 80 u/a,"b`},
		{"# K\xf6ln\n\n// x\nsesame\nh:1", "!4; http h 1 /"},
	} {
		if got := describe(t, c[0]); got != c[1] {
			t.Errorf("%q is %q, want %q", c[0], got, c[1])
		}
	}
}

func TestUnreadableLineCostsNoOther(t *testing.T) {
	for _, line := range []string{
		"sesame", "h:sesame", "h:0", "h:65536", "h:80:sesame", "192.0.2.256:80", "12:30", "sesame://h:80", "socks4://h:80", "http://h", "h,80,user,host",
		"u:sesame:h:80", "u:1234:192.0.2.1:80", "192.0.2.1:80@u:1234", "a.example:80:u:sesame@b.example:80", "h:80:u:sesame\xe4", "h:80:u:sesame\tUS",
		`"h:80`, "h:80:u:" + strings.Repeat("sesame", 1000),
	} {
		if got := describe(t, "a:1\n"+line+"\nb:2\n"); got != "http a 1 /; !2; http b 2 /" {
			t.Errorf("%.40q: %s", line, got)
		}
	}
}

func TestTables(t *testing.T) {
	for _, c := range [][2]string{
		{"host,port,username,password\nh,80,user,\"a,\"\"b\"\n,,,\nproxy,81", `http h 80 user/a,"b; http proxy 81 /`},
		{"sep=;\nMy proxies\nPass; Login ;Proxy_Port;IP Address\np;u;80.0;::1;", "!2; http ::1 80 u/p"},
		{"user\tpass\thost\tport\n\t\th\t80", "http h 80 /"},
		{"#|ip|host|port|type\n1|192.0.2.1|h|80|SOCKS5\n2||i|80|residential", "socks5h h 80 /; http i 80 /"},
		{"Proxy,Country Code,token\nhttps://u:p@h:80,DE,sesame", "https h 80 u/p map[country:DE]"},
		{"Proxy\nh:80:u:a,b", "http h 80 u/a,b"},
		{"host,port\na,1\nport,host\n2,b", "http a 1 /; http b 2 /"},
		{"host,port,user,pass\nh,80,u,\"sesame\nh,80,u,a,sesame\nh,80,u\nh,80,u,", "!2; !3; !4; http h 80 u/"},
		{"host,port,user,kennwort\nh,80,u,sesame", "!2"},
	} {
		if got := describe(t, c[0]); got != c[1] {
			t.Errorf("%q is %q, want %q", c[0], got, c[1])
		}
	}
}

// FuzzParse checks that no list causes a panic, or an error that quotes it.
func FuzzParse(f *testing.F) {
	f.Add("h:80:u:sesame\nhttp://u:sesame@[::1]:80\n#,host,port,user,pass\n1,h,80,u,\"sesame\"")
	f.Fuzz(func(t *testing.T, text string) { describe(t, text) })
}
