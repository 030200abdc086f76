/**
 * A seeded model of one verifier among neighbours. The list grows and changes, neighbours show proofs of any age in
 * presentations and messages, and the verifier restarts, loses its clock or has it set back, and follows a re-key. The model knows the
 * whole history, and compares each verdict with what the verifier has been shown.
 */
import { ed25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";
import * as fc from "fast-check";

import { Refusal } from "../../../src/base/encoding/refusal.js";
import type { SignatureChecks } from "../../../src/base/encoding/signatures.js";
import { COSE_ALG } from "../../../src/base/statements/cose.js";
import { type DrlHead, drlPosition, encodeDrlProof, verifyDrlHead } from "../../../src/ca/core/drl.js";
import type { DrlTree } from "../../../src/ca/core/drl-tree.js";
import { type HeadMark, HeadMemory } from "../../../src/ca/core/head-memory.js";
import { makePresentation } from "../../../src/ca/core/presentation.js";
import { signMessage } from "../../../src/ca/core/signed-message.js";
import { verifyMessage } from "../../../src/ca/core/verify-message.js";
import { verifyPresentation } from "../../../src/ca/core/verify.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { NOW, checks, drlTree, ed25519Holder, externalAad, issue, seed, trust } from "./fixtures.js";
import type { VerifierTime } from "../../../src/base/statements/verifier-time.js";

const LIFETIME = 600;
/** Two devices in each of three words, of which the first two are siblings in the tree. */
const DEVICES = [1, 2, 257, 258, 769, 770];
const signature = new Uint8Array(64);
/** Other tests cover signatures; without them, the model runs thousands of steps in a second. */
const unsigned: SignatureChecks = { ...checks, device: { ...checks.device, verifyEd25519: () => true } };
const holder = { key: ed25519Holder().key, sign: () => signature };
const certificates = new Map(DEVICES.map((index) => [index, issue({ index, expires: NOW + 80_000 }, COSE_ALG.eddsa)]));

const device = fc.constantFrom(...DEVICES);
const shown = { device, age: fc.nat(5) };
const step = fc.oneof(
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("tick"), seconds: fc.constantFrom(1, 40, 250) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constant("toggle"), device }) },
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("presentation"), ...shown }) },
  {
    weight: 4,
    arbitrary: fc.record({
      kind: fc.constant("message"),
      ...shown,
      late: fc.constantFrom(0, 0, 100),
      isSetBack: fc.boolean(),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("head"), age: fc.nat(2) }) },
  { weight: 2, arbitrary: fc.record({ kind: fc.constantFrom("restart", "grow", "rekey", "clock") }) },
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

interface State {
  readonly head: DrlHead;
  readonly tree: DrlTree;
  readonly listed: ReadonlySet<number>;
}

const wordOf = (index: number): number => drlPosition(index).position;
const sameList = (a: State, b: State): boolean => Buffer.compare(a.head.root, b.head.root) === 0;

class World {
  readonly #states: State[] = [];
  readonly #counts: Map<string, number>;
  #time = NOW;
  #words = 4;
  #listed = new Set<number>();
  #trust: Parameters<typeof verifyPresentation>[0]["trust"] = trust;
  #hasClock = true;
  #stored = "null";
  #memory = this.#open();
  /** What the verifier has verified: a head, with a word unless it came alone. */
  readonly #seen: { readonly state: State; readonly word?: number; readonly isMessage?: boolean }[] = [];

  constructor(counts: Map<string, number>) {
    this.#counts = counts;
    this.#sign(0);
  }

  #open(): HeadMemory {
    const mark = (JSON.parse(this.#stored) as HeadMark | null) ?? undefined;
    return new HeadMemory(mark, (next) => void (this.#stored = JSON.stringify(next)));
  }

  #sign(seconds: number): void {
    const [issued, number] = [(this.#time += seconds), this.#states.length + 1];
    const tree = drlTree(256 * this.#words, [...this.#listed]);
    const head = { number, root: tree.root(), words: tree.words, issued, expires: issued + LIFETIME, blockNumber: 1 };
    this.#states.push({ head, tree, listed: new Set(this.#listed) });
  }

  #aged(age: number): State {
    return this.#states[Math.max(0, this.#states.length - 1 - age)] as State;
  }

  async take(next: Step): Promise<void> {
    if (next.kind === "tick") this.#sign(next.seconds);
    else if (next.kind === "toggle") {
      if (!this.#listed.delete(next.device)) this.#listed.add(next.device);
      this.#sign(10);
    } else if (next.kind === "presentation") await this.#present(next.device, this.#aged(next.age));
    else if (next.kind === "message") await this.#send(next.device, this.#aged(next.age), next);
    else if (next.kind === "head") this.#showHead(this.#aged(next.age));
    else if (next.kind === "restart") this.#memory = this.#open();
    else if (next.kind === "clock") this.#hasClock = !this.#hasClock;
    else if (next.kind === "grow") {
      this.#words++;
      this.#sign(10);
    } else {
      const keys = { ...trust.keys, ed25519: ed25519.getPublicKey(seed("next")) };
      this.#trust = { ...trust, generation: 2, keys, former: { generation: 1, keys: trust.keys, since: this.#time } };
    }
  }

  get #now(): number | undefined {
    return this.#hasClock ? this.#time : undefined;
  }

  get #newest(): State | undefined {
    return this.#seen.map(({ state }) => state).toSorted((a, b) => b.head.number - a.head.number)[0];
  }

  #proof(index: number, { head, tree }: State): Uint8Array {
    return encodeDrlProof({ head, algorithm: COSE_ALG.eddsa, signature, ...tree.prove(wordOf(index)) });
  }

  #showHead(state: State): void {
    try {
      const signed = { head: state.head, algorithm: COSE_ALG.eddsa, signature };
      verifyDrlHead(signed, this.#trust, this.#now ?? "unknown", this.#memory, unsigned);
      this.#seen.push({ state });
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
    }
  }

  /** Whether the verifier was shown enough of the newest list to know that the device is not in it. */
  #isKnownClear(index: number, state: State, newest: State): boolean {
    if (newest.listed.has(index)) return false;
    const words = this.#seen.filter((seen) => seen.state === newest).flatMap(({ word }) => word ?? []);
    const changed = DEVICES.filter((other) => state.listed.has(other) !== newest.listed.has(other)).map(wordOf);
    // The subtree that holds the device's word is a sibling in the proof of another word.
    const isBeside = (word: number): boolean => {
      const height = 31 - Math.clz32(word ^ wordOf(index));
      return changed.every((other) => other >> height !== wordOf(index) >> height);
    };
    return sameList(state, newest) || words.some((word) => word === wordOf(index) || isBeside(word));
  }

  #expect(rule: string, holds: boolean): void {
    this.#counts.set(rule, (this.#counts.get(rule) ?? 0) + 1);
    expect(holds, rule).to.equal(true);
  }

