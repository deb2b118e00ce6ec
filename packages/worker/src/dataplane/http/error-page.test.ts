import { expect } from "chai";
import { toErrorPage, wantsErrorPage } from "./error-page.ts";
import { parseRequestHeadText, type RequestHead } from "./http-head.ts";
import { buildErrorResponse } from "./http-rewrite.ts";

const UNAVAILABLE = buildErrorResponse(503, "no task of web is available");

function accepting(...values: readonly string[]): RequestHead {
  const fields = values.map((value) => `Accept: ${value}\r\n`).join("");
  const parsed = parseRequestHeadText(`GET / HTTP/1.1\r\nHost: a\r\n${fields}`);
  return parsed.kind === "head" ? parsed.head : expect.fail(fields);
}

describe("an error page", () => {
  it("is for clients that name HTML", () => {
    const wants = (...values: readonly string[]) =>
      wantsErrorPage(UNAVAILABLE, accepting(...values));
    for (const value of ["text/html,*/*;q=0.8", "a/b, TEXT/HTML ; q=0.01", "text/html;level=1"])
      expect(wants("image/png", value), value).to.equal(true);
    for (const value of ["*/*", "text/*", "text/htmlx", "text/html;q=0", "text/html; q=0.00, */*"])
      expect(wants(value), value).to.equal(false);
    expect(wants()).to.equal(false);
  });

  it("replaces only the errors that say that no task answers", () => {
    const statuses = [400, 404, 413, 501, 502, 503, 504, 505].filter((status) =>
      wantsErrorPage(buildErrorResponse(status, "cause"), accepting("text/html")),
    );
    expect(statuses).to.deep.equal([502, 503, 504]);
    const health = { status: 503, fields: "", body: "" };
    expect(wantsErrorPage(health, accepting("text/html"))).to.equal(false);
  });

  it("names no service by default, and escapes a detailed cause", () => {
    expect(toErrorPage(UNAVAILABLE, undefined).body)
      .to.include("<h1>503 Service Unavailable</h1>")
      .and.not.match(/\bweb\b|skein|<pre>/i);
    const { body } = toErrorPage({ ...UNAVAILABLE, body: "<b>\u00e4&" }, undefined);
    expect(body).to.include("<pre>&#60;b&#62;&#228;&#38;</pre>");
  });
});
