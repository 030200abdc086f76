/**
 * Checks whether TLS software accepts a mesh under an external root or a company's CA. Its validity, purposes and name
 * constraints apply to everything below it (RFC 5280, section 6.1), but Swarmkeep's own verifiers check only keys and
 * signatures, so they would not detect a problem.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { CLOCK_SKEW_SECONDS } from "../../statements/cose.js";
import { when } from "../../statements/time.js";
import { NAME_SUFFIX } from "../../statements/x509.js";
import { DER, DerReader, derOid, readSequence } from "../der.js";
import { Refusal } from "../refusal.js";
import { baseAndMask, rangeOf } from "./name-spaces.js";
import type { X509Certificate } from "./x509.js";
import { describeName, isWithinName } from "./x509-directory-names.js";
import { CLIENT_AUTH, EXTENDED_KEY_USAGE, SERVER_AUTH } from "./x509-extensions.js";
import { isWithin } from "./x509-names.js";
import { clockTime } from "../../statements/verifier-time.js";

/** The host names and IP addresses in the members' endpoints. */
export interface MemberHosts {
  /** DNS names, lower case. */
  readonly dns: readonly string[];
  /** 4 or 16 bytes each. */
  readonly ip: readonly Uint8Array[];
  /** The subset of `dns` shared by all members, such as the name of a load balancer. */
  readonly shared?: readonly string[];
}

/** GeneralName tags of the names in a mesh's certificates. */
const KIND = { dns: 0x82, directory: 0xa4, uri: 0x86, ip: 0x87 } as const;

/** The object identifier of policyConstraints, DER. */
export const POLICY_CONSTRAINTS: Uint8Array = derOid("2.5.29.36");

/** The fields of a CA's certificate that limit the certificates below it. */
type Limits = Pick<X509Certificate, "notBefore" | "notAfter" | "nameConstraints" | "extensions">;

interface Subtree {
  readonly tag: number;
  readonly base: Uint8Array;
}

interface Constraints {
  readonly permitted: readonly Subtree[];
  readonly excluded: readonly Subtree[];
}

/** @param which 0 for permitted names, 1 for excluded ones; empty if there are none */
function readSubtrees(lists: DerReader, which: number): Subtree[] {
  const found: Subtree[] = [];
  if (!lists.has(DER.context(which))) return found;
  const list = lists.enter(DER.context(which), "subtrees");
  while (!list.done) {
    const subtree = list.enter(DER.sequence, "subtree");
    const name = subtree.any();
    const tag = name[0] as number;
    found.push({ tag, base: new DerReader(name, "root.nameConstraints").content(tag) });
    // Reject the minimum and maximum fields. RFC 5280 does not use them, and OpenSSL rejects all names if they are
    // present.
    subtree.end();
  }
  return found;
}

/** @throws Refusal `malformed` */
function readConstraints(value: Uint8Array | undefined): Constraints {
  if (value === undefined) return { permitted: [], excluded: [] };
  const lists = readSequence(value, "root.nameConstraints", "lists");
  const [permitted, excluded] = [readSubtrees(lists, 0), readSubtrees(lists, 1)];
  lists.end();
  return { permitted, excluded };
}

const textOf = (base: Uint8Array): string => String.fromCharCode(...base).toLowerCase();

/**
 * Whether `name` and everything below it is within the base of a DNS constraint; some software writes a dot before the
 * base.
 */
function isWithinBase(name: string, base: Uint8Array): boolean {
  const domain = textOf(base).replace(/^\./, "");
  return domain === "" || isWithin(name, domain);
}

/** Whether an address is in a range, given as an address and a mask of the same length. */
function isInRange(address: Uint8Array, range: Uint8Array): boolean {
  const mask = range.subarray(address.length);
  return (
    mask.length === address.length && address.every((byte, i) => ((byte ^ (range[i] ?? 0)) & (mask[i] ?? 0)) === 0)
  );
}

/**
 * The members' hosts that a root permits in certificates.
 * @example
 * ```ts
 * hostsPermittedBy(verifyRootCertificate(root, checks.device), { dns: ["a.example"], ip: [] }).dns; // => ["a.example"]
 * ```
 */
