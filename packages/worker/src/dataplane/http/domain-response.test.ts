import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import { answerDomainRequest, type DomainRule, indexDomainRules } from "./domain-response.ts";
import { parseRequestHeadText } from "./http-head.ts";

const CHALLENGE = "/.well-known/acme-challenge/";

function rule(options: Partial<IngressOptions>, domain?: DomainRule["domain"]): DomainRule {
  const base = { port: 80, serviceName: "web", options: { ...DEFAULT_INGRESS, ...options } };
  return domain === undefined ? base : { ...base, domain };
}

const RULES = [
  rule({ host: "shop.example", path: "/api" }, { thumbprint: "thumb" }),
  rule({ host: "shop.example", path: "/.well-known" }),
  rule({ host: "own.example", trustForwarded: true }, { thumbprint: undefined }),
  rule({ host: "plain.example" }),
];

function answer(host: string, target: string, more = "", rules = RULES): string | undefined {
  const parsed = parseRequestHeadText(`GET ${target} HTTP/1.1\r\nHost: ${host}\r\n${more}`);
  if (parsed.kind !== "head") return expect.fail("invalid request");
  const [port = expect.fail("no rules")] = indexDomainRules(rules).values();
  const own = answerDomainRequest(port, parsed.head, {
    client: { address: "192.0.2.7", port: 1 },
    isHttps: false,
  });
  return own && `${own.status} ${own.fields.trim()}${own.body}`;
}

describe("a request for a domain", () => {
  it("is redirected from port 80, and only from there", () => {
    expect(answer("Shop.example:80", "/api/x?y")).to.equal(
      "308 Location: https://shop.example/api/x?y",
    );
    const secure = RULES.map((each) => ({ ...each, port: 443 }));
    expect(answer("shop.example", "/api", "", secure)).to.equal(undefined);
    expect(answer("plain.example", "/")).to.equal(undefined);
    expect(answer("other.example", "/")).to.equal(undefined);
  });

  it("is not redirected if a trusted proxy received it by HTTPS", () => {
    const forwarded = "X-Forwarded-Proto: https\r\n";
    expect(answer("own.example", "/", forwarded)).to.equal(undefined);
    expect(answer("shop.example", "/api", forwarded)).to.match(/^308/);
  });

  it("gets the response to a challenge before any other rule", () => {
    expect(answer("shop.example", `${CHALLENGE}a-b_C`)).to.equal("200 a-b_C.thumb");
    expect(answer("shop.example", `${CHALLENGE}<b>`)).to.equal(undefined);
    expect(answer("plain.example", `${CHALLENGE}a`)).to.equal(undefined);
    expect(answer("own.example", `${CHALLENGE}a`)).to.match(/^308/);
  });
});
