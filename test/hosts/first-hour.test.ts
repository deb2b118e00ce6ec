/**
 * A new user follows the README and the tutorial, and loses a second machine. That machine joins
 * after the tutorial, or right after `skein up`.
 */
import { execFileSync } from "node:child_process";
import { expect } from "chai";
import { HOST_CHECKOUT, type HostKind } from "../support/hosts.ts";
import { selectRows } from "../support/tier.ts";
import { isShownBy, type TranscriptStep } from "../support/transcript.ts";
import { until } from "../support/wait.ts";
import { ALONE, JOINED, type Layout, Pi } from "./pi.ts";
import { FIRST_ADDRESS, Reader, readSections, SECOND_ADDRESS } from "./reader.ts";

const README = readSections("README.md");
const TUTORIAL = readSections("docs/tutorial.md");
const ROWS: readonly (readonly [HostKind, Layout])[] = selectRows({
  full: [["linux", ALONE]],
  long: [["container", ALONE], ["mac", ALONE], ...JOINED.map((each) => ["linux", each] as const)],
});
const WAIT_MS = 60_000;

/** The hosts reach no registry, so the clone is installed and built. The main job tests that. */
const CLONE = `mkdir skein && cd ${HOST_CHECKOUT} &&
  cp -R --preserve=timestamps,mode *.json *.md LICENSE docs examples packages scripts ~/skein &&
  mkdir ~/skein/dist && cp dist/build-stamp.json ~/skein/dist &&
  ln -s "$PWD/node_modules" ~/skein && cd ~/skein`;

for (const [kind, layout] of ROWS) {
  describe(`the first hour on a ${kind} host, ${layout.title}`, function () {
    this.timeout(300_000);
    this.bail(true);
    let first: Reader;
    let pi: Pi;

    before(async () => {
      first = await Reader.start(kind);
      pi = await Pi.start(first.host);
      await first.type(CLONE);
    });
    after(async () => {
      await pi?.stop();
      await first?.host.stop();
    });

    /** A joined manager leads whenever a page kills the leader, so it must be killed there. */
    async function follow(steps: readonly TranscriptStep[]): Promise<void> {
      for (const step of steps) {
        if (layout.role === "manager" && step.command.startsWith("skein kill leader")) {
          await pi.lead();
          await pi.relay(step.command);
        } else await first.follow([adaptOutput(step, layout)]);
      }
    }

    it("follows the README", async () => {
      expect([...README.keys()]).to.deep.equal([
        "Start a cluster",
        "Add a second machine",
        "Install as a package",
      ]);
      const shown = README.get("Start a cluster") ?? [];
      const steps = kind === "mac" ? shown.map(withoutInstall) : shown;
      await follow(steps.slice(0, 1));
      if (layout.role) await pi.join(layout);
      await follow(steps.slice(1));
      if (layout.role === "manager") await pi.revive();
    });

    it("follows the tutorial, on the same cluster", async () => {
      for (const [heading, steps] of TUTORIAL) {
        if (heading !== "Clean up") await follow(steps);
      }
      if (layout.role === "manager") await pi.revive();
      if (layout === ALONE) expect(listExposed(first)).to.deep.equal([]);
    });

    it("joins a machine without Skein by the printed line, and gets a reply from it", async () => {
      const [open, ...rest] = README.get("Add a second machine") ?? [];
      const { code, out, err } = await first.try(open?.command ?? "");
      expect(code === 0 && open && isShownBy(open, out), out + err).to.equal(true);
      if (layout === ALONE) await pi.paste(err);
      await first.follow(rest);
    });

    it("routes requests both ways, and exposes only the nodes' own ports", async () => {
      await waitForReply(first, "127.0.0.1", / on pi /);
      await waitForReply(pi.reader, SECOND_ADDRESS, / on worker-\d /);
      const announced = Array.from({ length: 18 }, (_, at) => `${FIRST_ADDRESS}:${2377 + at}`);
      expect(announced).to.include.members([...listExposed(first)]);
      expect(listExposed(first)).to.include(announced[0]);
    });

    it("moves the replica when that machine dies", async () => {
      const [slot] = (await waitForReply(first, "127.0.0.1", / on pi /)).split(" (");
      await pi.stop();
      await waitForReply(first, "127.0.0.1", new RegExp(`^${slot} .* on worker-\\d `));
    });

    // On every commit, the main job installs the package.
    if (kind === "container") {
      it("installs the package", async () => {
        await first.follow(README.get("Install as a package") ?? []);
        await first.type("cd ~/skein");
      });
    }

    it("cleans up", async () => {
      await first.follow(TUTORIAL.get("Clean up") ?? []);
      expect(await first.type("ls -A ~/.local/state/skein")).to.equal("");
      expect(listSockets(first)).to.deep.equal([]);
    });
  });
}

/** For another platform, `npm run up` would install the dependencies again. */
function withoutInstall(step: TranscriptStep): TranscriptStep {
  return { ...step, command: step.command.replace("npm run up --", "packages/cli/bin/skein up") };
}

/** The pages show a cluster that no machine has joined. */
function adaptOutput(step: TranscriptStep, { role }: Layout): TranscriptStep {
  if (role === undefined) return step;
  const managers = role === "manager" ? "3 of 4 managers" : "$&";
  const output = step.output.map((line) =>
    line.replace("2 of 3 managers", managers).replace(/(?<=@| {2})worker-…/, "…"),
  );
  return { ...step, output };
}

/** The local addresses of all listening TCP and UDP sockets. */
function listSockets({ host }: Reader): readonly string[] {
  const table = String(execFileSync("nsenter", [`--net=${host.networkNamespace}`, "ss", "-Hltun"]));
  return table.split("\n").flatMap((line) => line.split(/\s+/)[4] ?? []);
}

function listExposed(reader: Reader): readonly string[] {
  return listSockets(reader).filter((address) => !address.startsWith("127."));
}

function waitForReply(reader: Reader, host: string, pattern: RegExp): Promise<string> {
  return until(WAIT_MS, `${host} replies ${pattern}`, async () => {
    const reply = await reader.type(`curl -sS -m 5 http://${host}:8080/`);
    return pattern.test(reply) && reply;
  });
}
