/** Endpoints in the registry's form: `host:port`, `192.0.2.1:port` or `[2001:db8::1]:port`. */
import { isIP, isIPv4, isIPv6 } from "node:net";

import { addressBytes } from "../encoding/ip-address.js";
import { isDnsName } from "../encoding/x509/x509-names.js";
import type { MemberHosts } from "../encoding/x509/x509-root-use.js";
import { SwarmkeepError } from "../statements/errors.js";

export interface Endpoint {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

const FORM = /^(?:\[([0-9A-Fa-f:.]+)\]|([A-Za-z0-9](?:[A-Za-z0-9.-]*[A-Za-z0-9])?)):([1-9][0-9]{0,4})$/;

/** @throws SwarmkeepError `bad-endpoint` */
export function parseEndpoint(text: string): Endpoint {
  const [, six, name, digits] = (text.length <= 255 ? FORM.exec(text) : null) ?? [];
  const host = six ?? name;
  const port = Number(digits);
  if (host === undefined || port > 65_535 || (six !== undefined && !isIPv6(six))) {
    throw new SwarmkeepError(`${JSON.stringify(text.slice(0, 300))} is not a valid endpoint`, {
      kind: "usage",
      code: "bad-endpoint",
      advice: "Write host:port, or [address]:port for IPv6, in at most 255 characters.",
      details: { endpoint: text.slice(0, 300) },
    });
  }
  return { host, port };
}

/** Parses an address to listen on, in which port 0 means any free port. @throws SwarmkeepError `bad-endpoint` */
export function parseListen(text: string): Endpoint {
  if (!text.endsWith(":0")) return parseEndpoint(text);
  return { ...parseEndpoint(`${text.slice(0, -1)}1`), port: 0 };
}

export function formatEndpoint({ host, port }: Endpoint): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

/** @param host without brackets */
export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || (isIPv4(host) && host.startsWith("127."));
}

/** Whether a Host header names loopback. A page that reaches a local server by DNS rebinding sends its own name. */
export function namesLoopback(header: string | undefined): boolean {
  return /^(localhost|127\.\d{1,3}\.\d{1,3}\.\d{1,3}|\[::1\])(:\d{1,5})?$/.test(header ?? "");
}

/** The hosts of endpoints for a certificate, without duplicates and in a fixed order; invalid endpoints are skipped. */
export function endpointHosts(endpoints: readonly string[]): MemberHosts {
  const hosts = [...new Set(endpoints.flatMap(hostOf))].sort();
  return {
    dns: hosts.filter((host) => isIP(host) === 0 && isDnsName(host)),
    ip: hosts.flatMap((host) => addressBytes(host) ?? []),
  };
}

function hostOf(endpoint: string): string[] {
  try {
    return [parseEndpoint(endpoint).host.toLowerCase()];
  } catch {
    return [];
  }
}
