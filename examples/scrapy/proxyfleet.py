"""A Scrapy downloader middleware that leases a proxy for each request from a fleet.

    DOWNLOADER_MIDDLEWARES = {"proxyfleet.LeaseMiddleware": 740}
    PROXYFLEET_URL = "http://127.0.0.1:8090"

It needs nothing but Scrapy. docs/guides/scrapy.md says when to use it, and lists its settings.

Its number must be between 700 and 750: below HttpProxyMiddleware, which takes the credentials out of
the proxy's URL, and above the middlewares that answer a response with another request.

- Each attempt takes one lease, before it waits for its turn in the downloader. Redirects, robots.txt
  and the downloads of pipelines have leases of their own. A cached page takes none.
- A 429, or a 503 with Retry-After, is a rate limit. A 403 or a challenge is a ban only if another
  proxy gets the page, this one has just fetched it, or five URLs in a row are refused. A timeout is
  reported only if another proxy gets the page.
- A request is sent again if its method is idempotent or it never left. It avoids proxies whose last
  answer was a refusal, and waits for the pace of another for up to 15 s, or half of PROXYFLEET_WAIT.
- A session waits out the rate limits of its proxy for up to PROXYFLEET_WAIT.
- Requests for ftp:// fail with NoProxy, because Scrapy would send them directly.
- While the server is away, reports and releases are retried until the lease would have expired. A
  closing spider retries them for 10 more seconds.
"""

import json
import logging
import math
import os
import uuid
import zlib
from collections import OrderedDict, namedtuple
from contextlib import suppress
from email.utils import mktime_tz, parsedate_tz
from importlib import import_module
from io import BytesIO
from time import monotonic, time
from urllib.parse import quote

import tldextract
from scrapy import http, signals
from scrapy.core.downloader.handlers.http11 import TunnelError
from scrapy.downloadermiddlewares.httpcache import HttpCacheMiddleware
from scrapy.exceptions import IgnoreRequest, NotConfigured
from scrapy.responsetypes import responsetypes
from scrapy.utils.defer import deferred_from_coro, maybe_deferred_to_future
from scrapy.utils.httpobj import urlparse_cached
from twisted.internet import abstract, defer, error, task
from twisted.web.client import Agent, FileBodyProducer, HTTPConnectionPool, ResponseFailed, ResponseNeverReceived, readBody
from twisted.web.http_headers import Headers

logger = logging.getLogger(__name__)

IDEMPOTENT = {"GET", "HEAD", "OPTIONS", "TRACE", "PUT", "DELETE"}
REDIRECTS = {301, 302, 303, 307, 308}

MAX_WAIT = 30  # seconds for which one call to the API waits for a proxy
HOLD_OUT = 15  # seconds for which a retry waits for the pace of other proxies, before it takes one that was refused
DEFAULT_PAUSE = 1  # seconds between two calls when the API names no time
RESORT_POLL, RESORT_SOON, RESORT_PATIENCE = 0.25, 2, 10  # seconds of the wait for a fallback proxy
MAX_PAUSE = 5  # seconds between two attempts to deliver a report or a release
CLOSE_TIMEOUT = 10  # seconds for which a closing spider waits for these
MAX_DECODED = 1 << 20  # bytes of a body that are decompressed
MAX_ENCODINGS = 4  # layers of compression that are removed
MAX_EXCLUDED = 100  # proxies that one call to the API may exclude
RECHECK_SERVER = 60  # seconds after which a server that did not know a field may have been upgraded
MAX_TOOK = 86_400_000  # milliseconds that a report may name

# The fields of calls that the first release does not know, the newest first.
NEWER_FIELDS = ("staySeconds", "tookMillis", "spread", "exclude", "detected", "retryAfterSeconds")

# The headers by which Cloudflare, AWS WAF and Vercel mark a challenge, whatever its status.
CHALLENGES = {"cf-mitigated": {b"challenge"}, "x-amzn-waf-action": {b"challenge", b"captcha"}, "x-vercel-mitigated": {b"challenge", b"deny"}}

# What classify_failure returns for the errors that Scrapy has since 2.15.
OWN_ERRORS = {
    "CannotResolveHostError": ("unusable", True),
    "DownloadConnectionRefusedError": ("unusable", True),
    "DownloadFailedError": ("refused", False),
    "DownloadTimeoutError": ("refused", False),
    "ResponseDataLossError": ("site_error", False),
}


