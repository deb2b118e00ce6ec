import { createSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { networkInterfaces, tmpdir } from "node:os";
import { join } from "node:path";
import { skip } from "@skein/common/system/skip.testing";
import { systemRandom } from "@skein/common/system/system-random";
import { expect } from "chai";
import { DnsForwarder, readSystemDnsUpstreams } from "./forwarder.ts";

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
    const forwarder = new DnsForwarder(() => [echo.address()], systemRandom());
    const answer = await new Promise((done) => forwarder.forward(query, 512, done));
    echo.close();
    expect(answer).to.deep.equal(query);
  });
});
