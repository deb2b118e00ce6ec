import { silentLog } from "@skein/common/io/log";
import { DEFAULT_INGRESS, type IngressOptions } from "@skein/common/model/ingress-options";
import { expect } from "chai";
import fc from "fast-check";
import { parseRequestHeadText } from "../../http/http-head.ts";
import type { PasswordResult } from "./password-thread.ts";
import { type Admission, RequestGate } from "./request-gate.ts";

const HASH = "$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/";
const RULES: Readonly<Record<string, Partial<IngressOptions>>> = {
  web: {},
  admin: { path: "/admin", http: { basicAuth: "users" } },
  open: { path: "/admin/open" },
  api: { path: "/api", http: { stripPrefix: true } },
  vault: { host: "vault.example", http: { basicAuth: "users" } },
  shop: { host: "shop.example", http: { basicAuth: "users", basicAuthPaths: ["/admin"] } },
  cart: { host: "shop.example", path: "/cart" },
  app: {
    host: "app.example",
    path: "/app",
    http: { basicAuth: "users", basicAuthPaths: ["/app/admin"], stripPrefix: true },
  },
  rest: { host: "app.example" },
};

function createGate() {
  const checks: ((result: PasswordResult) => void)[] = [];
  const gate = new RequestGate(silentLog, {
    check: () => new Promise((resolve) => checks.push(resolve)),
    shut: () => undefined,
  });
  const rules = Object.entries(RULES).map(([serviceName, options]) => ({
    serviceName,
    options: { ...DEFAULT_INGRESS, ...options },
  }));
  gate.serve({ gated: new Map([[80, rules]]) });
  const put = (text: string): void => gate.putUsers("users", Buffer.from(text));
  put(`ann:${HASH}`);
  /** Resolves to the status of a refusal, or to the service and the target that its task gets. */
  const ask = async (target: string, { host = "a.example", login = "" } = {}): Promise<string> => {
    const field = login === "" ? "" : `Authorization: basic ${btoa(login)}\r\n`;
    const parsed = parseRequestHeadText(`GET ${target} HTTP/1.1\r\nHost: ${host}\r\n${field}`);
    const head = parsed.kind === "head" ? parsed.head : expect.fail(target);
    const got = await new Promise<Admission>((done) =>
      gate.admit(
        { port: 80, head, origin: { client: { address: "10.0.0.1", port: 1 }, isHttps: false } },
        done,
      ),
    );
    return "refusal" in got ? `${got.refusal.status}` : `${got.service} ${got.head.target}`;
  };
  return { gate, checks, put, ask };
}

describe("the gate of a port", () => {
  it("lets no other spelling of a protected prefix reach an open service", async () => {
    const { ask } = createGate();
    const spellings =
      "//admin /%61dmin /%2561dmin /ADMIN/x /x/../admin /./admin /admin;x/y /\\admin /admin%2fx " +
      "/admin#x /admin%3Bx /admin/open/../x /admin/open/%2e%2E/x /admin/open/..;/x //admin/../x " +
      "/api/../admin http://a.example//admin /admin./x /admin%20 //x/admin /;x%2fy/admin";
    for (const target of spellings.split(" ")) expect(await ask(target), target).to.equal("400");
    for (const target of ["/admin", "/admin?x", "/admin/../x", "http://b.example/admin/x"]) {
      expect(await ask(target), target).to.equal("401");
    }
    for (const target of ["/admins", "/x/admin", "/a//b%20c", "/x?/../admin", "/.well-known/.x"]) {
      expect(await ask(target)).to.equal(`web ${target}`);
    }
    expect(await ask("/admin/open/x")).to.equal("open /admin/open/x");
  });

  it("lets no other spelling of a protected host reach an open service", async () => {
    const { ask } = createGate();
    for (const host of [
      "VAULT.example:80",
      "vault.example.",
      "vault.example..",
      "%76ault.example",
    ]) {
      expect(await ask("/", { host }), host).to.be.oneOf(["400", "401"]);
    }
    expect(await ask("http://vault.example/")).to.equal("401");
  });

  it("asks for a password only on the listed paths, which alone need the secret", async () => {
    const { ask, put } = createGate();
    const askAll = (...targets: string[]) =>
      Promise.all(targets.map((target) => ask(target, { host: "shop.example" })));
    const targets = ["/", "/admins", "/admin.json", "//ADMIN", "/x/../admin", "/cart/../admin"];
    const open = ["shop /", "shop /admins"];
    expect(await askAll(...targets)).to.deep.equal([...open, "401", "401", "401", "400"]);
    expect(await ask("http://shop.example/admin")).to.equal("401");
    put("invalid");
    expect(await askAll(...targets)).to.deep.equal([...open, "503", "503", "503", "400"]);
  });

  it("compares the listed paths before it strips a prefix, also for another service", async () => {
    const { ask } = createGate();
    for (const [target, result] of Object.entries({
      "/app/x": "app /x",
      "/app/admin": "401",
      "/app/\\admin": "401",
      "/APP/admin.json": "400",
      "/APP/x": "rest /APP/x",
    })) {
      expect(await ask(target, { host: "app.example" }), target).to.equal(result);
    }
  });

  it("strips a prefix, and keeps the query", async () => {
    const { ask } = createGate();
    const targets = ["/api", "/api/", "/api?q=/..", "/api/a/api?b", "/api//b.example", "/api/\\b"];
    const stripped = ["/", "/", "/?q=/..", "/a/api?b", "/b.example", "/b"];
    const got = await Promise.all(targets.map((target) => ask(target)));
    expect(got).to.deep.equal(stripped.map((target) => `api ${target}`));
  });

  it("forwards no stripped target that a URL parser takes out of the task's root", async () => {
    const { ask } = createGate();
    const piece = fc.constantFrom("/", "\\", ".", "%2e", "%2F", "a", "?", ";", "#");
    const property = fc.asyncProperty(fc.array(piece, { maxLength: 7 }), async (pieces) => {
      const [service, target = ""] = (await ask(`/api/${pieces.join("")}`)).split(" ");
      if (service === "400") return;
      expect(new URL(target, "http://task/").host).to.equal("task");
      expect(new URL(`http://task/root${target}`).pathname).to.match(/^\/root\//);
    });
    await fc.assert(property, { seed: 1, numRuns: 2000 });
  });

  it("hashes a password once for many requests, and again after a new secret", async () => {
    const { ask, checks, put } = createGate();
    const login = { login: "ann:secret" };
    const first = [ask("/admin", login), ask("/admin", login)];
    checks[0]?.("match");
    expect(await Promise.all([...first])).to.deep.equal(["admin /admin", "admin /admin"]);
    expect(await ask("/admin", login)).to.equal("admin /admin");
    expect(checks).to.have.length(1);
    put(`ann:${HASH}`);
    const second = ask("/admin", login);
    checks[1]?.("mismatch");
    expect(await second).to.equal("401");
  });

  it("refuses an unknown user who has another user's password", async () => {
    const { ask, checks } = createGate();
    const asked = ask("/admin", { login: "bob:secret" });
    expect(checks).to.have.length(1);
    checks[0]?.("match");
    expect(await asked).to.equal("401");
  });

  it("refuses everybody once the secret is invalid, also during a check", async () => {
    const { ask, checks, put } = createGate();
    const asked = ask("/admin", { login: "ann:secret" });
    put("ann:secret");
    checks[0]?.("match");
    expect([await asked, await ask("/admin")]).to.deep.equal(["503", "503"]);
  });
});
