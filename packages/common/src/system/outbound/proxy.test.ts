import { expect } from "chai";
import fc from "fast-check";
import { ProxyError, pickProxyVariables, selectProxy } from "./proxy.ts";

const select = (url: string, env: Record<string, string>) => selectProxy(new URL(url), env);

describe("the choice of a proxy", () => {
  it("reads the variable of the URL's scheme, in lower case first", () => {
    const env = { HTTPS_PROXY: "upper:1", https_proxy: " lower:2\r", HTTP_PROXY: "https://plain/" };
    expect(select("https://a.test", env)?.url.href).to.equal("http://lower:2/");
    expect(select("https://a.test", { ...env, https_proxy: "" })?.url.host).to.equal("upper:1");
    expect(select("http://a.test", env)?.url.href).to.equal("https://plain/");
    expect(select("https://a.test", { HTTP_PROXY: "plain" })).to.equal(undefined);
    expect(pickProxyVariables({ ...env, HOME: "/" })).to.deep.equal(env);
  });

  const rows: readonly (readonly [list: string, direct: string, proxied: string])[] = [
    ["", "localhost 127.8.0.1:5000 [::1] a.localhost", "a.test 10.0.0.1"],
    ["*", "a.test 10.0.0.1", ""],
    ["A.test", "a.test b.a.test a.test.:8443", "ba.test a.test.b"],
    [".a.test,*.b.test", "a.test x.a.test x.b.test", "xa.test"],
    [" a.test , b.test c.test,,.", "a.test b.test c.test", "d.test"],
    ["a.test:443,b.test:5000", "a.test b.test:5000", "a.test:5000 b.test"],
    ["10.0.0.0/8,192.0.2.1:443,0.2.2", "10.9.9.9 192.0.2.1", "11.0.0.1 192.0.2.2 192.0.2.1:1"],
    ["fd00::/8,2001:db8:0::1,[2001:db8::2]:1", "[fd00::1] [2001:db8::1] [2001:db8::2]:1", "[::2]"],
    ["10.0.0.0/33,10.0.0.0/,::/0", "", "10.0.0.0"],
  ];
  for (const [list, direct, proxied] of rows) {
    it(`reads NO_PROXY=${list}`, () => {
      const env = { HTTPS_PROXY: "proxy:3128", NO_PROXY: list };
      const hosts = `${direct} ${proxied}`.trim().split(" ");
      const found = hosts.filter((host) => select(`https://${host}`, env) === undefined);
      expect(found.join(" ")).to.equal(direct);
    });
  }

  it("rejects a proxy that it cannot use, unless the host is exempt", () => {
    const env = { HTTPS_PROXY: "socks5://proxy:1080", no_proxy: "b.test" };
    expect(() => select("https://a.test", env)).to.throw(ProxyError, /^HTTPS_PROXY names an uns/);
    expect(select("https://b.test", env)).to.equal(undefined);
  });

  it("keeps any login out of the proxy's address and of errors, and reads any list", () => {
    const marks = fc.constantFrom(..."/?#@:%[]\\ ,*.1", "://", "::", "10.0.0.0/", "secret");
    const text = fc.array(marks).map((pieces) => pieces.join(""));
    const property = fc.property(text, text, (password, list) => {
      for (const url of ["https://a.test", "https://10.0.0.1", "https://[fd00::1]"]) {
        const env = { HTTPS_PROXY: `http://secret:${password}@proxy:3128`, NO_PROXY: list };
        let shown: string;
        try {
          shown = String(select(url, env)?.url);
        } catch (error) {
          expect(error).to.be.instanceOf(ProxyError);
          shown = String(error);
        }
        expect(shown).not.to.include("secret");
      }
    });
    fc.assert(property, { numRuns: 200 });
  });
});
