"""A Scrapy downloader middleware that leases a proxy for each request from a fleet.

    DOWNLOADER_MIDDLEWARES = {"proxyfleet.LeaseMiddleware": 740}
    PROXYFLEET_URL = "http://127.0.0.1:8090"

It needs nothing but Scrapy. docs/scrapy.md says what it does, and lists its settings.
"""

import json
import logging
import math
import os
import re
import uuid
import zlib
from email.utils import mktime_tz, parsedate_tz
from io import BytesIO
from time import monotonic, time
from urllib.parse import quote

import tldextract
from scrapy import signals
from scrapy.core.downloader.handlers.http11 import TunnelError
from scrapy.exceptions import IgnoreRequest, NotConfigured
from scrapy.utils.defer import deferred_from_coro, maybe_deferred_to_future
from scrapy.utils.httpobj import urlparse_cached
from twisted.internet import defer, error, task
from twisted.web.client import Agent, FileBodyProducer, HTTPConnectionPool, ResponseFailed, readBody
from twisted.web.http_headers import Headers

logger = logging.getLogger(__name__)

IDEMPOTENT = {"GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"}
REDIRECTS = {301, 302, 303, 307, 308}

MAX_WAIT = 30  # seconds for which one call to the API waits for a proxy
DEFAULT_PAUSE = 1  # seconds between two calls when the API names no time
MAX_PAUSE = 5  # seconds between two attempts to deliver a report or a release
CLOSE_TIMEOUT = 10  # seconds for which a closing spider waits for these
MAX_DECODED = 1 << 20  # bytes of a body that are decompressed
MAX_ENCODINGS = 4  # layers of compression that are removed


class NoProxy(IgnoreRequest):
    """The fleet had no proxy for a request, for as long as the request may wait."""


