/** The files by which an agent recognizes a data plane of its own Node.js. */
import { expect } from "chai";
import { parseRuntimeFiles } from "./runtime-files.ts";

const MAPS = `00400000-00b80000 r--p 00000000 fe:00 812                                /usr/bin/node
00b80000-02600000 r-xp 00780000 fe:00 812                                /usr/bin/node
7f10c0000000-7f10c0040000 r-xp 00000000 00:00 0
7f10e4026000-7f10e417b000 r-xp 00026000 fe:00 77                         /usr/lib/libc.so.6
7f10e5000000-7f10e5001000 r--p 00000000 fe:00 90                         /etc/localtime
`;
const SECOND_MAPPING = "7f10c7e00000-7f10c7fa0000 r-xp 01400000 fe:00 812      /usr/bin/node\n";

describe("the runtime files of a process", () => {
  it("are the executable files, with their inodes", () => {
    expect(parseRuntimeFiles(MAPS)).to.deep.equal(["77 /usr/lib/libc.so.6", "812 /usr/bin/node"]);
  });

  it("are the same if a file is mapped once more", () => {
    expect(parseRuntimeFiles(MAPS + SECOND_MAPPING)).to.deep.equal(parseRuntimeFiles(MAPS));
  });
});
