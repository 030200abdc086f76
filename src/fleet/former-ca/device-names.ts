/** The names by which certificates with different keys are recognised as those of one device. */
import { createHash } from "node:crypto";

import type { InventoryRow } from "../inventory/inventory-file.js";
import { comparable } from "../inventory/labels.js";
import { type FormerCertificate, elementsOf, listIn } from "./certificate.js";

const ALTERNATIVE_NAMES = "2.5.29.17";
export const DIGEST_LENGTH = 16;

export interface DeviceNames {
  /** Digest of the whole subject. */
  readonly subject: string;
  /** Digest of the subject with all alternative names; undefined if the certificate has neither. */
  readonly whole: string | undefined;
  /** The labels of its row, as they are compared. */
  readonly serial: string | undefined;
  readonly mac: string | undefined;
}

/** Returns `DIGEST_LENGTH` bytes as a text in Latin-1, the smallest key of a map. */
export const digestOf = (value: Uint8Array | string): string =>
  createHash("sha256").update(value).digest().toString("latin1", 0, DIGEST_LENGTH);

/** @throws Refusal `malformed` */
export function namesOf(certificate: FormerCertificate, [serial, mac]: InventoryRow): DeviceNames {
  const { x509 } = certificate;
  // OpenSSL's text is the same for all string types. Case matters, as it does for a broker, except in serial numbers.
  const subject = (x509.subject ? x509.subject.normalize("NFC").split("\n") : []).map((part) =>
    part.startsWith("serialNumber=") ? part.toLowerCase() : part,
  );
  const list = listIn(certificate, ALTERNATIVE_NAMES);
  const others = list === undefined ? [] : elementsOf(list).sort();
  return {
    subject: digestOf(JSON.stringify(subject)),
    whole: subject.length + others.length === 0 ? undefined : digestOf(JSON.stringify([subject, others])),
    serial: comparable("serial", serial),
    mac: comparable("mac", mac),
  };
}

/**
 * Returns what a device's certificates in one list have in common. A label takes the place of the alternative names,
 * which change with a device's address.
 */
export function identityOf({ subject, whole, serial, mac }: DeviceNames): string | undefined {
  return (serial ?? mac) === undefined ? whole : digestOf(JSON.stringify([subject, serial, mac]));
}

const labelBits = ({ serial, mac }: DeviceNames): number => (serial ? 1 : 0) | (mac ? 2 : 0);

function digests({ whole, serial, mac }: DeviceNames, labels: readonly number[]): string[] {
  return [
    ...(serial ? [`serial ${serial}`] : []),
    ...(mac ? [`mac ${mac}`] : []),
    ...(whole ? labels.map((bits) => `names ${bits} ${whole}`) : []),
  ].map(digestOf);
}

/**
 * Returns the marks that a revoked or moved device leaves. Another row may be that device if one of its `probesOf` is
 * among them: if it has the same serial number or MAC address, or the same names and no label that tells them apart.
 * Batches store marks, so their derivation must not change.
 */
export const marksOf = (names: DeviceNames): string[] => digests(names, [labelBits(names)]);

export const probesOf = (names: DeviceNames): string[] =>
  digests(
    names,
    [0, 1, 2, 3].filter((bits) => (bits & labelBits(names)) === 0),
  );
