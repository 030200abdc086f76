/** The device revocation list: its heads, its changes, and proofs for devices. */
import type { Source } from "../../lines.js";
import type { Manifest } from "../../manifest.js";
import type { Sentence } from "../../sentence.js";

export const manifest: Manifest = {
  name: "revocation",
  title: "Revocation",
  group: "Devices",
  order: 34,
  paths: ["/revocation", "/revocation/changes/:id"],
};

export interface HeadLine {
  readonly number: number;
  readonly root: string;
  readonly words: number;
  /** Seconds since 1970. */
  readonly issued: number;
  readonly expires: number;
  readonly blockNumber: number;
  /** Account that posted it. */
  readonly by?: string;
  readonly source: Source;
}

/**
 * Who requested a change, inferred from the transaction's sender. Registrars send their own transactions, and
 * validators send those of devices. Any other sender means an operators' `proposal`, or `either` (proposal or device)
 * if one device is affected. `move` means that the change was copied from earlier contracts.
 */
export type Origin = "registrar" | "proposal" | "device" | "either" | "attestation" | "move";

export interface ChangeLine {
  readonly id: number;
  readonly kind: "revoked" | "held" | "released";
  readonly devices: Sentence;
  readonly count: number;
  readonly reason: string;
  readonly origin: Origin;
  /** The devices' registrar, if the registrar requested the change. */
  readonly registrar?: string;
  /** Account that sent the transaction, which need not be the one that ordered it. */
  readonly by?: string;
  readonly source: Source;
}

/** The devices that a change affects within one word of the revocation bitmap. */
export interface ChangedDevices {
  readonly word: number;
  readonly devices: Sentence;
  readonly count: number;
  readonly fleetId?: number;
}

export interface RevocationSummary {
  readonly head?: HeadLine;
  /** Number of refused devices: revoked or held. */
  readonly revoked: number;
  readonly held: number;
  readonly headSeconds: number;
  readonly headLifetimeSeconds: number;
}

export interface Proof {
  readonly index: number;
  readonly head: HeadLine;
  /** The protocol's revocation proof (docs/protocol/certificates.md, section 2), in hexadecimal. */
  readonly proof: string;
  readonly listed: boolean;
}