class NoProxy(IgnoreRequest):
    """The fleet had no proxy for a request, for as long as the request may wait."""


class LeaseMiddleware:
    """Leases a proxy for each request, tells the fleet what came back, and tries another proxy where that may help.

    What it keeps in the meta of a request is plain data, so that Scrapy can queue retries on disk.
    """

    def __init__(self, crawler, reactor):
        settings = crawler.settings
        url = settings.get("PROXYFLEET_URL")
        if not url:
            raise NotConfigured("PROXYFLEET_URL is not set")
        self.fleet = Fleet(reactor, url, settings.get("PROXYFLEET_TOKEN") or os.environ.get("PROXYFLEET_TOKEN"))
        self.crawler, self.reactor = crawler, reactor
        self.selector = settings.getdict("PROXYFLEET_SELECTOR")
        self.ttl = settings.getint("PROXYFLEET_TTL") or min(3600, settings.getint("DOWNLOAD_TIMEOUT") + 120)
        self.wait = settings.getfloat("PROXYFLEET_WAIT", 60)
        self.retries = settings.getint("PROXYFLEET_RETRIES", 3)
        self.ban_statuses = {int(s) for s in settings.getlist("PROXYFLEET_BAN_STATUSES", [403])}
        self.own_ban_statuses = settings.get("PROXYFLEET_BAN_STATUSES") is not None
        self.ban_texts = [t.encode() for t in settings.getlist("PROXYFLEET_BAN_TEXTS")]
        self.split_host = tldextract.TLDExtract(suffix_list_urls=(), cache_dir=None, include_psl_private_domains=True)
        self.history = History()
        self.refused = Recent(monotonic, SERIES_MEMORY, ())  # by target, the proxies whose last answer was a refusal
        self.held = {}  # when each open lease expires, by ID
        crawler.signals.connect(self.spider_closed, signal=signals.spider_closed)
        if settings.getbool("HTTPCACHE_ENABLED"):
            crawler.signals.connect(self.keep_from_cache, signal=signals.response_downloaded)

    @classmethod
    def from_crawler(cls, crawler):
        from twisted.internet import reactor  # not before Scrapy has installed the one of the settings

        return cls(crawler, reactor)

    async def process_request(self, request, spider=None):
        answer = request.meta.pop("proxyfleet_answer", None)
        if (cached := self._cached(request)) is not None:
            await self._conclude(request)
            request.meta.update(proxyfleet_proxy=None, proxyfleet_outcome=None)
            return cached
        try:
            await self._begin(request)
        except NoProxy as e:
            attempts = await self._conclude(request)
            if answer:  # the URL may be at fault, and there is no other proxy to compare with
                return restore(request, answer)
            reason = f"{e}; {request.meta['proxyfleet_proxy']} got {request.meta['proxyfleet_reason']}" if attempts else str(e)
            logger.error("Dropped %s: %s", request, reason)  # Scrapy logs no IgnoreRequest
            raise NoProxy(reason) from None
        return None

    async def process_response(self, request, response, spider=None):
        if request.meta.pop("proxyfleet_lease", None) is None:  # a middleware has answered
            return response
        if request.meta.pop("proxyfleet_uncached", False):
            del request.meta["dont_cache"]
        if "cached" in response.flags:  # the cache has replaced what the proxy got
            request.meta["proxyfleet_outcome"] = None
            await self._finish(request)
            await self._conclude(request)
            return response
        evidence, again = self._classify(request, response)
        request.meta["proxyfleet_outcome"] = "failed" if response.status == 407 else OUTCOMES.get(evidence)
        attempt = request.meta["proxyfleet_route"][-1]
        attempt["evidence"] = attempt["classified"] = evidence
        attempt["took"] = response.status < 400 and request.meta.get("download_latency")  # an error must not spare the probes
        attempt["busy"] = evidence == "refused" and response.status == 503 and not is_proxy_error(response)  # as nginx limits a rate
        if evidence in ("forbidden", "banned", "limited"):
            attempt["retry_after"] = retry_after(response)
        if evidence == "banned" and "proxyfleet_hops" in request.meta:
            attempt["evidence"] = "forbidden"  # after a redirect, the ban may be that of another site
        await self._finish(request)
        if again and request.method in IDEMPOTENT and self._may_retry(request, never_left=False):
            return self._retry(request, response.status, save(response) if evidence in AMBIGUOUS else None)
        if again and request.method in IDEMPOTENT and self.retries and may_resort(request.meta["proxyfleet_route"]):
            attempt["resort"] = True
            return self._retry(request, response.status, save(response))
        await self._conclude(request)
        return response

    async def process_exception(self, request, exception, spider=None):
        if request.meta.pop("proxyfleet_lease", None) is None:
            return None
        evidence, never_left = classify_failure(exception)
        request.meta["proxyfleet_route"][-1]["evidence"] = evidence
        await self._finish(request)
        if evidence and (never_left or request.method in IDEMPOTENT) and self._may_retry(request, never_left):
            return self._retry(request, exception)
        await self._conclude(request)
        return None

    async def spider_closed(self, spider):
        for lease in list(self.held):
            await self._release(lease)
        await self.fleet.close()

    def keep_from_cache(self, response, request):
        """Keeps the cache, which sees a response before this middleware, from storing a refusal and answering the retries with it."""
        if "proxyfleet_lease" in request.meta and not request.meta.get("dont_cache") and self._classify(request, response)[1]:
            request.meta.update(dont_cache=True, proxyfleet_uncached=True)

    def _cached(self, request):
        """Returns the fresh response in Scrapy's cache, or None. To leave that to the cache would let a request go out without a
        proxy if the entry expires in between."""
        cache = next((m for m in self.crawler.engine.downloader.middleware.middlewares if isinstance(m, HttpCacheMiddleware)), None)
        if cache is None or request.meta.get("dont_cache") or not cache.policy.should_cache_request(request):
            return None
        response = cache.storage.retrieve_response(self.crawler.spider, request)
        if response is None or not cache.policy.is_cached_response_fresh(response, request):
            return None
        response.flags.append("cached")
        self.crawler.stats.inc_value("httpcache/hit")
        return response

    async def _begin(self, request):
        """Leases a proxy for another attempt."""
        if urlparse_cached(request).scheme == "ftp":
            raise NoProxy("Scrapy would send an ftp request without a proxy: use an http or https URL")
        attempts, page = request.meta.get("proxyfleet_route", []), (self._target(request), request.url)
        advice = self.history.advise(*page)
        avoid = [*advice.avoid_later, *self.refused[page[0]], attempts[-1]["proxy"]] if attempts else advice.avoid_first
        session = request.meta.get("proxyfleet_session")
        lease = await self._acquire(page[0], session, attempts, avoid if session is None else [])  # a suspicion moves no session
        proxy = lease["proxy"]
        name = name_of(proxy)
        if kind := unsupported(proxy, request):
            await self._release(lease["leaseID"])
            raise NoProxy(f"Scrapy cannot use the {kind} proxy {name} for this URL: exclude it with PROXYFLEET_SELECTOR, or use the gateway")
        attempt = {"proxy": name, "rotating": proxy.get("rotating"), "evidence": None, "lease": lease["leaseID"], "page": page, "once": advice.once}
        attempt.update(has_body=bool(request.body), in_session=session is not None)
        attempt.update(fallback=lease.get("fallback"), has_fallback=lease.get("hasFallback"))
        request.meta["proxyfleet_route"] = [*attempts, attempt]
        request.meta["proxy"] = proxy["url"]  # HttpProxyMiddleware takes the credentials out of it
        request.meta["proxyfleet_proxy"] = name
        request.meta["proxyfleet_lease"] = lease["leaseID"]

    async def _finish(self, request):
        """Sends the reports that follow from the last attempt, and releases its lease."""
        attempts = request.meta["proxyfleet_route"]
        self._note_refusal(attempts[-1])
        await self._release(attempts[-1]["lease"], self._reports(attempts))

    def _note_refusal(self, attempt):
        """Keeps retries from a refused proxy. While the others wait for their pace, the end of its rest makes it the only free one."""
        target, proxy = attempt["page"][0], attempt["proxy"]
        if attempt["evidence"] in ("served", "redirected"):
            self.refused[target] = without(self.refused[target], proxy)
        elif attempt["evidence"] in ("forbidden", "banned", "limited") and not attempt["rotating"]:
            self.refused[target] = with_last(self.refused[target], proxy, MAX_SUSPECTS)

    def _reports(self, attempts):
        """Returns the calls for the faults that the last attempt has shown, and for its success. A redirect is none yet: it may
        lead to a block page, and must not end a series of bans. The fleet waits for the first success of a fallback proxy, though."""
        last, calls = attempts[-1], []
        last["past"] = self.history.recall(*last["page"], last["proxy"])
        if last.get("has_body") and last["evidence"] == "forbidden":  # the site may have judged the body
            last["past"].update(fetched=False, outdone=False)
        for attempt, fault in zip(attempts, judge(attempts)):
            if fault and not attempt.get("reported"):
                attempt["reported"] = True
                calls.append(report_call(attempt, fault))
        served = last["evidence"] == "served" or last["evidence"] == "redirected" and last.get("fallback")
        return [*calls, report_call(last, "ok")] if served else calls

    async def _conclude(self, request):
        """Records the attempts of a request for later ones, and returns them."""
        attempts, hops = request.meta.pop("proxyfleet_route", []), request.meta.pop("proxyfleet_hops", [])
        if attempts:
            last = attempts[-1]
            self.history.record(*last["page"], attempts)
            if last["evidence"] == "redirected":  # RedirectMiddleware copies meta to the next request
                request.meta["proxyfleet_hops"] = [*hops, last]
            elif last["evidence"] == "forbidden" and hops:
                await self._blame_redirect(hops, last)
        return attempts

    async def _blame_redirect(self, hops, last):
        """Treats a page that refuses every proxy after a redirect as a block page. The refusal is that of the last other target
        that redirected, or else of the last redirect, for the proxy that it saw."""
        hop = next((hop for hop in reversed(hops) if hop["page"][0] != last["page"][0]), hops[-1])
        refused = [{**hop, "evidence": last["classified"], "classified": last["classified"], "retry_after": last["retry_after"]}]
        calls = self._reports(refused)
        self.history.record(*hop["page"], refused)
        await self.fleet.deliver(calls, monotonic() + self.ttl)

    def _target(self, request):
        """The registrable domain of a request, or its host if it has none. Scrapy has encoded the host as ASCII."""
        host = (urlparse_cached(request).hostname or "").rstrip(".")
        if ":" in host or abstract.isIPAddress(host):
            return host
        labels = self.split_host(host).suffix.count(".") + 2  # an unknown suffix has one label
        return ".".join(host.split(".")[-labels:])

    def _classify(self, request, response):
        """Returns the evidence of a response, and whether another proxy may do better."""
        status, relayed = response.status, urlparse_cached(request).scheme == "http"  # only then can the proxy answer
        if relayed and is_proxy_error(response):
            return "refused", True
        if status == 429 and not is_challenge(response):
            return "limited", True
        if self._has_text(response):
            return "banned", True
        if status in self.ban_statuses:
            return ("banned" if self.own_ban_statuses else "forbidden"), True
        if is_challenge(response):  # it may be about the client, so it proves no more than a 403
            return "forbidden", True
        if status == 503 and retry_after(response):
            return "limited", True
        if relayed and (status == 402 or 502 <= status < 600 and status != 505):  # vendors use these, but so do sites
            return "refused", True
        if status >= 500:
            return "site_error", status in (502, 503, 504)
        return ("redirected" if status in REDIRECTS else "served"), False

    def _has_text(self, response):
        if not self.ban_texts:
            return False
        body = decode(response)
        return any(text in body for text in self.ban_texts)

    def _may_retry(self, request, never_left):
        attempts = request.meta["proxyfleet_route"]
        last = attempts[-1]
        explained = last["evidence"] not in AMBIGUOUS or last.get("reported") and not last["rotating"]
        may_compare = not attempts[0]["once"] and (never_left or not last.get("in_session"))  # sites bind cookies to addresses
        return len(attempts) <= self.retries and (explained or may_compare)

    def _retry(self, request, reason, answer=None):
        logger.debug("%s is sent again: %s through %s", request, reason, request.meta["proxyfleet_proxy"])
        again = request.replace(dont_filter=True, priority=request.priority + 1)  # before pages that were not begun
        again.meta.update(proxyfleet_reason=str(reason), proxyfleet_answer=answer)
        return again

    async def _acquire(self, target, session, attempts, avoid):
        """Leases a proxy that the attempts do not rule out, and one of avoid only if no other is free. A retry first waits
        a little for one that a pace holds back."""
        deadline, hold_out = monotonic() + self.wait, min(HOLD_OUT, int(self.wait / 2))
        tried = [a["proxy"] for a in attempts if not may_return(a)]
        body = {"selector": self.selector, "target": target, "ttlSeconds": self.ttl, "count": 1, "spread": True}
        if session is not None:
            body.update(session=str(session), staySeconds=math.ceil(self.wait))
        if attempts and attempts[-1].get("resort"):
            return await self._acquire_fallback(body)
        probing = attempts or avoid  # such a call does not wait: its answer shows whether waiting can help
        while True:
            began = monotonic()
            wait = 0 if probing else max(0, min(hold_out if avoid else MAX_WAIT, math.ceil(deadline - began)))
            status, answer = await self.fleet.acquire(body, [*tried, *avoid], wait)
            if status == 201:
                if lease := await self._choose(answer.get("leases") or [answer], tried):
                    return lease
                body["count"], probing = body["count"] + 1, True  # an old server; the leases of one grant are on different proxies
                continue
            if status not in (0, 409, 503):
                raise NoProxy(f"the fleet answers {status}: {answer.get('message')}")
            pause = answer.get("retryAfterSeconds") or DEFAULT_PAUSE
            if status == 409:
                if avoid and probing and attempts and body["count"] == 1 and is_paced(answer, hold_out):
                    probing = False
                    continue
                if avoid:
                    avoid, probing = [], True
                    continue
                if not worth_waiting(answer, attempts, body["count"], deadline - monotonic()):
                    if not answer.get("atCapacity") and may_resort(attempts):
                        return await self._acquire_fallback(body)
                    raise NoProxy(f"there is no other proxy for {target}: {answer.get('message')}")
                if body["count"] > 1 and answer.get("paced"):  # under a rule proxies come free one at a time, so the next one must do
                    body["count"], tried = 1, []
                if monotonic() - began >= wait:
                    pause, probing = 0, False  # the server does the waiting
            if monotonic() + pause >= deadline:
                raise NoProxy(f"no proxy for {target}: {answer.get('message')}")
            await maybe_deferred_to_future(task.deferLater(self.reactor, pause))

    async def _acquire_fallback(self, body):
        """Leases a fallback proxy. It waits only while one is about to come free, as during the trial of another request."""
        deadline = monotonic() + min(self.wait, RESORT_PATIENCE)
        while True:
            status, answer = await self.fleet.acquire({**body, "count": 1, "fallback": True}, [], 0)
            if status == 201:
                return await self._choose([answer], [])
            soon = answer.get("atCapacity") or 0 < answer.get("retryAfterSeconds", 0) <= RESORT_SOON
            if not soon or monotonic() + RESORT_POLL >= deadline:
                raise NoProxy(f"there is no fallback proxy for {body['target']}: {answer.get('message')}")
            await maybe_deferred_to_future(task.deferLater(self.reactor, RESORT_POLL))

    async def _choose(self, leases, tried):
        """Returns the first lease of a proxy that was not tried, or None, and releases the others."""
        self.held.update((lease["leaseID"], monotonic() + self.ttl) for lease in leases)
        chosen = next((lease for lease in leases if name_of(lease["proxy"]) not in tried), None)
        for lease in leases:
            if lease is not chosen:
                await self._release(lease["leaseID"])
        return chosen

    async def _release(self, lease, reports=()):
        """Sends the reports, and then releases the lease."""
        expires = self.held.pop(lease, None)
        if expires is not None:
            await self.fleet.deliver([*reports, ("DELETE", path_of(lease), None)], expires)


