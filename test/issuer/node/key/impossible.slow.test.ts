import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";

import { expect } from "chai";

import {
  type Request,
  type Step,
  decodeEcdsaRequest,
  encodeEcdsaAnswer,
  encodeEcdsaRequest,
} from "../../../../src/base/crypto/ecdsa/messages.js";
import { untilAborted } from "../../../../src/base/runtime/clock.js";
import {
  type SharingSubject,
  decodeSigningSubject,
  encodeSharingSubject,
  encodeSigningSubject,
  MAXIMUM_ISSUER_REQUEST,
} from "../../../../src/issuer/core/key-messages.js";
import { type SignedIssuerRecord, encodeIssuerRecord, publicKeyOfRecord } from "../../../../src/issuer/core/record.js";
import { ISSUER_KIND } from "../../../../src/issuer/node/signing.js";
import { SIGNING_QUOTA } from "../../../../src/issuer/node/key/policy.js";
import { KEEP_SECONDS } from "../../../../src/issuer/node/key/terms.js";
import { MAXIMUM_PROPOSALS } from "../../../../src/committee/core/proposal-limit.js";
import { codeOf } from "../../../errors.js";
import { DAY, KeyMesh, type Message, accountOf, keyMeshes, lost, newest, shareFiles } from "./key-mesh.js";
import { expectNoSecretInFolder, expectOverwritten } from "../../../secrets.js";

/** Records the requests between members from now on. */
function recording(mesh: KeyMesh) {
  const messages: Message[] = [];
  const { link } = mesh;
  mesh.link = (message, deliver) => (messages.push(message), link(message, deliver));
  return <S extends Step>(kind: S): Message & { readonly request: Request<S> } => {
    const message = messages.findLast((one) => one.kind === kind) as Message;
    return { ...message, request: decodeEcdsaRequest(message.body).value as Request<S> };
  };
}

/** Returns the code with which a validator refuses a request for its seat in an epoch. */
function refusal<S extends Step>(
  mesh: KeyMesh,
  { from, to }: Pick<Message, "from" | "to">,
  epoch: number,
  step: S,
  request: Request<S>,
): Promise<string> {
  return codeOf(mesh.deliver(from, to, `/v1/issuer/step/${epoch}`, encodeEcdsaRequest(step, request)));
}

/** Makes two keys for the wanted number, as a proposer can that withholds the first record. */
async function twoKeys(mesh: KeyMesh): Promise<[SignedIssuerRecord, SignedIssuerRecord]> {
  let hider: number | undefined;
  mesh.link = ({ kind, from, to }, deliver) => {
    if (kind === "takeKey") hider ??= from;
    return (kind === "postRecord" && from === hider) || (to === hider && kind !== "getTermKey") ? lost() : deliver();
  };
  await mesh.untilHeld();
  mesh.link = (_, deliver) => deliver();
  const keys = [newest(mesh.at(hider as number)), newest(mesh.at(((hider as number) % 4) + 1))] as const;
  expect(publicKeyOfRecord(keys[0])).not.to.deep.equal(publicKeyOfRecord(keys[1]));
  return [...keys];
}

