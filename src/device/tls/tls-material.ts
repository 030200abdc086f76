/** A device's key, certificates and revocation lists, of either issuer. */
import type { KeyObject } from "node:crypto";

import type { DeviceKey } from "../../base/encoding/cose-key.js";
import type { TwinFiles } from "../certificates/device-twins.js";
import { derInteger } from "../../base/encoding/der.js";
import { parsePem, pem } from "../../base/encoding/pem.js";
import { isSameKey } from "../../base/encoding/same-key.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import type { SealedKeystore } from "../../ca/client/provisioning/keystore.js";
import { derOfPem } from "../certificates/x509-files.js";
import { ISSUER_NAMES, type IssuerName, isIssuerName } from "../../ca/core/issuer-name.js";
import { readCrlFrame } from "../../ca/core/x509/x509-crl.js";
import { decodeDeviceCertificate } from "../../ca/core/x509/x509-leaf.js";
import type { Agent } from "../agent.js";
import { expectDeviceKey } from "../../base/encoding/certified-key.js";

/** Certificates, key and revocation list for any TLS software, in PEM. */
export interface TlsMaterial {
  readonly key: KeyObject;
  readonly chain: string;
  /** Trust anchors for the mesh's certificates. */
  readonly ca: string;
  /**
   * The CRL as PEM. With `p256`, it contains the issuers' CRLs and the root's CRL, which must be split into an array
   * for Node's `crl` option.
   */
  readonly crl: string;
  /** The root alone; only with `p256`. */
  readonly root?: string;
}

export interface IssuerOptions {
  /**
   * The issuer to use. Defaults to the fleet's choice, or `ed25519` if the fleet has not chosen. `p256` is
   * experimental.
   */
  readonly issuer?: IssuerName | undefined;
  /**
   * Called with `p256` for each file that could not be renewed, so that the previous one stays (`no-twin`,
   * `no-crl-twin`), and once if the device's key is one that most TLS libraries refuse (`ed25519-key`). A TLS
   * folder also calls it, with either issuer, once when its revocation list names the device (`revoked`).
   */
  readonly onWarning?: ((warning: SwarmkeepError) => void) | undefined;
}

export interface TlsSource extends IssuerOptions {
  readonly agent: Agent;
  readonly keystore: Pick<SealedKeystore, "privateKey">;
  readonly crl?: boolean | undefined;
  /** Whether to fetch the list together with the device's standing, from one member. */
  readonly checksStanding?: boolean | undefined;
}

export interface PartialTlsMaterial extends Omit<TlsMaterial, "key"> {
  /**
   * The private key. Undefined if it is in a TPM or token, or was replaced by a key whose certificate has no twin yet.
   */
  readonly key: KeyObject | undefined;
  /** The error `key-in-tpm` or `key-in-token`, for callers that need the key. */
  readonly inTpm?: SwarmkeepError;
  /** The nextUpdate of each list that the swarm signs, in seconds since 1970. */
  readonly crlEnds: readonly number[];
  /** Whether `crl` names the device's own certificate. */
  readonly isListed: boolean;
}

/** Searches a verified list for the serial, a hash of 16 bytes: decoding all entries would cost a small device too much. */
function lists(crl: Uint8Array, certificate: Uint8Array): boolean {
  const serial = derInteger(decodeDeviceCertificate(certificate).serial);
  return Buffer.from(crl.buffer, crl.byteOffset, crl.length).includes(Buffer.from(serial));
}

/**
 * Returns the requested issuer, or the agent's default issuer if none was requested.
 * @throws SwarmkeepError `issuer-unknown`
 */
export async function chosenIssuer({ agent, issuer }: Pick<TlsSource, "agent" | "issuer">): Promise<IssuerName> {
  if (issuer === undefined) return agent.defaultIssuer();
  if (isIssuerName(issuer)) return issuer;
  throw new SwarmkeepError(`${JSON.stringify(issuer)} is not an issuer`, {
    kind: "usage",
    code: "issuer-unknown",
    advice: `Give ${ISSUER_NAMES.join(" or ")}.`,
  });
}

async function exported(
  keystore: TlsSource["keystore"],
  key: DeviceKey,
): Promise<Pick<PartialTlsMaterial, "key" | "inTpm">> {
  try {
    return { key: await keystore.privateKey(key) };
  } catch (error) {
    if (error instanceof SwarmkeepError && ["key-in-tpm", "key-in-token"].includes(error.code))
      return { key: undefined, inTpm: error };
    throw error;
  }
}

/**
 * Fetches the newest CRL, and returns it with the certificates and, if it can be exported, the key.
 * @throws SwarmkeepError `no-x509`, and those of `chosenIssuer`, `Agent.crl` and `DeviceTwins.files`
 */
export async function partialTlsMaterial(source: TlsSource, signal?: AbortSignal): Promise<PartialTlsMaterial> {
  const { agent, onWarning, checksStanding = false } = source;
  // The list matters more, and a mirror may have it. After a failure, the renewal's schedule asks for the news itself.
  const followsStanding =
    checksStanding && (await agent.checkStanding(signal).catch(() => signal?.throwIfAborted())) !== undefined;
  return materialOf(source, {
    crl: () => agent.crl(signal, { followsStanding }),
    twins: async (certificate) => (await agent.twins()).files(certificate, { signal, onWarning }),
  });
}

/**
 * Returns the stored certificates, key and CRL. Makes no request. `crl` is empty if the device has never had a list.
 * @throws SwarmkeepError `no-x509`, `no-twin`
 */
