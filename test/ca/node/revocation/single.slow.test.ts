/** Revocations of single certificates in a committee of four (docs/protocol/certificates.md, section 4.3). */
import { createHash } from "node:crypto";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { toBeHex } from "ethers";

import { blstBls } from "../../../../src/base/runtime/blst.js";
import { meshLabel, scopeDomain } from "../../../../src/base/encoding/x509/x509-names.js";
import type { TickClock } from "../../../../src/ledger/ticks.js";
import { type DataFolder, openDataFolder } from "../../../../src/base/runtime/data-folder.js";
import { encodeAcmeAccount } from "../../../../src/acme/core/acme.js";
import { serverCertificateToSign } from "../../../../src/ca/core/x509/server-certificate.js";
import { certificateSerial } from "../../../../src/ca/core/certificate.js";
import { encodeRevokeRequest } from "../../../../src/ca/core/messages.js";
import { CA_PATH } from "../../../../src/ca/core/paths.js";
import {
  type RevokedCertificate,
  encodeCertificateRevocationRequest,
} from "../../../../src/ca/core/revoked-certificates.js";
import { meshAuthority, signedBySwarm } from "../../../../src/ca/core/x509/x509-authority.js";
import { decodeCrl } from "../../../../src/ca/core/x509/x509-crl.js";
import {
  REVOKED_LIMIT,
  type ServerRevokingOptions,
  revocationTopic,
  revokeServer,
} from "../../../../src/acme/node/revoking.js";
import { replicationRoutes } from "../../../../src/ca/node/replication/serving.js";
import { FrostObjects, type FrostObjectsOptions } from "../../../../src/ca/node/revocation/frost-objects.js";
import { RevocationFiles } from "../../../../src/ca/node/revocation/revocation-files.js";
import { RevokedStore } from "../../../../src/ca/node/revocation/revoked-store.js";
import { coSignRevocation } from "../../../../src/ca/node/revocation/revoking.js";
import { X509Files } from "../../../../src/ca/node/revocation/x509-files.js";
import { FROST_KIND, decodeFrostResult } from "../../../../src/committee/core/member-messages.js";
import { type InOfficeParts, signByCommittee } from "../../../../src/committee/node/published.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { registerFleet } from "../../../ledger/support/events.js";
import { codeOf } from "../../../errors.js";
import { NOW, certificateFields, hex, meshId, p256Holder, seed } from "../../core/fixtures.js";
import { AcmeClient, signerOf } from "../../../acme/node/acme-client.js";
import { BASE, type EstWorld, SCOPE, context, estWorld } from "../../../est/node/est-world.js";
import { type TestMember, certified, fourMembers } from "../four-members.js";
import { readOthers, withoutHandover } from "../replication/without-handover.js";
import { acmeRevocationJudge } from "../../../../src/acme/node/server-revocation.js";

const NAME = `shop.${scopeDomain(meshLabel(meshId), SCOPE)}`;
const PERIOD = Math.floor(NOW / 3_600);
const NEVER = new AbortController().signal;
const base64url = (bytes: Uint8Array): string => Buffer.from(bytes).toString("base64url");
const serialOf = (k: number): Uint8Array => certificateSerial({ meshId, index: BASE, period: PERIOD, k });
const keyOf = ({ jwk: { crv, kty, x, y } }: AcmeClient): string => JSON.stringify({ crv, kty, x, y });

interface Member {
  readonly member: TestMember;
  readonly book: RevokedStore;
  readonly files: X509Files;
  readonly frost: FrostObjects;
  readonly revoking: ServerRevokingOptions;
  readonly lists: RevocationFiles;
}

