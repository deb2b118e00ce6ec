/** Finds the printed line that downloads Skein to another machine and joins it. */
import { expect } from "chai";

/** Emulated machines share /tmp with this one. Their /dev/shm ends with them. */
export function findJoinLine(output: string): string {
  const line = output.match(/\(cd .*\)/g)?.at(-1) ?? "";
  expect(line, output).to.include("mktemp -d");
  return line.replace("mktemp -d", "mktemp -d -p /dev/shm");
}
