import "../../support/property-seed.ts";
import Mocha from "mocha";
import { type Catch, classifyResult } from "../planted-bug.ts";
import { reportAndExit } from "./report.ts";

/** A timeout would count as a catch, so it must not depend on load. lane.ts limits CPU time. */
const TEST_TIMEOUT_MS = 900_000;

const mocha = new Mocha({ bail: true, timeout: TEST_TIMEOUT_MS, reporter: "min" });
for (const file of process.argv.slice(2)) mocha.addFile(file);
await mocha.loadFilesAsync();
let found: Catch = { kind: "survived" };
mocha
  .run(() => reportAndExit(found))
  .on("fail", (test, error) => {
    found = classifyResult(error, test.fullTitle());
  });
