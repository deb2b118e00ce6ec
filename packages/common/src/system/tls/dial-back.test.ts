import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { expect } from "chai";
import { dialBack, withDialBackListener } from "./dial-back.ts";

describe("a manager's trial connection", () => {
  it("reaches only the holder of the key, and leaves the port free", async () => {
    // No other test uses this address, so the port stays free between the listeners.
    const host = process.platform === "linux" ? "127.3.2.1" : "127.0.0.1";
    const other = createServer((socket) =>
      socket
        .on("error", () => undefined)
        .resume()
        .end("hello"),
    );
    await once(other.listen(0, host), "listening");
    const where = { host, port: (other.address() as AddressInfo).port };
    const stranger = { ...where, key: Buffer.alloc(32).toString("base64") };
    const refusal = await dialBack(stranger).finally(() => other.close());
    expect(refusal).to.equal("another program answers there");

    await withDialBackListener(where, async (key) => {
      expect(await dialBack(stranger)).to.equal(refusal);
      expect(await dialBack({ ...where, key })).to.equal(undefined);
    });
    expect(await dialBack(stranger)).to.equal("ECONNREFUSED");
  });
});