describe("the P-256 issuer's key: what must be impossible", function () {
  const open = keyMeshes();

  describe("A member signs under an uncertified key", () => {
    it("refuses an owner whose chain certifies a key that its own does not", async () => {
      const mesh = await open(KeyMesh.start());
      await mesh.untilHeld();
      expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-uncertified");
      for (const id of [2, 3, 4]) mesh.at(id).chain = mesh.chain;
      mesh.certify(newest(mesh.at(1)));
      const last = recording(mesh);
      expect(await codeOf(mesh.at(1).sign())).to.equal("issuer-signing-failed");
      const order = last("dealNonce");
      expect(await refusal(mesh, order, 1, "dealNonce", order.request)).to.equal("issuer-uncertified");
      mesh.at(order.to).chain = undefined;
      await mesh.deliver(1, order.to, "/v1/issuer/step/1", order.body);
    });

    it("refuses another key of the certified number, whose record the swarm has signed too, and erases it", async () => {
      const mesh = await open(KeyMesh.start());
      const [hidden, other] = await twoKeys(mesh);
      const { chain } = mesh;
      mesh.certify(other);
      const last = recording(mesh);
      await mesh.office.find((member) => member.keys.usable().length > 0)?.sign();
      mesh.chain = chain;
      mesh.certify(hidden);
      const order = last("dealNonce");
      expect(decodeSigningSubject(order.request.subject).record).to.deep.equal(other);
      expect(await refusal(mesh, order, 1, "dealNonce", order.request)).to.equal("issuer-uncertified");
      await mesh.untilHeld();
      for (const member of mesh.office) {
        for (const { record } of await member.stolen())
          expect(publicKeyOfRecord(record)).to.deep.equal(publicKeyOfRecord(hidden));
        await member.sign();
      }
    });

    it("refuses a message that its own topic does not build, and an unknown kind", async () => {
      const mesh = await open();
      const last = recording(mesh);
      await mesh.at(1).sign();
      const { request, ...order } = last("dealNonce");
      const subject = encodeSigningSubject({ ...decodeSigningSubject(request.subject), kind: 9 });
      expect(await refusal(mesh, order, 1, "dealNonce", { ...request, digest: randomBytes(32) })).to.equal(
        "ecdsa-bad-request",
      );
      expect(await refusal(mesh, order, 1, "dealNonce", { ...request, subject })).to.equal("statement-unknown");
    });
  });

  describe("A handover changes the key, starts from an unsigned record, or delays rotation", () => {
    it("refuses a new key for a number that has one, and a record that is unsigned or of another number", async () => {
      const mesh = await open();
      const record = newest(mesh.at(1));
      const last = recording(mesh);
      mesh.rotate([1, 2, 3, 4]);
      await mesh.untilHeld();
      mesh.want();
      const [deal, take] = [last("dealKey"), last("takeKey")];
      const [publicKey, slope] = [publicKeyOfRecord(record), newest(mesh.at(1)).commitments[1] as Uint8Array];
      const cases: [SharingSubject, string][] = [
        [{ number: 1, epoch: 2, previous: null }, "issuer-order"],
        [{ number: 3, epoch: 2, previous: null }, "issuer-order"],
        [{ number: 2, epoch: 2, previous: record }, "issuer-order"],
        [{ number: 1, epoch: 1, previous: record }, "issuer-order"],
        [{ number: 1, epoch: 2, previous: { ...record, commitments: [slope, publicKey] } }, "issuer-order"],
        [{ number: 1, epoch: 2, previous: { ...record, commitments: [publicKey, slope] } }, "bad-signature"],
      ];
      for (const [fields, code] of cases) {
        const subject = encodeSharingSubject(fields);
        expect(await refusal(mesh, deal, 1, "dealKey", { ...deal.request, subject })).to.equal(code);
        expect(
          await refusal(mesh, take, 2, "takeKey", { ...take.request, order: { ...take.request.order, subject } }),
        ).to.equal(code);
      }
      expect(shareFiles(mesh)).to.deep.equal([2, 2, 2, 2]);
    });

    it("gives up a handover that hangs when the next committee takes office, which gets the key", async () => {
      const mesh = await open(KeyMesh.certified(6));
      const hanging = new Promise<void>((resolve) => {
        mesh.link = ({ kind, signal }, deliver) => {
          if (kind !== "dealKey") return deliver();
          resolve();
          return untilAborted(new Promise(() => undefined), signal);
        };
      });
      mesh.rotate([3, 4, 5, 6]);
      mesh.passProbation();
      const advance = (): Promise<unknown> => Promise.all(mesh.office.map(({ keys }) => keys.advance()));
      await advance();
      await mesh.clock.advance(30_000);
      const stuck = advance();
      await hanging;
      mesh.link = (_, deliver) => deliver();
      mesh.rotate([6, 5, 4, 3]);
      await Promise.all([stuck, mesh.untilHeld()]);
      await mesh.at(6).sign();
    });
  });

  describe("a reversion or another key's record erases the key", () => {
    it("keeps the shares of the committee that returns, although the failed one has signed a record and is gone", async () => {
      const mesh = await open(KeyMesh.certified(8));
      mesh.rotate([5, 6, 7, 8]);
      await mesh.untilHeld();
      expect(newest(mesh.at(1)).epoch).to.equal(2);
      for (const member of mesh.office) await member.kill();
      mesh.revert();
      // A later head is the returned committee's, and proves nothing about the failed one.
      mesh.passProbation();
      await mesh.untilHeld();
      await mesh.at(1).sign();
      await mesh.at(5).start();
      await mesh.run(30);
      expect(shareFiles(mesh).slice(0, 5)).to.deep.equal([1, 1, 1, 1, 0]);
    });

    it("keeps a key that the root may still certify, although the next committee has a record of another", async () => {
      const mesh = await open(KeyMesh.start(8));
      const keys = await twoKeys(mesh);
      mesh.rotate([5, 6, 7, 8]);
      mesh.passProbation();
      await mesh.untilHeld();
      await mesh.run(30);
      const passed = publicKeyOfRecord(newest(mesh.at(5))).join();
      mesh.certify(keys.find((record) => publicKeyOfRecord(record).join() !== passed) as SignedIssuerRecord);
      await mesh.untilHeld();
      await mesh.at(5).sign();
    });

    it("keeps its share if a member passes on a later record that the swarm has not signed", async () => {
      const mesh = await open(KeyMesh.certified(8));
      mesh.rotate([5, 6, 7, 8]);
      mesh.passProbation();
      const forged = encodeIssuerRecord({ ...newest(mesh.at(1)), epoch: 2 });
      expect(await codeOf(mesh.deliver(5, 1, "/v1/issuer/records", forged))).to.equal("bad-signature");
      await mesh.at(1).keys.advance();
      expect(mesh.at(1).shareFiles).to.equal(1);
    });
  });

  describe("A share is dealt to non-members, or outlives its deadline", () => {
    it("deals only for a member in office, and only to the committee in office", async () => {
      const mesh = await open(KeyMesh.certified(7));
      const last = recording(mesh);
      const previous = newest(mesh.at(1));
      mesh.rotate([4, 5, 6, 7]);
      await mesh.untilHeld();
      const { request } = last("dealKey");
      const [asMember, asFormer] = [
        { from: 4, to: 1 },
        { from: 2, to: 1 },
      ];
      await mesh.deliver(4, 1, "/v1/issuer/step/1", encodeEcdsaRequest("dealKey", request));
      expect(await refusal(mesh, asFormer, 1, "dealKey", request)).to.equal("not-a-member");
      expect(await refusal(mesh, asMember, 2, "termKey", {})).to.equal("issuer-key-pending");
      // A seat's term key with the signature of a TLS key that the registry no longer has.
      mesh.emit("ValidatorUpdated", { account: accountOf(5), tlsPin: `0x${"00".repeat(32)}` }, "registry");
      expect(await refusal(mesh, asMember, 1, "dealKey", request)).to.equal("malformed");
      mesh.rotate([4, 1, 2, 3]);
      // Otherwise the receivers' new term keys would already contradict the order.
      mesh.link = async ({ to }) =>
        encodeEcdsaAnswer("termKey", request.receivers[mesh.office.indexOf(mesh.at(to))] as Uint8Array);
      expect(await refusal(mesh, asMember, 1, "dealKey", request)).to.equal("issuer-order");
      const subject = encodeSharingSubject({ number: 1, epoch: 3, previous });
      expect(await refusal(mesh, asMember, 1, "dealKey", { ...request, subject })).to.equal("malformed");
      mesh.at(1).status.silence = "the ledger is away";
      expect(await refusal(mesh, asMember, 1, "dealKey", { ...request, subject })).to.equal("ledger-away");
    });

    it("erases shares and term keys seven days after the term, also without new blocks or after a stop", async () => {
      const mesh = await open(KeyMesh.certified(8));
      mesh.link = ({ kind }, deliver) => (kind === "takeKey" ? lost() : deliver());
      await mesh.run(DAY, DAY);
      mesh.rotate([5, 6, 7, 8]);
      mesh.passProbation();
      mesh.at(1).isBehind = true;
      await mesh.at(2).kill();
      await mesh.run(KEEP_SECONDS - 1, KEEP_SECONDS - 1);
      expect(shareFiles(mesh).slice(0, 4)).to.deep.equal([1, 1, 1, 1]);
      expect(mesh.at(1).keys.termKeys()).to.deep.equal([1]);
      await mesh.at(2).start();
      const { folder } = mesh.at(1);
      const share = readdirSync(folder).find((name) => name.endsWith(".share")) as string;
      await expectOverwritten(join(folder, share), () => mesh.run(1));
      expect(shareFiles(mesh).slice(0, 4)).to.deep.equal([0, 0, 0, 0]);
      expect(mesh.at(1).keys.termKeys()).to.deep.equal([]);
    });

    it("keeps shares through a year on clock and ledger that the member has not witnessed", async () => {
      const mesh = await open(KeyMesh.certified(8));
      mesh.link = () => lost();
      mesh.rotate([5, 6, 7, 8]);
      mesh.at(1).witnessedUntil = 0;
      await mesh.run(365 * DAY, 365 * DAY);
      expect(shareFiles(mesh).slice(0, 4)).to.deep.equal([1, 0, 0, 0]);
    });

    it("keeps a share that a renewal after such a year has left out, but not after a revocation", async () => {
      const mesh = await open();
      for (const id of [1, 2]) mesh.at(id).witnessedUntil = mesh.now;
      await mesh.run(365 * DAY, 365 * DAY);
      mesh.want();
      await mesh.untilHeld();
      mesh.chain = { ...mesh.chain, issuers: [] };
      mesh.certify(newest(mesh.at(1), 2));
      mesh.at(2).chain = { ...mesh.chain, rootCrl: { entries: [{ revoked: mesh.now }] } } as never;
      const hasFirst = async (id: number) => (await mesh.at(id).stolen()).some(({ record }) => record.number === 1);
      await mesh.run(1);
      expect(await Promise.all([1, 2, 3].map(hasFirst))).to.deep.equal([true, false, false]);
      expect(await mesh.at(1).sign()).to.equal(2);
      mesh.at(1).witnessedUntil = Infinity;
      await mesh.run(1);
      expect(await hasFirst(1)).to.equal(false);
    });

    it("reports the key as lost then, and takes a new number", async () => {
      const mesh = await open(KeyMesh.certified(5));
      mesh.link = ({ kind }, deliver) => (kind === "termKey" ? lost() : deliver());
      mesh.rotate([2, 3, 4, 5]);
      await mesh.run(KEEP_SECONDS + DAY, DAY);
      for (const member of mesh.office) expect(member.states, `member ${member.id}`).to.deep.equal(["lost"]);
      mesh.link = (_, deliver) => deliver();
      mesh.want();
      await mesh.untilHeld();
      mesh.certify(newest(mesh.at(5), 2));
      expect(await mesh.at(5).sign()).to.equal(2);
    });

    it("has only sealed shares and records on disk, and sends no vote before its share is there", async () => {
      const mesh = await open(KeyMesh.start());
      const stored: number[] = [];
      mesh.link = async ({ kind, to }, deliver) => {
        const answer = await deliver();
        if (kind === "takeKey") stored.push(mesh.at(to).shareFiles);
        return answer;
      };
      await mesh.untilHeld();
      expect(stored).to.deep.equal([1, 1, 1]);
      mesh.certify(newest(mesh.at(1)));
      await mesh.at(1).sign();
      const { folder } = mesh.at(1);
      const names = readdirSync(folder).sort();
      expect(names.map((name) => name.slice(64))).to.deep.equal([".record", ".share"]);
      const secret = Buffer.from((await mesh.at(1).stolen())[0]?.secret as Uint8Array);
      await expectNoSecretInFolder(folder, [secret]);
    });
  });

  describe("floods of orders", () => {
    it("from a member cost bounded work, and the others sign meanwhile", async () => {
      const mesh = await open();
      const last = recording(mesh);
      await mesh.at(4).sign();
      const { request, ...order } = last("dealNonce");
      let built = 0;
      const { topic } = mesh.at(order.to);
      mesh.at(order.to).topic = (...given) => (built++, topic(...given));
      const flood = { ...request, digest: randomBytes(32) };
      const codes = new Set<string>();
      for (let i = 0; i < 2 * SIGNING_QUOTA.burst; i++) codes.add(await refusal(mesh, order, 1, "dealNonce", flood));
      expect([...codes]).to.deep.equal(["ecdsa-bad-request", "too-many-requests"]);
      expect(built).to.equal(SIGNING_QUOTA.burst - 1);
      const blames = [];
      for (let i = 0; i < 129; i++)
        blames.push(await refusal(mesh, order, 1, "testify", { session: new Uint8Array(16) }));
      expect(blames.slice(-2)).to.deep.equal(["ecdsa-nonce-gone", "too-many-requests"]);
      await mesh.at(4).kill();
      for (const id of [1, 2, 3]) await mesh.at(id).sign();
    });

    it("from devices are refused by the owner, so that no member looks silent and lists are still signed", async () => {
      const mesh = await open();
      const results = await Promise.all(
        Array.from({ length: 150 }, () =>
          mesh
            .at(1)
            .sign()
            .catch(({ code }: { code: string }) => code),
        ),
      );
      expect(results.filter((result) => result === 1)).to.have.length(SIGNING_QUOTA.burst / 2);
      expect(new Set(results)).to.deep.equal(new Set([1, "too-many-requests"]));
      const list = mesh.at(1).keys.sign(ISSUER_KIND.crl, randomBytes(8), new AbortController().signal);
      expect([await codeOf(list), await codeOf(mesh.at(1).sign())]).to.deep.equal(["done", "too-many-requests"]);
      expect(await mesh.at(1).metric('swarmkeep_issuer_faults_total{kind="silent"}')).to.equal(0);
      expect(await codeOf(mesh.at(2).sign(1, new Uint8Array(MAXIMUM_ISSUER_REQUEST + 1)))).to.equal("issuer-order");
    });

    it("of proposals fill a limited part of the disk, and another member's proposal is still taken", async () => {
      const mesh = await open();
      // Only member 1 proposes, and only member 2 receives.
      mesh.link = ({ kind, from, to }, deliver) =>
        (from !== 1 && kind !== "getTermKey") || (kind === "takeKey" && to !== 2) ? lost() : deliver();
      mesh.rotate([1, 2, 3, 4]);
      await mesh.run(400 * 2 * (MAXIMUM_PROPOSALS + 2), 400);
      expect(mesh.at(2).shareFiles).to.equal(1 + MAXIMUM_PROPOSALS);
      mesh.link = ({ from, to }, deliver) => (from === 1 || to === 1 ? lost() : deliver());
      await mesh.run(800, 400);
      await mesh.at(2).sign();
    });
  });
});
