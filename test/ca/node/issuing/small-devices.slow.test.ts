/** Joins and renewals of a small device, beside a dishonest member and a hostile wire (docs/protocol/small-devices.md). */
import { createHash } from "node:crypto";

import { expect } from "chai";

import { toHex0x } from "../../../../src/base/encoding/hex.js";
import { createCrossCertificate } from "../../../../src/base/encoding/x509/x509-root.js";
import { deviceName, meshLabel } from "../../../../src/base/encoding/x509/x509-names.js";
import { TAG } from "../../../../src/base/statements/tags.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { COSE_ALG, JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { SwarmkeepError, refused } from "../../../../src/base/statements/errors.js";
import { proofOfCode } from "../../../../src/ca/client/provisioning/code-proof.js";
import { decodeCertificate } from "../../../../src/ca/core/certificate.js";
import {
  MAXIMUM_CODE_LIFETIME,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfCodeList,
  hashOfKey,
} from "../../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../../src/ca/core/first-boot.js";
import { encodeSettingsRecord } from "../../../../src/ca/core/fleet-settings.js";
import type { DeviceNaming } from "../../../../src/ca/core/names/device-names.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { type CertificateProfile, PROFILES, readProfile } from "../../../../src/ca/core/profiles/profile.js";
import { type EnrolRequest, decodeRequest } from "../../../../src/ca/core/request.js";
import {
  type ForwardedRequest,
  decodeForwardedRequest,
  encodeForwardedRequest,
} from "../../../../src/ca/core/small-device.js";
import { decodeDeviceCertificate } from "../../../../src/ca/core/x509/x509-leaf.js";
import { ALL_DEVICES } from "../../../../src/ca/node/record/entry-table.js";
import { refusalOf } from "../../../../src/ca/record/entries.js";
import { detailsIn, forwardersIn } from "../../../../src/ca/record/notes.js";
import { PATH, decodePartialAnswer, encodePartialAnswer } from "../../../../src/committee/core/api.js";
import { decodeFrostCommitRequest, encodeFrostCommitRequest } from "../../../../src/committee/core/member-messages.js";
import { encodeCodeUse } from "../../../../src/est/core/code-use.js";
import { EXTREME, encodeSignedUse } from "../../../../src/est/core/signed-use.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../../errors.js";
import { BASE, FLEET, SCOPE, context, plainRequest, registrar } from "../../../est/node/est-world.js";
import { grant, partsOf, settingsRecord, signedBy } from "../../../est/node/made-settings.js";
import { tightenAt } from "../../../est/node/tightening.js";
import { applierTo } from "../../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { facts, makeRoot, meshId, p256Holder, rootHolder, seed, validity } from "../../core/fixtures.js";
import { SmallDevice, startOf } from "./small-device.js";
import { type Call, DAY, SEATS, SmallMesh } from "./small-mesh.js";

const HOUR = 3_600;
const CODE = "the code";
const [listed, own, thief] = [p256Holder("listed"), p256Holder("own"), p256Holder("thief")];
const { ticket, signer: codeKey } = proofOfCode(meshId, CODE);
/** The dishonest member. */
const LIAR = 4;

const away = (): Promise<never> =>
  Promise.reject(new SwarmkeepError("away", { kind: "network", code: "connection-refused", advice: "Wait." }));
const taken = (details = {}): Promise<never> => Promise.reject(refused("serial-taken", "a lie", "Move on.", details));

