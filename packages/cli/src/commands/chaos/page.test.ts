import { expect } from "chai";
import fc from "fast-check";
import { findPageError, findScriptError, listScripts } from "./page.ts";
import { buildResponse } from "./testing.ts";

describe("a page of the app", () => {
  it("is good only with a task's response like its baseline", () => {
    const fromSkein = { "skein-error": "no service matches this host and path. Set a label." };
    const challenge = { "www-authenticate": 'Basic realm="web", charset="UTF-8"' };
    const cases = [
      [200, 204, {}, "good"],
      [200, 404, {}, "status 404"],
      [404, 404, {}, "good"],
      [401, 401, { "www-authenticate": "Bearer" }, "good"],
      [401, 200, {}, "status 200, not 401"],
      [500, 500, {}, "status 500"],
      [404, 404, fromSkein, "status 404 from Skein: no service matches this host and path"],
      [401, 401, challenge, "status 401 from Skein: skein.http.basic-auth needs a password"],
    ] as const;
    for (const [first, status, headers, expected] of cases) {
      const baseline = buildResponse(first);
      const page = { service: "web", url: baseline.url, baseline };
      const error = findPageError(page, buildResponse(status, { headers }));
      expect(error?.split(" returned ")[1] ?? "good").to.equal(expected);
    }
  });

  it("has the scripts of its own origin", () => {
    const html = `<base href="/v1/"><SCRIPT SRC="a.js?x=1&amp;y=2"></SCRIPT>
      <link rel=modulepreload href=/b.js><link rel=preload as=font href=/font>
      <script src="//cdn.example/c.js"></script><!-- <script src="old.js"></script> -->
      <script>import("./d.js"); import("/b.js")</script><p>import("./text.js")</p>`;
    const scripts = listScripts(buildResponse(200, { html }));
    expect(scripts.map(({ url, isGuess }) => [url.pathname + url.search, isGuess])).to.eql([
      ["/v1/a.js?x=1&y=2", false],
      ["/b.js", false],
      ["/v1/d.js", true],
    ]);
  });

  it("never names a script on another origin", () => {
    const parts = [
      "/",
      "\\",
      ".",
      ":",
      "@",
      "http:",
      "https:",
      "blob:",
      "127.0.0.1",
      "8080",
      "a",
      "\t",
    ];
    const address = fc.array(fc.constantFrom(...parts)).map((list) => list.join(""));
    fc.assert(
      fc.property(address, address, (base, src) => {
        const html = `<base href="${base}"><script src="${src}">import("${src}")</script>`;
        for (const { url } of listScripts(buildResponse(200, { html }))) {
          expect(`${url.protocol}//${url.host}`).to.equal("http://127.0.0.1:8080");
        }
      }),
    );
  });

  it("needs each script on every replica", () => {
    const [found, missing, refused] = [200, 404, 401].map((status) => buildResponse(status));
    const fallback = buildResponse(200, { html: "<!doctype html>" });
    const cases = [
      [false, [found, refused], "good"],
      [false, [found, missing], "only some"],
      [true, [found, fallback], "only some"],
      [false, [missing, undefined], "no replica"],
      [true, [missing, missing], "good"],
    ] as const;
    for (const [isGuess, responses, expected] of cases) {
      const script = { url: fallback.url, isGuess };
      expect(findScriptError(script, responses) ?? "good").to.include(expected);
    }
  });
});
