/** Calls of a validator's account, outside ceremonies. */
import { AbiCoder, ZeroHash, getBytes, hexlify, id, keccak256 } from "ethers";

import { g1ForLedger, g2ForLedger } from "../../../../src/base/crypto/points.js";
import { blstBls } from "../../../../src/base/runtime/blst.js";
import { commitmentOf } from "../../measurement-fixture.js";
import { g1Struct, g2Struct, rootPoint, rootSign } from "../../mesh.js";
import { possessionOf } from "../../possession.js";
import { tlsKeyStruct, tlsPinOf } from "../../tls-key.js";
import type { Actor, Move, Moves } from "../actor.js";
import { STAKE } from "../world.js";

const ADDRESS = ["validator.example:8443", "geo:u33db"] as const;

/** An account's identity key, which also serves as its first TLS key. It is the same at every place. */
const secretOf = (account: string): Uint8Array => getBytes(id(account)).fill(1, 0, 1);

async function tlsKeyOf(a: Actor, secret: Uint8Array) {
  return tlsKeyStruct(
    secret,
    await a.digest("registry", "TlsPossession", { account: a.from, tlsPin: tlsPinOf(secret) }),
  );
}

/** Honest members report the best classes, and the adversary the worst. */
const reportOf = (a: Actor) => (a.isHonest ? ([2n ** 256n - 1n, 2n ** 128n - 1n] as const) : ([0n, 0n] as const));

/** Sends a move from one of the party's accounts that `among` returns, or else from any of its validators. */
function asValidator(among: (a: Actor) => Promise<string[]>, move: Move): Move {
  return async (a, wish) => {
    a.sendAs(await among(a));
    a.sendAs(a.party.validators);
    return move(a, wish);
  };
}
const asCandidate = (move: Move) => asValidator((a) => a.place.registry.candidates(), move);
const asMember = (move: Move) => asValidator((a) => a.place.groupKeys.committee(), move);

/** Votes of members in office for what the predecessor shows now. */
export const CONFIRMING_MOVES = {
  "revocations.adoptLate": asMember(async ({ place }) => {
    const { revocations } = place.from ?? place;
    const read = async (word: number) => ({
      word,
      revoked: await revocations.revoked(word),
      held: await revocations.held(word),
    });
    return place.revocations.adoptLate.populateTransaction([await read(0), await read(1)]);
  }),
  "shards.adoptLate": asMember(async ({ place }) => {
    const version = await place.shards.adoptedVersion(1, 0);
    const { terms, invalidated } = await (place.from ?? place).shards.mapOf(1, 0, version);
    const { validUntil, graceSeconds } = terms;
    return place.shards.adoptLate.populateTransaction([
      { fleetId: 1, subject: 0, version, validUntil, graceSeconds, invalidated },
    ]);
  }),
} satisfies Moves;

export const VALIDATOR_MOVES = {
  ...CONFIRMING_MOVES,
  "registry.register": asCandidate(async (a, { value = a.mostly(STAKE, 50n * STAKE) }) => {
    const secret = secretOf(a.from);
    const key = g1ForLedger(blstBls.publicKey(secret));
    const digest = await a.digest("registry", "ProofOfPossession", { account: a.from, keyHash: keccak256(key) });
    const possession = g2Struct(g2ForLedger(possessionOf(secret, digest)));
    const [endpoint, scope] = ADDRESS;
    const registration = { blsKey: g1Struct(key), possession, tlsKey: await tlsKeyOf(a, secret), endpoint, scope };
    return a.place.registry.register.populateTransaction(registration, { value });
  }),
  "registry.update": asCandidate(async (a) =>
    a.place.registry.update.populateTransaction(await tlsKeyOf(a, a.dice.secret()), ...ADDRESS),
  ),
  "registry.addStake": asCandidate((a) => a.place.registry.addStake.populateTransaction({ value: STAKE / 3n })),
  "registry.exit": asCandidate((a) => a.place.registry.exit.populateTransaction()),
  "registry.withdraw": asCandidate((a) => a.place.registry.withdraw.populateTransaction()),
  "registry.unjail": asCandidate((a) => a.place.registry.unjail.populateTransaction()),
  /** Reports two beacons for one epoch, which the sender's own TLS key has signed. */
  "registry.reportEquivocation": asCandidate(async (a) => {
    const epoch = await a.place.groupKeys.epoch();
    const vote = async () => {
      const beacon = { epoch, previous: a.dice.word(), blockNumber: 1, prevrandao: ZeroHash };
      const evidence = { digest: hexlify(await a.digest("rotation", "Beacon", beacon)), partialHash: ZeroHash };
      const [r, s] = rootSign(secretOf(a.from), await a.digest("registry", "PartialEvidence", evidence));
      const fields = AbiCoder.defaultAbiCoder().encode(["uint256[4]"], [Object.values(beacon)]);
      return { fields, partialHash: ZeroHash, r, s };
    };
    const [keyX, keyY] = rootPoint(secretOf(a.from));
    const shown = { kind: 5, keyX, keyY, first: await vote(), second: await vote() };
    return a.place.registry.reportEquivocation.populateTransaction(shown);
  }),
  "rewards.claim": asCandidate((a) => a.place.rewards.claim.populateTransaction()),
  "recovery.declareCompromise": asMember(async ({ place: { recovery } }) =>
    recovery.declareCompromise.populateTransaction((await recovery.standing()).number),
  ),
  "measurement.commitReport": asMember(async (a) => {
    const epoch = await a.place.groupKeys.epoch();
    const commitment = commitmentOf(a.from, ...reportOf(a), ZeroHash, epoch);
    return a.place.measurement.commitReport.populateTransaction(epoch, commitment);
  }),
  "measurement.revealReport": asMember(async (a) =>
    a.place.measurement.revealReport.populateTransaction(await a.place.groupKeys.epoch(), ...reportOf(a), ZeroHash),
  ),
  "groupKeys.takeOver": asValidator(
    async ({ place }) => (place.from ? place.from.groupKeys.committee() : []),
    (a) => a.place.groupKeys.takeOver.populateTransaction(),
  ),
} satisfies Moves;
