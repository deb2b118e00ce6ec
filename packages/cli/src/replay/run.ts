/** Opens an incident, and runs the commands that were given or typed. */
import { basename } from "node:path";
import { createInterface } from "node:readline";
import { IncidentReplay } from "@skein/replay/replay";
import { readIncident } from "../commands/diagnose/incident.ts";
import { CommandError, type GlobalFlags, printJson, printText } from "../commands/shared/target.ts";
import { ReplayDashboardSteps } from "./dashboard-steps.ts";
import { ReplayPrompt } from "./prompt.ts";
import { formatReplaySummary, summarizeReplay } from "./summary.ts";

/** Without commands or a prompt, the exit code is 1 if the incident has a fault or a difference. */
export async function runReplay(
  file: string,
  commands: readonly string[],
  flags: GlobalFlags,
): Promise<void> {
  const replay = await openReplay(file);
  const prompt = new ReplayPrompt(replay);
  const show = (line: string): void => printText(replay.named(line));
  for (const command of commands) {
    const result = prompt.run(command);
    if (!result.ok) throw new CommandError(`Cannot replay ${file}: ${result.error}`);
    for (const line of result.value) show(line);
  }
  if (commands.length > 0) return;
  const summary = summarizeReplay(replay);
  if (flags.json === true) printJson(summary);
  else formatReplaySummary(replay, summary).forEach(show);
  if (flags.json !== true && process.stdin.isTTY) return runPrompt(prompt, show);
  if (summary.faults.length + summary.differences.length > 0) process.exitCode = 1;
}

export async function openReplayDashboardSteps(file: string): Promise<ReplayDashboardSteps> {
  return new ReplayDashboardSteps(await openReplay(file), basename(file));
}

async function openReplay(file: string): Promise<IncidentReplay> {
  const replay = new IncidentReplay(await readIncident(file));
  if (replay.length === 0) {
    const reason = replay.differences[0] ?? replay.missing[0] ?? "it contains no steps";
    const remedy = `Replay it with Skein ${replay.incident.version}, which saved it.`;
    throw new CommandError(`Cannot replay ${file}: ${reason}\n${remedy}`);
  }
  return replay;
}

async function runPrompt(prompt: ReplayPrompt, show: (line: string) => void): Promise<void> {
  show('\nTry "next election", "back", "view" or "help". Enter repeats a command.');
  const lines = createInterface({ input: process.stdin, output: process.stdout });
  const showPrompt = (): void => {
    lines.setPrompt(`step ${prompt.position}> `);
    lines.prompt();
  };
  showPrompt();
  let last = "next";
  for await (const line of lines) {
    last = line.trim() === "" ? last : line.trim();
    if (["quit", "exit", "q"].includes(last)) break;
    const result = prompt.run(last);
    for (const text of result.ok ? result.value : [result.error]) show(text);
    showPrompt();
  }
  lines.close();
}
