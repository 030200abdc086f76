/**
 * Verifies that an account controls a name, by the challenges of RFC 8555 (section 8), RFC 8737 and RFC 8738. Each
 * member does so from its own place in the network. Addresses, time, redirects and the size of answers are limited.
 */
import { createHash } from "node:crypto";
import { Resolver } from "node:dns/promises";
import { isIP } from "node:net";
import { connect } from "node:tls";

import { bytesToHex } from "@noble/hashes/utils.js";

import { DER, DerReader, derOid } from "../../base/encoding/der.js";
import { addressBytes, addressText } from "../../base/encoding/ip-address.js";
import { withoutWildcard } from "../../base/encoding/x509/name-spaces.js";
import { SUBJECT_ALT_NAME, readAlternativeNames } from "../../base/encoding/x509/x509-extensions.js";
import { isWithin } from "../../base/encoding/x509/x509-names.js";
import { systemCode } from "../../base/runtime/errors.js";
import { NAME_SUFFIX } from "../../base/statements/x509.js";
import { equalBytes } from "../../base/crypto/bytes.js";
import { AnswerTooLarge, type HttpAnswer, httpRequest } from "../../base/net/http-request.js";
import type { AcmeChallengeType } from "../core/acme.js";
import { SwarmkeepError, refused } from "../../base/statements/errors.js";
import type { ChallengeAddresses } from "./addresses.js";
import { expectCaaPermits } from "./caa.js";
import { challengeTypesOf } from "./identifiers.js";

/** Total timeout for one challenge. It is shorter than the timeout of requests between members. */
export const CHALLENGE_MILLISECONDS = 4_000;
const REDIRECTS = 3;
const ANSWER_BYTES = 1_024;
/** Maximum number of IP addresses tried for a name. */
const ADDRESSES = 3;
const ACME_PROTOCOL = "acme-tls/1";
/** id-pe-acmeIdentifier (RFC 8737, section 3). */
const ACME_IDENTIFIER = derOid("1.3.6.1.5.5.7.1.31");

export interface Challenge {
  readonly name: string;
  readonly type: AcmeChallengeType;
  readonly token: string;
  /** The thumbprint of the account key. */
  readonly thumbprint: string;
}

export interface ChallengeNetwork {
  readonly addresses: ChallengeAddresses;
  /** `address:port` of name servers; those of the machine by default. */
  readonly resolvers?: readonly string[] | undefined;
  /** The mesh's name in CAA records; without one, they are not read. */
  readonly caaIssuer?: string | undefined;
}

const unreachable = (problem: string): SwarmkeepError =>
  refused(
    "challenge-unreachable",
    `the server of the name cannot be reached: ${problem}`,
    "Check the name's address and the server, then order the certificate again.",
  );
const wrong = (problem: string): SwarmkeepError =>
  refused(
    "challenge-failed",
    `the challenge is not answered: ${problem}`,
    "Check that the ACME client answers for this name, then order the certificate again.",
  );

export class ChallengeVerifier {
  readonly #network: ChallengeNetwork;

  constructor(network: ChallengeNetwork) {
    this.#network = network;
  }

  /**
   * Validates a challenge, and then checks the name's CAA records.
   * @throws SwarmkeepError `challenge-dns`, `challenge-address`, `challenge-unreachable`, `challenge-failed`,
   *   `caa-forbids`
   */
  async verify(challenge: Challenge): Promise<void> {
    const signal = AbortSignal.timeout(CHALLENGE_MILLISECONDS);
    await this.#control(challenge, signal);
    await this.#caa(challenge, signal);
  }