def unsupported(proxy, request):
    """Returns the kind of a proxy if Scrapy cannot send a request through it. It opens tunnels without TLS, so an HTTPS proxy
    would get its login in clear."""
    if proxy["url"].startswith("https://"):
        return "HTTPS" if urlparse_cached(request).scheme == "https" else None
    return None if proxy["url"].startswith("http://") else "SOCKS5"


def may_return(attempt):
    """Reports whether a retry may use the proxy of an attempt: it has another exit then, or has waited as the site asked."""
    waits = attempt.get("retry_after") or attempt.get("in_session") and attempt["evidence"] == "limited"
    return attempt["rotating"] or attempt.get("reported") and waits


def may_resort(attempts):
    """Reports whether to ask for a fallback proxy: ordinary ones have failed all attempts, and not because of a pace. A session
    must have begun to move."""
    if not attempts or not attempts[-1].get("has_fallback") or attempts[0].get("in_session") and len(attempts) == 1:
        return False
    refused = all(a["evidence"] in ("forbidden", "banned", "refused", "unusable") and not a.get("fallback") for a in attempts)
    return refused and attempts[-1]["evidence"] in AMBIGUOUS and not any(a.get("busy") for a in attempts)


def is_paced(refusal, seconds):
    """Reports whether only a pace keeps a proxy from a request, and may end within some time."""
    paced = refusal.get("paced") or refusal.get("overRate") and refusal["eligible"]
    return paced and 0 < refusal.get("retryAfterSeconds", 0) <= seconds


