/** The C library meets neighbours: the vectors, the library for Node, a contract, and days without the mesh. */
import { expect } from "chai";
import { network } from "hardhat";

import {
  AUDIENCE,
  CHALLENGE,
  P256_DEVICE,
  type ProofChanges,
  certificate,
  presentation,
  proof,
} from "../../scripts/tooling/docs/vectors/device-objects.js";
import { DAY, DOMAIN, FIRST, NOW, SECOND, seed } from "../../scripts/tooling/docs/vectors/keys.js";
import { DEVICE, LISTED, listing, tokenWith } from "../../scripts/tooling/docs/vectors/tokens.js";
import {
  CROSS_1,
  CROSS_2,
  RECOVERED,
  bundle,
  committeeAt,
  succession,
} from "../../scripts/tooling/docs/vectors/trust-objects.js";
import { messageArgument } from "../../src/api/contracts.js";
import { HeadMemory, signMessage, verifyBundle, verifyMessage, verifyPresentation } from "../../src/api/verify.js";
import { blstBls } from "../../src/base/runtime/blst.js";
import { nativeSignatures } from "../../src/base/runtime/device-signatures.js";
import { publicKeyStruct } from "../../src/ledger/points.js";
import {
  MEMORIES,
  MESSAGES,
  type MemoryStep,
  PRESENTATIONS,
  type PresentationCase,
  expectResults,
} from "../docs/vectors/file.js";
import { type Result, withDriver } from "./driver.js";
import { LOST, SimulatedMesh } from "./simulated-mesh.js";

const [HOUR, HEAD_LIFETIME] = [3_600, 88_201];
const [WORK_BYTES, LARGE_WORK_BYTES, OUT_BYTES] = [6_144, 2 ** 20 + 8_192, 2_560];
const REVOKED_OR_HELD = 2;
/** The chip is in word 1 of three. The others are in its word, in the next subtree, and in the other half. */
const [NEAR, SIBLING, FAR] = [261, 5, 600];
const CHECKS = { bls: blstBls, device: nativeSignatures };
const [PINS] = PRESENTATIONS as [PresentationCase];

const trustOf = (encoded: Uint8Array) =>
  verifyBundle(encoded, { rootFingerprint: PINS.rootFingerprint, now: "unknown" }, CHECKS);
const emptyMemory = () => new HeadMemory(undefined, () => undefined);
const codeOf = (result: ReturnType<typeof verifyPresentation>) => (result.accepted ? "accepted" : result.refusal.code);