export function storedTlsMaterial(source: TlsSource): Promise<PartialTlsMaterial> {
  const { agent, crl } = source;
  return materialOf(source, {
    crl: async () => (crl === false ? undefined : agent.storedCrl()),
    twins: async () => (await (await agent.twins()).storedFiles({ crl })) ?? Promise.reject(noTwin()),
  });
}

/**
 * Returns the newest material with an empty `crl`.
 * @param isRenewed whether a renewal has just shown that the device is not listed
 * @throws as `partialTlsMaterial`
 */
export async function materialWithoutCrl(
  source: TlsSource,
  signal?: AbortSignal,
  isRenewed = false,
): Promise<PartialTlsMaterial> {
  const { agent, onWarning } = source;
  const isListed = !isRenewed && (await agent.checkStanding(signal)).isListed;
  const material = await materialOf(source, {
    crl: async () => undefined,
    twins: async (certificate) => (await agent.twins()).files(certificate, { crl: false, signal, onWarning }),
  });
  return { ...material, isListed };
}

async function materialOf(
  source: TlsSource,
  from: { crl(): Promise<Uint8Array | undefined>; twins(certificate: Uint8Array): Promise<TwinFiles> },
): Promise<PartialTlsMaterial> {
  const { agent, keystore } = source;
  const issuer = await chosenIssuer(source);
  // Fetch the CRL before reading the certificate files: its response can announce a new root, which changes them.
  const list = issuer === "p256" || (await agent.tlsFiles()) === undefined ? undefined : await from.crl();
  const files = await agent.tlsFiles();
  const certificate = files && derOfPem(Buffer.from(files.chain));
  if (files === undefined || certificate === undefined) {
    throw new SwarmkeepError("this device has no X.509 certificate, or not yet the mesh's own certificate", {
      kind: "usage",
      code: "no-x509",
      advice:
        "Enrol or renew it. If the error persists, new group keys wait for `swarmkeep mesh certify`, or its fleet is not eligible for X.509: lifetime or quota are too large (see the output of `swarmkeep fleet register`).",
    });
  }
  if (issuer === "p256") {
    const twins = await from.twins(certificate);
    const own = await exported(keystore, expectDeviceKey(twins.key)).catch((error: unknown) => {
      const isReplaced = !isSameKey(twins.key, decodeDeviceCertificate(certificate).key);
      if (isReplaced && error instanceof SwarmkeepError && error.code === "key-missing") return { key: undefined };
      throw error;
    });
    return { ...twins, ...own, isListed: twinsList(agent, twins.crl, files.chain, certificate) };
  }
  if (files.ca === files.certificate) source.onWarning?.(noAuthority());
  // Found by the chain's own certificate: during a renewal, the compact certificate may already have another key.
  const own = await exported(keystore, expectDeviceKey(decodeDeviceCertificate(certificate).key));
  const listed =
    list === undefined ? { crl: "", crlEnds: [], isListed: false } : listPart(list, files.chain, certificate);
  return { ...own, chain: files.chain, ca: files.ca, ...listed };
}

type ListPart = Pick<PartialTlsMaterial, "crl" | "crlEnds" | "isListed">;
/** The agent returns the same array until its list changes. */
const listParts = new WeakMap<Uint8Array, { readonly chain: string; readonly part: ListPart }>();

function listPart(list: Uint8Array, chain: string, certificate: Uint8Array): ListPart {
  const known = listParts.get(list);
  if (known?.chain === chain) return known.part;
  const part = {
    crl: pem("X509 CRL", list),
    crlEnds: [readCrlFrame(list).nextUpdate],
    isListed: lists(list, certificate),
  };
  listParts.set(list, { chain, part });
  return part;
}

const twinListings = new WeakMap<Agent, { readonly crl: string; readonly chain: string; readonly isListed: boolean }>();

/** Returns whether a list of the P-256 issuer names the certificate, and decodes the lists only after a change. */
function twinsList(agent: Agent, crl: string, chain: string, certificate: Uint8Array): boolean {
  const known = twinListings.get(agent);
  if (known?.crl === crl && known.chain === chain) return known.isListed;
  const isListed = parsePem(crl).some(({ der }) => lists(der, certificate));
  twinListings.set(agent, { crl, chain, isListed });
  return isListed;
}

/**
 * Returns material that includes a private key.
 * @param previous supplies the key and chain if `material` has no key
 * @throws SwarmkeepError `no-twin`, `key-in-tpm`
 */
export function completeTlsMaterial(
  material: PartialTlsMaterial,
  previous?: Pick<TlsMaterial, "key" | "chain">,
): TlsMaterial {
  if (material.inTpm !== undefined) throw material.inTpm;
  const { key, chain } = material.key === undefined && previous !== undefined ? previous : material;
  const { ca, crl, root } = material;
  if (key !== undefined) return { key, chain, ca, crl, ...(root !== undefined && { root }) };
  throw noTwin();
}

function noAuthority(): SwarmkeepError {
  return new SwarmkeepError("this device has no CA certificate of the new group keys yet, so it trusts no TLS peer", {
    kind: "network",
    code: "no-x509",
    advice: "Keep the agent running. If the warning persists, the founder has to run `swarmkeep mesh certify`.",
  });
}

function noTwin(): SwarmkeepError {
  return new SwarmkeepError("this device's new key has no P-256 certificate yet", {
    kind: "network",
    code: "no-twin",
    advice: "Try again; a running device does so itself.",
  });
}
