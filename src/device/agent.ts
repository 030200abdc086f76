/**
 * The device's agent: requests a certificate from the swarm, renews it, proves possession of it, and revokes it. It
 * needs no account, no gas and no ledger; it finds validators in the committee list of its trust bundle.
 */
import { type Certificate, checkValidity, decodeCertificate, verifyCertificate } from "../ca/core/certificate.js";
import type { MeshTrust } from "../ca/core/bundle.js";
import { type DrlHead, type SignedDrlHead, checkNotRevoked, decodeDrlProof } from "../ca/core/drl.js";
import { verifyCertificateRequest } from "../ca/core/x509/pkcs10.js";
import { makePresentation } from "../ca/core/presentation.js";
import { Refusal } from "../base/encoding/refusal.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { CA_PATH } from "../ca/core/paths.js";
import { GatherError } from "../committee/core/gather.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { COSE_ALG, type GroupAlgorithm, type KeyType, type RevocationReason } from "../base/statements/cose.js";
import type { AnonymousCredentials } from "../attestation/client/anonymous/anonymous.js";
import type { EvidenceSource, ObtainedRecord } from "../attestation/client/attestation.js";
import type { Activate, MachineEvidence } from "../attestation/client/collectors/settings.js";
import { renewalTime } from "../ca/client/device/backoff.js";
import { type SignedAdmission, obtainAdmission } from "../ca/client/device/candidacy.js";
import { openHeadMemory } from "../ca/client/device/head-file.js";
import { type IssuanceOptions, obtainCertificate } from "../ca/client/device/issuance.js";
import type { DeviceKeystore } from "../ca/client/device/keystore.js";
import { Mesh } from "../ca/client/device/mesh.js";
import type { Nearby, NeighbourOptions } from "../ca/nearby/nearby.js";
import { type Transport } from "../ca/client/device/transport.js";
import { finalEnrolment } from "../ca/client/device/early-delivery.js";
import type { Provisioning } from "../ca/client/device/provisioning.js";
import { tooFewAnswers } from "../ca/client/device/refusals.js";
import { CRL_LIMITS, proofPath, revocationReaders } from "../ca/client/device/revocation-data.js";
import { revokeSelf } from "../ca/client/device/revocation.js";
import type { DeviceShards } from "../shards/client/device/shards.js";
import { type DeviceStore, type PemFile, damagedFile } from "../ca/client/device/store.js";
import type { SigningChecks } from "../ca/client/device/swarm-signing.js";
import { deviceCredentials, keepAuthority, namesIn, storedNames } from "../ca/client/device/x509-files.js";

export interface AgentOptions {
  readonly store: DeviceStore;
  readonly keystore: DeviceKeystore;
  readonly transport: Transport;
  /** Local networks to ask (`openNearby`); give its transport as well, to use relays. Closed with the agent. */
  readonly nearby?: Nearby | undefined;
  readonly checks: SigningChecks;
  readonly clock?: Clock;
  readonly random?: () => number;
  /** How this machine shows what it runs, for fleets that require it for each certificate. */
  readonly evidence?: (activate: Activate) => Promise<MachineEvidence>;
}

export interface AskOptions {
  /** Number of rounds with too few valid answers before it gives up; 5 if not given. */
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
  readonly signal?: AbortSignal;
}

