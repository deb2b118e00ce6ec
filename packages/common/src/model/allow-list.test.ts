import { expect } from "chai";
import fc from "fast-check";
import { formatIpAddress, isInIpRanges, parseIpAddress } from "../ip-ranges.ts";
import { parseAllowList, toIpRanges } from "./allow-list.ts";
import { parseIngressOptions } from "./ingress-options.ts";
import { findLabelError } from "./labels/check.ts";
import { ALLOWED_ADDRESSES_MAX } from "./limits.ts";

function read(list: string, others: Readonly<Record<string, string>> = {}) {
  const options = parseIngressOptions({ "skein.lb.allow": list, ...others });
  return options.ok ? { protocol: options.value.protocol, ...options.value.http } : options.error;
}

describe("the label for an allow list", () => {
  it("takes addresses and prefixes of both families, and leaves the protocol alone", () => {
    const list = " 192.0.2.7, 10.0.0.0/8\n2001:DB8:0::/32,::ffff:192.0.2.8 ::ffff:a00:0/104,::/0\n";
    expect(read(list)).to.deep.equal({
      protocol: "auto",
      allow: ["192.0.2.7", "10.0.0.0/8", "2001:db8::/32", "192.0.2.8", "10.0.0.0/8", "::/0"],
    });
    expect(read("::1", { "skein.protocol": "tcp" })).to.include({ protocol: "tcp" });
  });

  it("takes paths, which make the port speak only HTTP", () => {
    expect(read("/admin/, /api* = ::1")).to.deep.equal({
      protocol: "http",
      allow: ["::1"],
      allowPaths: ["/admin", "/api*"],
    });
    expect(read("/a=::1", { "skein.protocol": "tcp" })).to.include("List only addresses");
    expect(read("/a=::1", { "skein.http.path": "/b" })).to.include("has /a, which is not below");
  });

  it("says what is wrong with any other value", () => {
    const most = Array.from({ length: ALLOWED_ADDRESSES_MAX }, (_, at) => formatIpAddress(at));
    expect(read(` ${most.join()} `)).to.have.deep.property("allow", most);
    for (const [error, ...lists] of [
      ["lists no address", "", " , ", "/admin="],
      ["is not an IP address", "office.example", "10.0.0", "10.0.0.256", "10.0.0.0/33", "::/129"],
      ["is not an IP address", "10.0.0.0 /8", "/admin,::1", "::ffff:0:0/95", "fe80::1%eth0", "*"],
      ["Write 203.0.113.7 for one address, or 192.0.0.0/2", "203.0.113.7/2"],
      ["all paths share one list", "/a=::1,/b=::2"],
      ["path prefixes, such as", "=::1", "admin=::1", "/a/.*=::1"],
      ["more than 500 addresses", ` ${most.join()},::1`, "::1,".repeat(100_000)],
    ]) {
      for (const list of lists) expect(read(list), list.slice(0, 30)).to.include(error);
    }
  });

  it("is refused on containers, where it would leave the service open", () => {
    const error = findLabelError({ "skein.lb.allow": "::1" }, "container");
    expect(error).to.include("Set it on the service");
  });

  it("admits exactly the addresses that share a prefix's bits", () => {
    const address = fc.integer({ min: 0, max: 2 ** 32 - 1 });
    const bits = fc.integer({ min: 0, max: 32 });
    const property = fc.property(address, address, bits, fc.boolean(), (a, b, length, isMapped) => {
      const toBase = (value: number) => value - (value % 2 ** (32 - length));
      const base = formatIpAddress(toBase(a));
      const list = parseAllowList(isMapped ? `::ffff:${base}/${length + 96}` : `${base}/${length}`);
      const ranges = toIpRanges(list.ok ? list.value.addresses : []);
      expect(isInIpRanges(ranges, a)).to.equal(true);
      const other = parseIpAddress(`::ffff:${formatIpAddress(b)}`);
      expect(isInIpRanges(ranges, other)).to.equal(toBase(a) === toBase(b));
    });
    fc.assert(property);
  });

  it("yields only entries that a node can use, and that parse to themselves", () => {
    const piece = fc.constantFrom(
      ..."10.0.0.0 :: ::ffff: 1 a / /8 /104 /a = , . :".split(" "),
      " ",
    );
    const property = fc.property(fc.array(piece, { maxLength: 5 }), (pieces) => {
      const list = parseAllowList(pieces.join(""));
      if (!list.ok) return;
      const { addresses } = list.value;
      expect(toIpRanges(addresses)).to.have.length(addresses.length).and.not.have.length(0);
      expect(parseAllowList(addresses.join())).to.deep.equal({ ok: true, value: { addresses } });
    });
    fc.assert(property, { numRuns: 2000 });
  });
});
