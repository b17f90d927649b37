"""crawl.py CLIENT URL... fetches pages with a client that ignores the proxy variables, and prints each status."""

import asyncio
import os
import sys


def with_aiohttp(urls):
    import aiohttp

    async def fetch(session, url):
        async with session.get(url) as response:
            await response.read()
            print(response.status)

    async def fetch_all():
        async with aiohttp.ClientSession() as session:
            await asyncio.gather(*(fetch(session, url) for url in urls))

    asyncio.run(fetch_all())


def with_urllib3(urls):
    import urllib3

    # Debian's version 1 ignores the variable.
    roots = {"ca_certs": os.environ["SSL_CERT_FILE"]} if urllib3.__version__.startswith("1.") else {}
    pool = urllib3.PoolManager(**roots)
    for url in urls:
        print(pool.request("GET", url).status)


CLIENTS = {"aiohttp": with_aiohttp, "urllib3": with_urllib3}
CLIENTS[sys.argv[1]](sys.argv[2:])