def worth_waiting(refusal, attempts, count, seconds):
    """Reports whether to wait after a refusal. Once a working proxy has answered, a request waits only for proxies that are
    known to come free."""
    if refusal["considered"] < count:
        return not attempts
    if all(a["evidence"] == "unusable" for a in attempts) or refusal["atCapacity"] + refusal["eligible"] >= count:
        return True
    return attempts[-1].get("reported") and refusal["inCooldown"] > 0 and 0 < refusal.get("retryAfterSeconds", 0) < seconds


def save(response):
    return response.status, dict(response.headers.items()), response.body


def restore(request, saved):
    status, headers, body = saved
    parts = {"url": request.url, "headers": http.Headers(headers), "body": body}
    return responsetypes.from_args(**parts)(status=status, **parts)


def is_proxy_error(response):
    """Reports whether a response is marked as a proxy's own: by its status, by RFC 9209, or as Squid and tinyproxy do."""
    squid, status, server = (b",".join(response.headers.getlist(name)) for name in ("X-Squid-Error", "Proxy-Status", "Server"))
    return response.status == 407 or squid or b"error=" in status or response.status >= 400 and server.startswith(b"tinyproxy/")


def is_challenge(response):
    return any((response.headers.get(name) or b"").strip().lower() in values for name, values in CHALLENGES.items())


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
    """Returns the name by which the API excludes a proxy."""
    return f"{proxy['namespace']}/{proxy['name']}" if proxy["namespace"] else proxy["name"] or f"{proxy['host']}:{proxy['port']}"


