"""rules.py CASES [URL TARGET]... checks the middleware against the cases of blame, and against the targets of the Go side."""

import json
import sys
from pathlib import Path
from types import SimpleNamespace

from proxyfleet import History, LeaseMiddleware, ResponseFailed, TunnelError, classify_failure, decompress, error, judge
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
assert classify_failure(TunnelError("garbage")) == ("refused", True), "the proxy knew the destination"


def own_error(name, cause=None):
    """Returns an error as Scrapy raises it since 2.15."""
    e = type(name, (Exception,), {})()
    e.__cause__ = cause
    return e


assert classify_failure(own_error("DownloadConnectionRefusedError", error.ConnectionRefusedError())) == ("unusable", True)
assert classify_failure(own_error("DownloadFailedError", ResponseFailed([]))) == ("site_error", False)
assert classify_failure(own_error("DownloadTimeoutError")) == ("refused", False)
assert classify_failure(own_error("DownloadCancelledError")) == (None, False)

# Newer versions of Scrapy ask for zstd without the module zstandard.
sys.modules.update({"zstandard": None, "compression.zstd": SimpleNamespace(ZstdFile=lambda file: file)})
assert decompress(b"zstd", b"page") == b"page"
