import { listGroupProcesses } from "@skein/common/proc-stat";
import { expect } from "chai";
import { formatWrongAddress } from "./listeners.ts";

describe("a task's listeners", () => {
  it("takes the group and all that descend from it, in whatever order they are listed", () => {
    const all = [
      { pid: 9, parent: 8, group: 9 },
      { pid: 8, parent: 5, group: 8 },
      { pid: 5, parent: 1, group: 5 },
      { pid: 6, parent: 1, group: 5 },
      { pid: 7, parent: 1, group: 7 },
    ];
    expect(listGroupProcesses(all, 5)).to.deep.equal([5, 6, 8, 9]);
    expect(listGroupProcesses(all, 77)).to.deep.equal([]);
  });

  it("names at most three sockets, once each, lowest port first", () => {
    const sockets = [9229, 8000, 8000, 9000, 9100].map((port) => ({
      address: port === 8000 ? "::" : "127.0.0.1",
      port,
      inode: port,
      waiting: 0,
    }));
    expect(formatWrongAddress("web.1", { address: "127.65.0.5", port: 3000 }, sockets)).to.equal(
      "web.1 listens on [::]:8000 and 127.0.0.1:9000 and 127.0.0.1:9100, " +
        "not on 127.65.0.5:3000: use $HOST and $PORT",
    );
  });
});
