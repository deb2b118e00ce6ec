import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { PoolMonitor } from "../../pools/pool-monitor.ts";
import { DNS_FORWARDS_MAX } from "../limits.ts";
import { createForwarder } from "./forwarder.testing.ts";
import { readSystemDnsUpstreams } from "./forwarder.ts";

describe("the machine's name servers", () => {
  it("follow resolv.conf as it changes, with IPv6 and without the node itself", () => {
    const directory = mkdtempSync(join(tmpdir(), "skein-resolv-"));
    const path = join(directory, "resolv.conf");
    const upstreams = readSystemDnsUpstreams("127.0.1.1", path);
    try {
      expect(upstreams()).to.deep.equal([]);
      writeFileSync(path, "nameserver 127.0.1.1\nnameserver 192.0.2.1\nnameserver fe80::1%eth0\n");
      expect(upstreams().map(({ address }) => address)).to.deep.equal([
        "192.0.2.1",
        "fe80::1%eth0",
      ]);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });

  it("are asked over IPv6", async function () {
    if (!networkInterfaces()["lo"]?.some(({ address }) => address === "::1")) {
      skip(this, "it needs IPv6");
    }
    const echo = createSocket("udp6").bind(0, "::1");
    echo.on("message", (bytes, from) => echo.send(bytes, from.port, from.address));
    await once(echo, "listening");
    const query = Uint8Array.of(1, 2, 0, 0);
    const forwarder = createForwarder([echo.address()]);
    const answer = await new Promise((done) =>
      forwarder.forward(query, 512, done, { service: "web" }),
    );
    echo.close();
    expect(answer).to.deep.equal(query);
  });
});

describe("a flood of forwarded queries", () => {
  it("is delayed and then refused, while another service's query goes out", async () => {
    const monitor = new PoolMonitor();
    const forwarder = createForwarder([{ address: "10.65.0.9", port: 53, isTask: true }], monitor);
    const seen = { blog: 0, shop: 0, ended: 0 };
    const ask = (service: "blog" | "shop") =>
      new Promise((done) => {
        const udp = () => {
          seen[service] += 1;
          return Promise.reject(new Error("no socket"));
        };
        const route = { service, dialer: { udp, connect() {} } };
        forwarder.forward(Uint8Array.of(1, 2, 0, 0), 512, () => done((seen.ended += 1)), route);
      });

    const flood = Array.from({ length: 2 * DNS_FORWARDS_MAX + 5 }, () => ask("blog"));
    const other = ask("shop");
    expect(seen).to.deep.equal({ blog: DNS_FORWARDS_MAX, shop: 1, ended: 5 });
    expect(monitor.shortages(0)).to.deep.equal([{ pool: "dns", service: "blog" }]);

    await Promise.all([...flood, other]);
    expect(seen.blog).to.equal(2 * DNS_FORWARDS_MAX);
  });
});
