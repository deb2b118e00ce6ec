/** `npm run reference` updates the reference pages that are derived from the code. */
import { writeFileSync } from "node:fs";
import { generatePages } from "./reference/pages.ts";
import { findUndescribed } from "./reference/table-page.ts";

for (const [path, text] of generatePages()) {
  writeFileSync(path, text);
  for (const name of findUndescribed(text)) {
    console.error(`${path}: fill in the row of ${name}`);
    process.exitCode = 1;
  }
}
