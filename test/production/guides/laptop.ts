/** The reader's machine: it makes the edits that a page shows, and types the page's commands. */
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { findPackageRoot } from "@skein/common/system/install/program-package";
import { addKeys, applyDiff, type Block, listBlocks } from "../../support/manual-blocks.ts";
import { followTranscript, parseTranscript } from "../../support/transcript.ts";
import { writeFiles } from "../materials.ts";
import type { Site } from "../site.ts";

/** Without a terminal, `--yes` gives this answer. */
const QUESTION = "Continue? [y/N] y";
/** A command may fail only if the page shows its exit code next. */
const SHOW_EXIT_CODE = "echo $?";

export class Laptop {
  readonly #site: Site;
  #exitCode = "0";

  constructor(site: Site) {
    this.#site = site;
    // These stand in for DNS and for a public authority.
    const { home, authority } = site;
    const options = ["silent", "show-error", `cacert=${home}/authority.pem`];
    const dns = `connect-to="::${site.server(1).address}:"`;
    writeFiles(home, { "authority.pem": authority, ".curlrc": [...options, dns, ""].join("\n") });
  }

  /** Undoes all edits, and keeps the password. */
  copyShop(): void {
    const { app } = this.#site;
    const kept = join(this.#site.home, ".env");
    writeFileSync(kept, readFileSync(join(app, ".env"), { flag: "a+" }));
    rmSync(app, { recursive: true });
    cpSync(join(findPackageRoot(), "examples/shop"), app, { recursive: true });
    cpSync(kept, join(app, ".env"));
  }

  /** Returns a message for each block that fails, or whose output differs from the page's. */
  async follow(page: string): Promise<readonly string[]> {
    const failures: string[] = [];
    for (const block of listBlocks(page)) {
      await this.#followBlock(block).catch((error: Error) => {
        failures.push(`line ${block.line}: ${error.message}`);
      });
    }
    return failures;
  }

  async #followBlock({ language, text, file }: Block): Promise<void> {
    const path = join(this.#site.app, file ?? "compose.yml");
    const edit = (change: (file: string, shown: string) => string) =>
      writeFileSync(path, change(readFileSync(path, "utf8"), text));

    if (language === "console") return this.#type(text);
    if (language === "diff") return edit(applyDiff);
    if (language === "yaml" && file === undefined) return edit(addKeys);
    if (file !== undefined) writeFileSync(path, text);
  }

  async #type(text: string): Promise<void> {
    const steps = parseTranscript(`\`\`\`console\n${text}\`\`\``);
    for (const [at, { command, output }] of steps.entries()) {
      const typed = output.includes(QUESTION) ? `${command} --yes` : command;
      const step = { command: typed, output: output.filter((line) => line !== QUESTION) };
      const mayFail = steps[at + 1]?.command === SHOW_EXIT_CODE;
      await followTranscript([step], (line) => this.#run(line, mayFail));
    }
  }

  async #run(command: string, mayFail: boolean): Promise<string> {
    if (command === SHOW_EXIT_CODE) return this.#exitCode;

    const printed = await this.#site.laptop(`set +e\n${command}\nprintf '\\0%s' $?`);
    const [output = "", exitCode = ""] = this.#site.withPageNames(printed).split("\0");
    this.#exitCode = exitCode;
    if (process.env["SKEIN_TEST_VERBOSE"] === "1") console.log(`$ ${command}\n${output}`);
    if (exitCode === "0" || mayFail) return output;
    throw new Error(`${command} exited with ${exitCode}:\n${output}`);
  }
}
