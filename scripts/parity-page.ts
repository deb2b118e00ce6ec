/** Prints docs/reference/swarm-features.md; with `--write`, writes it. */
import { writeFileSync } from "node:fs";
import { parityPage } from "./parity/page.ts";

if (process.argv.includes("--write"))
  writeFileSync("docs/reference/swarm-features.md", parityPage());
else process.stdout.write(parityPage());
