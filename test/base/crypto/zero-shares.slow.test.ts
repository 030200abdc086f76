/**
 * A member whose share is zero, in each threshold scheme. It has to work like any other member or be blamed, and the
 * honest members have to reach their result.
 */
import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { claimOf, decodeCredential, mapTriple } from "../../../src/attestation/core/anonymous/credential.js";
import { CredentialShares } from "../../../src/attestation/core/anonymous/credential-issuance.js";
import { type CheckedContribution, type KeyRound, keyOf } from "../../../src/attestation/core/anonymous/key-dealing.js";
import { decodeCredentialRequest, encodeCredentialPart } from "../../../src/attestation/core/anonymous/messages.js";
import { nobleBls } from "../../../src/base/crypto/bls.js";
import { CURVES } from "../../../src/base/crypto/ecdsa/curve.js";
import { keyIdOf } from "../../../src/base/crypto/ecdsa/term.js";
import type { CurveName } from "../../../src/base/crypto/ecdsa/types.js";
import { type Edwards, edwards, nobleEdwards, useEdwards } from "../../../src/base/crypto/edwards.js";
import { CryptoError } from "../../../src/base/crypto/errors.js";
import { FrostNonces } from "../../../src/base/crypto/frost.js";
import { commit, ed, encodeScalar, g1, modulo } from "../../../src/base/crypto/group.js";
import { commitments, evaluate } from "../../../src/base/crypto/lagrange.js";
import type { GroupKeys, VerificationKey } from "../../../src/base/crypto/outcome.js";
import { g2, unpackG1 } from "../../../src/base/crypto/points.js";
import { checkPartCommitments, contributeToRepair, repairShare, sumParts } from "../../../src/base/crypto/repair.js";
import type { SharePair } from "../../../src/base/crypto/sealing.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { KEY_TYPE } from "../../../src/base/statements/cose.js";
import { attestationPayload, encodeAttestationRecord } from "../../../src/ca/core/attestation-record.js";
import { gather } from "../../../src/committee/core/gather.js";
import { signBlsWithShares } from "../../../src/custody/core/bls-signing.js";
import { dealingsHash } from "../../../src/custody/core/dealings.js";
import { decryptWithShares, peerPoint } from "../../../src/custody/core/decryption.js";
import { collectEvaluations, outputOf } from "../../../src/custody/core/derivation.js";
import { STEP, decodeMessage } from "../../../src/custody/core/message.js";
import { type KeyPlan, planId } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest, signingKey, verificationKeyOf } from "../../../src/custody/core/record.js";
import { encodeHeld } from "../../../src/custody/core/run.js";
import type { Selection } from "../../../src/custody/core/selection.js";
import { signWithShares } from "../../../src/custody/core/signing.js";
import { blindInput, evaluateByShare } from "../../../src/custody/core/threshold-oprf.js";
import {
  montgomeryCoordinate,
  multiplyByShare,
  verifyPartialSecret,
} from "../../../src/custody/core/threshold-x25519.js";
import { requestCredential } from "../../../src/device/attestation/credential-request.js";
import { type Behaviour, World, type WorldSetup } from "../../committee/core/ceremony/world.js";
import {
  INFINITE_SIGNATURE,
  NONZERO_SHARES,
  type Polynomials,
  ZERO_SHARES,
  dealingOf,
  polynomialsOf,
  sharesAt,
} from "../../committee/core/ceremony/zero-dealer.js";
import { type TestCustodian, create, custodians, hex, planOf, sign } from "../../custody/core/custodians.js";
import { seeded } from "./ceremony-fixture.js";
import { flipped, intercepting } from "./ecdsa/cheats.js";
import { BOTH_CURVES, expectSigns } from "./ecdsa/checks.js";
import { Committee } from "./ecdsa/committee.js";

const SEATS = [1, 2, 3, 4];
/** The adversary's seat. */
const ZERO = 1;
const MESSAGE = new Uint8Array(32).fill(3);
const POLICY = new Uint8Array(32).fill(4);
const random = seeded("zero shares");

/** Changes the linear coefficient, so that the polynomial is zero at the adversary's seat. */
function vanishing(polynomial: readonly bigint[], order: bigint): bigint[] {
  return polynomial.with(1, modulo((polynomial[1] as bigint) - evaluate(polynomial, ZERO, order), order));
}

function vanishingPair(): Polynomials {
  const drawn = polynomialsOf(3, random);
  return { g1: vanishing(drawn.g1, g1.order), ed25519: vanishing(drawn.ed25519, ed.order) };
}

const polynomials = vanishingPair();
const shareOf = (seat: number): SharePair => sharesAt(polynomials, seat);

