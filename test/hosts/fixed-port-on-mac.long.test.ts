import { expect } from "chai";
import { EmulatedHost } from "../support/hosts.ts";
import { until } from "../support/wait.ts";

describe("a program with a fixed port, on an emulated Mac", function () {
  this.timeout(120_000);
  let host: EmulatedHost;

  before(async () => {
    host = await EmulatedHost.start("mac");
    await host.ok("skein up --detach --no-dashboard --managers 1 --workers 0");
  });
  after(() => host.stop());

  it("gets a hint while run waits, and the hint's command works", async () => {
    await host.ok("skein run --name slow -p 8080:8001 -- python3 -m http.server 8001 &>said &");
    const hint = await until(30_000, "the hint", () => host.ok("grep -o 'sh -c .*' said"));
    await host.ok(`skein run --name site --replicas 2 -p 8081:8000 -- ${hint}`);
    const page = await until(30_000, "a reply", () => host.ok("curl -sSf 127.0.0.1:8081"));
    expect(page).to.include("Directory listing");
  });

  it("is not offered an own network after a conflict", async () => {
    const { code, err } = await host.run("skein run -p 8000:8000 -- python3 -m http.server");
    expect(code).to.equal(1);
    expect(err).to.include("cannot have their own network").and.not.include("--own-network");
  });
});
