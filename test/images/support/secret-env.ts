/** A secret as a variable of a container and of a plain process, deployed with the docker CLI. */
import { randomUUID } from "node:crypto";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { expect } from "chai";
import { findTraces } from "../../support/find-traces.ts";
import { until } from "../../support/wait.ts";
import type { BoxMachine } from "./box-machine.ts";

const DEADLINE_MS = 60_000;
const IMAGES = ["box", "host"];
const ODD = " @:/'\"$\\é";
const ODD_IN_URL = "%20%40%3A%2F%27%22%24%5C%C3%A9";
const FILE = "/run/secrets/pw";

/** The program and its health check fail unless the variable is the file's first line. */
function buildStack(file: string): object {
  const check = `IFS= read -r line <${FILE}; [ "$$line" = "$$PASSWORD\r" ] && echo same`;
  const service = (image: string) => ({
    image,
    command: ["sh", "-c", `${check} && exec sleep 600`],
    user: "1000",
    working_dir: "/",
    secrets: [{ source: "password", target: "pw" }],
    labels: {
      "skein.secret-env.PASSWORD": "password",
      "skein.secret-env.URL": "db://app:{password}@db/shop",
    },
    healthcheck: { test: check, interval: "300ms", timeout: "60s", retries: 1 },
    stop_grace_period: "10ms",
    deploy: { update_config: { monitor: "1ms" } },
  });
  const services = Object.fromEntries(IMAGES.map((image) => [image, service(image)]));
  return { version: "3.8", services, secrets: { password: { file } } };
}

/** The new worker's temporary directory is one that the test can search. */
async function restartWorker({ machine, scratch }: BoxMachine): Promise<void> {
  await machine.stopWorker();
  const before = tmpdir();
  process.env["TMPDIR"] = scratch;
  await machine.start().finally(() => {
    process.env["TMPDIR"] = before;
  });
}

/** The machine is a cluster of one node. */
export function describeSecretEnv(getBox: () => BoxMachine): void {
  const marker = randomUUID();

  /** Returns the task's container. */
  async function expectVariables(image: string, value: string): Promise<string> {
    const { docker } = getBox();
    const expected = `${value}${ODD}|db://app:${value}${ODD_IN_URL}@db/shop`;
    return until(DEADLINE_MS, `the variables of ${image}`, async () => {
      const filters = ["-f", `name=vars_${image}`, "-f", "health=healthy"];
      const id = (await docker.run(["ps", "-q", ...filters])).out.trim();
      const shown = await docker.run(["exec", id, "sh", "-c", 'printf %s "$PASSWORD|$URL"']);
      return shown.out === expected && id;
    });
  }

  async function expectNoTraces(containers: readonly string[]): Promise<void> {
    const { machine, docker, scratch } = getBox();
    const incident = join(scratch, `${randomUUID()}.incident`);
    await machine.skein("incident", "save", incident);
    const outputs = [
      await docker.ok("inspect", "vars_box", "vars_host", ...containers),
      (await machine.skein("service", "history", "--json", "vars_box")).text,
      String((await machine.request("GET /skein/v1/audit")).bytes),
      String(gunzipSync(fs.readFileSync(incident))),
      machine.output(),
    ];
    expect(outputs[0]).to.include("{password}");
    expect(outputs.filter((text) => text.includes(marker))).to.deep.equal([]);
    const source = join(scratch, "password");
    expect(findTraces(marker, [machine.directory, scratch])).to.deep.equal([source]);
  }

  it("gets a secret as a variable, on no disk, also after a restart of the worker", async () => {
    const box = getBox();
    const [file, stack] = [join(box.scratch, "password"), join(box.scratch, "vars.yml")];
    fs.writeFileSync(file, `${marker}${ODD}\r\n`);
    fs.writeFileSync(stack, JSON.stringify(buildStack(file)));
    await box.ok(`stack deploy --detach --resolve-image never -c ${stack} vars`);
    const listContainers = (value: string) =>
      Promise.all(IMAGES.map((image) => expectVariables(image, value)));
    const first = await listContainers(marker);

    await restartWorker(box);
    const since = Date.now();
    for (const id of first) {
      await until(DEADLINE_MS, "a check by the new worker", async () => {
        const [last] = JSON.parse(await box.ok(`inspect ${id}`))[0].State.Health.Log.slice(-1);
        return Date.parse(last.Start) > since && last.Output === "same\n";
      });
    }
    expect(await listContainers(marker)).to.deep.equal(first);
    await expectNoTraces(first);

    const script = ["--", "sh", "-c", 'echo "${#PASSWORD} characters, $URL"'];
    const ran = await box.machine.skein("service", "run", "-e", "URL=own", "vars_host", ...script);
    expect(ran.text).to.match(/4[56] characters, own/);

    fs.writeFileSync(file, `${marker}-2${ODD}\r\n`);
    expect((await box.machine.skein("secret", "update", "vars_password", file)).code).to.equal(0);
    await expectNoTraces(await listContainers(`${marker}-2`));
  });
}
