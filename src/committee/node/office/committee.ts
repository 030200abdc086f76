/**
 * Describes the current committee from its key ceremony's outcome: the seats, and the public keys that verify their
 * partial signatures.
 */
import { ZeroAddress } from "ethers";

import type { SharedBlsKey } from "../../../base/crypto/threshold-bls.js";
import type { SharedEdKey } from "../../../base/crypto/frost.js";
import type { GroupKeys } from "../../../base/crypto/outcome.js";
import { fromHex0x } from "../../../base/encoding/hex.js";
import { blsPublicKey } from "../../../ledger/points.js";
import type { Office } from "../../../ledger/projection.js";
import { type Quorum, quorumOf } from "../../../base/statements/quorum.js";

export interface Committee {
  readonly generation: number;
  readonly epoch: number;
  readonly quorum: Quorum;
  readonly keys: GroupKeys;
  /** Accounts by seat, without empty seats. */
  readonly accounts: ReadonlyMap<number, string>;
  readonly blsKey: SharedBlsKey;
  readonly edKey: SharedEdKey;
}

export function committeeOf(
  office: { readonly generation: number; readonly epoch: number },
  keys: GroupKeys,
  accounts: readonly string[],
): Committee {
  const quorum = quorumOf(keys.verificationKeys.length);
  const seats = keys.verificationKeys.map(({ seat }) => seat);
  const pick = (key: "g1" | "ed25519"): Map<number, Uint8Array> =>
    new Map(keys.verificationKeys.map((verification) => [verification.seat, verification[key]]));
  return {
    ...office,
    quorum,
    keys,
    accounts: new Map(
      seats.flatMap((seat) => (accounts[seat - 1] === undefined ? [] : [[seat, accounts[seat - 1]]])) as [
        number,
        string,
      ][],
    ),
    blsKey: { groupKey: keys.bls, t: quorum.t, verificationKeys: pick("g1") },
    edKey: { groupKey: keys.ed25519, t: quorum.t, n: quorum.n, verificationKeys: pick("ed25519") },
  };
}

/**
 * Describes a committee by the ledger alone, if its ceremony did not deal its keys. It has no verification keys, so
 * this validator verifies its signatures but never signs in it.
 */
export function unverifiedCommittee(office: Office): Committee {
  const quorum = quorumOf(office.committee.length);
  const keys = { bls: blsPublicKey(office.blsKey), ed25519: fromHex0x(office.edKey), verificationKeys: [] };
  const seats = office.committee.map((account, i) => [i + 1, account.toLowerCase()] as const);
  return {
    generation: Number(office.generation),
    epoch: Number(office.epoch),
    quorum,
    keys,
    accounts: new Map(seats.filter(([, account]) => account !== ZeroAddress)),
    blsKey: { groupKey: keys.bls, t: quorum.t, verificationKeys: new Map() },
    edKey: { groupKey: keys.ed25519, t: quorum.t, n: quorum.n, verificationKeys: new Map() },
  };
}

/** Returns the seat of an account; undefined if it has none. */
export function seatOf(accounts: ReadonlyMap<number, string>, account: string): number | undefined {
  return [...accounts].find(([, one]) => one.toLowerCase() === account.toLowerCase())?.[0];
}

/**
 * Identifies a committee term in files and between members. A committee that returns to office has a new epoch.
 */
export function officeName({ generation, epoch, ceremony }: Office): string {
  return `${generation}/${epoch}/${ceremony}`;
}
