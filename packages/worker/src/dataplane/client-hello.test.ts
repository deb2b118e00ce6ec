import { once } from "node:events";
import { Duplex, PassThrough } from "node:stream";
import { connect } from "node:tls";
import { expect } from "chai";
import { readServerName } from "./client-hello.ts";

async function captureHello(options: { readonly servername?: string }): Promise<Buffer> {
  const sent = new PassThrough();
  const socket = Duplex.from({ readable: new PassThrough(), writable: sent });
  const client = connect({ socket, ALPNProtocols: ["h2"], ...options });
  const [hello] = await once(sent, "data");
  client.on("error", () => undefined).destroy();
  return hello;
}

describe("the server name of a TLS client", () => {
  it("is empty until all of it has arrived", async () => {
    const servername = "shop.example";
    const hello = await captureHello({ servername });
    const end = hello.indexOf(servername) + servername.length;

    for (let length = 0; length <= hello.length; length += 1) {
      expect(readServerName(hello.subarray(0, length))).to.equal(length < end ? "" : servername);
    }
  });

  it("is found behind other extensions", () => {
    const start = `16${"00".repeat(42)}` + "01aa" + "00021301" + "0100" + "0014";
    const extensions = "fafa00020000" + "0000000a0008000005";
    const hello = Buffer.concat([Buffer.from(start + extensions, "hex"), Buffer.from("a.net")]);
    expect(readServerName(hello)).to.equal("a.net");
  });

  it("is empty if the client sends none, or no TLS", async () => {
    expect(readServerName(await captureHello({}))).to.equal("");
    expect(readServerName(Buffer.from("GET / HTTP/1.1\r\n".repeat(99)))).to.equal("");
    expect(readServerName(Buffer.alloc(300, 22))).to.equal("");
  });
});