  /** Checks CAA records, except for IP addresses and the mesh's own domain. A failed lookup forbids issuance. */
  async #caa({ name, type }: Challenge, signal: AbortSignal): Promise<void> {
    const { caaIssuer: issuer } = this.#network;
    if (issuer === undefined || isIP(name) !== 0 || isWithin(name, NAME_SUFFIX)) return;
    const resolver = this.#resolver(signal);
    await expectCaaPermits({ name, method: type, issuer }, async (domain) => {
      try {
        if (!signal.aborted) return await resolver.resolveCaa(domain);
      } catch (cause) {
        if (["ENODATA", "ENOTFOUND"].includes(systemCode(cause) ?? "")) return [];
        throw unresolved(`CAA of ${domain}`, cause);
      }
      throw unresolved(`CAA of ${domain}`, { code: "ECANCELLED" });
    });
  }

  async #control({ name, type, token, thumbprint }: Challenge, signal: AbortSignal): Promise<void> {
    const authorization = `${token}.${thumbprint}`;
    const digest = createHash("sha256").update(authorization).digest();
    // Check the type here too: a member must not trust the validator that offered the challenge.
    if (!challengeTypesOf(name).includes(type)) throw wrong(`${type} does not prove ${name}`);
    if (type === "dns-01") return this.#dns(withoutWildcard(name), digest.toString("base64url"), signal);
    if (type === "tls-alpn-01") return this.#each(name, signal, (address) => checkAlpn(address, name, digest, signal));
    const url = new URL(`http://${isIP(name) === 6 ? `[${name}]` : name}/.well-known/acme-challenge/${token}`);
    const answer = await this.#fetch(url, signal, REDIRECTS);
    if (answer.trimEnd() !== authorization)
      throw wrong(`the server of ${name} did not answer with the key authorization`);
  }

  async #dns(name: string, digest: string, signal: AbortSignal): Promise<void> {
    const record = `_acme-challenge.${name}`;
    const texts = await this.#resolver(signal)
      .resolveTxt(record)
      .catch((cause: unknown) => {
        throw unresolved(record, cause);
      });
    if (!texts.some((parts) => parts.join("") === digest))
      throw wrong(`no TXT record of ${record} has the expected value`);
  }

  /** Creates a resolver that the signal cancels, since its own timeout applies to each name server separately. */
  #resolver(signal: AbortSignal): Resolver {
    const resolver = new Resolver({ timeout: 1_500, tries: 2 });
    if (this.#network.resolvers !== undefined) resolver.setServers(this.#network.resolvers);
    signal.addEventListener("abort", () => resolver.cancel(), { once: true });
    return resolver;
  }

  /** Resolves a host to permitted addresses. Callers connect to these addresses, which prevents DNS rebinding. */
  async #addressesOf(host: string, signal: AbortSignal): Promise<string[]> {
    const literal = withoutBrackets(host);
    const found = isIP(literal) === 0 ? await this.#lookUp(host, signal) : [literal];
    const permitted = found.filter((address) => this.#network.addresses.permits(address));
    if (permitted.length > 0) return permitted.slice(0, ADDRESSES);
    throw refused(
      "challenge-address",
      `${host} has the address ${found[0]}, to which this validator does not connect`,
      "Have the validators' operators permit its network with `validator init --acme-network`, or use dns-01.",
    );
  }

  async #lookUp(host: string, signal: AbortSignal): Promise<string[]> {
    // Names under `localhost` always mean loopback (RFC 6761, section 6.3), and name servers need not know them.
    if (isWithin(host, "localhost")) return ["127.0.0.1", "::1"];
    const resolver = this.#resolver(signal);
    const answers = await Promise.allSettled([resolver.resolve4(host), resolver.resolve6(host)]);
    const found = answers.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    if (found.length > 0) return found;
    throw unresolved(host, answers.find((one) => one.status === "rejected")?.reason);
  }

  /** Tries the addresses of a host until one can be reached. */
  async #each<T>(host: string, signal: AbortSignal, attempt: (address: string) => Promise<T>): Promise<T> {
    let last: unknown;
    for (const address of await this.#addressesOf(host, signal)) {
      try {
        return await attempt(address);
      } catch (error) {
        last = error;
        if (!(error instanceof SwarmkeepError) || error.code !== "challenge-unreachable") throw error;
      }
    }
    throw last;
  }

  async #fetch(url: URL, signal: AbortSignal, redirects: number): Promise<string> {
    const { status, headers, body } = await this.#each(url.hostname, signal, (address) => get(url, address, signal));
    if (status === 200) return body.toString("latin1");
    const { location } = headers;
    if (![301, 302, 303, 307, 308].includes(status) || location === undefined) {
      throw wrong(`${url.host} answered with status ${status}`);
    }
    const next = URL.canParse(location, url.href) ? new URL(location, url) : undefined;
    // The default ports only: a redirect must not reach other services.
    if (redirects === 0 || next === undefined || next.port !== "" || !/^https?:$/.test(next.protocol)) {
      throw wrong(`${url.host} redirects too often, to another port or protocol`);
    }
    return this.#fetch(next, signal, redirects - 1);
  }
}

const withoutBrackets = (host: string): string => host.replace(/^\[|\]$/g, "");

function unresolved(name: string, cause: unknown): SwarmkeepError {
  const { code = "no answer" } = (cause ?? {}) as { code?: string };
  const reason = code === "ECANCELLED" ? "no answer in time" : code;
  return refused("challenge-dns", `${name} cannot be resolved: ${reason}`, "Check the name's DNS records.");
}

