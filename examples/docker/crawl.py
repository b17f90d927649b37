"""A stand-in for your crawler. urllib reads the proxy and the CA from the environment."""

import urllib.request

for page in range(3):
    url = f"https://example.com/?page={page}"
    with urllib.request.urlopen(url, timeout=180) as response:
        print(response.status, url, len(response.read()), response.headers["Proxy-Status"])