export function hostsPermittedBy({ nameConstraints }: X509Certificate, hosts: MemberHosts): MemberHosts {
  const { permitted, excluded } = readConstraints(nameConstraints);
  const allows = (tag: number, matches: (base: Uint8Array) => boolean): boolean => {
    const own = permitted.filter((subtree) => subtree.tag === tag);
    const isPermitted = own.length === 0 || own.some(({ base }) => matches(base));
    return isPermitted && !excluded.some((subtree) => subtree.tag === tag && matches(subtree.base));
  };
  return {
    dns: hosts.dns.filter((name) => allows(KIND.dns, (base) => isWithinBase(name, base))),
    ip: hosts.ip.filter((address) => allows(KIND.ip, (range) => isInRange(address, range))),
  };
}

/**
 * Whether an authority's name constraints permit all of a name space, or of a name and those below it.
 * @example
 * ```ts
 * isPermittedBy(verifyRootCertificate(root, checks.device), "10.20.0.0/16"); // => true
 * ```
 */
export function isPermittedBy({ nameConstraints }: Pick<X509Certificate, "nameConstraints">, space: string): boolean {
  const { permitted, excluded } = readConstraints(nameConstraints);
  const range = rangeOf(space);
  const tag = range === undefined ? KIND.dns : KIND.ip;
  const bases = (list: readonly Subtree[]): Uint8Array[] => list.flatMap((one) => (one.tag === tag ? [one.base] : []));
  const own = range && baseAndMask(range);
  const hasAll = (base: Uint8Array): boolean => (own ? containsRange(base, own) : isWithinBase(space, base));
  const isPart = (base: Uint8Array): boolean =>
    own ? containsRange(own, base) : isWithin(textOf(base).replace(/^\./, ""), space);
  const isPermitted = bases(permitted).length === 0 || bases(permitted).some(hasAll);
  return isPermitted && !bases(excluded).some((base) => hasAll(base) || isPart(base));
}

/** Whether the address range `outer` contains `inner`. Each range is a base address followed by a mask. */
function containsRange(outer: Uint8Array, inner: Uint8Array): boolean {
  const length = inner.length / 2;
  const isWider = outer.subarray(length).every((byte, i) => (byte & ~(inner[length + i] ?? 0)) === 0);
  return isWider && isInRange(inner.subarray(0, length), outer);
}

/** The mesh's own domain is not known before the deployment, so all of `swarm.internal` has to be permitted. */
function namesProblem(constraints: Constraints): string | undefined {
  const covers: Readonly<Record<number, (base: Uint8Array) => boolean>> = {
    [KIND.dns]: (base) => isWithinBase(NAME_SUFFIX, base),
    // Without a leading dot, a URI constraint is a single host.
    [KIND.uri]: (base) => base[0] === 0x2e && isWithinBase(NAME_SUFFIX, base),
    [KIND.directory]: (base) => new DerReader(base, "root.nameConstraints").content(DER.sequence).length === 0,
  };
  const touches = ({ tag, base }: Subtree): boolean =>
    covers[tag]?.(base) === true ||
    ((tag === KIND.dns || tag === KIND.uri) && isWithin(textOf(base).replace(/^\./, ""), NAME_SUFFIX));
  for (const [tag, isCovered] of Object.entries(covers)) {
    const own = constraints.permitted.filter((subtree) => subtree.tag === Number(tag));
    if (own.length > 0 && !own.some(({ base }) => isCovered(base))) {
      const found = Number(tag) === KIND.directory ? "subjects" : own.map(({ base }) => textOf(base)).join(", ");
      return `its name constraints permit only ${found}, but a mesh needs ${NAME_SUFFIX}`;
    }
  }
  return constraints.excluded.some(touches) ? `its name constraints exclude names of ${NAME_SUFFIX}` : undefined;
}

/**
 * If the root has an extendedKeyUsage, it must list both serverAuth and clientAuth. OpenSSL checks the purpose in every
 * CA above a certificate, and does not accept `anyExtendedKeyUsage` instead.
 */
function purposesProblem({ extensions }: Limits): string | undefined {
  const value = extensions.get(bytesToHex(EXTENDED_KEY_USAGE));
  if (value === undefined) return undefined;
  const list = readSequence(value, "root.extendedKeyUsage", "purposes");
  const found = new Set<string>();
  while (!list.done) found.add(bytesToHex(list.whole(DER.oid)));
  const hasBoth = [SERVER_AUTH, CLIENT_AUTH].every((purpose) => found.has(bytesToHex(purpose)));
  return hasBoth
    ? undefined
    : "its extended key usage lacks serverAuth or clientAuth, which devices and validators need";
}

function timeProblem({ notBefore, notAfter }: Limits, now: number): string | undefined {
  if (now > notAfter) return `it expired at ${when(notAfter)}`;
  return now + CLOCK_SKEW_SECONDS < notBefore ? `it is not valid before ${when(notBefore)}` : undefined;
}

