"""rules.py CASES [URL TARGET]... checks the middleware against the cases of blame, and against the targets of the Go side."""

import json
import sys
from pathlib import Path

from proxyfleet import History, LeaseMiddleware, classify_failure, error, judge
from scrapy import Request, Spider
from scrapy.crawler import Crawler


def check_case(name, requests):
    now = 0
    history = History(lambda: now)
    for i, request in enumerate(requests):
        now += request.pop("after", 0)
        url = request.pop("url")
        page = url.split("/")[0], url
        advice = history.advise(*page)
        attempts = [
            {"proxy": proxy, "rotating": proxy == "rotating", "evidence": evidence, "past": history.recall(*page, proxy)}
            for proxy, evidence in map(str.split, request.pop("attempts").split(", "))
        ]
        got = {
            "reports": ", ".join(f"{a['proxy']} {fault}" for a, fault in zip(attempts, judge(attempts), strict=True) if fault),
            "once": advice.once,
            "avoidFirst": " ".join(advice.avoid_first),
            "avoidLater": " ".join(advice.avoid_later),
        }
        history.record(*page, attempts)
        assert request.items() <= got.items(), f"{name}, request {i}: got {got}, want {request}"


cases = json.loads(Path(sys.argv[1]).read_text())
assert cases
for case in cases.items():
    check_case(*case)

middleware = LeaseMiddleware.from_crawler(Crawler(Spider, {"PROXYFLEET_URL": "http://unused.invalid", "TELNETCONSOLE_ENABLED": False}))
for url, want in zip(sys.argv[2::2], sys.argv[3::2], strict=True):
    got = middleware._target(Request(url))
    assert got == want, f"the target of {url} is {got}, want {want}"

assert classify_failure(error.TimeoutError()) == ("refused", False), "a POST that timed out may have arrived"
assert classify_failure(error.DNSLookupError()) == ("unusable", True), "only the names of proxies are resolved"
