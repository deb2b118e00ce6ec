import { expect } from "chai";
import { PUBLISH_ADDRESSES_MAX, PUBLISH_ENTRIES_MAX } from "../limits.ts";
import { parsePublishAddresses, selectListenAddresses } from "./publish-addresses.ts";

const NODE = { address: "10.0.0.1" };
const INTERFACES = ["127.0.0.1", "::1", "10.0.0.1", "198.51.100.1", "2001:db8::1"];
const HOST = { interfaces: [...INTERFACES, "169.254.65.1", "fe80::1"], nodes: ["10.0.0.1"] };

describe("publish addresses", () => {
  it("are stored in canonical form", () => {
    const parsed = parsePublishAddresses([
      "advertised",
      "10.1.2.3/8",
      "2001:DB8:0::1/128",
      "::1",
      "::1",
    ]);
    expect(parsed).to.deep.include({ value: ["advertised", "10.0.0.0/8", "2001:db8::1", "::1"] });
  });

  it("reject what selects no address", () => {
    const many = Array.from({ length: PUBLISH_ENTRIES_MAX + 1 }, (_, at) => `10.0.0.${at}`);
    const bad = [[], [""], ["eth0"], ["10.0.0.1/33"], ["0.0.0.0"], ["::"], ["all", "::1"], many];
    for (const entries of bad)
      expect(parsePublishAddresses(entries).ok, entries[0]).to.equal(false);
  });

  it("parse any text without throwing, and their own result unchanged", () => {
    const parts = [
      "10",
      "0",
      "255",
      "256",
      ".",
      ".",
      ".",
      ":",
      "::",
      "/",
      "8",
      "fd00",
      "all",
      "10.0.0.1",
    ];
    let seed = 33;
    const draw = (below: number): number => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed % below;
    };
    let accepted = 0;
    for (let run = 0; run < 5000; run += 1) {
      const text = Array.from({ length: 1 + draw(5) }, () => parts[draw(parts.length)]).join("");
      const parsed = parsePublishAddresses([text]);
      if (!parsed.ok) continue;
      accepted += 1;
      expect(parsePublishAddresses(parsed.value), text).to.deep.equal(parsed);
    }
    expect(accepted).to.be.above(100);
  });

  it("are the advertised address alone without the setting, and in a local cluster", () => {
    expect(selectListenAddresses(undefined, NODE, HOST)).to.deep.equal(["10.0.0.1"]);
    const local = { address: "127.0.0.1", local: true };
    expect(selectListenAddresses(["all"], local, HOST)).to.deep.equal(["127.0.0.1"]);
  });

  it("are all addresses of the host, except link-local ones and those of other nodes", () => {
    expect(selectListenAddresses(["all"], NODE, HOST)).to.have.members(INTERFACES);
    const shared = { ...HOST, nodes: ["10.0.0.1", "198.51.100.1"] };
    expect(selectListenAddresses(["all"], NODE, shared)).not.to.include("198.51.100.1");
  });

  it("are the host's addresses in a list", () => {
    const listed = selectListenAddresses(["198.51.100.0/24", "::/0", "192.0.2.1"], NODE, HOST);
    expect(listed).to.deep.equal(["198.51.100.1", "2001:db8::1", "::1"]);
    const both = selectListenAddresses(["advertised", "127.0.0.1"], NODE, HOST);
    expect(both).to.deep.equal(["10.0.0.1", "127.0.0.1"]);
  });

  it("follow the listen address behind NAT", () => {
    const node = { address: "203.0.113.1", listenAddress: "10.0.0.1" };
    const host = { ...HOST, nodes: [node.address] };
    expect(selectListenAddresses(["all"], node, host)).to.have.members(INTERFACES);
    expect(selectListenAddresses(["advertised"], node, host)).to.deep.equal(["10.0.0.1"]);
    expect(selectListenAddresses(undefined, node, host)).to.deep.equal(["10.0.0.1"]);
    const onInterface = { address: "198.51.100.1", listenAddress: "10.0.0.1" };
    expect(selectListenAddresses(undefined, onInterface, host)).to.deep.equal(["198.51.100.1"]);
  });

  it("leave the host's addresses alone on a node at another loopback address", () => {
    const host = { ...HOST, nodes: ["127.0.0.1", "127.0.0.2"] };
    const at = (address: string) => selectListenAddresses(["all"], { address }, host);
    expect(at("127.0.0.2")).to.deep.equal(["127.0.0.2"]);
    expect(at("127.0.0.1")).to.have.members(INTERFACES);
  });

  it("are bounded, and keep the node's own address", () => {
    const interfaces = Array.from({ length: 300 }, (_, at) => `1.0.${at >> 8}.${at & 255}`);
    const selected = selectListenAddresses(["all"], NODE, { interfaces, nodes: [] });
    expect(selected).to.have.length(PUBLISH_ADDRESSES_MAX).and.include(NODE.address);
    const host = {
      interfaces: ["1.0.0.0", "0.9.0.1", ...interfaces],
      nodes: [],
      listening: selected,
    };
    expect(selectListenAddresses(["all"], NODE, host)).to.deep.equal(selected);
  });
});
