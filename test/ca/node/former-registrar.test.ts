/** Messages of a registrar that validators have stored, after its fleet has changed hands. It may have been a thief. */
import { join } from "node:path";

import { keccak_256 } from "@noble/hashes/sha3.js";
import { expect } from "chai";
import { Wallet, getBytes } from "ethers";

import { Projection } from "../../../src/ledger/projection.js";
import { LIGHT_KDF, openSealer } from "../../../src/base/runtime/sealed-file.js";
import { statementDigest } from "../../../src/base/statements/eip712.js";
import { encodeFleetIssuer, fleetIssuerDigest } from "../../../src/issuer/core/fleet-issuer.js";
import { encodeKeyList, encodePreSharedKeys } from "../../../src/ca/core/messages.js";
import { preSharedKeyIdentity } from "../../../src/ca/core/pre-shared-key.js";
import { expectCredential, grantOf, isOfFormerRegistrar } from "../../../src/acme/node/grants.js";
import { AccountStore } from "../../../src/acme/node/records/account-store.js";
import type { History } from "../../../src/acme/node/records/account-history.js";
import type { CodeStore } from "../../../src/est/node/code-store.js";
import { RuleStore } from "../../../src/ca/node/names/rule-store.js";
import { FleetIssuers } from "../../../src/issuer/node/fleet-issuers.js";
import { PskStore } from "../../../src/ca/node/issuing/psk-store.js";
import { SigningStatus } from "../../../src/committee/node/signing-status.js";
import { applierTo, registerFleet, transferFleet } from "../../ledger/support/events.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf } from "../../errors.js";
import { NOW, checks, p256Holder } from "../core/fixtures.js";
import { binding } from "../../acme/node/acme-mesh.js";
import { closeCodes, openCodes } from "../../est/node/code-stores.js";
import { BASE, FLEET, codesMessage, context, hostNamesMessage, registrar } from "../../est/node/est-world.js";

const [thief, heir] = ["11", "22"].map((byte) => new Wallet(`0x${byte.repeat(32)}`)) as [Wallet, Wallet];
const sign = (by: Wallet, digest: Uint8Array): Uint8Array => getBytes(by.signingKey.sign(digest).serialized);

