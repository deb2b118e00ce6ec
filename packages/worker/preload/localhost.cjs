"use strict";
/**
 * Sends a TCP connection for localhost to the task's address, if the task listens on that port.
 * All other ports of localhost stay the machine's.
 *
 * The kernel is asked at each connection. So the answer covers every process and thread of the
 * task, and nothing is left behind by a listener that was closed or a process that was killed.
 */
(function install() {
  const task = require("./task.cjs");
  if (!task.hasOwnLocalhost) return;

  const LOCALHOST = ["127.0.0.1", "0.0.0.0", "::1", "::", "::ffff:127.0.0.1"];
  /** No server binds loopback's broadcast address, so only a listener on all addresses holds it. */
  const UNUSED_ADDRESS = "127.255.255.255";
  const EADDRINUSE = -require("os").constants.errno.EADDRINUSE;
  /** Pairs of a target port and its actual port. They are the task's even while it does not listen. */
  const portMap = (process.env.SKEIN_PORT_MAP || "").split(",").map((pair) => pair.split(":"));
  const prototype = task.getTcpPrototype();
  const { bind, connect, connect6 } = prototype;

  /**
   * The probe has SO_REUSEADDR and never listens, so only a listener conflicts with it.
   * @param {string} address
   * @param {number} port
   * @returns {boolean}
   */
  function hasListener(address, port) {
    const probe = new prototype.constructor(0);
    // libuv holds this error of `bind` back until the next call.
    const status = bind.call(probe, address, port, 0) || probe.getsockname({});
    probe.close();
    return status === EADDRINUSE;
  }

  /**
   * Returns the port of the task's address that stands for this port of localhost, if any.
   * @param {number} port
   * @returns {number | undefined}
   */
  function findOwnPort(port) {
    const mapped = portMap.find((pair) => pair[0] === String(port));
    if (mapped !== undefined) return Number(mapped[1]);
    if (task.sharesAddress) return undefined;

    const isOwn = hasListener(task.address, port) && !hasListener(UNUSED_ADDRESS, port);
    return isOwn ? port : undefined;
  }

  /**
   * @param {Function} original
   * @returns {Function}
   */
  function redirect(original) {
    return function connectToTask(request, address, port) {
      const ownPort = LOCALHOST.indexOf(address) === -1 ? undefined : findOwnPort(port);
      if (ownPort === undefined) return original.apply(this, arguments);

      task.reportPeer(this, address, port);
      // A handle gets its socket, and so its family, when it first binds or connects.
      const isBoundToIpv6 = original === connect6 && this.fd >= 0;
      return isBoundToIpv6
        ? connect6.call(this, request, `::ffff:${task.address}`, ownPort)
        : connect.call(this, request, task.address, ownPort);
    };
  }

  task.wrapMethod(prototype, "connect", redirect);
  task.wrapMethod(prototype, "connect6", redirect);
})();
