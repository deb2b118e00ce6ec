import type { NodePaths } from "@skein/common/api/path-check";
import type { YamlMap } from "@skein/compose/tree";
import { expect } from "chai";
import { findMissingBinds, listRequiredBinds } from "./absolute-binds.ts";

function node(...Found: string[]): NodePaths {
  return { ID: "n", Hostname: "n", Found };
}

function check(services: YamlMap, nodes: readonly NodePaths[] = [node()]): readonly string[] {
  const missing = findMissingBinds(listRequiredBinds({ services }), nodes);
  return missing.map(({ path, reason }) => `${path}: ${reason}`);
}

describe("a bind mount with an absolute source", () => {
  const db = { image: "box", volumes: ["cache:/cache", "/srv/db/:/data"] };

  it("is refused if no node has it, with a remedy that keeps data on one node", () => {
    const web = { image: "box", volumes: ["/srv/site.conf:/site.conf:ro"] };
    const [data, settings] = check({ db, web });
    expect(data).to.match(/^services.db.volumes.1: no node has \/srv\/db; .* on one node and add/);
    expect(settings).to.match(/^services.web.volumes.0: .*put it on the nodes/);
  });

  it("passes if one node has it, or has not answered", () => {
    expect(check({ db }, [node(), node("/srv/db")])).to.deep.equal([]);
    expect(check({ db }, [node(), { ...node(), Error: "down" }])).to.deep.equal([]);
  });

  it("passes if another service could create it", () => {
    expect(check({ db, init: { image: "host" } })).to.deep.equal([]);
    const withParent = (mode: string) =>
      check({ db, init: { image: "box", volumes: [`/srv:/srv:${mode}`] } }, [node("/srv")]);
    expect([withParent("rw").length, withParent("ro").length]).to.deep.equal([0, 1]);
  });

  it("passes if no task may need it yet", () => {
    const later = [{ scale: 0 }, { deploy: { replicas: "0" } }, { deploy: { mode: "global" } }];
    expect(later.flatMap((keys) => check({ db: { ...db, ...keys } }))).to.deep.equal([]);
  });

  it("passes if the node provides it or fills in a template", () => {
    const volumes = ["/var/run/docker.sock:/s", "/var/lib/docker/x:/x", "/d/{{.Task.Slot}}:/d"];
    expect(check({ agent: { image: "box", volumes } })).to.deep.equal([]);
  });
});
