/**
 * Revokes a registrar's devices permanently, by the committee's signature, or holds and releases them with its own
 * transactions.
 */
import { solidityPackedKeccak256, toBigInt } from "ethers";

import { fromHex0x, toHex0x } from "../base/encoding/hex.js";
import { refused } from "../base/statements/errors.js";
import type { Account } from "../ledger/account.js";
import { MAXIMUM_REVOKED_AT_ONCE, encodeRevokeRequest } from "../ca/core/messages.js";
import { decodePartialAnswer } from "../committee/core/api.js";
import { CA_PATH } from "../ca/core/paths.js";
import { revocationDigest, revocationEntries, revocationParts } from "../ca/core/revocation.js";
import { signatureStruct } from "../ledger/points.js";
import type { Receipt, TransactionSender } from "../ledger/sender.js";
import { type MeshLedger, assertNotMoving } from "../committee/client/ledger.js";
import { expectGoverning } from "../committee/client/key-standing.js";
import { type StateLedger, readMeshState } from "../committee/client/mesh-state.js";
import { sendRestriction } from "../committee/client/restrictions.js";
import { batchesOfDevices, expectRegistrar, signByAccount } from "./registrar.js";
import { type Validators, askPatiently, gatherSwarmSignature } from "../ca/client/swarm-signature.js";

/** Validity of the statement in seconds. */
const LIFETIME_SECONDS = 600;
/** Number of revocation list words read concurrently from the ledger. */
const WORDS_AT_ONCE = 64;
/** Maximum number of devices named in an error. */
const NAMED = 10;

export interface Revoked {
  readonly receipt: Receipt;
  /** Milliseconds until the committee had signed, and from then until the transaction was in a block. */
  readonly signedAfter: number;
  readonly minedAfter: number;
}

/** Returns the devices that are already revoked on the ledger: revoking them again would only cost gas. */
export function revokedAlready(
  { contracts }: Pick<MeshLedger, "contracts">,
  indexes: readonly number[],
): Promise<readonly number[]> {
  return setIn((word) => contracts.revocations.revoked(word), indexes);
}

/** @param change completes "cannot" @throws SwarmkeepError `revoked`, with the indexes in `details.devices` */
export async function expectNotRevoked(
  ledger: Pick<MeshLedger, "contracts">,
  indexes: readonly number[],
  change: string,
): Promise<void> {
  const devices = await revokedAlready(ledger, indexes);
  if (devices.length === 0) return;
  const more = devices.length > NAMED ? ` and ${devices.length - NAMED} more` : "";
  const named =
    devices.length === 1 ? `device ${devices[0]} is` : `devices ${devices.slice(0, NAMED).join(", ")}${more} are`;
  throw refused(
    "revoked",
    `${named} revoked, and cannot ${change}`,
    "Nothing was changed. A revocation is permanent: leave the device out, or register a replacement.",
    { devices },
  );
}

/** Returns the devices that their registrar holds on the ledger. */
export function heldAlready(
  { contracts }: Pick<MeshLedger, "contracts">,
  indexes: readonly number[],
): Promise<readonly number[]> {
  return setIn((word) => contracts.revocations.held(word), indexes);
}

/** Returns the devices whose bit is set in a bitmap of the revocation list. */
async function setIn(
  bitsOf: (word: number) => Promise<bigint>,
  indexes: readonly number[],
): Promise<readonly number[]> {
  const { words } = revocationEntries(indexes);
  const bits = new Map<number, bigint>();
  for (let first = 0; first < words.length; first += WORDS_AT_ONCE) {
    const read = async (word: number): Promise<unknown> => bits.set(word, await bitsOf(word));
    await Promise.all(words.slice(first, first + WORDS_AT_ONCE).map(read));
  }
  return indexes.filter((index) => {
    const { words: own, masks } = revocationEntries([index]);
    return ((bits.get(own[0] as number) ?? 0n) & toBigInt(masks[0] as Uint8Array)) !== 0n;
  });
}

/** Whether a device is revoked for good, and so has given up its names. A held device keeps them. */
export type IsRevoked = (index: number) => boolean;

