import { expect } from "chai";
import { checkHost } from "./check-host.ts";

const ADDRESSES: Readonly<Record<string, readonly string[]>> = {
  "shop.example": ["192.0.2.1"],
  "www.example": ["2001:db8::2", "192.0.2.2"],
  "inside.example": ["10.0.0.1"],
};

/** A status, with the text or the location. `PATH` stands for the challenge's path. */
type Reply = readonly [number, string?];
const ANSWER: Reply = [200, "TOKEN.thumb\n"];

/** Checks shop.example against servers that give these replies in turn. No IPv6 one responds. */
async function check(...replies: readonly Reply[]) {
  const requests: string[] = [];
  const result = await checkHost("shop.example", "thumb", {
    resolve: async (host) => ADDRESSES[host] ?? [],
    async fetchText(url, { address, insecure }) {
      expect(insecure).to.equal(true);
      const reply = replies[requests.length];
      if (reply === undefined || address?.includes(":")) throw new Error("no route");
      requests.push(`${url.origin} at ${address}`);
      const [status, value = ""] = reply;
      const text = value.replace("TOKEN", url.pathname.split("/").at(-1) ?? "");
      const headers = { location: value.replace("PATH", url.pathname) };
      return { status, headers, text, retryAfterMs: undefined, isTruncated: false };
    },
  });
  return { requests, outcome: result.verdict === "wrong" ? result.reason : result.verdict };
}

describe("the self-check", () => {
  it("follows redirects, and names each request's address, which bypasses proxies", async () => {
    const redirects: readonly Reply[] = [
      [301, "https://SHOP.example:443PATH"],
      [302, "/againPATH"],
      [308, "//www.examplePATH"],
    ];
    expect(await check(...redirects, ANSWER)).to.deep.equal({
      outcome: "ok",
      requests: [
        "http://shop.example at 192.0.2.1",
        "https://shop.example at 192.0.2.1",
        "https://shop.example at 192.0.2.1",
        "https://www.example at 192.0.2.2",
      ],
    });
  });

  it("follows ten redirects, and no more", async () => {
    const ten = Array.from({ length: 10 }, (): Reply => [307, "/xPATH"]);
    expect((await check(...ten, ANSWER)).outcome).to.equal("ok");
    const { outcome } = await check(...ten, [307, "/xPATH"], ANSWER);
    expect(outcome).to.include("more than 10 redirects");
  });

  const outcomes: readonly (readonly [readonly Reply[], string])[] = [
    [[], "unreachable"],
    [[[200, "parked"]], "it resolves to 192.0.2.1, where another server answers on port 80"],
    [[[404, "TOKEN.thumb"]], "status 404 on port 80"],
    [[[303, "PATH"], ANSWER], "status 303 on port 80"],
    [[[301, "http://["]], "status 301 on port 80"],
    [
      [[301, "https://shop.examplePATH"], [525]],
      "to https://shop.example, where the challenge gets status 525",
    ],
    [[[301, "https://shop.example:8443PATH"], ANSWER], "outside HTTP on ports 80 and 443"],
    [[[301, "ftp://shop.examplePATH"], ANSWER], "outside HTTP on ports 80 and 443"],
    [[[301, "http://inside.examplePATH"], ANSWER], "inside.example, which the leader cannot reach"],
  ];
  for (const [replies, expected] of outcomes) {
    it(`reports ${JSON.stringify(replies)}`, async () => {
      expect((await check(...replies)).outcome).to.include(expected);
    });
  }
});
