import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { standaloneNodeId } from "@skein/common/api/standalone-id";
import { nodeId } from "@skein/common/ids";
import { expect } from "chai";
import { cleanUpTasks } from "./processes.ts";

describe("taking a cluster down", () => {
  it("ends the process that holds the networks of a killed node's containers", async () => {
    const id = nodeId(randomBytes(12).toString("hex"));
    const stateDir = join(tmpdir(), id);
    const env = { ...process.env, SKEIN_NODE_ID: standaloneNodeId(join(stateDir, "worker-1")) };
    const holder = spawn("sh", ["-c", "echo ready; read line"], { env, detached: true });
    try {
      await once(holder.stdout, "data");
      expect(await cleanUpTasks(stateDir, [{ id, name: "worker-1" }])).to.equal(1);
    } finally {
      holder.kill("SIGKILL");
    }
  });
});
