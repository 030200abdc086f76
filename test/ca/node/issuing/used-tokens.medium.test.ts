/** The adversary has a device's used token and a copy of its join, but not the device's private key. */
import { expect } from "chai";

import { COSE_ALG, JOIN_METHOD } from "../../../../src/base/statements/cose.js";
import { statementDigest } from "../../../../src/base/statements/eip712.js";
import { proofOfCode } from "../../../../src/ca/client/provisioning/code-proof.js";
import {
  MAXIMUM_CODE_LIFETIME,
  encodeEnrolmentCodes,
  hashOfCode,
  hashOfCodeList,
} from "../../../../src/ca/core/enrolment-codes.js";
import { firstBootKeyHash } from "../../../../src/ca/core/first-boot.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { type EnrolRequest, certifiedKeyProof, decodeRequest, signRequest } from "../../../../src/ca/core/request.js";
import { removeScratchFolders } from "../../../base/runtime/scratch.js";
import { codeOf } from "../../../errors.js";
import { BASE, FLEET, SCOPE, context, plainRequest, registrar } from "../../../est/node/est-world.js";
import { signedBy } from "../../../est/node/made-settings.js";
import { withoutDiskSynchronisation } from "../../../savings.js";
import { meshId, p256Holder, seed } from "../../core/fixtures.js";
import { SmallDevice } from "./small-device.js";
import { DAY, SEATS, SmallMesh } from "./small-mesh.js";

const [HOUR, QUOTA, CODE] = [3_600, 4, "the code"];
/** More requests than a member takes for one device at once. */
const FLOOD = 20;
const [own, thief] = [p256Holder("own"), p256Holder("thief")];
const { ticket, signer: codeKey } = proofOfCode(meshId, CODE);
/** The proof of possession in the join of an agent of 0.7.0. */
const unbound = { keyProof: own.sign(certifiedKeyProof(meshId, BASE, own.key)) };
const ROUTES = ["relayed", "direct"] as const;

