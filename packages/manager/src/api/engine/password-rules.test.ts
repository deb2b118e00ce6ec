import { formatLabelFault } from "@skein/common/model/labels/check";
import type { ServiceSpec } from "@skein/common/model/service";
import { expect } from "chai";
import { port, serviceSpec } from "../../store/testing.ts";
import { findOpenPaths } from "./password-rules.ts";
import { applyDomainLabel } from "./service-domain.ts";

/** `words` are labels, without `skein.http.` or `skein.` before their names. */
function service(name: string, words: string, published = [8080]): ServiceSpec {
  const labels = Object.fromEntries(
    words.split(" ").map((word) => {
      const [key = "", ...value] = word.split("=");
      return [key === "domain" ? "skein.domain" : `skein.http.${key}`, value.join("=")];
    }),
  );
  const ports = published.map((number) => port(number, 3000));
  const spec = applyDomainLabel(serviceSpec(name, { labels, ports }), { verb: "create" });
  return spec.ok ? spec.value : expect.fail(spec.error.message);
}

const admin = (words: string, published?: number[]) =>
  service("admin", `basic-auth=staff ${words}`, published);
const SITE = service("site", "host=shop.example");

function listProblems(...all: ServiceSpec[]): string {
  return findOpenPaths(all)
    .map(({ problem }) => problem.replace("the password of service admin does not cover ", ""))
    .join("\n");
}

function listOpenPathWarnings({ name }: ServiceSpec, all: readonly ServiceSpec[]) {
  return findOpenPaths(all)
    .filter(({ services }) => services.includes(name))
    .map(formatLabelFault);
}

describe("the warnings about a protected path that is open", () => {
  it("go to both services if a host outranks the path, and to no third", () => {
    const all = [SITE, admin("path=/admin"), service("api", "host=shop.example path=/api")];
    const warning =
      "the password of service admin does not cover /admin on port 8080 of shop.example: " +
      "the rule of service site takes these requests. Set skein.http.basic-auth on service site, " +
      "and add /admin to its skein.http.basic-auth.paths.";
    const warnings = all.map((spec) => listOpenPathWarnings(spec, all));
    expect(warnings).to.deep.equal([[warning], [warning], []]);
    expect(listProblems(SITE, admin("host=*.example path=/admin"))).to.include("of shop.example");
  });

  it("cover an allow list, for which a password is no substitute", () => {
    const allow = (spec: ServiceSpec, list: string) => ({
      ...spec,
      labels: { ...spec.labels, "skein.lb.allow": list },
    });
    const own = allow(service("admin", "path=/admin"), "10.0.0.0/8");
    const site = service("site", "host=shop.example basic-auth=staff");
    expect(listOpenPathWarnings(own, [site, own])).to.deep.equal([
      "the allow list of service admin does not cover /admin on port 8080 of shop.example: " +
        "the rule of service site takes these requests. " +
        "Set skein.lb.allow on service site, with /admin among its paths.",
    ]);
    expect(listProblems(allow(SITE, "/admin=10.0.0.0/8"), own)).to.equal("");
  });

  it("name a site's domain, host or port that the protected service lacks", () => {
    const own = admin("domain=a.example path=/admin", []);
    expect(listProblems(service("site", "domain=a.example,b.example", []), own)).to.equal(
      "/admin on port 443 of b.example: the rule of service site takes these requests",
    );
    expect(listProblems(service("site", "domain=a.example"), own)).to.include("port 8080 of any");
    const named = admin("host=shop.example path=/admin");
    expect(listProblems(service("site", "path=/"), named)).to.include("of any other host");
  });

  it("name a longer path, also below a prefix of the label for paths", () => {
    const longer = service("files", "host=shop.example path=/admin/files");
    for (const words of ["path=/admin", "basic-auth.paths=/x,/admin/*"]) {
      expect(listProblems(longer, admin(`host=shop.example ${words}`))).to.equal(
        "/admin/files on port 8080 of shop.example: the rule of service files takes these requests",
      );
    }
  });

  it("name a star or a final slash, even without another service", () => {
    for (const [path, cause] of [
      ["/admin/", "it ends in a slash"],
      ["/admin*", "* is not a wildcard"],
      ["/admin/*", "* is not a wildcard"],
    ] as const) {
      const own = admin(`host=shop.example path=${path}`);
      expect(listOpenPathWarnings(own, [own]).join())
        .to.include(`cover /admin: skein.http.path is ${path}, and ${cause}`)
        .and.include("add /admin to its skein.http.basic-auth.paths.");
      expect(listOpenPathWarnings(SITE, [own, SITE])).to.have.length(1);
    }
    expect(listProblems(admin("path=/*"))).to.include("/: skein.http.path is /*");
  });

  it("end when the site follows the remedy", () => {
    const site = (path: string) =>
      service("site", `host=shop.example basic-auth=staff basic-auth.paths=${path}`);
    expect(listProblems(site("/admin"), admin("path=/admin"))).to.equal("");
    expect(listProblems(site("/other"), admin("path=/admin"))).to.include("service site");
  });

  it("leave sound rules alone", () => {
    const own = admin("host=shop.example path=/admin");
    const redirected = "domain=a.example redirect=www.a.example=a.example";
    for (const all of [
      [SITE, own, service("blog", "host=blog.example"), service("rest", "path=/")],
      [own, service("admins", "host=shop.example path=/admins")],
      [SITE, admin("path=/admin", [8081])],
      [service("site", "host=shop.example", [0]), admin("path=/admin", [0])],
      [SITE, admin("path=/")],
      [SITE, admin("path=/ basic-auth.paths=/admin")],
      [service("hook", "host=a.example path=/hook"), admin("host=a.example")],
      [service("site", redirected, []), admin("domain=a.example path=/admin", [])],
      [
        service("site", "domain=a.example:1,b.example:2", []),
        admin("domain=a.example path=/x", []),
      ],
    ]) {
      expect(listProblems(...all)).to.equal("");
    }
  });
});
