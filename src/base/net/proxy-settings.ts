/** Chooses the proxy for a destination from the environment (docs/devices/networks.md). */
import { BlockList, isIP } from "node:net";
import { unescape } from "node:querystring";

import { SwarmkeepError } from "../statements/errors.js";
import type { Endpoint } from "./endpoint.js";

export interface ForwardProxy extends Endpoint {
  /** Whether the connection to the proxy itself uses TLS. */
  readonly isSecure: boolean;
  /** The headers that carry the proxy credentials, if any. */
  readonly headers: Readonly<Record<string, string>>;
  /** The environment variable that configured this proxy. */
  readonly variable: string;
}

/** Local destinations bypass the proxy, where the same address would refer to a different machine. */
const LOCAL = ["127.0.0.0/8", "localhost", "::1", "0.0.0.0", "::", "169.254.0.0/16", "fe80::/10"];
/** An entry of NO_PROXY that sends local destinations through the proxy too. */
const ALSO_LOCAL = "<-loopback>";

/**
 * Returns undefined for a direct connection. A variable in lower case takes precedence.
 * @param scheme `https` for everything that uses TLS
 * @throws SwarmkeepError `bad-proxy`
 */
export function proxyFor(
  target: Endpoint,
  scheme: "http" | "https" = "https",
  environment: Readonly<Record<string, string | undefined>> = process.env,
): ForwardProxy | undefined {
  const variable = [`${scheme}_proxy`, `${scheme.toUpperCase()}_PROXY`].find((name) => environment[name]?.trim());
  if (variable === undefined) return undefined;
  const listed = (environment["no_proxy"] || environment["NO_PROXY"] || "").toLowerCase().split(/[\s,]+/);
  const exceptions = listed.includes(ALSO_LOCAL) ? listed : [...LOCAL, ...listed];
  if (exceptions.some((entry) => covers(entry, target))) return undefined;
  return parseProxy(variable, (environment[variable] as string).trim());
}

function covers(entry: string, { host, port }: Endpoint): boolean {
  if (entry === "*") return true;
  const [, pattern = entry, onlyPort] = /^\[(.*)\](?::(\d+))?$/.exec(entry) ?? /^([^:]*):(\d+)$/.exec(entry) ?? [];
  if (onlyPort !== undefined && Number(onlyPort) !== port) return false;
  if (isIP(host) !== 0) return isInRange(host, pattern);
  const domain = pattern.replace(/^\*?\.|\.$/g, "");
  return domain !== "" && `.${host.toLowerCase().replace(/\.$/, "")}`.endsWith(`.${domain}`);
}

function isInRange(address: string, range: string): boolean {
  const familyOf = (one: string) => (isIP(one) === 6 ? "ipv6" : "ipv4");
  const [, first = "", length] = /^([^/]*)(?:\/(\d{1,3}))?$/.exec(range) ?? [];
  const bits = isIP(first) === 6 ? 128 : 32;
  if (isIP(first) === 0 || Number(length ?? bits) > bits) return false;
  const list = new BlockList();
  list.addSubnet(first, Number(length ?? bits), familyOf(first));
  return list.check(address, familyOf(address));
}

function parseProxy(variable: string, value: string): ForwardProxy {
  const text = value.includes("://") ? value : `http://${value}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (
    url === undefined ||
    !["http:", "https:"].includes(url.protocol) ||
    url.pathname + url.search + url.hash !== "/"
  ) {
    // The value is not quoted, since it may contain a password.
    throw new SwarmkeepError(`${variable} is not the address of an HTTP proxy`, {
      kind: "usage",
      code: "bad-proxy",
      advice:
        "Write http://host:port or http://user:password@host:port, with special characters percent-encoded. SOCKS is not supported.",
    });
  }
  const credentials = unescape(`${url.username}:${url.password}`);
  return {
    ...endpointOfUrl(url),
    isSecure: url.protocol === "https:",
    headers:
      credentials === ":" ? {} : { "proxy-authorization": `Basic ${Buffer.from(credentials).toString("base64")}` },
    variable,
  };
}

/** @param url `http:` or `https:` */
export function endpointOfUrl({ hostname, port, protocol }: URL): Endpoint {
  return { host: hostname.replace(/^\[|\]$/g, ""), port: Number(port || (protocol === "https:" ? 443 : 80)) };
}
