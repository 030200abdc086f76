/** The agent's renewal through one member, with the real modules of four members in one process. */
import { readFile, writeFile } from "node:fs/promises";

import { expect } from "chai";

import { overloaded } from "../../../src/base/net/server-errors.js";
import { COSE_ALG, KEY_TYPE } from "../../../src/base/statements/cose.js";
import { certificateSerial } from "../../../src/ca/core/certificate.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import {
  type RenewalAnswer,
  decodeRenewalAnswer,
  encodeRenewalAnswer,
  relayBinding,
} from "../../../src/ca/core/relayed-renewal.js";
import { decodeRequest, signRequest } from "../../../src/ca/core/request.js";
import { PATH } from "../../../src/committee/core/api.js";
import { FROST_KIND, encodeFrostCommitRequest } from "../../../src/committee/core/member-messages.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, externalAad, meshId } from "../../ca/core/fixtures.js";
import { codeOf } from "../../errors.js";
import { type Coordinator, addCoordinators } from "../coordinators.js";
import { type TestDevice, expectFailure, makeDevice } from "../device-fixture.js";
import { LIFETIME_SECONDS, PERIOD_SECONDS, TestMesh, refused } from "../mesh-fixture.js";
import { deviceName, meshLabel } from "../../../src/base/encoding/x509/x509-names.js";

const [index, period] = [257, Math.floor(NOW / PERIOD_SECONDS)];