describe("members that serve a small device", () => {
  let mesh: SmallMesh;
  let device: SmallDevice;
  withoutDiskSynchronisation();

  beforeEach(async () => {
    mesh = await SmallMesh.found([listed]);
    device = new SmallDevice(mesh, listed);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const period = (): number => Math.floor(mesh.world.now / DAY);
  /** Returns the number of the device's serials that each member has used in the current period. */
  const used = (): number[] => mesh.members.map(({ issued }) => issued.nextSerial(BASE, period()));
  const without = (seat: number) => (call: Call) => (call.to === seat ? away() : call.answer());

  async function setProfile(profile: CertificateProfile, seats = SEATS): Promise<void> {
    const record = encodeSettingsRecord(settingsRecord(mesh.world, profile));
    for (const seat of seats) await mesh.at(seat).est.settings.store.put([record]);
  }

  /** Lets the liar coordinate, but send the second round only to some members. */
  async function signPartly(by: SmallDevice, seats: readonly number[]): Promise<void> {
    mesh.network = (call) => (call.path === PATH.frostSign && !seats.includes(call.to) ? away() : call.answer());
    expect(await codeOf(by.ask(LIAR))).to.equal("too-few-validators");
    mesh.network = (call) => call.answer();
  }

  describe("with a listed key", () => {
    for (const algorithm of ["eddsa", "bls"] as const) {
      for (const x509Names of [[], undefined]) {
        it(`answer with finished certificates: ${algorithm}, ${x509Names ? "with" : "without"} X.509`, async () => {
          const answer = await device.ask(1, { algorithm: COSE_ALG[algorithm], x509Names });
          expect(decodeCertificate(answer.compact).algorithm).to.equal(COSE_ALG[algorithm]);
          expect(answer).to.include({ period: period(), k: 0, epoch: 1, issuer: "ed25519", rootSequence: null });
          expect(answer.x509 !== null).to.equal(x509Names !== undefined);
          expect(used()).to.deep.equal([1, 1, 1, 0]);
        });
      }
    }

    it("renew up to the quota, begin again in the next period, and record each proof", async () => {
      const numbers: number[] = [];
      for (let i = 0; i < 4; i++) numbers.push((await mesh.pass(10).then(() => device.obtain())).k);
      expect(numbers).to.deep.equal([0, 1, 2, 3]);
      expect(await codeOf(device.obtain())).to.equal("quota-exceeded");
      await mesh.pass(DAY - 100);
      expect(await device.obtain()).to.include({ period: period(), k: 0 });

      const { certificates } = mesh.at(1).issued;
      const details = certificates.ofDevice(BASE).map(detailsIn(certificates.page(ALL_DEVICES, 0).entries));
      expect(details.map((one) => one?.proof)).to.deep.equal(["manifest-key", ...Array(4).fill("certificate")]);
    });

    it("tell changed settings in the answer, and renew all the same", async () => {
      await device.obtain();
      await mesh.pass(10);
      Object.assign(mesh.hints, { issuer: "p256", sequence: 3 });
      expect(await device.obtain()).to.include({ k: 1, issuer: "p256", rootSequence: 3 });
    });

    it("add the fleet's profile, and end the certificate with its grant or the fleet's limit", async () => {
      const lifetimeOf = ({ compact }: { compact: Uint8Array }): number =>
        decodeCertificate(compact).expires - mesh.world.now;
      expect(lifetimeOf(await device.ask(1, { expires: mesh.world.now + 2 * DAY }))).to.equal(DAY);
      await mesh.pass(DAY);
      grant(mesh.world, ["O=meters"], mesh.world.now + HOUR);
      await setProfile(readProfile({ ...PROFILES.client, subject: [{ attribute: "O", value: "meters" }] }));
      const answer = await device.obtain();
      expect(partsOf(answer.x509 as Uint8Array)).to.deep.equal(["clientAuth", "O=meters"]);
      expect(lifetimeOf(answer)).to.equal(HOUR);
    });

    it("add the registrar's names, and tell them to no stranger", async () => {
      grant(mesh.world, ["example.com", "CN=lamp-*"], mesh.world.now + 2 * DAY);
      for (const { est } of mesh.members) {
        const known = est.naming.of.bind(est.naming);
        est.naming.of = (index): DeviceNaming => {
          const naming = known(index);
          const rights = () => ({ ...naming.rights(), permitted: ["example.com"] });
          return { ...naming, commonName: "lamp-7", listed: ["hall.example.com"], rights };
        };
      }
      const refusal = await errorOf(device.send(1, await device.request(1, {}, thief)));
      expect(refusal.code).to.equal("bad-signature");
      expect(JSON.stringify([refusal.message, refusal.advice, refusal.details])).not.to.match(/lamp-7|hall/);

      const requested = `www.${deviceName(meshLabel(meshId), BASE)}`;
      const leaf = decodeDeviceCertificate((await device.ask(1, { x509Names: [requested] })).x509 as Uint8Array);
      expect(leaf.commonName).to.equal("lamp-7");
      expect(leaf.names.slice(2)).to.deep.equal([requested, "hall.example.com"]);
    });

    it("count a long-lived certificate in its long period, which the device need not know", async () => {
      const { projection, committee } = mesh.world.signingStatus.inOffice();
      Object.assign(projection.fleets.get(1n)?.policy ?? {}, { maximumLifetime: BigInt(365 * DAY) });
      const terms = { ...validity, root: await makeRoot(), facts: { ...facts, keys: committee.keys } };
      const cross = await createCrossCertificate({
        ...terms,
        secondListFormat: true,
        sign: rootHolder.sign,
        serial: seed("cross").slice(16),
      });
      applierTo(projection)("anchor", "KeysCertified", { generation: 1n, certificate: toHex0x(cross) });
      const answer = await device.ask(1, { expires: mesh.world.now + 365 * DAY });
      expect(answer.period).to.equal((Math.floor(period() / 46) + 1) * 46 - 1);
    });

    it("put off a renewal under uncertified keys, and serve it without X.509 once it is urgent", async () => {
      Object.assign(mesh.world.signingStatus.inOffice().committee, { generation: 2 });
      await device.obtain();
      await mesh.pass(16 * HOUR);
      expect(await codeOf(device.obtain())).to.equal("keys-not-certified");
      await mesh.pass(4 * HOUR);
      expect(await device.obtain()).to.include({ k: 1, x509: null });
    });

    it("move a device to the next serial for an X.509 form that its certificate has never had", async () => {
      device.certificate = (await device.ask(1, { x509Names: undefined })).compact;
      await mesh.pass(HOUR);
      expect((await device.obtain()).k).to.equal(1);
    });

    it("use no serial while they disagree about the profile", async () => {
      await setProfile(PROFILES.client, [1, 2]);
      expect(await codeOf(device.obtain())).to.equal("too-few-validators");
      expect(used()).to.deep.equal([0, 0, 0, 0]);
      await setProfile(PROFILES.client, [3]);
      expect((await device.obtain()).k).to.equal(0);
    });

    it("leave joins by pre-shared key or attestation, and chosen names, to the direct route", async () => {
      const direct: Partial<EnrolRequest>[] = [
        { joinMethod: JOIN_METHOD.preSharedKey },
        { joinMethod: JOIN_METHOD.attestation },
        { attestation: Uint8Array.of(1) },
        { commonName: "lamp-7" },
        { profileHash: new Uint8Array(32) },
        { x509Names: ["hall.example.com"] },
      ];
      for (const changes of direct) expect(await codeOf(device.ask(1, changes))).to.equal("renew-directly");
    });

    it("take no request of a small device as a relayed renewal", async () => {
      await device.obtain();
      const request = await device.request(1, { period: period() });
      expect(await codeOf(mesh.at(1).call(CA_PATH.renew, request))).to.equal("renew-directly");
    });

    it("sign beside f members that do not know the request", async () => {
      mesh.network = (call) =>
        call.to === 2 ? Promise.reject(refused("malformed", "frostCommit.kind is 13", "Check it.")) : call.answer();
      expect((await device.obtain([1])).k).to.equal(0);
    });

    it("ask another member after an invalid partial signature", async () => {
      mesh.network = async (call) => {
        const answer = await call.answer();
        if (call.to !== 2) return answer;
        const partial = mesh.at(2).signing.signer.barePartial(Uint8Array.of(1));
        return encodePartialAnswer({ ...decodePartialAnswer(answer), partial });
      };
      await device.ask(1, { algorithm: COSE_ALG.bls, x509Names: undefined });
    });
  });

  describe("if an answer is withheld", () => {
    /** Lets the device leave while seat 1 collects its certificate, which is returned. */
    async function leaveEarly(): ReturnType<SmallDevice["ask"]> {
      mesh.network = (call) => (mesh.connection.abort(), call.answer());
      const late = await device.ask(1);
      mesh.connection = new AbortController();
      return late;
    }

    for (const seconds of [0, 121]) {
      it(`a coordinator serves a certificate that was finished too late ${seconds} s later, without the signers`, async () => {
        const late = await leaveEarly();
        await mesh.pass(seconds);
        mesh.network = away;
        expect(await device.ask(1)).to.deep.equal(late);
      });
    }

    it("a coordinator does not serve a late certificate to a request that yields another", async () => {
      await leaveEarly();
      await mesh.pass(121);
      await setProfile(PROFILES.client);
      expect(await codeOf(device.ask(1))).to.equal("serial-spent");
    });

    it("repeat the certificate hours later, through any member and without the first coordinator", async () => {
      const withheld = await device.ask(LIAR);
      mesh.network = without(LIAR);
      await mesh.pass(11 * HOUR);
      for (const seat of [3, 1]) expect(startOf(await device.ask(seat))).to.equal(startOf(withheld));
      expect(used()).to.deep.equal([1, 1, 1, 1]);
    });

    it("repeat the certificate after a handover to other members", async () => {
      await device.obtain();
      await mesh.pass(HOUR);
      const withheld = await device.ask(LIAR);
      await mesh.pass(HOUR);
      await mesh.replaceMembers([], [LIAR]);
      const answer = await device.obtain([1]);
      expect([answer.k, startOf(answer)]).to.deep.equal([1, startOf(withheld)]);
    });

    it("call no serial spent while a handover has copied its claim but not its certificate", async () => {
      await device.ask(1);
      const claims = mesh.at(1).issued.page(ALL_DEVICES, 0).entries;
      await mesh.pass(HOUR);
      await mesh.replaceMembers([], SEATS);
      for (const { issued } of mesh.members) await issued.inherit(claims);
      mesh.world.coverage.recordReaches = 0;
      expect(await codeOf(device.obtain())).to.equal("counters-pending");
    });

    it("move the device to the next serial once half of the lifetime is over", async () => {
      await device.ask(1);
      await mesh.pass(13 * HOUR);
      expect((await device.obtain()).k).to.equal(1);
    });

    it("move the device to the next serial if its profile has changed", async () => {
      await device.ask(1);
      await mesh.pass(HOUR);
      await setProfile(PROFILES.client);
      expect(partsOf((await device.obtain()).x509 as Uint8Array)).to.deep.equal(["clientAuth"]);
    });

    it("repeat the X.509 form to a device from whose answer it was cut", async () => {
      const first = await device.obtain();
      device.counter.k = 0;
      await mesh.pass(HOUR);
      const second = await device.obtain();
      expect([second.k, startOf(second)]).to.deep.equal([0, startOf(first)]);
    });

    it("repeat no certificate that is older than the device's", async () => {
      await device.obtain();
      await mesh.pass(10);
      await device.obtain();
      device.counter.k = 0;
      expect(await codeOf(device.ask(1))).to.equal("serial-spent");
    });
  });

  describe("beside a dishonest member", () => {
    it("call no serial spent for its forged refusals, even while an honest member is cut off", async () => {
      for (const details of [{}, { notBefore: mesh.world.now - 10 }, { notBefore: "soon" }]) {
        mesh.network = (call) => (call.to === LIAR ? taken(details) : without(3)(call));
        expect(await codeOf(device.obtain([1, 2]))).to.equal("too-few-validators");
        await mesh.pass(HOUR / 2);
      }
      mesh.network = (call) => (call.to === LIAR ? taken() : call.answer());
      expect((await device.obtain([1])).k).to.equal(0);
    });

    it("call no serial spent during an outage of more than f members, however long it lasts", async () => {
      await device.ask(1);
      mesh.network = away;
      for (let i = 0; i < 3; i++) {
        await mesh.pass(3 * HOUR);
        expect(await codeOf(device.obtain([1, 2]))).to.equal("too-few-validators");
      }
    });

    it("finish a certificate that it let only one member sign, if the device asks another at once", async () => {
      await signPartly(device, [1]);
      mesh.network = without(LIAR);
      expect((await device.obtain([2])).k).to.equal(0);
    });

    it("give up a serial that it let only one member sign, after a twelfth of the lifetime", async () => {
      await signPartly(device, [1]);
      mesh.network = without(LIAR);
      for (const seconds of [120, 2 * HOUR - 1]) {
        await mesh.pass(seconds);
        expect(await codeOf(device.obtain([1, 2, 3]))).to.equal("too-few-validators");
      }
      await mesh.pass(1);
      expect((await device.obtain([1, 2, 3])).k).to.equal(1);
    });

    const STALLS = {
      "never answers": () => new Promise<never>(() => undefined),
      "asks for patience": () => Promise.reject(refused("statement-unknown", "a lie", "Wait.")),
    };
    for (const [name, stall] of Object.entries(STALLS)) {
      it(`give up such a serial also if it ${name} as a signer`, async () => {
        await signPartly(device, [1]);
        await mesh.pass(120);
        mesh.network = (call) => (call.to === LIAR ? stall() : call.answer());
        await Promise.all([1, 2].map((seat) => codeOf(device.ask(seat))));
        await mesh.pass(2 * HOUR);
        mesh.network = without(LIAR);
        expect((await device.obtain([1, 2])).k).to.equal(1);
      });
    }

    it("give up such a serial also if signers that stall one after another use up the time for its repeat", async () => {
      await signPartly(device, [1]);
      const { timeout } = AbortSignal;
      AbortSignal.timeout = () => AbortSignal.abort();
      const codes: unknown[] = [];
      try {
        for (const seconds of [120, 2 * HOUR]) codes.push(await mesh.pass(seconds).then(() => codeOf(device.ask(1))));
      } finally {
        AbortSignal.timeout = timeout;
      }
      expect(codes).to.deep.equal(["too-few-validators", "serial-spent"]);
    });

    /** Returns the code of a refusal after the liar has claimed a conflict, while an honest member is cut off. */
    function askBesieged(changes: Partial<EnrolRequest> = {}): Promise<unknown> {
      mesh.network = (call) => (call.to === LIAR ? taken() : without(3)(call));
      return codeOf(device.ask(1, changes)).finally(() => (mesh.network = (call) => call.answer()));
    }

    it("never call the last serial of the quota spent for its forged refusals", async () => {
      device.counter = { period: period(), k: 3 };
      await askBesieged();
      await mesh.pass(3 * HOUR);
      expect(await askBesieged()).to.equal("too-few-validators");
      expect((await device.obtain()).k).to.equal(3);
    });

    it("forget a conflict once the certificate is signed", async () => {
      await askBesieged();
      await device.ask(1);
      await mesh.pass(3 * HOUR);
      expect(await askBesieged()).to.equal("too-few-validators");
    });

    it("wait no longer than two hours, and no shorter because a grant ends the certificate", async () => {
      grant(mesh.world, ["O=meters"], mesh.world.now + 3 * HOUR);
      await setProfile(readProfile({ ...PROFILES.client, subject: [{ attribute: "O", value: "meters" }] }));
      const codes: unknown[] = [];
      for (const seconds of [0, HOUR, HOUR]) {
        await mesh.pass(seconds);
        codes.push(await askBesieged({ expires: mesh.world.now + 90 * DAY }));
      }
      expect(codes).to.deep.equal(["too-few-validators", "too-few-validators", "serial-spent"]);
    });

    it("record it as the forwarder of a certificate that it let only one member sign", async () => {
      await signPartly(device, [1]);
      const { certificates } = mesh.at(1).issued;
      const forwarders = certificates.ofDevice(BASE).flatMap(forwardersIn(certificates.page(ALL_DEVICES, 0).entries));
      expect(forwarders.map((one) => one?.seat)).to.deep.equal([LIAR]);
    });

    it("sign one request in only one of two open periods", async () => {
      await mesh.pass(DAY - HOUR);
      const request = await device.request(LIAR);
      const { finalised } = mesh.world.signingStatus;
      Object.assign(mesh.world.signingStatus, { finalised: { ...finalised, timestamp: mesh.world.now - 1 } });
      expect((await device.send(LIAR, request)).period).to.equal(period() - 1);
      await mesh.pass(1);
      expect(await codeOf(device.send(LIAR, request))).to.equal("clock-skew");
    });

    it("sign nothing else for a request that it forwards", async () => {
      let forwarded!: ReturnType<typeof decodeFrostCommitRequest>;
      mesh.network = ({ body }) => ((forwarded = decodeFrostCommitRequest(body)), away());
      await codeOf(device.ask(LIAR));
      mesh.network = (call) => call.answer();
      const honest = decodeForwardedRequest(forwarded.request as Uint8Array);
      const forward = (changes: Partial<ForwardedRequest>, seat = LIAR): Promise<Uint8Array> => {
        const request = encodeForwardedRequest({ ...honest, ...changes });
        return mesh
          .at(seat)
          .signing.peers.post(1, PATH.frostCommit, encodeFrostCommitRequest({ ...forwarded, seat, request }));
      };
      await forward({});

      const takeover = await device.request(LIAR, { key: thief.key }, thief);
      expect(await codeOf(forward({ request: takeover }))).to.equal("bad-signature");
      expect(await codeOf(forward({}, 3)), "through another member").to.equal("wrong-channel");
      expect(await codeOf(forward({ period: period() + 1 }))).to.equal("wrong-period");
      expect(await codeOf(forward({ digest: new Uint8Array(32) }))).to.equal("host-names-changed");
      await mesh.pass(10);
      const later = await device.request(LIAR);
      expect(await codeOf(forward({ request: later })), "with a start that nobody has signed").to.equal("clock-skew");
      await mesh.pass(DAY);
      expect(await codeOf(forward({ period: period(), notBefore: mesh.world.now })), "a day later").to.equal(
        "clock-skew",
      );
      expect(used()).to.deep.equal([0, 0, 0, 0]);
    });
  });

  describe("if the wire replays a request", () => {
    it("use no further serial, charge the copies to their sender, and soon refuse them", async () => {
      const request = await device.request(1);
      const codes: string[] = [];
      for (let i = 0; i < 17; i++)
        codes.push(
          await device.send(1, request).then(
            () => "signed",
            ({ code }) => code,
          ),
        );
      expect(codes.at(-1)).to.equal("too-many-requests");
      expect(mesh.counted).to.deep.equal([`device ${BASE}`]);
      expect(await codeOf(device.send(2, request))).to.equal("wrong-channel");
      expect((await device.obtain([2])).k, "at the next member").to.equal(0);
      expect(Math.max(...used())).to.equal(1);
    });

    it("record a refusal as the device's own only if its request is current", async () => {
      const { issued } = mesh.at(1);
      const old = await device.request(1);
      await mesh.pass(61);
      expect(await codeOf(device.send(1, old))).to.equal("clock-skew");
      expect(await codeOf(device.ask(1, { scope: "grp:town" }))).to.equal("scope-not-allowed");
      await issued.store.write(() => undefined);
      const refusals = issued.refusals.page(ALL_DEVICES, 0).entries.map(refusalOf);
      expect(refusals.map(({ code, isProven }) => `${code} ${isProven}`)).to.have.members([
        "clock-skew false",
        "scope-not-allowed true",
      ]);
    });
  });

  describe("with a code", () => {
    let codes: Uint8Array;
    let stolen: SmallDevice;

    beforeEach(async function () {
      [device, stolen] = [new SmallDevice(mesh, own, CODE), new SmallDevice(mesh, thief, CODE)];
      await giveCode(this.currentTest?.title.includes("unsigned uses") !== true);
    });

    async function giveCode(isSigned: boolean): Promise<void> {
      const keyHash = firstBootKeyHash(mesh.world.now + 7 * DAY, codeKey.key);
      if (!isSigned) {
        // The form of stored codes with unsigned uses: the key's hash has no mark before it.
        const { type, bytes } = codeKey.key;
        const hash = createHash("sha256").update(TAG.firstBoot).update(Uint8Array.of(type)).update(bytes).digest();
        keyHash.set(hash.subarray(0, 20), 12);
      }
      const list = [{ index: BASE, codeHash: hashOfCode(ticket), keyHash, deviceClass: 0, scope: SCOPE }];
      const expiry = mesh.world.now + MAXIMUM_CODE_LIFETIME - 60;
      const values = { fleetId: FLEET, expiry, codesHash: hashOfCodeList(list, undefined) };
      const signature = signedBy(registrar, statementDigest(context.separators.fleets, "EnrolmentCodes", values));
      codes = encodeEnrolmentCodes({ ...values, codes: list, signature });
      for (const { est } of mesh.members) await est.codes.take(codes);
    }

    /** Publishes the record of a use that outranks every true one, as any member can that has seen the ticket. */
    async function forgeUse(request: Uint8Array, term = 0): Promise<void> {
      const use = encodeCodeUse({ index: BASE, characters: ticket, request, term, time: 0 });
      for (const { uses } of mesh.members) await uses["code-uses"].merge([use], mesh.world.now);
    }

    /** Publishes a request as the signed use of the code. */
    async function publishUse(request: Uint8Array): Promise<void> {
      const records = Object.values(EXTREME).map((extreme) => encodeSignedUse({ extreme, request }));
      for (const { uses } of mesh.members) await uses["signed-uses"].merge(records, mesh.world.now);
    }

    it("certify no other key for those who have read the request, on this route or by EST", async () => {
      const { request } = decodeRequest(await device.request(1));
      const { enrolment } = request as EnrolRequest;
      const forge = async (changes: Partial<EnrolRequest>) => stolen.send(1, await stolen.request(1, changes, thief));
      expect(await codeOf(forge({}))).to.equal("bad-signature");
      expect(await codeOf(forge({ enrolment: { ...enrolment, key: thief.key } }))).to.equal("wrong-code");
      const { projection } = mesh.world.signingStatus;
      Object.assign(projection.fleets.get(1n)?.policy ?? {}, { joinMethods: 5n });
      const { est } = mesh.at(1);
      const byEst = est.enrol(
        await plainRequest(thief),
        { code: { index: BASE, characters: ticket } },
        AbortSignal.any([]),
      );
      expect(await codeOf(byEst)).to.equal("wrong-key");
      expect((await device.obtain()).k).to.equal(0);
    });

    it("certify one key, whichever member a thief of the used code asks", async () => {
      await device.obtain();
      stolen.counter = device.counter;
      for (const seat of SEATS) expect(await codeOf(stolen.ask(seat))).to.equal("code-used");
    });

    it("a quorum of members that a thief has bound refuses it once their records name the device's key", async () => {
      // As after a committee of ten has shrunk to four, of which only the last had signed for the device.
      for (const seat of SEATS) {
        const request = await (seat === 4 ? device : stolen).request(seat);
        const { enrolment: batch, key } = decodeRequest(request).request as EnrolRequest;
        await mesh.at(seat).est.firstBoot.spend({ ticket, batch, request }, { index: BASE, key } as never);
      }
      await publishUse(await device.request(4));
      expect(await codeOf(stolen.ask(1))).to.equal("code-used");
    });

    it("record no unsigned use although a member poses as a version without signed ones", async () => {
      const absent = refused("not-found", "there is no such route", "Check the path.");
      mesh.network = (call) => (call.to === 2 ? Promise.reject(absent) : call.answer());
      await forgeUse(hashOfKey(thief.key));
      expect((await device.obtain([1])).k).to.equal(0);
      const kinds = mesh.members.flatMap(({ published }) => published.map(([kind]) => kind));
      expect([...new Set(kinds)]).to.deep.equal(["signed-uses"]);
    });

    it("keep the code for the device although a member forges its use", async () => {
      await forgeUse(hashOfKey(thief.key));
      const { enrolment } = decodeRequest(await device.request(1)).request as EnrolRequest;
      await publishUse(await stolen.request(1, {}, thief));
      await publishUse(await stolen.request(1, { enrolment: { ...enrolment, key: thief.key } }, thief));
      Object.assign(mesh.world.coverage, { recordGaps: [[0, mesh.world.now]] });
      expect((await device.obtain()).k).to.equal(0);
    });

    it("keep the code for the device although one member has signed before a handover", async () => {
      await signPartly(device, [1]);
      await mesh.pass(HOUR);
      await mesh.replaceMembers([codes]);
      expect((await device.obtain()).k).to.equal(0);
    });

    it("take the code from the same key days after a withheld answer, two handovers and a re-key", async () => {
      await device.ask(LIAR);
      await mesh.replaceMembers([codes], [LIAR]);
      await mesh.pass(6 * DAY);
      Object.assign(mesh.world.signingStatus.inOffice().committee, { generation: 2 });
      await mesh.replaceMembers([codes]);
      const { compact, x509 } = await device.obtain();
      expect(decodeCertificate(compact).generation).to.equal(2);
      expect(x509, "the X.509 form under keys that the root has not certified").to.equal(null);
    });

    for (const kind of ["signed uses", "unsigned uses"]) {
      it(`refuse a thief of the used code if only one signer reports at a handover, with ${kind}`, async () => {
        await device.ask(LIAR);
        await mesh.pass(HOUR);
        await mesh.replaceMembers([codes], [2, LIAR]);
        expect(await codeOf(stolen.obtain())).to.equal("code-used");
      });
    }

    it("refuse a thief of the used code although a member publishes the thief's request as its use", async () => {
      await device.ask(1);
      await mesh.pass(DAY);
      await mesh.replaceMembers([codes]);
      // Some of these keys have a lower hash than the device's, and some a higher one.
      for (const name of ["a", "b", "c", "d", "e", "f"]) {
        const other = new SmallDevice(mesh, p256Holder(name), CODE);
        await publishUse(await other.request(1));
        expect(await codeOf(other.ask(1)), name).to.equal("code-used");
      }
    });

    it("move a device with a new key past the serials of its former key", async () => {
      await new SmallDevice(mesh, listed).obtain();
      await mesh.pass(10);
      expect((await device.obtain()).k).to.equal(1);
      expect(mesh.at(1).issued.reenrolments.latest()).to.have.length(1);
    });

    it("take no code in a tightened fleet whose manifest lists the device's key", async () => {
      await tightenAt(
        mesh.world,
        mesh.members.map(({ est }) => est),
      );
      expect(await codeOf(device.obtain())).to.equal("not-first-boot");
    });
  });
});
