/** Notes the faults that a test injects, and saves them with the logs when the test fails. */
import { cpSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { errorMessage } from "@skein/common/error-message";
import type { Result } from "@skein/common/result";
import { removeTree } from "@skein/common/system/fs/remove-tree";
import { describeEvidence, type InjectedFault, saveEvidence } from "../commands/evidence/save.ts";
import { makePrivateDirectory } from "../local/paths.ts";
import type { ChaosReport } from "./declarations.ts";

const FAULT_COMMANDS = ["kill", "start", "pause", "resume", "partition", "slow", "heal"];

export class EvidenceRecorder {
  readonly #stateDir: string;
  readonly #parent: string | undefined;
  readonly #faults: InjectedFault[] = [];
  readonly #saves: Promise<unknown>[] = [];
  #isClosed = false;

  constructor(stateDir: string, parent: string | undefined) {
    this.#stateDir = stateDir;
    this.#parent = parent;
  }

  noteCommand(args: readonly string[]): void {
    const verb = args.find((arg) => !arg.startsWith("-")) ?? "";
    if (FAULT_COMMANDS.includes(verb)) this.#noteFault(`skein ${args.join(" ")}`);
  }

  async save(name: string): Promise<string> {
    const saved = await this.#save(name, "Saved on request.");
    if (saved.ok) return saved.value;
    throw new Error(`Cannot save the evidence: ${saved.error}`);
  }

  /** If `call` fails, saves the evidence and names its directory in the error. */
  async saveOnFailure<T>(name: string, call: Promise<T>): Promise<T> {
    try {
      return await call;
    } catch (cause) {
      if (this.#isClosed) throw cause;
      const reason = errorMessage(cause).trimEnd();
      const saved = await this.#save(name, reason);
      const error = new Error(`${reason}\n${describeEvidence(saved)}`, { cause });
      throw Object.assign(error, saved.ok ? { evidence: saved.value } : {});
    }
  }

  /** `skein chaos` has saved its own evidence, with the times of its faults. */
  async watchChaos(name: string, call: Promise<ChaosReport>): Promise<ChaosReport> {
    this.#noteFault(`skein chaos ${name}`);
    const report = await this.saveOnFailure(`chaos-${name}`, call);
    const { evidence, page } = report;
    const saved = evidence ?? (page && dirname(page));
    if (!saved || this.#parent === undefined) return report;

    const moved = join(this.#parent, basename(saved));
    if (moved === saved) return report;
    makePrivateDirectory(moved);
    cpSync(saved, moved, { recursive: true });
    await removeTree(saved);
    return {
      ...report,
      ...(evidence && { evidence: moved }),
      ...(page && { page: join(moved, basename(page)) }),
    };
  }

  /** Waits for the saves that have begun. Calls that fail later fail because of the stop. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.#saves);
  }

  #noteFault(text: string): void {
    this.#faults.push({ at: Date.now(), text });
  }

  #save(name: string, reason: string): Promise<Result<string, string>> {
    const place = { stateDir: this.#stateDir, parent: this.#parent };
    const saved = saveEvidence({ ...place, name, reason, faults: [...this.#faults] });
    this.#saves.push(saved);
    return saved;
  }
}
