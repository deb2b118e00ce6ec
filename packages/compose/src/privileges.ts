/** Reads a service's privileges, limits, kernel settings and name resolution. */

import { validateMountSettings } from "@skein/common/api/container-mounts";
import { validatePrivileges } from "@skein/common/api/container-privileges";
import { readUlimit, ULIMITS } from "@skein/common/model/ulimit";
import type { ComposeField, SpecFields } from "./findings.ts";
import { readKeyValueMap } from "./pairs.ts";
import { isMap, parseYamlBoolean, scalarText } from "./tree.ts";

/** Returns fields of the Engine API's ContainerSpec. Those the file does not set are undefined. */
export function readComposePrivileges(service: ComposeField): SpecFields {
  const texts = (key: string, validate: (text: string) => string | undefined = () => undefined) => {
    const found = service.at(key).checkedTexts(validate);
    return found.length === 0 ? undefined : found;
  };
  const dns = {
    Nameservers: texts("dns", (value) =>
      validateMountSettings({ DNSConfig: { Nameservers: [value] } }),
    ),
    Search: texts("dns_search"),
    Options: texts("dns_opt"),
  };
  const hasDns = Object.values(dns).some((value) => value !== undefined);
  return {
    CapabilityAdd: texts("cap_add", (value) => validatePrivileges({ CapabilityAdd: [value] })),
    CapabilityDrop: texts("cap_drop", (value) => validatePrivileges({ CapabilityDrop: [value] })),
    Groups: texts("group_add", (value) => validatePrivileges({ Groups: [value] })),
    Privileges: readSecurity(service.at("security_opt")),
    ReadOnly: service.at("read_only").flag() === true ? true : undefined,
    Sysctls: readSysctls(service.at("sysctls")),
    Ulimits: readUlimits(service.at("ulimits")),
    OomScoreAdj: readScore(service.at("oom_score_adj")),
    Hosts: readHosts(service.at("extra_hosts")),
    DNSConfig: hasDns ? dns : undefined,
  };
}

function readSysctls(field: ComposeField): SpecFields | undefined {
  const found = readKeyValueMap(field);
  for (const [name, value] of Object.entries(found)) {
    const reason = validatePrivileges({ Sysctls: { [name]: value } });
    if (reason !== undefined) field.at(name).reject(reason);
  }
  return Object.keys(found).length === 0 ? undefined : found;
}

/** These ask for what every task has: Skein sets no AppArmor profile and no SELinux label. */
const NO_PROFILE = /^(apparmor[:=]unconfined|label[:=]disable)$/;

function readSecurity(field: ComposeField): SpecFields | undefined {
  let locked = false;
  let unconfined = false;
  for (const written of field.texts()) {
    if (NO_PROFILE.test(written)) continue;
    const [name, value = "true"] = written.split(/[:=]/);
    const isOn = parseYamlBoolean(value);
    if (/^seccomp[:=]unconfined$/.test(written)) unconfined = true;
    else if (/^systempaths[:=]unconfined$/.test(written)) {
      field.findings.ignore(field.path, `despite ${written}, parts of /proc and /sys stay masked`);
    } else if (name !== "no-new-privileges") {
      field.reject(`${written} is not supported: tasks use their node's security profiles`);
    } else if (isOn === undefined) field.reject(`${name} must be true or false, not ${value}`);
    else locked = isOn;
  }
  if (!locked && !unconfined) return undefined;
  return {
    ...(locked && { NoNewPrivileges: true }),
    ...(unconfined && { Seccomp: { Mode: "unconfined" } }),
  };
}

/** Each limit is one number or a map of `soft` and `hard`. -1 means unlimited. */
function readUlimits(field: ComposeField): readonly SpecFields[] | undefined {
  const limits = field.entries().map(([name, limit]) => {
    const isPair = isMap(limit.tree);
    if (isPair) limit.onlyKeys(["soft", "hard"], "a limit");
    const hard = isPair ? limit.at("hard") : limit;
    const soft = isPair ? limit.at("soft") : limit;
    const found = { Name: name, Hard: readUlimitAmount(hard), Soft: readUlimitAmount(soft) };
    const read = readUlimit(found);
    if (!ULIMITS.includes(name)) limit.reject(`not supported; choose one of ${ULIMITS.join(", ")}`);
    if (read.soft > read.hard) limit.reject("the soft limit is above the hard one");
    return found;
  });
  return limits.length === 0 ? undefined : limits;
}

function readUlimitAmount(field: ComposeField): number | undefined {
  return scalarText(field.tree) === "-1" ? -1 : field.count();
}

function readScore(field: ComposeField): number | undefined {
  const written = field.text();
  if (written === undefined) return undefined;
  if (/^-?(?:\d{1,3}|1000)$/.test(written)) return Number(written);
  return field.reject(`must be a number from -1000 to 1000, not ${written}`);
}

/** `db:10.0.0.9`, `db=10.0.0.9`, or a map, with one address or several -> "10.0.0.9 db". */
function readHosts(field: ComposeField): readonly string[] | undefined {
  const lines = isMap(field.tree)
    ? field
        .entries()
        .flatMap(([name, item]) => item.items().flatMap((value) => readHost(value, name)))
    : field.items().flatMap((item) => readHost(item));
  return lines.length === 0 ? undefined : lines;
}

function readHost(field: ComposeField, given?: string): readonly string[] {
  const written = field.text() ?? "";
  const [, found = "", rest = ""] = /^([^=:]*)[=:](.*)$/.exec(written) ?? [];
  const [name, addresses] = given === undefined ? [found, rest] : [given, written];
  return addresses.split(",").flatMap((address) => {
    const line = `${address.replace(/^\[(.*)\]$/, "$1")} ${name}`;
    if (validateMountSettings({ Hosts: [line] }) === undefined) return line;
    field.reject(`must look like db:10.0.0.9, not ${written}`);
    return [];
  });
}
