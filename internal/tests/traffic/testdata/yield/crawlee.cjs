// Crawlee for BenchmarkYield. It fetches the requests of job.json, and prints the start of each page.
const fs = require("fs");
const { Configuration, HttpCrawler, ProxyConfiguration, log } = require("@crawlee/http");

const job = JSON.parse(fs.readFileSync("job.json"));
const options = {
  proxyConfiguration: new ProxyConfiguration({ proxyUrls: job.proxies ?? [process.env.https_proxy] }),
  minConcurrency: job.workers, // or the load of the machine would decide it
  maxConcurrency: job.workers,
  requestHandler: ({ request, body }) => console.log(request.url, body.toString().split(";")[0]),
};
if (job.retries) {
  options.maxRequestRetries = job.retries;
  options.maxSessionRotations = job.retries; // errors of proxies count here
  options.sessionPoolOptions = { maxPoolSize: 2 * job.proxies.length }; // only a full pool reuses its good sessions
}

log.setLevel(log.LEVELS.OFF);
const crawler = new HttpCrawler(options, new Configuration({ persistStorage: false }));
crawler.run(job.requests).then(() => process.exit()); // after failed tunnels, Node would keep running
