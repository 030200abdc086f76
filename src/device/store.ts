/**
 * A device's data: public facts, each in its own file that is replaced atomically, so that the device may lose power at any moment.
 * Secrets are in the keystore (`keystore.ts`).
 *
 * ```
 * provisioning.json   data from the factory (provisioning.ts)
 * join.json           digests of the join tokens that it has used (joining/used-tokens.ts)
 * bundle.cbor         the newest trust bundle, verified before it was stored
 * certificate.cbor    the current certificate
 * certificate.pem     the same for TLS software (X.509), if the fleet is eligible
 * chain.pem           that certificate and the root's cross-certificate, for TLS servers and clients
 * company-chain.cbor  the certificates up to a company's root, which then follow in chain.pem (company-chain.ts)
 * company-change.txt  when it last fetched a company chain that calls for a renewal
 * ca.pem              the mesh's own certificate, for software that trusts only this mesh
 * link.pem            the certificate of the previous group key by the next one, from the last re-key
 * root.pem            the root certificate, for software that trusts everything certified by the root
 * proof.cbor          the newest revocation proof for this device, to be stapled
 * uses-proofs         empty; has the running agent keep that proof fresh (proof-keeper.ts)
 * listed.txt          the last sign that this device is revoked or held (own-listing.ts)
 * request.json        the pending certificate request, stored before it is sent
 * shortened.txt       the wanted lifetime, if members have granted less (corrected-terms.ts)
 * head.json           the newest revocation head seen
 * head.json.d         what is known of the revocation list, shared by the agent and commands (head-file.ts)
 * crl.der             an X.509 revocation list (stored-crl.ts)
 * crl-changes.cbor, crl-latest.cbor  the changes from that list to the newest one
 * crl-time.json       time of the newest X.509 revocation list seen
 * attestation.cbor    the newest record of what this machine runs
 * attestation-policy.json  the appraisal policy for it, as the registrar wrote it
 * activation.cbor     the swarm's statement about the attestation key of this machine's TPM
 * evidence.json       how this machine collects evidence (machine/machine-choices.ts)
 * key-in-tpm          empty; has every certificate issued for the key in the TPM
 * unfinished-evidence.json, unfinished-key-in-tpm  the same two, from an enrolment that another command may finish
 * boot.json           the boot of the last attestation (attestation/boots.ts)
 * fleet-policy.cbor   the fleet's appraisal policy at that attestation (attestation/own-appraisal.ts)
 * commitments.cbor    commitments of members for the next certificate (ahead.ts)
 * default-issuer.txt  the default issuer of its fleet, if that has chosen one; certificates/device-twins.ts lists more files
 * x509-postponed.json  a request for X.509 that waits until the root has certified the group keys
 * forms.json          the further files that `device run` writes to each output folder
 * latencies.json      response times of validators in milliseconds, by seat
 * certified.json      accounts of validators that have shown a certificate of the swarm: it is then always required
 * ```
 */
import { rm } from "node:fs/promises";
import { join } from "node:path";

import { bytesToHex } from "@noble/hashes/utils.js";

import * as v from "../base/encoding/schema.js";
import { decodeAttestationRecord } from "../ca/core/attestation-record.js";
import { accessOf } from "../base/runtime/file-access.js";
import { decodeBundle } from "../ca/core/bundle.js";
import { decodeCommitteeList } from "../ca/core/committee-list.js";
import { decodeCertificate } from "../ca/core/certificate.js";
import type { DeviceKey } from "../base/encoding/cose-key.js";
import { decodeDrlProof } from "../ca/core/drl.js";
import { PUBLIC_FILE, readIfPresent, readLimited, syncFolder, writeAtomically } from "../base/runtime/atomic-file.js";
import { type DataFolder, hasDataFolder, openDataFolder, openSharedFolder } from "../base/runtime/data-folder.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { HighMark } from "../base/runtime/high-mark.js";
import { failpoint } from "../base/runtime/failpoint.js";
import { COSE_ALG, type GroupAlgorithm, KEY_TYPE } from "../base/statements/cose.js";
import {
  MAXIMUM_PROVISIONING_LENGTH,
  type Provisioning,
  decodeProvisioning,
  encodeProvisioning,
  DEVICE_ROLE,
} from "../ca/client/provisioning/provisioning.js";

/** Name of the memory of revocation heads in a device's folder. */
export const HEAD_FILE = "head.json";

/** The pending certificate request, which is repeated unchanged after a crash. */
export interface PendingRequest {
  readonly kind: "enrol" | "renew";
  readonly period: number;
  readonly k: number;
  readonly notBefore: number;
  readonly expires: number;
  readonly scope: string;
  readonly algorithm: GroupAlgorithm;
  /** The key to certify. */
  readonly key: DeviceKey;
  /** Additional names of the X.509 certificate; undefined if none is requested. */
  readonly x509Names: readonly string[] | undefined;
}