def path_of(lease):
    return f"/v1/leases/{quote(lease, safe='')}"


def report_call(attempt, outcome):
    report = {"result": outcome}
    if outcome in ("rate_limited", "banned", "unreachable") and attempt.get("classified") != "banned":
        report["detected"] = True  # inferred, unlike the user's own signs; the fleet then learns the pace of the target
    if outcome == "ok" and attempt.get("took"):
        report["tookMillis"] = min(max(1, round(1000 * attempt["took"])), MAX_TOOK)
    if attempt.get("retry_after"):
        report["retryAfterSeconds"] = attempt["retry_after"]
    return "POST", path_of(attempt["lease"]) + "/report", report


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
    return open_zstd(body).read(MAX_DECODED) if encoding == b"zstd" else body


def open_zstd(body):
    """Returns a reader of a compressed body. Which module is installed depends on the versions of Scrapy and Python."""
    for name in ("compression.zstd", "backports.zstd"):
        with suppress(ImportError):
            return import_module(name).ZstdFile(BytesIO(body))
    return import_module("zstandard").ZstdDecompressor().stream_reader(body, read_across_frames=True)


def classify_failure(exception):
    """Returns the evidence of a failure, or None if another proxy would not help, and whether the request never left."""
    if isinstance(exception, TunnelError):
        return "refused", True
    # Scrapy raises error.TimeoutError for a slow site too. It is a ConnectError, so it must come first.
    if isinstance(exception, (ResponseNeverReceived, error.ConnectionLost, error.ConnectionDone, error.TimeoutError, defer.TimeoutError)):
        return "refused", False
    if isinstance(exception, ResponseFailed):
        return "site_error", False
    if isinstance(exception, (error.ConnectError, error.DNSLookupError)):  # every connection is to a proxy
        return "unusable", True
    if exception.__cause__ and (known := classify_failure(exception.__cause__))[0]:  # Scrapy wraps the errors of Twisted since 2.15
        return known
    return OWN_ERRORS.get(type(exception).__name__, (None, False))


