import { expect } from "chai";
import { mergeClusterLabels } from "../api/cluster-labels.ts";
import { listLabelFaults } from "./labels/check.ts";
import {
  explainRemovedSwitch,
  listReinstallOptions,
  listRemovedSwitches,
  type NodeSwitches,
  stopsNodeStart,
} from "./removed-switches.ts";

const FIXED = { "skein.acme.renewal": "fixed" };
const AUTO = { "skein.acme.renewal": "auto" };

describe("a removed switch", () => {
  const rows: readonly (readonly [string, NodeSwitches, stopsRoot: boolean, stopsUser: boolean])[] =
    [
      [
        "--bypass-host-firewall",
        { options: ["--name", "a", "--bypass-host-firewall"] },
        true,
        false,
      ],
      ["--bind-all-virtual-addresses", { options: ["--bind-all-virtual-addresses"] }, false, false],
      ["--ignore-system-shutdown", { options: ["--ignore-system-shutdown"] }, false, false],
      ["SKEIN_PROXY=off", { env: { SKEIN_PROXY: "off", http_proxy: "proxy:3128" } }, true, true],
      ["--acme-renewal fixed", { clusterLabels: FIXED }, false, false],
    ];
  for (const [name, switches, stopsRoot, stopsUser] of rows) {
    it(`is found and explained in one line: ${name}`, () => {
      const [used = expect.fail("not found"), ...others] = listRemovedSwitches(switches);
      expect(others).to.deep.equal([]);
      expect(stopsNodeStart(used, true)).to.equal(stopsRoot);
      expect(stopsNodeStart(used, false)).to.equal(stopsUser);
      expect(explainRemovedSwitch(used, "remove it.")).to.match(
        new RegExp(`^${name} was removed in 0.17.0\\. .+$`),
      );
    });
  }

  it("is not in use with a value that had no effect", () => {
    const env = { SKEIN_PROXY: "off", HTTPS_PROXY: " " };
    const switches = { options: ["--no-local-restarts"], env, clusterLabels: AUTO };
    expect(listRemovedSwitches(switches)).to.deep.equal([]);
    expect(listRemovedSwitches({ env: { HTTPS_PROXY: "proxy:3128" } })).to.deep.equal([]);
  });

  it("leaves at least one option for skein install, which otherwise keeps the stored ones", () => {
    const removed = ["--bypass-host-firewall", "--bind-all-virtual-addresses"];
    expect(listReinstallOptions([...removed, "--name", "a"])).to.deep.equal(["--name", "a"]);
    expect(listReinstallOptions(removed)).to.deep.equal(["--keep-tasks"]);
  });

  it("is reported while the cluster stores it, and goes with the next update", () => {
    expect(listLabelFaults(FIXED, "cluster")[0]?.problem).to.include("--acme-renewal fixed was");
    expect(listLabelFaults(AUTO, "cluster")).to.deep.equal([]);
    for (const sent of [{}, FIXED, AUTO])
      expect(mergeClusterLabels(FIXED, sent)).to.deep.equal({ ok: true, value: {} });
  });

  it("cannot be set again through the API", () => {
    const merged = mergeClusterLabels({}, FIXED);
    expect(merged.ok || merged.error.message).to.include("--acme-renewal fixed was removed");
  });
});
