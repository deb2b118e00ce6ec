/**
 * Mocha loads this first. `skein` records failed deployments below XDG_STATE_HOME. In the real one,
 * a test's record could stop a rollback of another test, or of the developer.
 */
import { randomUUID } from "node:crypto";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const directory = join(tmpdir(), `skein-state-${randomUUID()}`);
process.env["XDG_STATE_HOME"] = directory;
process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