async function get(url: URL, address: string, signal: AbortSignal): Promise<HttpAnswer> {
  try {
    return await httpRequest(`${url.protocol}//${url.host}`, {
      hostname: address,
      path: `${url.pathname}${url.search}`,
      headers: { host: url.host, "user-agent": "swarmkeep-acme" },
      maxHeaderSize: 8_192,
      agent: false,
      ...(isIP(withoutBrackets(url.hostname)) === 0 && { servername: url.hostname }),
      // RFC 8555, section 8.3: the certificate behind a redirect need not be valid, since it may be the one to renew.
      rejectUnauthorized: false,
      maximumBytes: ANSWER_BYTES,
      // Skip the bodies of redirects and errors, which often exceed the size limit.
      readsBody: (status) => status === 200,
      milliseconds: CHALLENGE_MILLISECONDS,
      signal,
    });
  } catch (error) {
    if (error instanceof AnswerTooLarge) throw wrong(`the answer of ${url.host} is longer than ${ANSWER_BYTES} bytes`);
    throw unreachable(`${url.host} at ${address}: ${(error as Error).message}`);
  }
}

function checkAlpn(address: string, name: string, digest: Uint8Array, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const socket = connect({
      host: address,
      port: 443,
      servername: serverNameOf(name),
      ALPNProtocols: [ACME_PROTOCOL],
      // The certificate is self-signed; its content is the answer.
      rejectUnauthorized: false,
    });
    const stop = (): void => void socket.destroy(new Error("no handshake in time"));
    signal.addEventListener("abort", stop, { once: true });
    socket.on("close", () => signal.removeEventListener("abort", stop));
    socket.on("error", (error) => reject(unreachable(`${name} at ${address}, port 443: ${error.message}`)));
    // An earlier address may have used up the timeout, and an aborted signal does not fire again.
    if (signal.aborted) stop();
    socket.on("secureConnect", () => {
      const certificate = socket.getPeerX509Certificate();
      const isAnswer =
        socket.alpnProtocol === ACME_PROTOCOL &&
        certificate !== undefined &&
        hasOnlyName(new Uint8Array(certificate.raw), name) &&
        equalBytes(acmeIdentifier(new Uint8Array(certificate.raw)) ?? new Uint8Array(), digest);
      socket.destroy();
      if (isAnswer) resolve();
      else
        reject(wrong(`the server of ${name} did not show a certificate for ${ACME_PROTOCOL} with the expected value`));
    });
  });
}

/** Returns the SNI name. For an IP address this is its reverse DNS name (RFC 8738, section 6). */
function serverNameOf(name: string): string {
  const address = addressBytes(name);
  if (address === undefined) return name;
  if (address.length === 4) return `${address.toReversed().join(".")}.in-addr.arpa`;
  return `${[...bytesToHex(address)].reverse().join(".")}.ip6.arpa`;
}

/** Whether a certificate has one name and no other; DNS names are compared without case (RFC 8737, section 3). */
function hasOnlyName(encoded: Uint8Array, name: string): boolean {
  const names = readExtension(encoded, SUBJECT_ALT_NAME, (value) => readAlternativeNames(value, "names"));
  if (names === undefined || names.dns.length + names.ip.length + names.uri.length + names.others !== 1) return false;
  return (isIP(name) === 0 ? names.dns[0]?.toLowerCase() : names.ip.map(addressText)[0]) === name;
}

/** Returns the value of a certificate's critical extension acmeIdentifier; undefined without one. */
export function acmeIdentifier(encoded: Uint8Array): Uint8Array | undefined {
  return readExtension(encoded, ACME_IDENTIFIER, (value, isCritical) =>
    isCritical ? new DerReader(value, "value").content(DER.octetString) : undefined,
  );
}

/** Reads an extension of a certificate with any key; undefined if it is absent or not encoded as required. */
function readExtension<T>(
  encoded: Uint8Array,
  wanted: Uint8Array,
  read: (value: Uint8Array, isCritical: boolean) => T,
): T | undefined {
  try {
    const tbs = new DerReader(encoded, "certificate").enter(DER.sequence, "content").enter(DER.sequence, "tbs");
    while (!tbs.done && !tbs.has(DER.context(3))) tbs.any();
    const extensions = tbs.enter(DER.context(3), "extensions").enter(DER.sequence, "extensions");
    while (!extensions.done) {
      const item = extensions.enter(DER.sequence, "extension");
      const oid = item.whole(DER.oid);
      const isCritical = item.isTrue();
      const value = item.content(DER.octetString);
      if (equalBytes(oid, wanted)) return read(value, isCritical);
    }
  } catch {
    // The certificate is untrusted input, so treat malformed DER as a missing extension.
  }
  return undefined;
}
