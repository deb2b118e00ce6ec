/**
 * Finds the paths that one service protects with a password or an allow list, and that another
 * serves without. Both may run the same program, and routing rules rank the host above the path.
 */
import { getRestrictedPaths, listRestrictions, type Restriction } from "@skein/common/model/access";
import { HTTPS_PORT, isDomainPort, mapDomainPorts } from "@skein/common/model/domain";
import type { IngressOptions } from "@skein/common/model/ingress-options";
import { findLabelRow } from "@skein/common/model/labels/read";
import { findPathOutside } from "@skein/common/model/password-paths";
import { matchesHost, matchRoutingRule } from "@skein/common/model/request-rules";
import type { ServiceSpec } from "@skein/common/model/service";
import { readRouteOptions } from "../../leader/dispatcher/routes.ts";

interface Rule {
  readonly name: string;
  readonly port: number;
  readonly targetPort: number;
  readonly options: IngressOptions;
}

export interface OpenPath {
  /** The protected service, and the open one if there is one. */
  readonly services: readonly string[];
  readonly problem: string;
  readonly remedy: string;
}

/** One restriction of one service. */
interface Guard {
  readonly name: string;
  readonly restriction: Restriction;
}

const WORDS: Readonly<Record<Restriction, { noun: string; advise: typeof advisePassword }>> = {
  basicAuth: { noun: "password", advise: advisePassword },
  allow: { noun: "allow list", advise: adviseAllowList },
};

/** One finding for each prefix and open service. */
export function findOpenPaths(all: readonly ServiceSpec[]): readonly OpenPath[] {
  const guarded = all.filter(({ labels }) =>
    Object.keys(labels).some((label) => findLabelRow(label)?.restricts),
  );
  const rules = guarded.length === 0 ? [] : all.flatMap(listRules);
  const found = guarded.flatMap(({ name, labels }) => {
    const { path = "", http } = readRouteOptions(labels);
    const own = rules.filter((rule) => rule.name === name);
    return listRestrictions(http).flatMap((restriction) => {
      const guard = { name, restriction };
      const paths = getRestrictedPaths(http, restriction);
      // A service that is protected as a whole may have open neighbors on purpose.
      const prefixes = (paths ?? [path]).map(toStem).filter((stem) => stem !== "");
      return [
        ...(paths ? [] : checkSpelling(guard, path)),
        ...prefixes.flatMap((prefix) =>
          own.flatMap((rule) => findHiding(guard, rule, prefix, rules)),
        ),
      ];
    });
  });
  return [...new Map(found.map((one) => [`${one.services} ${one.remedy}`, one])).values()];
}

function checkSpelling(guard: Guard, path: string): readonly OpenPath[] {
  if (!/\*|.\/$/.test(path)) return [];
  const stem = toStem(path) || "/";
  const cause = path.includes("*") ? "* is not a wildcard there" : "it ends in a slash";
  const problem = describeGap(guard, stem, `skein.http.path is ${path}, and ${cause}`);
  const remedy = WORDS[guard.restriction].advise("the service that serves it", stem);
  return [{ services: [guard.name], problem, remedy }];
}

function findHiding(
  guard: Guard,
  own: Rule,
  prefix: string,
  rules: readonly Rule[],
): readonly OpenPath[] {
  const { restriction } = guard;
  const others = rules.filter(({ name, port }) => port === own.port && name !== own.name);
  const below = others.flatMap(({ options: { path = "" } }) => (isBelow(path, prefix) ? path : []));
  return [...new Set([prefix, ...below])].flatMap((target) =>
    listSiteRules(own, restriction, target, { others, rules }).flatMap(
      ({ port, options: { host } }) => {
        const onPort = rules.filter((rule) => rule.port === port);
        const winner = matchRoutingRule(onPort, { host: host ?? "", target });
        if (winner === undefined || isProtected(winner, restriction, target)) return [];
        const request = `${target} on port ${port} of ${host ?? "any other host"}`;
        const cause = `the rule of service ${winner.name} takes these requests`;
        return {
          services: [own.name, winner.name],
          problem: describeGap(guard, request, cause),
          remedy: WORDS[restriction].advise(`service ${winner.name}`, target),
        };
      },
    ),
  );
}

/** The rules of the services that would get `target` without `own`, on all hosts and ports. */
function listSiteRules(
  own: Rule,
  restriction: Restriction,
  target: string,
  { others, rules }: Record<"others" | "rules", readonly Rule[]>,
): readonly Rule[] {
  // A service that lists paths is the whole site.
  if (getRestrictedPaths(own.options.http, restriction)) return [own];
  const hosts = [own, ...others].map(({ options }) => options.host ?? "");
  return [...new Set(hosts)]
    .filter((host) => matchesHost(own.options.host, host))
    .flatMap((host) => matchRoutingRule(others, { host, target }) ?? [])
    .flatMap((site) =>
      rules.filter(({ name, targetPort }) => name === site.name && targetPort === site.targetPort),
    );
}

/** Leaves out the rules that only redirect: to another host, or from port 80 to HTTPS. */
function listRules({ name, labels, ports, domain }: ServiceSpec): readonly Rule[] {
  const options = readRouteOptions(labels);
  const domains = [...(domain ? mapDomainPorts(domain) : [])]
    .filter(([host]) => !options.redirects?.some(({ from }) => from === host))
    .map(([host, targetPort]) => ({
      name,
      port: HTTPS_PORT,
      targetPort,
      options: { ...options, host },
    }));
  const published = ports
    .filter((port) => port.protocol === "tcp" && port.publishedPort !== 0)
    .filter((port) => !(domain && isDomainPort(port)))
    .map(({ publishedPort: port, targetPort }) => ({ name, port, targetPort, options }));
  return [...domains, ...published];
}

function isProtected(
  { options: { http } }: Rule,
  restriction: Restriction,
  target: string,
): boolean {
  const paths = getRestrictedPaths(http, restriction) ?? ["/"];
  return http?.[restriction] !== undefined && paths.some((path) => isBelow(target, toStem(path)));
}

function isBelow(path: string, prefix: string): boolean {
  return findPathOutside([path], prefix) === undefined;
}

/** The path before a star, without a final slash. */
function toStem(path: string): string {
  return path.replace(/\/?(\*.*)?$/, "");
}

function describeGap({ name, restriction }: Guard, request: string, cause: string): string {
  return `the ${WORDS[restriction].noun} of service ${name} does not cover ${request}: ${cause}`;
}

function adviseAllowList(service: string, path: string): string {
  return `Set skein.lb.allow on ${service}, with ${path} among its paths.`;
}

function advisePassword(service: string, path: string): string {
  return (
    `Set skein.http.basic-auth on ${service}, ` +
    `and add ${path} to its skein.http.basic-auth.paths.`
  );
}
