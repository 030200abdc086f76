/**
 * Values that a registrar states for single devices, signed in pages (docs/protocol/est.md, section 6). A page is
 * small enough to be sent with a request.
 */
import { type CborValue, decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { isAddressText } from "../../../base/encoding/ip-address.js";
import { isHostName } from "../../../base/encoding/x509/name-spaces.js";
import { isWithin } from "../../../base/encoding/x509/x509-names.js";
import { isScope } from "../../../base/statements/scope.js";
import { NAME_SUFFIX } from "../../../base/statements/x509.js";
import { bytes, list, text, tuple, uint } from "../../../base/encoding/reader.js";
import { CA_PATH } from "../paths.js";
import { MAXIMUM_CELLS_LENGTH, isProfileCells } from "../profiles/profile-cells.js";
import { isCommonName } from "../x509/subject.js";

/** Number of devices per page. Batches begin at multiples of 256, so a page never spans two fleets. */
export const PAGE_DEVICES = 128;
/** Limit in bytes of a page whose values have up to 64 bytes. */
export const MAXIMUM_DEVICE_PAGE_LENGTH = 8_704;
/** Limit in bytes of a page of cells, the largest kind. */
export const MAXIMUM_CELLS_PAGE_LENGTH = PAGE_DEVICES * (MAXIMUM_CELLS_LENGTH + 3) + 128;
/** Maximum number of pages in one upload; each costs a validator a signature check and a file. */
export const PAGES_AT_ONCE = 64;
export const MAXIMUM_DEVICE_PAGES_LENGTH = PAGES_AT_ONCE * (MAXIMUM_DEVICE_PAGE_LENGTH + 4);

/**
 * Whether a text fits the attribute serialNumber: a PrintableString of up to 64 characters (RFC 5280, appendix A.1).
 */
export function isSerialNumber(value: string): boolean {
  return /^[A-Za-z0-9 '()+,./:=?-]{1,64}$/.test(value) && /[A-Za-z0-9]/.test(value);
}

export interface PageKind {
  /** Identifies the kind in signed data, in replication and in folder names. */
  readonly name: string;
  /** Describes the values in error messages. */
  readonly what: string;
  /** The route on which validators accept pages. */
  readonly path: string;
  readonly isValue: (value: string) => boolean;
  /** The limit of a page in bytes, if it is not `MAXIMUM_DEVICE_PAGE_LENGTH`. */
  readonly maximumLength?: number;
}

export const SERIALS: PageKind = {
  name: "serials",
  what: "serial numbers",
  path: CA_PATH.serials,
  isValue: isSerialNumber,
};

export const COMMON_NAMES: PageKind = {
  name: "common-names",
  what: "common names",
  path: CA_PATH.commonNames,
  isValue: isCommonName,
};

/** Limit of a host name from the inventory in characters, at which a full page still fits its limit. */
export const MAXIMUM_LISTED_NAME = 64;

export const DNS_NAMES: PageKind = {
  name: "dns-names",
  what: "host names",
  path: CA_PATH.dnsNames,
  isValue: (value) => value.length <= MAXIMUM_LISTED_NAME && isHostName(value) && !isWithin(value, NAME_SUFFIX),
};

/** Each value is the canonical text of one address. */
export const IP_ADDRESSES: PageKind = {
  name: "ip-addresses",
  what: "IP addresses",
  path: CA_PATH.ipAddresses,
  isValue: isAddressText,
};

/** Each value is a time in seconds since 1970, until which the device may renew a certificate after its grace. */
export const LATE_RENEWALS: PageKind = {
  name: "late-renewals",
  what: "times for late renewals",
  path: CA_PATH.lateRenewals,
  isValue: (value) => /^[1-9][0-9]{0,11}$/.test(value),
};

/** The value of a batch's first device is the scope that the registrar has given to the whole batch. */
export const BATCH_SCOPES: PageKind = {
  name: "batch-scopes",
  what: "scopes of batches",
  path: CA_PATH.batchScopes,
  isValue: isScope,
};

export const PROFILE_CELLS: PageKind = {
  name: "profile-cells",
  what: "cells for a profile",
  path: CA_PATH.profileCells,
  isValue: isProfileCells,
  maximumLength: MAXIMUM_CELLS_PAGE_LENGTH,
};

export interface DevicePage {
  readonly fleetId: number;
  /** Seconds since 1970, by the registrar's clock: the latest version of a page applies. */
  readonly issued: number;
  /** The page number. The page's first device has the index `page * PAGE_DEVICES`. */
  readonly page: number;
  /** One value per device, in index order; an empty string means no value. */
  readonly values: readonly string[];
  /** The registrar's signature, 65 bytes. Pages reuse the statement HostNameRule. */
  readonly signature: Uint8Array;
}

export const pageOf = (index: number): number => Math.floor(index / PAGE_DEVICES);

export function valueIn(page: DevicePage | undefined, index: number): string | undefined {
  return page?.values[index % PAGE_DEVICES] || undefined;
}

/**
 * Encodes the signed part. It begins with the kind's name, while a host name rule begins with a list, so a signature
 * cannot be reused for another kind.
 */
export function encodePageValues({ page, values }: Pick<DevicePage, "page" | "values">, kind = SERIALS): Uint8Array {
  return encodeCbor([kind.name, page, values] satisfies CborValue);
}

export function encodeDevicePage({ fleetId, issued, page, values, signature }: DevicePage): Uint8Array {
  return encodeCbor([fleetId, issued, page, values, signature]);
}

/**
 * Decodes a page, without verifying its signature.
 * @throws Refusal `malformed`
 */
export function decodeDevicePage(encoded: Uint8Array, kind = SERIALS): DevicePage {
  const readValue = text(`one of the ${kind.what}`, (value) => value === "" || kind.isValue(value));
  const readPage = tuple<DevicePage>({
    fleetId: uint(),
    issued: uint(),
    page: uint(0xffff_ffff),
    values: list(readValue, 0, PAGE_DEVICES),
    signature: bytes(65),
  });
  const limits = { maximumLength: kind.maximumLength ?? MAXIMUM_DEVICE_PAGE_LENGTH, maximumDepth: 2 };
  return readPage(decodeCbor(encoded, "page", limits), "page");
}

/**
 * Splits an upload into its encoded pages.
 * @throws Refusal `malformed`
 */
export function decodeDevicePages(encoded: Uint8Array): readonly Uint8Array[] {
  const limits = { maximumLength: MAXIMUM_DEVICE_PAGES_LENGTH, maximumDepth: 1 };
  return list(bytes(1, MAXIMUM_CELLS_PAGE_LENGTH), 1, PAGES_AT_ONCE)(decodeCbor(encoded, "pages", limits), "pages");
}
