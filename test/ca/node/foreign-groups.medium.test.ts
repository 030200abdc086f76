/** Members with their real routes, stores and replication. The fleet has `grp:city`, and another `grp:city/doors`. */
import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { Wallet } from "ethers";

import { encodeCbor } from "../../../src/base/encoding/cbor.js";
import type { Exchange } from "../../../src/base/net/server.js";
import { COSE_ALG, JOIN_METHOD } from "../../../src/base/statements/cose.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { certificatePayload, certificateToSign, encodeCertificate } from "../../../src/ca/core/certificate.js";
import { BATCH_SCOPES, encodeDevicePage, encodePageValues, pageOf } from "../../../src/ca/core/names/device-page.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type IssuanceRequest, REQUEST_KIND, signRequest } from "../../../src/ca/core/request.js";
import { enrolmentOf } from "../../../src/ca/core/x509/csr-proofs.js";
import { verifyCertificateRequest } from "../../../src/ca/core/x509/pkcs10.js";
import { agentIssuing, deviceRoutes } from "../../../src/ca/node/device-routes.js";
import { judgeSmallDevice } from "../../../src/ca/node/issuing/small-device-signer.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { codeOf, errorOf } from "../../errors.js";
import { BASE, FLEET, SCOPE, context, plainRequest, registrar } from "../../est/node/est-world.js";
import { signedBy } from "../../est/node/made-settings.js";
import { signedByCommittee } from "../../est/node/tightening.js";
import { registerFleet } from "../../ledger/support/events.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { NOW, certificateFields, checks } from "../core/fixtures.js";
import { RecordMesh, holder } from "./replication/record-mesh.js";

const { anchor, fleets } = context.separators;
const binding = new Uint8Array(32);
const DOORS = "grp:city/doors";
/** Not the first device of its batch, nor of a page. */
const POSITION = 200;
const INDEX = BASE + POSITION;

