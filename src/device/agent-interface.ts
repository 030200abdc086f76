/** The interface of the device's agent, and its options. */
import type { AnonymousCredentials } from "./attestation/anonymous.js";
import type { SwarmkeepError } from "../base/runtime/errors.js";
import type { ObtainedRecord } from "./attestation/attestation.js";
import type { Activate, MachineEvidence } from "../attestation/client/collectors/settings.js";
import type { DeviceKey } from "../base/encoding/cose-key.js";
import type { Clock } from "../base/runtime/clock.js";
import type { GroupAlgorithm, KeyType, RevocationReason } from "../base/statements/cose.js";
import type { RevocationReasonName } from "../base/statements/revocation-reason.js";
import type { SignedAdmission } from "./certificates/candidacy.js";
import type { DeviceKeystore } from "../ca/client/provisioning/keystore.js";
import type { JoinToken } from "../ca/client/provisioning/join-token.js";
import type { Provisioning } from "../ca/client/provisioning/provisioning.js";
import type { DeviceStore } from "./store.js";
import type { SigningChecks } from "./mesh/swarm-signing.js";
import type { Transport } from "./mesh/transport.js";
import type { DeviceTwins } from "./certificates/device-twins.js";
import type { MeshTrust } from "../ca/core/bundle.js";
import type { Certificate } from "../ca/core/certificate.js";
import type { SignedDrlHead } from "../ca/core/drl.js";
import type { IssuerName } from "../ca/core/issuer-name.js";
import type { Nearby, NeighbourOptions } from "./nearby/nearby.js";
import type { SealingShards } from "./sealing.js";
import type { EvidenceSource } from "../attestation/client/evidence-source.js";

export interface AgentOptions {
  readonly store: DeviceStore;
  readonly keystore: DeviceKeystore;
  readonly transport: Transport;
  /** Local networks to ask (`openNearby`); give its transport as well, to use relays. Closed with the agent. */
  readonly nearby?: Nearby | undefined;
  /** Addresses of HTTP caches in front of validators. They are asked first for CRLs, and last for heads and bundles. */
  readonly mirrors?: readonly string[] | undefined;
  readonly checks: SigningChecks;
  /** The machine's clock. If it is wrong, the agent uses the time of a quorum of validators. */
  readonly clock?: Clock;
  /**
   * Called with `device-clock-wrong` when the agent begins to use the validators' time, with `members-time-differs` when
   * they do not agree on it, with `mirror-failed`, and with a file's error, such as `disk-full`, when it uses a head or
   * CRL that it cannot store.
   */
  readonly onWarning?: ((warning: SwarmkeepError) => void) | undefined;
  readonly random?: () => number;
  /** Provides the machine's attestation evidence, for fleets that require attestation for each certificate. */
  readonly evidence?: (activate: Activate) => Promise<MachineEvidence>;
  /** Called with the key of each new certificate, before the certificate is stored. */
  readonly onIssued?: (key: DeviceKey) => Promise<void>;
  /** Returns a text that changes with each boot of the machine, or is empty if that is unknown. Defaults to Linux's boot id. */
  readonly bootId?: () => Promise<string>;
}

export interface AskOptions {
  /** How often the members are asked before giving up, if too few answer validly. Defaults to 5. */
  readonly attempts?: number;
  readonly signal?: AbortSignal;
}

export interface CertificateOptions extends AskOptions {
  /** BLS (`COSE_ALG.bls`) if not given; `COSE_ALG.eddsa` for verifiers without pairings. */
  readonly algorithm?: GroupAlgorithm;
  /** Seconds; default: the provisioning file's value. */
  readonly lifetimeSeconds?: number;
  /** Default: the provisioning file's scope. */
  readonly scope?: string;
  /**
   * Whether to request an X.509 certificate with the same fields, for TLS: `false` for none; `true` fails if the fleet
   * is not eligible; by default it is requested if possible.
   */
  readonly x509?: boolean;
  /** Additional DNS names of the X.509 certificate; default: those of the current one. */
  readonly names?: readonly string[];
}

