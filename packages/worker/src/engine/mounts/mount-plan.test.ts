import { expect } from "chai";
import { buildMountScript, type MountPlan, type PlannedMount } from "./mount-plan.ts";

const PLAN: MountPlan = {
  mounts: [],
  readOnly: false,
  hidden: [],
  textFile: (at) => `/t/${at}`,
  asUser: [],
};

/** The steps, without the functions that they call. */
function steps(mounts: readonly PlannedMount[], more: Partial<MountPlan> = {}): readonly string[] {
  const lines = buildMountScript({ ...PLAN, mounts, ...more });
  return lines.slice(
    lines.findIndex((line) => line.startsWith("begin ")),
    -1,
  );
}

describe("mount plan", () => {
  it("is empty when the task has no mounts", () => {
    expect(buildMountScript(PLAN)).to.deep.equal([]);
    expect(buildMountScript({ ...PLAN, hidden: ["/x"] })).to.deep.equal([]);
  });

  it("takes every source before a target is covered (M1), and mounts outside in (M2)", () => {
    const mounts: readonly PlannedMount[] = [
      { kind: "bind", source: "/srv", target: "/data/site", readOnly: true },
      { kind: "tmpfs", target: "/data", sizeBytes: 4096, mode: 0o700 },
      { kind: "text", target: "/etc/hosts", text: "" },
      { kind: "bind", source: "/a", target: "/b", alone: true, private: true },
    ];
    expect(steps(mounts, { hidden: ["/var/lib/skein"], readOnly: true }).slice(1)).to.deep.equal([
      "take 0 '/srv' --rbind",
      "take 2 '/t/2' --bind",
      "take 3 '/a' --bind",
      "lock ''",
      "temporary '/data' nosuid,nodev,noexec,mode=700,size=4096",
      "place 3 '/b'",
      "try mount -n --make-rprivate '/b'",
      "place 0 '/data/site'",
      "lock '/data/site'",
      "place 2 '/etc/hosts'",
      "cover '/var/lib/skein'",
    ]);
  });

  it("stages sources in a directory that no mount uses", () => {
    const mounts: readonly PlannedMount[] = [
      { kind: "bind", source: "/media/disk", target: "/srv/www" },
      { kind: "tmpfs", target: "/mnt" },
    ];
    expect(steps(mounts)[0]).to.equal("begin /opt /boot /usr/src /usr/share /var/cache");
  });

  it("quotes paths for the shell", () => {
    const [, take] = steps([{ kind: "bind", source: "/a'; reboot '", target: "/b" }]);
    expect(take).to.equal("take 0 '/a'\\''; reboot '\\''' --rbind");
  });
});
