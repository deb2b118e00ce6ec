/** `--domain` on a real cluster, with Pebble as the authority. */
import { once } from "node:events";
import { createServer } from "node:http";
import { connect } from "node:tls";
import { fetchText } from "@skein/common/system/outbound/client";
import { needRoot, skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { type CommandResult, LocalCluster } from "../support/local-cluster.ts";
import { HAS_PEBBLE, Pebble } from "../support/pebble.ts";
import { until } from "../support/wait.ts";

const WAIT_MS = 90_000;
/** A server that is not part of the cluster. */
const ELSEWHERE = "127.9.9.9";
const HELLO = ["--", "node", "examples/hello/server.js"];

describe("a service with a domain", function () {
  this.timeout(240_000);
  const stranger = createServer((_, response) => response.end("parked"));
  let pebble: Pebble | undefined;
  let cluster: LocalCluster;
  let address: string;
  let ca: string;
  let blog: Promise<CommandResult>;

  before(async function () {
    needRoot(this);
    if (!HAS_PEBBLE) skip(this, "it needs pebble");
    pebble = new Pebble();
    cluster = new LocalCluster("domains", undefined, pebble.inside);
    [ca] = await Promise.all([pebble.start(15), cluster.up(1, 0)]);
    address = cluster.node("manager-1").address;
    pebble.setHosts({ "shop.example": address, "www.example": address, "blog.example": ELSEWHERE });
    await once(stranger.listen(80, ELSEWHERE), "listening");
    await cluster.skein("swarm", "update", ...pebble.flags, "--acme-email", "ops@shop.example");
    blog = cluster.attempt("run", "--name", "blog", "--domain", "blog.example", ...HELLO);
  });
  after(async () => {
    if (pebble === undefined) return;
    stranger.close();
    await cluster.down();
    pebble.stop();
  });

  function get(scheme: string, host: string) {
    const options = { authorities: [ca], address, timeoutMs: 10_000 };
    return fetchText(new URL(`${scheme}://${host}/cart?x`), options).catch(() => undefined);
  }

  function serves(host: string, text: string): Promise<unknown> {
    const isServed = async () => (await get("https", host))?.text.includes(text) === true;
    return until(WAIT_MS, `${host} is served with a trusted certificate`, isServed);
  }

  async function readSerial(): Promise<string> {
    const options = { servername: "shop.example", rejectUnauthorized: false };
    const socket = connect({ host: address, port: 443, ...options });
    await once(socket, "secureConnect");
    const { serialNumber } = socket.getPeerCertificate();
    socket.destroy();
    return serialNumber;
  }

  let firstSerial: string;

  it("gets a certificate, and redirects HTTP to HTTPS", async () => {
    const out = await cluster.skein("run", "--name", "shop", "--domain", "shop.example", ...HELLO);
    expect(out).to.include("https://shop.example/");
    await serves("shop.example", "shop.1");
    firstSerial = await readSerial();
    const redirect = await get("http", "shop.example");
    expect(redirect?.status).to.equal(308);
    expect(redirect?.headers.location).to.equal("https://shop.example/cart?x");
  });

  it("explains a wrong DNS record", async () => {
    const problem = `certificate for blog.example not issued: it resolves to ${ELSEWHERE}`;
    await until(WAIT_MS, "the status has the problem", async () =>
      JSON.stringify((await cluster.request("GET /skein/v1/status")).body).includes(problem),
    );
    // The order was placed anyway, so the authority's reason follows.
    const explained = await cluster.skein("explain", "blog");
    expect(explained).to.include(problem);
    expect(explained).to.match(/the order failed: .*key authorization/);
    // On a slow machine, the command may stop waiting before the reason is known.
    const { code, err } = await blog;
    expect(code).to.equal(0);
    expect(err).to.match(/certificate for blog.example not issued|has no certificate yet/);
  });

  it("shares the ports with another domain", async () => {
    await cluster.skein("service", "update", "-d", "--domain", "www.example:3000", "blog");
    await serves("www.example", "blog.1");
    await serves("shop.example", "shop.1");
  });

  it("renews its certificate", async () => {
    await until(WAIT_MS, "a new certificate", async () => (await readSerial()) !== firstSerial);
    await serves("shop.example", "shop.1");
  });
});