describe("a renewal through one member", () => {
  let mesh: TestMesh;
  let members: Coordinator[];
  let device: TestDevice;
  let enrolment: Uint8Array;
  const member = (seat: number) => members[seat - 1] as Coordinator;
  /** Returns the device's requests since the last call, as `seat path`. */
  const asked = (): string[] =>
    mesh.validators.flatMap(({ seat, calls }) => calls.splice(0).map((path) => `${seat} ${path}`));
  const signersOf = (k: number): number =>
    members.filter(({ issued }) => issued.nextSerial(index, period) === k + 1).length;

  async function expectRenewed(k = 1, options = {}): Promise<void> {
    const { serial } = await device.agent.renew({ attempts: 1, ...options });
    expect(serial).to.deep.equal(certificateSerial({ meshId, index, period, k }));
  }

  beforeEach(async () => {
    mesh = await TestMesh.create(4);
    members = await addCoordinators(mesh);
    device = await makeDevice(mesh);
    await device.agent.adoptBundle(mesh.bundle);
    mesh.validator(1).onCall = ({ path, body }) => void (path === CA_PATH.issue && (enrolment = body));
    await device.agent.enrol();
    asked();
  });
  afterEach(async () => {
    await device.agent.close();
    for (const { issued } of members) await issued.close();
  });
  after(removeScratchFolders);

  for (const algorithm of ["bls", "eddsa"] as const) {
    for (const x509 of [true, false]) {
      it(`takes one request, which t members record: ${algorithm}, ${x509 ? "with" : "without"} X.509`, async () => {
        for (let k = 1; k <= 3; k++) {
          for (const { calls } of members) calls.length = 0;
          await expectRenewed(k, { algorithm: COSE_ALG[algorithm], x509, ...(k === 2 && { newKey: KEY_TYPE.p256 }) });
          expect(asked()).to.deep.equal([`1 ${CA_PATH.renew}`]);
          expect(signersOf(k)).to.be.at.least(3);
        }
        const path = algorithm === "bls" && !x509 ? CA_PATH.renewalPartial : PATH.frostBatch;
        const count = algorithm === "eddsa" && x509 ? 4 : 2;
        expect(
          members.flatMap(({ calls }) => calls),
          "of a busy member",
        ).to.deep.equal(Array(count).fill(path));
        expect((await device.store.pemFile("certificate")) !== undefined).to.equal(x509);
      });
    }
  }

  function lie(change: (answer: RenewalAnswer) => Partial<RenewalAnswer>): void {
    mesh.validator(1).coordinator = async ({ body }) => {
      const answer = decodeRenewalAnswer(await member(1).call(CA_PATH.renew, body));
      return encodeRenewalAnswer({ ...answer, ...change(answer) });
    };
  }
  const faults: Record<string, () => unknown> = {
    "is dead": () => (mesh.validator(1).misbehaviour = "dead"),
    "is paused": () => (mesh.validator(1).misbehaviour = "hangs"),
    "keeps the signatures": () => (mesh.validator(1).misbehaviour = "cuts-off"),
    "is overloaded": () => (mesh.validator(1).coordinator = () => Promise.reject(overloaded(200))),
    "forges the X.509 signature": () => lie(() => ({ signatures: [new Uint8Array(64)] })),
    "omits the X.509 signature": () => lie(() => ({ signatures: [] })),
    "omits a partial signature": () => lie(({ partials }) => ({ partials: partials.slice(1) })),
  };
  for (const [fault, begin] of Object.entries(faults)) {
    it(`turns to the next member, with the same serial, if the first ${fault}`, async () => {
      begin();
      await expectRenewed();
      expect(asked().filter((call) => !call.startsWith("1 "))).to.deep.equal([`2 ${CA_PATH.renew}`]);
      expect(mesh.clock.sleeps).to.deep.equal([]);
    });
  }

  it("takes a coordinator's 404 as a refusal, and asks the members directly", async () => {
    mesh.validator(1).coordinator = undefined;
    await expectRenewed();
    const calls = asked();
    expect(calls.filter((call) => call.endsWith(CA_PATH.renew))).to.deep.equal([`1 ${CA_PATH.renew}`]);
    expect(calls.filter((call) => call.endsWith(CA_PATH.issue))).to.have.length.of.at.least(3);
  });

  it("asks no further coordinator after an invalid partial signature, which any signer may have sent", async () => {
    const signature = new Uint8Array(96);
    lie(({ partials }) => ({ partials: partials.map((one, i) => (i === 1 ? { ...one, signature } : one)) }));
    await expectRenewed();
    expect(asked().filter((call) => call.endsWith(CA_PATH.renew))).to.deep.equal([`1 ${CA_PATH.renew}`]);
  });

  it("waits only once for a signer that withholds its partial signature", async () => {
    member(2).call = () => new Promise(() => undefined);
    for (let k = 1; k <= 3; k++) await expectRenewed(k, { x509: false });
    expect(member(2).calls).to.deep.equal([CA_PATH.renewalPartial]);
  });

  it("does not believe the refusal of one member, but that of the committee", async () => {
    for (const [i, code] of ["revoked", "serial-taken"].entries()) {
      mesh.validator(1).coordinator = () => Promise.reject(refused(code, "a lie", { next: 7 }));
      await expectRenewed(i + 1);
    }
    lie(() => ({}));
    mesh.revoked.add(index);
    await expectFailure(device.agent.renew(), "revoked");
  });

  it("uses the direct route at once if fewer than t members know this one", async () => {
    for (const seat of [3, 4]) mesh.validator(seat).coordinator = undefined;
    await expectRenewed();
    expect(asked()).to.include(`3 ${CA_PATH.issue}`);
    expect(mesh.clock.sleeps).to.deep.equal([]);
  });

  it("waits instead of asking directly while more than f members are overloaded", async () => {
    const until = mesh.clock.now() + 20_000;
    for (const validator of mesh.validators) {
      validator.coordinator = ({ body }) =>
        mesh.clock.now() < until ? Promise.reject(overloaded(20)) : member(validator.seat).call(CA_PATH.renew, body);
    }
    await expectRenewed();
    expect(asked().filter((call) => !call.endsWith(CA_PATH.renew))).to.deep.equal([]);
  });

  for (const change of [{ issuer: "p256" }, { names: ["a.example.com"] }, { rootSequence: 1 }] as const) {
    it(`uses the direct route if the coordinator hides a change: ${Object.keys(change).join()}`, async () => {
      for (const one of members.slice(1)) one.settings = { ...one.settings, ...change };
      await expectRenewed();
      expect(asked()).to.include(`2 ${CA_PATH.issue}`);
    });
  }

  it("keeps the offered names, which the signers have confirmed", async () => {
    const name = `web.${deviceName(meshLabel(meshId), index)}`;
    const path = device.store.folder.file("own-names.txt");
    await writeFile(path, `${name}\n`);
    for (const one of members) one.settings = { ...one.settings, names: [name] };
    await expectRenewed();
    expect([asked(), await readFile(path, "utf8")]).to.deep.equal([[`1 ${CA_PATH.renew}`], `${name}\n`]);
  });

  it("fetches the committee list after a rotation", async () => {
    member(1).committee.epoch = 2;
    await expectRenewed();
    expect(asked()).to.include(`1 ${CA_PATH.bundle}`);
  });

  it("takes a new committee list from the coordinator alone", async () => {
    member(1).committee.epoch = 2;
    mesh.bundles.push(await mesh.resharedBundle(undefined, 2));
    await expectRenewed();
    expect(asked()).to.deep.equal([`1 ${CA_PATH.renew}`, `1 ${CA_PATH.bundle}`]);
    expect(device.agent.trust?.committee?.epoch).to.equal(2);
  });

  it("asks for no X.509 form when it is due, unless the device has one or has looked for one", async () => {
    async function renewWhenDue(): Promise<boolean> {
      mesh.clock.milliseconds += 950 * LIFETIME_SECONDS;
      expect(await device.agent.renewIfDue()).to.not.equal(undefined);
      return (await device.store.pemFile("certificate")) !== undefined;
    }
    expect(await renewWhenDue()).to.equal(true);
    await device.agent.renew({ x509: false });
    expect(await renewWhenDue()).to.equal(false);
    await device.agent.tlsFiles();
    expect(await renewWhenDue()).to.equal(true);
  });

  describe("that a dishonest coordinator forwards", () => {
    let request: Uint8Array;
    beforeEach(async () => {
      mesh.validator(1).coordinator = ({ body }) => member(1).call(CA_PATH.renew, (request = body));
      await expectRenewed();
      asked();
    });

    /** Returns the codes with which member 3 answers the requests for a commitment and for a partial signature. */
    function forward(forwarded: Uint8Array, seat = 1, number = 1): Promise<unknown[]> {
      const body = encodeFrostCommitRequest({ kind: FROST_KIND.renewal, number, seat, request: forwarded });
      return Promise.all(
        [PATH.frostCommit, CA_PATH.renewalPartial].map((path) => codeOf(member(seat).peers.post(3, path, body))),
      );
    }
    const changed = (encoded: Uint8Array, fields: object): Promise<Uint8Array> =>
      signRequest({ ...decodeRequest(encoded).request, ...fields }, device.keystore.identity, externalAad);
    const twice = (code: string): string[] => [code, code];

    it("is judged by every signer", async () => {
      expect(await forward(request)).to.deep.equal(twice("done"));
      expect(await forward(request.with(request.length - 40, (request.at(-40) as number) ^ 1))).to.deep.equal(
        twice("bad-signature"),
      );
      expect(await forward(await changed(request, { scope: "grp:other" }))).to.deep.equal(twice("scope-not-allowed"));
      expect(await forward(await changed(request, { notBefore: NOW + 1 }))).to.deep.equal(twice("serial-taken"));
      mesh.revoked.add(index);
      expect(await forward(request)).to.deep.equal(twice("revoked"));
    });

    it("is signed only with the group key that the device has chosen", async () => {
      expect(await forward(request, 1, 0)).to.deep.equal(["malformed", "done"]);
      expect(await forward(await changed(request, { k: 2, algorithm: COSE_ALG.eddsa }), 1, 0)).to.deep.equal([
        "done",
        "malformed",
      ]);
    });

    it("is refused if it was made for another member, or is an enrolment", async () => {
      expect(await forward(request, 2)).to.deep.equal(twice("renew-directly"));
      expect(await codeOf(member(2).call(CA_PATH.renew, request))).to.equal("renew-directly");
      const channelBinding = relayBinding(mesh.validator(1).pin, member(1).settings);
      expect(await forward(await changed(enrolment, { channelBinding }))).to.deep.equal(twice("renew-directly"));
    });

    it("cannot use up the device's rate limit at other coordinators", async () => {
      for (let i = 0; i < 8; i++) await forward(request);
      expect(await forward(request)).to.deep.equal(twice("too-many-requests"));
      mesh.validator(1).misbehaviour = "dead";
      await expectRenewed(2);
      expect(asked()).to.deep.equal([`2 ${CA_PATH.renew}`]);
    });
  });
});
