/** Runs as an ordinary user. Beside it are the copy program, and a patch that root captured. */
import * as fs from "node:fs";
import { join } from "node:path";
import { hasSubordinateIds } from "@skein/common/system/process/id-map";
import { CopyFixture, expectTree, findScript, listTree, PYTHON, run, unwrap } from "./fixture.ts";
import { runRandomRounds } from "./random-rounds.ts";

/** Changes what its owner may not write to, and has a directory replaced around it. */
const CHANGE_READ_ONLY = `import os, sys
os.chdir(sys.argv[1]); os.makedirs("a/b", exist_ok=True)
for path in ["a", "a/b"]: os.chmod(path, 0o700)
for path in ["a/b/kept", "a/b/" + sys.argv[2]]:
    open(path, "a").close() if not os.path.exists(path) else os.chmod(path, 0o600)
    open(path, "a").write("x"); os.setxattr(path, "user.a", sys.argv[2].encode())
    os.chmod(path, 0o400)
os.makedirs("a/c", 0o500, exist_ok=True); os.setxattr("a", "user.a", sys.argv[2].encode())
for path in ["a/b", "a"]: os.chmod(path, 0o500)`;

const fixture = new CopyFixture(findScript("volume-copy.mjs"));
try {
  if (hasSubordinateIds()) await runRandomRounds(fixture, 7, 2);
  else {
    for (const name of ["first", "second"]) {
      run(PYTHON, "-c", CHANGE_READ_ONLY, fixture.data, name);
      await fixture.transfer();
      expectTree(fixture.standby, listTree(fixture.root));
    }
  }
  const other = fs.mkdtempSync(join(fixture.scratch, "other-"));
  const { warning } = unwrap(await fixture.copier.applyPatch(findScript("patch"), other));
  const { uid } = fs.statSync(join(other, "data/_data/owned"));
  process.stdout.write(JSON.stringify({ warning, uid }));
} finally {
  await fixture.close();
}
