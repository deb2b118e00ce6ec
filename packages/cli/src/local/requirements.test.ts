import { expect } from "chai";
import { checkDiskSpace, checkHostRequirements, readHostCapabilities } from "./requirements.ts";

const GOOD = { platform: "linux", listsProcesses: true, hasShell: true };

describe("a missing requirement", () => {
  it("is nothing here", () =>
    expect(checkHostRequirements(readHostCapabilities())).to.equal(undefined));

  it("is nothing on a Mac", () => {
    expect(checkHostRequirements({ ...GOOD, platform: "darwin" })).to.equal(undefined);
  });

  it("is named all at once, with the remedy", () => {
    const text =
      checkHostRequirements({ platform: "win32", listsProcesses: false, hasShell: true }) ?? "";
    expect(text).to.match(/this is win32/);
    expect(text).to.match(/\/proc/);
    expect(text).to.match(/\nRun Skein on a Linux host/);
    expect(checkHostRequirements({ ...GOOD, hasShell: false })).to.match(
      /\/bin\/sh.*\nMount or install it\.$/,
    );
  });

  it("is disk space for each manager's log", () => {
    expect(checkDiskSpace("/s", 3, 60 * 1024 ** 2)).to.equal(undefined);
    expect(checkDiskSpace("/s", 3, 59 * 1024 ** 2)).to.match(
      /^the disk of \/s has .* free, 3 managers/,
    );
    expect(checkDiskSpace(".", 1e12)).to.match(/has \d.* free/);
  });
});
