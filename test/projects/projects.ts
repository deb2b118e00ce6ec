/**
 * Runs the README's commands on projects that their frameworks' own generators make, as a user
 * without root or a registry. The verdict of `skein chaos` must agree with what the test sees
 * itself. `SKEIN_TEST_VERBOSE=1` prints what the commands printed.
 */
import { execFileSync } from "node:child_process";
import * as fs from "node:fs";
import { join } from "node:path";
import { must } from "@skein/common/assert";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { needRoot } from "@skein/common/system/skip.testing";
import { expect } from "chai";
import { COPY_SKEIN, EmulatedHost, type HostCommandResult } from "../support/hosts.ts";
import { createProject, getToolsPath } from "./create.ts";
import { RECIPES, type Recipe } from "./recipes.ts";

const PROJECT_MS_MAX = 900_000;
/** Enough to reach each of three replicas several times. */
const VISITS = 9;

/** The lines of the README's section about the user's own app, without their comments. */
function readCommands(): readonly string[] {
  const readme = fs.readFileSync(join(findPackageRoot(), "README.md"), "utf8");
  const section = readme.slice(readme.indexOf("## Test your app's failover"));
  const lines = section.match(/^(\$ )?skein (run|chaos) [^#\n]*/gm) ?? [];
  return lines.slice(0, 2).map((line) => line.replace(/^\$ /, "").trim());
}

class Laptop {
  readonly host: EmulatedHost;
  readonly directory: string;

  constructor(host: EmulatedHost, directory: string) {
    this.host = host;
    this.directory = directory;
  }

  async run(script: string): Promise<HostCommandResult> {
    const { home } = this.host;
    const path = [home, `${home}/checkout/packages/cli/bin`, getToolsPath(home), "/usr/bin:/bin"];
    const startedAt = performance.now();
    const result = await this.host.run(script, {
      cwd: this.directory,
      env: { PATH: path.join(":") },
    });

    if (process.env["SKEIN_TEST_VERBOSE"] && /^skein (run|deploy|chaos)/.test(script)) {
      const seconds = Math.round((performance.now() - startedAt) / 1000);
      console.log(`$ ${script}\n${result.err}${result.out}exit ${result.code} after ${seconds} s`);
    }
    return result;
  }

  async ok(script: string): Promise<string> {
    const { code, out, err } = await this.run(script);
    expect(code, `${script}\n${out}${err}`).to.equal(0);
    return out + err;
  }

  /** Every file of the project, with the time of its last change. */
  listFiles(): string {
    const format = ["-not", "-type", "d", "-printf", "%p %T@\n"];
    return String(
      execFileSync("find", [`${this.host.home}/app`, ...format], { maxBuffer: 2 ** 28 }),
    );
  }

  /** Loads the page and its scripts. Each request may reach another replica. */
  async visit(url: string, text: string): Promise<void> {
    for (let visit = 0; visit < VISITS; visit += 1) {
      const page = await this.ok(`curl -fsS ${url}`);
      expect(page).to.include(text);

      const [, script] = /["']((?:\.?\/)[^"']+\.js)["']/.exec(page) ?? [];
      if (script !== undefined) await this.ok(`curl -fsS -o /dev/null ${new URL(script, url)}`);
    }
  }
}

describe("other people's projects", function () {
  this.timeout(PROJECT_MS_MAX);
  let host: EmulatedHost | undefined;
  before(function () {
    needRoot(this);
  });
  afterEach(() => host?.stop());

  async function prepare(recipe: Recipe): Promise<Laptop> {
    // Only with nft do other languages start as they do by hand.
    host = await EmulatedHost.start(recipe.command === undefined ? "pi" : "linux");
    const directory = await createProject(host.home, recipe);
    execFileSync("chown", ["-Rh", `${host.uid}:${host.uid}`, host.home]);
    await host.ok(COPY_SKEIN);
    await host.ok(recipe.setup ?? "");
    return new Laptop(host, directory);
  }

  for (const [name, recipe] of Object.entries(RECIPES)) {
    it(`runs ${name}, and gives a true verdict`, async () => {
      const laptop = await prepare(recipe);
      const [run = "", chaos = ""] = readCommands();
      await laptop.ok("skein up --detach --no-dashboard");

      const isStack = recipe.files?.["compose.yaml"] !== undefined;
      const named = recipe.command === undefined ? run : `${run} -- ${recipe.command}`;
      const started = await laptop.ok(isStack ? "skein deploy" : named);
      const urls = isStack
        ? ["http://127.0.0.1:8080/"]
        : started.match(/http:\/\/127\.0\.0\.1:\d+\//g);
      const url = must(urls?.at(-1), `a URL in: ${started}`);
      const files = laptop.listFiles();
      await laptop.visit(url, recipe.page);

      const { code, out, err } = await laptop.run(chaos);
      if (recipe.isFragile || recipe.losesDatabase) {
        expect(code, out + err).to.equal(1);
        expect(out)
          .to.match(recipe.isFragile ? /crash/ : /discarded a database/)
          .and.match(/ [1-9]\d* failed/);
        const evidence = /^Logs, timeline and faults: (.*)/m.exec(out + err)?.[1];
        fs.rmSync(must(evidence, "the evidence's path"), { recursive: true });
      } else {
        expect(code, out + err).to.equal(0);
        expect(out).to.match(/[1-9]\d* passed, (.*, )?0 failed/);
      }
      expect(out + err).to.include(recipe.report ?? "");

      // A signal or a lost node ends a task too, but only a crash leaves a stack trace.
      await laptop.ok(`skein logs ${isStack ? "app_web" : "app"} >~/logs 2>&1`);
      const logs = fs.readFileSync(join(laptop.host.home, "logs"), "utf8");
      const hasCrashed = /Node\.js v\d+|Traceback \(most recent/.test(logs);
      expect(hasCrashed, logs.slice(-2000)).to.equal(recipe.isFragile === true);

      await laptop.visit(url, recipe.page);
      expect(laptop.listFiles() === files, "no task wrote to the project").to.equal(true);
    });
  }
});
