import { setTimeout as sleep } from "node:timers/promises";
import { expect } from "chai";
import type { Log } from "../../io/log.ts";
import { MappedListener } from "./mapped-listener.ts";

const firstNode = { address: "127.0.1.1", managerPort: 2377, controlPort: 7946, dataPort: 4789 };

describe("a listener at the advertised address", () => {
  it("is retried with one warning, until the cluster is closed", async () => {
    const attempts: ((error: string) => void)[] = [];
    const warnings: string[] = [];
    const listen = (_address: string, ready: (error: string) => void) => {
      attempts.push(ready);
      return { close: () => undefined };
    };
    const log = { write: (_level, text) => void warnings.push(text) } as Log;
    const listener = new MappedListener("127.0.1.1:2377", listen, log);

    listener.follow({ address: "192.0.2.10", firstPort: 2377, firstNode });
    attempts[0]?.("EADDRNOTAVAIL");
    await sleep(1100);
    attempts[1]?.("EADDRNOTAVAIL");
    listener.follow(undefined);
    await sleep(1100);

    expect(attempts).to.have.length(2);
    expect(warnings).to.have.length(1);
  });
});
