"""Scrapy for BenchmarkYield. It fetches the requests of job.json, and prints the start of each page."""

import json
from pathlib import Path

import scrapy
from scrapy.crawler import CrawlerProcess

job = json.loads(Path("job.json").read_text())


class Pages(scrapy.Spider):
    name = "pages"

    async def start(self):
        for request in job["requests"]:
            # Without dont_merge_cookies, Scrapy would drop a Cookie header.
            yield scrapy.Request(**request, meta={"dont_merge_cookies": "Cookie" in request["headers"]})

    def parse(self, response):
        print(response.url, response.text.partition(";")[0], flush=True)


settings = {
    "CONCURRENT_REQUESTS": job["workers"],
    "CONCURRENT_REQUESTS_PER_DOMAIN": job["workers"],
    "AUTOTHROTTLE_ENABLED": job["autoThrottle"],
    "LOG_LEVEL": "CRITICAL",
    "TELNETCONSOLE_ENABLED": False,
}
if job["proxies"]:
    settings["ROTATING_PROXY_LIST"] = job["proxies"]
    settings["DOWNLOADER_MIDDLEWARES"] = {
        "rotating_proxies.middlewares.RotatingProxyMiddleware": 610,
        "rotating_proxies.middlewares.BanDetectionMiddleware": 620,
    }
if job["retries"]:
    settings["ROTATING_PROXY_PAGE_RETRY_TIMES"] = job["retries"]

process = CrawlerProcess(settings)
process.crawl(Pages)
process.start()
