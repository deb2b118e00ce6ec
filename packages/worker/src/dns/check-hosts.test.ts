import { networkId, nodeId, serviceId, taskId } from "@skein/common/ids";
import type { RouteBackend } from "@skein/common/model/routes";
import { expect } from "chai";
import * as fc from "fast-check";
import { listCheckHosts } from "./check-hosts.ts";
import { DnsClients } from "./clients.ts";
import { DNS_RECORD_TYPES } from "./message.ts";
import { DnsNameTable, IDENTITY_ADDRESS_MAPPER } from "./name-table.ts";

describe("the hosts of a health check", () => {
  const list = (script: string) => listCheckHosts(["/bin/sh", "-c", script], { URL: "http://db" });

  it("are found in URLs, arguments and variables", () => {
    const scripts = [
      "curl -f http://DB:80/up || exit 1",
      "nc -z db 80",
      "mysqladmin -hdb ping",
      "psql postgres://me@db/x",
      "node -e \"fetch('http://db:3000/')\"",
      "wget $URL/up",
    ];
    for (const script of scripts) expect(list(script), script).to.include("db");
    expect(listCheckHosts(["wget", "db.back"], {})).to.deep.equal(["db.back"]);
  });

  it("are no programs or paths", () => {
    for (const script of ["db members", "true && exec db ping", "/bin/db", "test -e /run/db"]) {
      expect(list(script), script).to.not.include("db");
    }
  });

  it("are short lists of plain words, whatever the command", () => {
    const isPlain = fc.property(fc.array(fc.string({ size: "medium" })), (argv) => {
      const hosts = listCheckHosts(argv, {});
      expect(hosts.length).to.be.at.most(256);
      for (const host of hosts) expect(host).to.match(/^[a-z0-9_.-]*$/);
    });
    fc.assert(isPlain, { seed: 48, numRuns: 200 });
  });
});

describe("the name of a task's own service (R6)", () => {
  const [VIP, OWN] = ["10.65.128.2", "10.65.128.5"];
  const on = (host: number) => ({ networkId: networkId("back"), address: `10.65.128.${host}` });
  const task = (host: number): RouteBackend => ({
    taskId: taskId(`t${host}`),
    nodeId: nodeId("n1"),
    dataAddress: "192.0.2.1:4789",
    address: `10.65.0.${host}`,
    networks: [on(host)],
  });

  function resolve(name: string, checkHosts: string[] | undefined, peers: number[], from = 5) {
    const attachment = { ...on(2), network: "back", subnet: "", aliases: ["db"], vip: VIP };
    const names = { stack: "app", dnsrr: false, attachments: [attachment], namedPorts: [] };
    const tasks = { backends: peers.map(task), expected: [task(5)] };
    const route = { serviceId: serviceId("s"), name: "app_db", ports: [], names, ...tasks };
    const clients = new DnsClients();
    clients.set(`10.65.0.${from}`, { networks: [on(from)], ...(checkHosts && { checkHosts }) });
    const table = new DnsNameTable([route], IDENTITY_ADDRESS_MAPPER);
    const question = { name, type: DNS_RECORD_TYPES.A, class: 1 };
    const decision = clients.decide(table, question, `10.65.0.${from}`);
    return "answers" in decision ? decision.answers.map((row) => Reflect.get(row, "address")) : [];
  }

  it("leads a check that names it to its own task, also beside healthy replicas", () => {
    for (const name of ["db", "app_db", "db.app", "db.back", "db.skein.internal"]) {
      expect(resolve(name, [name], [6]), name).to.deep.equal([OWN]);
    }
  });

  it("leads a service's only task to itself, whatever its check is", () => {
    expect(resolve("db", [], [])).to.deep.equal([OWN]);
  });

  it("leads a task that may be joining its peers to the virtual address", () => {
    expect(resolve("db", ["localhost"], [6])).to.deep.equal([VIP]);
    expect(resolve("tasks.db", ["tasks.db"], [6])).to.deep.equal(["10.65.128.6"]);
  });

  it("is the virtual address for a healthy task, and for other services' checks", () => {
    expect(resolve("db", undefined, [])).to.deep.equal([VIP]);
    expect(resolve("db", ["db"], [], 9)).to.deep.equal([VIP]);
  });
});
