/**
 * Serial numbers of devices (docs/protocol.md, section 14.6), signed by their registrar in pages. A page is small enough
 * to be sent with a request, so that all members decide alike.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, text, tuple, uint } from "../../../base/encoding/reader.js";

/** Devices of a page. Batches begin at multiples of 256, so no page has devices of two fleets. */
export const PAGE_DEVICES = 128;
export const MAXIMUM_SERIAL_PAGE_LENGTH = 8_704;
/** Maximum number of pages in one delivery; each costs a validator a signature check and a file. */
export const PAGES_AT_ONCE = 64;
export const MAXIMUM_SERIAL_PAGES_LENGTH = PAGES_AT_ONCE * (MAXIMUM_SERIAL_PAGE_LENGTH + 4);

/** Whether a text fits the attribute serialNumber: a PrintableString of up to 64 characters (RFC 5280, appendix A.1). */
export function isSerialNumber(value: string): boolean {
  return /^[A-Za-z0-9 '()+,./:=?-]{1,64}$/.test(value) && /[A-Za-z0-9]/.test(value);
}

export interface SerialPage {
  readonly fleetId: number;
  /** Seconds since 1970, by the registrar's clock: the latest version of a page applies. */
  readonly issued: number;
  /** Its first device has the index `page * PAGE_DEVICES`. */
  readonly page: number;
  /** By index; empty for a device without one. */
  readonly serials: readonly string[];
  /** By the registrar's account over HostNameRule, 65 bytes. */
  readonly signature: Uint8Array;
}

export const pageOf = (index: number): number => Math.floor(index / PAGE_DEVICES);

export function serialIn(page: SerialPage | undefined, index: number): string | undefined {
  return page?.serials[index % PAGE_DEVICES] || undefined;
}

const readPage = tuple<SerialPage>({
  fleetId: uint(),
  issued: uint(),
  page: uint(0xffff_ffff),
  serials: list(
    text("a serial number", (value) => value === "" || isSerialNumber(value)),
    0,
    PAGE_DEVICES,
  ),
  signature: bytes(65),
});

/** Encodes the signed part. It begins with a text, and that of a rule with a list, so neither passes for the other. */
export function encodeSerials({ page, serials }: Pick<SerialPage, "page" | "serials">): Uint8Array {
  return encodeCbor(["serials", page, serials] satisfies CborValue);
}

export function encodeSerialPage({ fleetId, issued, page, serials, signature }: SerialPage): Uint8Array {
  return encodeCbor([fleetId, issued, page, serials, signature]);
}

/** @throws Refusal `malformed` */
export function decodeSerialPage(encoded: Uint8Array): SerialPage {
  const limits = { maximumLength: MAXIMUM_SERIAL_PAGE_LENGTH, maximumDepth: 2 };
  return readPage(decodeCbor(encoded, "serialPage", limits), "serialPage");
}

/** Returns the encoded pages of a delivery. @throws Refusal `malformed` */
export function decodeSerialPages(encoded: Uint8Array): readonly Uint8Array[] {
  const limits = { maximumLength: MAXIMUM_SERIAL_PAGES_LENGTH, maximumDepth: 1 };
  return list(bytes(1, MAXIMUM_SERIAL_PAGE_LENGTH), 1, PAGES_AT_ONCE)(decodeCbor(encoded, "pages", limits), "pages");
}
