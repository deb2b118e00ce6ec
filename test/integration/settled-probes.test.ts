/** The first probe after a change notices it, also if the task's socket tables were cached. */
import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { taskId } from "@skein/common/ids";
import { readProcessStat } from "@skein/common/system/process/process-stat";
import { needRoot } from "@skein/common/system/skip.testing";
import type { ProbeResult } from "@skein/worker/dataplane/probe";
import { PortProbes } from "@skein/worker/dataplane/shell/probes/port-probes";
import { getSocketTables } from "@skein/worker/dataplane/shell/probes/socket-cache";
import { expect } from "chai";
import { NOBODY } from "../kernel/rootless.ts";
import { findFreePort } from "../support/free-port.ts";
import { until } from "../support/wait.ts";

/** Runs each line of its input. It accepts a connection only when a line says so. */
const PROGRAM = `
import sys
from socket import *
for line in sys.stdin: exec(line); print(flush=True)`;
const CASES = [
  { name: "root's container", uid: 0, innerUid: 0 },
  { name: "a user's container", uid: NOBODY, innerUid: 0 },
  { name: "a user's container with a subordinate id", uid: NOBODY, innerUid: 1 },
  { name: "root's plain process", uid: 0 },
  { name: "a user's plain process", uid: NOBODY },
];

for (const { name, uid, innerUid } of CASES) {
  describe(`probes of ${name} that has settled (needs root)`, () => {
    const probes = new PortProbes(() => expect.fail("the probe connected"));
    const isContainer = innerUid !== undefined;
    const address = isContainer ? "10.0.0.2" : "127.0.0.1";
    let child: ChildProcessWithoutNullStreams;
    let pid: number;
    let ports: readonly number[];

    before(function () {
      needRoot(this);
    });

    beforeEach(async () => {
      ports = [await findFreePort(), await findFreePort()];
      const enter = isContainer ? `ip link set lo up; exec setpriv --reuid ${innerUid}` : "exec";
      const start = `echo; read _; ${enter} python3 -Sc "$0"`;
      const args = [...(isContainer ? ["-Un"] : []), "sh", "-c", start, PROGRAM];
      child = spawn("unshare", args, { uid, gid: uid, cwd: "/" });
      pid = child.pid ?? 0;
      await once(child.stdout, "data");
      if (isContainer) {
        for (const map of ["uid_map", "gid_map"])
          writeFileSync(`/proc/${pid}/${map}`, `0 ${uid} 1\n1 200000 1\n`);
      }
      await run(`\nA, B = [("0.0.0.0", port) for port in (${ports})]; a = create_server(A)`);

      process.setegid?.(uid);
      process.seteuid?.(uid);
      await settle();
    });

    afterEach(async () => {
      process.seteuid?.(0);
      process.setegid?.(0);
      if (child.kill("SIGKILL")) await once(child, "exit");
    });

    async function run(line: string): Promise<void> {
      child.stdin.write(`${line}\n`);
      await once(child.stdout, "data");
    }

    function probe(): Promise<ProbeResult> {
      const options = { verify: [], withPeers: false, inspect: false };
      return probes.run({ kind: "probe", taskId: taskId("web"), pid, address, ports, ...options });
    }

    async function settle(): Promise<void> {
      await probe();
      if (isContainer) expect(await getSocketTables(pid)).to.equal(await getSocketTables(pid));
    }

    /** Changes the program, and returns each port's queue length or state. */
    async function probeAfter(line: string): Promise<string> {
      await run(line);
      return (await probe()).ports.map(({ state, waiting }) => waiting ?? state).join();
    }

    it("notice ports that open and close", async () => {
      for (const [line, expected] of [
        ["a.close(); b = create_server(B)", "closed,0"],
        ["a = create_server(A)", "0,0"],
        ["b.close()", "0,closed"],
        ["a.shutdown(SHUT_RD)", "closed,closed"],
        ["a.listen()", "0,closed"],
      ] as const) {
        expect(await probeAfter(line), line).to.equal(expected);
        await settle();
      }
    });

    it("notice a queued connection, even one that was reset, and a freeze", async () => {
      expect(await probeAfter("c = create_connection(A)")).to.equal("1,closed");
      expect(await probeAfter("d = a.accept()")).to.equal("0,closed");
      await settle();
      const reset = "e.setsockopt(SOL_SOCKET, SO_LINGER, bytes([1] + 7 * [0])); e.close()";
      expect(await probeAfter(`e = create_connection(A); ${reset}`)).to.equal("1,closed");
      expect(await probeAfter("a.accept()")).to.equal("0,closed");
      await settle();

      child.kill("SIGSTOP");
      await until(10_000, "it is stopped", () => readProcessStat(pid)?.state === "T");
      expect((await probe()).stopped).to.equal(true);
    });
  });
}
