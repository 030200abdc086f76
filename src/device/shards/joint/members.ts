/**
 * A device's requests for joint shards. All go over TLS that is pinned to a member's key: the registrar knows a device's
 * pre-shared key, and must neither read its shards nor choose its terms.
 */
import { bytesToHex } from "@noble/hashes/utils.js";

import { wipe } from "../../../base/runtime/kdf.js";
import { agreedByMoreThan } from "../../../base/statements/quorum.js";
import type { CommitteeMember } from "../../../ca/core/committee-list.js";
import { coseStatementDigest } from "../../../committee/core/evidence.js";
import { ShardError } from "../../../shards/core/errors.js";
import {
  type JointEntry,
  encodeJointEntry,
  jointEntryPayload,
  jointEntryToSign,
} from "../../../shards/core/joint/entry.js";
import {
  REQUEST_NUMBER,
  decodeJointShard,
  encodeJointShardRequest,
  jointTermsPath,
} from "../../../shards/core/joint/messages.js";
import { type JointTurn, jointName } from "../../../shards/core/joint/name.js";
import { type JointTerms, decodeJointTerms, encodeJointTerms } from "../../../shards/core/joint/terms.js";
import { SHARD_PATH } from "../../../shards/core/paths.js";
import { jointSeed } from "../../../shards/keys/joint-key.js";
import { lied } from "../../mesh/member-answers.js";
import { type AskPartial, combineByBls, signByBls } from "../../mesh/swarm-signing.js";
import type { DeviceShardsOptions } from "../shards-interface.js";
import { ownScope } from "../signed-map.js";
import { signedBody, signingDevice } from "../signed-request.js";

/** Cancelling a spare request closes its connection, which would double the members' handshakes for a key. */
const WITHOUT_SPARE = { gathering: { spare: 0 } } as const;

/** A move to new contracts can reuse a version's number, but with a later start. */
export function isOlder(terms: JointTerms, known: JointTerms): boolean {
  return terms.version < known.version && terms.validFrom <= known.validFrom;
}

/** Returns one member's terms, which may be false. */
export async function termsFrom(
  { store, mesh }: DeviceShardsOptions,
  member: CommitteeMember,
  signal: AbortSignal | undefined,
): Promise<JointTerms> {
  const { index, enrolment } = store.provisioning;
  const path = jointTermsPath(enrolment.fleetId, index, await ownScope(store));
  const { body } = await mesh.request(member, { method: "GET", path, ...(signal && { signal }) }, "pinned");
  const terms = decodeJointTerms(body);
  if (terms.fleetId !== enrolment.fleetId) throw lied(member, `the terms of fleet ${terms.fleetId}`);
  return terms;
}

/**
 * Returns the terms on which more than f members agree.
 * @param known terms that an answer must not precede
 * @throws GatherError
 */
export async function agreedTerms(
  options: DeviceShardsOptions,
  known: JointTerms | undefined,
  signal: AbortSignal | undefined,
): Promise<JointTerms> {
  const { mesh } = options;
  const { f } = mesh.quorum;
  const answers: JointTerms[] = [];
  const agreed = (): JointTerms | undefined =>
    agreedByMoreThan(f, answers, (terms) => bytesToHex(encodeJointTerms(terms)))[0];
  const ask = async (member: CommitteeMember, stop: AbortSignal): Promise<void> => {
    const terms = await termsFrom(options, member, stop);
    if (known !== undefined && isOlder(terms, known)) {
      throw new ShardError(
        "map-mismatch",
        `a member reports version ${terms.version}, but version ${known.version} was seen before`,
      );
    }
    answers.push(terms);
  };
  await mesh.ask(f + 1, ask, {
    ...WITHOUT_SPARE,
    signal,
    // Giving up one member makes `gather` ask the next. Its answer still counts, since it may be an honest one.
    findInvalid: (parts) =>
      parts
        .slice(0, agreed() === undefined ? 1 : 0)
        .map(({ member }) => ({ member, error: new ShardError("map-mismatch", "members report different terms") })),
  });
  return agreed() as JointTerms;
}

/** Verifies and combines t shards, and mixes in the device's secret. The caller erases the seed. @throws GatherError */
export async function fetchSeed(
  options: DeviceShardsOptions,
  turn: JointTurn,
  ownSecret: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const { store, mesh, checks } = options;
  const { meshId, index } = store.provisioning;
  const name = jointName(meshId, index, turn);
  const body = signedBody(meshId, encodeJointShardRequest(turn), await signingDevice(options));
  const secrets: Uint8Array[] = [];
  const ask: AskPartial = async (member, stop) => {
    const request = { method: "POST", path: SHARD_PATH.jointShard, body, signal: stop } as const;
    const answer = await mesh.request(member, request, "pinned");
    const { seat, partial } = decodeJointShard(answer.body);
    secrets.push(answer.body, partial);
    if (seat !== member.seat) throw lied(member, `the shard of seat ${seat}`);
    return partial;
  };
  try {
    const signature = await combineByBls(mesh, name, ask, { ...WITHOUT_SPARE, checks, signal });
    secrets.push(signature);
    return jointSeed(signature, ownSecret, name);
  } finally {
    wipe(...secrets);
  }
}

/** Returns the entry with the committee's signature. @param number see `LockedState.numberRequest` @throws GatherError */
export async function certify(
  options: DeviceShardsOptions,
  entry: JointEntry,
  number: number,
  signal: AbortSignal | undefined,
): Promise<Uint8Array> {
  const { store, mesh, checks } = options;
  const payload = jointEntryPayload(entry);
  const message = jointEntryToSign(mesh.trust.externalAad, payload);
  const body = signedBody(store.provisioning.meshId, payload, await signingDevice(options));
  const request = { signed: { message, digest: coseStatementDigest(message) }, body, as: "pinned", signal } as const;
  return encodeJointEntry(
    payload,
    await signByBls(
      mesh,
      `${SHARD_PATH.jointEntry}?${REQUEST_NUMBER}=${number}`,
      { ...WITHOUT_SPARE, ...request },
      checks,
    ),
  );
}