function publicOf(seat: number): VerificationKey {
  return {
    seat,
    g1: g1.encode(commit(g1, evaluate(polynomials.g1, seat, g1.order))),
    ed25519: ed.encode(commit(ed, evaluate(polynomials.ed25519, seat, ed.order))),
  };
}

function recordOf(kind: KeyPlan["kind"], all = custodians([1, 1, 1, 1])): KeyRecord {
  const { g1: bls, ed25519 } = publicOf(0);
  const plan = { ...planOf(all, [1, 1, 1, 1], 3), kind };
  return { plan, keys: { bls, ed25519, verificationKeys: SEATS.map(publicOf) } };
}

/** The part of a custody operation's rounds that lists the excluded seats, which need a typed reason. */
function watching(blamed: number[]) {
  return {
    selection: { order: [0, 1, 2, 3], spare: 0 } as unknown as Selection,
    begin: async () => new Uint8Array(),
    leftOut({ seat }: { readonly seat: number }, error: unknown): void {
      expect(error, String(error)).to.have.property("code");
      blamed.push(seat);
    },
  };
}

/** Runs a ceremony in which the adversary zeroes both of its shares. */
function ceremony(setup: Partial<WorldSetup> = {}): { world: World; keys: GroupKeys } {
  const behaviours: Behaviour[] = ["zero-share", "honest", "honest", "honest"];
  const world = new World({ n: 4, behaviours, seed: "zero shares", ...setup });
  world.run();
  expect([world.ledger.phase, world.ledger.attempt]).to.deep.equal(["active", 1]);
  expect(world.held().get(ZERO)?.shares).to.deep.equal(ZERO_SHARES);
  for (const player of world.players) world.restart(player);
  world.run();
  expect(world.held().size).to.equal(4);
  return { world, keys: world.players[1]?.engine.outcome() as GroupKeys };
}

async function frost(isRight: boolean): Promise<number[]> {
  const [record, blamed, nonces] = [recordOf("ed25519"), [] as number[], new Map<number, FrostNonces>()];
  await signWithShares(record, MESSAGE, {
    ...watching(blamed),
    signatures: nativeSignatures,
    async commit({ seat }) {
      const drawn = FrostNonces.draw(seat, shareOf(seat).ed25519, random);
      nonces.set(seat, drawn);
      return { ...drawn.commitment, session: new Uint8Array() };
    },
    async share({ seat }, _, session) {
      const part = (nonces.get(seat) as FrostNonces).sign(signingKey(record), shareOf(seat).ed25519, session);
      // If the adversary's part is right, that of seat 2 is wrong, so that all parts are verified.
      return seat === (isRight ? 2 : ZERO) ? flipped(part, 0) : part;
    },
  });
  return blamed;
}

async function bls(part: Uint8Array, library = blstBls): Promise<number[]> {
  const blamed: number[] = [];
  const perform = async ({ seat }: { readonly seat: number }): Promise<Uint8Array> =>
    seat === ZERO ? part : blstBls.sign(shareOf(seat).g1, MESSAGE);
  await signBlsWithShares(recordOf("bls"), MESSAGE, { ...watching(blamed), bls: library, perform });
  return blamed;
}

function repair(late: number): number[] {
  const plan = { late, helpers: SEATS.filter((seat) => seat !== late) };
  const given = plan.helpers.map((seat) => contributeToRepair(plan, seat, shareOf(seat), random));
  const committed = given.map((one) => one.commitments);
  const sums = plan.helpers.map((seat, i) => {
    checkPartCommitments(plan, seat, committed[i] as (typeof committed)[number], publicOf(seat));
    const received = given.map(({ parts }) => parts[i] as SharePair);
    return sumParts(plan, seat, received, committed);
  });
  expect(repairShare(plan, sums, committed, publicOf(late))).to.deep.equal(shareOf(late));
  return [];
}

/** The share that the adversary uses for a part that is well-formed. */
const usedBy = (seat: number): Uint8Array => (seat === ZERO ? NONZERO_SHARES : shareOf(seat)).ed25519;

async function decryption(): Promise<number[]> {
  const [record, blamed, { secretKey, publicKey }] = [recordOf("x25519"), [] as number[], x25519.keygen()];
  const secret = await decryptWithShares(record, publicKey, {
    ...watching(blamed),
    perform: async ({ seat }) => multiplyByShare(usedBy(seat), peerPoint(publicKey), random),
    open: (opened) => hex(opened),
  });
  expect(secret).to.equal(hex(x25519.getSharedSecret(secretKey, montgomeryCoordinate(record.keys.ed25519))));
  return blamed;
}

