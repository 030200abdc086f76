/** Finds a TPM's endorsement certificates and their keys: "TCG EK Credential Profile for TPM Family 2.0", section 2.2.1. */
import type { KeyObject } from "node:crypto";

import { concatBytes } from "../../../base/crypto/bytes.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import type { TpmCredential } from "../../evidence/tpm/make-credential.js";
import { type TpmKey, parsePublicArea } from "../../evidence/tpm/structures.js";
import { certificatesIn, unlessRefused } from "../../evidence/vendor-certificate.js";
import {
  type EndorsementTemplate,
  HIGH_RANGE,
  LOW_RANGE,
  parseEndorsementTemplate,
  templateTypeOf,
  uniqueFile,
  withNonce,
} from "./endorsement-templates.js";
import { failedFor } from "./tpm-failures.js";
import { ENDORSEMENT_PASSWORD, OWNER_PASSWORD, type TpmSession } from "./tpm-session.js";

const LOW_CERTIFICATES: ReadonlySet<number> = new Set([0x01c0_0002, 0x01c0_000a]);
/**
 * Whether an NV index is in the profile's "high range". There, certificates have even indices, and the next index may
 * contain the key's template.
 */
const isInHighRange = (index: number): boolean => index >= 0x01c0_0012 && index < 0x01c0_0100;
const isOfChain = (index: number): boolean => index >= 0x01c0_0100 && index <= 0x01c0_01ff;
/** The persistent handle range of endorsement keys ("Registry of Reserved TPM 2.0 Handles and Localities", 2.3.1). */
const isEndorsementHandle = (handle: number): boolean => handle >= 0x8101_0000 && handle <= 0x8101_00ff;
/** The head of files with credentials in tpm2-tools: a magic number and version 1. */
const CREDENTIAL_HEAD = Uint8Array.of(0xba, 0xdc, 0xc0, 0xde, 0, 0, 0, 1);

const hex = (number: number): string => `0x${number.toString(16)}`;

/**
 * Reads an NV index. Authorises with the index's own empty password, as the profile provides, or else as the TPM's
 * owner.
 */
async function readIndex(session: TpmSession, index: number): Promise<Uint8Array> {
  const args = [hex(index), "-o", session.path("index")];
  try {
    await session.run("tpm2_nvread", ...args).catch((error: unknown) => {
      if (!failedFor(error, "password", "lockout", "unknown")) throw error;
      return session.run("tpm2_nvread", ...args, "-C", "o", "-P", OWNER_PASSWORD);
    });
  } catch (error) {
    // An index that was defined but never written must not hide the others.
    if (failedFor(error, "unknown")) return new Uint8Array();
    throw error;
  }
  return session.read("index");
}

/** Another program may have stored something else in an index. */
const certificatesOf = (content: Uint8Array): readonly Uint8Array[] =>
  unlessRefused(() => certificatesIn(content)) ?? [];

/** The certificates stored in a TPM, in DER. */
export interface StoredCertificates {
  /** Endorsement key certificates, starting with the low range of NV indices. */
  readonly certificates: readonly Uint8Array[];
  /** The manufacturer's CA certificates. */
  readonly issuers: readonly Uint8Array[];
}

export async function storedCertificates(session: TpmSession): Promise<StoredCertificates> {
  const certificates: Uint8Array[] = [];
  const chain: Uint8Array[] = [];
  for (const index of await session.handles("nv-index")) {
    if (isOfChain(index)) chain.push(await readIndex(session, index));
    else if (LOW_CERTIFICATES.has(index) || (isInHighRange(index) && index % 2 === 0)) {
      certificates.push(...certificatesOf(await readIndex(session, index)).slice(0, 1));
    }
  }
  // A certificate of the chain may continue in the next index, or be followed by padding.
  return { certificates, issuers: [concatBytes(...chain), ...chain.slice(1)].flatMap(certificatesOf) };
}

