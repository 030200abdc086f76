/** Renewals of ACME clients: the suggested time, the certificate that an order replaces, requested times, and the quota. */
import { X509Certificate } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

import { expect } from "chai";

import {
  RECORD_KIND,
  decodeCertificateRecord,
  encodeCertificateRecord,
  encodeRecordExchange,
  encodeRecordList,
} from "../../../src/acme/core/records.js";
import { CA_PATH } from "../../../src/ca/core/paths.js";
import { type Issued, certificateNamed } from "../../../src/acme/node/records/certificate-store.js";
import { ACME_FOLDER } from "../../../src/acme/node/records/folder.js";
import { parsePem } from "../../../src/base/encoding/pem.js";
import { madeCompanyChain } from "../../ca/core/company/made-company.js";
import { removeScratchFolders } from "../../base/runtime/scratch.js";
import { NOW, p256Holder } from "../../ca/core/fixtures.js";
import { AcmeMesh, DOMAIN, binding, identifierOf } from "./acme-mesh.js";
import { AcmeUser, send } from "./acme-user.js";

const NAMES = [`shop.${DOMAIN}`];
const ROOM = { fleet: { records: 100, bytes: 1 << 20 }, device: { records: 6, bytes: 1 << 20 } };
const timeText = (seconds: number): string => new Date(seconds * 1000).toISOString().replace(".000", "");

