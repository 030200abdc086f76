/**
 * The mandate of a key: what its custodians may do without the customer (docs/protocol/custody.md, section 8). It is
 * part of the plan, so that the customer alone decides it, and every custodian checks it.
 */
import type { CborValue } from "../../base/encoding/cbor.js";
import { toHex0x } from "../../base/encoding/hex.js";
import { type Reader, boolean, bytes, extendedTuple, list, text, tuple, uint } from "../../base/encoding/reader.js";
import { MAXIMUM_COMMITTEE } from "../../base/statements/quorum.js";

/** A custodian's address and TLS pin. */
export interface Target {
  /** SHA-256 of the SubjectPublicKeyInfo of its TLS key, which also signs its messages. */
  readonly pin: Uint8Array;
  /** `host:port`. */
  readonly endpoint: string;
  /**
   * The custodian's device index, if the customer named it as a gateway. Under a mandate, revoking that device gets the
   * custodian replaced.
   */
  readonly device?: number;
}

/** Formats a custodian as commands take it, without a number of shares. */
export function custodianText({ pin, endpoint, device }: Target): string {
  return `${toHex0x(pin)}@${endpoint}${device === undefined ? "" : `#${device}`}`;
}

export interface Mandate {
  /** Custodians without shares that replace failed ones. The first reachable one is used. */
  readonly standby: readonly Target[];
  /** Seconds without an answer after which a custodian is replaced. */
  readonly silence: number;
  /** Seconds after which all shares are replaced; 0 for never. */
  readonly refresh: number;
  /**
   * Whether the ledger's key directory lists the key. If so, older shares are erased only at the customer's request,
   * after it has listed the new version.
   */
  readonly isListed: boolean;
}

/** Bounds and default for `silence`, in seconds. Less than the minimum would replace custodians that merely restart. */
export const SILENCE = { minimum: 3_600, maximum: 366 * 86_400, standard: 86_400 } as const;
export const REFRESH = { minimum: 3_600, maximum: 10 * 366 * 86_400, standard: 30 * 86_400 } as const;

export const readEndpoint: Reader<string> = text("an endpoint of 3 to 255 printable characters", (endpoint) =>
  /^[!-~]{3,255}$/.test(endpoint),
);

export const readDevice: Reader<number> = uint(0xffff_ffff);

/** Encodes the optional device index, which is the last field of a custodian in a plan. */
export function deviceValue({ device }: Target): readonly number[] {
  return device === undefined ? [] : [device];
}

export const readMandate = tuple<Mandate>({
  standby: list(
    extendedTuple<Omit<Target, "device">, { device: number }>(
      { pin: bytes(32), endpoint: readEndpoint },
      { device: readDevice },
    ),
    0,
    MAXIMUM_COMMITTEE,
  ),
  silence: uint(SILENCE.maximum),
  refresh: uint(REFRESH.maximum),
  isListed: boolean,
});

export function mandateValue({ standby, silence, refresh, isListed }: Mandate): CborValue {
  return [standby.map((one) => [one.pin, one.endpoint, ...deviceValue(one)]), silence, refresh, isListed];
}

/** Returns why a mandate's intervals are invalid, or undefined if they are valid. */
export function problemOfMandate({ silence, refresh }: Mandate): string | undefined {
  if (silence < SILENCE.minimum) return `custodians are replaced only after a silence of at least ${SILENCE.minimum} s`;
  if (refresh !== 0 && refresh < REFRESH.minimum) return `shares are replaced at most once in ${REFRESH.minimum} s`;
  return undefined;
}
