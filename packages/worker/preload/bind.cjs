"use strict";
/**
 * The UDP counterpart of listen.cjs and localhost.cjs. A program that binds a fixed port on all
 * addresses, or on localhost, gets its task's address instead. So replicas do not collide, and
 * replies come from the address that the request was sent to. A datagram for such a port of
 * localhost goes to the task's address.
 *
 * Not changed: other addresses, port 0 (a client), file descriptors, IPv6, and sockets that share
 * their port (`reuseAddr`): those receive multicast.
 */
(function install() {
  const task = require("./task.cjs");
  const LOCALHOST = ["0.0.0.0", "127.0.0.1"];
  const UV_UDP_REUSEADDR = 4;
  /** How long the socket table is cached. Reading it for each datagram would be slow. */
  const TABLE_AGE_MS_MAX = 100;
  // A program's tests may replace these with mocks later.
  const readFileSync = require("fs").readFileSync;
  const uptime = process.uptime;

  const prototype = getUdpPrototype();
  let table = "";
  let tableExpiresAtMs = 0;

  /**
   * Node.js keeps a socket's native handle in an object behind a symbol.
   * @returns {object}
   */
  function getUdpPrototype() {
    const sample = require("dgram").createSocket("udp4");
    const values = Object.getOwnPropertySymbols(sample).map((symbol) => sample[symbol]);
    const handle = values.find((value) => value && value.handle).handle;
    sample.close();
    return Object.getPrototypeOf(handle);
  }

  /**
   * A probe as in localhost.cjs will not do: for a moment it would keep a server from the port.
   * @returns {string}
   */
  function readSocketTable() {
    const nowMs = uptime() * 1000;
    if (nowMs < tableExpiresAtMs) return table;

    tableExpiresAtMs = nowMs + TABLE_AGE_MS_MAX;
    try {
      table = readFileSync("/proc/net/udp", "latin1");
    } catch {
      table = "";
    }
    return table;
  }

  /** The table prints an address as a number in the machine's byte order. */
  const ownInTable = new Uint32Array(Uint8Array.from(task.address.split("."), Number).buffer)[0];
  const toHex = (value, digits) => value.toString(16).toUpperCase().padStart(digits, "0");

  /**
   * @param {unknown} address
   * @param {number} port
   * @returns {boolean}
   */
  function isOwn(address, port) {
    if (LOCALHOST.indexOf(address) === -1) return false;
    return readSocketTable().includes(`: ${toHex(ownInTable, 8)}:${toHex(port, 4)} `);
  }

  task.wrapMethod(prototype, "bind", (original) => {
    return function bind(address, port, flags) {
      const isShared = (flags & UV_UDP_REUSEADDR) !== 0;
      const isMoved = Number(port) > 0 && LOCALHOST.indexOf(address) !== -1 && !isShared;
      if (Number(port) > 0) tableExpiresAtMs = 0;
      return original.call(this, isMoved ? task.address : address, port, flags);
    };
  });
  if (!task.hasOwnLocalhost || task.sharesAddress) return;

  task.wrapMethod(prototype, "connect", (original) => {
    return function connect(address, port) {
      // A UDP socket can disconnect, and connect to another peer.
      delete this.getpeername;
      if (!isOwn(address, port)) return original.apply(this, arguments);

      task.reportPeer(this, address, port);
      return original.call(this, task.address, port);
    };
  });

  task.wrapMethod(prototype, "send", (original) => {
    // A connected socket passes no port and no address.
    return function send(request, chunks, count, port, address, hasCallback) {
      if (!isOwn(address, port)) return original.apply(this, arguments);
      return original.call(this, request, chunks, count, port, task.address, hasCallback);
    };
  });
})();
