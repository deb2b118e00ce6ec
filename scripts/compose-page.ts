/** Prints docs/reference/compose.md; with `--write`, writes it. */
import { writeFileSync } from "node:fs";
import { renderComposeReference } from "../packages/compose/src/support-page.ts";

if (process.argv.includes("--write"))
  writeFileSync("docs/reference/compose.md", renderComposeReference());
else process.stdout.write(renderComposeReference());