export interface EnrolOptions extends CertificateOptions {
  /** PKCS#10, DER. Its key is certified, and must be in the keystore. */
  readonly csr?: Uint8Array;
  /** Type of a new key to generate and certify instead of the manifest key. */
  readonly newKey?: KeyType;
  /** Validators to ask for a bundle, if there is none. */
  readonly validators?: readonly string[];
}

export interface RenewOptions extends CertificateOptions {
  readonly newKey?: KeyType;
}

export interface ProveOptions {
  /** The verifier for which the answer is intended. */
  readonly audience?: string;
  /** `false` uses the stored revocation proof while its head is valid, without a connection. */
  readonly fresh?: boolean;
  /** If no valid revocation proof is to be had, uses one that expired at most this long ago, for a verifier with a grace. */
  readonly graceSeconds?: number;
  readonly signal?: AbortSignal;
}

export interface MessageOptions {
  /** Receiver and purpose, which the verifier requires too: 1 to 255 bytes. */
  readonly audience: string;
  /** Makes no connection. If the stored revocation proof has expired, the message has none, and the verifier needs its own. */
  readonly offline?: boolean;
  /** If no valid revocation proof is to be had, uses one that expired at most this long ago, for a verifier with a grace. */
  readonly graceSeconds?: number;
  readonly signal?: AbortSignal;
}