/**
 * Checks whether TLS software accepts a mesh under this root, after `verifyRootCertificate`.
 * @param now seconds since 1970, or undefined for the system's time
 * @throws Refusal `wrong-kind` with the problem; `malformed`
 * @example
 * ```ts
 * expectUsableRoot(verifyRootCertificate(root, checks.device), now); // => undefined
 * ```
 */
export function expectUsableRoot(root: X509Certificate, now?: number): void {
  const problem =
    timeProblem(root, clockTime(now)) ?? purposesProblem(root) ?? namesProblem(readConstraints(root.nameConstraints));
  if (problem === undefined) return;
  throw new Refusal("wrong-kind", problem, {
    field: "root",
    advice: "Ask the root CA for a certificate without this restriction.",
  });
}

/** The names in the certificates below a CA, once the mesh exists. */
export interface NamesBelow {
  /** The mesh's own domain. It is the host of all URIs, and the devices' own DNS names are below it. */
  readonly domain: string;
  /** Further domains and IP ranges. */
  readonly spaces: readonly string[];
  /** The subjects of the CAs, DER. */
  readonly subjects: readonly Uint8Array[];
  /** The beginning of every leaf's subject, DER. */
  readonly leafSubject: Uint8Array;
}

/** Same as `isPermittedBy`, but a base with a leading dot does not permit the domain itself. */
export function isWhollyPermittedBy(authority: Pick<Limits, "nameConstraints">, space: string): boolean {
  const domains = readConstraints(authority.nameConstraints).permitted.filter(({ tag }) => tag === KIND.dns);
  const covering = domains.filter(({ base }) => isWithinBase(space, base));
  const lacksDomain = covering.length > 0 && covering.every(({ base }) => textOf(base) === `.${space}`);
  return !lacksDomain && isPermittedBy(authority, space);
}

/** Returns the first name that a CA's constraints forbid, in words. */
function forbiddenName(authority: Limits, { domain, spaces, subjects, leafSubject }: NamesBelow): string | undefined {
  const constraints = readConstraints(authority.nameConstraints);
  const bases = (list: keyof Constraints, tag: number): Uint8Array[] =>
    constraints[list].flatMap((one) => (one.tag === tag ? [one.base] : []));
  const isOutside = (tag: number, covers: (base: Uint8Array) => boolean): boolean =>
    bases("permitted", tag).length > 0 && !bases("permitted", tag).some(covers);

  if (!isPermittedBy(authority, domain)) return `all DNS names below ${domain}`;
  const space = spaces.find((one) => !isWhollyPermittedBy(authority, one));
  if (space !== undefined) return `all of ${space}`;

  // A URI constraint is one host, or with a leading dot the hosts below it. Go applies the first form to subdomains too.
  const hasHost = (base: Uint8Array): boolean =>
    base[0] === 0x2e ? domain.endsWith(textOf(base)) : domain === textOf(base);
  const isExcluded = bases("excluded", KIND.uri).some((base) => hasHost(base) || isWithin(domain, textOf(base)));
  if (isExcluded || isOutside(KIND.uri, hasHost)) return `URIs with the host ${domain}`;

  const excluded = bases("excluded", KIND.directory);
  const subject = [...subjects, leafSubject].find(
    (name) =>
      isOutside(KIND.directory, (base) => isWithinName(name, base)) ||
      excluded.some((base) => isWithinName(name, base) || (name === leafSubject && isWithinName(base, name))),
  );
  return subject && `subjects that begin with ${describeName(subject)}`;
}

function policyProblem({ extensions }: Limits): string | undefined {
  const value = extensions.get(bytesToHex(POLICY_CONSTRAINTS));
  // The first field is requireExplicitPolicy.
  const isRequired = value !== undefined && readSequence(value, "policyConstraints", "fields").has(0x80);
  return isRequired ? "it requires a certificate policy, which the mesh's certificates do not have" : undefined;
}

/**
 * Returns why TLS software would refuse a mesh's devices below a CA; undefined if it accepts them.
 * @param now seconds since 1970
 * @throws Refusal `malformed`
 */
export function superiorProblem(authority: Limits, now: number, below: NamesBelow): string | undefined {
  const name = forbiddenName(authority, below);
  return (
    timeProblem(authority, now) ??
    purposesProblem(authority) ??
    policyProblem(authority) ??
    (name && `its name constraints do not permit ${name}`)
  );
}
