import { expect } from "chai";
import { parseIngressOptions } from "./ingress-options.ts";

const HEADER = "skein.http.response-header.";

function read(labels: Readonly<Record<string, string>>) {
  const options = parseIngressOptions(labels);
  return options.ok ? [options.value.protocol, options.value.http] : options.error;
}

describe("the labels for a prefix, authentication and response headers", () => {
  it("make a port speak only HTTP", () => {
    const auth = { "skein.http.basic-auth": "users" };
    expect(read(auth)).to.deep.equal(["http", { basicAuth: "users" }]);
    expect(read({ ...auth, "skein.protocol": "tcp" })).to.include("need http");
    expect(read({ "skein.http.strip-prefix": "false" })).to.deep.equal(["auto", undefined]);
  });

  it("are refused with the cause", () => {
    const refused = [
      [{ "skein.http.strip-prefix": "true" }, "needs the prefix in the label skein.http.path"],
      [{ "skein.http.strip-prefix": "/api" }, "the prefix is that of skein.http.path"],
      [{ "skein.http.basic-auth": "" }, "the name of a secret"],
      [{ [HEADER]: "x" }, "must end in the name of a header"],
      [{ [`${HEADER}A: b`]: "x" }, "must end in the name of a header"],
      [{ [`${HEADER}Content-Length`]: "" }, "framing"],
      [{ [`${HEADER}A`]: "x\r\nB: y" }, "one line"],
      [{ [`${HEADER}A`]: "x", [`${HEADER}a`]: "y" }, "the same header"],
    ] as const;
    for (const [labels, cause] of refused) expect(read(labels)).to.include(cause);
  });

  it("do not repeat a password hash that is written in place of a secret's name", () => {
    const error = read({ "skein.http.basic-auth": "ann:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/" });
    expect(error).to.include("the name of a secret").and.not.include("apr1");
  });
});
