/** Requests of EST clients that are repeated, at four members in one process whose messages can be lost. */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";

import { expect } from "chai";

import { decodeX509Certificate } from "../../../src/base/encoding/x509/x509.js";
import { TokenBuckets } from "../../../src/base/net/token-buckets.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { refused } from "../../../src/base/statements/errors.js";
import { type EstProof, encodeEstRequest } from "../../../src/est/core/est-request.js";
import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { decodeDeviceCertificate } from "../../../src/ca/core/x509/x509-leaf.js";
import { EstService } from "../../../src/est/node/service.js";
import { FORM, IssuedStore } from "../../../src/ca/node/issuing/issued-store.js";
import { signedRoute } from "../../../src/ca/node/issuing/late-repeats.js";
import { IssuanceQueue } from "../../../src/ca/node/issuing/queue.js";
import { X509Files } from "../../../src/ca/node/revocation/x509-files.js";
import { PATH } from "../../../src/committee/core/api.js";
import { FROST_KIND } from "../../../src/committee/core/member-messages.js";
import type { InOfficeParts } from "../../../src/committee/node/published.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { NOW, ed25519Holder, meshId } from "../../ca/core/fixtures.js";
import { type TestMember, fourMembers, signInOneRound } from "../../ca/node/four-members.js";
import { BASE, type EstWorld, codesMessage, estWorld, plainRequest } from "./est-world.js";
import { collectCertificate } from "../../../src/ca/node/issuing/collecting.js";
import { authorityEnd } from "../../../src/ca/node/issuing/authority.js";

const PERIOD_SECONDS = 3_600;
const START = NOW - (NOW % PERIOD_SECONDS) + PERIOD_SECONDS;
const holders = Array.from({ length: 80 }, (_, i) => ed25519Holder(`repeats ${i}`));
const SEATS = [1, 2, 3, 4];

