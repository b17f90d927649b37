"""crawlers.py CLIENT URL WORKERS fetches the pages below a URL as fast as it can, until it is killed.

The proxy, or the fleet for the middleware, and the CA come from the environment.
"""

import asyncio
import itertools
import os
import sys
import threading

URLS = map((sys.argv[2] + "{}").format, itertools.count())
WORKERS = int(sys.argv[3])


def with_requests():
    import requests

    def work():
        with requests.Session() as session:
            for url in URLS:
                session.get(url)

    for _ in range(WORKERS):
        threading.Thread(target=work).start()


def with_aiohttp():
    import aiohttp

    async def work(session):
        for url in URLS:
            async with session.get(url) as response:
                await response.read()

    async def crawl():
        async with aiohttp.ClientSession(trust_env=True) as session:
            await asyncio.gather(*(work(session) for _ in range(WORKERS)))

    asyncio.run(crawl())


def with_scrapy():
    import scrapy.crawler

    class Pages(scrapy.Spider):
        name = "pages"
        start_urls = list(itertools.islice(URLS, 10_000))

        def parse(self, response):
            pass

    settings = {"CONCURRENT_REQUESTS_PER_DOMAIN": WORKERS, "TELNETCONSOLE_ENABLED": False, "LOG_LEVEL": "ERROR"}
    if url := os.environ.get("PROXYFLEET_URL"):
        settings.update(PROXYFLEET_URL=url, DOWNLOADER_MIDDLEWARES={"proxyfleet.LeaseMiddleware": 740}, RETRY_ENABLED=False)
    process = scrapy.crawler.CrawlerProcess(settings)
    process.crawl(Pages)
    process.start()


{"requests": with_requests, "aiohttp": with_aiohttp, "scrapy": with_scrapy}[sys.argv[1]]()
