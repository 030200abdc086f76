/**
 * Keys of factory certificates (IEEE 802.1AR; docs/protocol/est.md, section 2). A stock EST client knows neither its
 * index nor its path in the manifest, so its registrar tells validators which key belongs to which device.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import type { CertifiedKey } from "../../../base/encoding/certified-key.js";
import { DER, readSequence } from "../../../base/encoding/der.js";
import { readCertifiedKey } from "../../../base/encoding/public-key-info.js";
import { boolean, bytes, list, nullable, text, tuple, uint } from "../../../base/encoding/reader.js";
import { Refusal } from "../../../base/encoding/refusal.js";
import { isScope } from "../../../base/statements/scope.js";
import { MAXIMUM_DEVICE_PAGE_LENGTH, PAGE_DEVICES } from "./device-page.js";

/** Whether a factory certificate can enrol only its own key, or any key. */
export const CERTIFIES = { sameKey: 0, anyKey: 1 } as const;

export interface FactoryPage {
  readonly fleetId: number;
  /** Seconds since 1970, by the registrar's clock: the latest version of a page applies. */
  readonly issued: number;
  /** The page number. The page's first device has the index `page * PAGE_DEVICES`. */
  readonly page: number;
  readonly deviceClass: number;
  readonly scope: string;
  /** One of `CERTIFIES`. */
  readonly certifies: number;
  /**
   * Whether the page applies only to clients that name the fleet in the EST label. Only such a page may list a key that
   * another fleet has listed.
   */
  readonly needsLabel: boolean;
  /** `hashOfKey` by index; null for a device without a factory key. */
  readonly keyHashes: readonly (Uint8Array | null)[];
  /** The registrar's signature, 65 bytes. Pages reuse the statement HostNameRule. */
  readonly signature: Uint8Array;
}

type Content = Omit<FactoryPage, "fleetId" | "issued" | "signature">;

const readPage = tuple<FactoryPage>({
  fleetId: uint(),
  issued: uint(),
  page: uint(0xffff_ffff),
  deviceClass: uint(0xff),
  scope: text("a scope `geo:` or `grp:`", isScope),
  certifies: uint(CERTIFIES.anyKey),
  needsLabel: boolean,
  keyHashes: list(nullable(bytes(32)), 0, PAGE_DEVICES),
  signature: bytes(65),
});

const valuesOf = ({ page, deviceClass, scope, certifies, needsLabel, keyHashes }: Content) => [
  page,
  deviceClass,
  scope,
  certifies,
  needsLabel,
  keyHashes,
];

/**
 * Encodes the data that the registrar signs. The leading tag keeps the signature from being valid for other data that
 * registrars sign with the same statement type.
 */
export function encodeFactoryKeys(content: Content): Uint8Array {
  return encodeCbor(["factory-keys", ...valuesOf(content)]);
}

export function encodeFactoryPage(page: FactoryPage): Uint8Array {
  return encodeCbor([page.fleetId, page.issued, ...valuesOf(page), page.signature]);
}

/** Decodes a CBOR-encoded `FactoryPage`. @throws Refusal `malformed` */
export function decodeFactoryPage(encoded: Uint8Array): FactoryPage {
  const limits = { maximumLength: MAXIMUM_DEVICE_PAGE_LENGTH, maximumDepth: 2 };
  return readPage(decodeCbor(encoded, "factoryPage", limits), "factoryPage");
}

/**
 * Returns the key in a certificate of any issuer; undefined if it cannot be read. No other field has a meaning here.
 */
export function factoryKeyOf(certificate: Uint8Array): CertifiedKey | undefined {
  try {
    const signed = readSequence(certificate, "certificate", "certificate").enter(DER.sequence, "content");
    if (signed.has(DER.context(0))) signed.any();
    // Skips the serial number, the algorithm, the issuer, the validity and the subject.
    for (let field = 0; field < 5; field++) signed.any();
    return readCertifiedKey(signed);
  } catch (error) {
    if (error instanceof Refusal) return undefined;
    throw error;
  }
}
