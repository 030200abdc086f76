/** Reads the timestamps of public data without verifying it. */
import { decodeBundle } from "../../ca/core/bundle.js";
import { decodeCommitteeList } from "../../ca/core/committee-list.js";
import { decodeDrlProof, decodeSignedDrlHead } from "../../ca/core/drl.js";
import { readCrlFrame } from "../../ca/core/x509/x509-crl.js";
import { CA_PATH } from "../../ca/core/paths.js";

/** Seconds since 1970. */
export interface Dates {
  readonly issued: number;
  readonly expires: number;
}

/** Whether neighbours hand over the data of this path. */
export function isHandedOver(path: string): boolean {
  return (
    [CA_PATH.bundle, CA_PATH.drlHead, CA_PATH.crl].some((one) => one === path) ||
    path.startsWith(`${CA_PATH.drlProof}/`)
  );
}

/** Returns the validity period of a head, a revocation proof or a CRL. @throws Refusal `malformed` */
export function datesOf(path: string, body: Uint8Array): Dates {
  if (path !== CA_PATH.crl) return (path === CA_PATH.drlHead ? decodeSignedDrlHead(body) : decodeDrlProof(body)).head;
  const { thisUpdate, nextUpdate } = readCrlFrame(body);
  return { issued: thisUpdate, expires: nextUpdate };
}

/**
 * Returns a pair that is higher for newer data. The generation comes first for bundles: a thief of replaced keys
 * can sign a list of any tick.
 * @throws Refusal `malformed`
 */
export function precedenceOf(path: string, body: Uint8Array): readonly [number, number] {
  if (path !== CA_PATH.bundle) return [datesOf(path, body).issued, 0];
  const { committeeList } = decodeBundle(body);
  if (committeeList === undefined) return [0, 0];
  const { generation, tick } = decodeCommitteeList(committeeList);
  return [generation, tick];
}
