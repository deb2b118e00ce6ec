import { expect } from "chai";
import { describeStartFailure, getStartFailureExitCode } from "./start-failure.ts";

describe("the reason why a container did not start", () => {
  const rows: readonly (readonly [string, string, string, number])[] = [
    [
      "nosuch",
      "executable file `nosuch` not found in $PATH: No such file or directory\n",
      'exec: "nosuch": executable file not found in $PATH',
      127,
    ],
    [
      "/a",
      "executable file `/a` not found: No such file or directory\n",
      'exec: "/a": stat /a: no such file or directory',
      127,
    ],
    ["/a", "open executable: Permission denied\n", 'exec: "/a": permission denied', 126],
    [
      "/a",
      "the path `/a` is not a regular file: Operation not permitted\n",
      'exec: "/a": permission denied',
      126,
    ],
    ["sh", "chdir `/Home`: Permission denied\n", "chdir `/Home`: permission denied", 126],
    ["sh", "mount: Wrong type\r\n  see dmesg\r\n", "mount: wrong type; see dmesg", 128],
    ["sh", "raise it (systemd: LimitNOFILE=)\n", "raise it (systemd: LimitNOFILE=)", 128],
    ["sh", "", "the container's runtime exited with status 1", 128],
  ];
  for (const [program, messages, reason, exitCode] of rows) {
    it(`is "${reason}" for ${JSON.stringify(messages)}`, () => {
      expect(
        describeStartFailure({ program, messages, exitCode: 1, isProgramInImage: true }),
      ).to.equal(reason);
      expect(getStartFailureExitCode(reason)).to.equal(exitCode);
    });
  }

  it("is found from the image if crun lost it", () => {
    const lost = { program: "a", messages: "read FD: connection closed\n", exitCode: 1 };
    expect(describeStartFailure({ ...lost, isProgramInImage: false })).to.include("not found");
    expect(describeStartFailure({ ...lost, isProgramInImage: true })).to.include("no reason");
  });
});