describe("a repeated request of an EST client", () => {
  let world: EstWorld;
  let members: TestMember[];
  const opened = new Map<
    number,
    { service: EstService; issued: IssuedStore; queue: IssuanceQueue; close(): Promise<void> }
  >();
  let folder: string;
  let used = 0;

  const member = (seat: number): TestMember => members[seat - 1] as TestMember;
  const at = (seat: number) => opened.get(seat) as NonNullable<ReturnType<typeof opened.get>>;

  async function start(seat: number): Promise<void> {
    await opened.get(seat)?.close();
    const own = await openDataFolder(join(folder, String(seat)), "validator");
    const issued = await IssuedStore.open(await own.folder("issued"));
    const queue = new IssuanceQueue({ fleetOf: () => 1n, now: () => 0 });
    const service = await EstService.open({
      ...world.issuing,
      coverage: world.coverage,
      issued,
      devices: new TokenBuckets({ perSecond: 1, burst: 1_000 }),
      queue,
      folder: own,
      files: await X509Files.open(own),
      rootCertificate: new Uint8Array(),
      office: () => ({ signing: member(seat) }) as unknown as InOfficeParts,
    });
    member(seat).topics = { [FROST_KIND.est]: service.topic };
    member(seat).routes = [signedRoute(issued)];
    const close = async (): Promise<void> => {
      for (const part of [service, issued, own]) await part.close();
    };
    opened.set(seat, { service, issued, queue, close });
  }

  function setTime(now: number): void {
    world.now = now;
    Object.assign(world.signingStatus, { finalised: { number: 1, timestamp: now } });
  }

  /** Makes these members lose the requests for a path, and all others work. */
  function lose(path: string, ...seats: number[]): void {
    for (const seat of SEATS) member(seat).loses = seats.includes(seat) ? path : undefined;
  }

  before(async () => {
    world = await estWorld(holders);
    members = fourMembers(world);
    folder = await scratchFolder();
    for (const seat of SEATS) await start(seat);
  });
  beforeEach(() => {
    setTime(START);
    lose("");
    for (const one of members) one.isAway = false;
  });
  after(async () => {
    for (const one of opened.values()) await one.close();
    await world.close();
    await removeScratchFolders();
  });

  /** Returns a device that no test has used. */
  async function newDevice(by: "manifest" | "code" = "manifest") {
    const position = used++;
    const [index, holder] = [BASE + position, holders[position] as (typeof holders)[number]];
    const csr = by === "code" ? await plainRequest(holder) : await world.manifestRequest(position);
    const proof: EstProof = by === "code" ? { code: { index, characters: `code ${index}` } } : {};
    if (by === "code") {
      const codes = codesMessage([[index, `code ${index}`, holder.key]], { expiry: START + 86_400 });
      for (const seat of SEATS) await at(seat).service.codes.take(codes);
    }
    const ask = (seat: number, request = csr, signal = new AbortController().signal) =>
      at(seat).service.enrol(request, proof, signal);
    /** Returns the number of a certificate in its period. */
    const numberOf = (certificate: Uint8Array): number => {
      const { serial, notBefore } = decodeDeviceCertificate(certificate);
      const period = Math.floor(notBefore / PERIOD_SECONDS);
      return [...Array(8).keys()].findIndex(
        (k) => !Buffer.compare(serial, certificateSerial({ meshId, index, period, k })),
      );
    };
    const signers = (): number[] =>
      SEATS.filter((seat) => at(seat).issued.nextSerial(index, START / PERIOD_SECONDS) > 0);
    return { index, position, holder, csr, ask, numberOf, signers };
  }
  const signedPart = (certificate: Uint8Array): Uint8Array => decodeX509Certificate(certificate, "certificate").tbs;

  it("gets a certificate that ends with its issuer, and the same one if it then asks for the other issuer", async () => {
    const [device, end] = [await newDevice(), START + 600];
    const enrol = () => at(1).service.enrol(device.csr, {}, new AbortController().signal, () => end);
    expect(await codeOf(enrol()), "an end of the member's own choice").to.equal("statement-unknown");
    for (const seat of SEATS) at(seat).service.offerTwins({ source: { issuerEnds: () => [end] } } as never);
    const certificate = await enrol();
    expect(decodeDeviceCertificate(certificate).expires).to.equal(end);
    setTime(START + 100);
    expect(signedPart(await device.ask(2))).to.deep.equal(signedPart(certificate));

    const rootEnd = authorityEnd(world.signingStatus);
    setTime(rootEnd - 600);
    expect(decodeDeviceCertificate(await device.ask(1)).expires).to.equal(rootEnd);
  });

  for (const by of ["manifest", "code"] as const) {
    it(`uses up no quota when an EST enrolment by ${by} repeatedly misses the quorum`, async () => {
      const device = await newDevice(by);
      for (let round = 0; round < 12; round++) {
        const seat = 1 + (round % 4);
        lose(PATH.frostCommit, ...SEATS.filter((other) => other !== seat).slice(1));
        expect(await codeOf(device.ask(seat))).to.equal("too-few-validators");
        setTime(world.now + 45);
      }
      expect(device.signers()).to.deep.equal([]);
      lose("");
      const certificate = await device.ask(3);
      expect([device.numberOf(certificate), decodeDeviceCertificate(certificate).notBefore]).to.deep.equal([
        0,
        world.now,
      ]);
    });
  }

  it("does not mistake an EST renewal in the same second for a retry", async () => {
    const device = await newDevice();
    member(4).isAway = true;
    const certificate = await device.ask(1);
    member(4).isAway = false;
    const request = await plainRequest(device.holder);
    const renewed = await at(4).service.enrol(request, { certificate }, new AbortController().signal);
    expect([certificate, renewed].map(device.numberOf)).to.deep.equal([0, 1]);
  });

  for (const later of [1, 45, 600]) {
    it(`returns the same certificate from every validator for a retry after ${later} s`, async () => {
      const device = await newDevice();
      member(4).isAway = true;
      const first = await device.ask(1);
      setTime(START + later);
      [member(4).isAway, member(1).isAway] = [false, true];
      for (const seat of [4, 3, 2, 1]) expect(signedPart(await device.ask(seat))).to.deep.equal(signedPart(first));
    });

    for (const shares of [1, 2]) {
      it(`completes an enrolment that stopped at ${shares} of 3 shares on a retry after ${later} s`, async () => {
        for (const seat of SEATS) {
          setTime(START);
          const device = await newDevice("code");
          // As a server that fails between the rounds leaves them.
          const request = encodeEstRequest({
            period: START / PERIOD_SECONDS,
            k: 0,
            notBefore: START,
            csr: device.csr,
            code: { index: device.index, characters: `code ${device.index}` },
          });
          for (const signer of SEATS.slice(0, shares)) {
            const order = { kind: FROST_KIND.est, number: 1, request, seat: 4, tlsKey: new Uint8Array(91) };
            await (await at(signer).service.topic(order)).claim?.();
          }
          setTime(START + later);
          expect(device.numberOf(await device.ask(seat)), `at seat ${seat}`).to.equal(0);
        }
      });
    }
  }

  it("completes a retry for the quota's last serial at a member that only inherited the claim", async () => {
    const device = await newDevice("code");
    const code = { index: device.index, characters: `code ${device.index}` };
    const serial = { index: device.index, period: START / PERIOD_SECONDS, k: 7 };
    const request = encodeEstRequest({ ...serial, notBefore: START, csr: device.csr, code });
    for (const signer of [1, 2]) {
      const order = { kind: FROST_KIND.est, number: 1, request, seat: 4, tlsKey: new Uint8Array(91) };
      const { message, claim } = await at(signer).service.topic(order);
      await claim?.();
      await at(signer + 2).issued.claim(serial, message, FORM.x509);
    }
    setTime(START + 45);
    // The first member to answer lies about its slot.
    const { topics } = member(3);
    member(3).topics = {
      [FROST_KIND.est]: () => {
        throw refused("request-used", "a lie", "Ignore it.", { ...serial, notBefore: START + 1 });
      },
    };
    const certificate = await device.ask(4).finally(() => (member(3).topics = topics));
    expect(device.numberOf(certificate)).to.equal(7);
    const renewal = at(4).service.enrol(
      await plainRequest(device.holder),
      { certificate },
      new AbortController().signal,
    );
    expect(await codeOf(renewal)).to.equal("quota-exceeded");
  });

  it("a validator that a replay has bound to an outdated slot repeats the certificate that the others have signed", async () => {
    const device = await newDevice();
    const request = encodeEstRequest({ period: START / PERIOD_SECONDS, k: 0, notBefore: START, csr: device.csr });
    const replay = { kind: FROST_KIND.est, number: 1, request, seat: 1, tlsKey: new Uint8Array(91) };
    await (await at(4).service.topic(replay)).claim?.();
    setTime(START + 100);
    member(4).isAway = true;
    const first = await device.ask(1);
    member(4).isAway = false;
    setTime(START + 200);
    expect(signedPart(await device.ask(4))).to.deep.equal(signedPart(first));
  });

  /** Returns a device whose certificate the members 1 to 3 have signed, with a serial that 4 has claimed for other bytes. */
  async function withRivalClaim() {
    const device = await newDevice();
    member(4).isAway = true;
    const first = await device.ask(1);
    member(4).isAway = false;
    const serial = { index: device.index, period: START / PERIOD_SECONDS, k: 0 };
    await at(4).issued.claim(serial, Uint8Array.of(0x30), FORM.x509);
    setTime(START + 1);
    return { device, first };
  }

  it("a validator that has claimed a certificate's serial for other bytes lets the others repeat that certificate", async () => {
    const { device, first } = await withRivalClaim();
    expect(signedPart(await device.ask(4))).to.deep.equal(signedPart(first));
  });

  it("a validator with a rival claim signs the next serial if too few others are there to repeat the certificate", async () => {
    const { device } = await withRivalClaim();
    member(3).isAway = true;
    expect(device.numberOf(await device.ask(4))).to.equal(1);
  });

  it("returns the same certificate for a retry in the next period, after all members restarted", async () => {
    const device = await newDevice();
    setTime(START + PERIOD_SECONDS - 5);
    member(4).isAway = true;
    const first = await device.ask(1);
    member(4).isAway = false;
    for (const seat of SEATS) await start(seat);
    setTime(START + PERIOD_SECONDS + 300);
    for (const seat of [4, 1]) expect(signedPart(await device.ask(seat))).to.deep.equal(signedPart(first));
    expect(device.signers(), "no new signer in a period that is over").to.deep.equal([1, 2, 3]);
  });

  it("issues no new certificate for a repeated request until half of the lifetime is over", async () => {
    const device = await newDevice();
    setTime(START + PERIOD_SECONDS - 5);
    member(4).isAway = true;
    const first = await device.ask(1);
    member(4).isAway = false;
    setTime(START + PERIOD_SECONDS + 5);
    expect(signedPart(await device.ask(4))).to.deep.equal(signedPart(first));
    setTime(START + PERIOD_SECONDS - 5 + 1_800);
    expect(decodeDeviceCertificate(await device.ask(4)).notBefore).to.equal(world.now);
  });

  it("accepts a used enrolment code only for a retry whose response was never delivered", async () => {
    const device = await newDevice("code");
    const client = new AbortController();
    member(2).onCall = member(3).onCall = () => client.abort();
    const first = await device.ask(1, device.csr, client.signal);
    setTime(START + 100);
    expect(await device.ask(1)).to.deep.equal(first);
    expect(await codeOf(device.ask(1))).to.equal("code-used");
    const other = await plainRequest(device.holder, "another");
    for (const seat of SEATS) expect(await codeOf(device.ask(seat, other))).to.equal("code-used");
    setTime(START + 1_800);
    for (const seat of SEATS) expect(await codeOf(device.ask(seat)), "when it is due").to.equal("code-used");
  });

  it("does not mistake another device's request with the same key for a retry", async () => {
    const [first, { index }] = [await newDevice("code"), await newDevice()];
    await first.ask(1);
    const codes = codesMessage([[index, "again", first.holder.key]], { expiry: START + 86_400 });
    for (const seat of SEATS) await at(seat).service.codes.take(codes);
    const proof = { code: { index, characters: "again" } };
    const certificate = await at(1).service.enrol(first.csr, proof, new AbortController().signal);
    expect(decodeDeviceCertificate(certificate).index).to.equal(index);
  });

  it("reports a temporary failure if members refuse the times that the EST server chose", async () => {
    const own = { period: 1, k: 0, notBefore: START };
    const topics = { [FROST_KIND.est]: () => Promise.reject(refused("clock-skew", "too late", "Set the clock.")) };
    const before = members.map((one) => one.topics);
    for (const one of members) one.topics = topics;
    const encode = () => Uint8Array.of(0x30);
    const repeatable = { ownSlot: own, messageIfAbstaining: encode };
    const wanted = { kind: FROST_KIND.est, slot: { ...own, k: 1 }, encode, repeatable };
    const code = await codeOf(collectCertificate(member(1), wanted, new AbortController().signal));
    for (const [i, one] of members.entries()) one.topics = before[i] ?? {};
    expect(code).to.equal("too-few-validators");
  });

  it("refuses to sign a backdated retry that only one member vouches for", async () => {
    const device = await newDevice();
    const request = encodeEstRequest({ period: START / PERIOD_SECONDS, k: 0, notBefore: START, csr: device.csr });
    const judge = async (seat: number) =>
      at(seat).service.topic({ kind: FROST_KIND.est, number: 0, request, seat: 1, tlsKey: new Uint8Array(91) });
    await (await judge(1)).claim?.();
    setTime(START + 61);
    expect(await codeOf(judge(3))).to.equal("clock-skew");
    setTime(START);
    await (await judge(2)).claim?.();
    setTime(START + 61);
    expect(await codeOf(judge(3))).to.equal("done");
    setTime(START + 1_801);
    expect(await codeOf(judge(1)), "nor after half of the lifetime").to.equal("clock-skew");
  });

  it("defers an authenticated request at a full queue without using up its code or quota", async () => {
    const [device, forged] = [await newDevice("code"), await newDevice()];
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => (release = resolve));
    const others = () => Array.from({ length: 120 }, () => codeOf(at(1).queue.run({ index: BASE }, () => held)));
    const waiting = others();
    await nextTurn();
    waiting.push(...others());
    expect(await codeOf(device.ask(1))).to.equal("overloaded");
    const changed = forged.csr.with(forged.csr.length - 40, (forged.csr.at(-40) as number) ^ 1);
    expect(await codeOf(forged.ask(1, changed))).to.equal("bad-signature");
    release();
    await Promise.all(waiting);
    setTime(START + 300);
    expect(device.numberOf(await device.ask(2))).to.equal(0);
  });

  it("issues the certificate through other members if one fails between the FROST rounds", async () => {
    const device = await newDevice("code");
    lose(PATH.frostSign, 2);
    expect(device.numberOf(await device.ask(1))).to.equal(0);
    expect(device.signers()).to.deep.equal([1, 3, 4]);
  });

  describe("at a busy validator, which signs in one round", () => {
    let paths: string[];

    beforeEach(async () => {
      signInOneRound(member(1), () => 0);
      for (let i = 0; i < 2; i++) await (await newDevice()).ask(1);
      await nextTurn();
      await nextTurn();
      paths = [];
      for (const one of members) one.onCall = (path) => void paths.push(path);
    });
    afterEach(() => void Object.assign(member(1), { scheduler: undefined, oneRound: undefined }));

    it("returns a certificate signed in one round for a retry at a member that did not sign it", async () => {
      const device = await newDevice("code");
      const first = await device.ask(1);
      expect(paths).to.deep.equal([PATH.frostBatch, PATH.frostBatch]);
      const signers = device.signers();
      expect(signers).to.have.length(3);
      setTime(START + 100);
      const other = SEATS.find((seat) => !signers.includes(seat)) as number;
      expect(signedPart(await device.ask(other))).to.deep.equal(signedPart(first));
    });

    for (const stays of [2, 3, 4]) {
      it(`keeps an enrolment's code and serial for a retry if all peers but member ${stays} fail`, async () => {
        const device = await newDevice("code");
        const [returns, gone] = SEATS.filter((seat) => seat !== 1 && seat !== stays) as [number, number];
        member(returns).isAway = member(gone).isAway = true;
        expect(await codeOf(device.ask(1))).to.equal("too-few-validators");
        member(returns).isAway = false;
        setTime(START + 600);
        expect(device.numberOf(await device.ask(returns))).to.equal(0);
      });
    }

    it("renews in one round a certificate in which this member took no part", async () => {
      const device = await newDevice();
      member(1).isAway = true;
      const certificate = await device.ask(2);
      [member(1).isAway, paths] = [false, []];
      setTime(START + 100);
      const request = await plainRequest(device.holder);
      const renewed = await at(1).service.enrol(request, { certificate }, new AbortController().signal);
      expect([device.numberOf(renewed), paths]).to.deep.equal([1, [PATH.frostBatch, PATH.frostBatch]]);
    });

    it("issues no second certificate if a member sends a share and then reports the serial as taken", async () => {
      const device = await newDevice();
      member(1).isAway = true;
      const first = await device.ask(3);
      member(1).isAway = false;
      // Makes it the turn of members 2 and 3.
      await (await newDevice()).ask(1);
      const { topics } = member(2);
      let asked = 0;
      member(2).topics = {
        [FROST_KIND.est]: () => {
          if (asked++ === 0) return { message: Uint8Array.of(0x30) };
          throw refused("serial-taken", "taken", "None.", { next: 1 });
        },
      };
      setTime(START + 5);
      const again = await device.ask(1).finally(() => (member(2).topics = topics));
      expect(asked).to.be.above(1);
      expect(signedPart(again)).to.deep.equal(signedPart(first));
    });

    it("lets a member sign the next serial if the one that it signed was taken at the others", async () => {
      const device = await newDevice("code");
      const taken = { index: device.index, period: START / PERIOD_SECONDS, k: 0 };
      // Member 3 signs the first serial, and is needed for the second.
      for (const seat of [2, 4]) await at(seat).issued.claim(taken, Uint8Array.of(0x30), FORM.x509);
      member(2).onCall = () => void (member(2).loses = PATH.frostSign);
      expect(device.numberOf(await device.ask(1))).to.equal(1);
      expect(paths[0]).to.equal(PATH.frostBatch);
    });
  });
});
