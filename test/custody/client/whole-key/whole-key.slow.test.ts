/** Policy, handover and deletion of transit keys with several versions, also of those that Swarmkeep 0.2.0 has stored. */
import { randomBytes } from "node:crypto";
import { cp, readdir, rm } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { STEP } from "../../../../src/custody/core/message.js";
import { type Slot, roleOf, subkeyId } from "../../../../src/custody/core/subkeys.js";
import {
  type KeyAccess,
  type NewKey,
  approveRotation,
  createKey,
  rotateKey,
  storedRecord,
} from "../../../../src/custody/client/custody-keys.js";
import { connected } from "../../../../src/custody/client/access.js";
import { CustodyKeys } from "../../../../src/custody/client/library.js";
import { WholeKey } from "../../../../src/custody/client/whole-key/whole-key.js";
import { SwarmkeepError } from "../../../../src/base/runtime/errors.js";
import { FakeClock } from "../../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../../base/runtime/scratch.js";
import { asRecovery, deleteApproved, recoveryFile } from "../approving.js";
import {
  type CustodianServer,
  PASSPHRASE,
  codeOf,
  keysClient,
  newKey,
  openKeysClient,
  startCustodians,
} from "../custodian-servers.js";
import {
  type Application,
  PLAINTEXT,
  addUnmarked,
  approveListed,
  byFile,
  startApplication,
} from "./transit-clients.js";
import { withInlineFiles } from "../../../inline-files.js";

const DELAY = 3_600_000;
type Client = Awaited<ReturnType<typeof keysClient>>;

