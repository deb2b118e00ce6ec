import { constants, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needLinux } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { listUnsettledFiles } from "./direct-io.ts";

describe("unsettled files", () => {
  let root: string;
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), "skein-proc-"));
  });
  afterEach(() => rmSync(root, { recursive: true }));

  it("are found by fdinfo alone, as for a process with a subordinate ID", function find() {
    needLinux(this);
    const { O_DIRECT, O_RDWR } = constants;
    mkdirSync(join(root, "group"));
    writeFileSync(join(root, "group/cgroup.procs"), "7\n");
    mkdirSync(join(root, "7/fdinfo"), { recursive: true });
    writeFileSync(join(root, "7/maps"), "1000-2000 rw-s 00000000 00:11 5 /[aio] (deleted)\n");
    for (const [fd, flags] of [O_RDWR | O_DIRECT, O_RDWR, O_DIRECT].entries())
      writeFileSync(join(root, `7/fdinfo/${fd}`), `flags:\t0${flags.toString(8)}\nino:\t4${fd}\n`);
    const groups = [{ version: 2, directory: join(root, "group") }] as const;
    expect([...listUnsettledFiles(groups, 0, root)]).to.deep.equal([40n]);
  });
});