# Blame by evidence. The Go package internal/request/blame explains these words and rules, and its test cases hold for both.

AMBIGUOUS = {"forbidden", "refused", "site_error"}  # the URL may be the cause
FAULTS = {"unusable": "failed", "limited": "rate_limited", "banned": "banned"}  # these need no comparison
OUTCOMES = {**FAULTS, "forbidden": "banned", "served": "ok", "redirected": "ok"}  # of a response by itself

BANNED_AFTER = 5  # forbidden URLs of one target
UNREACHABLE_AFTER = 3  # refusals for a target that the proxy has served
OUTDONE_AFTER = 5  # refusals for any URLs of a target that other proxies serve
FAILED_AFTER = 3  # refused targets that other proxies reach
URL_MEMORY = 60  # seconds for which the result of a URL counts
SERIES_MEMORY = 600  # seconds of the longest pause within a series
MAX_SUSPECTS = 32  # for each target
MAX_RECENT = 1 << 15  # entries of each table of a history

Advice = namedtuple("Advice", "once avoid_first avoid_later")
URLState = namedtuple("URLState", "served broken", defaults=(0, False))
TargetState = namedtuple("TargetState", "served failing suspects", defaults=(0, False, ()))
Failure = namedtuple("Failure", "url request shared", defaults=(None, 0, False))
PairState = namedtuple("PairState", "served refusals last forbidden", defaults=(False, 0, Failure(), ()))