/** Returns the manufacturer's own templates, and the default ones. */
async function templates(session: TpmSession): Promise<readonly EndorsementTemplate[]> {
  const indices = await session.handles("nv-index");
  const stored = async (index: number): Promise<EndorsementTemplate | undefined> => {
    const content = indices.includes(index) ? await readIndex(session, index) : undefined;
    return content && unlessRefused(() => parseEndorsementTemplate(content));
  };
  const found: (EndorsementTemplate | undefined)[] = [];
  for (const index of indices.filter((one) => isInHighRange(one) && one % 2 === 1)) found.push(await stored(index));
  for (const { template: usual, nonceIndex, templateIndex } of LOW_RANGE) {
    const own = await stored(templateIndex);
    if (indices.includes(nonceIndex)) found.push(withNonce(own ?? usual, await readIndex(session, nonceIndex)));
    found.push(own, usual);
  }
  return [...found.filter((one) => one !== undefined), ...HIGH_RANGE];
}

export interface EndorsementKey {
  /** TPM2B_PUBLIC. */
  readonly area: Uint8Array;
  /** The key's persistent handle, or its saved context, which is valid until the TPM is reset. */
  readonly place: string | Uint8Array;
}

const parsed = (area: Uint8Array): TpmKey => parsePublicArea(area, "endorsement key", "the endorsement key");

/** Returns the TPM's key with this public key: a persistent one, or else one from a template. @throws SwarmkeepError `no-endorsement-key` */
export async function findEndorsementKey(session: TpmSession, key: KeyObject): Promise<EndorsementKey> {
  const type = templateTypeOf(key);
  const isWanted = (area: Uint8Array): boolean => {
    const found = unlessRefused(() => parsed(area).key);
    return found !== undefined && templateTypeOf(found) === type && found.equals(key);
  };
  for (const handle of (await session.handles("persistent")).filter(isEndorsementHandle).map(hex)) {
    const area = await session.publicArea(handle);
    if (area !== undefined && isWanted(area)) return { area, place: handle };
  }
  for (const template of (await templates(session)).filter((one) => one.type === type)) {
    const { symmetricBits, hash, attributes, policy } = template;
    const form = ["-G", `${type}:aes${symmetricBits}cfb`, "-g", hash, "-a", hex(attributes)];
    const files = [
      ...(policy.length === 0 ? [] : ["-L", await session.write("policy", policy)]),
      "-u",
      await session.write("unique", uniqueFile(template)),
    ];
    const output = ["-c", session.path("ek"), "-o", session.path("ek.pub")];
    await session.load("tpm2_createprimary", "-C", "e", "-P", ENDORSEMENT_PASSWORD, ...form, ...files, ...output);
    const area = await session.read("ek.pub");
    if (isWanted(area)) return { area, place: await session.read("ek") };
  }
  throw new SwarmkeepError(`the TPM does not have the key (${type}) of the endorsement certificate`, {
    kind: "environment",
    code: "no-endorsement-key",
    advice:
      "Give this TPM's certificate to --endorsement-certificate. After a change of its endorsement seed, which some firmware updates cause, get a new certificate from the manufacturer.",
  });
}

/**
 * Runs TPM2_ActivateCredential: decrypts a challenge that is encrypted to the endorsement key and bound to the
 * attestation key at `handle`.
 */
export async function activateCredential(
  session: TpmSession,
  { area, place }: EndorsementKey,
  handle: string,
  { object, seed }: TpmCredential,
): Promise<Uint8Array> {
  const keys = ["-c", handle, "-C", typeof place === "string" ? place : await session.write("ek", place)];
  const credential = await session.write("credential", concatBytes(CREDENTIAL_HEAD, object, seed));
  const args = [...keys, "-i", credential, "-o", session.path("secret")];
  const { hash, acceptsPassword } = parsed(area);
  // Keys from the profile's high-range templates accept an empty password. The others require the authorisation of the
  // endorsement hierarchy.
  if (acceptsPassword) await session.load("tpm2_activatecredential", ...args);
  else {
    const policy = session.path("session");
    await session.run("tpm2_startauthsession", "--policy-session", "-g", hash, "-S", policy);
    try {
      await session.run("tpm2_policysecret", "-S", policy, "-c", "e", ENDORSEMENT_PASSWORD);
      await session.load("tpm2_activatecredential", ...args, "-P", `session:${policy}`);
    } finally {
      await session.flush(policy);
    }
  }
  return session.read("secret");
}
