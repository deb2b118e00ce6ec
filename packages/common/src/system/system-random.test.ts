import { expect } from "chai";
import { containerId } from "../api/container.ts";
import { taskId } from "../ids.ts";
import { systemRandom } from "./system-random.ts";

describe("the system's random ids", () => {
  it("never give a container a hostname of only digits", () => {
    const { id } = systemRandom();
    const hostnames = Array.from({ length: 5000 }, () => containerId(taskId(id())).slice(0, 12));
    expect(hostnames.filter((hostname) => !/[a-f]/.test(hostname))).to.deep.equal([]);
  });
});
