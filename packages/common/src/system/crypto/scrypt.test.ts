import { execFileSync } from "node:child_process";
import { scryptSync } from "node:crypto";
import { expect } from "chai";

describe("scrypt on a node", () => {
  it("derives the same key, outside the node's memory", () => {
    const [passphrase, options] = ['pä"ss\n', { N: 2 ** 17, maxmem: 2 ** 28 }];
    const code = `import { yieldToTasks } from "@skein/common/system/process/background";
      import { runScrypt } from "@skein/common/system/crypto/scrypt";
      yieldToTasks("/dev/null");
      const [passphrase, options] = ${JSON.stringify([passphrase, options])};
      let peak = 0;
      const before = process.memoryUsage.rss();
      setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss() - before)), 20).unref();
      const key = await runScrypt(passphrase, Buffer.of(0, 255), 64, options);
      console.log(JSON.stringify([key.toString("hex"), peak]));`;
    const args = ["--import=tsx", "--input-type=module", "-e", code];
    const [key, bytes] = JSON.parse(String(execFileSync(process.execPath, args)));
    expect(key).to.equal(scryptSync(passphrase, Buffer.of(0, 255), 64, options).toString("hex"));
    expect(bytes).to.be.below(64e6);
  });
});