describe("a transit key as one key", () => {
  withInlineFiles();
  const clock = new FakeClock();
  const closing: (() => unknown)[] = [];
  let path: string;
  let owner: Client;
  let next: Client;
  let servers: CustodianServer[] = [];
  let app: Application;
  let nextApp: Application;

  const terms = (): NewKey => ({ ...newKey(servers.slice(0, 3), 2, owner.folder.identity.pin), kind: "x25519" });
  const handover = () => ({ without: [], customer: next.folder.identity.pin });
  const whole = (client: KeyAccess, name: string): WholeKey => new WholeKey(client, name);
  const approveHandover = (name: string, number: number) =>
    byFile(next, name, recoveryFile(owner, name, number), (key) => key.request(handover()));
  const approve = (name: string) => byFile(owner, name, recoveryFile(owner, name), approveListed);
  const namesOf = async (client: Client, name: string): Promise<string[]> =>
    (await client.folder.names()).filter((one) => one.split("@")[0] === name);
  const application = async (client: Client, time?: FakeClock): Promise<Application> => {
    const started = await startApplication(client, terms(), time);
    closing.push(() => started.close());
    return started;
  };
  const copyOfOwner = async (name: string): Promise<Client> => {
    await cp(owner.folder.path, join(path, name), { recursive: true });
    const copy = await openKeysClient(join(path, name), PASSPHRASE);
    closing.push(() => copy.close());
    return copy;
  };
  const deleteDue = async (): Promise<void> => {
    await clock.advance(DELAY);
    for (const { custodian } of servers) await custodian?.deleteDue();
  };
  const encryptAsNext = (name: string) =>
    new CustodyKeys({ ...next, close: async () => undefined }).encrypt(name, Uint8Array.of(1));
  const refusal = async (answer: Promise<Record<string, unknown>>): Promise<string> => String((await answer)["error"]);

  before(async () => {
    path = await scratchFolder();
    owner = await keysClient(join(path, "owner"));
    next = await keysClient(join(path, "next"));
    closing.push(owner.close, next.close);
    servers = await startCustodians(path, 4, [owner.pin, next.pin], clock);
    [app, nextApp] = [await application(owner), await application(next)];
  });
  after(async () => {
    for (const close of closing) await close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("goes to a new client with all versions, also one that a thief has added under the same number", async () => {
    await app.post("keys/orders");
    const thief = await copyOfOwner("thief");
    const thiefApp = await application(thief);
    // The thief does not look for the owner's versions.
    thief.custodians.subkeys = async () => [];
    const encrypted = [await app.encrypt("orders")];
    const { hmac } = await app.post("hmac/orders", { input: PLAINTEXT });
    for (const one of [app, thiefApp]) {
      expect(await one.post("keys/orders/rotate")).to.include({ latest_version: 2 });
      encrypted.push(await one.encrypt("orders"));
    }

    expect(await approveHandover("orders", 1)).to.include({ missing: 1 });
    expect(await refusal(thiefApp.post("keys/orders/rotate"))).to.contain("a change of the key is requested");
    expect(await approveHandover("orders", 2)).to.include({ missing: 0 });
    expect(await codeOf(whole(thief, "orders").cancel())).to.equal("custody-own-removal");
    await clock.advance(DELAY);
    await whole(next, "orders").rotate(handover());

    expect(await nextApp.encrypt("orders"), "a version of the new client").to.include({ key_version: 3 });
    expect(String((await nextApp.post("hmac/orders", { input: PLAINTEXT }))["hmac"])).to.contain(":v3:");
    expect(await refusal(nextApp.encrypt("orders", 2))).to.contain("version 2 is from a previous client");
    for (const name of ["orders@2", "orders@2@b"]) {
      expect(await codeOf(encryptAsNext(name)), name).to.equal("version-inherited");
    }
    for (const name of ["orders", "orders@3"]) expect(await encryptAsNext(name), name).to.be.instanceOf(Uint8Array);
    await whole(next, "orders").rotate(handover());
    expect(await nextApp.encrypt("orders"), "after a repetition").to.include({ key_version: 3 });

    for (const one of encrypted) expect(await nextApp.decrypt("orders", one)).to.equal(PLAINTEXT);
    expect(await nextApp.post("verify/orders", { input: PLAINTEXT, hmac })).to.deep.equal({ valid: true });
    for (const [i, one] of encrypted.entries()) {
      expect(await (i === 2 ? thiefApp : app).decrypt("orders", one)).to.contain("(custody-version)");
    }
    expect(await refusal(app.post("hmac/orders", { input: PLAINTEXT }))).to.contain("(custody-version)");
    const { plan } = await storedRecord(thief.folder, "orders");
    const keyId = subkeyId(plan.keyId, { version: 3, isMac: false }, randomBytes);
    const late = createKey(thief, "late", { ...terms(), policy: plan.policy, keyId });
    expect(String(await late.catch(String))).to.contain("different custodians or policy from the main key");
  });

  it("goes on after its highest version when many earlier ones are gone, for a new user and a new client", async () => {
    const user = await keysClient(join(path, "late-user"));
    closing.push(user.close);
    const policy = { ...terms().policy, users: [owner, user].map(({ folder }) => folder.identity.pin) };
    const record = await createKey(owner, "trimmed", { ...terms(), policy });
    const keyId = subkeyId(record.plan.keyId, { version: 20, isMac: false }, randomBytes);
    await createKey(owner, "trimmed@20", { ...terms(), policy: record.plan.policy, keyId });
    const encrypted = await app.encrypt("trimmed");
    expect(encrypted).to.include({ key_version: 20 });
    await user.folder.write("trimmed", { record, pending: undefined, unfinished: undefined });
    expect(await (await application(user)).decrypt("trimmed", encrypted)).to.equal(PLAINTEXT);

    for (const number of [1, 2]) await approveHandover("trimmed", number);
    await clock.advance(DELAY);
    await whole(next, "trimmed").rotate(handover());
    expect(await nextApp.decrypt("trimmed", encrypted)).to.equal(PLAINTEXT);
    expect(await nextApp.encrypt("trimmed")).to.include({ key_version: 21 });
  });

  it("takes all versions along in a handover that raises the threshold, although the new client knows only the main key", async () => {
    const record = await createKey(owner, "resized", terms());
    await app.post("keys/resized/rotate");
    const encrypted = await app.encrypt("resized");
    const further = await startCustodians(join(path, "further"), 1, [owner.pin, next.pin], clock);
    closing.push(...further.map((one) => () => one.stop()));
    const { custodians } = newKey([...servers, ...further], 2, owner.folder.identity.pin);
    const change = { ...handover(), custodians: custodians.slice(3), threshold: 4 };
    const approver = await copyOfOwner("approver-of-resized");
    for (const number of [1, 2])
      await byFile(approver, "resized", recoveryFile(owner, "resized", number), (key) => key.request(change));
    await clock.advance(DELAY);
    await next.folder.write("resized", { record, pending: undefined, unfinished: undefined });
    const withApprovers = { ...change, policy: { approvers: [1, 2].map((byte) => new Uint8Array(32).fill(byte)) } };
    expect(await codeOf(whole(next, "resized").rotate(withApprovers))).to.equal("custody-subkey");
    await whole(next, "resized").rotate(change);
    expect(await nextApp.decrypt("resized", encrypted)).to.equal(PLAINTEXT);
    expect(await (await application(approver)).decrypt("resized", encrypted)).not.to.equal(PLAINTEXT);
  });

  it("takes all versions along in a handover to an approver, whose place a new approver takes", async () => {
    const [other, fresh] = [await keysClient(join(path, "other-approver")), new Uint8Array(32).fill(1)];
    closing.push(other.close);
    const approvers = [next, other].map(({ folder }) => folder.identity.pin);
    const record = await createKey(owner, "promoted", { ...terms(), policy: { ...terms().policy, approvers } });
    await app.post("keys/promoted/rotate");
    const encrypted = await app.encrypt("promoted");
    for (const { folder } of [next, other])
      await folder.write("promoted", { record, pending: undefined, unfinished: undefined });
    const change = { ...handover(), policy: { approvers: [other.folder.identity.pin, fresh] } };
    const outcomes = [await codeOf(whole(next, "promoted").rotate(change))];
    outcomes.push(await codeOf(approveListed(whole(other, "promoted"))));
    outcomes.push(await codeOf(whole(owner, "promoted").cancel()));
    await clock.advance(DELAY);
    outcomes.push(await codeOf(whole(next, "promoted").rotate(change)));
    expect(await app.decrypt("promoted", encrypted)).to.contain("(custody-version)");
    expect(await nextApp.decrypt("promoted", encrypted)).to.equal(PLAINTEXT);
    expect(outcomes).to.deep.equal(["custody-approval", "it worked", "custody-own-removal", "it worked"]);
    const key = whole(next, "promoted");
    await key.rotate({ without: [] });
    expect(key.warnings).to.deep.equal([]);
  });

  it("takes all versions from a removed custodian that keeps reporting an overtaking version", async () => {
    const record = await createKey(owner, "stalled", { ...terms(), kind: "prf" });
    await app.post("keys/stalled/rotate");
    const { identity, endpoint } = servers[2] as CustodianServer;
    const change = {
      without: [identity.pin],
      custodians: newKey(servers, 2, record.plan.customer).custodians.slice(3),
    };
    await codeOf(whole(owner, "stalled").rotate(change));
    await approve("stalled");
    await clock.advance(DELAY);
    const client = await copyOfOwner("stalled-client");
    const finish = client.custodians.finish.bind(client.custodians);
    client.custodians.finish = async (target, next, receipts) => {
      if (target.endpoint !== endpoint || roleOf(next.plan.keyId) === "subkey") return finish(target, next, receipts);
      throw new SwarmkeepError("overtaken", { kind: "refused", code: "custody-overtaken", advice: "" });
    };
    const key = whole(client, "stalled");
    const { version } = (await key.rotate(change)).plan;
    const { custodians } = (await storedRecord(client.folder, "stalled@2")).plan;
    expect(custodians.map((one) => one.endpoint)).not.to.include(endpoint);
    expect((await key.rotate({ without: [] })).plan.version, "no further forced refresh").to.equal(version + 1);
    expect(key.warnings.join()).to.include(`${endpoint} may still hold older shares of stalled:`);
  });

  it("finds its versions before any change of custodians, and changes nothing without their list", async () => {
    const record = await createKey(owner, "replaced", terms());
    await app.post("keys/replaced/rotate");
    const { custodians: all } = newKey(servers, 2, record.plan.customer);
    const change = { without: all.slice(2, 3).map(({ pin }) => pin), custodians: all.slice(3) };
    const backup = await copyOfOwner("without-versions");
    for (const name of ["replaced@2", "replaced@2@mac"]) await rm(join(backup.folder.path, "keys", `${name}.cbor`));
    await codeOf(whole(owner, "replaced").rotate(change));
    await approve("replaced");
    await clock.advance(DELAY);

    const subkeys = backup.custodians.subkeys.bind(backup.custodians);
    backup.custodians.subkeys = () => Promise.reject(new Error("no list"));
    for (const one of [{ ...handover(), threshold: 2 }, change])
      expect(await codeOf(whole(backup, "replaced").rotate(one))).to.equal("custody-silent");
    expect((await storedRecord(backup.folder, "replaced")).plan.version).to.equal(1);

    // One of the two custodians that stay hides the versions.
    backup.custodians.subkeys = async (target, ...rest) =>
      target.endpoint === all[0]?.endpoint ? [] : subkeys(target, ...rest);
    const key = whole(backup, "replaced");
    await key.rotate(change);
    expect(key.covered).to.deep.equal(["replaced@2@mac", "replaced@2"]);
  });

  it("reports no handover as done without the list of versions, also if custodians answer 404", async () => {
    await createKey(owner, "unlisted", terms());
    for (const number of [1, 2]) await approveHandover("unlisted", number);
    await clock.advance(DELAY);
    const { custodians } = next;
    const subkeys = custodians.subkeys.bind(custodians);
    for (const code of ["timeout", "not-custodian"]) {
      custodians.subkeys = () => Promise.reject(new SwarmkeepError("no list", { kind: "network", code, advice: "" }));
      const outcome = await codeOf(whole(next, "unlisted").rotate(handover()));
      custodians.subkeys = subkeys;
      expect(outcome, code).to.equal("custody-silent");
    }
    await whole(next, "unlisted").rotate(handover());
  });

  describe("with versions that a thief has numbered far ahead", () => {
    /** Creates a key with versions 1 and 2, a second user, and the thief's versions. */
    const planted = async (name: string, versions: readonly number[]) => {
      const user = connected(await keysClient(join(path, `user-of-${name}`)));
      closing.push(user.close);
      const policy = { ...terms().policy, users: [owner, user].map(({ folder }) => folder.identity.pin) };
      const record = await createKey(owner, name, { ...terms(), kind: "prf", policy });
      await user.folder.write(name, { record, pending: undefined, unfinished: undefined });
      await app.post(`keys/${name}/rotate`);
      const thief = await copyOfOwner(`thief-of-${name}`);
      const plant = (version: number) => {
        const keyId = subkeyId(record.plan.keyId, { version, isMac: false }, randomBytes);
        return createKey(thief, `${name}@${version}`, { ...terms(), kind: "prf", policy: record.plan.policy, keyId });
      };
      for (const version of versions) await plant(version);
      return { user, thief, plant };
    };
    const codeBy = async (one: Application, name: string, fields = {}): Promise<string> => {
      const { hmac, error } = await one.post(`hmac/${name}`, { input: PLAINTEXT, ...fields });
      return String(hmac ?? error);
    };

    /** Returns an agent of the new client, which has the custodians' time. */
    const handOver = async (name: string): Promise<Application> => {
      for (const number of [1, 2]) await approveHandover(name, number);
      await clock.advance(DELAY);
      next.folder.clock = clock;
      await whole(next, name).rotate(handover());
      return application(next, clock);
    };
    const highest = (): number => Math.floor(clock.now() / 600_000);

    it("takes them from the thief in a handover, and goes on with a fresh version for all users", async () => {
      const last = highest();
      const { user, thief, plant } = await planted("ahead", [16_384, 32_767, last]);
      expect(await plant(last + 1).catch(String)).to.contain("is not available before");
      expect(await refusal((await application(thief, clock)).post("keys/ahead/rotate"))).to.contain(
        "too-many-versions",
      );
      const agent = await handOver("ahead");

      const thiefApp = await application(thief, clock);
      for (const version of [16_384, 32_767, last]) {
        expect(await codeBy(thiefApp, "ahead", { key_version: version })).to.contain("(custody-version)");
      }
      for (const one of [agent, await application(user, clock)])
        expect(await codeBy(one, "ahead")).to.contain(`:v${last + 1}:`);
      expect(await agent.post("keys/ahead/rotate")).to.include({ latest_version: last + 2 });

      const hmac = await codeBy(agent, "ahead");
      const slow = await application(user, new FakeClock(clock.now() - 24 * DELAY));
      expect(await slow.post("verify/ahead", { input: PLAINTEXT, hmac }), "a slow clock").to.include({ valid: true });
    });

    it("shows later versions to a new user after the thief's version is deleted", async () => {
      const { user } = await planted("cleaned", [16_384]);
      const hmac = await codeBy(await handOver("cleaned"), "cleaned");
      expect(hmac).to.contain(":v16385:");
      const { keyId } = (await storedRecord(next.folder, "cleaned@16384")).plan;
      for (const { vault } of servers.slice(0, 3)) await vault?.erase(Buffer.from(keyId).toString("hex"));
      const userApp = await application(user);
      expect(await userApp.post("verify/cleaned", { input: PLAINTEXT, hmac })).to.deep.equal({ valid: true });
      expect(await codeBy(userApp, "cleaned")).to.equal(hmac);
    });

    it("goes on below a number that custodians of Swarmkeep 0.4.0 have admitted before its time", async () => {
      const { user, thief, plant } = await planted("early", []);
      const version = highest() + 1_000_000;
      await unchecked(servers, () => plant(version));
      for (const one of [await handOver("early"), await application(user, clock)])
        expect(await codeBy(one, "early")).to.contain(":v3:");
      const code = await codeBy(await application(thief, clock), "early", { key_version: version });
      expect(code).to.contain("(custody-version)");
    });

    it("gets its fresh version although the handover cannot take one from the thief", async () => {
      const { thief } = await planted("kept", []);
      const { keyId: mainId } = (await storedRecord(thief.folder, "kept")).plan;
      for (const number of [1, 2]) await approveHandover("kept", number);
      const keyId = subkeyId(mainId, { version: 9, isMac: false }, randomBytes);
      const policy = { ...terms().policy, users: [thief, next].map(({ folder }) => folder.identity.pin) };
      await unchecked(servers, () => createKey(thief, "own-approvers", { ...terms(), kind: "prf", policy, keyId }));
      await clock.advance(DELAY);
      expect(await codeOf(whole(next, "kept").rotate(handover()))).to.equal("custody-approval");
      expect(await codeBy(nextApp, "kept")).to.contain(":v10:");
    });

    it("protects nothing new with one that a handover has left with the thief", async () => {
      const { user, thief } = await planted("left", [12]);
      // Like Swarmkeep 0.4.0, the approvers do not see version 12.
      const names = ["left", "left@2"];
      for (const number of [1, 2]) {
        for (const name of names) {
          const record = await storedRecord(owner.folder, name);
          await next.folder.write(name, { record, pending: undefined, unfinished: undefined });
          await asRecovery(next, "left", recoveryFile(owner, "left", number), (access) =>
            approveRotation(access, record, handover()),
          );
        }
      }
      await clock.advance(DELAY);
      for (const name of names) await rotateKey(next, name, handover());
      await nextApp.post("keys/left/rotate");
      const userApp = await application(user);
      expect(await codeBy(userApp, "left")).to.contain(":v3:");

      // An earlier agent of the user has stored that version.
      const record = await storedRecord(thief.folder, "left@12");
      await user.folder.write("left@12", { record, pending: undefined, unfinished: undefined });
      expect(await codeBy(userApp, "left")).to.contain("version 12 has another customer than the key");
    });
  });

  it("gets no version that is dealt at other custodians, or that has other approvers", async () => {
    const { plan } = await createKey(owner, "guarded", terms());
    const idOf = (slot: Slot = { version: 2, isMac: false }) => subkeyId(plan.keyId, slot, randomBytes);
    const attempt = (name: string, key: Partial<NewKey>) =>
      createKey(owner, name, { ...terms(), policy: plan.policy, keyId: idOf(), ...key }).then(String, String);
    expect(await attempt("approvers", { policy: terms().policy })).to.contain(
      "different custodians or policy from the main key",
    );
    const { custodians } = newKey(servers.slice(1), 2, plan.customer);
    expect(await attempt("custodians", { custodians })).to.match(
      /different custodians or policy from the main key|no share of the key/,
    );

    // Machines of the thief, which admit anything, and a move from there to the key's custodians.
    const own = await startCustodians(join(path, "of-thief"), 3, [owner.pin], clock);
    closing.push(...own.map((one) => () => one.stop()));
    await createKey(owner, "moved", { ...newKey(own, 2, plan.customer), kind: "x25519", keyId: admitted(own, idOf()) });
    const move = { without: [], custodians: plan.custodians.slice(0, 2) };
    await codeOf(rotateKey(owner, "moved", move));
    await approve("moved");
    await clock.advance(DELAY);
    expect(String(await rotateKey(owner, "moved", move).catch(String))).to.contain("too few custodians of the key");
  });

  it("gets no version through a custodian that is on standby, or that joins it later", async () => {
    const joining = newKey(servers.slice(3), 2, owner.folder.identity.pin).custodians;
    const standby = joining.map(({ pin, endpoint }) => ({ pin, endpoint }));
    const own = await startCustodians(join(path, "also-of-thief"), 3, [owner.pin], clock);
    closing.push(...own.map((one) => () => one.stop()));
    const extend = async (name: string): Promise<string> => {
      const change = { without: [], custodians: joining };
      await codeOf(rotateKey(owner, name, change));
      await approve(name);
      await clock.advance(DELAY);
      return rotateKey(owner, name, change).then(() => "it worked", String);
    };
    const smuggle = async (name: string, key: Partial<NewKey>): Promise<string> => {
      const { plan } = await createKey(owner, name, { ...terms(), ...key });
      const keyId = admitted(own, subkeyId(plan.keyId, { version: 2, isMac: false }, randomBytes));
      await createKey(owner, `for-${name}`, { ...newKey(own, 2, plan.customer), kind: "x25519", keyId });
      return extend(`for-${name}`);
    };
    expect(await smuggle("joined", {}), "a custodian that cannot know the key").to.equal("it worked");
    const outcomes = [await smuggle("awaited", { mandate: { standby, silence: 86_400, refresh: 0 } })];
    outcomes.push(await extend("joined"));
    expect(outcomes.map((one) => one.includes("too few custodians of the key"))).to.deep.equal([true, true]);

    // The version's last step waits until the main key has arrived.
    const { plan } = await createKey(owner, "overtaken", terms());
    const keyId = admitted(own, subkeyId(plan.keyId, { version: 2, isMac: false }, randomBytes));
    await createKey(owner, "for-overtaken", { ...newKey(own, 2, plan.customer), kind: "x25519", keyId });
    const joined = { without: [], custodians: joining };
    for (const name of ["overtaken", "for-overtaken"]) {
      await codeOf(rotateKey(owner, name, joined));
      await approve(name);
    }
    await clock.advance(DELAY);
    let arrival: Promise<unknown> | undefined;
    const coordination: typeof owner.custodians.coordination = (next, before) => {
      const honest = owner.custodians.coordination(next, before);
      const ask: typeof honest.ask = async (custodian, step, ...rest) => {
        if (step === STEP.store) await (arrival ??= rotateKey(owner, "overtaken", joined));
        return honest.ask(custodian, step, ...rest);
      };
      return { ...honest, ask };
    };
    const custodians = new Proxy(owner.custodians, {
      get(client, name: keyof typeof owner.custodians) {
        const member = client[name];
        if (name === "coordination") return coordination;
        return typeof member === "function" ? member.bind(client) : member;
      },
    });
    const late = await rotateKey({ ...owner, custodians }, "for-overtaken", joined).then(() => "it worked", String);
    await arrival;
    expect(late).to.include("too few custodians of the key");

    await createKey(owner, "honest", { ...terms(), kind: "prf", mandate: { standby, silence: 86_400, refresh: 0 } });
    await app.post("keys/honest/rotate");
    const change = { without: [], custodians: joining };
    await codeOf(whole(owner, "honest").rotate(change));
    await approve("honest");
    await clock.advance(DELAY);
    // A repair can reach a version before the main key.
    for (const name of ["honest@2", "honest"]) await rotateKey(owner, name, change);
  });

  it("gives new versions its mandate, and codes to a key whose operations take approvals", async () => {
    const { identity, endpoint } = servers[3] as CustodianServer;
    const mandate = { standby: [{ pin: identity.pin, endpoint }], silence: 86_400, refresh: 0 };
    const users = [owner, next].map(({ folder }) => folder.identity.pin);
    const policy = { ...terms().policy, users, approvals: 1 };
    const { plan } = await createKey(owner, "repaired", { ...terms(), policy, mandate });
    expect(await app.post("keys/repaired/rotate")).to.include({ latest_version: 2 });
    expect((await storedRecord(owner.folder, "repaired@2")).plan.mandate).to.deep.equal(plan.mandate);
    expect(await app.post("hmac/repaired", { input: PLAINTEXT })).to.have.property("hmac");
    const key = whole(owner, "repaired");
    await key.rotate({ without: [] });
    expect([key.covered, key.warnings]).to.deep.equal([["repaired@2@mac", "repaired@2"], []]);
  });

  it("changes policy and custodians of all versions with one approval, and gives them to later versions", async () => {
    await app.post("keys/ruled", { type: "hmac" });
    await app.post("keys/ruled/rotate");
    const [, , leaving, joining] = servers as [unknown, unknown, CustodianServer, CustodianServer];
    const custodians = [{ pin: joining.identity.pin, endpoint: joining.endpoint, shares: 1 }];
    const change = { without: [leaving.identity.pin], custodians, policy: { dailyLimit: 7 } };
    expect(await codeOf(whole(owner, "ruled").rotate(change))).to.equal("custody-approval");
    await approve("ruled");
    await clock.advance(DELAY);
    // As if the command had been interrupted after the main key.
    await rotateKey(owner, "ruled", change);
    await whole(owner, "ruled").rotate(change);
    await app.post("keys/ruled/rotate");
    for (const name of ["ruled", "ruled@2", "ruled@3"]) {
      const { plan } = await storedRecord(owner.folder, name);
      expect([plan.policy.dailyLimit, plan.custodians.at(-1)?.endpoint], name).to.deep.equal([7, joining.endpoint]);
    }
  });

  it("is deleted with all versions, encrypts nothing from the request on, and frees its name", async () => {
    await app.post("keys/gone");
    const backup = await copyOfOwner("backup");
    await app.post("keys/gone/rotate");
    await createKey(owner, "gone@2024", terms());
    const encrypted = await app.encrypt("gone");
    const earlier = (await storedRecord(owner.folder, "gone")).plan;

    // By a folder that does not know version 2.
    expect(await codeOf(whole(backup, "gone").delete(false))).to.equal("custody-unapproved");
    await approve("gone");
    await whole(backup, "gone").delete(false);
    expect(await app.decrypt("gone", encrypted)).to.contain("(custody-deletion)");
    await whole(owner, "gone").delete(true);
    expect(await app.decrypt("gone", encrypted)).to.equal(PLAINTEXT);
    expect(await (await application(backup)).encrypt("gone")).to.have.property("ciphertext");

    await codeOf(whole(owner, "gone").delete(false));
    await approve("gone");
    await whole(owner, "gone").delete(false);
    for (const route of ["encrypt/gone", "datakey/wrapped/gone", "keys/gone/rotate", "keys/gone"]) {
      const fields = route.startsWith("encrypt") ? { plaintext: PLAINTEXT } : {};
      expect(await refusal(app.post(route, fields)), route).to.contain("is being deleted");
    }
    expect(await refusal(app.encrypt("gone", 1))).to.contain("(key-deleted)");
    for (const one of servers) await one.stop();
    expect(await refusal(app.encrypt("gone")), "without custodians").to.contain("(key-deleted)");
    for (const one of servers) await one.start();

    const { record: second } = await owner.folder.read("gone@2");
    const pending = second && { record: second, verdicts: [Uint8Array.of(1)] };
    await owner.folder.write("gone@3", { record: undefined, pending, unfinished: undefined });
    await deleteDue();
    expect(await refusal(app.encrypt("gone"))).to.contain("is deleted");
    expect(await app.names()).not.to.include("gone");
    expect(await namesOf(owner, "gone")).to.deep.equal(["gone@2024"]);
    expect(await app.post("keys/gone")).to.include({ latest_version: 1 });
    expect(await app.decrypt("gone", await app.encrypt("gone"))).to.equal(PLAINTEXT);
    expect((await storedRecord(owner.folder, "gone")).plan.policy.approvers).not.to.deep.equal(
      earlier.policy.approvers,
    );
  });

  it("leaves the lists and frees its name whatever its kind, also in a folder that has not seen the deletion", async () => {
    const keys = new CustodyKeys({ ...owner, close: async () => undefined });
    const custodians = terms().custodians.map(({ pin, endpoint }) => `${Buffer.from(pin).toString("hex")}@${endpoint}`);
    const kinds = ["ed25519", "x25519", "prf", "bls"] as const;
    for (const kind of kinds) {
      await createKey(owner, kind, { ...terms(), kind });
      await deleteApproved(owner, kind);
    }
    expect(await codeOf(keys.encrypt("x25519", Uint8Array.of(1)))).to.equal("key-deleted");
    expect(await codeOf(keys.create("prf", { custodians }))).to.equal("key-exists");
    await deleteDue();

    const [first, second] = servers as [CustodianServer, CustodianServer];
    for (const one of [first, second]) await one.stop();
    expect(await keys.names(), "one custodian's word").to.include.members([...kinds]);
    for (const one of [first, second]) await one.start();
    expect((await keys.create("prf", { custodians })).plan.kind).to.equal("ed25519");
    expect((await keys.names()).filter((name) => kinds.some((kind) => kind === name))).to.deep.equal(["prf"]);
    const moved = await readdir(join(owner.folder.path, "deleted"));
    expect(moved.map((entry) => entry.split(".")[0])).to.include.members([...kinds]);
  });

  describe("of Swarmkeep 0.2.0", () => {
    const stored = async (name: string, versions: number) => {
      const made = [];
      for (let version = 1; version <= versions; version++) {
        await addUnmarked(owner, name, version, terms());
        const { hmac } = await app.post(`hmac/${name}`, { input: PLAINTEXT });
        made.push({ encrypted: await app.encrypt(name), hmac });
      }
      return made;
    };

    it("is recovered whole, although that release has handed over version 1 alone", async () => {
      const made = await stored("old", 3);
      for (const number of [1, 2]) {
        const file = recoveryFile(owner, "old", number);
        await asRecovery(next, "old", file, (access, record) => approveRotation(access, record, handover()));
      }
      await clock.advance(DELAY);
      await rotateKey(next, "old", handover());
      // Version 2 now looks younger than version 3.
      await rotateKey(owner, "old@2", { without: [] });

      for (const number of [1, 2]) await approveHandover("old", number);
      expect(await refusal(nextApp.encrypt("old"))).to.contain("has another customer than the key");
      expect(await codeOf(whole(next, "old").rotate(handover()))).to.equal("custody-approval");
      await clock.advance(DELAY);
      const key = whole(next, "old");
      await key.rotate(handover());
      expect(key.covered).to.have.members([
        "old@mac",
        "old@2@mac",
        "old@2",
        "old@3@mac",
        "old@3",
        "old@4@mac",
        "old@4",
      ]);

      for (const { encrypted, hmac } of made) {
        expect(await nextApp.decrypt("old", encrypted)).to.equal(PLAINTEXT);
        expect(await nextApp.post("verify/old", { input: PLAINTEXT, hmac })).to.deep.equal({ valid: true });
        expect(await app.decrypt("old", encrypted)).to.contain("(custody-version)");
        expect(await refusal(app.post("verify/old", { input: PLAINTEXT, hmac }))).to.contain("(custody-version)");
      }
      expect(await nextApp.encrypt("old"), "a version that custodians have checked").to.include({ key_version: 4 });
    });

    it("protects nothing new with keys that a thief has passed off as versions", async () => {
      await stored("planted", 1);
      const { policy } = (await storedRecord(owner.folder, "planted")).plan;
      // So many keys for codes that one takes the place of the next version's.
      for (const [i, kind] of (["x25519", "prf", "prf", "prf"] as const).entries()) {
        await createKey(owner, `of-thief-${i}`, { ...terms(), kind, policy, keyId: new Uint8Array(randomBytes(16)) });
      }
      for (const number of [1, 2]) await approveHandover("planted", number);
      await clock.advance(DELAY);
      // As if the command had been interrupted before it adds a version.
      for (const name of await namesOf(next, "planted")) await rotateKey(next, name, handover());

      const requests = { encrypt: { plaintext: PLAINTEXT }, "datakey/wrapped": {}, hmac: { input: PLAINTEXT } };
      for (const [route, fields] of Object.entries(requests)) {
        const answer = nextApp.post(`${route}/planted`, fields);
        expect(await refusal(answer), route).to.contain("version 2 is from a previous client");
      }
      await whole(next, "planted").rotate(handover());
      expect(await refusal(nextApp.encrypt("planted", 2))).to.contain("version 2 is from a previous client");
      expect(await codeOf(encryptAsNext("planted@2"))).to.equal("version-inherited");
      const encrypted = await nextApp.encrypt("planted");
      expect(await nextApp.decrypt("planted", encrypted)).to.equal(PLAINTEXT);
      expect(await nextApp.post("hmac/planted", { input: PLAINTEXT })).to.have.property("hmac");
      for (const suffix of ["", "@mac"]) {
        const { plan } = await storedRecord(next.folder, `planted@${String(encrypted["key_version"])}${suffix}`);
        expect(roleOf(plan.keyId), suffix).to.equal("subkey");
      }
    });

    it("gives its other versions the policy that version 1 has, and is deleted after version 1 was", async () => {
      const [, second] = await stored("half", 2);
      const change = { without: [], policy: { dailyLimit: 9 } };
      await codeOf(rotateKey(owner, "half", change));
      await asRecovery(owner, "half", recoveryFile(owner, "half"), (access, at) => approveRotation(access, at, change));
      await clock.advance(DELAY);
      await rotateKey(owner, "half", change);

      const key = whole(owner, "half");
      await key.rotate({ without: [] });
      expect(key.warnings.join()).to.contain("half@2 has different custodians or policy");
      await approve("half");
      await clock.advance(DELAY);
      await key.rotate({ without: [] });
      expect(key.warnings).to.deep.equal([]);
      const { policy } = (await storedRecord(owner.folder, "half")).plan;
      for (const name of key.covered) {
        expect((await storedRecord(owner.folder, name)).plan.policy, name).to.deep.equal(policy);
      }
      expect(key.covered).to.deep.equal(["half@mac", "half@2@mac", "half@2"]);

      await deleteApproved(owner, "half");
      await deleteDue();
      const restarted = await openKeysClient(owner.folder.path, PASSPHRASE);
      closing.push(restarted.close);
      expect(await refusal((await application(restarted)).encrypt("half"))).to.contain("(key-deleted)");
      expect(await app.decrypt("half", second?.encrypted ?? {})).to.equal(PLAINTEXT);
      expect(await codeOf(key.delete(false))).to.equal("custody-unapproved");
      await approve("half");
      await key.delete(false);
      await deleteDue();
      expect(await app.names()).not.to.include("half");
      expect(await namesOf(owner, "half")).to.deep.equal([]);
    });
  });
});

/** Has dishonest custodians take a subkey without its main key. */
function admitted(servers: readonly CustodianServer[], keyId: Uint8Array): Uint8Array {
  for (const { custodian } of servers) Object.assign(custodian?.subkeys ?? {}, { expectAdmitted: async () => {} });
  return keyId;
}

/** Has custodians admit any subkey during `work`. */
async function unchecked(servers: readonly CustodianServer[], work: () => Promise<unknown>): Promise<void> {
  admitted(servers, new Uint8Array());
  await work().finally(() => {
    for (const { custodian } of servers) Reflect.deleteProperty(custodian?.subkeys ?? {}, "expectAdmitted");
  });
}