async function evaluation(): Promise<number[]> {
  const [record, blamed, blinded] = [recordOf("prf"), [] as number[], blindInput(MESSAGE, random)];
  const parts = await collectEvaluations(record, blinded.element, {
    ...watching(blamed),
    perform: async ({ seat }) =>
      evaluateByShare(usedBy(seat), verificationKeyOf(record, seat), blinded.element, random),
  });
  expect(outputOf(record, blinded, parts)).to.have.length(64);
  return blamed;
}

/** Refreshes a custody key. The adversary deals polynomials whose coefficients are all zero. */
async function refresh(): Promise<number[]> {
  const all = custodians([1, 1, 1, 1]);
  const before = recordOf("ed25519", all);
  for (const [i, { held }] of all.entries()) {
    const shares = new Map([[i + 1, i + 1 === ZERO ? NONZERO_SHARES : shareOf(i + 1)]]);
    held.set(hex(recordDigest(before)), encodeHeld({ record: before, shares }));
  }
  const plan = { ...before.plan, version: 2, previous: recordDigest(before) };
  const context = { meshId: planId(plan), contract: new Uint8Array(20), ceremony: 2n, attempt: 1 };
  const { lies, pin } = all[ZERO - 1] as TestCustodian;
  lies.set(STEP.commit, (_, state) => {
    const receivers = all.map(({ sent }) => unpackG1(decodeMessage(sent[STEP.join] as Uint8Array).body));
    const zeros = { g1: [0n, 0n, 0n], ed25519: [0n, 0n, 0n] };
    const dealings = dealingOf("resharing", zeros, receivers, { context, dealer: ZERO, random });
    return { body: dealingsHash(pin, dealings), state: { ...state, dealings } };
  });
  const { record } = await create(all, plan, before);
  expect(nativeSignatures.verifyEd25519(before.keys.ed25519, MESSAGE, await sign(all, record, MESSAGE))).to.equal(true);
  return [];
}

function ecdsaCommittee(name: CurveName): Committee {
  const [committee, curve] = [new Committee(name, 4), CURVES[name]];
  const polynomial = vanishing([curve.reduce(random(48)), 0n], curve.order);
  const committed = curve.encode(...polynomial.map((coefficient) => curve.Point.BASE.multiply(coefficient)));
  const key = (committee.key = { term: committee.term, commitments: committed });
  for (const seat of SEATS) {
    const secret = encodeScalar(evaluate(polynomial, seat, curve.order));
    committee.stored.set(`${seat}/${hex(keyIdOf(key))}`, { key, secret });
  }
  return committee;
}

/** Signs while `liar` sends a wrong part, so that every signer has to prove its own. */
async function ecdsaSigning(curve: CurveName, liar: number): Promise<number[]> {
  const committee = ecdsaCommittee(curve);
  const peers = committee.peers(
    intercepting(committee.deliver, liar, "sign", async (request, deliver) => flipped(await deliver(request))),
  );
  await expectSigns(committee, peers);
  return peers.faults.map(({ seat }) => seat);
}

async function ecdsaHandover(curve: CurveName): Promise<number[]> {
  const committee = ecdsaCommittee(curve);
  const [{ key }, peers] = [committee, committee.peers()];
  await committee.share(peers, committee, peers);
  await expectSigns(committee, peers, key);
  return peers.faults.map(({ seat }) => seat);
}

function attestationRecord(): Uint8Array {
  const verdict = { kind: 1, reason: 0, detail: "", measurements: MESSAGE, policy: POLICY } as const;
  const key = { type: KEY_TYPE.ed25519, bytes: ed.encode(ed.base) };
  const payload = attestationPayload({
    ...verdict,
    generation: 1,
    index: 1,
    key,
    nonce: MESSAGE,
    issued: 1,
    expires: 2,
  });
  return encodeAttestationRecord(payload, INFINITE_SIGNATURE);
}

/** Derives the keys for anonymous credentials, and requests a credential. The adversary sends a wrong part. */
async function credential(): Promise<number[]> {
  const dealt = mapTriple([0, 1, 2], () => vanishingPair().g1);
  const scalars = mapTriple(dealt, (polynomial) => ({ commitments: commitments(g1, polynomial) }));
  const round = { identities: SEATS.map(() => g1.base) } as unknown as KeyRound;
  const keys = keyOf(round, [{ scalars } as unknown as CheckedContribution]);
  const blamed: number[] = [];
  const mesh = {
    quorum: { t: 3 },
    trust: { externalAad: MESSAGE },
    async request({ seat }: { seat: number }, { body }: { body(binding: Uint8Array): Promise<Uint8Array> }) {
      const shares = mapTriple(dealt, (polynomial) => (seat === ZERO ? 1n : evaluate(polynomial, seat, g1.order)));
      const { blinded } = decodeCredentialRequest(await body(MESSAGE));
      return { body: encodeCredentialPart(new CredentialShares(shares).sign(claimOf(POLICY, 7), blinded)) };
    },
    async ask(needed: number, ask: never, options: object) {
      const members = SEATS.map((seat) => ({ seat, endpoint: `member ${seat}` }));
      const { failures } = await gather({ members, needed, spare: 0, ask, ...options });
      blamed.push(...failures.map(({ member }) => member.seat));
    },
  };
  const period = { ...keys, period: 7, keyNumber: 1 };
  const inputs = { period, record: attestationRecord(), signer: { sign: async () => new Uint8Array(64) } };
  decodeCredential((await requestCredential({ mesh } as never, inputs as never)).credential);
  return blamed;
}

