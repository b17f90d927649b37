"""Fetches a page before and after a report, and then through a selector that matches no proxy."""
import sys

import requests

proxy, unmatched, cert = sys.argv[1:]
session = requests.Session()
session.proxies, session.verify = {"http": proxy, "https": proxy}, cert
print(session.get("https://shop.test/").text)
session.post("http://proxyfleet.invalid/banned").raise_for_status()
print(session.get("https://shop.test/").text)
try:
    requests.get("https://shop.test/", proxies={"https": unmatched})
except requests.exceptions.ProxyError as error:
    print(error)