/** Stored data that keeps older data out, and has to go if the mesh's time goes back. */
export interface DatedData {
  /** Seconds since 1970. */
  readonly date: number;
  drop(): Promise<void>;
}

/** PEM files for TLS software. */
export const PEM_FILES = ["certificate", "chain", "ca", "link", "root"] as const;
export type PemFile = (typeof PEM_FILES)[number];

export interface DeviceStore {
  readonly folder: DataFolder;
  /** Whether it was opened without the folder's lock. */
  readonly isShared?: boolean;
  readonly provisioning: Provisioning;
  /**
   * Reads the stored trust bundle, if there is one.
   * @throws SwarmkeepError `device-folder-damaged`, like the other methods that read
   */
  bundle(): Promise<Uint8Array | undefined>;
  saveBundle(bundle: Uint8Array): Promise<void>;
  certificate(): Promise<Uint8Array | undefined>;
  /** Stores the certificate, and then removes the request for it. */
  saveCertificate(certificate: Uint8Array): Promise<void>;
  pemFile(name: PemFile): Promise<Uint8Array | undefined>;
  /** Undefined removes the file. Other users can read it: TLS software runs under its own accounts. */
  savePemFile(name: PemFile, content: string | undefined): Promise<void>;
  proof(): Promise<Uint8Array | undefined>;
  saveProof(proof: Uint8Array): Promise<void>;
  /** The newest attestation record. */
  attestation(): Promise<Uint8Array | undefined>;
  saveAttestation(record: Uint8Array): Promise<void>;
  /** The appraisal policy's file, unchanged. */
  attestationPolicy(): Promise<Uint8Array | undefined>;
  saveAttestationPolicy(policy: Uint8Array): Promise<void>;
  /** The committee's statement about the TPM's attestation key, not verified. */
  activation(): Promise<Uint8Array | undefined>;
  saveActivation(activation: Uint8Array): Promise<void>;
  pendingRequest(): Promise<PendingRequest | undefined>;
  savePendingRequest(request: PendingRequest): Promise<void>;
  latencies(): Promise<Map<number, number>>;
  /** `Infinity` for a member that failed. */
  saveLatencies(latencies: ReadonlyMap<number, number>): Promise<void>;
  /** Accounts, 40 hexadecimal digits each. @throws SwarmkeepError `device-folder-damaged` */
  certifiedMembers(): Promise<ReadonlySet<string>>;
  saveCertifiedMembers(accounts: ReadonlySet<string>): Promise<void>;
  /**
   * Time of the newest X.509 revocation list seen, seconds since 1970. @throws SwarmkeepError `device-folder-damaged`
   */
  newestCrl(): Promise<HighMark>;
  readonly bundlePath: string;
  readonly certificatePath: string;
  /** Path of the stored revocation head (`head-file.ts`). */
  readonly headPath: string;
  close(): Promise<void>;
}

/**
 * Creates the folder of a new device.
 * @param storeSecret seals the device's secret. The provisioning file is written last, which completes the device
 * @throws SwarmkeepError `device-exists` if there is one already, and those of data folders
 * @example
 * ```ts
 * const created = await createDeviceStore(folder, provisioning, async (data) => {
 *   (await createSealedKeystore(data, passphrase, secret)).close();
 * });
 * await created.certificate(); // => undefined
 * await created.close();
 * ```
 */
