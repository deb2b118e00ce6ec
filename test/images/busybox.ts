/** A static busybox gives test containers a web server and its clients. */
import { spawnSync } from "node:child_process";
import { networkInterfaces } from "node:os";
import { findHostTool } from "@skein/common/system/process/host-tool";
import { skip } from "@skein/common/system/skip.testing";

export const BUSYBOX = findHostTool("busybox");

/** An address of this machine that containers see as external. */
export const OUTSIDE = Object.values(networkInterfaces())
  .flatMap((addresses) => addresses ?? [])
  .find(({ family, address }) => family === "IPv4" && !/^(127|169\.254)\./.test(address))?.address;

/** Skips the suite where containers with networks cannot run, and prints why. */
export function needContainerNetworks(suite: Mocha.Context): void {
  const missing = ["crun", "nft", "ip", "ldd"].filter((name) => findHostTool(name) === "");
  if (BUSYBOX === "" || spawnSync("ldd", [BUSYBOX]).status === 0) missing.push("busybox-static");
  if (missing.length === 0) return;
  skip(suite, `this machine lacks ${missing.join(", ")}`);
}
