import { promises as fs } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { errorMessage } from "@skein/common/error-message";
import { silentLog } from "@skein/common/io/log";
import { fail, ok } from "@skein/common/result";
import { expect } from "chai";
import type { VolumeCopier } from "../copy/interfaces.ts";
import { TransferChannel } from "./channel.ts";
import { receivePatch } from "./receive.ts";
import { EMPTY_STANDBY } from "./rules.ts";
import { Standby } from "./standby.ts";

const unused = (): never => expect.fail("not used");
const copier: VolumeCopier = {
  emptyDigest: "",
  capture: unused,
  applyStream: unused,
  verifyIndex: unused,
  applyPatch: async () => fail("cannot make a device"),
  verifyPatch: async () => ok({ baseDigest: "old", digest: "new", bytes: 0, dataBytes: 0 }),
  buildIndex: (_directory, index) =>
    fs.writeFile(index, "").then(() => ok({ digest: "old", bytes: 0 })),
};

describe("a standby", () => {
  let root: string;
  beforeEach(async () => {
    root = await fs.mkdtemp(join(tmpdir(), "skein-receive-"));
  });
  afterEach(() => fs.rm(root, { recursive: true }));

  it("is read before a transfer that comes later", async () => {
    const { signal } = new AbortController();
    const deps = { root, nodeName: "n", bootId: "b", copier, stallMs: 1 };
    const standby = new Standby({ ...deps, log: silentLog }, "s", signal);
    await standby.save({
      ...EMPTY_STANDBY,
      files: { snapshot: { takenAt: 1, pauseMs: 0, bytes: 0 } },
    });
    await fs.mkdir(standby.data);
    const order: string[] = [];
    const transfer = () => standby.exclusive(signal, async () => order.push("transfer"));
    await Promise.all([transfer(), standby.read(async () => order.push("read")), transfer()]);
    expect(order).to.deep.equal(["transfer", "read", "transfer"]);
  });

  it("is blamed for a stall of a working owner only if it takes no data", async () => {
    for (const bytes of [1, 2 ** 20]) {
      const channel = new TransferChannel(new PassThrough(), new PassThrough(), 1);
      channel.isWorking = true;
      channel.createFileStream().write(Buffer.alloc(bytes));
      await channel.read("stored").catch(errorMessage);
      expect(channel.isOwnStall).to.equal(bytes === 1);
    }
  });

  it("acknowledges no further snapshot if it cannot apply its patches", async () => {
    const [stallMs, { signal }] = [60_000, new AbortController()];
    const deps = { root, nodeName: "n", bootId: "b", copier, stallMs };
    const standby = new Standby({ ...deps, log: silentLog }, "s", signal);
    const snapshot = { takenAt: 1, pauseMs: 0, bytes: 0 };
    const queue = [{ sequence: 0, digest: "stuck", dataBytes: 0, snapshot }];
    await standby.save({ ...EMPTY_STANDBY, queue });
    await fs.mkdir(standby.data);
    const [up, down] = [new PassThrough(), new PassThrough()];
    const owner = new TransferChannel(down, up, stallMs);
    await owner.send({ kind: "commit", sequence: 1, digest: "new", snapshot });
    const channel = new TransferChannel(up, down, stallMs);
    const offer = { kind: "offer", mode: "snapshot", verifies: false } as const;
    const result = await receivePatch(standby, channel, { offer, epoch: 1 }).catch(errorMessage);
    for (const end of [owner, channel]) end.close();
    expect(result).to.equal("cannot make a device");
  });
});
