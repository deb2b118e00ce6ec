/** Puts a version of the drill's app into the directory that the production guide deploys. */
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import { addKeys } from "../../support/manual-blocks.ts";
import { writeApp, writeFiles, writeOverride } from "../materials.ts";
import { DATABASE_AT, readProductionCompose, type Site } from "../site.ts";

/** Without a unique constraint, so that it shows a duplicate. */
const MIGRATION = "CREATE TABLE IF NOT EXISTS posts (number integer)";
/** Matches the command line of the app, and not that of the shell which looks for it. */
export const APP_PROCESS_PATTERN = "^node app.cjs";

/** Every replica appends the number of each POST that it receives to this file. */
export function getArrivalsFile({ home }: Site): string {
  return join(home, "arrivals");
}

/** The Compose file is that of `checkout`, if one is given. */
export async function writeDrillApp(site: Site, version: number, checkout?: string): Promise<void> {
  writeApp(site.app, version, MIGRATION);
  appendFileSync(getArrivalsFile(site), "");
  const web = {
    environment: { SERVER: "{{.Node.Hostname}}" },
    volumes: [`${process.execPath}:/bin/node:ro`, `${getArrivalsFile(site)}:/arrivals`],
  };
  // The database must restart without a leader, which a volume with a standby does not.
  const placement = `placement: { constraints: [node.hostname == server-${DATABASE_AT}] }`;
  const compose = addKeys(
    readProductionCompose(checkout).replace(/^.* skein\.snapshot\.schedule: .*\n/m, ""),
    `services: { db: { deploy: { ${placement} } } }`,
  );
  writeFiles(site.app, {
    "compose.yml": compose,
    serve: "#!/bin/sh\nexec node app.cjs\n",
  });
  writeOverride(site.app, { services: { web } });
  await build({
    entryPoints: [fileURLToPath(new URL("app.ts", import.meta.url))],
    outfile: join(site.app, "app.cjs"),
    bundle: true,
    platform: "node",
    external: ["bufferutil", "utf-8-validate"],
    logLevel: "silent",
  });
}