export async function createDeviceStore(
  path: string,
  provisioning: Provisioning,
  storeSecret: (folder: DataFolder) => Promise<void>,
): Promise<DeviceStore> {
  const folder = await openDataFolder(path, DEVICE_ROLE);
  try {
    if ((await readIfPresent(folder.file("provisioning.json"))) !== undefined) {
      throw new SwarmkeepError(`${folder.path} already holds a device`, {
        kind: "usage",
        code: "device-exists",
        advice: "Choose another folder with --data; a device is never overwritten.",
        details: { path: folder.path },
      });
    }
    await storeSecret(folder);
    failpoint("device.before-provisioning");
    await writeAtomically(folder.file("provisioning.json"), encodeProvisioning(provisioning));
    return storeOf(folder, provisioning);
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/**
 * Reads a provisioning file. @throws SwarmkeepError `bad-provisioning`, and those of files
 * @example
 * ```ts
 * (await readProvisioning(`${deviceFolder}/provisioning.json`)).index; // => 257
 * ```
 */
export async function readProvisioning(file: string): Promise<Provisioning> {
  return decodeProvisioning(await readLimited(file, MAXIMUM_PROVISIONING_LENGTH), file);
}

/** The subfolder for joint shards, which has a lock of its own. */
export const JOINT_FOLDER = "joint";

/**
 * Opens an existing device's data folder.
 * @param options `isShared` takes no lock, for an agent that only signs messages or uses joint shards: the bundle, proof
 *   and facts about validators that it learns are not stored
 * @throws SwarmkeepError `no-device`, `bad-provisioning`, and those of data folders.
 * @example
 * ```ts
 * const opened = await openDeviceStore(deviceFolder);
 * opened.provisioning.index; // => 257
 * await opened.close();
 * ```
 */
export async function openDeviceStore(
  path: string,
  options: { readonly isShared?: boolean } = {},
): Promise<DeviceStore> {
  const { isShared = false } = options;
  if (!(await hasDataFolder(path))) throw noDevice(path);
  const folder = isShared
    ? await openSharedFolder(path, DEVICE_ROLE)
    : await openDataFolder(path, DEVICE_ROLE, ([name]) => name !== JOINT_FOLDER);
  try {
    const file = folder.file("provisioning.json");
    const content = await readIfPresent(file);
    if (content === undefined) throw noDevice(path);
    const store = storeOf(folder, decodeProvisioning(content, file));
    if (!isShared) return store;
    const skip = async (): Promise<void> => undefined;
    return { ...store, isShared, saveBundle: skip, saveProof: skip, saveLatencies: skip, saveCertifiedMembers: skip };
  } catch (error) {
    await folder.close();
    throw error;
  }
}

/** Files that can be read without the passphrase, also while an agent uses the folder. */
export interface DeviceFiles {
  readonly provisioning: Provisioning;
  readonly bundle: Uint8Array | undefined;
  readonly certificate: Uint8Array | undefined;
  /** The X.509 certificate, in PEM. */
  readonly x509: Uint8Array | undefined;
  readonly proof: Uint8Array | undefined;
  readonly pendingRequest: PendingRequest | undefined;
}

/**
 * Needs no lock, since files are replaced atomically. @throws SwarmkeepError `no-device`, `bad-provisioning`
 * @example
 * ```ts
 * (await readDeviceFiles(deviceFolder)).certificate; // => undefined
 * ```
 */
export async function readDeviceFiles(path: string): Promise<DeviceFiles> {
  const read = (name: string): Promise<Uint8Array | undefined> => readIfPresent(join(path, name));
  const content = await read("provisioning.json");
  if (content === undefined) throw noDevice(path);
  const request = await read("request.json");
  return {
    provisioning: decodeProvisioning(content, join(path, "provisioning.json")),
    bundle: await readSound(join(path, "bundle.cbor"), decodeWholeBundle),
    certificate: await readSound(join(path, "certificate.cbor"), decodeCertificate),
    x509: await read("certificate.pem"),
    proof: await readSound(join(path, "proof.cbor"), decodeDrlProof),
    pendingRequest: request === undefined ? undefined : parseRequest(join(path, "request.json"), request),
  };
}

function noDevice(path: string): SwarmkeepError {
  return new SwarmkeepError(`there is no device in ${path}`, {
    kind: "usage",
    code: "no-device",
    advice:
      "Run `swarmkeep device join --token-file FILE` or `swarmkeep device init DELIVERY` first, or give its folder with --data.",
    details: { path },
  });
}

function storeOf(folder: DataFolder, provisioning: Provisioning): DeviceStore {
  const paths = {
    bundle: folder.file("bundle.cbor"),
    certificate: folder.file("certificate.cbor"),
    proof: folder.file("proof.cbor"),
    attestation: folder.file("attestation.cbor"),
    attestationPolicy: folder.file("attestation-policy.json"),
    activation: folder.file("activation.cbor"),
    request: folder.file("request.json"),
    latencies: folder.file("latencies.json"),
    certified: folder.file("certified.json"),
    crl: folder.file("crl-time.json"),
  };
  return {
    folder,
    provisioning,
    bundlePath: paths.bundle,
    certificatePath: paths.certificate,
    headPath: folder.file(HEAD_FILE),
    bundle: () => readSound(paths.bundle, decodeWholeBundle),
    saveBundle: (bundle) => writeAtomically(paths.bundle, bundle),
    certificate: () => readSound(paths.certificate, decodeCertificate),
    async saveCertificate(certificate) {
      failpoint("device.before-certificate");
      await writeAtomically(paths.certificate, certificate);
      failpoint("device.after-certificate");
      await rm(paths.request, { force: true });
      await syncFolder(folder.path);
    },
    pemFile: (name) => readIfPresent(folder.file(`${name}.pem`)),
    async savePemFile(name, content) {
      failpoint("device.before-pem");
      const path = folder.file(`${name}.pem`);
      if (content === undefined) await rm(path, { force: true });
      else await writeAtomically(path, content, (await accessOf(path)) ?? PUBLIC_FILE);
    },
    proof: () => readSound(paths.proof, decodeDrlProof),
    saveProof: (proof) => writeAtomically(paths.proof, proof),
    attestation: () => readSound(paths.attestation, decodeAttestationRecord),
    saveAttestation: (record) => writeAtomically(paths.attestation, record, PUBLIC_FILE),
    attestationPolicy: () => readIfPresent(paths.attestationPolicy),
    saveAttestationPolicy: (policy) => writeAtomically(paths.attestationPolicy, policy),
    activation: () => readIfPresent(paths.activation),
    saveActivation: (activation) => writeAtomically(paths.activation, activation),
    async pendingRequest() {
      const content = await readIfPresent(paths.request);
      return content === undefined ? undefined : parseRequest(paths.request, content);
    },
    async savePendingRequest(request) {
      failpoint("device.before-request");
      const { key, ...fields } = request;
      const keyFields = { type: key.type, bytes: bytesToHex(key.bytes) };
      await writeAtomically(paths.request, `${JSON.stringify({ ...fields, key: keyFields })}\n`);
      failpoint("device.after-request");
    },
    async latencies() {
      const content = await readIfPresent(paths.latencies);
      return new Map(content === undefined ? [] : parseLatencies(content));
    },
    saveLatencies(latencies) {
      // JSON cannot represent Infinity.
      const entries = [...latencies].map(([seat, milliseconds]) => [
        seat,
        Number.isFinite(milliseconds) ? Math.round(milliseconds) : null,
      ]);
      return writeAtomically(paths.latencies, `${JSON.stringify(entries)}\n`);
    },
    async certifiedMembers() {
      const content = await readIfPresent(paths.certified);
      return new Set(content === undefined ? [] : parseAccounts(paths.certified, content));
    },
    saveCertifiedMembers: (accounts) => writeAtomically(paths.certified, `${JSON.stringify([...accounts])}\n`),
    newestCrl: () => HighMark.open(paths.crl, (cause) => damagedFile(paths.crl, cause)),
    close: () => folder.close(),
  };
}

/** Checks that a bundle can be decoded, including the committee list, which `decodeBundle` leaves encoded. */
function decodeWholeBundle(content: Uint8Array): void {
  const { committeeList } = decodeBundle(content);
  if (committeeList !== undefined) decodeCommitteeList(committeeList);
}

/** Returns a file's content if it can be decoded: a device's disk may be damaged. */
async function readSound(path: string, decode: (content: Uint8Array) => unknown): Promise<Uint8Array | undefined> {
  const content = await readIfPresent(path);
  if (content === undefined) return undefined;
  try {
    decode(content);
  } catch (cause) {
    throw damagedFile(path, cause);
  }
  return content;
}

/**
 * The error for a file of the device's folder with invalid content.
 * @example
 * ```ts
 * damagedFile("bundle.cbor", new Error("not CBOR")).code; // => "device-folder-damaged"
 * ```
 */
export function damagedFile(path: string, cause: unknown): SwarmkeepError {
  const problem = typeof cause === "string" ? `: ${cause}` : "";
  return new SwarmkeepError(`${path} has invalid content${problem}`, {
    kind: "environment",
    code: "device-folder-damaged",
    advice: "Remove the file: the device requests its content again.",
    details: { path },
    cause,
  });
}

const REQUEST = v.looseObject({
  kind: v.oneOf(["enrol", "renew"]),
  ...v.each(["period", "k", "notBefore", "expires"], v.count),
  scope: v.string(),
  algorithm: v.oneOf([COSE_ALG.bls, COSE_ALG.eddsa]),
  key: v.object({ type: v.oneOf([KEY_TYPE.ed25519, KEY_TYPE.p256]), bytes: v.bytes() }),
  x509Names: v.optional(v.strings),
});
const ACCOUNTS = v.array(v.text("an account", /^[0-9a-f]{40}$/));
/** JSON writes an infinite latency as null. */
const LATENCIES = v.array(v.tuple([v.safeInteger, v.fallback(v.number(), Infinity)]));

function parseRequest(path: string, content: Uint8Array): PendingRequest {
  const request = v.readJson(REQUEST, content, (problem) => damagedFile(path, problem));
  return { ...request, x509Names: request.x509Names };
}

function parseAccounts(path: string, content: Uint8Array): string[] {
  return v.readJson(ACCOUNTS, content, (problem) => damagedFile(path, problem));
}

/** Response times only affect the order of requests, so unreadable ones are ignored. */
function parseLatencies(content: Uint8Array): [number, number][] {
  return v.tryJson(LATENCIES, content) ?? [];
}
