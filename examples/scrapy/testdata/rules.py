"""rules.py [URL TARGET]... checks the middleware against the targets of the Go side, and the errors of several versions of Scrapy."""

import sys
from types import SimpleNamespace

from proxyfleet import LeaseMiddleware, ResponseFailed, TunnelError, decompress, describe_failure, error, failed_step, mask
from scrapy import Request, Spider
from scrapy.crawler import Crawler

middleware = LeaseMiddleware.from_crawler(Crawler(Spider, {"PROXYFLEET_URL": "http://unused.invalid", "TELNETCONSOLE_ENABLED": False}))
for url, want in zip(sys.argv[1::2], sys.argv[2::2], strict=True):
    got = middleware._target(Request(url))
    assert got == want, f"the target of {url} is {got}, want {want}"

assert mask("https://me:secret@shop/@a#b?c") == "https://shop/@a"
assert failed_step(error.TimeoutError()) == "response", "a POST that timed out may have arrived"
assert failed_step(error.DNSLookupError()) == "connect", "only the names of proxies are resolved"
assert describe_failure(TunnelError("garbage")) == {"error": "tunnel"}
assert describe_failure(TunnelError("proxy a:1 [{'status': 407, 'reason': b''}]")) == {"error": "tunnel", "status": 407}


def own_error(name, cause=None):
    """Returns an error as Scrapy raises it since 2.15."""
    e = type(name, (Exception,), {})()
    e.__cause__ = cause
    return e


assert failed_step(own_error("DownloadConnectionRefusedError", error.ConnectionRefusedError())) == "connect"
assert failed_step(own_error("DownloadFailedError", ResponseFailed([]))) == "body"
assert failed_step(own_error("DownloadTimeoutError")) == "response"
assert failed_step(own_error("DownloadCancelledError")) is None

# Newer versions of Scrapy ask for zstd without the module zstandard.
sys.modules.update({"zstandard": None, "compression.zstd": SimpleNamespace(ZstdFile=lambda file: file)})
assert decompress(b"zstd", b"page") == b"page"
