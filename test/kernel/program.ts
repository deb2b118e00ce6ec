/**
 * The program that these tests run in tasks and on the client. It answers TCP and UDP requests with
 * its own name and the caller's address. It also makes requests on command. Commands arrive over a
 * Unix socket, which is reachable from every network namespace.
 */
import { request } from "node:http";

export const PORT = 3000;

/** Takes two arguments: the name to answer with, and the path of its command socket. */
export const PROGRAM = `
const [name, socket] = process.argv.slice(1);
for (const type of ["udp4", "udp6"]) {
  const udp = require("dgram").createSocket({ type, ipv6Only: type === "udp6" });
  udp.on("message", (m, from) => udp.send(name + " " + from.address, from.port, from.address));
  udp.on("error", () => undefined); // Where tasks share a network another one has it.
  udp.bind(${PORT});
}
const http = require("http");
const short = (a) => a.replace("::ffff:", "");
const answer = (q, r) => r.end(name + " " + short(q.socket.remoteAddress));
// A kept connection must outlive a restart of its node on a busy machine.
http.createServer({ keepAliveTimeout: 120000 }, answer).listen(${PORT});
// Not fetch, which takes several times as long to load as Node.js takes to start.
const get = (url) => new Promise((done) => {
  const signal = AbortSignal.timeout(5000);
  const fail = (e) => done(signal.aborted ? signal.reason.name : e.code);
  http.get(url, { agent: false, signal }, (r) => {
    let text = "";
    r.on("data", (d) => (text += d)).on("end", () => done(text)).on("error", fail);
  }).on("error", fail);
});
const ask = (address) => new Promise((done) => {
  const one = require("dgram").createSocket(address.includes(":") ? "udp6" : "udp4");
  const end = (said) => { clearTimeout(timer); one.close(); done(said); };
  const timer = setTimeout(() => end("silence"), 3000);
  one.on("message", (m) => end(String(m))).on("error", (e) => end(e.code));
  one.send("?", ${PORT}, address);
});
const held = new Map();
const talk = (where) => new Promise((done) => {
  const known = held.get(where);
  const [host, port] = where.split(":");
  const link = known ?? require("net").connect({ host, port: Number(port) });
  held.set(where, link);
  link.once("data", (d) => done(String(d).split("\\r\\n\\r\\n").at(-1)));
  link.once("error", (e) => done(e.code));
  link.write("GET / HTTP/1.1\\r\\nHost: x\\r\\n\\r\\n");
});
const names = (asked) => {
  const { reverse, resolve6 } = require("dns").promises;
  const found = asked.includes(":") ? reverse(asked) : resolve6(asked);
  return found.then((all) => all.join(), (e) => e.code);
};
const reach = (where) => new Promise((done) => {
  const [host, port] = where.split(":");
  const link = require("net").connect({ host, port: Number(port) });
  const end = (said) => { link.destroy(); done(said); };
  link.on("connect", () => end("connected")).on("error", (e) => end(e.code));
});
const open = (port) => new Promise((done) => {
  http.createServer(answer).listen(Number(port), () => done("open"));
});
// Its predecessor, on another machine, may have left its own there.
require("fs").rmSync(socket, { force: true });
http.createServer(async (q, r) => {
  const { kind, to, times } = JSON.parse(decodeURIComponent(q.url.slice(1)));
  const answers = [];
  const act = { get, ask, talk, names, reach, open }[kind];
  for (let at = 0; at < times; at += 1) answers.push(await act(to));
  r.end(JSON.stringify(answers));
}).listen(socket, () => console.log("listens"));
`;

export interface ProgramCommand {
  /**
   * - `get`: an HTTP request on a new connection.
   * - `talk`: an HTTP request on a kept connection.
   * - `ask`: a UDP datagram.
   * - `names`: a DNS lookup of a name's IPv6 addresses, or of an address's names.
   * - `reach`: a TCP connection without data.
   * - `open`: answers HTTP requests on one more port.
   */
  readonly kind: "get" | "talk" | "ask" | "names" | "reach" | "open";
  readonly to: string;
  readonly times?: number;
}

/** Sends a command to the program. Each result is an answer or an error code. */
export function commandProgram(
  socketPath: string,
  command: ProgramCommand,
): Promise<readonly string[]> {
  const path = `/${encodeURIComponent(JSON.stringify({ times: 1, ...command }))}`;
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, path }, (response) => {
      let text = "";
      response.on("data", (chunk: Buffer) => {
        text += chunk.toString();
      });
      response.on("end", () => resolve(JSON.parse(text)));
    });
    sent.on("error", reject);
    sent.end();
  });
}
