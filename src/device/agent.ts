/**
 * The device's agent: requests a certificate from the swarm, renews it, proves possession of it, and revokes it. It
 * needs no account, no gas and no ledger; it finds validators in the committee list of its trust bundle.
 */
import { randomBytes } from "@noble/hashes/utils.js";

import type { MeshTrust } from "../ca/core/bundle.js";
import {
  type Certificate,
  checkCertificateSignature,
  checkValidity,
  decodeCertificate,
} from "../ca/core/certificate.js";
import { type DrlHead, type SignedDrlHead, checkNotRevoked, decodeDrlProof } from "../ca/core/drl.js";
import { HeadMemory } from "../ca/core/head-memory.js";
import { verifyCertificateRequest } from "../ca/core/x509/pkcs10.js";
import { makePresentation } from "../ca/core/presentation.js";
import { MESSAGE_ID_LENGTH, signMessage } from "../ca/core/signed-message.js";
import { keysOf } from "../committee/core/succession.js";
import { equalBytes } from "../base/crypto/bytes.js";
import { Refusal } from "../base/encoding/refusal.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { CA_PATH } from "../ca/core/paths.js";
import { GatherError } from "../committee/core/gather.js";
import { readIfPresent } from "../base/runtime/atomic-file.js";
import { seconds, systemClock } from "../base/runtime/clock.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { COSE_ALG, type GroupAlgorithm, type KeyType } from "../base/statements/cose.js";
import { revocationReason } from "../base/statements/revocation-reason.js";
import type { AnonymousCredentials } from "../attestation/client/anonymous/anonymous.js";
import { renewalTime } from "../ca/client/device/backoff.js";
import { obtainAdmission } from "../ca/client/device/candidacy.js";
import { openHeadMemory } from "../ca/client/device/head-file.js";
import { type IssuanceOptions, obtainCertificate } from "../ca/client/device/issuance.js";
import type { DeviceKeystore } from "../ca/client/device/keystore.js";
import { Mesh } from "../ca/client/device/mesh.js";
import { finalEnrolment } from "../ca/client/device/early-delivery.js";
import { tooFewAnswers } from "../ca/client/device/refusals.js";
import { CRL_LIMITS, proofPath, proofWithin, revocationReaders } from "../ca/client/device/revocation-data.js";
import { LISTING_FILE, clearListing, readListing, recordListing } from "../ca/client/device/own-listing.js";
import { revokeSelf } from "../ca/client/device/revocation.js";
import type { SealingShards } from "../sealing/client/device.js";
import { type PemFile, damagedFile } from "../ca/client/device/store.js";
import { deviceCredentials, keepAuthority, namesIn, storedNames } from "../ca/client/device/x509-files.js";
import { OfferedNames, obtainWithOwnNames } from "../ca/client/device/offered-names.js";
import { DefaultIssuer } from "../ca/client/issuer/default-issuer.js";
import type { DeviceTwins } from "../ca/client/issuer/device-twins.js";
import type { Agent, AgentOptions, CertificateOptions } from "./agent-interface.js";
import { expectDeviceKey } from "../base/encoding/certified-key.js";

