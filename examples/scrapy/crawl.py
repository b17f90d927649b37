"""Crawls a web site through the proxies of a fleet.

    python3 crawl.py [--fleet URL] [--wait SECONDS] [--timeout SECONDS] URL...

It follows the links of each page that stay on the host, and prints a line for each page: status, URL, and the proxy that
served it. A page that could not be had gets a line with the error.
"""

import argparse
from urllib.parse import urlsplit

import scrapy
from scrapy.crawler import CrawlerProcess


class Site(scrapy.Spider):
    name = "site"

    async def start(self):
        for request in self.start_requests():
            yield request

    def start_requests(self):  # Scrapy before 2.13 calls this instead
        for url in self.start_urls:
            yield scrapy.Request(url, self.parse, errback=self.failed)

    def parse(self, response):
        print(response.status, response.url, response.meta["proxyfleet_proxy"], flush=True)
        for link in response.css("a::attr(href)").getall():
            link = response.urljoin(link)
            if urlsplit(link).netloc in {urlsplit(url).netloc for url in self.start_urls}:
                yield scrapy.Request(link, self.parse, errback=self.failed)

    def failed(self, failure):
        response = getattr(failure.value, "response", None)
        print(response.status if response else failure.type.__name__, failure.request.url, failure.getErrorMessage(), flush=True)


if __name__ == "__main__":
    arguments = argparse.ArgumentParser(description="Crawls a web site through the proxies of a fleet.")
    arguments.add_argument("--fleet", default="http://127.0.0.1:8090", help="URL of the fleet's API; its token is in PROXYFLEET_TOKEN")
    arguments.add_argument("--log-level", default="WARNING")
    arguments.add_argument("--wait", type=float, default=60, help="seconds for which a request waits for a proxy")
    arguments.add_argument("--timeout", type=float, default=180, help="seconds that a download may take")
    arguments.add_argument("url", nargs="+", help="where to begin")
    given = arguments.parse_args()
    process = CrawlerProcess(
        {
            "DOWNLOADER_MIDDLEWARES": {"proxyfleet.LeaseMiddleware": 740},
            "PROXYFLEET_URL": given.fleet,
            "PROXYFLEET_WAIT": given.wait,
            "DOWNLOAD_TIMEOUT": given.timeout,
            # A text on this site's block page. Each site has its own.
            "PROXYFLEET_BAN_TEXTS": ["Are you human?"],
            "RETRY_ENABLED": False,  # the fleet's middleware tries other proxies
            "TELNETCONSOLE_ENABLED": False,
            "LOG_LEVEL": given.log_level,
        }
    )
    process.crawl(Site, start_urls=given.url)
    process.start()