export interface Agent {
  readonly provisioning: Provisioning;
  /** Undefined before the first bundle. */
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
  /** Requests a certificate with the manifest key, and stores it. */
  enrol(options?: EnrolOptions): Promise<Certificate>;
  /** Requests the next certificate with the current one's key, also within the fleet's grace after its expiry. */
  renew(options?: RenewOptions): Promise<Certificate>;
  /** When to renew the current certificate, seconds since 1970; the current time if there is none. */
  renewalTime(): Promise<number>;
  /** Renews on schedule, and enrols again if a renewal is refused, until `signal` is aborted. */
  keepCertified(signal: AbortSignal, onEvent?: (event: AgentEvent) => void): Promise<void>;
  /**
   * Requests admission of `account` as this gateway's candidate for the committee; the account submits the result to
   * the ledger.
   * @param account ledger account, 20 bytes
   */
  stand(account: Uint8Array, options?: AskOptions): Promise<SignedAdmission>;
  /** Revokes this device permanently: the swarm signs the revocation, and validators submit it to the ledger. Erases its shards. */
  revoke(reason: RevocationReason, options?: AskOptions): Promise<void>;
  /** Returns the newest head of the revocation list, verified. */
  head(signal?: AbortSignal): Promise<SignedDrlHead>;
  /** Returns the newest certificate revocation list for TLS software, verified, DER. */
  crl(signal?: AbortSignal): Promise<Uint8Array>;
  /** Returns the stored files for TLS software, in PEM; undefined if the device has no X.509 certificate. */
  tlsFiles(): Promise<TlsFiles | undefined>;
  /** Returns an encoded and verified revocation proof for an index, by default this device's. */
  drlProof(options?: { index?: number; algorithm?: GroupAlgorithm; signal?: AbortSignal }): Promise<Uint8Array>;
  /** Answers a verifier's challenge (16 to 64 bytes) with an encoded presentation. */
  prove(challenge: Uint8Array, options?: ProveOptions): Promise<Uint8Array>;
  /** How this machine shows what it runs. @throws SwarmkeepError `no-evidence` */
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
  shards(): Promise<DeviceShards>;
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

const DEFAULT_ATTEMPTS = 5;
/** Refusals after which the machine has itself judged by the policy of its fleet. */
const TO_BE_JUDGED: ReadonlySet<string> = new Set(["attestation-needed", "on-hold"]);
/** Seconds between attempts of a long-running agent after an error. */
const RETRY_SECONDS = 60;
/**
 * Minimum remaining validity of a stapled proof, so that it does not expire before it is verified: a quarter of its
 * lifetime, but at most this many seconds. If heads are valid for 40 s, a device requests a newer one when 10 s are
 * left.
 */
const PROOF_MARGIN_SECONDS = 30;
const proofMargin = ({ issued, expires }: DrlHead): number => Math.min(PROOF_MARGIN_SECONDS, (expires - issued) / 4);

/**
 * @throws errors of reading the store
 * @example
 * ```ts
 * const own = await createAgent({ store, keystore, transport: tlsTransport, checks: await loadChecks() });
 * own.provisioning.index; // => 257
 * ```
 */
export async function createAgent(options: AgentOptions): Promise<Agent> {
  const { store, keystore, transport, nearby, checks, clock = systemClock, random = Math.random } = options;
  const { provisioning } = store;
  const { preSharedKey } = keystore;
  const credentials = deviceCredentials(store, keystore, clock);
  const mesh = await Mesh.open({ store, preSharedKey, credentials, transport, nearby, checks, clock, random });
  const memory = await openHeadMemory(store.headPath);
  const jitter = random();
  const newestCrl = await store.newestCrl();
  const context = { store, mesh, checks, clock, random };
  const readers = revocationReaders(context, memory, newestCrl);

  const certificate = async (): Promise<Certificate | undefined> => {
    const stored = await store.certificate();
    return stored === undefined ? undefined : decodeCertificate(stored);
  };
  const needCertificate = async (): Promise<Uint8Array> => {
    const stored = await store.certificate();
    if (stored !== undefined) return stored;
    throw new SwarmkeepError("this device has no certificate yet", {
      kind: "usage",
      code: "no-certificate",
      advice: "Run `swarmkeep device enroll` first.",
    });
  };
  /** Returns the key of an unfinished request of this kind, so that a restart continues with it. */
  const newKeyFor = async (
    kind: IssuanceOptions["kind"],
    type: KeyType | undefined,
  ): ReturnType<DeviceKeystore["create"]> => {
    const stored = await store.pendingRequest();
    if (stored?.kind === kind && stored.key.type === type && !isSameKey(stored.key, keystore.identity.key)) {
      return keystore.find(stored.key);
    }
    return keystore.create(type as KeyType);
  };
  const common = ({ algorithm, lifetimeSeconds, scope, attempts, signal }: CertificateOptions, was?: Certificate) => ({
    algorithm: algorithm ?? was?.algorithm ?? COSE_ALG.bls,
    lifetimeSeconds: lifetimeSeconds ?? (was && was.expires - was.notBefore) ?? provisioning.lifetimeSeconds,
    scope: scope ?? was?.scope ?? provisioning.scope,
    attempts: attempts ?? DEFAULT_ATTEMPTS,
    signal,
  });
  const x509Options = ({ x509, names }: CertificateOptions, others: readonly string[]): IssuanceOptions["x509"] => {
    if (x509 === false) return { want: "none" };
    const all = [...new Set((names ?? others).map((name) => name.toLowerCase()))].sort();
    return { want: x509 === true || (names?.length ?? 0) > 0 ? "needed" : "wanted", names: all };
  };
  /** Returns the shards if the device has ever used them: others do not load their code. */
  const usedShards = async (): Promise<DeviceShards | undefined> =>
    (await readIfPresent(store.folder.file("shard-map.cbor"))) === undefined ? undefined : agent.shards();
  /** The code `revoked` also stands for a hold. The request for a map tells them apart, and erases after a revocation. */
  const checkShards = async (signal: AbortSignal | undefined): Promise<void> => {
    await (await usedShards())?.map(signal && { signal }).catch(() => undefined);
  };
  const obtain = async (terms: IssuanceOptions): Promise<Uint8Array> => {
    try {
      return await obtainCertificate(context, terms);
    } catch (error) {
      if (error instanceof SwarmkeepError && error.code === "revoked") await checkShards(terms.signal);
      if (!(error instanceof SwarmkeepError) || !TO_BE_JUDGED.has(error.code)) throw error;
      const { obtainAttestedCertificate } = await import("../attestation/client/attested-issuance.js");
      const head = (): Promise<SignedDrlHead> => agent.head(terms.signal);
      const judging = { signer: keystore.identity, evidence: agent.evidence, head };
      return obtainAttestedCertificate(context, terms, error, judging);
    }
  };
  const finish = async (terms: IssuanceOptions, signal: AbortSignal | undefined): Promise<Certificate> => {
    const issued = decodeCertificate(await obtain(terms));
    await keystore.keepOnly([issued.key]);
    if (terms.x509.want !== "none") await keepAuthority(store, mesh, checks.device, signal);
    return issued;
  };

  let shards: DeviceShards | undefined;
  let anonymous: AnonymousCredentials | undefined;
  const agent: Agent = {
    provisioning,
    get trust() {
      return mesh.hasTrust ? mesh.trust : undefined;
    },
    certificate,
    adoptBundle: (bundle, recovered) => mesh.adopt(bundle, recovered),
    refreshBundle: (validators, signal, recovered) => mesh.refresh(validators, signal, recovered),

    async enrol(given = {}) {
      finalEnrolment(store.provisioning);
      const messages = Number(given.algorithm === COSE_ALG.eddsa) + Number(given.x509 !== false);
      await mesh.ensureCurrent(given.validators, given.signal, messages);
      const { csr } = given;
      const { identity } = keystore;
      const certified =
        csr !== undefined
          ? await keystore.find(verifyCertificateRequest(csr, checks.device).key)
          : given.newKey !== undefined
            ? await newKeyFor("enrol", given.newKey)
            : identity;
      const joinMethod = csr === undefined ? provisioning.joinMethod : "csr";
      const isNamed = given.x509 === false || given.names !== undefined;
      const asked = isNamed
        ? []
        : csr === undefined
          ? await storedNames(store, given.scope ?? provisioning.scope)
          : namesIn(csr, { ...provisioning, scope: given.scope ?? provisioning.scope });
      const terms = { kind: "enrol", signer: identity, certified, joinMethod, csr, current: undefined } as const;
      return finish({ ...terms, x509: x509Options(given, asked), ...common(given) }, given.signal);
    },

    async renew(given = {}) {
      const current = await needCertificate();
      await mesh.ensureCurrent([], given.signal);
      const was = decodeCertificate(current);
      const signer = await keystore.find(was.key);
      const certified = given.newKey === undefined ? signer : await newKeyFor("renew", given.newKey);
      const { joinMethod } = provisioning;
      const terms = { kind: "renew", signer, certified, joinMethod, csr: undefined, current } as const;
      const x509 = x509Options(given, await storedNames(store, given.scope ?? was.scope));
      return finish({ ...terms, x509, ...common(given, was) }, given.signal);
    },

    async renewalTime() {
      const current = await certificate();
      return current === undefined ? seconds(clock) : renewalTime(current, jitter);
    },

    async keepCertified(signal, onEvent = () => undefined) {
      while (!signal.aborted) {
        const due = (await agent.renewalTime()) - seconds(clock);
        // In short steps, since a device's clock may be set, or stop while it sleeps.
        if (due > 0) await clock.sleep(1000 * Math.min(due, RETRY_SECONDS), signal);
        if (due > RETRY_SECONDS) continue;
        try {
          onEvent({ event: "certified", certificate: await renewOrEnrol(agent, signal) });
        } catch (error) {
          signal.throwIfAborted();
          onEvent({ event: "failed", error, nextTry: seconds(clock) + RETRY_SECONDS });
          await clock.sleep(1000 * RETRY_SECONDS, signal);
        }
      }
    },

    async revoke(reason, given = {}) {
      await mesh.ensureCurrent([], given.signal);
      const current = await store.certificate();
      const signer = current === undefined ? keystore.identity : await keystore.find(decodeCertificate(current).key);
      const { attempts = DEFAULT_ATTEMPTS, signal } = given;
      await revokeSelf(context, { signer, certificate: current, reason, attempts, signal });
      await (await usedShards())?.erase();
    },

    async stand(account, given = {}) {
      const certificate = await needCertificate();
      await mesh.ensureCurrent([], given.signal);
      const signer = await keystore.find(decodeCertificate(certificate).key);
      const { attempts = DEFAULT_ATTEMPTS, signal } = given;
      return obtainAdmission(context, { account, signer, certificate, attempts, signal });
    },

    async head(signal) {
      await mesh.ensureCurrent([], signal);
      return fetched(() => mesh.fetch(CA_PATH.drlHead, readers.head, signal));
    },

    async crl(signal) {
      await mesh.ensureCurrent([], signal);
      const newest = await fetched(() => mesh.fetch(CA_PATH.crl, readers.crl, signal, CRL_LIMITS));
      await newestCrl.raise(newest.time);
      return newest.body;
    },

    async tlsFiles() {
      const read = async (name: PemFile): Promise<string | undefined> => {
        const content = await store.pemFile(name);
        return content === undefined ? undefined : Buffer.from(content).toString("utf8");
      };
      const files = [await read("certificate"), await read("chain"), await read("ca")];
      const [own, chain, ca] = files;
      return own === undefined || chain === undefined || ca === undefined ? undefined : { certificate: own, chain, ca };
    },

    async drlProof({ index = provisioning.index, algorithm = COSE_ALG.bls, signal } = {}) {
      await mesh.ensureCurrent([], signal);
      const read = (body: Uint8Array): Uint8Array => readers.proof(body, index, algorithm);
      const proof = await fetched(() => mesh.fetch(proofPath(index, algorithm), read, signal));
      try {
        checkNotRevoked(decodeDrlProof(proof), index);
      } catch (error) {
        // The refusal's own advice is for verifiers.
        if (index !== provisioning.index || !(error instanceof Refusal) || error.code !== "revoked") throw error;
        await checkShards(signal);
        const advice =
          "If its machine failed an attestation or missed one, repair it and run `swarmkeep device renew`. Otherwise ask the fleet's registrar.";
        throw new Refusal("revoked", error.message, { advice, cause: error });
      }
      if (index === provisioning.index) await store.saveProof(proof);
      return proof;
    },

    async prove(challenge, { audience, fresh = true, signal } = {}) {
      const encoded = await needCertificate();
      const { key, algorithm, ...fields } = decodeCertificate(encoded);
      checkValidity(fields, seconds(clock));
      // A certificate damaged on disk would be refused by every verifier.
      try {
        verifyCertificate(encoded, mesh.trust, seconds(clock), checks);
      } catch (error) {
        if (error instanceof Refusal && error.code === "bad-signature") throw damagedFile(store.certificatePath, error);
        throw error;
      }
      const stored = await store.proof();
      const lasts =
        stored !== undefined &&
        decodeDrlProof(stored).algorithm === algorithm &&
        decodeDrlProof(stored).head.expires > seconds(clock) + proofMargin(decodeDrlProof(stored).head);
      const drlProof =
        stored !== undefined && lasts && !fresh
          ? stored
          : await agent.drlProof({ algorithm, ...(signal && { signal }) });
      const holder = await keystore.find(key);
      return makePresentation({
        certificate: encoded,
        drlProof,
        challenge,
        audience: audience ?? "",
        key,
        externalAad: mesh.trust.externalAad,
        sign: (message) => holder.sign(message),
      });
    },

    async evidence() {
      if (options.evidence === undefined) {
        throw new SwarmkeepError("this program does not know how to collect evidence of its machine", {
          kind: "usage",
          code: "no-evidence",
          advice: "Open the device with `openDevice`, or give `createAgent` the option `evidence`.",
        });
      }
      const { activated } = await import("../attestation/client/activation.js");
      return options.evidence((tpm, authorities, signal) =>
        activated(context, { tpm, authorities, attempts: DEFAULT_ATTEMPTS, signal }),
      );
    },

    async attest(source, { policy: given, attempts = DEFAULT_ATTEMPTS, signal } = {}) {
      const { obtainRecord } = await import("../attestation/client/attestation.js");
      const { encodePolicy } = await import("../attestation/evidence/policy.js");
      const { parsePolicyFile } = await import("../attestation/evidence/policy-file.js");
      const certificate = await needCertificate();
      const file = given ?? (await store.attestationPolicy());
      const { policyOfRecord } = await import("../attestation/client/attested-issuance.js");
      const policy =
        file === undefined
          ? await policyOfRecord(context, signal)
          : encodePolicy(parsePolicyFile(file, "the appraisal policy"));
      const signer = await keystore.find(decodeCertificate(certificate).key);
      const head = (): Promise<SignedDrlHead> => agent.head(signal);
      const subject = { signer, identity: certificate, key: signer.key };
      const record = await obtainRecord(context, { source, policy, head, ...subject, attempts, signal });
      if (given !== undefined) await store.saveAttestationPolicy(given);
      await store.saveAttestation(record.encoded);
      return record;
    },

    async disclose(names, { attempts = DEFAULT_ATTEMPTS, signal } = {}) {
      const { discloseClaims } = await import("../attestation/client/anonymous/disclosure.js");
      return discloseClaims(context, { names, source: (await agent.evidence()).source, attempts, signal });
    },

    async anonymous() {
      const { createAnonymousCredentials } = await import("../attestation/client/anonymous/anonymous.js");
      const attest = async (signal?: AbortSignal): Promise<unknown> =>
        agent.attest((await agent.evidence()).source, signal && { signal });
      return (anonymous ??= createAnonymousCredentials({ ...context, keystore, attest }));
    },

    async shards() {
      const { createDeviceShards } = await import("../shards/client/device/shards.js");
      shards ??= createDeviceShards({ store, mesh, transport, checks, clock, keystore, credentials });
      return shards;
    },

    async serveNeighbours(given, signal) {
      const { serveNeighbours } = await import("../ca/nearby/neighbour.js");
      await serveNeighbours({ ...context, readers, own: nearby?.own }, given, signal);
    },

    async close() {
      shards?.close();
      mesh.close();
      keystore.close();
      await store.close();
    },
  };
  return agent;
}

/** Errors of a renewal after which the device enrols again with its manifest key. */
const ENROL_AGAIN: ReadonlySet<string> = new Set(["grace-over", "generation-old"]);

async function renewOrEnrol(agent: Agent, signal: AbortSignal): Promise<Certificate> {
  if ((await agent.certificate()) === undefined) return agent.enrol({ signal });
  try {
    return await agent.renew({ signal });
  } catch (error) {
    const refused = error instanceof SwarmkeepError || error instanceof Refusal;
    if (refused && ENROL_AGAIN.has(error.code)) return agent.enrol({ signal });
    throw error;
  }
}

async function fetched<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    throw error instanceof GatherError ? tooFewAnswers(error) : error;
  }
}