export type * from "./agent-interface.js";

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
const quarterOfLifetime = ({ issued, expires }: DrlHead): number => (expires - issued) / 4;
const proofMargin = (head: DrlHead): number => Math.min(PROOF_MARGIN_SECONDS, quarterOfLifetime(head));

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
  const defaultIssuer = new DefaultIssuer(store.folder.file("default-issuer.txt"));
  const offeredNames = new OfferedNames(store.folder.file("own-names.txt"));
  const onAnswer: DefaultIssuer["hear"] = (seat, answer) => {
    defaultIssuer.hear(seat, answer);
    offeredNames.hear(seat, answer);
  };
  const mesh = await Mesh.open({
    store,
    preSharedKey,
    credentials,
    transport,
    nearby,
    checks,
    clock,
    random,
    onAnswer,
  });
  const onDisk = await openHeadMemory(store.headPath);
  const memory = store.isShared === true ? new HeadMemory(onDisk.mark, () => undefined) : onDisk;
  const jitter = random();
  const listingPath = store.folder.file(LISTING_FILE);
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
  /** The certificate that was verified last, so that a message costs no pairing. */
  let intact: { readonly encoded: Uint8Array; readonly trust: MeshTrust } | undefined;
  const validCertificate = async (): Promise<Certificate & { readonly encoded: Uint8Array }> => {
    const encoded = await needCertificate();
    const decoded = decodeCertificate(encoded);
    checkValidity(decoded, seconds(clock));
    const { trust } = mesh;
    const keys = keysOf(decoded.generation, trust, seconds(clock));
    if (intact?.trust !== trust || !equalBytes(intact.encoded, encoded)) {
      // A certificate damaged on disk would be refused by every verifier.
      try {
        checkCertificateSignature(decoded, { ...trust, keys }, checks);
      } catch (error) {
        throw error instanceof Refusal ? damagedFile(store.certificatePath, error) : error;
      }
      intact = { encoded, trust };
    }
    return { ...decoded, encoded };
  };
  /** Returns the stored revocation proof if it is valid for more than `margin` seconds. */
  const storedProof = async (
    algorithm: GroupAlgorithm,
    margin: (head: DrlHead) => number,
  ): Promise<Uint8Array | undefined> => {
    const stored = await store.proof();
    if (stored === undefined) return undefined;
    const proof = decodeDrlProof(stored);
    return proof.algorithm === algorithm && proof.head.expires > seconds(clock) + margin(proof.head)
      ? stored
      : undefined;
  };
  /** Same as `storedProof`, but a device that has learnt of its revocation or hold has to ask for a new proof. */
  const reusableProof: typeof storedProof = async (algorithm, margin) =>
    (await readListing(listingPath)) === undefined ? storedProof(algorithm, margin) : undefined;
  const ownProof = (algorithm: GroupAlgorithm, grace: number | undefined, signal: AbortSignal | undefined) =>
    proofWithin(
      grace,
      (graceSeconds) => agent.drlProof({ algorithm, graceSeconds, ...(signal && { signal }) }),
      (graceSeconds) => storedProof(algorithm, () => -graceSeconds),
      signal,
    );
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
  const usedShards = async (): Promise<SealingShards | undefined> =>
    (await readIfPresent(store.folder.file("shard-map.cbor"))) === undefined ? undefined : agent.shards();
  /** Records the code `revoked`, which also stands for a hold. The request for a map tells them apart, and erases after a revocation. */
  const noteListing = async (signal: AbortSignal | undefined): Promise<void> => {
    if (store.isShared === true) return;
    await recordListing(listingPath, seconds(clock));
    await (await usedShards())?.map(signal && { signal }).catch(() => undefined);
  };
  const obtain = async (terms: IssuanceOptions): Promise<Uint8Array> => {
    try {
      return await obtainCertificate(context, terms);
    } catch (error) {
      if (error instanceof SwarmkeepError && error.code === "revoked") await noteListing(terms.signal);
      if (!(error instanceof SwarmkeepError) || !TO_BE_JUDGED.has(error.code)) throw error;
      const { obtainAttestedCertificate } = await import("../attestation/client/attested-issuance.js");
      const head = (): Promise<SignedDrlHead> => agent.head(terms.signal);
      const judging = { signer: keystore.identity, evidence: agent.evidence, head };
      return obtainAttestedCertificate(context, terms, error, judging);
    }
  };
  const finish = async (terms: IssuanceOptions, signal: AbortSignal | undefined): Promise<Certificate> => {
    const issued = decodeCertificate(await obtainWithOwnNames(offeredNames, () => mesh.quorum.f, terms, obtain));
    await keystore.keepOnly([issued.key]);
    await clearListing(listingPath, Infinity);
    await defaultIssuer.settle(mesh.quorum.f);
    if (terms.x509.want !== "none") await keepAuthority(store, mesh, checks.device, signal);
    return issued;
  };

  let shards: SealingShards | undefined;
  let twins: DeviceTwins | undefined;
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
          ? await keystore.find(expectDeviceKey(verifyCertificateRequest(csr, checks.device).key))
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

    async revoke(nameOrNumber, given = {}) {
      const reason = revocationReason(nameOrNumber);
      await mesh.ensureCurrent([], given.signal);
      const current = await store.certificate();
      const signer = current === undefined ? keystore.identity : await keystore.find(decodeCertificate(current).key);
      const { attempts = DEFAULT_ATTEMPTS, signal } = given;
      await revokeSelf(context, { signer, certificate: current, reason, attempts, signal });
      await recordListing(listingPath, "revoked");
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

    defaultIssuer: () => defaultIssuer.name(),

    async twins() {
      const { DeviceTwins } = await import("../ca/client/issuer/device-twins.js");
      return (twins ??= new DeviceTwins(context));
    },

    async drlProof({ index = provisioning.index, algorithm = COSE_ALG.bls, graceSeconds, signal } = {}) {
      await mesh.ensureCurrent([], signal);
      const read = (body: Uint8Array): Uint8Array => readers.proof(body, index, algorithm, graceSeconds);
      const proof = await fetched(() => mesh.fetch(proofPath(index, algorithm), read, signal));
      try {
        checkNotRevoked(decodeDrlProof(proof), index);
      } catch (error) {
        // The refusal's own advice is for verifiers.
        if (index !== provisioning.index || !(error instanceof Refusal) || error.code !== "revoked") throw error;
        await noteListing(signal);
        const advice =
          "A revocation is permanent: the device has to be registered again. A hold ends when the fleet's registrar releases it or, after a failed or missed attestation, with a repair and `swarmkeep device renew`.";
        throw new Refusal("revoked", error.message, { advice, cause: error });
      }
      if (index !== provisioning.index) return proof;
      await store.saveProof(proof);
      if (store.isShared !== true) await clearListing(listingPath, decodeDrlProof(proof).head.issued);
      return proof;
    },

    async prove(challenge, { audience, fresh = true, graceSeconds, signal } = {}) {
      const { encoded, key, algorithm } = await validCertificate();
      const drlProof =
        (fresh ? undefined : await storedProof(algorithm, proofMargin)) ??
        (await ownProof(algorithm, graceSeconds, signal));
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

    async signMessage(content, { audience, offline = false, graceSeconds = 0, signal }) {
      const { encoded, key, algorithm } = await validCertificate();
      const drlProof = offline
        ? await storedProof(algorithm, () => -graceSeconds)
        : ((await reusableProof(algorithm, quarterOfLifetime)) ?? (await ownProof(algorithm, graceSeconds, signal)));
      const holder = await keystore.find(key);
      return signMessage({
        content,
        audience,
        signedAt: seconds(clock),
        id: randomBytes(MESSAGE_ID_LENGTH),
        certificate: encoded,
        drlProof,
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
      return options.evidence((wanted, signal) =>
        activated(context, { ...wanted, attempts: DEFAULT_ATTEMPTS, signal }),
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
      const { createSealingShards } = await import("../sealing/client/device.js");
      shards ??= createSealingShards({ store, mesh, transport, checks, clock, keystore, credentials });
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
