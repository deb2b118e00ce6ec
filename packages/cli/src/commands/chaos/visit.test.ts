import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect } from "chai";
import fc from "fast-check";
import { createVisitor, storeCookie, visit } from "./visit.ts";

describe("a visit to a page", () => {
  const seen: string[] = [];
  const server = createServer(({ url = "", headers }, response) => {
    seen.push(`${url} ${headers.cookie ?? "-"}`);
    const redirects: Record<string, string> = {
      "/": "broken",
      "/loop": "/loop",
      "/away": `http://localhost:${getPort()}/broken`,
    };
    const location = redirects[url];
    if (location) response.writeHead(302, { location, "set-cookie": "user=1" }).end();
    else response.writeHead(500).end();
  });
  const getPort = (): number => (server.address() as AddressInfo).port;
  const open = (path: string) =>
    visit(
      new URL(`http://127.0.0.1:${getPort()}${path}`),
      createVisitor(new AbortController().signal),
    );

  before(() => once(server.listen(0, "127.0.0.1"), "listening"));
  beforeEach(() => seen.splice(0));
  after(() => server.close());

  it("follows a redirect with its cookie, and the next visit has none", async () => {
    expect(await open("/")).to.nested.include({ "value.status": 500 });
    await open("/broken");
    expect(seen).to.eql(["/ -", "/broken user=1", "/broken -"]);
  });

  it("does not leave the origin", async () => {
    expect(await open("/away")).to.nested.include({ "value.location.hostname": "localhost" });
    expect(seen).to.eql(["/away -"]);
  });

  it("ends a loop", async () => {
    expect(await open("/loop"))
      .to.have.property("error")
      .that.includes("redirects in a loop");
  });
});

describe("a visitor's cookies", () => {
  const NOW = Date.UTC(2020, 0, 1);
  const store = (...headers: string[]): Record<string, string> => {
    const cookies = new Map<string, string>();
    for (const header of headers) storeCookie(cookies, header, NOW);
    return Object.fromEntries(cookies);
  };

  it("are replaced, and deleted when they expire", () => {
    const past = "Expires=Thu, 01 Jan 1970 00:00:00 GMT";
    expect(store("a=1", "a=x=y; Path=/; Secure", "b", "; c=1")).to.eql({ a: "x=y" });
    expect(store("a=1", "b=1", "a=; max-age=0", `b=gone; ${past}`)).to.eql({});
    expect(store(`a=1; ${past}; Max-Age=60`, "b=2; Expires=never")).to.eql({ a: "1", b: "2" });
  });

  it("never take an attribute for a part of the value", () => {
    const word = fc.stringMatching(/^[\w.%-]+$/);
    fc.assert(
      fc.property(word, word, fc.string(), (name, value, attributes) => {
        const kept = store(`${name}=${value}; Max-Age=9; ${attributes}`);
        expect(Object.entries(kept)).to.eql([[name, value]]);
      }),
    );
  });
});
