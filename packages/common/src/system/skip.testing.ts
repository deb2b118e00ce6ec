/** The only way to skip a test. It prints the reason, and keeps it for the summary of a run. */

type Skipped = (Mocha.Runnable | Mocha.Suite) & { skipReason?: string };

/** Skips the running test, or the tests of the running hook. `after` hooks still run. */
export function skip(context: Mocha.Context, reason: string): never {
  const running = context.runnable();
  const isHook = "type" in running && running.type === "hook";
  reportSkip((isHook && running.parent) || running, reason);
  return context.skip();
}

/** Call it at the top of a `describe` block. None of the block's hooks runs. */
export function skipSuite(suite: Mocha.Suite, reason: string): void {
  reportSkip(suite, reason);
  suite.pending = true;
}

export function needRoot(context: Mocha.Context): void {
  if (process.getuid?.() !== 0) skip(context, "it needs root");
}

export function needLinux(context: Mocha.Context): void {
  if (process.platform !== "linux") skip(context, "it needs Linux");
}

export function readSkipReason({ skipReason, parent }: Skipped): string | undefined {
  return skipReason ?? (parent && readSkipReason(parent));
}

function reportSkip(skipped: Skipped, reason: string): void {
  // A `beforeEach` hook gives its reason again for every test.
  if (skipped.skipReason === reason) return;
  skipped.skipReason = reason;
  console.log(`    skipped: ${skipped.title}: ${reason}`);
}
