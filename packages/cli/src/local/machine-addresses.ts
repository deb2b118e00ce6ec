/** The addresses at which other machines may reach this one. */
import { networkInterfaces } from "node:os";

export interface MachineAddress {
  readonly device: string;
  readonly address: string;
}

/** This machine's IPv4 addresses, except loopback. */
export function listMachineAddresses(): readonly MachineAddress[] {
  return Object.entries(networkInterfaces()).flatMap(([device, all = []]) =>
    all
      .filter(({ family, address }) => family === "IPv4" && !address.startsWith("127."))
      .map(({ address }) => ({ device, address })),
  );
}

export function hasMachineAddress(wanted: string): boolean {
  return listMachineAddresses().some(({ address }) => address === wanted);
}

/** The addresses, other than loopback, that a value of `--listen` stands for. */
export function expandListenAddress(listen = "127.0.0.1"): readonly string[] {
  if (listen === "0.0.0.0") return listMachineAddresses().map(({ address }) => address);
  return listen === "127.0.0.1" ? [] : [listen];
}
