// Loads pages in Chromium, and prints the status, URL and title of each:
//
//   proxyfleet run --proxies proxies.txt --gateway-ask-login -- node crawl.mjs URL...
//
// Each context is a session of the gateway, so a page and all its parts come from one address.
import { randomUUID } from 'node:crypto';
import { chromium } from 'playwright-core';

const workers = 2;
const attempts = 4; // for each page
const reports = { 403: 'banned', 429: 'rate_limited' };

const gateway = new URL(process.env.https_proxy);
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM, // or Playwright's own, if this is not set
  proxy: { server: gateway.origin }, // on a desktop, Chromium ignores https_proxy
});

async function newSession() {
  const context = await browser.newContext({
    proxy: {
      server: gateway.origin,
      username: `session=${randomUUID()}`,
      password: decodeURIComponent(gateway.password) || 'any',
    },
  });
  context.setDefaultTimeout(90_000); // the gateway waits up to a minute for a free proxy
  return context.newPage();
}

// visit prints a page, and returns what to report about the proxy. Add the signs of your site's block page here.
async function visit(page, url) {
  try {
    const status = (await page.goto(url)).status();
    if (reports[status]) return reports[status];
    console.log(status, url, await page.title());
    return 'ok';
  } catch (error) {
    console.error(error.message);
    return 'failed';
  }
}

async function work(urls) {
  let page;
  for (const url of urls) {
    for (let attempt = 1; ; attempt++) {
      page ??= await newSession();
      const outcome = await visit(page, url);
      const context = page.context();
      if (outcome !== 'ok') await page.close(); // or it would send its cookies from the next address
      // The gateway cannot see the answers inside TLS. It learns the limit of the site from these reports.
      await context.request.post(`http://proxyfleet.invalid/${outcome}`);
      if (outcome === 'ok') break;
      await context.close();
      page = undefined;
      if (attempt === attempts) {
        console.error(`giving up on ${url}: ${outcome}`);
        process.exitCode = 1;
        break;
      }
    }
  }
}

const urls = process.argv.slice(2).values(); // one iterator, which the workers share
await Promise.all(Array.from({ length: workers }, () => work(urls)));
await browser.close();