def judge(attempts):
    """Returns the fault to report for each attempt of one request, or None where there is none."""
    succeeded = {a["proxy"] for a in attempts if a["evidence"] in ("served", "redirected")}
    return [fault_of(a, bool(succeeded - {a["proxy"]})) for a in attempts]


def fault_of(attempt, outdone):
    """Judges one attempt, given whether another proxy has succeeded with the same request."""
    evidence, past = attempt["evidence"], attempt.get("past")
    if evidence not in ("forbidden", "refused"):
        return FAULTS.get(evidence)
    outdone = outdone or past["outdone"]
    if evidence == "forbidden":
        return "banned" if outdone or attempt["rotating"] or past["fetched"] or past["forbidden_urls"] + 1 >= BANNED_AFTER else None
    if not outdone:
        return None
    if past["refused_targets"] + 1 >= FAILED_AFTER:
        return "failed"
    return None if past["served_target"] and past["refusals"] + 1 < UNREACHABLE_AFTER else "unreachable"


class History:
    """Remembers the evidence of recent requests, in bounded memory."""

    def __init__(self, clock=monotonic):
        self.requests = 0  # numbers the recorded requests
        self.urls = Recent(clock, URL_MEMORY, URLState())
        self.targets = Recent(clock, SERIES_MEMORY, TargetState())
        self.pairs = Recent(clock, SERIES_MEMORY, PairState())  # by proxy and target
        self.fetched = Recent(clock, URL_MEMORY, False)  # by proxy and URL
        self.refusing = Recent(clock, SERIES_MEMORY, ())  # targets by proxy

    def advise(self, target, url):
        """Returns whether a URL gets only one attempt, and the proxies that the first attempt and the retries should avoid."""
        once, site = self.urls[url].broken, self.targets[target]
        return Advice(once, site.suspects if site.failing or once else (), site.suspects)

    def recall(self, target, url, proxy):
        """Returns what earlier requests have shown about a proxy."""
        pair, page = self.pairs[proxy, target], self.urls[url]
        same_url = pair.last.url == hash(url) and page.served > pair.last.request
        any_url = pair.refusals + 1 >= OUTDONE_AFTER and self.targets[target].served > pair.last.request
        return {
            "fetched": self.fetched[proxy, url],
            "outdone": (same_url or any_url) and not page.broken,
            "served_target": pair.served,
            "refusals": pair.refusals,
            "forbidden_urls": len(other_forbidden(pair, self.targets[target], hash(url))),
            "refused_targets": len(without(self.refusing[proxy], target)),
        }

    def record(self, target, url, attempts):
        """Adds the attempts of a finished request."""
        self.requests += 1
        page, site, failures = self.urls[url], self.targets[target], 0
        for a in attempts:
            if a["evidence"] == "served":
                page, site = URLState(self.requests), site._replace(served=self.requests, failing=False)
            elif a["evidence"] == "redirected":
                page, site = page._replace(broken=False), site._replace(failing=False)
            elif a["evidence"] in AMBIGUOUS:
                failures += 1
                page, site = page._replace(broken=page.broken or failures > 1), site._replace(failing=True)
        self.targets[target] = site
        if not page.broken or failures > 1:  # single attempts do not postpone the next comparison
            self.urls[url] = page
        for a, fault in zip(attempts, judge(attempts)):
            if a["evidence"] == "served":
                self._record_success(target, url, a["proxy"])
            elif a["evidence"] in ("forbidden", "refused"):
                self._record_failure(target, a, fault, Failure(hash(url), self.requests, page.broken))

    def _record_success(self, target, url, proxy):
        site = self.targets[target]
        self.pairs[proxy, target] = PairState(served=True)
        self.fetched[proxy, url] = True
        self.refusing[proxy] = ()
        self.targets[target] = site._replace(suspects=without(site.suspects, proxy))

    def _record_failure(self, target, attempt, fault, failure):
        proxy = attempt["proxy"]
        pair, site = self.pairs[proxy, target], self.targets[target]
        if attempt["evidence"] == "refused":
            pair = pair._replace(refusals=pair.refusals + (not failure.shared))
        else:
            pair = pair._replace(forbidden=with_last(other_forbidden(pair, site, failure.url), failure, BANNED_AFTER))
        self.pairs[proxy, target] = pair._replace(last=failure)
        if fault is None:
            self.targets[target] = site._replace(suspects=with_last(site.suspects, proxy, MAX_SUSPECTS))
        elif fault in ("unreachable", "failed"):
            self.refusing[proxy] = with_last(self.refusing[proxy], target, FAILED_AFTER)