class LeaseMiddleware:
    """Leases a proxy for each request, tells the fleet what came back, and tries another proxy where that may help."""

    def __init__(self, crawler, reactor):
        settings = crawler.settings
        url = settings.get("PROXYFLEET_URL")
        if not url:
            raise NotConfigured("PROXYFLEET_URL is not set")
        self.fleet = Fleet(reactor, url, settings.get("PROXYFLEET_TOKEN") or os.environ.get("PROXYFLEET_TOKEN"))
        self.reactor = reactor
        self.selector = settings.getdict("PROXYFLEET_SELECTOR")
        self.ttl = settings.getint("PROXYFLEET_TTL") or min(3600, settings.getint("DOWNLOAD_TIMEOUT") + 120)
        self.wait = settings.getfloat("PROXYFLEET_WAIT", 60)
        self.retries = settings.getint("PROXYFLEET_RETRIES", 3)
        self.ban_statuses = {int(s) for s in settings.getlist("PROXYFLEET_BAN_STATUSES", [403])}
        self.ban_texts = [t.encode() for t in settings.getlist("PROXYFLEET_BAN_TEXTS")]
        self.domain = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None, include_psl_private_domains=True)
        self.held = {}  # when each open lease expires, by ID
        crawler.signals.connect(self.spider_closed, signal=signals.spider_closed)

    @classmethod
    def from_crawler(cls, crawler):
        from twisted.internet import reactor  # not before Scrapy has installed the one of the settings

        return cls(crawler, reactor)

    async def process_request(self, request, spider):
        if urlparse_cached(request).scheme == "ftp":
            raise NoProxy("Scrapy would send an ftp request without a proxy: use an http or https URL")
        tried = request.meta.setdefault("proxyfleet_tried", [])
        attempts = request.meta.get("proxyfleet_attempts", 0)
        try:
            lease = await self._another(self._target(request), tried)
        except NoProxy as e:
            await self._conclude(request, None)
            if attempts:
                raise NoProxy(f"{e}; {request.meta['proxyfleet_proxy']} got {request.meta['proxyfleet_reason']}") from e
            raise
        proxy = lease["proxy"]
        name = name_of(proxy)
        if not proxy["url"].startswith(("http://", "https://")):
            await self._end(lease["leaseID"])
            raise NoProxy(f"Scrapy cannot use the SOCKS5 proxy {name}: exclude it with PROXYFLEET_SELECTOR")
        if not proxy.get("rotating"):
            tried.append(name)
        request.meta["proxyfleet_attempts"] = attempts + 1
        request.meta["proxy"] = proxy["url"]  # HttpProxyMiddleware takes the credentials out of it
        request.meta["proxyfleet_proxy"] = name
        request.meta["proxyfleet_lease"] = lease["leaseID"]

    async def process_response(self, request, response, spider):
        lease = request.meta.pop("proxyfleet_lease", None)
        if lease is None:  # an earlier middleware has answered
            return response
        outcome, again = self._classify(response)
        request.meta["proxyfleet_outcome"] = outcome
        await self._end(lease, self._judge(request, lease, outcome, response))
        if again and self._repeatable(request):
            return self._retry(request, response.status)
        await self._conclude(request, outcome)
        hops = request.meta.pop("proxyfleet_hops", [])
        if response.status in REDIRECTS:  # RedirectMiddleware copies meta to the next request
            request.meta["proxyfleet_hops"] = [*hops, (lease, self._target(request))]
        return response

    async def process_exception(self, request, exception, spider):
        lease = request.meta.pop("proxyfleet_lease", None)
        if lease is None:
            return None
        outcome, again, never_left = classify_failure(exception)
        if outcome is None and isinstance(exception, (TunnelError, error.TimeoutError)):
            suspect(request, lease, {"result": "failed"})
        await self._end(lease, {"result": outcome} if outcome else None)
        if again and (never_left or self._repeatable(request)) and self._attempts_left(request):
            return self._retry(request, exception)
        await self._conclude(request, outcome)
        return None

    async def spider_closed(self, spider):
        for lease in list(self.held):
            await self._end(lease)
        await self.fleet.close()

    def _judge(self, request, lease, outcome, response):
        """Returns what to report of an attempt at once, and records what is true only if another proxy does better."""
        report = {"result": outcome} if outcome else None
        if outcome == "ok" and response.status in REDIRECTS:
            return None  # it may lead to a block page, and must not end a series of bans
        if outcome is None and response.status == 502:
            suspect(request, lease, {"result": "failed"})
        seconds = retry_after(response) if outcome in ("banned", "rate_limited") else None
        if seconds:
            report["retryAfterSeconds"] = seconds
        if outcome == "banned" and "proxyfleet_hops" in request.meta:
            suspect(request, lease, report)
            return None
        if seconds and request.meta["proxyfleet_proxy"] in request.meta["proxyfleet_tried"]:
            request.meta["proxyfleet_tried"].remove(request.meta["proxyfleet_proxy"])  # usable again after that time
        return report

    async def _conclude(self, request, outcome):
        """Sends the reports that depend on the outcome of the last attempt. A page that refuses every proxy after a redirect
        is a block page: the site that redirected has banned the proxy that it saw."""
        request.meta.pop("proxyfleet_tried", None)
        request.meta.pop("proxyfleet_attempts", None)
        deadline = monotonic() + self.ttl
        for lease, proxy, report in request.meta.pop("proxyfleet_suspicions", []):
            if report["result"] == "failed" and proxy == request.meta["proxyfleet_proxy"]:
                continue  # the same proxy was tried again, so there is nothing to compare it with
            if outcome == "ok":
                await self.fleet.deliver([report_call(lease, report)], deadline)
            elif report["result"] == "banned":
                await self.fleet.deliver([report_call(self._redirector(request), report)], deadline)
                return

    def _redirector(self, request):
        """Returns the last lease for another target in the redirects that led to a request, or else the last lease."""
        hops, own = request.meta["proxyfleet_hops"], self._target(request)
        return next((lease for lease, target in reversed(hops) if target != own), hops[-1][0])

    def _target(self, request):
        """The registrable domain of a request, or its host if it has none."""
        host = urlparse_cached(request).hostname or ""
        return self.domain(host).registered_domain or host

    def _classify(self, response):
        """Returns the outcome of a response, or None, and whether another proxy may do better."""
        if response.status == 407:  # https requests get a TunnelError instead
            return "failed", True
        if response.status == 429:
            return "rate_limited", True
        if response.status in self.ban_statuses or self._has_text(response):
            return "banned", True
        if response.status in (502, 503, 504):  # may come from the target or from the proxy
            return None, True
        return ("ok" if response.status < 500 else None), False

    def _has_text(self, response):
        if not self.ban_texts:
            return False
        body = decode(response)
        return any(text in body for text in self.ban_texts)

    def _attempts_left(self, request):
        return request.meta["proxyfleet_attempts"] <= self.retries

    def _repeatable(self, request):
        return request.method in IDEMPOTENT and self._attempts_left(request)

    def _retry(self, request, reason):
        logger.debug("%s is sent again: %s through %s", request, reason, request.meta["proxyfleet_proxy"])
        again = request.replace(dont_filter=True, priority=request.priority + 1)  # before pages that were not begun
        again.meta["proxyfleet_reason"] = str(reason)
        return again

    async def _another(self, target, tried):
        """Leases a proxy that was not tried yet. Where the fleet still offers one that was, it asks for two, and so on."""
        deadline = monotonic() + self.wait
        for count in range(1, len(tried) + 2):
            chosen = None
            leases = await self._acquire(target, count, deadline)
            if len(leases) < count:  # see _acquire
                return leases[0]
            for lease in leases:
                if chosen is None and name_of(lease["proxy"]) not in tried:
                    chosen = lease
                else:
                    await self._end(lease["leaseID"])
            if chosen is not None:
                return chosen
        raise NoProxy(f"the fleet has no other proxy for {target}")

    async def _acquire(self, target, count, deadline):
        """Acquires count leases, and waits for them until the deadline. The first call for several does not wait, because its
        answer shows whether waiting can help."""
        waits = count == 1
        body = {"selector": self.selector, "target": target, "ttlSeconds": self.ttl, "count": count}
        while True:
            began = monotonic()
            wait = max(0, min(MAX_WAIT, math.ceil(deadline - began))) if waits else 0
            waits = True
            status, answer = await self.fleet.call("POST", "/v1/leases", {**body, "waitSeconds": wait, "requestID": str(uuid.uuid4())}, wait)
            if status == 201:
                leases = answer.get("leases") or [answer]
                self.held.update((lease["leaseID"], monotonic() + self.ttl) for lease in leases)
                return leases
            if status not in (0, 409, 503):
                raise NoProxy(f"the fleet answers {status}: {answer.get('message')}")
            if status == 409 and count > 1 and answer.get("atCapacity", 0) + answer.get("eligible", 0) < count:
                raise NoProxy(f"there is no other proxy for {target}: {answer.get('message')}")
            if answer.get("paced"):  # under a rule proxies come free one at a time, so the next one must do
                count = body["count"] = 1
            pause = answer.get("retryAfterSeconds") or DEFAULT_PAUSE
            if status == 409 and monotonic() - began >= wait:
                pause = 0  # the server has waited
            if monotonic() + pause >= deadline:
                raise NoProxy(f"no proxy for {target}: {answer.get('message')}")
            await maybe_deferred_to_future(task.deferLater(self.reactor, pause))

    async def _end(self, lease, report=None):
        """Sends the report, if any, and releases the lease."""
        expires = self.held.pop(lease, None)
        if expires is not None:
            calls = [report_call(lease, report)] if report else []
            await self.fleet.deliver([*calls, ("DELETE", path_of(lease), None)], expires)