describe("ACME renewals", () => {
  let mesh: AcmeMesh;
  let user: AcmeUser;

  beforeEach(async () => {
    mesh = await AcmeMesh.start(ROOM);
    user = new AcmeUser(mesh.at(1));
    await user.register(binding());
  });
  afterEach(() => mesh.close());
  after(removeScratchFolders);

  /** Returns the suggested window in seconds from the test's start, or the error. */
  async function windowAt(number: number, identifier: string): Promise<number[] | string> {
    const { json, outcome } = await send(mesh.agent, "GET", `${mesh.at(number).directory.renewalInfo}/${identifier}`);
    const window = json["suggestedWindow"] as Record<string, string> | undefined;
    return window === undefined ? outcome : Object.values(window).map((time) => Date.parse(time) / 1000 - NOW);
  }

  it("have the same window at every validator, after a restart and after all members were replaced", async () => {
    mesh.away.add(4);
    const identifier = identifierOf(await user.certificate(NAMES));
    mesh.away.clear();
    await mesh.restart(2);
    for (const number of [1, 2, 4]) expect(await windowAt(number, identifier)).to.deep.equal([1_769, 2_379]);
    await mesh.rotate([5, 6, 7, 8]);
    for (const number of [6, 1]) expect(await windowAt(number, identifier)).to.deep.equal([1_769, 2_379]);
    const [authority, serial = ""] = identifier.split(".");
    const padded = Buffer.concat([Buffer.of(0), Buffer.from(serial, "base64url")]).toString("base64url");
    expect(await windowAt(6, `${authority}.${padded}`)).to.deep.equal([1_769, 2_379]);
    expect([await windowAt(6, `${authority}.AAEC`), await windowAt(6, "x.y.z")]).to.deep.equal([
      "404 malformed",
      "400 malformed",
    ]);
    mesh.world.now += 3_601;
    await mesh.rotate([5, 6, 7, 8]);
    expect(await windowAt(6, identifier)).to.equal("404 malformed");
  });

  it("know a certificate at t members once its client has it, also if they are slow", async () => {
    for (const number of [2, 3, 4]) mesh.lies.set(number, (_path, honest) => sleep(200).then(honest));
    const { id } = certificateNamed(identifierOf(await user.certificate(NAMES)));
    expect([1, 2, 3, 4].filter((number) => mesh.at(number).records.certificates.get(id))).to.have.length.at.least(3);
  });

  it("are due now for a revoked certificate, and for one of other group keys", async () => {
    const chain = await user.certificate(NAMES);
    expect(await windowAt(2, identifierOf(chain).replace(/^.{27}/, "A".repeat(27)))).to.deep.equal([-60, 0]);
    mesh.revoked.add(new X509Certificate(chain).serialNumber.toLowerCase());
    expect(await windowAt(2, identifierOf(chain))).to.deep.equal([-60, 0]);
    const { certificates } = mesh.at(2).records;
    certificates.keepOnly(2);
    expect(certificates.get(certificateNamed(identifierOf(chain)).id)).to.equal(undefined);
  });

  it("bring the chain to the company's root, once the mesh has one", async () => {
    const before = parsePem(await user.certificate(NAMES));
    const chain = await madeCompanyChain({ now: NOW, roots: [mesh.world.roots.first] });
    mesh.world.roots.company = { current: () => chain };
    const [, ...above] = parsePem(await user.certificate(NAMES)).map(({ der }) => der);
    expect(before).to.have.length(2);
    expect(above).to.deep.equal([before[1]?.der, chain.links[0]?.encoded, chain.path[0]?.encoded]);
  });

  it("are due before the end of the company chain that came with the certificate", async () => {
    const identifier = identifierOf(await user.certificate(NAMES));
    const windowWith = (until: number, unknownUntil = 0) => {
      const newer = until < Infinity ? [{ until: Infinity, notAfter: NOW + 9_000 }] : [];
      mesh.world.roots.companyHistory = () => ({ served: [...newer, { until, notAfter: NOW + 540 }], unknownUntil });
      return windowAt(1, identifier);
    };
    expect(await windowWith(Infinity)).to.deep.equal([480, 540]);
    expect(await windowWith(NOW)).to.deep.equal([240, 340]);
    expect(await windowWith(NOW - 1)).to.deep.equal([1_769, 2_379]);
    expect(await windowWith(NOW - 1, NOW)).to.deep.equal([-60, -20]);
  });

  it("replace a certificate once, at whichever validator", async () => {
    const replaces = identifierOf(await user.certificate(NAMES));
    const stranger = new AcmeUser(mesh.at(2));
    await stranger.register(binding());
    expect((await stranger.order(NAMES, { replaces })).outcome).to.equal("403 unauthorized");
    await user.at(mesh.at(2)).certificate(NAMES, { replaces });
    expect((await user.at(mesh.at(3)).order(NAMES, { replaces })).outcome).to.equal("409 alreadyReplaced");
    expect((await user.at(mesh.at(3)).order(NAMES)).outcome).to.equal("201");
  });

  it("take no certificate and no replacement that a member has made up", async () => {
    const [first, second] = [await user.certificate(NAMES), await user.certificate(NAMES)];
    const [replaces, certificate] = [identifierOf(first), new X509Certificate(second).raw];
    const changed = Buffer.from(certificate);
    const serial = Buffer.from(identifierOf(second).split(".")[1] ?? "", "base64url");
    changed.writeUInt8(serial.readUInt8(5) ^ 1, changed.indexOf(serial) + 5);
    const order = await new AcmeUser(mesh.at(1), undefined, user.kid).sign(mesh.at(1).directory.newOrder, { replaces });
    const records = [
      encodeCertificateRecord({ fleetId: 1, certificate, order }),
      encodeCertificateRecord({ fleetId: 1, certificate: changed, order: null }),
    ];
    const body = encodeRecordExchange({ kind: RECORD_KIND.certificate, epoch: 1, name: new Uint8Array(32), records });
    await mesh.call(4, 2, CA_PATH.acmeRecord, body);
    for (const record of records) expect(mesh.at(2).records.certificates.verified(record)).to.equal(undefined);
    expect(await windowAt(2, identifierOf(new X509Certificate(changed).toString()))).to.equal("404 malformed");
    expect((await user.at(mesh.at(2)).order(NAMES, { replaces })).outcome).to.equal("201");
  });

  describe("with a member that attaches an order of the account to a certificate", () => {
    const recordAt = (number: number, chain: string) =>
      mesh.at(number).records.certificates.get(certificateNamed(identifierOf(chain)).id);
    const recordOf = (chain: string, order: Uint8Array | null): Uint8Array =>
      encodeCertificateRecord({ fleetId: 1, certificate: new X509Certificate(chain).raw, order });
    const orderReplacing = (chain: string): Promise<Buffer> =>
      user.sign(mesh.at(1).directory.newOrder, {
        identifiers: NAMES.map((value) => ({ type: "dns", value })),
        replaces: identifierOf(chain),
      });
    const outcomeAt = async (number: number, chain: string): Promise<string> =>
      (await user.at(mesh.at(number)).order(NAMES, { replaces: identifierOf(chain) })).outcome;

    /** Member 4 sends a record to the others, and reports it in each exchange of certificates. */
    async function plant(record: Uint8Array): Promise<void> {
      const exchange = { kind: RECORD_KIND.certificate, epoch: 1, name: new Uint8Array(32), records: [record] };
      for (const to of [1, 2, 3]) await mesh.call(4, to, CA_PATH.acmeRecord, encodeRecordExchange(exchange));
      mesh.lies.set(4, async (path, honest) => (path === CA_PATH.acmeRecord ? encodeRecordList([record]) : honest()));
    }

    /** Returns a certificate whose record member 3 lacks. */
    async function missed(names: readonly string[], more: object = {}): Promise<string> {
      mesh.away.add(3);
      const chain = await user.certificate(names, more);
      mesh.away.clear();
      mesh.world.now++;
      return chain;
    }

    for (const which of ["replaced", "earlier", "unrelated"] as const) {
      it(`are not blocked by a withheld order on the ${which} certificate`, async () => {
        const [earlier, replaced] = [await missed(NAMES), await missed(NAMES)];
        const chain = { earlier, replaced, unrelated: await missed([`other.${DOMAIN}`]) }[which];
        await plant(recordOf(chain, await orderReplacing(replaced)));
        for (const number of [1, 2, 3]) expect(await outcomeAt(number, replaced), `at ${number}`).to.equal("201");
      });
    }

    it("keep a stored record against the report of one member, also in the next committee", async () => {
      const [first, second] = [await user.certificate(NAMES), await user.certificate(NAMES)];
      const record = recordOf(second, await orderReplacing(first));
      const { certificates } = mesh.at(4).records;
      certificates.add(certificates.verified(record) as Issued);
      await plant(record);
      expect(await outcomeAt(2, first)).to.equal("201");
      await mesh.rotate([5, 6, 7, 8]);
      expect(await outcomeAt(5, first)).to.equal("201");
    });

    it("learn a replacement from more than f members, after one has sent the record without its order", async () => {
      const first = await user.certificate(NAMES);
      await plant(recordOf(await missed(NAMES, { replaces: identifierOf(first) }), null));
      expect(await outcomeAt(3, first)).to.equal("409 alreadyReplaced");
    });

    it("store an order without padding", async () => {
      const first = await user.certificate(NAMES);
      const second = await missed(NAMES, { replaces: identifierOf(first) });
      const { encoded } = recordAt(1, second) as Issued;
      const order = decodeCertificateRecord(encoded).order as Uint8Array;
      await plant(recordOf(second, Buffer.concat([order, Buffer.alloc(50_000, " ")])));
      expect(recordAt(3, second)?.encoded.length).to.equal(encoded.length);
    });

    it("load a stored record without an order that does not fit its certificate", async () => {
      const chain = await user.certificate(NAMES);
      const file = join(mesh.at(2).folder, ACME_FOLDER.certificates, `${recordAt(1, chain)?.id}.cbor`);
      const nameless = await user.sign(mesh.at(1).directory.newOrder, { replaces: "AAEC.AAEC" });
      for (const order of [await orderReplacing(chain), nameless]) {
        await mesh.restart(2, () => writeFile(file, recordOf(chain, order)));
        expect(recordAt(2, chain)?.digest).to.equal(recordAt(1, chain)?.digest);
      }
    });
  });

  it("at each start with the same key leave half of the quota, and go on when others have spent it", async () => {
    const chains: string[] = [];
    for (let start = 0; start < 7; start++) chains.push(await user.at(mesh.at(1 + (start % 2))).certificate(NAMES));
    expect([new Set(chains).size, mesh.counts.signed]).to.deep.equal([4, 4]);
    for (let i = 0; i < 4; i++) {
      mesh.world.now++;
      await user.certificate([`other.${DOMAIN}`], {}, p256Holder(`key ${i}`));
    }
    const refused = await user.order([`third.${DOMAIN}`]);
    expect([refused.outcome, refused.headers["retry-after"]]).to.deep.equal(["429 rateLimited", "3596"]);
    expect(chains).to.include(await user.certificate(NAMES));
    const { certificates } = mesh.at(1).records;
    const held = [...new Set(chains)].filter((chain) => certificates.get(certificateNamed(identifierOf(chain)).id));
    expect(held, "the oldest have given way").to.have.length(2);
    for (const chain of chains) mesh.revoked.add(new X509Certificate(chain).serialNumber.toLowerCase());
    expect((await user.order(NAMES)).outcome, "none that is revoked").to.equal("429 rateLimited");
    mesh.revoked.clear();
    mesh.world.now += 1_800;
    expect((await user.order(NAMES)).outcome, "none that is due").to.equal("429 rateLimited");
  });

  it("end with their issuer", async () => {
    const source = {
      expires: () => NOW + 901,
      expectReady: () => undefined,
      twinOf: async (original: Uint8Array) => original,
      chainOf: (original: Uint8Array) => [original],
    };
    mesh.at(1).service.offerTwins({ source, isDefault: () => true } as never);
    expect(Date.parse(new X509Certificate(await user.certificate(NAMES)).validTo) / 1000).to.equal(NOW + 900);
    expect((await user.order(NAMES, { notAfter: timeText(NOW + 901) })).json.title).to.equal("bad-validity");
  });

  it("have the requested times, or are refused with the limit", async () => {
    const times = { notBefore: timeText(NOW - 20), notAfter: timeText(NOW + 900) };
    const { validFrom, validTo } = new X509Certificate(await user.certificate(NAMES, times));
    expect([validFrom, validTo].map((time) => Date.parse(time) / 1000 - NOW)).to.deep.equal([-20, 900]);
    const order = await user.order(NAMES, times);
    expect(order.json).to.include({ ...times, expires: timeText(NOW + 100) });
    const long = await user.order(NAMES, { notAfter: timeText(NOW + 3_601) });
    expect([long.outcome, long.json.title]).to.deep.equal(["400 malformed", "bad-validity"]);
    for (const wrong of [
      { notAfter: timeText(NOW) },
      { notBefore: timeText(NOW + 600) },
      { notAfter: "2027" },
      { notBefore: 7 },
    ]) {
      expect((await user.order(NAMES, wrong)).json.title, JSON.stringify(wrong)).to.equal("bad-validity");
    }
    mesh.world.now += 100;
    expect((await user.post(order.location)).outcome).to.equal("404 malformed");
  });
});