def other_forbidden(pair, site, url):
    """Returns the series of forbidden URLs without one. A URL that several proxies were forbidden leaves it when the site serves any."""
    return [f for f in pair.forbidden if f.url != url and not (f.shared and site.served > f.request)]


def without(items, item):
    return tuple(other for other in items if other != item)


def with_last(items, item, limit):
    return (*without(items, item), item)[-limit:]


class Recent:
    """A bounded table whose entries expire. It keeps only the hashes of its keys, which may be long."""

    def __init__(self, clock, ttl, default):
        self.clock, self.ttl, self.default, self.entries = clock, ttl, default, OrderedDict()

    def __getitem__(self, key):
        value, expires = self.entries.get(hash(key), (None, -math.inf))
        return value if self.clock() < expires else self.default

    def __setitem__(self, key, value):
        self.entries[hash(key)] = value, self.clock() + self.ttl
        self.entries.move_to_end(hash(key))
        if len(self.entries) > MAX_RECENT:
            self.entries.popitem(last=False)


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
        self.unknown = {}  # until when to omit each field that the server has refused

    async def acquire(self, body, exclude, wait):
        """Asks for leases."""
        body = {**body, "waitSeconds": wait, "requestID": str(uuid.uuid4())}
        return await self.call("POST", "/v1/leases", {**body, "exclude": exclude[:MAX_EXCLUDED]} if exclude else body, wait)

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
                status, _ = await self._compatibly(*calls[0], wait=0)
            except Exception:  # a network error, or an answer that is not JSON
                return False
            if status >= 500:
                return False
            del calls[0]
        return True

    async def call(self, method, path, body=None, wait=0):
        """Returns the status and the decoded answer. Status 0 means that the API cannot be reached. Every call is idempotent,
        so one whose answer was lost is repeated."""
        problem = None
        for _ in range(3):
            try:
                return await self._compatibly(method, path, body, wait)
            except Exception as e:  # a network error, or an answer that is not JSON
                problem = e
        logger.warning("The fleet cannot be reached: %s %s", method, type(problem).__name__)
        return 0, {"message": f"the fleet cannot be reached: {type(problem).__name__}"}

    async def _compatibly(self, method, path, body, wait):
        """Makes a call without the fields that an older server does not know."""
        while True:
            body = body and {name: value for name, value in body.items() if monotonic() >= self.unknown.get(name, 0)}
            status, answer = await self._once(method, path, body, wait)
            newest = next((name for name in NEWER_FIELDS if name in (body or ())), None)
            if status != 400 or not newest or not answer.get("message", "").startswith("unknown field"):
                return status, answer
            self.unknown[newest] = monotonic() + RECHECK_SERVER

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
