"use strict";
/**
 * On a local cluster, sends a program's TCP connections to other tasks through its node
 * ($SKEIN_RELAY), so that injected faults reach them. direct-relay.ts describes the protocol. If
 * the node's worker is gone, the program connects by itself.
 *
 * The program still sees the task's address as its peer.
 */
(function install() {
  const relay = /^(127(?:\.\d{1,3}){3}):(\d{1,5})$/.exec(process.env.SKEIN_RELAY || "");
  if (relay === null) return;

  const net = require("net");
  const writeSync = require("fs").writeSync;
  const errno = require("os").constants.errno;
  const task = require("./task.cjs");
  const own = task.address;
  const pool = own.replace(/\d+\.\d+$/, "");
  const prototype = task.getTcpPrototype();
  const original = prototype.connect;

  /** Calls back with the words of the node's response, unless the program closes the handle. */
  function askNode(handle, line, done) {
    const socket = net.connect(Number(relay[2]), relay[1]);
    let response = "";
    let isCancelled = false;
    handle.close = function close() {
      isCancelled = true;
      socket.destroy();
      return prototype.close.apply(this, arguments);
    };

    socket.on("data", (bytes) => {
      response += bytes;
    });
    socket.on("error", () => undefined);
    socket.on("close", () => {
      delete handle.close;
      if (!isCancelled) done(response.split(" "));
    });
    socket.write(line);
  }

  /** Sends the ticket before the program learns that it is connected, and so before its bytes. */
  function claimOnConnect(handle, request, ticket) {
    const complete = request.oncomplete;
    request.oncomplete = function oncomplete() {
      const args = Array.prototype.slice.call(arguments);
      try {
        if (args[0] === 0) writeSync(handle.fd, `claim ${ticket}\n`);
      } catch {
        args[0] = -errno.ECONNRESET;
      }
      return complete.apply(this, args);
    };
  }

  /** Returns 0 or a negative error number, as the native `connect` does. */
  function follow(words, handle, request, peer) {
    if (words[0] === "error") return -errno[words[1]];

    task.reportPeer(handle, peer.address, peer.port);
    if (words[0] !== "ticket") {
      return original.call(handle, request, words[1] || peer.address, peer.port);
    }

    claimOnConnect(handle, request, words[1]);
    return original.call(handle, request, relay[1], Number(relay[2]));
  }

  prototype.connect = function connect(request, address, port) {
    const isOtherTask = String(address).startsWith(pool) && address !== own;
    if (!isOtherTask) return original.apply(this, arguments);

    askNode(this, `dial ${address} ${port}\n`, (words) => {
      const status = follow(words, this, request, { address, port });
      if (status !== 0) request.oncomplete(status, this, request, false, false);
    });
    return 0;
  };
})();