describe("the groups of other fleets", () => {
  let mesh: RecordMesh;
  withoutDiskSynchronisation();

  beforeEach(async () => {
    mesh = await RecordMesh.found([1, 2, 3, 4]);
    // A member reads the others at most once a second.
    await mesh.pass(2);
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  const foundDoors = (): void =>
    registerFleet(mesh.world.signingStatus.projection, {
      fleetId: 2,
      base: 1_024,
      count: 1,
      policy: { scopes: [DOORS] },
    });

  function partsOf(number: number): Parameters<typeof deviceRoutes> {
    const { issued, replication, est, issuers } = mesh.at(number);
    const { issuing, roots, identity } = mesh.world;
    const parts = { naming: est.naming, firstBootCodes: est.firstBoot, fleetIssuers: issuers, roots, identity };
    return [{ issuing: { ...issuing, issued, replication } } as never, parts as never];
  }

  function signed(scope: string, proof: object, number: number): Promise<Uint8Array> {
    const { now } = mesh.world;
    const period = Math.floor(now / 3_600);
    const slot = { period, k: mesh.at(number).issued.nextSerial(INDEX, period), notBefore: now, expires: now + 600 };
    const fields = { index: INDEX, scope, key: holder.key, algorithm: COSE_ALG.bls, channelBinding: binding };
    return signRequest({ ...slot, ...fields, ...proof } as IssuanceRequest, holder, anchor);
  }

  async function send(scope: string, proof: object, number: number): Promise<unknown> {
    const route = deviceRoutes(...partsOf(number)).find(({ path }) => path === CA_PATH.issue);
    const exchange = { body: await signed(scope, proof, number), peer: { channelBinding: binding }, query: new Map() };
    return route?.handle(exchange as unknown as Exchange, { kind: "anyone" });
  }

  /** @param isForged whether the certificate has a signature of other content */
  function renew(from: string, to: string, { number = 1, isForged = false } = {}): Promise<unknown> {
    const payloadOf = (scope: string): Uint8Array =>
      certificatePayload(certificateFields({ index: INDEX, scope, key: holder.key }));
    const signature = signedByCommittee(
      certificateToSign(COSE_ALG.bls, anchor, payloadOf(isForged ? "grp:city" : from)),
    );
    const certificate = encodeCertificate(COSE_ALG.bls, payloadOf(from), signature);
    return send(to, { kind: REQUEST_KIND.renew, certificate }, number);
  }

  async function enrolment(): Promise<object> {
    const listed = enrolmentOf(verifyCertificateRequest(await mesh.world.manifestRequest(POSITION), checks.device));
    const proof = { joinMethod: JOIN_METHOD.csr, enrolment: listed?.enrolment, csr: await plainRequest(holder) };
    return { kind: REQUEST_KIND.enrol, ...proof };
  }

  const enrol = async (scope: string, number = 1): Promise<unknown> => send(scope, await enrolment(), number);

  function give(scope: string, by: Parameters<typeof signedBy>[0] = registrar): Promise<unknown> {
    const page = { fleetId: FLEET, issued: NOW, page: pageOf(BASE), values: [scope] };
    const statement = { fleetId: FLEET, issued: NOW, ruleHash: keccak_256(encodePageValues(page, BATCH_SCOPES)) };
    const signature = signedBy(by, statementDigest(fleets, "HostNameRule", statement));
    return mesh.at(1).request(CA_PATH.batchScopes, encodeCbor([encodeDevicePage({ ...page, signature })]));
  }

  it("a thief of a device's keys cannot renew or enrol it into another fleet's narrower group", async () => {
    foundDoors();
    for (const number of [1, 2, 3, 4]) {
      for (const scope of [DOORS, `${DOORS}/front`]) {
        const { code, details } = await errorOf(renew("grp:city", scope, { number }));
        expect({ code, ...details }).to.include({ code: "scope-not-allowed", fleetId: 2, group: DOORS });
        expect(await codeOf(enrol(scope, number))).to.equal("scope-not-allowed");
      }
    }
    expect(await codeOf(renew(DOORS, DOORS, { isForged: true }))).to.equal("bad-signature");
    expect(await codeOf(renew(DOORS, `${DOORS}/front`))).to.equal("scope-not-allowed");
    for (const scope of ["grp:city", "grp:city/doors-2"]) await renew("grp:city/lamps", scope);
  });

  it("a member renews a scope that a device holds, and enrols it again with one that the member has on record", async () => {
    await renew("grp:city", DOORS);
    foundDoors();
    expect([await codeOf(enrol(DOORS)), await codeOf(enrol(DOORS, 2))]).to.deep.equal(["done", "scope-not-allowed"]);
    await renew(DOORS, DOORS, { number: 2 });
  });

  it("a member takes the scope of a batch only from the batch's registrar", async () => {
    foundDoors();
    expect(await codeOf(give(DOORS, Wallet.createRandom()))).to.equal("not-registrar");
    await give(DOORS);
    await enrol(DOORS);
    // This member has missed the page, and fetches it.
    await renew("grp:city", DOORS, { number: 2 });
    expect(await codeOf(enrol(`${DOORS}/front`))).to.equal("scope-not-allowed");
  });

  it("a member that has missed a batch's scope fetches it for a small device and for an EST client", async () => {
    const { projection } = mesh.world.signingStatus;
    registerFleet(projection, { fleetId: 2, base: 1_024, count: 1, policy: { scopes: [SCOPE] } });
    await give(SCOPE);
    const body = await signed(SCOPE, await enrolment(), 3);
    const channel = { binding, device: undefined };
    const { fresh } = await judgeSmallDevice(agentIssuing(...partsOf(3)), body, channel);
    expect(fresh.order.fields.scope).to.equal(SCOPE);
    await mesh.at(2).est.enrol(await mesh.world.manifestRequest(POSITION), {}, new AbortController().signal);
  });

  it("a member reads all fleets only for a change of scope, and signs none if it cannot", async () => {
    mesh.world.signingStatus.projection.uncopiedFleets = () => {
      throw new Error("unreadable");
    };
    await renew(DOORS, DOORS);
    await enrol("grp:city");
    expect(await renew(DOORS, "grp:city/lamps").catch(String)).to.equal("Error: unreadable");
  });
});
