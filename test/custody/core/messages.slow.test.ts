/**
 * Every message of every protocol between a coordinator and custodians, dropped, repeated, reordered, altered and replayed: dealing,
 * resharing, signing, decryption and derivation. The coordinator gets a correct result or an error, custodians store the same key or none,
 * and everything works again afterwards.
 */
import { x25519 } from "@noble/curves/ed25519.js";
import { expect } from "chai";

import { x25519PublicKey } from "../../../src/custody/core/age-format.js";
import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { STEP, STEPS, type Step } from "../../../src/custody/core/message.js";
import type { KeyKind } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import type { Client, ClientRequest } from "../../../src/base/net/client.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { CUSTODY_PATH } from "../../../src/custody/core/paths.js";
import { blstBls } from "../../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import type { Custodian } from "../../../src/custody/node/custodian.js";
import { custodyRoutes } from "../../../src/custody/node/custody-routes.js";
import { ShareOperations } from "../../../src/custody/node/share-operations.js";
import { flip } from "../../base/crypto/ceremony-fixture.js";
import { sharedKeys } from "./shared-key-fixture.js";
import { type TestCustodian, coordination, create, custodians, hex, planOf, recordKeys, sign } from "./custodians.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const FAULTS = ["dropped", "repeated", "reordered", "altered", "replayed"] as const;
type Fault = (typeof FAULTS)[number];
const MESSAGE = new TextEncoder().encode("a message");