export interface Agent {
  readonly provisioning: Provisioning;
  /** The verified contents of the trust bundle; undefined until the device has a bundle. */
  readonly trust: MeshTrust | undefined;
  certificate(): Promise<Certificate | undefined>;
  /**
   * Stores a trust bundle from any source. Returns true if it was newer.
   * @param recovered SHA-256 of the root CA's certificate for recovered keys, confirmed by the owner, since the old
   * keys did not sign them
   * @throws Refusal
   */
  adoptBundle(bundle: Uint8Array, recovered?: Uint8Array): Promise<boolean>;
  /** Asks validators for a newer bundle, and returns whether there was one. @param recovered see `adoptBundle` */
  refreshBundle(validators?: readonly string[], signal?: AbortSignal, recovered?: Uint8Array): Promise<boolean>;
  /** @internal See joining/token-trust.ts. */
  followToken(pins: JoinToken["provisioning"], signal?: AbortSignal): Promise<Uint8Array | undefined>;
  /**
   * Requests a certificate with the manifest key, and stores it. If the device has had a certificate, the same key is
   * certified again by default.
   */
  enrol(options?: EnrolOptions): Promise<Certificate>;
  /** Requests the next certificate with the current one's key, also within the fleet's grace after its expiry. */
  renew(options?: RenewOptions): Promise<Certificate>;
  /** When to renew the current certificate, seconds since 1970; the current time if there is none. */
  renewalTime(): Promise<number>;
  /** Returns the time by which the agent works, in seconds since 1970: the machine's, unless validators have corrected it. */
  now(): number;
  /**
   * Checks the clock, and enrols or renews if that is due. In a fleet with an appraisal policy, it also attests after a
   * boot. Returns the new certificate, if there is one.
   */
  renewIfDue(signal?: AbortSignal): Promise<Certificate | undefined>;
  /**
   * Returns when `renewIfDue` next asks a member for news, in seconds since 1970; Infinity if it does not. A call of
   * `checkStanding` shortly before then takes the place of that request.
   */
  newsTime(): number;
  /** Renews on schedule, and enrols again if a renewal is refused. Resolves when `signal` is aborted. */
  keepCertified(signal: AbortSignal, onEvent?: (event: AgentEvent) => void): Promise<void>;
  /**
   * Requests admission of `account` as this gateway's candidate for the committee; the account submits the result to
   * the ledger.
   * @param account ledger account, 20 bytes
   */
  stand(account: Uint8Array, options?: AskOptions): Promise<SignedAdmission>;
  /**
   * Revokes this device permanently: the committee signs the revocation, and validators submit it to the ledger. Erases its shards.
   * @param reason a name such as `"keyCompromise"`, or its number
   */
  revoke(reason: RevocationReasonName | RevocationReason, options?: AskOptions): Promise<void>;
  /** Returns the newest head of the revocation list, verified. */
  head(signal?: AbortSignal): Promise<SignedDrlHead>;
  /**
   * Returns the newest certificate revocation list for TLS software, verified, DER.
   * @param options `followsStanding` is for a call right after `checkStanding`: it uses that connection, and asks further
   * members only if the list is overdue
   */
  crl(signal?: AbortSignal, options?: { readonly followsStanding?: boolean }): Promise<Uint8Array>;
  /**
   * Waits at validators or a mirror for changes of the list, from the next call of `crl` until `signal` is aborted.
   * Keep calling `crl` regularly: it makes no request while the waiting works, and asks as usual otherwise.
   * @param onNews called when `crl` should be called without delay
   */
  watchCrl(signal: AbortSignal, onNews: () => void): Promise<void>;
  /**
   * Asks whether this device is revoked or held, and follows changes of the committee, the root and the group keys. A
   * device that verifies no peers calls this every few hours instead of `crl`.
   */
  checkStanding(signal?: AbortSignal): Promise<{ readonly isListed: boolean }>;
  /** Returns the last result of `crl`, also after a restart or its expiry. Makes no request. */
  storedCrl(): Promise<Uint8Array | undefined>;
  /**
   * Returns the stored files for TLS software, in PEM; undefined if the device has no X.509 certificate. While it lacks
   * the CA certificate of new group keys, `ca` is its own certificate, under which no peer is accepted.
   */
  tlsFiles(): Promise<TlsFiles | undefined>;
  /** Returns the default issuer of the device's fleet, as members named it with the last certificate. Makes no request. */
  defaultIssuer(): Promise<IssuerName>;
  /** Provides the files of the P-256 issuer (experimental); the code is loaded on first use. */
  twins(): Promise<DeviceTwins>;
  /** Returns an encoded and verified revocation proof for an index, by default this device's. */
  drlProof(options?: {
    index?: number;
    algorithm?: GroupAlgorithm;
    graceSeconds?: number;
    signal?: AbortSignal;
  }): Promise<Uint8Array>;
  /** Answers a verifier's challenge (16 to 64 bytes) with an encoded presentation. */
  prove(challenge: Uint8Array, options?: ProveOptions): Promise<Uint8Array>;
  /**
   * Signs content of at most 1 MiB for `verifyMessage`, or for a contract; text is encoded as UTF-8. Fetches a revocation
   * proof only if the stored one is in the last quarter of its lifetime, or the device has learnt that it is revoked or held.
   */
  signMessage(content: Uint8Array | string, options: MessageOptions): Promise<Uint8Array>;
  /** Returns the machine's source of attestation evidence. @throws SwarmkeepError `no-evidence` */
  evidence(): Promise<MachineEvidence>;
  /**
   * Has the committee judge what this machine runs, and stores the record, also if its verdict is negative.
   * @param policy content of the appraisal policy's file; by default that of the last call, or else the fleet's
   */
  attest(source: EvidenceSource, options?: AskOptions & { readonly policy?: Uint8Array }): Promise<ObtainedRecord>;
  /** Returns the proof of some measurements of the stored record, for `verifyClaimDisclosure`; the others stay hidden. */
  disclose(names: readonly string[], options?: AskOptions): Promise<Uint8Array>;
  /** Proves anonymously that this machine satisfies its appraisal policy (experimental); the code is loaded on first use. */
  anonymous(): Promise<AnonymousCredentials>;
  /** Provides the device's key from its shards; the code is loaded on first use. */
  shards(): Promise<SealingShards>;
  /**
   * Answers devices on local networks while this one has a valid certificate, until `signal` is aborted: hands over its
   * bundle and data about revocations, and relays connections to the committee.
   */
  serveNeighbours(options: NeighbourOptions, signal: AbortSignal): Promise<void>;
  /** Closes connections and the store, and erases keys. */
  close(): Promise<void>;
}

/** Certificates for TLS, in PEM. */
export interface TlsFiles {
  /** The device's own certificate. */
  readonly certificate: string;
  /** The device's certificate and the root's certificate for the group keys. */
  readonly chain: string;
  /** The mesh's own certificate, as a trust anchor. */
  readonly ca: string;
}

/** Events of a long-running agent. */
export type AgentEvent =
  | { readonly event: "certified"; readonly certificate: Certificate }
  | { readonly event: "failed"; readonly error: unknown; readonly nextTry: number };
