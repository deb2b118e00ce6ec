import { stripVTControlCharacters } from "node:util";
import type { ManagerStatusResponse } from "@skein/common/api/status-response";
import { expect } from "chai";
import { renderTopScreen } from "./top-screen.ts";

describe("the live view", () => {
  const status = {
    cluster: { name: "default" },
    leader: { name: "manager-1" },
    services: [
      {
        id: "s2",
        name: "web",
        running: 2,
        desired: 3,
        ports: [{ PublishedPort: 8080 }],
        rollout: { state: "progressing" },
      },
      { id: "s1", name: "api", running: 1, desired: 1, ports: [], rollout: { state: "complete" } },
    ],
    nodes: [{ id: "n1", name: "worker-1", role: "worker", state: "ready", availability: "active" }],
    problems: [{ object: "service web", problem: `web.1 failed: ${"long ".repeat(40)}` }],
  } as unknown as ManagerStatusResponse;
  const logs = Array.from({ length: 60 }, (_, at) => `line ${at} ${"x".repeat(100)}`);
  const draw = (rows: number) =>
    renderTopScreen({ status, selected: "s2", logs, message: "" }, { columns: 80, rows }).map(
      stripVTControlCharacters,
    );

  for (const rows of [12, 24, 50]) {
    it(`fills ${rows} lines of 80 columns`, () => {
      const lines = draw(rows);
      expect(lines).to.have.length(rows);
      expect(Math.max(...lines.map((line) => line.length))).to.be.at.most(80);
    });
  }

  it("shows services before nodes, marks what is selected, and ends with its newest lines", () => {
    const lines = draw(24);
    expect(lines.slice(2, 5).map((line) => line.split(/ {2,}/)[0])).to.deep.equal([
      "",
      "> web",
      "",
    ]);
    expect(lines[3]).to.match(/^> web +2\/3 +8080$/);
    expect(lines[5]).to.match(/^! service web: web\.1 failed: long/);
    expect(lines.at(-3)).to.match(/^line 59 /);
  });
});
