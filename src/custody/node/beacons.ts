/**
 * Serves this custodian's trust beacon, a signed status report (docs/protocol/custody.md, section 7). Each request
 * gets a freshly signed one.
 */
import { availableParallelism, freemem, loadavg } from "node:os";

import { bytesToHex } from "@noble/hashes/utils.js";

import {
  type TrustBeacon,
  MAXIMUM_ATTESTATION_BYTES,
  MAXIMUM_OBSERVATIONS,
  decodeBeaconRequest,
  encodeBeaconAnswer,
  signBeacon,
} from "../core/beacon.js";
import type { MessageSigner } from "../core/message.js";
import type { Observation } from "../core/trust.js";
import { readIfPresent } from "../../base/runtime/atomic-file.js";
import { packageVersion } from "../../base/runtime/version.js";

/** The contents of a beacon other than the machine's load. */
export interface About {
  readonly region?: string;
  /** File with the machine's voucher or attestation record, which another process renews. */
  readonly attestation?: string;
  readonly observations?: () => Promise<readonly Observation[]>;
}

export interface BeaconsOptions {
  readonly signer: MessageSigner;
  /** Pins of the clients that may create keys here, in hexadecimal. */
  readonly customers: readonly string[];
  readonly nowMilliseconds: () => number;
  readonly about?: About;
}

const MEBIBYTE = 1_048_576;

export class Beacons {
  readonly #options: BeaconsOptions;
  readonly #version = packageVersion().slice(0, 32);
  #number = 0;

  constructor(options: BeaconsOptions) {
    this.#options = options;
  }

  /**
   * Answers a beacon request with a signed beacon and the requested padding.
   * @param user pin of the caller's TLS key
   */
  async answer(body: Uint8Array, user: Uint8Array): Promise<Uint8Array> {
    const padding = decodeBeaconRequest(body);
    const { signer, customers } = this.#options;
    return encodeBeaconAnswer({
      beacon: signBeacon(await this.#next(), signer),
      isCustomer: customers.includes(bytesToHex(user)),
      padding,
    });
  }

  async #next(): Promise<TrustBeacon> {
    const { nowMilliseconds, about = {} } = this.#options;
    const { region = "", attestation, observations = async () => [] } = about;
    const known = await observations();
    const now = nowMilliseconds();
    // Base the sequence number on the clock, so that it keeps increasing after a restart without being stored.
    this.#number = Math.max(this.#number + 1, now);
    return {
      version: this.#version,
      region,
      // The one-minute load average per processor. Windows always reports 0.
      load: Math.min(1, (loadavg()[0] as number) / availableParallelism()),
      freeMemory: Math.floor(freemem() / MEBIBYTE),
      attestation: attestation === undefined ? null : await recordIn(attestation),
      number: this.#number,
      time: Math.floor(now / 1_000),
      observations: known.slice(-MAXIMUM_OBSERVATIONS),
    };
  }
}

/**
 * Reads the voucher or record. Returns null if there is none yet, and clients then treat the custodian as unattested.
 */
async function recordIn(path: string): Promise<Uint8Array | null> {
  const record = await readIfPresent(path, MAXIMUM_ATTESTATION_BYTES).catch(() => undefined);
  return record === undefined || record.length === 0 ? null : Uint8Array.from(record);
}
