"use strict";
/** What the parts of the preload share: the task's address, and ways to patch Node.js. */
const net = require("net");

const address = process.env.SKEIN_HOST;

/**
 * Replaces a method with the function that `wrap` makes of it.
 * @param {object} prototype
 * @param {string} name
 * @param {(original: Function) => Function} wrap
 */
function wrapMethod(prototype, name, wrap) {
  const original = prototype[name];
  const wrapper = wrap(original);
  Object.defineProperty(wrapper, "length", { value: original.length });
  prototype[name] = wrapper;
}

/**
 * Returns the prototype of native TCP handles. The modules net, tls, http, http2 and fetch all
 * connect through it, after the name has been resolved.
 * @returns {object}
 */
function getTcpPrototype() {
  // A socket whose lookup never returns has a handle, and does no I/O.
  const sample = net.connect({ host: "skein", port: 1, lookup: () => undefined });
  const prototype = Object.getPrototypeOf(sample._handle);
  sample.destroy();
  return prototype;
}

/**
 * Makes a handle report the peer that the program asked for, once it is connected.
 * @param {object} handle
 * @param {string} peerAddress
 * @param {number} port
 */
function reportPeer(handle, peerAddress, port) {
  const peer = { address: peerAddress, family: `IPv${net.isIP(peerAddress)}`, port };
  handle.getpeername = function getpeername(into) {
    const status = Object.getPrototypeOf(this).getpeername.call(this, into);
    if (status === 0) Object.assign(into, peer);
    return status;
  };
}

module.exports = {
  address,
  /** True where all tasks share 127.0.0.1, as on macOS. */
  sharesAddress: address === "127.0.0.1",
  /** False if the user wants all ports of localhost to be the machine's. */
  hasOwnLocalhost: process.env.SKEIN_LOCALHOST !== "machine",
  getTcpPrototype,
  reportPeer,
  wrapMethod,
};
