import { closeSync, fstatSync, openSync } from "node:fs";
import * as net from "node:net";
import { expect } from "chai";
import { HandedSockets, type RawSocketHandle } from "./handed-sockets.ts";

describe("the handles of handed sockets", () => {
  const createHandle = Reflect.get(net, "_createServerHandle") as (
    ...at: unknown[]
  ) => RawSocketHandle;

  it("are released once their sockets are closed, and close no other file", () => {
    const sockets = new HandedSockets();
    const released: string[] = [];
    const hand = (name: string): number => {
      const handle = createHandle("127.0.0.1", 0, 4);
      const close = (): void => {
        released.push(name);
        handle.close();
      };
      sockets.keep({ fd: handle.fd, close });
      return handle.fd;
    };
    const served = hand("served");
    const file = hand("replaced by a file");
    closeSync(file);
    const files: number[] = [];
    while ((files.at(-1) ?? -1) < file) files.push(openSync(process.execPath, "r"));
    for (const name of ["first", "second"]) closeSync(hand(name));

    sockets.releaseClosed();
    expect(released).to.have.members(["first", "second"]);
    expect([fstatSync(served).isSocket(), fstatSync(file).isFile()]).to.deep.equal([true, true]);

    for (const fd of [served, ...files]) closeSync(fd);
    sockets.releaseClosed();
    expect(released).to.have.length(4);
  });
});