describe("the C library's neighbours", () => {
  withDriver((call) => {
    /** Repeats a call until it has its result, and checks that none verifies two BLS signatures. */
    async function finish(...args: Parameters<typeof call>): Promise<Result> {
      await call("costs");
      for (let calls = 0; calls < 3; calls++) {
        const result = await call(...args);
        expect((await call("costs")).numbers[0]).to.be.at.most(1);
        if (result.code !== "again") return result;
      }
      throw new Error("three calls have given no result");
    }

    describe("as the verifier of the vectors", () => {
      async function blank(): Promise<void> {
        await call("forget");
        await call("key", 65, seed("listed device"));
        await call("open", false, LARGE_WORK_BYTES, true);
        expect((await call("join", tokenWith({ index: 259 }))).code).to.equal("accepted");
      }

      const assume = async (one: MemoryStep) =>
        expect((await call("assume", one.bundle, one.now, one.recovered !== undefined)).code).to.equal("accepted");

      async function meet(one: MemoryStep): Promise<string> {
        const policy = [one.audience, one.scope, one.scopeRule === "equal", one.graceSeconds, true];
        const args =
          "message" in one
            ? [one.message, null, ...policy, one.maximumAgeSeconds, one.receivedAt, one.proof]
            : [one.presentation, one.challenge, ...policy];
        return (await finish("meet", 0, ...args)).code;
      }

      async function alone(one: MemoryStep): Promise<string> {
        await blank();
        await assume(one);
        return meet(one);
      }

      it("has the results of the presentations", () => expectResults(PRESENTATIONS, alone));

      it("has the results of the messages", () => expectResults(MESSAGES, alone));

      it("has the results of the memories, but refuses older heads that need listings or more proofs", async () => {
        const stricter: string[] = [];
        for (const steps of MEMORIES) {
          await blank();
          for (const step of steps) {
            await assume(step);
            const code = await meet(step);
            if (code === step.expect) continue;
            expect([code, step.expect, step.needs], step.name).to.eql(["head-rollback", "accepted", ["known-words"]]);
            stricter.push(step.name.split(":")[0] as string);
            break;
          }
        }
        expect(stricter).to.deep.equal([
          "a message from a queue",
          "the verifier's own proof counts as part of the message",
          "a hold and its release under older heads",
          "messages in any order",
        ]);
      });

      for (const [kind, cases] of [
        ["presentation", PRESENTATIONS],
        ["message", MESSAGES],
      ] as const) {
        it(`judges a ${kind} with any byte changed as swarmkeep/verify does`, async () => {
          const one = cases.find(({ name }) => name === "a device with a P-256 key") as MemoryStep;
          const original = "message" in one ? one.message : one.presentation;
          const terms = {
            trust: trustOf(one.bundle),
            checks: CHECKS,
            now: NOW,
            audience: one.audience,
            scope: one.scope,
          };
          await blank();
          await assume(one);
          for (const [at, byte] of original.entries()) {
            const changed = original.with(at, byte ^ (1 << (at % 8)));
            const expected =
              kind === "message"
                ? verifyMessage({ ...terms, message: changed, memory: emptyMemory() })
                : verifyPresentation({ ...terms, presentation: changed, challenge: CHALLENGE, memory: emptyMemory() });
            expect(await meet({ ...one, [kind]: changed }), `byte ${at}`).to.equal(codeOf(expected));
          }
        });
      }
    });

    describe("on a chip that has joined", () => {
      let mesh: SimulatedMesh;

      const restart = (wantsBls = false) => call("open", false, WORK_BYTES, true, wantsBls);
      const writes = async () => (await call("storage")).numbers[0] as number;
      const stopMesh = () => (mesh.relay = () => LOST);
      const proofOf = (index: number, changes: ProofChanges = {}) => {
        const { issued = mesh.now } = changes;
        return proof({ index, issued, expires: issued + HEAD_LIFETIME, signer: mesh.keys.ed25519, ...changes });
      };
      const certificateOf = (index: number, changes = {}) =>
        certificate({ index, device: P256_DEVICE, scope: DEVICE.scope, expires: NOW + 3 * DAY, ...changes });
      const presentationOf = (index: number, changes: ProofChanges = {}, own = certificateOf(index)) =>
        presentation({ certificate: own, proof: proofOf(index, changes), answer: { device: P256_DEVICE } });
      const verify = async (shown: Uint8Array | undefined, allowsUnknownTime = false) =>
        (await finish("meet", mesh.milliseconds, shown, CHALLENGE, AUDIENCE, null, false, 0, allowsUnknownTime)).code;
      const take = async (index: number, changes: ProofChanges) =>
        (await finish("take", mesh.milliseconds, index, proofOf(index, changes))).code;
      const present = async () => (await call("present", CHALLENGE, AUDIENCE, OUT_BYTES)).values[0] as Buffer;
      const sign = (audience: string, content: string) => call("sign", mesh.milliseconds, audience, content, OUT_BYTES);
      const terms = () => ({ trust: trustOf(mesh.bundle), checks: CHECKS, now: mesh.now, scope: DEVICE.scope });

      async function handedOn(): Promise<[Uint8Array, number | undefined]> {
        const { values, numbers } = await call("get-proof");
        return [Uint8Array.from(values[0] ?? []), numbers[1]];
      }

      async function join(wantsBls = false, device = LISTED.p256): Promise<void> {
        mesh = Object.assign(new SimulatedMesh(call), { device });
        await call("forget");
        await call("key", device === LISTED.p256 ? 65 : 32, seed("listed device"));
        await restart(wantsBls);
        await call("join", tokenWith(listing(device)));
        expect(await mesh.run()).to.equal("ok");
      }

      beforeEach(() => join());

      for (const [kind, device] of Object.entries(LISTED)) {
        it(`makes a presentation and a message with its ${kind} key, which swarmkeep/verify accepts`, async () => {
          await join(false, device);
          const asked = { challenge: CHALLENGE, audience: AUDIENCE, memory: emptyMemory() };
          const accepted = { accepted: true, index: DEVICE.index };
          expect(verifyPresentation({ ...terms(), ...asked, presentation: await present() })).to.include(accepted);
          const [message = new Uint8Array()] = (await sign("telemetry", "23.5")).values;
          const result = verifyMessage({ ...terms(), audience: "telemetry", message, memory: emptyMemory() });
          expect(result).to.include({ ...accepted, signedAt: mesh.now });
          expect(result.accepted && Buffer.from(result.content).toString()).to.equal("23.5");
        });
      }

      it("accepts a message of swarmkeep/verify for five minutes, and reports its content and id", async () => {
        const id = seed("id").slice(0, 16);
        const sender = { certificate: certificateOf(FAR), drlProof: proofOf(FAR), sign: P256_DEVICE.sign };
        const claims = { audience: "valve", signedAt: mesh.now, id, externalAad: DOMAIN };
        const message = await signMessage({ content: "open", ...claims, ...sender });
        const { numbers, values } = await call("meet", 300_000, message, null, "valve");
        expect([numbers[0], String(values[3]), values[4]]).to.deep.equal([FAR, "open", Buffer.from(id)]);
        expect((await call("meet", 301_000, message, null, "valve")).code).to.equal("message-stale");
      });

      it("signs a reading that DeviceMessages.sol accepts, if it has asked for a BLS certificate", async () => {
        await join(true);
        const { ethers, networkHelpers } = await network.create({ override: { initialDate: "2020-01-01" } });
        const receiver = await ethers.deployContract("DeviceMessagesHarness");
        await networkHelpers.time.setNextBlockTimestamp(mesh.now);
        await receiver.setMesh(DOMAIN, 1, publicKeyStruct(FIRST.bls.publicKey), false);
        const audience = `eip155:${(await ethers.provider.getNetwork()).chainId}:${await receiver.getAddress()}`;
        const [message = new Uint8Array()] = (await sign(audience, "23.5")).values;
        expect(await receiver.verify(DEVICE.scope, messageArgument(message))).to.equal(BigInt(DEVICE.index));
        expect(await mesh.run(DAY)).to.equal("ok");
        expect(mesh.issued.size).to.equal(2);
      });

      it("verifies one P-256 and one Ed25519 signature under a known head", async () => {
        const shown = presentationOf(FAR);
        await call("costs");
        expect((await call("meet", 0, shown, CHALLENGE, AUDIENCE)).code).to.equal("accepted");
        expect((await call("costs")).numbers.slice(0, 3)).to.deep.equal([0, 1, 1]);
      });

      it("refuses another scope than its own by default, and its own presentation", async () => {
        expect(await verify(presentationOf(FAR, {}, certificateOf(FAR, { scope: "grp:port" })))).to.equal(
          "out-of-scope",
        );
        expect(await verify(await present())).to.equal("wrong-certificate");
      });

      it("names a wrong call, and an output that is too small", async () => {
        const results = [
          await call("present", CHALLENGE.slice(0, 15), AUDIENCE, OUT_BYTES),
          await call("present", CHALLENGE, AUDIENCE, (await present()).length - 1),
          await call("sign", 0, "telemetry", "23.5", 200),
          await sign("", "23.5"),
          await call("meet", 0, presentationOf(FAR), CHALLENGE, AUDIENCE, "lamps"),
          await call("meet", 0, presentationOf(FAR), CHALLENGE, AUDIENCE, null, false, DAY + 1),
          await call("open", false, WORK_BYTES).then(() => call("present", CHALLENGE, AUDIENCE, OUT_BYTES)),
        ];
        expect(results.map(({ code }) => code).join(" ")).to.equal(
          "malformed no-room no-room bad-call bad-call bad-call bad-call",
        );
      });

      it("refuses a revoked neighbour after a third device's proof, also after a reset without the mesh", async () => {
        const before = presentationOf(SIBLING);
        stopMesh();
        await mesh.run(60);
        expect(await verify(before)).to.equal("accepted");
        expect(await take(FAR, { revoked: [SIBLING] })).to.equal("accepted");
        expect(await take(FAR, { issued: NOW + 30 })).to.equal("accepted");
        expect(await verify(before)).to.equal("head-rollback");
        await restart();
        expect(await verify(before, true)).to.equal("head-rollback");
        expect(await verify(presentationOf(SIBLING, { revoked: [SIBLING] }), true)).to.equal("revoked");
      });

      it("takes no forged proof, and none from the future", async () => {
        const own = await handedOn();
        expect(await take(FAR, { issued: NOW + 1, signer: SECOND.ed25519 })).to.equal("bad-signature");
        expect(await take(FAR, { issued: NOW + 61 })).to.equal("head-future");
        expect((await call("take", 0, NEAR, proofOf(FAR, { issued: NOW + 1 }))).code).to.equal("not-listed");
        expect(await handedOn()).to.deep.equal(own);
      });

      it("accepts an honest neighbour's older head where the newest proofs show that it is clear", async () => {
        const older = [NEAR, SIBLING, FAR].map((index) => presentationOf(index));
        await take(FAR, { issued: NOW + 10, revoked: [FAR + 1] });
        for (const shown of older) expect(await verify(shown)).to.equal("accepted");
      });

      for (const [from, revoked] of [
        [NEAR, NEAR + 1],
        [SIBLING, FAR],
        [FAR, FAR + 1],
      ] as const) {
        it(`derives its own proof from that of device ${from} after the revocation of ${revoked}`, async () => {
          const changes = { issued: NOW + 10, revoked: [revoked] };
          await take(from, changes);
          await restart();
          expect(await handedOn()).to.deep.equal([proofOf(DEVICE.index, changes), DEVICE.index]);
        });
      }

      it("derives its own proof from every word of a larger list, and accepts older heads of other words", async () => {
        const [words, revoked] = [11, [] as number[]];
        await take(NEAR, { words, issued: NOW + 1 });
        for (let word = 0; word < words; word++) {
          const older = presentationOf(256 * ((word + 1) % words) + 9, { words, issued: NOW + 1 + word, revoked });
          revoked.push(256 * word + 7);
          const changes = { words, issued: NOW + 2 + word, revoked };
          await take(256 * word, changes);
          expect(await handedOn()).to.deep.equal([proofOf(DEVICE.index, changes), DEVICE.index]);
          expect(await verify(older)).to.equal("accepted");
        }
      });

      it("hands on another's proof and asks the mesh, if its own subtree has changed", async () => {
        const changes = { issued: NOW + 10, revoked: [SIBLING] };
        await take(FAR, changes);
        expect(await handedOn()).to.deep.equal([proofOf(FAR, changes), FAR]);
        expect(await mesh.run()).to.equal("head-rollback");
        expect(await mesh.run(60)).to.equal("ok");
        expect((await handedOn())[1]).to.equal(DEVICE.index);
      });

      it("learns of its own revocation from a neighbour", async () => {
        await take(NEAR, { issued: NOW + 10, revoked: [DEVICE.index] });
        expect((await call("identity")).numbers[1]).to.equal(REVOKED_OR_HELD);
      });

      it("renews its own proof from a day's 144 heads with four writes", async () => {
        const before = await writes();
        for (let heads = 0; heads < 144; heads++) {
          mesh.milliseconds += 600_000;
          await take(FAR, {});
        }
        expect(await handedOn()).to.deep.equal([proofOf(DEVICE.index), DEVICE.index]);
        expect(await writes()).to.equal(before + 4);
      });

      it("keeps its own Ed25519 head beside a BLS head of the same list", async () => {
        const before = await present();
        await take(FAR, { issued: NOW + 10, signer: FIRST.bls });
        expect((await present()).subarray(0, -64)).to.deep.equal(before.subarray(0, -64));
      });

      it("accepts nobody under a list that it cannot store, and refuses the older list", async () => {
        const changes = { issued: NOW + 10, revoked: [SIBLING] };
        await call("cut", (await writes()) + 1, 100);
        expect(await verify(presentationOf(FAR, changes))).to.equal("storage-failed");
        expect(await verify(presentationOf(SIBLING))).to.equal("head-rollback");
        await call("cut", Number.MAX_SAFE_INTEGER, 0);
        expect(await verify(presentationOf(FAR, changes))).to.equal("accepted");
        await restart();
        expect(await verify(presentationOf(SIBLING), true)).to.equal("head-rollback");
      });

      it("presents itself after a reset without the mesh, and verifies only if it may, for a head's lifetime", async () => {
        const shown = presentationOf(FAR);
        stopMesh();
        await restart();
        await mesh.run();
        const asked = { challenge: CHALLENGE, audience: AUDIENCE, memory: emptyMemory() };
        expect(codeOf(verifyPresentation({ ...terms(), ...asked, presentation: await present() }))).to.equal(
          "accepted",
        );
        expect([await verify(shown), (await sign("telemetry", "1")).code]).to.deep.equal(["no-time", "no-time"]);
        mesh.milliseconds = 1000 * (HEAD_LIFETIME - 1);
        expect(await verify(shown, true)).to.equal("accepted");
        mesh.milliseconds += 1000;
        expect(await verify(shown, true)).to.equal("head-stale");
      });

      it("forgets a head from the future once the members have signed the time", async () => {
        await restart();
        expect(await take(FAR, { issued: NOW + 9 * DAY, revoked: [NEAR] })).to.equal("accepted");
        expect(await verify(presentationOf(NEAR), true)).to.equal("head-stale");
        expect(await mesh.run()).to.equal("ok");
        await restart();
        expect(await verify(presentationOf(NEAR), true)).to.equal("accepted");
      });

      it("forgets a thief's list when a token confirms a recovery, and meets nobody in between", async () => {
        await take(FAR, { issued: NOW + 50, revoked: [NEAR] });
        const keys = [SECOND.bls.publicKey, SECOND.ed25519.publicKey];
        await call("join", tokenWith({ ...listing(LISTED.p256), generation: 2, keys }));
        expect(await verify(presentationOf(FAR), true)).to.equal("not-joined");
        Object.assign(mesh, { keys: SECOND, cross: CROSS_2, bundle: RECOVERED });
        expect(await mesh.run()).to.equal("ok");
        const renewed = certificateOf(NEAR, { generation: 2, signer: SECOND.ed25519 });
        expect(await verify(presentationOf(NEAR, {}, renewed))).to.equal("accepted");
      });

      async function rekey(): Promise<number> {
        await mesh.run(600);
        const [since, list] = [mesh.now, committeeAt(SECOND, mesh.now)];
        Object.assign(mesh, { keys: SECOND, cross: CROSS_2, former: { keys: FIRST, since } });
        mesh.bundle = bundle({ crosses: [CROSS_1, CROSS_2], list, successions: [succession(FIRST, SECOND, since)] });
        return since;
      }

      for (const [part, keys, code] of [
        ["certificate", SECOND, "generation-unknown"],
        ["head", FIRST, "bad-signature"],
      ] as const) {
        it(`fetches the bundle when a neighbour shows a ${part} of later keys`, async () => {
          await rekey();
          const shown = presentationOf(
            FAR,
            {},
            certificateOf(FAR, { generation: keys.generation, signer: keys.ed25519 }),
          );
          expect(await verify(shown)).to.equal(code);
          await mesh.run();
          expect(await verify(shown)).to.equal("accepted");
        });
      }

      it("accepts a certificate of the previous keys only on the day after a re-key, also across a reset", async () => {
        const since = await rekey();
        await mesh.run(6 * HOUR);
        expect(await verify(presentationOf(FAR))).to.equal("accepted");
        const inBls = certificateOf(FAR, { signer: FIRST.bls });
        expect(await verify(presentationOf(FAR, { issued: since, signer: FIRST.bls }, inBls))).to.equal("accepted");
        await mesh.run(18 * HOUR);
        await restart();
        expect(await verify(presentationOf(FAR, { issued: mesh.now - HOUR }), true)).to.equal("generation-old");
      });
    });
  });
});