def suspect(request, lease, report):
    """Postpones a report until the last attempt of the request."""
    request.meta.setdefault("proxyfleet_suspicions", []).append((lease, request.meta["proxyfleet_proxy"], report))


def retry_after(response):
    """Returns the seconds in the Retry-After header, at least 1, or None if there is no valid one."""
    value, date = ((response.headers.get(name) or b"").decode("latin-1").strip() for name in ("Retry-After", "Date"))
    try:
        if value.isdecimal():
            seconds = int(value)
        else:
            now = parsedate_tz(date)  # the target's clock may differ from ours
            seconds = mktime_tz(parsedate_tz(value)) - (mktime_tz(now) if now else time())
    except (TypeError, ValueError, OverflowError):
        return None
    return max(1, min(math.ceil(seconds), 2**31 - 1))


def name_of(proxy):
    return f"{proxy['namespace']}/{proxy['name']}"


def path_of(lease):
    return f"/v1/leases/{quote(lease, safe='')}"


def report_call(lease, report):
    return "POST", path_of(lease) + "/report", report


def decode(response):
    """Removes the content encodings from the beginning of a body. Scrapy does so only after this middleware."""
    body = response.body
    encodings = b",".join(response.headers.getlist("Content-Encoding")).lower().split(b",")
    for encoding in reversed(encodings[-MAX_ENCODINGS:]):
        try:
            body = decompress(encoding.strip(), body) or body
        except Exception as e:  # each library has its own errors
            logger.debug("Cannot decode %s as %r: %s", response, encoding, e)
    return body


