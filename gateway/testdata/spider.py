"""Fetches a page before and after a report, with Scrapy's own proxy support."""
import os
import sys

import scrapy
from scrapy.crawler import CrawlerProcess


class Shop(scrapy.Spider):
    name = "shop"
    start_urls = ["https://shop.test/"]

    def parse(self, response):
        print(response.text)
        if response.text == "captcha":
            yield scrapy.Request("http://proxyfleet.invalid/banned", self.again, method="POST")

    def again(self, response):
        yield scrapy.Request(self.start_urls[0], dont_filter=True)


os.environ["http_proxy"] = os.environ["https_proxy"] = sys.argv[1]
process = CrawlerProcess({"TELNETCONSOLE_ENABLED": False, "COOKIES_ENABLED": False})
process.crawl(Shop)
process.start()