describe("messages of custodians", () => {
  withoutDiskSynchronisation();
  describe("that deal a key", () => {
    const shares = [1, 1, 1];
    const isHeld = ({ held }: TestCustodian, record: KeyRecord): boolean => held.has(hex(recordDigest(record)));
    const all = custodians(shares);
    const first = planOf(all, shares, 2);
    let before: KeyRecord;
    /** Messages of an earlier run of the same custodians. */
    let earlier: Uint8Array[][];

    beforeEach(async () => {
      before ??= (await create(all, first)).record;
      earlier ??= all.map(({ sent }) => sent.slice());
      const kept = hex(recordDigest(before));
      for (const { held } of all) for (const digest of held.keys()) if (digest !== kept) held.delete(digest);
    });

    for (const what of ["a new key", "new shares"] as const) {
      for (const fault of FAULTS) {
        it(`with the fault ${fault}, for ${what}`, async () => {
          const next = { ...first, version: 2, previous: recordDigest(before), nonce: new Uint8Array(16).fill(2) };
          const another = { ...first, keyId: new Uint8Array(16).fill(8) };
          const previous = what === "a new key" ? undefined : before;

          for (const [i, name] of STEPS.entries()) {
            const plan = { ...(what === "a new key" ? another : next), nonce: new Uint8Array(16).fill(10 + i) };
            const honest = coordination(all, plan);
            const [victim, other] = [i % 3, (i + 1) % 3];
            const step = STEP[name];
            let isDone = false;
            const relay = {
              ...honest,
              async ask(at: number, asked: Step, messages: readonly Uint8Array[]): Promise<Uint8Array> {
                if (at !== victim || asked !== step || isDone) return honest.ask(at, asked, messages);
                isDone = true;
                if (fault === "repeated") {
                  const answer = await honest.ask(at, asked, messages);
                  // Another run of the same custodian would begin with `join`.
                  if (step !== STEP.join) expect(await honest.ask(at, asked, messages)).to.deep.equal(answer);
                  return answer;
                }
                if (fault === "reordered" && step !== STEP.join) {
                  // The messages in another order, and then a later step before this one.
                  const refused = await settled(honest.ask(at, asked, messages.toReversed()));
                  expect(refused, name).to.equal("refused");
                  if (step < STEP.store) {
                    expect(await settled(honest.ask(at, (step + 1) as Step, messages)), name).to.equal("refused");
                  }
                  return honest.ask(at, asked, messages);
                }
                const answer = await honest.ask(at, asked, messages);
                if (fault === "dropped") throw new Error("no answer");
                if (fault === "altered") flip(answer as Uint8Array, answer.length >> 1, 1 << i);
                if (fault === "reordered") return honest.ask(other, asked, messages);
                return fault === "replayed" ? (earlier[victim]?.[step] as Uint8Array) : answer;
              },
            };
            const agreed = await dealKey({ plan, previous }, relay).catch(() => undefined);
            const isStored =
              agreed === undefined
                ? false
                : await storeKey(agreed, relay).then(
                    () => true,
                    () => false,
                  );
            const isHarmless = fault === "repeated" || (fault === "reordered" && step !== STEP.join);
            expect(isStored, `${name} is ${fault}`).to.equal(isHarmless);
            if (agreed === undefined) {
              // Only the key before, and what earlier rounds of this loop have stored.
              for (const one of all) expect(one.held.size, name).to.equal(all[0]?.held.size);
              continue;
            }
            // A lost receipt: the step is repeated, and all have the same key.
            await storeKey(agreed, honest);
            expect(all.every((one) => isHeld(one, agreed.record))).to.equal(true);
            const signature = await sign(all, agreed.record, MESSAGE);
            expect(nativeSignatures.verifyEd25519(agreed.record.keys.ed25519, MESSAGE, signature)).to.equal(true);
            if (previous !== undefined) expect(agreed.record.keys.ed25519).to.deep.equal(before.keys.ed25519);
          }
          const signature = await sign(all, before, MESSAGE);
          expect(nativeSignatures.verifyEd25519(before.keys.ed25519, MESSAGE, signature), "before").to.equal(true);
        });
      }
    }
  });

  const shared = sharedKeys(4, "messages");
  const secret = new Uint8Array(32).fill(5);
  const peer = x25519.getPublicKey(secret);

  /** Each operation, with the paths of its two rounds and a check of the result. */
  const OPERATIONS: Record<
    string,
    {
      readonly kind: KeyKind;
      readonly rounds: readonly [string, string];
      perform(client: CustodianClient, record: KeyRecord): Promise<unknown>;
    }
  > = {
    "that sign": {
      kind: "ed25519",
      rounds: [CUSTODY_PATH.commit, CUSTODY_PATH.sign],
      perform: async (client, record) =>
        nativeSignatures.verifyEd25519(record.keys.ed25519, MESSAGE, await client.sign(record, MESSAGE)),
    },
    "that sign with BLS": {
      kind: "bls",
      rounds: [CUSTODY_PATH.message, CUSTODY_PATH.partial],
      perform: async (client, record) =>
        blstBls.verify(record.keys.bls, MESSAGE, await client.signBls(record, MESSAGE)),
    },
    "that decrypt": {
      kind: "x25519",
      rounds: [CUSTODY_PATH.begin, CUSTODY_PATH.multiply],
      // As decryption does, it recognises the right secret.
      perform: (client, record) =>
        client.decrypt(record, peer, (found) => (hex(found) === sharedSecret(record) ? true : undefined)),
    },
    "that derive": {
      kind: "prf",
      rounds: [CUSTODY_PATH.blinded, CUSTODY_PATH.evaluate],
      perform: async (client, record) => hex(await client.evaluate(record, MESSAGE)),
    },
  };

  function sharedSecret(record: KeyRecord): string {
    return hex(x25519.getSharedSecret(secret, x25519PublicKey(record)));
  }

  for (const [title, { kind, rounds, perform }] of Object.entries(OPERATIONS)) {
    describe(title, () => {
      let network: Network;
      let expected: unknown;
      before(async () => {
        network = await Network.of(kind);
        expected = await perform(network.client, network.record);
        if (kind !== "prf") expect(expected).to.equal(true);
      });

      for (const path of rounds) {
        for (const direction of ["request", "answer"] as const) {
          // HTTP has one answer to each request.
          for (const fault of FAULTS.filter((one) => direction === "request" || one !== "repeated")) {
            it(`on the route ${path}, the ${direction} ${fault}`, async () => {
              network.attacked = 0;
              for (const victim of [1, 2, 3, 4]) {
                network.attack = { path, direction, fault, victim };
                expect(await perform(network.client, network.record), `custodian ${victim}`).to.equal(expected);
              }
              // Three of the four are asked at least.
              expect(network.attacked).to.be.at.least(3);
              network.attack = undefined;
              expect(await perform(network.client, network.record), "afterwards").to.equal(expected);
            });
          }
        }
      }
    });
  }

  interface Attack {
    readonly path: string;
    readonly direction: "request" | "answer";
    readonly fault: Fault;
    /** The seat of the custodian whose messages are concerned: n - t of them may fail. */
    readonly victim: number;
  }

  /** Four custodians of one share each, of which three are needed, behind a relay that attacks the messages of one. */
  class Network {
    attack: Attack | undefined;
    /** Number of messages that were attacked. */
    attacked = 0;
    readonly record: KeyRecord;
    readonly client: CustodianClient;
    readonly #routes: ReadonlyMap<string, ReturnType<typeof custodyRoutes>>;
    readonly #certificate: Uint8Array;
    /** The last message of each custodian by path and direction, and that of any custodian. */
    readonly #last = new Map<string, Uint8Array>();

    static async of(keyKind: KeyKind): Promise<Network> {
      return new Network(keyKind, await tlsIdentity(await generateTlsKey()));
    }

    private constructor(keyKind: KeyKind, identity: Awaited<ReturnType<typeof tlsIdentity>>) {
      const shares = [1, 1, 1, 1];
      const all = custodians(shares);
      const plan = { ...planOf(all, shares, 3), kind: keyKind };
      this.record = {
        plan: { ...plan, policy: { ...plan.policy, users: [identity.pin] } },
        keys: recordKeys(shared),
      };
      this.#certificate = identity.certificate;
      this.#routes = new Map(
        this.record.plan.custodians.map(({ endpoint }, i) => {
          const operations = new ShareOperations({
            nowMilliseconds: () => 0,
            signer: (all[i] as TestCustodian).signer,
            vault: {
              key: async () => ({
                versions: [{ record: this.record, shares: new Map([[i + 1, shareOf(i + 1)]]) }],
                deletion: 0,
              }),
              inTurn: (_, work) => work(),
              used: async () => 0,
              countUse: async () => undefined,
              audit: { record: async () => undefined },
              approvals: { expect: async () => undefined, spend: async () => undefined },
            },
          });
          return [endpoint, custodyRoutes({ operations } as Custodian)];
        }),
      );
      this.client = new CustodianClient(identity, undefined, ({ endpoint }) =>
        this.#clientOf(`${endpoint.host}:${endpoint.port}`),
      );
    }

    #clientOf(endpoint: string): Client {
      const seat = this.record.plan.custodians.findIndex((one) => one.endpoint === endpoint) + 1;
      return {
        request: async (request) => ({
          status: 200,
          body: await this.#relay(seat, endpoint, request),
          channelBinding: new Uint8Array(32),
          serverKey: undefined,
        }),
        close: () => undefined,
      };
    }

    async #relay(seat: number, endpoint: string, { path, body }: ClientRequest): Promise<Uint8Array> {
      const send = async (content: Uint8Array): Promise<Uint8Array> => {
        const route = this.#routes.get(endpoint)?.find((one) => one.path === path);
        if (route === undefined) throw new Error(`nobody expects ${path}`);
        const peer = { certificate: this.#certificate };
        const answer = await route.handle({ body: content, peer } as never);
        return Uint8Array.from((answer as { body: Uint8Array }).body);
      };
      const { attack } = this;
      const isAttacked = attack?.path === path && attack.victim === seat;
      const hostile = async (direction: Attack["direction"], message: Uint8Array): Promise<Uint8Array> => {
        const own = `${seat} ${path} ${direction}`;
        const [earlier, others] = [this.#last.get(own), this.#last.get(`${path} ${direction}`)];
        this.#last.set(own, message).set(`${path} ${direction}`, message);
        if (!isAttacked || attack.direction !== direction) return message;
        this.attacked++;
        if (attack.fault === "dropped") throw new Error("no answer");
        if (attack.fault === "altered") {
          const changed = message.slice();
          // Another part of the message for each custodian.
          flip(changed, Math.floor((changed.length * seat) / 5), 4);
          return changed;
        }
        // Another custodian's message of this round arrives in its place, or one of the operation before.
        if (attack.fault === "reordered") return others ?? message;
        return attack.fault === "replayed" ? (earlier ?? message) : message;
      };
      const request = await hostile("request", Uint8Array.from(body as Uint8Array));
      const answer = await send(request);
      const isRepeated = isAttacked && attack.fault === "repeated";
      return hostile("answer", isRepeated && attack.direction === "request" ? await send(request) : answer);
    }
  }

  function shareOf(seat: number): { g1: Uint8Array; ed25519: Uint8Array } {
    const [g1, ed25519] = [shared.blsShares.get(seat), shared.edShares.get(seat)] as [Uint8Array, Uint8Array];
    return { g1: g1.slice(), ed25519: ed25519.slice() };
  }
});

async function settled(work: Promise<unknown>): Promise<"answered" | "refused"> {
  return work.then(
    () => "answered",
    () => "refused",
  );
}