def decompress(encoding, body):
    """Removes one encoding. Scrapy asks for br and zstd only if their modules are installed."""
    if encoding in (b"gzip", b"x-gzip", b"deflate"):
        try:
            return zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(body, MAX_DECODED)  # with a gzip or zlib header
        except zlib.error:
            return zlib.decompressobj(-zlib.MAX_WBITS).decompress(body, MAX_DECODED)  # without one
    if encoding == b"br":
        import brotli

        decoder, decoded, step = brotli.Decompressor(), bytearray(), 16  # it has no limit, so it gets small pieces
        for at in range(0, len(body), step):
            decoded += decoder.process(body[at : at + step])
            if len(decoded) >= MAX_DECODED:
                break
        return bytes(decoded[:MAX_DECODED])
    if encoding == b"zstd":
        import zstandard

        return zstandard.ZstdDecompressor().stream_reader(body, read_across_frames=True).read(MAX_DECODED)
    return body


def classify_failure(exception):
    """Returns the outcome of a failure or None, whether another proxy may do better, and whether the request never left."""
    if isinstance(exception, TunnelError):
        status = re.search(r"'status': (\d+)", str(exception))
        may_be_target = status is not None and (status[1] == "403" or int(status[1]) >= 500)
        return (None if may_be_target else "failed"), True, True
    # Scrapy raises error.TimeoutError for a slow site too. It is a ConnectError, so it must come first.
    if isinstance(exception, (ResponseFailed, error.ConnectionLost, error.ConnectionDone, error.TimeoutError, defer.TimeoutError)):
        return None, True, False
    if isinstance(exception, (error.ConnectError, error.DNSLookupError)):  # every connection is to a proxy
        return "failed", True, True
    return None, False, False


class Fleet:
    """The HTTP API of a fleet. It has connections of its own: Scrapy's downloader would let requests for leases wait behind
    those that wait for leases."""

    def __init__(self, reactor, url, token):
        self.reactor = reactor
        self.url = url.rstrip("/")
        self.headers = {"Content-Type": ["application/json"], "User-Agent": ["proxyfleet-scrapy"]}
        if token:
            self.headers["Authorization"] = [f"Bearer {token}"]
        self.pool = HTTPConnectionPool(reactor)
        self.pool.maxPersistentPerHost = 16
        self.agent = Agent(reactor, connectTimeout=10, pool=self.pool)
        self.pending = set()  # deliveries that are retried in the background
        self.closes = math.inf  # when they stop

    async def deliver(self, calls, deadline):
        """Makes calls in order. While the server is unavailable, it retries them in the background until the deadline."""
        if not await self._drain(calls):
            retrying = deferred_from_coro(self._redeliver(calls, deadline))
            self.pending.add(retrying)
            retrying.addBoth(lambda _: self.pending.discard(retrying))

    async def _redeliver(self, calls, deadline):
        pause = 0.25
        while monotonic() + pause < min(deadline, self.closes):
            await maybe_deferred_to_future(task.deferLater(self.reactor, pause))
            if await self._drain(calls):
                return
            pause = min(2 * pause, MAX_PAUSE)
        logger.warning("A report or a release did not reach the fleet; the lease ends when it expires")

    async def _drain(self, calls):
        """Removes from the list the calls that the server answers, and reports whether it is empty."""
        while calls:
            try:
                status, _ = await self._once(*calls[0], wait=0)
            except Exception:  # a network error, or an answer that is not JSON
                return False
            if status >= 500:
                return False
            _, _, body = calls[0]
            if status == 400 and body and "retryAfterSeconds" in body:
                del body["retryAfterSeconds"]  # a server of the first release does not know the field
            else:
                del calls[0]
        return True

    async def call(self, method, path, body=None, wait=0):
        """Returns the status and the decoded answer. Status 0 means that the API cannot be reached. Every call is idempotent,
        so one whose answer was lost is repeated."""
        problem = None
        for _ in range(3):
            try:
                return await self._once(method, path, body, wait)
            except Exception as e:  # a network error, or an answer that is not JSON
                problem = e
        logger.warning("The fleet cannot be reached: %s %s", method, type(problem).__name__)
        return 0, {"message": f"the fleet cannot be reached: {type(problem).__name__}"}

    async def _once(self, method, path, body, wait):
        producer = FileBodyProducer(BytesIO(json.dumps(body).encode())) if body is not None else None
        sent = self.agent.request(method.encode(), (self.url + path).encode(), Headers(self.headers), producer)
        response = await maybe_deferred_to_future(sent.addTimeout(30 + wait, self.reactor))
        text = await maybe_deferred_to_future(readBody(response).addTimeout(30, self.reactor))
        return response.code, json.loads(text) if text else {}

    async def close(self):
        self.closes = monotonic() + CLOSE_TIMEOUT
        await maybe_deferred_to_future(defer.DeferredList(list(self.pending)))
        await maybe_deferred_to_future(self.pool.closeCachedConnections())
