/** A device's key, certificates and revocation lists, of either issuer. */
import type { KeyObject } from "node:crypto";

import type { DeviceKey } from "../base/encoding/cose-key.js";
import { derInteger } from "../base/encoding/der.js";
import { parsePem, pem } from "../base/encoding/pem.js";
import { isSameKey } from "../base/encoding/same-key.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import type { SealedKeystore } from "../ca/client/device/keystore.js";
import { derOfPem } from "../ca/client/device/x509-files.js";
import { ISSUER_NAMES, type IssuerName, isIssuerName } from "../ca/core/issuer/issuer-name.js";
import { readCrlFrame } from "../ca/core/x509/x509-crl.js";
import { decodeDeviceCertificate } from "../ca/core/x509/x509-leaf.js";
import type { Agent } from "./agent.js";
import { expectDeviceKey } from "../base/encoding/certified-key.js";

/** Certificates, key and revocation list for any TLS software, in PEM. */
export interface TlsMaterial {
  readonly key: KeyObject;
  readonly chain: string;
  /** Trust anchors for the mesh's certificates. */
  readonly ca: string;
  /** With `p256` several lists: those of the issuers, and the root's. Node's option `crl` needs them as an array. */
  readonly crl: string;
  /** The root alone; only with `p256`. */
  readonly root?: string;
}

export interface IssuerOptions {
  /** By default that of the device's fleet, which is `ed25519` unless it has chosen. `p256` is experimental. */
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
}

export interface PartialTlsMaterial extends Omit<TlsMaterial, "key"> {
  /** Undefined if the device has replaced it, and the new one has no twin yet, or if it is in a TPM. */
  readonly key: KeyObject | undefined;
  /** The error `key-in-tpm`, for callers that need the key. */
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

/** @throws SwarmkeepError `issuer-unknown` */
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
    if (error instanceof SwarmkeepError && error.code === "key-in-tpm") return { key: undefined, inTpm: error };
    throw error;
  }
}

/** @throws SwarmkeepError `no-x509`, and those of `chosenIssuer`, `Agent.crl` and `DeviceTwins.files` */
export async function partialTlsMaterial(source: TlsSource, signal?: AbortSignal): Promise<PartialTlsMaterial> {
  const { agent, keystore, onWarning } = source;
  const issuer = await chosenIssuer(source);
  const files = await agent.tlsFiles();
  const certificate = files && derOfPem(Buffer.from(files.chain));
  if (files === undefined || certificate === undefined) {
    throw new SwarmkeepError("this device has no X.509 certificate, or not yet the mesh's own certificate", {
      kind: "usage",
      code: "no-x509",
      advice:
        "Enrol or renew it. If the error persists, its fleet is not eligible for X.509: lifetime or quota are too large (see the output of `swarmkeep fleet register`).",
    });
  }
  if (issuer === "p256") {
    const twins = await (await agent.twins()).files(certificate, { signal, onWarning });
    const own = await exported(keystore, expectDeviceKey(twins.key)).catch((error: unknown) => {
      const isReplaced = !isSameKey(twins.key, decodeDeviceCertificate(certificate).key);
      if (isReplaced && error instanceof SwarmkeepError && error.code === "key-missing") return { key: undefined };
      throw error;
    });
    return { ...twins, ...own, isListed: parsePem(twins.crl).some(({ der }) => lists(der, certificate)) };
  }
  const list = await agent.crl(signal);
  // Found by the chain's own certificate: during a renewal, the compact certificate may already have another key.
  const own = await exported(keystore, expectDeviceKey(decodeDeviceCertificate(certificate).key));
  return {
    ...own,
    chain: files.chain,
    ca: files.ca,
    crl: pem("X509 CRL", list),
    crlEnds: [readCrlFrame(list).nextUpdate],
    isListed: lists(list, certificate),
  };
}

/** @param previous its key and chain stay if `material` has no key. @throws SwarmkeepError `no-twin`, `key-in-tpm` */
export function completeTlsMaterial(
  material: PartialTlsMaterial,
  previous?: Pick<TlsMaterial, "key" | "chain">,
): TlsMaterial {
  if (material.inTpm !== undefined) throw material.inTpm;
  const { key, chain } = material.key === undefined && previous !== undefined ? previous : material;
  const { ca, crl, root } = material;
  if (key !== undefined) return { key, chain, ca, crl, ...(root !== undefined && { root }) };
  throw new SwarmkeepError("this device's new key has no P-256 certificate yet", {
    kind: "network",
    code: "no-twin",
    advice: "Try again; a running device does so itself.",
  });
}
