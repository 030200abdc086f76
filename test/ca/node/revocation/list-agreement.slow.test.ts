/** The lists of one head and their P-256 twins, in a committee of four whose fourth member is dishonest. */
import { join } from "node:path";

import { expect } from "chai";

import { systemClock } from "../../../../src/base/runtime/clock.js";
import type { DataFolder } from "../../../../src/base/runtime/data-folder.js";
import { encodeListTwinRequest, encodeListResult } from "../../../../src/issuer/core/twin-api.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import { type RevokedCertificate, revocationToSign } from "../../../../src/ca/core/revoked-certificates.js";
import { meshAuthority } from "../../../../src/ca/core/x509/x509-authority.js";
import { crlToSign, decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import type { IssuerTopic } from "../../../../src/issuer/node/signing.js";
import { ListFiles } from "../../../../src/issuer/node/twins/list-files.js";
import { ListTwins } from "../../../../src/issuer/node/twins/list-twins.js";
import { FrostObjects, type FrostObjectsOptions } from "../../../../src/ca/node/revocation/frost-objects.js";
import { RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { RevokedStore } from "../../../../src/ca/node/revocation/revoked-store.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { FROST_KIND, decodeFrostResult } from "../../../../src/committee/core/member-messages.js";
import { signByCommittee } from "../../../../src/committee/node/published.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { eventually } from "../../../e2e/waiting.js";
import { codeOf } from "../../../errors.js";
import { NOW, meshId, p256Holder, signX509, trust } from "../../core/fixtures.js";
import { issuerKey, madeTwins } from "../../../issuer/core/made-twins.js";
import { BASE, type EstWorld, context, estWorld } from "../../../est/node/est-world.js";
import { type TestMember, certified, fourMembers } from "../four-members.js";

const NEVER = new AbortController().signal;
const LISTS = ["crl", "deltaCrl"] as const;
type ListName = (typeof LISTS)[number];
const made = await madeTwins(NOW);
const issuer = { ...made.older, generation: 1, leavesFrom: NOW };

describe("the lists of a head with a dishonest member", () => {
  type Member = Awaited<ReturnType<typeof start>>;
  const head = { number: 0, issued: NOW, expires: NOW + 900, blockNumber: 1 };
  let world: EstWorld;
  let members: Member[];
  /** The number of times that a member has waited out its stagger delay, and then had to sign. */
  let waits = 0;
  const at = (seat: number): Member => members[seat - 1] as Member;
  const honest = (): Member[] => members.slice(0, 3);

  async function start(member: TestMember) {
    const { signingStatus, checks } = world.issuing;
    const path = await scratchFolder();
    const book = await RevokedStore.open({
      path: join(path, "revoked"),
      externalAad: context.separators.anchor,
      keys: () => signingStatus.committee,
      projection: signingStatus.projection,
      signatures: checks.device,
      hasSeat: () => true,
    });
    const files = await X509Files.open({ file: (name: string) => join(path, name) } as DataFolder);
    const ticks = { parameters: { tickSeconds: 100, headSeconds: 100 }, referenceBlock: async () => 1 } as never;
    const { projection } = signingStatus;
    const lists = new RevocationFiles({ projection, ticks, generation: 1, meshId, timeOf: async () => NOW });
    const frost = new FrostObjects({
      ...world.issuing,
      ...member,
      files,
      lists,
      revoked: book,
      heads: { newest: { head }, newestBy: () => ({ head }) },
      trust: { keys: member.committee.keys },
      staggered: async (...[, , done, work]: Parameters<FrostObjectsOptions["staggered"]>) =>
        done() || (waits++, work()),
    } as never);
    const list = (name: ListName): Uint8Array => files.get(name)?.content ?? new Uint8Array();
    member.topics = frost.topics;
    member.routes = [
      ...LISTS.map((name) => ({ method: "GET" as const, path: CA_PATH[name], handle: () => ({ body: list(name) }) })),
      {
        method: "GET",
        path: `${CA_PATH.revokedCertificates}/:digest`,
        handle: ({ parameters }) => ({ body: frost.agreement.proposal(parameters["digest"] ?? "") }),
      },
      {
        method: "POST",
        path: CA_PATH.frostResult,
        handle: ({ body }) => frost.take(decodeFrostResult(body)).then(() => ({ body })),
      },
    ];
    const chain = { current: () => made.chain };
    const twins = await ListFiles.open(join(path, "twins"), chain);
    const topics: IssuerTopic[] = [];
    const listTwins = new ListTwins({
      ...world.issuing,
      chain,
      twins,
      signing: { register: (_: number, topic: IssuerTopic) => topics.push(topic) },
      originals: files,
      takeOriginal: frost.take.bind(frost),
      peers: () => member.peers,
      clock: systemClock,
    } as never);
    return { member, book, files, list, frost, twins, listTwins, twinTopic: topics[0] as IssuerTopic };
  }

  async function record(n: number): Promise<RevokedCertificate> {
    const fields = {
      generation: 1,
      serial: new Uint8Array(16).fill(n),
      index: BASE,
      revoked: NOW,
      until: NOW + 86_400,
    };
    const signed = await certified(world, revocationToSign(context.separators.anchor, fields));
    return { ...fields, signature: signed.slice(-64) };
  }

  /** Has the fourth member collect a list without a delay. */
  async function collect(name: ListName, records: RevokedCertificate[]) {
    const { book, frost, member } = at(4);
    book.current = () => records;
    const order = { kind: FROST_KIND[name], number: head.number, request: frost.agreement.propose(head).digest };
    return { ...order, ...(await signByCommittee(member, order, NEVER)) };
  }

  async function signWithoutFourth(): Promise<void> {
    at(4).member.isAway = true;
    for (const { frost } of honest()) await frost.sign(head as never, NEVER);
  }

  /** Expects the honest members to build the same twin for each owner, and to store that of the first. */
  async function expectTwins(name: ListName): Promise<void> {
    for (const owner of [1, 2, 3]) {
      const order = { isDelta: name === "deltaCrl", number: head.number, original: at(owner).list(name).subarray(-64) };
      const built = await Promise.all(
        honest().map(async ({ twinTopic }) => twinTopic(encodeListTwinRequest(order), issuer, owner)),
      );
      const tbs = built[owner - 1] as Uint8Array;
      expect(built).to.deep.equal([tbs, tbs, tbs]);
      const result = { ...order, issuer: issuer.number, signature: issuerKey(issuer.number).sign(tbs) };
      for (const { listTwins, twins } of honest()) {
        await listTwins.take(encodeListResult(result), `member ${owner}`);
        expect(twins.numberOf(result)).to.equal(head.number);
      }
    }
  }

  beforeEach(async () => {
    world = await estWorld([p256Holder()]);
    const accounts = new Map([1, 2, 3, 4].map((seat) => [seat, `member ${seat}`]));
    Object.assign(world.signingStatus.inOffice().committee, { accounts });
    head.number = 10;
    members = await Promise.all(fourMembers(world).map(start));
  });
  afterEach(() => world.close());

  for (const [what, number] of [
    ["a far higher number", 2 ** 40],
    ["the same number", 10],
  ] as const) {
    it(`replace CRLs of stolen group keys that have ${what}, and get their twins`, async () => {
      const authority = meshAuthority({ meshId, keys: trust.keys, crlUrl: "http://127.0.0.1/crl/mesh.crl" });
      const fields = { number, thisUpdate: NOW, nextUpdate: NOW + 900, entries: [] };
      for (const { files } of honest()) {
        await files.put("crl", signX509(crlToSign({ ...fields, base: undefined }, authority)));
        await files.put("deltaCrl", signX509(crlToSign({ ...fields, base: 1 }, authority)));
      }
      const stolen = LISTS.map(at(1).list);
      await signWithoutFourth();
      for (const name of LISTS) {
        for (const { list } of honest()) expect(stolen).not.to.deep.include(list(name));
        await expectTwins(name);
      }
    });
  }
  after(removeScratchFolders);

  it("cost a member that steps in only one stagger delay", async () => {
    waits = 0;
    await signWithoutFourth();
    expect(LISTS.map((name) => at(1).files.get(name)?.number)).to.deep.equal([head.number, head.number]);
    expect(waits).to.equal(1);
  });

  it("are signed in one further attempt when the quorum has returned, and not again", async () => {
    const { frost, files } = at(1);
    const stop = new AbortController();
    at(3).member.isAway = at(4).member.isAway = true;
    await frost.sign(head as never, NEVER);
    expect(files.get("crl")).to.equal(undefined);
    at(3).member.isAway = false;
    waits = 0;
    const attempts = [1, 2].map(() => frost.complete(head as never, stop.signal));
    const isSigned = (one: Member) => [...LISTS, "authority" as const].every((name) => one.files.get(name));
    await eventually("all have the lists", async () => honest().every(isSigned) || undefined);
    stop.abort();
    await Promise.all(attempts);
    await frost.complete(head as never, NEVER);
    expect(waits).to.equal(1);
  });

  it("are not stored with a signature over another message, and neither is the authority's certificate", async () => {
    const { frost, files } = at(1);
    const { signature } = await record(1);
    for (const [name, number] of [
      ["crl", head.number],
      ["authority", 1],
    ] as const) {
      expect(await codeOf(frost.take({ kind: FROST_KIND[name], number, signature })), name).to.equal(
        "bad-head-signature",
      );
      expect(files.get(name)).to.equal(undefined);
    }
  });

  it("are not signed with their records in another order", async () => {
    const records = [await record(1), await record(2)];
    for (const { book } of members) await book.take(records);
    const refusal = await collect("crl", records.toReversed()).then(
      () => "signed",
      (error: Error) => error.message,
    );
    expect(refusal).to.include("out of order");
    await signWithoutFourth();
    await expectTwins("crl");
  });

  for (const name of LISTS) {
    it(`get a twin although each honest member was given another ${name}`, async () => {
      for (const seat of [1, 2, 3]) {
        const result = await collect(name, [await record(seat)]);
        // The signature may be complete before this member has read the proposal.
        await at(seat).frost.topics[result.kind]?.({ ...result, seat: 4, tlsKey: new Uint8Array() });
        await at(seat).frost.take(result);
      }
      await signWithoutFourth();
      expect(new Set(honest().map(({ list }) => decodeCrl(list(name)).entries[0]?.serial[0])).size).to.equal(3);
      await expectTwins(name);
    });
  }

  it("are signed although each honest member was given another record before the head", async () => {
    for (const seat of [1, 2, 3]) await at(seat).book.take([await record(seat)]);
    await signWithoutFourth();
    expect(honest().map(({ list }) => decodeCrl(list("crl")).entries.length)).to.deep.equal([3, 3, 3]);
  });

  it("lend their twin to no list of an earlier head, of the other kind, or with another signature", async () => {
    await at(1).frost.sign(head as never, NEVER);
    const earlier = at(1).list("crl");
    head.number += 1;
    await at(1).frost.sign(head as never, NEVER);
    let downloads = 0;
    const order = async (signer: number, body: Uint8Array, original = body.subarray(-64)) => {
      at(4).member.routes = [{ method: "GET", path: CA_PATH.crl, handle: () => (downloads++, { body }) }];
      return at(signer).twinTopic(encodeListTwinRequest({ isDelta: false, number: head.number, original }), issuer, 4);
    };
    expect(await codeOf(order(1, earlier))).to.equal("statement-unknown");
    expect(await codeOf(order(2, at(1).list("deltaCrl")))).to.equal("statement-unknown");
    expect(await codeOf(order(3, at(1).list("crl"), earlier.subarray(-64)))).to.equal("bad-signature");
    await codeOf(order(1, earlier));
    expect(downloads, "one for each signer and head").to.equal(3);
  });

  it("are not downloaded for a twin once they have expired", async () => {
    await at(1).frost.sign(head as never, NEVER);
    const body = at(1).list("crl");
    let downloads = 0;
    at(4).member.routes = [{ method: "GET", path: CA_PATH.crl, handle: () => (downloads++, { body }) }];
    const request = encodeListTwinRequest({ isDelta: false, number: head.number, original: body.subarray(-64) });
    world.now = head.expires + 86_400;
    expect(await codeOf(Promise.resolve(at(1).twinTopic(request, issuer, 4)))).to.equal("head-stale");
    expect(downloads).to.equal(0);
  });

  it("are not displaced by an earlier list that arrives while they are written", async () => {
    const { files } = at(1);
    await Promise.all([8, 7].map((number) => files.put("crl", made.list({ number }))));
    expect(files.get("crl")?.number).to.equal(8);
  });
});
