/** A new user follows the README and the tutorial, then joins a second machine and loses it. */
import { execFileSync } from "node:child_process";
import { hostname } from "node:os";
import { expect } from "chai";
import { HOST_CHECKOUT, type HostKind } from "../support/hosts.ts";
import { IS_LONG } from "../support/tier.ts";
import { isShownBy, type TranscriptStep } from "../support/transcript.ts";
import { until } from "../support/wait.ts";
import { connectHosts, FIRST_ADDRESS, Reader, readSections, SECOND_ADDRESS } from "./reader.ts";

const README = readSections("README.md");
const TUTORIAL = readSections("docs/tutorial.md");
const KINDS: readonly HostKind[] = IS_LONG ? ["container", "mac"] : ["linux"];
const WAIT_MS = 60_000;

/** The hosts reach no registry, so the clone is installed and built. The main job tests that. */
const CLONE = `mkdir skein && cd ${HOST_CHECKOUT} &&
  cp -R --preserve=timestamps,mode *.json *.md LICENSE docs examples packages scripts ~/skein &&
  mkdir ~/skein/dist && cp dist/build-stamp.json ~/skein/dist &&
  ln -s "$PWD/node_modules" ~/skein && cd ~/skein`;

for (const kind of KINDS) {
  describe(`the first hour on a ${kind} host`, function () {
    this.timeout(300_000);
    this.bail(true);
    let first: Reader;
    let second: Reader;

    before(async () => {
      [first, second] = await Promise.all([Reader.start(kind), Reader.start("linux")]);
      connectHosts(first.host, second.host);
      hideDirectories(second, [HOST_CHECKOUT, first.host.home]);
      await first.type(CLONE);
    });
    after(async () => {
      await second?.host.stop();
      await first?.host.stop();
    });

    it("follows the README", async () => {
      expect([...README.keys()]).to.deep.equal([
        "Skein",
        "Add a second machine",
        "Install as a package",
      ]);
      const steps = README.get("Skein") ?? [];
      await first.follow(kind === "mac" ? steps.map(withoutInstall) : steps);
    });

    it("follows the tutorial, on the same cluster", async () => {
      for (const [heading, steps] of TUTORIAL) {
        if (heading !== "Clean up") await first.follow(steps);
      }
      expect(listExposed(first)).to.deep.equal([]);
    });

    it("joins a machine without Skein by the printed line, and gets a reply from it", async () => {
      const [open, ...rest] = README.get("Add a second machine") ?? [];
      const { code, out, err } = await first.try(open?.command ?? "");
      expect(code === 0 && open && isShownBy(open, out), out + err).to.equal(true);
      expect(await second.type(/\(cd .*\)/.exec(err)?.[0] ?? "false")).to.include("as a worker");
      const named = (line: string): string => line.replace("on pi ", `on ${hostname()} `);
      await first.follow(rest.map((step) => ({ ...step, output: step.output.map(named) })));
    });

    it("routes requests both ways, and exposes only the nodes' own ports", async () => {
      await waitForReply(first, "127.0.0.1", new RegExp(` on ${hostname()} `));
      await waitForReply(second, SECOND_ADDRESS, / on worker-\d /);
      const announced = Array.from({ length: 18 }, (_, at) => `${FIRST_ADDRESS}:${2377 + at}`);
      expect(announced).to.include.members([...listExposed(first)]);
      expect(listExposed(first)).to.include(announced[0]);
    });

    it("moves the replica when that machine dies", async () => {
      await second.host.stop();
      await waitForReply(first, "127.0.0.1", /^Hello from web\.4 .* on worker-\d /);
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

function hideDirectories({ host }: Reader, directories: readonly string[]): void {
  const enter = `--mount=${host.networkNamespace.replace(/net$/, "mnt")}`;
  for (const directory of directories) {
    execFileSync("nsenter", [enter, "mount", "-t", "tmpfs", "-o", "ro", "none", directory]);
  }
}

/** The local addresses of all listening TCP and UDP sockets. */
function listSockets({ host }: Reader): readonly string[] {
  const table = String(execFileSync("nsenter", [`--net=${host.networkNamespace}`, "ss", "-Hltun"]));
  return table.split("\n").flatMap((line) => line.split(/\s+/)[4] ?? []);
}

function listExposed(reader: Reader): readonly string[] {
  return listSockets(reader).filter((address) => !address.startsWith("127."));
}

async function waitForReply(reader: Reader, host: string, reply: RegExp): Promise<void> {
  await until(WAIT_MS, `${host} replies ${reply}`, async () =>
    reply.test(await reader.type(`curl -sS -m 5 http://${host}:8080/`)),
  );
}
