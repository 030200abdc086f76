/**
 * Reads issuer records for the founder. Each is the committee's signed statement that it holds shares of a P-256 key.
 */
import { p256 } from "@noble/curves/nist.js";
import { bytesToHex } from "@noble/hashes/utils.js";

import { blstBls } from "../../base/runtime/blst.js";
import { SwarmkeepError } from "../../base/runtime/errors.js";
import { ISSUER_KEY_PATH } from "../../issuer/core/key-messages.js";
import {
  type IssuerRecord,
  type RecordTrust,
  type SignedIssuerRecord,
  decodeIssuerRecords,
  encodeIssuerRecord,
  publicKeyOfRecord,
  verifyIssuerRecord,
} from "../../issuer/core/record.js";
import type { DocumentHolder } from "./document-holders.js";
import type { OperatedMesh } from "./operated-mesh.js";

/**
 * Returns an issuer public key (SEC 1, compressed) whose record the committee has signed, which shows that t members
 * hold shares. If there are several, returns the key that most members list first. At least f + 1 members must store
 * the record: otherwise a dishonest proposer could show it only to the founder, and no honest member could sign with
 * the key or hand it over.
 * @throws SwarmkeepError `issuer-key-missing`
 */
export async function generatedKey(
  { holders, quorum }: Pick<OperatedMesh, "holders" | "quorum">,
  number: number,
  trust: RecordTrust,
): Promise<Uint8Array> {
  const members = holders.filter(({ isInOffice }) => isInOffice);
  const answers = await Promise.allSettled(members.map(async (member) => (await recordsOf(member, number))[0]));
  const records = answers.flatMap((answer) => (answer.status === "fulfilled" && answer.value) || []);
  const named = records.map((record) => ({ record, key: bytesToHex(publicKeyOfRecord(record)) }));
  const votes = (key: string): number => named.filter((each) => each.key === key).length;
  const ranked = named.toSorted((a, b) => votes(b.key) - votes(a.key) || a.key.localeCompare(b.key));
  let problem = `none of ${members.length} members has a record of it`;
  for (const { record } of ranked) {
    try {
      if (record.number !== number) throw new RangeError(`a member sent the record of issuer ${record.number}`);
      verifyIssuerRecord(record, trust, blstBls);
      await handOut(record, members, quorum.f + 1);
      return p256.Point.fromBytes(publicKeyOfRecord(record)).toBytes(true);
    } catch (error) {
      problem = error instanceof Error ? error.message : String(error);
    }
  }
  throw new SwarmkeepError(`the committee has not generated the key of issuer ${number}: ${problem}`, {
    kind: "network",
    code: "issuer-key-missing",
    advice:
      "Check the validators' /health, and run this command again: it continues with this number, unless `swarmkeep mesh issuer revoke` has revoked it.",
    details: { number },
  });
}

/**
 * Returns a warning for each issuer of which fewer than t members have a record of the epoch in office. For information
 * only: the records are not verified.
 */
export async function handoverWarnings(
  members: readonly DocumentHolder[],
  numbers: readonly number[],
  { epoch, needed }: { readonly epoch: number; readonly needed: number },
): Promise<string[]> {
  const warningOf = async (number: number): Promise<string | []> => {
    const answers = await Promise.allSettled(members.map((member) => recordsOf(member, number)));
    const isReady = (records: readonly IssuerRecord[]): boolean => records.some((record) => record.epoch === epoch);
    const ready = answers.filter((answer) => answer.status === "fulfilled" && isReady(answer.value)).length;
    if (ready >= needed) return [];
    const state = `only ${ready} members of epoch ${epoch} have the key of P-256 issuer ${number}, but ${needed} are needed`;
    return `${state}: unless they have just taken office, its handover failed; see their /health`;
  };
  return (await Promise.all(numbers.map(warningOf))).flat();
}

async function handOut(record: SignedIssuerRecord, members: readonly DocumentHolder[], needed: number): Promise<void> {
  const body = encodeIssuerRecord(record);
  const answers = await Promise.allSettled(members.map((member) => member.request(ISSUER_KEY_PATH.records, body)));
  const stored = answers.filter(({ status }) => status === "fulfilled").length;
  if (stored < needed) throw new RangeError(`only ${stored} members have stored its record, but ${needed} are needed`);
}

async function recordsOf(member: DocumentHolder, number: number): Promise<SignedIssuerRecord[]> {
  return decodeIssuerRecords(await member.request(`${ISSUER_KEY_PATH.records}/${number}`));
}