/** Reads the revocations of all fleets up to the newest block. @throws LedgerError */
export async function readRevoked(ledger: StateLedger): Promise<IsRevoked> {
  const { bitmap } = (await readMeshState(ledger, { contracts: ["revocations"] })).projection;
  return (index) => bitmap.isRevoked(index);
}

/** Splits devices into groups that each fit one revocation statement, within the members' and the ledger's limits. */
export function partsToRevoke(indexes: readonly number[]): readonly (readonly number[])[] {
  return revocationParts(indexes, MAXIMUM_REVOKED_AT_ONCE);
}

/**
 * Revokes devices permanently. @param request its indexes must fit one statement, like each group from `partsToRevoke`
 */
export async function revokeDevices(
  ledger: MeshLedger,
  validators: Validators,
  sender: TransactionSender,
  wallet: Account,
  request: { readonly indexes: readonly number[]; readonly reason: number },
): Promise<Revoked> {
  const begun = performance.now();
  const indexes = [...new Set(request.indexes)].sort((a, b) => a - b);
  await expectRegistrar(ledger, indexes, wallet.address);
  await expectGoverning(ledger);

  const { reason } = request;
  const expiry = Math.floor(Date.now() / 1000) + LIFETIME_SECONDS;
  const values = {
    indexesHash: fromHex0x(solidityPackedKeccak256(["uint64[]"], [indexes])),
    reason,
    expiry,
  };
  const signature = await signByAccount(ledger, wallet, "revocations", "RevocationRequest", values);
  const body = encodeRevokeRequest({ by: "registrar", indexes, reason, expiry, signature });
  const entries = revocationEntries(indexes);
  const digest = revocationDigest(ledger.separator("revocations"), entries, reason, expiry);
  const swarm = await gatherSwarmSignature(validators, digest, async (client, signal) => {
    const request = { method: "POST", path: CA_PATH.revoke, body, signal } as const;
    return decodePartialAnswer((await askPatiently(() => client.request(request), signal)).body);
  });
  const signedAfter = performance.now() - begun;

  const data = ledger.contracts.revocations.interface.encodeFunctionData("revoke", [
    [...entries.words],
    entries.masks.map((mask) => toHex0x(mask)),
    reason,
    expiry,
    signatureStruct(swarm),
  ]);
  const receipt = await sendRestriction(ledger, sender, {
    contract: "revocations",
    data,
    action: "revoke the devices",
    isInForce: async (contracts) => (await revokedAlready({ contracts }, indexes)).length === indexes.length,
  });
  return { receipt, signedAfter, minedAfter: performance.now() - begun - signedAfter };
}

/** Splits devices into groups that each fit one hold or release transaction. A group never spans batches. */
export async function partsToHold(
  ledger: MeshLedger,
  indexes: readonly number[],
): Promise<readonly (readonly number[])[]> {
  const batches = await batchesOfDevices(ledger, indexes);
  return batches.flatMap(({ indexes: own }) => revocationParts(own, Infinity));
}

/** Holds or releases devices of one batch, with a transaction of the registrar. */
export async function holdDevices(
  ledger: MeshLedger,
  sender: TransactionSender,
  kind: "hold" | "release",
  indexes: readonly number[],
): Promise<Receipt> {
  // During a mesh move, holds are copied to the new contracts but releases are not, so a release has to wait.
  if (kind === "release") assertNotMoving(ledger);
  const [found] = await batchesOfDevices(ledger, indexes);
  const { batch } = found as NonNullable<typeof found>;
  const { words, masks } = revocationEntries(indexes);
  const { interface: abi } = ledger.contracts.revocations;
  const values: [typeof batch, number[], string[]] = [batch, [...words], masks.map((mask) => toHex0x(mask))];
  const data = kind === "hold" ? abi.encodeFunctionData("hold", values) : abi.encodeFunctionData("release", values);
  const call = { data, action: `${kind} the devices` };
  if (kind === "release") return sender.send({ to: ledger.addresses.revocations, ...call });
  return sendRestriction(ledger, sender, { contract: "revocations", ...call });
}