describe("a thief of a used token", () => {
  let mesh: SmallMesh;
  let device: SmallDevice;
  let codes: Uint8Array;
  withoutDiskSynchronisation();

  beforeEach(async () => {
    mesh = await SmallMesh.found([p256Holder("listed")]);
    device = new SmallDevice(mesh, own, CODE);
    permit({ graceSeconds: BigInt(30 * DAY), joinMethods: BigInt(JOIN_METHOD.identityKey | JOIN_METHOD.csr) });
    const keyHash = firstBootKeyHash(mesh.world.now + 7 * DAY, codeKey.key);
    const list = [{ index: BASE, codeHash: hashOfCode(ticket), keyHash, deviceClass: 0, scope: SCOPE }];
    const expiry = mesh.world.now + MAXIMUM_CODE_LIFETIME - 60;
    const values = { fleetId: FLEET, expiry, codesHash: hashOfCodeList(list, undefined) };
    const signature = signedBy(registrar, statementDigest(context.separators.fleets, "EnrolmentCodes", values));
    codes = encodeEnrolmentCodes({ ...values, codes: list, signature });
    for (const { est } of mesh.members) await est.codes.take(codes);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const permit = (policy: object): unknown =>
    Object.assign(mesh.world.signingStatus.projection.fleets.get(1n)?.policy ?? {}, policy);
  const period = (): number => Math.floor(mesh.world.now / DAY);
  const usedSerials = (): number[] => mesh.members.map(({ issued }) => issued.nextSerial(BASE, period()));

  /** Lets the device join and the members replicate its use of the code. Returns the copy from the wire. */
  async function copyOfJoin(changes: Partial<EnrolRequest> = {}): Promise<EnrolRequest> {
    device.counter = { period: period(), k: 0 };
    const request = await device.request(1, changes);
    device.certificate = (await device.send(1, request)).compact;
    device.counter.k++;
    const uses = mesh.members.flatMap(({ published }) => published.map(([, use]) => use));
    for (const member of mesh.members) await member.uses["signed-uses"].merge(uses, mesh.world.now);
    return decodeRequest(request).request as EnrolRequest;
  }

  /** Returns a join for the thief's key, with changes. */
  async function forgery(changes: Partial<EnrolRequest>): Promise<EnrolRequest> {
    return decodeRequest(await new SmallDevice(mesh, thief, CODE).request(1, changes)).request as EnrolRequest;
  }

  /** Signs a request with the code's key, and returns the member's error code. */
  async function send(route: (typeof ROUTES)[number], request: EnrolRequest, seat = 1): Promise<string> {
    const [body, member] = [await signRequest(request, codeKey, context.separators.anchor), mesh.at(seat)];
    return codeOf(
      route === "direct" ? member.issue(body, request.channelBinding) : member.call(CA_PATH.certificate, body),
    );
  }

  /** Returns the terms of a useless certificate, which only spends a serial. */
  function wasting(k: number): Pick<EnrolRequest, "period" | "k" | "notBefore" | "expires"> {
    return { period: period(), k, notBefore: mesh.world.now, expires: mesh.world.now + 1 };
  }

  for (const route of ROUTES) {
    it(`members refuse a copied proof in any other request, on the ${route} route`, async () => {
      const copy = await copyOfJoin();
      const changes: Partial<EnrolRequest>[] = [
        { k: 1 },
        { notBefore: copy.notBefore + 1 },
        { expires: copy.expires - 1 },
        { algorithm: COSE_ALG.bls },
        { x509Names: undefined },
        { joinMethod: JOIN_METHOD.csr },
        { enrolment: { ...copy.enrolment, salt: seed("another salt") } },
        route === "direct" ? { channelBinding: seed("the thief's connection") } : { period: 0 },
      ];
      for (const change of changes)
        expect(await send(route, { ...copy, ...change }), Object.keys(change).join()).to.equal("bad-signature");
      expect(Math.max(...usedSerials())).to.equal(1);

      await mesh.pass(DAY);
      const later = { ...copy, ...wasting(0), requestProof: undefined };
      expect(await send(route, { ...later, requestProof: copy.requestProof })).to.equal("bad-signature");
      expect(await send(route, { ...later, keyProof: copy.requestProof })).to.equal("bad-signature");
      expect(await send(route, later)).to.equal("malformed");
      expect((await device.obtain()).k).to.equal(0);
    });

    it(`members refuse a CSR or an earlier proof of the device's key for its used code, on the ${route} route`, async () => {
      await copyOfJoin();
      const byCsr = { csr: await plainRequest(own), joinMethod: JOIN_METHOD.csr };
      for (const time of ["before a handover", "after it"]) {
        await mesh.pass(HOUR);
        for (const proof of [unbound, byCsr])
          expect(await send(route, await forgery({ ...wasting(1), key: own.key, ...proof })), time).to.equal(
            "code-used",
          );
        await mesh.replaceMembers([codes]);
      }
      expect((await device.obtain()).k).to.equal(1);
    });

    it(`members refuse the thief's own key before it takes from the device's rate limit, on the ${route} route`, async () => {
      await copyOfJoin();
      await mesh.pass(HOUR);
      const forged = await forgery(wasting(1));
      for (let i = 0; i < FLOOD; i++) expect(await send(route, forged)).to.equal("code-used");
      expect((await device.obtain([1])).k).to.equal(1);
    });

    it(`a device that joined with an unbound proof renews in each period, despite copies on the ${route} route`, async () => {
      const copy = await copyOfJoin(unbound);
      for (const wait of [HOUR, DAY]) {
        await mesh.pass(wait);
        for (let k = Math.max(...usedSerials()); k < QUOTA; k++) {
          await mesh.pass(1);
          for (const seat of route === "direct" ? SEATS : [1]) {
            const result = await send(route, { ...copy, ...wasting(k) }, seat);
            expect(result).to.equal(k < QUOTA - 1 ? "done" : "quota-exceeded");
          }
        }
        await mesh.pass(10);
        expect((await device.obtain()).k).to.equal(QUOTA - 1);
      }
    });

    it(`a flood of joins with a copied unbound proof holds up no renewal, on the ${route} route`, async () => {
      const copy = await copyOfJoin(unbound);
      await mesh.pass(HOUR);
      const results = [];
      for (let i = 0; i < FLOOD; i++) results.push(await send(route, { ...copy, ...wasting(0) }));
      expect(results.at(-1)).to.equal("too-many-requests");
      if (route === "relayed") expect((await device.obtain([1])).k).to.equal(1);
      else await mesh.at(1).issue(await device.request(1), copy.channelBinding);
    });
  }

  it("an EST server takes neither the used code nor its ticket with a CSR of the device's key", async () => {
    await copyOfJoin();
    const [csr, { signal }] = [await plainRequest(own), new AbortController()];
    const enrol = (characters: string) =>
      codeOf(mesh.at(1).est.enrol(csr, { code: { index: BASE, characters } }, signal));
    expect([await enrol(CODE), await enrol(ticket)]).to.deep.equal(["wrong-code", "wrong-key"]);
    expect(Math.max(...usedSerials())).to.equal(1);
  });

  it("an agent with an unbound proof joins a fleet whose quota is one", async () => {
    permit({ quota: 1n });
    expect((await device.ask(1, unbound)).k).to.equal(0);
  });

  it("an agent with a bound proof and no CSR joins a fleet that permits only CSRs, with the quota's last serial", async () => {
    permit({ joinMethods: BigInt(JOIN_METHOD.csr) });
    device.counter = { period: period(), k: QUOTA - 1 };
    expect((await device.ask(1, { joinMethod: JOIN_METHOD.csr })).k).to.equal(QUOTA - 1);
  });
});