describe("revocation of one certificate", () => {
  const [owner, other] = [new AcmeClient(), new AcmeClient()];
  let world: EstWorld;
  let folders: DataFolder[];
  let members: Member[];
  let head: { number: number; issued: number; expires: number; blockNumber: number };
  /** Names that the members have verified for `other`. */
  let controlled: string[];
  let unseated: number[];
  const at = (seat: number): Member => members[seat - 1] as Member;

  /** Starts a member from its folder. */
  async function start(member: TestMember, folder: DataFolder): Promise<Member> {
    const { signingStatus, checks } = world.issuing;
    const keys = () => signingStatus.committee;
    const book = await RevokedStore.open({
      path: folder.file("revoked"),
      externalAad: context.separators.anchor,
      keys,
      projection: signingStatus.projection,
      signatures: checks.device,
      hasSeat: () => !unseated.includes(member.signer.seat),
    });
    const files = await X509Files.open(folder);
    const ticks = {
      parameters: { tickSeconds: 100, headSeconds: 100 },
      referenceBlock: async () => 1,
    } as unknown as TickClock;
    const { projection } = signingStatus;
    const lists = new RevocationFiles({ projection, ticks, generation: 1, meshId, timeOf: async () => NOW });
    const frost = new FrostObjects({
      ...member,
      context: { meshId },
      signingStatus,
      files,
      lists,
      checks,
      revoked: book,
      replication: withoutHandover(() => readOthers(member.peers, book.store, world.now)),
      heads: {
        get newest() {
          return { head };
        },
        newestBy: () => ({ head }),
      },
      trust: { keys: member.committee.keys },
      staggered: async (...[, , done, work]: Parameters<FrostObjectsOptions["staggered"]>) =>
        done() ? undefined : work(),
    } as unknown as FrostObjectsOptions);
    const revoking: ServerRevokingOptions = {
      ...world.issuing,
      bls: blstBls,
      revoked: book,
      judgeAcmeRevocation: acmeRevocationJudge(signerOf, checks.device),
      submitted: new Map(),
      sender: { send: () => Promise.reject(new Error("a transaction was sent")) },
      controls: (_account, names) => names.every((name) => controlled.includes(name)),
    };
    member.topics = { ...frost.topics, [FROST_KIND.revocation]: revocationTopic(revoking) };
    member.routes = [
      ...book.routes,
      ...replicationRoutes(
        [book.store],
        () => ({ term: 1, readyTerm: 1, isRestored: false }),
        () => 0,
      ),
      {
        method: "GET",
        path: `${CA_PATH.revokedCertificates}/:digest`,
        handle: ({ parameters }) => ({ body: frost.agreement.proposal(parameters["digest"] ?? "") }),
      },
      { method: "GET", path: CA_PATH.crl, handle: () => ({ body: files.get("crl")?.content ?? new Uint8Array() }) },
      {
        method: "POST",
        path: CA_PATH.frostResult,
        handle: ({ body }) => frost.take(decodeFrostResult(body)).then(() => ({ body })),
      },
    ];
    return { member, book, files, frost, revoking, lists };
  }

  /** Returns a client's request for the certificate with serial `k`. */
  async function request(k: number, reason?: number, by = owner): Promise<Uint8Array> {
    const account = new Uint8Array(createHash("sha256").update(keyOf(owner)).digest());
    const fields = certificateFields({ index: BASE, serial: serialOf(k), notBefore: NOW, expires: NOW + 3_600 });
    const authority = meshAuthority({ meshId, keys: at(1).member.committee.keys, crlUrl: undefined });
    const certificate = await certified(world, serverCertificateToSign({ ...fields, account }, [NAME], authority));
    const id = base64url(encodeAcmeAccount({ credential: seed("credential"), key: keyOf(by) }));
    return by.jws({ kid: `https://validator/acme/account?id=${id}` }, { certificate: base64url(certificate), reason });
  }

  async function revoke(seat: number, body: Uint8Array | Promise<Uint8Array>): Promise<void> {
    const { member, revoking } = at(seat);
    const office = { signing: member, peers: member.peers } as unknown as InOfficeParts;
    await revokeServer(revoking, office, await body, NEVER);
  }

  /** Has a member collect the list of the next head. Returns the serials in the list of each member that has it. */
  async function nextList(seat: number, issued = world.now): Promise<(string[] | undefined)[]> {
    head = { number: head.number + 1, issued, expires: issued + 900, blockNumber: 1 };
    await at(seat).frost.sign(head as never, NEVER);
    return members.map(({ files }) => {
      const file = files.get("crl");
      return file?.number === head.number
        ? decodeCrl(file.content).entries.map(({ serial }) => hex(serial))
        : undefined;
    });
  }
  const everywhere = (...ks: readonly number[]): string[][] =>
    members.map(() => ks.map((k) => hex(serialOf(k))).sort());

  /** Registers a fleet of another registrar, and returns its device. */
  function tenant(n: number): number {
    const fleet = { fleetId: 2 + n, base: 1_024 * (1 + n), count: 1, registrar: toBeHex(2 + n, 20) };
    registerFleet(world.signingStatus.projection, fleet);
    return fleet.base;
  }

  /** Has all members report `length` records for each device. */
  function fill(devices: readonly number[], length: number): void {
    const serial = serialOf(7);
    const records = devices.flatMap((index) =>
      Array.from({ length }, () => ({ index, until: NOW + 50, serial }) as RevokedCertificate),
    );
    for (const { book } of members) book.current = () => records;
  }

  beforeEach(async () => {
    world = await estWorld([p256Holder()]);
    [head, controlled] = [{ number: 0, issued: NOW, expires: NOW, blockNumber: 1 }, []];
    unseated = [];
    const path = await scratchFolder();
    folders = await Promise.all([1, 2, 3, 4].map((seat) => openDataFolder(join(path, `${seat}`), "validator")));
    members = await Promise.all(fourMembers(world).map((member, i) => start(member, folders[i] as DataFolder)));
  });
  afterEach(async () => {
    for (const folder of folders) await folder.close();
    await world.close();
  });
  after(removeScratchFolders);

  it("lists that serial alone at all members, without a transaction, after restarts, and until it has expired", async () => {
    expect(await nextList(1)).to.deep.equal(everywhere());
    await revoke(2, request(0, 4));
    members = await Promise.all(members.map(({ member }, i) => start(member, folders[i] as DataFolder)));
    expect(await nextList(3)).to.deep.equal(everywhere(0));
    expect(await codeOf(revoke(4, request(0)))).to.equal("already-revoked");
    expect(await nextList(4, NOW + 3_600)).to.deep.equal(everywhere(0));
    expect(await nextList(1, NOW + 3_600 + 900)).to.deep.equal(everywhere());
  });

  it("is in the list of a collector that missed it, and known to it as revoked", async () => {
    at(4).member.isAway = true;
    await revoke(1, request(0));
    await revoke(1, request(1));
    at(4).member.isAway = false;
    expect(await codeOf(revoke(4, request(0)))).to.equal("already-revoked");
    expect(at(4).book.has(serialOf(1))).to.equal(false);
    expect(await nextList(4)).to.deep.equal(everywhere(0, 1));
  });

  it("cannot be left out by a dishonest collector, nor can it add a serial", async () => {
    await revoke(1, request(0));
    const [record] = at(1).book.current(NOW) as [RevokedCertificate];
    const { member, frost } = at(4);
    head = { ...head, number: 1, expires: NOW + 900 };
    const lie = async (records: readonly RevokedCertificate[]): Promise<unknown> => {
      at(4).book.current = () => [...records];
      const order = { kind: FROST_KIND.crl, number: 1, request: frost.agreement.propose(head).digest };
      return signByCommittee(member, order, NEVER).catch((error: Error) => error.message);
    };
    expect(await lie([])).to.include("lacks a revoked certificate");
    expect(await lie([record, record])).to.include("has one twice");
    expect(await lie([record, { ...record, serial: serialOf(1) }])).to.include("not signed by the group key");
  });

  it("keeps a collector's proposal while another member proposes many", async () => {
    head = { ...head, number: 1, expires: NOW + 900 };
    const [{ agreement }, other] = [at(1).frost, at(4)];
    agreement.propose(head);
    for (const k of [0, 1, 2, 3]) await revoke(1, request(k));
    const proposed = agreement.propose(head);
    const records = [...proposed.records];
    for (let subset = 1; subset < 15; subset++) {
      other.book.current = () => records.filter((_, i) => (subset >> i) & 1);
      await agreement.accept(head, 4, other.frost.agreement.propose(head).digest);
    }
    expect(agreement.known(head)).to.include(proposed);
    expect(() => agreement.proposal(hex(proposed.digest as Uint8Array))).not.to.throw();
  });

  it("splits no list if only one member has the record", async () => {
    const routes = members.map(({ member }) => member.routes);
    for (const { member } of members) member.routes = member.routes.filter(({ method }) => method === "GET");
    expect(await codeOf(revoke(2, request(0)))).to.equal("too-few-validators");
    for (const [i, { member }] of members.entries()) member.routes = routes[i] as TestMember["routes"];
    expect(await nextList(1), "member 2 fetches the list that it did not sign").to.deep.equal(everywhere());
    expect(await nextList(2), "the others fetch its record").to.deep.equal(everywhere(0));
  });

  it("is not acknowledged by members that have left office", async () => {
    unseated = [3, 4];
    expect(await codeOf(revoke(1, request(0)))).to.equal("too-few-validators");
    expect(await codeOf(revoke(4, request(1)))).to.equal("not-in-office");
  });

  it("is listed once and for good while its device is held, and in delta lists since their base", async () => {
    await revoke(1, request(0));
    const { bitmap } = world.signingStatus.projection;
    const entry = toBeHex(BASE / 256, 4) + toBeHex(1, 32).slice(2);
    bitmap.change(2, entry, (before, mask) => ({ ...before, held: before.held | mask }));
    bitmap.change(3, entry, (before, mask) => ({ ...before, held: before.held & ~mask }));
    const { lists, frost } = at(1);
    const reasons = async (kind: "crl" | "deltaCrl", blockNumber: number, issued = NOW): Promise<unknown[]> => {
      head = { number: head.number + 10, issued, expires: issued + 900, blockNumber };
      const tbs = await lists.toSign(FROST_KIND[kind], head as never, {} as never, frost.agreement.propose(head));
      const { entries } = decodeCrl(signedBySwarm(tbs as Uint8Array, new Uint8Array(64)));
      return entries.filter(({ serial }) => hex(serial) === hex(serialOf(0))).map(({ reason }) => reason);
    };
    expect(await reasons("crl", 2)).to.deep.equal([undefined]);
    expect(await reasons("deltaCrl", 3)).to.deep.equal([undefined]);
    expect(await reasons("deltaCrl", 3, NOW + 1_000), "older than the base").to.deep.equal([]);
  });

  it("is granted to an account with authorizations, which cannot end the device", async () => {
    const [theirs, routine] = [await request(0, 1, other), await request(1, 4)];
    expect(await codeOf(revoke(1, theirs))).to.equal("not-its-certificate");
    controlled = [NAME];
    await revoke(1, theirs);
    expect(await nextList(1)).to.deep.equal(everywhere(0));
    const endDevice = async (body: Uint8Array) =>
      coSignRevocation(at(1).revoking, encodeRevokeRequest({ by: "server", request: body, expiry: NOW + 60 }), body);
    expect(await codeOf(endDevice(theirs))).to.equal("not-its-certificate");
    expect(await codeOf(endDevice(routine))).to.equal("only-certificate");
    expect(await endDevice(await request(1, 1))).to.have.property("partial");
  });

  it("is not blocked by a member that poses as a version without it", async () => {
    at(3).member.routes = [];
    expect(await codeOf(revoke(1, request(0)))).to.equal("done");
  });

  it("is refused beyond the limit of a registrar", async () => {
    fill([BASE], REVOKED_LIMIT.ofRegistrar);
    expect(await codeOf(revoke(1, request(0)))).to.equal("too-many-revocations");
    fill([0, 1, 2, 3, 4, 5, 6, 7].map(tenant), REVOKED_LIMIT.ofRegistrar);
    expect(await codeOf(revoke(1, request(0)))).to.equal("too-many-revocations");
  });

  it("is not blocked by the records that a member has withheld for another registrar", async () => {
    fill([tenant(0)], REVOKED_LIMIT.inAll);
    await revoke(1, request(0));
  });

  it("counts towards the limit once it is signed, even if the collector withholds it", async () => {
    fill([BASE], REVOKED_LIMIT.ofRegistrar - 1);
    const withhold = async (k: number): Promise<unknown> => {
      const order = encodeCertificateRevocationRequest({ revoked: NOW, request: await request(k) });
      return signByCommittee(at(4).member, { kind: FROST_KIND.revocation, number: 0, request: order }, NEVER);
    };
    at(3).member.isAway = true;
    await withhold(0);
    await withhold(0);
    expect(await withhold(1).catch((error: Error) => error.message)).to.include("which is the limit");
  });

  it("a damaged file is reported with its remedy", async () => {
    const [folder] = folders as [DataFolder];
    await writeFile(folder.file("revoked"), "damaged");
    expect(await codeOf(start(at(1).member, folder))).to.equal("revoked-file-damaged");
  });
});