/** A description, the seats that have to be blamed, and the run, which returns those that were. */
type Case = readonly [what: string, blamed: readonly number[], run: () => number[] | Promise<number[]>];

const EDWARDS_CASES: readonly Case[] = [
  ["FROST with a wrong part", [ZERO], () => frost(false)],
  ["FROST with a right part", [2], () => frost(true)],
  ["X25519", [ZERO], decryption],
  ["the pseudo-random function", [ZERO], evaluation],
];

async function using(implementation: Edwards, run: Case[2]): Promise<number[]> {
  const before = edwards();
  useEdwards(implementation);
  try {
    return await run();
  } finally {
    useEdwards(before);
  }
}

const CASES: readonly Case[] = [
  [
    "a key generation and the next resharing",
    [],
    () => {
      const { world, keys } = ceremony();
      const accounts = world.players[1]?.engine.view.seated ?? [];
      const incumbentShares = new Map(
        [...world.held()].map(([seat, own]) => [accounts[seat - 1] as string, own.shares]),
      );
      const next = ceremony({ kind: "resharing", ceremony: 2n, incumbents: { accounts, keys }, incumbentShares });
      expect([next.keys.bls, next.keys.ed25519]).to.deep.equal([keys.bls, keys.ed25519]);
      return [];
    },
  ],
  ["BLS with a right part", [], () => bls(INFINITE_SIGNATURE)],
  ["BLS with a right part, in JavaScript", [], () => bls(INFINITE_SIGNATURE, nobleBls)],
  ["BLS with a wrong part", [ZERO], () => bls(blstBls.sign(NONZERO_SHARES.g1, MESSAGE))],
  ...EDWARDS_CASES,
  ...EDWARDS_CASES.map(([what, blamed, run]): Case => [
    `${what}, in JavaScript`,
    blamed,
    () => using(nobleEdwards, run),
  ]),
  ["the repair of another share", [], () => repair(4)],
  ["the repair of that share", [], () => repair(ZERO)],
  ["the refresh of a custody key", [], refresh],
  ...BOTH_CURVES.flatMap((curve): Case[] => [
    [`ECDSA on ${curve} with a wrong part`, [ZERO], () => ecdsaSigning(curve, ZERO)],
    [`ECDSA on ${curve} with a right part`, [2], () => ecdsaSigning(curve, 2)],
    [`the handover of an ECDSA key on ${curve}`, [ZERO], () => ecdsaHandover(curve)],
  ]),
  ["the issuance of an anonymous credential", [ZERO], credential],
];

describe("a member whose share is zero", () => {
  for (const [what, blamed, run] of CASES) {
    it(`does not stop ${what}`, async () => void expect(await run()).to.deep.equal(blamed));
  }
});

describe("other degenerate values", () => {
  const identity = ed.encode(ed.zero);

  it("encodes a sum that cancels as the point at infinity", () => {
    const signature = blstBls.sign(NONZERO_SHARES.g1, MESSAGE);
    const point = g2.decode(signature);
    expect(g1.encode(g1.base.double().subtract(g1.base).subtract(g1.base))).to.deep.equal(g1.encode(g1.zero));
    expect(g2.encode(point.subtract(point))).to.deep.equal(INFINITE_SIGNATURE);
    for (const { aggregate } of [blstBls, nobleBls]) {
      expect(hex(aggregate([signature, g2.encode(point.negate())]))).to.equal(hex(INFINITE_SIGNATURE));
    }
  });

  it("finds a part of a shared secret wrong if its input is the identity", () => {
    const part = multiplyByShare(shareOf(2).ed25519, ed.encode(ed.base), random);
    expect(verifyPartialSecret(publicOf(2).ed25519, identity, part)).to.equal(false);
  });

  it("refuses to use a share of zero with a typed error", () => {
    const { element } = blindInput(MESSAGE, random);
    expect(() => multiplyByShare(ZERO_SHARES.ed25519, ed.encode(ed.base), random)).to.throw(CryptoError, "zero");
    expect(() => evaluateByShare(ZERO_SHARES.ed25519, identity, element, random)).to.throw(CryptoError, "zero");
  });
});