  async #present(index: number, state: State): Promise<void> {
    const [challenge, certificate] = [seed("challenge"), certificates.get(index) as Uint8Array];
    const drlProof = this.#proof(index, state);
    const presentation = await makePresentation({ certificate, drlProof, challenge, externalAad, ...holder });
    const now: VerifierTime = this.#now ?? "unknown";
    const setting = { trust: this.#trust, scope: "geo:u33", now, memory: this.#memory, checks: unsigned };
    const { accepted } = verifyPresentation({ ...setting, presentation, challenge });
    const newest = this.#newest ?? state;
    if ((this.#now ?? newest.head.issued) >= state.head.expires) return this.#expect("expired is refused", !accepted);
    if (state.listed.has(index)) this.#expect("a listed device is refused", !accepted);
    else if (state.head.number >= newest.head.number) this.#expect("the newest head is accepted", accepted);
    else if (newest.listed.has(index)) this.#expect("a presentation undoes no revocation", !accepted);
    else if (sameList(state, newest)) this.#expect("an older head of the same list is accepted", accepted);
    else if (this.#isKnownClear(index, state, newest)) this.#expect("a device known to be clear is accepted", accepted);
    if (accepted || state.listed.has(index)) this.#seen.push({ state, word: wordOf(index) });
  }

  async #send(index: number, state: State, { late, isSetBack }: { late: number; isSetBack: boolean }): Promise<void> {
    // A clock that was set back makes a message that arrives now look like one from before a revocation.
    const now = isSetBack ? state.head.issued : this.#time;
    const receivedAt = Math.max(state.head.issued, now - late);
    const parts = { certificate: certificates.get(index) as Uint8Array, drlProof: this.#proof(index, state) };
    const claims = { content: "23.5", audience: "telemetry", signedAt: receivedAt, id: new Uint8Array(16) };
    const message = await signMessage({ ...parts, ...claims, externalAad, sign: holder.sign });
    const setting = { trust: this.#trust, scope: "geo:u33", now, memory: this.#memory, checks: unsigned };
    const { accepted } = verifyMessage({ ...setting, message, audience: "telemetry", receivedAt });
    if (receivedAt >= state.head.expires) return this.#expect("expired is refused", !accepted);
    const newest = this.#newest ?? state;
    const later = this.#seen.filter((seen) => seen.state.head.number > state.head.number);
    const listings = later.filter((seen) => seen.word === wordOf(index) && seen.state.listed.has(index));
    const isInTime = (seen: { state: State }): boolean => receivedAt === now || seen.state.head.issued <= receivedAt;
    const direct = later.filter(({ isMessage }) => isMessage !== true);
    if (state.listed.has(index)) this.#expect("a listed device is refused", !accepted);
    else if (isSetBack && newest.head.issued >= state.head.expires) this.#expect("expired is refused", !accepted);
    else if (later.length === 0 || this.#isKnownClear(index, state, newest)) {
      this.#expect("a message of a device known to be clear is accepted", accepted);
    } else if (newest.listed.has(index) && listings.some(isInTime)) {
      this.#expect("a message undoes no revocation", !accepted);
    } else if (newest.listed.has(index) && direct.length > 0 && direct.every(isInTime)) {
      this.#expect("a message undoes no head that the verifier has obtained", !accepted);
    } else if (direct.length === 0 && !this.#seen.some((seen) => seen.state.listed.has(index))) {
      this.#expect("messages are accepted in any order", accepted);
    }
    if (accepted || state.listed.has(index)) this.#seen.push({ state, word: wordOf(index), isMessage: true });
  }
}

describe("a verifier among offline neighbours", () => {
  it("accepts each neighbour that it can know to be clear, and never forgets a revocation", async () => {
    const counts = new Map<string, number>();
    const run = fc.property(fc.array(step, { minLength: 1, maxLength: 60, size: "max" }), async (steps) => {
      const world = new World(counts);
      for (const next of steps) await world.take(next);
    });
    await fc.assert(run, { numRuns: IS_LONG_RUN ? 2_000 : 200 });
    expect([...counts.keys()], "rules that were reached").to.have.length(10);
  }).timeout(600_000);
});
