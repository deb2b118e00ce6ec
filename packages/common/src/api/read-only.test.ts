import { expect } from "chai";
import { authorizeReadOnly } from "./read-only.ts";
import { API_ROUTES } from "./routes.ts";
import { SHOWN_RESPONSES } from "./shown/responses.ts";

describe("what a read-only client may do", () => {
  const isAllowed = (method: string, url: string) => authorizeReadOnly(method, url).ok;

  it("is only what the table lists, and never a write", () => {
    for (const { method, path } of API_ROUTES) {
      const url = `/v1.47${path.replace(/\{\w+\}/, "x")}`;
      const listed = `${method} ${path}` in SHOWN_RESPONSES;
      expect(isAllowed(method, url), `${method} ${path}`).to.equal(listed);
      if (listed) expect(method).to.be.oneOf(["GET", "HEAD"]);
    }
  });

  it("excludes secrets, keys, backups, files and processes", () => {
    const confidential = /secret|unlock|backup|archive|export|\/get$|exec|attach|top$|recording/;
    expect(Object.keys(SHOWN_RESPONSES).filter((name) => confidential.test(name))).to.deep.equal(
      [],
    );
  });

  it("excludes unknown paths, and names that contain a path or a query", () => {
    expect(isAllowed("GET", "/images/registry.example:5000/a/b@sha256:12/json")).to.equal(true);
    expect(isAllowed("GET", "/v2/web/blobs/sha256:12")).to.equal(false);
    expect(isAllowed("GET", "/containers/web%2Ftop/json")).to.equal(false);
    expect(isAllowed("GET", "/containers/web%3Fa=/json")).to.equal(false);
    expect(isAllowed("GET", "/volumes/../secrets")).to.equal(false);
  });

  it("keeps only the origin in the details of log lines, and drops the checks of a machine", () => {
    const machine = "/skein/v1/machines/n1";
    expect(authorizeReadOnly("GET", `${machine}?check=1`)).to.nested.include({
      "value.url": machine,
    });
    expect(authorizeReadOnly("GET", "/services/web/logs?stdout=1&%64etails=1")).to.deep.equal({
      ok: true,
      value: { url: "/services/web/logs?stdout=1&origin=1", rule: "unfiltered" },
    });
  });
});
