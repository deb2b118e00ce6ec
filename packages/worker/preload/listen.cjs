"use strict";
/**
 * Loaded into Node programs that run as tasks on the loopback plane (NODE_OPTIONS=--require). There
 * a task shares the machine's network and owns one address, $SKEIN_HOST. A program that listens on
 * every address, or on localhost, would collide with the next replica: this moves it to the address
 * of its own task. The port stays.
 *
 * Not changed: pipes, file descriptors, handles, other addresses, and an ephemeral port (0) of
 * localhost: it cannot collide, and the program expects to reach it at localhost.
 *
 * The preload runs in any Node.js version, also in workers, cluster children and tools such as npm,
 * so all its files use old syntax and never print or throw. Besides `listen`, it patches
 * `dns.lookup` (lookup.cjs), UDP sockets (bind.cjs) and TCP's `connect` (connect.cjs and
 * localhost.cjs).
 */
(function install() {
  const WILDCARD = ["", "0.0.0.0", "::", "[::]", "::ffff:0.0.0.0"];
  const LOCALHOST = ["localhost", "127.0.0.1", "::1", "[::1]", "::ffff:127.0.0.1"];
  const own = process.env.SKEIN_HOST;
  if (typeof own !== "string" || !/^127(\.\d{1,3}){3}$/.test(own)) return;

  for (const part of ["./lookup.cjs", "./bind.cjs", "./connect.cjs", "./localhost.cjs"]) {
    try {
      require(part);
    } catch {
      // The program keeps that method of Node.js unchanged.
    }
  }

  // The rest needs no other file: with `--permission`, Node.js may read only this one.
  const dns = require("dns");
  const prototype = require("net").Server.prototype;
  const original = prototype.listen;

  /** Returns the same array if the listener stays, so Node.js reports invalid arguments itself. */
  function mapped(args) {
    try {
      const first = args[0];
      if (typeof first === "object" && first !== null) return mappedOptions(args, first);
      return mappedPositional(args);
    } catch {
      return args;
    }
  }

  /** listen({ port, host, … }, callback) */
  function mappedOptions(args, options) {
    // Not TCP: a pipe, or a socket that exists. `in`, as node does: they may be inherited or
    // accessors.
    if (options._handle || options.handle || typeof options.fd === "number") return args;
    if (typeof options.path === "string" && !("port" in options && isPort(options.port)))
      return args;
    if (!("port" in options) || !isPort(options.port)) return args;
    if (!isOurs(options.host, options.port)) return args;
    const copy = Object.assign({}, options, { port: movedPort(options.port), host: own });
    // Applies only to "::".
    delete copy.ipv6Only;
    return [copy].concat(args.slice(1));
  }

  /** listen(port, host, backlog, callback), each optional */
  function mappedPositional(args) {
    const first = args[0];
    const bare = args.length === 0 || typeof first === "function";
    if (!bare && !isPort(first)) return args;
    const port = bare ? 0 : first;
    const host = typeof args[1] === "string" ? args[1] : undefined;
    if (!isOurs(host, port)) return args;
    const options = { port: movedPort(port), host: own };
    const backlog = number(args[1]) || number(args[2]);
    if (backlog) options.backlog = backlog;
    const last = args[args.length - 1];
    return typeof last === "function" ? [options, last] : [options];
  }

  /** Where all tasks share 127.0.0.1, $SKEIN_PORT_MAP gives this one another port: "3000:34902". */
  function movedPort(port) {
    const pairs = (process.env.SKEIN_PORT_MAP || "").split(",").map((pair) => pair.split(":"));
    const found = pairs.find((pair) => pair.length === 2 && Number(pair[0]) === Number(port));
    return found === undefined ? port : Number(found[1]);
  }

  /** A port as node takes it: a number, decimal text, or nothing for an ephemeral one. */
  function isPort(value) {
    if (value === undefined || value === null) return true;
    if (typeof value === "number") return true;
    return typeof value === "string" && value.trim() !== "" && Number(value) >= 0;
  }

  /**
   * @param {unknown[]} args
   * @returns {boolean}
   */
  function namesHost([first, second]) {
    const host = typeof first === "object" && first !== null ? first.host : second;
    return typeof host === "string" && host !== "";
  }

  function isOurs(host, port) {
    if (host === undefined || host === null) return true;
    if (typeof host !== "string") return false;
    const name = host.toLowerCase();
    if (WILDCARD.indexOf(name) !== -1 || /^0{1,4}(:0{1,4}){7}$/.test(name)) return true;
    return LOCALHOST.indexOf(name) !== -1 && Number(port || 0) !== 0;
  }

  function number(value) {
    return typeof value === "number" || typeof value === "string" ? Number(value) || 0 : 0;
  }

  /**
   * Without a host, `listen` binds before it returns, and programs read `address()` at once. With a
   * host, it waits for `dns.lookup`. So that lookup is answered at once for the task's address.
   * @param {() => object} call
   * @returns {object}
   */
  function withoutLookup(call) {
    const lookup = dns.lookup;
    const restore = () => Reflect.set(dns, "lookup", lookup);
    Reflect.set(dns, "lookup", function lookupOwn(host, options, callback) {
      if (host !== own) return lookup.apply(this, arguments);

      restore();
      if (options.all) return callback(null, [{ address: own, family: 4 }]);
      return (callback || options)(null, own, 4);
    });

    try {
      return call();
    } finally {
      restore();
    }
  }

  function listen(...args) {
    const moved = mapped(args);
    const call = () => original.apply(this, moved);
    return moved === args || namesHost(args) ? call() : withoutLookup(call);
  }
  try {
    const was = Object.getOwnPropertyDescriptor(prototype, "listen");
    Object.defineProperty(listen, "length", { value: original.length });
    Object.defineProperty(prototype, "listen", Object.assign({}, was, { value: listen }));
  } catch {
    // Frozen intrinsics: the program keeps node's own method.
  }
})();
