/**
 * A validator's own X.509 certificate for TLS software and other members: requested from the committee once it is in
 * office, and renewed in time. Its content is that of the registry; the key is the registered one.
 */
import { createHash } from "node:crypto";

import { p256 } from "@noble/curves/nist.js";

import type { DeviceKey } from "../../../base/encoding/cose-key.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { type GenerationTrust, isReplaced } from "../../../committee/core/succession.js";
import { signedBySwarm } from "../../core/x509/x509-authority.js";
import {
  type MemberFields,
  decodeMemberCertificate,
  memberCertificateToSign,
  memberSerial,
} from "../../core/x509/x509-leaf.js";
import { equalBytes } from "../../../base/crypto/bytes.js";
import type { Contact } from "../../../ledger/members.js";
import type { Projection } from "../../../ledger/projection.js";
import type { ClientCredentials } from "../../../base/net/client.js";
import type { openConnection } from "../../../base/net/connection.js";
import type { TlsIdentity } from "../../../base/net/tls-identity.js";
import { FROST_KIND, decodeMemberRequest, encodeMemberRequest } from "../../../committee/core/member-messages.js";
import { GatherError } from "../../../committee/core/gather.js";
import { checkTerms } from "../../core/issuance-rules.js";
import { PUBLIC_FILE, readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import type { Logger } from "../../../base/runtime/log.js";
import { CLOCK_SKEW_SECONDS, KEY_TYPE } from "../../../base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../base/statements/errors.js";
import { isScope } from "../../../base/statements/scope.js";
import { MEMBER_CERTIFICATE } from "../../../base/statements/x509.js";
import { type KnownAuthority, knownAuthority, namedHosts, neededAuthority } from "./authority.js";
import {
  type FrostTopicRequest,
  type FrostSigning,
  type FrostTopic,
  type SigningStatus,
  signByCommittee,
} from "../../../committee/node/published.js";
import { type IssuedStore, MEMBER_SERIALS, claimCertificate } from "./issued-store.js";
import { expectOwnHost } from "./host-proof.js";
import type { Inheritance } from "./inheritance.js";
import type { RootStore } from "./root-store.js";

/** Seconds before the root's end from which a member's certificate no longer ends with it. */
const LAST_SECONDS = 5 * CLOCK_SKEW_SECONDS;

/** Returns the P-256 key in a SubjectPublicKeyInfo. @throws SwarmkeepError `not-a-member` */
function keyOf(spki: Uint8Array): DeviceKey {
  try {
    return { type: KEY_TYPE.p256, bytes: p256.Point.fromBytes(spki.subarray(-65)).toBytes(true) };
  } catch {
    throw refused("not-a-member", "the TLS key is not a P-256 key", "Connect with the registered TLS key.");
  }
}

type Registered = Pick<MemberFields, "scope" | "hosts"> & {
  readonly contact: Contact;
  readonly pin: Uint8Array;
  readonly position: number;
};

/** Returns the registered fields that a member's certificate repeats; undefined for an account that is not active. */
function registeredFields(
  projection: Projection,
  { hosts: permitted, names }: KnownAuthority,
  account: Uint8Array,
): Registered | undefined {
  const position = projection.members().findIndex((member) => equalBytes(fromHex0x(member.account), account));
  const member = projection.members()[position];
  const contact = member?.contact;
  if (member?.state !== "active" || contact === undefined) return undefined;
  const scope = isScope(contact.scope) ? contact.scope : "";
  const hosts = namedHosts(contact.endpoint, permitted, names);
  return { scope, hosts, contact, pin: fromHex0x(contact.tlsPin), position };
}

/** Checks the request of another member, or of this one; the certificate is built from the ledger. */
export function memberTopic(options: {
  readonly signingStatus: SigningStatus;
  readonly meshId: Uint8Array;
  readonly issued: IssuedStore;
  readonly inheritance: Pick<Inheritance, "learn">;
  readonly nowSeconds: () => number;
  /** Opens connections; by default `openConnection`. */
  readonly open?: typeof openConnection;
}): FrostTopic {
  return async ({ seat, tlsKey, request }: FrostTopicRequest) => {
    const { signingStatus, meshId, issued, inheritance } = options;
    const { projection, committee, finalised, signer } = signingStatus.inOffice();
    const terms = decodeMemberRequest(request ?? new Uint8Array());
    const { account, period, k, notBefore, expires } = terms;
    const seated = committee.accounts.get(seat);
    const authority = neededAuthority(projection, committee.generation);
    const fields = registeredFields(projection, authority, account);
    const pin = Uint8Array.from(createHash("sha256").update(tlsKey).digest());
    const isOwn = seated !== undefined && equalBytes(fromHex0x(seated), account);
    if (!isOwn || fields === undefined || !equalBytes(fields.pin, pin)) {
      throw refused(
        "not-a-member",
        `seat ${seat} requested a certificate for another account or key`,
        "Request it for your own seat, with the registered account and TLS key.",
      );
    }
    const times = { blockTime: finalised.timestamp, certificatePeriodSeconds: periodSeconds(projection) };
    checkTerms(terms, MEMBER_CERTIFICATE, times, options.nowSeconds());
    const { scope, hosts, position, contact } = fields;
    // A member behind NAT may be unable to reach its own public address.
    if (seat !== signer.seat) await expectOwnHost(contact, hosts, authority.hosts.shared, options.open);
    await inheritance.learn({ index: MEMBER_SERIALS + position, period });
    const { generation } = committee;
    const serial = memberSerial(meshId, account, period, k);
    const certificate = { account, generation, scope, hosts, serial, notBefore, expires, key: keyOf(tlsKey) };
    const message = memberCertificateToSign(certificate, authority.authority);
    const claim = claimCertificate(issued, { index: MEMBER_SERIALS + position, period, k }, message);
    return { message, claim, asker: "member" };
  };
}

function periodSeconds(projection: Projection): number {
  return Number(projection.genesis?.parameters.certificatePeriodSeconds ?? 1n);
}

export interface MemberCertificatesOptions {
  readonly signingStatus: SigningStatus;
  /** Keys that verify a certificate; undefined until this validator has read group keys from the ledger. */
  readonly trust: () => GenerationTrust | undefined;
  readonly account: Uint8Array;
  readonly meshId: Uint8Array;
  /** The registered TLS key. */
  readonly identity: TlsIdentity;
  readonly roots?: RootStore;
  readonly path: string;
  readonly nowSeconds: () => number;
  readonly log: Logger;
  /**
   * Called whenever this validator presents other credentials: a new certificate, or a self-issued one after the last
   * one expired.
   */
  readonly onShown: (own: ClientCredentials) => void;
}

/** Seconds until a failed attempt is repeated. */
const RETRY_SECONDS = 20;
const MAXIMUM_CERTIFICATE_BYTES = 4_096;

/** Treats an oversized certificate as absent, so that it cannot prevent the start. The committee signs another one. */
function readStored(path: string): Promise<Uint8Array | undefined> {
  return readIfPresent(path, MAXIMUM_CERTIFICATE_BYTES).catch((error: unknown) => {
    if (error instanceof SwarmkeepError && error.code === "file-too-large") return undefined;
    throw error;
  });
}

export class MemberCertificates {
  readonly #options: MemberCertificatesOptions;
  #current: Uint8Array | undefined;
  /**
   * Credentials last passed to `onShown`, with their expiry (seconds since 1970) and generation; undefined for a
   * self-issued certificate.
   */
  #shown: { readonly credentials: ClientCredentials; readonly until: number; readonly generation: number } | undefined;
  readonly #bare: ClientCredentials;
  /** Caches the renewal time of the current certificate, together with the inputs from which it was computed. */
  #judged:
    | {
        readonly current: Uint8Array;
        readonly known: KnownAuthority;
        readonly contact: Contact;
        readonly renewal: number;
      }
    | undefined;
  #next = 0;
  #k = 0;
  #working = false;

  private constructor(options: MemberCertificatesOptions, current: Uint8Array | undefined) {
    this.#options = options;
    this.#current = current;
    this.#bare = { key: options.identity.key, chain: [options.identity.certificate] };
  }

  /** Presents a stored certificate immediately: clients that have seen one no longer accept a self-issued one. */
  static async open(options: MemberCertificatesOptions): Promise<MemberCertificates> {
    const own = new MemberCertificates(options, await readStored(options.path));
    if (own.#current !== undefined && own.#isForOwnKey(own.#current)) own.#show([own.#current]);
    return own;
  }

  /** The current certificate, DER. */
  get current(): Uint8Array | undefined {
    return this.#current;
  }

  /**
   * The TLS credentials that this validator presents. A self-issued certificate is used while no valid committee-issued
   * certificate is available.
   */
  get credentials(): ClientCredentials {
    return this.#shown === undefined || this.#isOver(this.#shown) ? this.#bare : this.#shown.credentials;
  }

  /**
   * Returns whether other members would reject a certificate, because it has expired or was signed with replaced keys.
   */
  #isOver({ until, generation }: { readonly until: number; readonly generation: number }): boolean {
    const now = this.#options.nowSeconds();
    const trust = this.#options.trust();
    return now >= until || (trust !== undefined && isReplaced(generation, trust, now));
  }

  /**
   * Requests a certificate in the background if one is due and this member is in office. Stops presenting an expired
   * one: others refuse it, but accept a self-issued certificate of a member that has none.
   */
  advance(signing: FrostSigning | undefined, signal: AbortSignal): void {
    const { signingStatus, nowSeconds, onShown, log } = this.#options;
    const now = nowSeconds();
    if (this.#shown !== undefined && this.#isOver(this.#shown)) {
      this.#shown = undefined;
      onShown(this.#bare);
    }
    // A validator that cannot reach its ledger node takes the generation from its stored state.
    const generation = signingStatus.committee?.generation ?? Number(signingStatus.projection.office?.generation ?? 0n);
    const known = knownAuthority(signingStatus.projection, generation);
    if (known === undefined || this.#working) return;
    // The chain is updated even while this validator has no seat, because TLS clients need the cross-certificate.
    if (this.#current !== undefined && this.#lasts(known, now)) {
      return this.#show(this.#chainOf(this.#current, known));
    }
    if (signing === undefined || now < this.#next) return;
    this.#working = true;
    this.#next = now + RETRY_SECONDS;
    this.#obtain(signing, known, now, signal)
      .catch((error: unknown) => {
        if (!signal.aborted) log.warn({ error }, "this validator has no certificate yet");
      })
      .finally(() => (this.#working = false));
  }

  #chainOf(certificate: Uint8Array, known: KnownAuthority): [Uint8Array, Uint8Array] {
    return [certificate, this.#options.roots?.crossFor(this.#options.nowSeconds(), known) ?? known.crossCertificate];
  }

  #show(chain: readonly [Uint8Array, ...Uint8Array[]]): void {
    const shown = this.#shown?.credentials.chain ?? [];
    if (chain.length === shown.length && chain.every((one, i) => equalBytes(one, shown[i] as Uint8Array))) return;
    const { expires, generation } = decodeMemberCertificate(chain[0]);
    const lasting = { until: expires - CLOCK_SKEW_SECONDS, generation };
    if (this.#isOver(lasting)) return;
    this.#shown = { credentials: { key: this.#options.identity.key, chain }, ...lasting };
    this.#options.onShown(this.#shown.credentials);
  }

  #isForOwnKey(certificate: Uint8Array): boolean {
    try {
      return equalBytes(decodeMemberCertificate(certificate).key.bytes, keyOf(this.#options.identity.spki).bytes);
    } catch (error) {
      if (error instanceof Refusal) return false;
      throw error;
    }
  }

  /**
   * Returns whether the current certificate matches the registry and has a third of its lifetime left. Called with each
   * block.
   */
  #lasts(known: KnownAuthority, now: number): boolean {
    const { signingStatus, account } = this.#options;
    const registered = registeredFields(signingStatus.projection, known, account);
    if (this.#current === undefined || registered === undefined) return false;
    const { current, judged } = { current: this.#current, judged: this.#judged };
    if (judged?.current !== current || judged.known !== known || judged.contact !== registered.contact) {
      const renewal = this.#renewalOf(current, known, registered);
      this.#judged = { current, known, contact: registered.contact, renewal };
    }
    return now < (this.#judged?.renewal ?? 0);
  }

  /** Returns when a certificate is to be renewed, seconds since 1970; immediately if it does not match the registry. */
  #renewalOf(current: Uint8Array, known: KnownAuthority, { scope, hosts }: Registered): number {
    const { account, identity } = this.#options;
    try {
      const { x509, authority: _, ...fields } = decodeMemberCertificate(current);
      const { generation } = known.facts;
      const renewed = { ...fields, account, generation, scope, hosts, key: keyOf(identity.spki) };
      const isSame = equalBytes(x509.tbs, memberCertificateToSign(renewed, known.authority));
      return isSame ? fields.expires - (fields.expires - fields.notBefore) / 3 : 0;
    } catch (error) {
      if (error instanceof Refusal) return 0;
      throw error;
    }
  }

  async #obtain(signing: FrostSigning, known: KnownAuthority, now: number, signal: AbortSignal): Promise<void> {
    const { signingStatus, account, path, log } = this.#options;
    const { finalised, projection } = signingStatus.inOffice();
    const period = Math.floor(finalised.timestamp / periodSeconds(projection));
    // Members identify each other by these certificates, and have to keep running until an expired root is renewed.
    const issuerEnd = known.expires > now + LAST_SECONDS ? known.expires : Infinity;
    const expires = Math.min(now + MEMBER_CERTIFICATE.maximumLifetime, issuerEnd);
    const request = encodeMemberRequest({ account, period, k: this.#k, notBefore: now, expires });
    try {
      const order = { kind: FROST_KIND.member, number: 0, request };
      const { message, signature } = await signByCommittee(signing, order, signal);
      const certificate = signedBySwarm(message, signature);
      await writeAtomically(path, certificate, PUBLIC_FILE);
      this.#current = certificate;
      log.info({ expires }, "this validator has a certificate");
      this.#show(this.#chainOf(certificate, known));
    } catch (error) {
      // Each attempt uses another serial: a member that signed the last certificate signs no other for its serial.
      const taken = error instanceof SwarmkeepError ? [error] : error instanceof GatherError ? failuresOf(error) : [];
      if (taken.some(({ code }) => code === "serial-taken")) {
        this.#k = (this.#k + 1) % MEMBER_CERTIFICATE.quota;
        this.#next = now + 1;
      }
      throw error;
    }
  }
}

function failuresOf(error: GatherError<unknown>): SwarmkeepError[] {
  return error.failures.map((failure) => failure.error).filter((one) => one instanceof SwarmkeepError);
}
