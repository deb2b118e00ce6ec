/**
 * `npm run tidy`: the style guide as a program. Prints one line per finding and exits 1 if there is
 * any.
 */
import { findFiles } from "./test/find-files.ts";
import { checkProject } from "./tidy/check-project.ts";
import { printFinding } from "./tidy/finding.ts";

const { findings } = checkProject();
for (const finding of findings) console.log(printFinding(finding));
console.log(`${findFiles("**").length} files, ${findings.length} findings`);
process.exitCode = findings.length === 0 ? 0 : 1;