describe("data of a fleet's former registrar", () => {
  let projection: Projection;
  let status: SigningStatus;
  let folder: string;
  const cancel = (): void => applierTo(projection)("fleets", "GrantCancelled", { grantId: BigInt(FLEET) });
  const transfer = (): void => transferFleet(projection, FLEET, heir.address);

  beforeEach(async () => {
    projection = new Projection();
    registerFleet(projection, { fleetId: FLEET, base: BASE, count: 4, registrar: thief.address });
    [status, folder] = [new SigningStatus(projection), await scratchFolder()];
  });
  afterEach(closeCodes);
  after(removeScratchFolders);

  it("ignores a former registrar's enrolment codes, also after a restart", async () => {
    const { key } = p256Holder("device");
    const book = await openCodes(folder, projection);
    for (const name of ["a", "b", "c", "d"]) {
      const codes = [BASE, BASE + 1].map((index) => [index, name, key] as const);
      await book.take(codesMessage(codes, { by: thief, expiry: NOW + 9_000 }));
    }
    const valid = (one: CodeStore): string[] => ["a", "own"].filter((name) => one.find(BASE, name, NOW));
    expect(valid(book)).to.deep.equal(["a"]);
    cancel();
    expect(valid(book)).to.deep.equal([]);
    transfer();
    await book.take(codesMessage([[BASE, "own", key]], { by: heir }));
    expect([valid(book), valid(await openCodes(folder, projection))]).to.deep.equal([["own"], ["own"]]);
  });

  it("ignores a former registrar's channel keys, whatever their expiry", async () => {
    const sealer = await openSealer(join(folder, "kdf.json"), "a passphrase of a test", LIGHT_KDF);
    const { address: account } = Wallet.createRandom();
    const recipient = getBytes(account);
    const message = (by: Wallet, fill: number, expiry: number): Uint8Array => {
      const keys = [{ index: BASE, key: new Uint8Array(32).fill(fill) }];
      const values = { fleetId: FLEET, keysHash: keccak_256(encodeKeyList(keys, recipient)), expiry };
      const signature = sign(by, statementDigest(context.separators.fleets, "PreSharedKeys", values));
      return encodePreSharedKeys({ fleetId: FLEET, expiry, keys, signature, recipient });
    };
    const open = (): Promise<PskStore> => PskStore.open(folder, sealer, context, projection);
    const keyIn = (one: PskStore) => one.find(preSharedKeyIdentity(context.meshId, BASE))?.[0];
    const store = await open();
    await store.take(message(thief, 1, 2 * NOW), status, NOW, account);
    expect(keyIn(store)).to.equal(1);
    transfer();
    expect(keyIn(store)).to.equal(undefined);
    expect(await codeOf(store.take(message(thief, 1, 2 * NOW), status, NOW, account))).to.equal("not-registrar");
    await store.take(message(heir, 2, NOW + 60), status, NOW, account);
    expect([keyIn(store), keyIn(await open())]).to.deep.equal([2, 2]);
  });

  it("replaces a former registrar's rule on host names, even by one with an earlier time", async () => {
    const book = await RuleStore.ofHostNames({ folder, context, projection, nowSeconds: () => NOW });
    const take = (by: Wallet, issued: number) =>
      book.take(hostNamesMessage({ allowed: [], dropsOthers: true }, { by, issued }));
    await take(thief, NOW + 60);
    transfer();
    expect(book.find(FLEET)).to.equal(undefined);
    await take(heir, NOW);
    expect(book.find(FLEET)?.rule.issued).to.equal(NOW);
  });

  it("takes no earlier rule or choice of issuer of an account to which the fleet has returned", async () => {
    const [options, separator] = [{ folder, context, projection, nowSeconds: () => NOW }, context.separators.fleets];
    const rules = await RuleStore.ofHostNames(options);
    const issuers = await FleetIssuers.open({ ...options, path: join(folder, "issuers"), separator });
    const rule = (issued: number) => hostNamesMessage({ allowed: [], dropsOthers: true }, { by: thief, issued });
    const choice = (issued: number): Uint8Array => {
      const fields = { fleetId: FLEET, issued, issuer: "p256", uriName: false } as const;
      return encodeFleetIssuer({ ...fields, signature: sign(thief, fleetIssuerDigest(separator, fields)) });
    };
    await Promise.all([rules.take(rule(NOW - 61)), issuers.take(choice(NOW - 61))]);
    transfer();
    transferFleet(projection, FLEET, thief.address);
    projection.registrarSince.set(BigInt(FLEET), NOW);
    const inForce = () => [rules.find(FLEET)?.rule.issued, issuers.ofDevice(BASE)?.issued];
    expect(inForce()).to.deep.equal([undefined, undefined]);
    expect(await codeOf(rules.take(rule(NOW - 61)))).to.equal("not-registrar");
    expect(await codeOf(issuers.take(choice(NOW - 61)))).to.equal("not-registrar");
    await Promise.all([rules.take(rule(NOW - 60)), issuers.take(choice(NOW - 60))]);
    expect(inForce(), "clocks may differ by a minute").to.deep.equal([NOW - 60, NOW - 60]);
  });

  it("takes no earlier code or ACME credential of an account to which the fleet has returned", async () => {
    const { key } = p256Holder("device");
    const book = await openCodes(folder, projection);
    const ofAcme = { context, projection, now: NOW, signatures: checks.device };
    const issue = async (name: string, since?: number) => {
      const [codes, { credential }] = [
        codesMessage([[BASE, name, key]], { by: thief, since }),
        binding({ by: thief, since }),
      ];
      await book.take(codes);
      const grant = expectCredential(credential, ofAcme);
      const isValid = () => [book.find(BASE, name, NOW) !== undefined, !isOfFormerRegistrar(grant, ofAcme)];
      expect(isValid()).to.deep.equal([true, true]);
      return { codes, credential, isValid };
    };
    let earlier = await issue("first");
    for (const since of [NOW - 2, NOW - 1]) {
      transfer();
      transferFleet(projection, FLEET, thief.address);
      projection.registrarSince.set(BigInt(FLEET), since);
      const { codes, credential, isValid } = earlier;
      expect(isValid()).to.deep.equal([false, false]);
      expect(await codeOf(book.take(codes))).to.equal("not-registrar");
      expect(() => expectCredential(credential, ofAcme))
        .to.throw()
        .with.property("code", "not-registrar");
      earlier = await issue(`since ${since}`, since);
    }
  });

  it("frees the storage of a former registrar's ACME accounts, with few signature checks", () => {
    const { credential } = binding();
    let checked = 0;
    const account = (n: number, index = BASE): History => {
      const grant = Object.defineProperty(grantOf(credential), "credential", { get: () => (checked++, credential) });
      const held = { id: `${n}`, digest: `${n}`, names: [], fleetId: FLEET, index, encoded: new Uint8Array(1) };
      return {
        ...held,
        key: "",
        keys: [],
        givenUp: [],
        creation: { account: Uint8Array.of(n) },
        changes: [],
        status: "valid",
        origin: grant,
        grant,
      } as unknown as History;
    };
    const room = { fleet: { records: 200, bytes: 200 }, device: { records: 50, bytes: 50 } };
    const book = new AccountStore(folder, () => ({ context, projection, now: NOW, signatures: checks.device }), room);
    transferFleet(projection, FLEET, registrar.address);
    for (let n = 0; n < 100; n++) book.add(account(n, n < 50 ? BASE + 1 : BASE));
    const attempt = (): [boolean, number] => [book.hasRoomFor(account(100)), checked];
    expect(attempt()).to.deep.equal([false, 32]);
    for (let i = 0; i < 5; i++) attempt();
    expect(attempt(), "each is checked once").to.deep.equal([false, 100]);
    transfer();
    expect(attempt()).to.deep.equal([true, 100]);
  });

  it("deletes a former registrar's choice of issuer, also from the disk", async () => {
    const separator = context.separators.fleets;
    const open = () =>
      FleetIssuers.open({ path: join(folder, "issuers"), separator, projection, nowSeconds: () => NOW });
    const choice = { fleetId: FLEET, issued: NOW, issuer: "p256", uriName: false } as const;
    const book = await open();
    await book.take(encodeFleetIssuer({ ...choice, signature: sign(thief, fleetIssuerDigest(separator, choice)) }));
    await book.store.sweep(NOW);
    expect(book.ofDevice(BASE)?.issuer).to.equal("p256");
    transfer();
    await book.store.sweep(NOW);
    expect([book.ofDevice(BASE), (await open()).store.size]).to.deep.equal([undefined, 0]);
  });
});
