import { expect } from "chai";
import { parseSource } from "./check-file.ts";
import { checkPrivateApis } from "./check-private-apis.ts";

describe("the rule for private APIs", () => {
  const check = (text: string, listed = {}): readonly string[] =>
    checkPrivateApis(parseSource("packages/a.ts", text), { "a.ts": listed }).map(
      ({ advice }) => advice,
    );

  for (const use of [
    "socket._handle.fd",
    'socket["_handle"]',
    'Reflect.get(socket, "_handle")',
    "const { _handle: handle } = socket",
    "process._getActiveHandles()",
    '(process as Old).binding("fs")',
    "const { binding } = process",
    "Object.getOwnPropertySymbols(socket)",
  ]) {
    it(`finds ${use}`, () => {
      expect(check(use)).to.have.length(1);
    });
  }

  it("leaves alone what is public, or only looks private", () => {
    const text = 'socket._write(); port.binding; join(root, "_data"); const { a: _a } = b; // a._b';
    expect(check(text)).to.deep.equal([]);
  });

  it("finds a new name in a listed file, and a listed name that is gone", () => {
    expect(check("a._handle", { _handle: "proxy" })).to.deep.equal([]);
    expect(check("a._parent", { _handle: "proxy" }).join("\n")).to.match(
      /^try _parent in .*\n_handle is no longer used/,
    );
  });
});
