/** Replacement of custodians on loopback: approvals, delays, cancellation, and interruptions. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type Custodian, encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeRunRequest } from "../../../src/custody/core/requests.js";
import { cancelChange } from "../../../src/custody/client/changes.js";
import {
  type Rotation,
  approveRotation,
  createKey,
  inspectKey,
  rotateKey,
  completePending,
  usableRecord,
} from "../../../src/custody/client/custody-keys.js";
import { pendingRequests } from "../../../src/custody/client/pending-requests.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { approveAll } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const DELAY = 3_600;

describe("a custodian of a key", () => {
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let first: KeyRecord;

  const server = (i: number): CustodianServer => servers[i] as CustodianServer;
  const replace = (lost: number, by: number): Rotation => ({
    without: [server(lost).identity.pin],
    custodians: [{ pin: server(by).identity.pin, endpoint: server(by).endpoint, shares: 1 }],
  });
  const permit = async (before: KeyRecord, rotation: Rotation): Promise<void> => {
    for (const one of [client, other]) await approveRotation(one, before, rotation);
    await clock.advance(DELAY * 1_000);
  };
  const expectSigns = async (record: KeyRecord): Promise<void> => {
    const signature = await client.custodians.sign(record, MESSAGE);
    expect(nativeSignatures.verifyEd25519(first.keys.ed25519, MESSAGE, signature)).to.equal(true);
  };
  const keyFiles = (of: CustodianServer): Promise<string[]> => readdir(join(of.folder, "custody", "keys"));

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 5, [client.pin], clock);
    const users = [client.folder.identity.pin, other.folder.identity.pin];
    first = await createKey(
      client,
      "deploy",
      newKey(servers.slice(0, 3), 2, users[0] as Uint8Array, { approvers: users.slice(1) }),
    );
  });
  after(async () => {
    client.close();
    other.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("is replaced after it was lost, after an approval and the delay, and the public key stays", async () => {
    await server(2).stop();
    expect(await codeOf(rotateKey(client, "deploy", replace(2, 3)))).to.equal("custody-approval");
    expect(await codeOf(rotateKey(client, "deploy", replace(2, 3))), "again").to.equal("custody-approval");
    await expectSigns(first);
    // The request survives a restart.
    await server(0).stop();
    await server(0).start();
    await approveRotation(other, first, replace(2, 3));
    await clock.advance(DELAY * 1_000);
    const second = await rotateKey(client, "deploy", replace(2, 3));

    expect(second.keys.ed25519).to.deep.equal(first.keys.ed25519);
    expect(second.plan.custodians.map(({ pin }) => pin)).to.deep.equal([0, 1, 3].map((i) => server(i).identity.pin));
    await server(0).stop();
    await expectSigns(second);
    await server(0).start();
    expect((await inspectKey(client, second)).map(({ state, changes }) => [state, changes])).to.deep.equal(
      second.plan.custodians.map(() => ["current", []]),
    );
    // The lost custodian returns, and has to erase what it has.
    await server(2).start();
    expect(await keyFiles(server(2))).to.have.length(1);
    await completePending(client, "deploy");
    expect(await keyFiles(server(2))).to.deep.equal([]);
  });

  it("is replaced only after the delay of that change, which custodians cannot hide", async () => {
    const before = await usableRecord(client.folder, "deploy");
    expect(await codeOf(rotateKey(client, "deploy", replace(3, 4)))).to.equal("custody-approval");
    const [report] = await inspectKey(other, before);
    const requested = report?.changes[0];
    expect(requested?.due).to.equal(Math.floor(clock.now() / 1_000) + DELAY);
    expect(requested?.plan.custodians.at(-1)?.endpoint).to.equal(server(4).endpoint);
    expect(await pendingRequests({ ...other, folder: client.folder })).to.deep.equal([
      {
        key: "deploy",
        request: "new custodians or policy",
        from: requested?.due,
        cancel: "keys rotate --cancel deploy",
      },
    ]);
    // No custodian can hide the request, or have it seem less urgent.
    const { status } = other.custodians;
    const lies = [
      { changes: [{ plan: new Uint8Array(1), users: [], due: 1 }] },
      { changes: [{ plan: encodePlan(before.plan), users: [], due: 9e9 }] },
    ];
    for (const lie of lies) {
      other.custodians.status = async (target, keyId) => ({
        ...(await status.call(other.custodians, target, keyId)),
        ...(target.endpoint === server(1).endpoint ? lie : {}),
      });
      const [pending] = await pendingRequests({ ...other, folder: client.folder });
      expect(pending?.from).to.equal(requested?.due);
    }
    other.custodians.status = status;
    // Another approval does not begin the delay anew.
    await approveRotation(other, before, replace(3, 4));
    await clock.advance((DELAY - 1) * 1_000);
    await approveAll(client, "deploy");
    expect((await inspectKey(other, before))[0]?.changes.map(({ due }) => due)).to.deep.equal([requested?.due]);
    await cancelChange(other, before);
    await clock.advance(1_000);
    expect(await codeOf(rotateKey(client, "deploy", replace(3, 4))), "cancelled").to.equal("custody-approval");
    // Approval and delay of one change do not count for another.
    await permit(before, replace(3, 4));
    expect(await codeOf(rotateKey(client, "deploy", replace(1, 4)))).to.equal("custody-approval");
    await permit(before, replace(1, 4));
    const third = await rotateKey(client, "deploy", replace(1, 4));
    expect(third.plan.custodians.map(({ pin }) => pin)).to.deep.equal([0, 3, 4].map((i) => server(i).identity.pin));
    await expectSigns(third);
  });

  it("accepts a new one in no other way", async () => {
    const before = await usableRecord(client.folder, "deploy");
    const stranger = await scratchFolder().then((path) => startCustodians(path, 1, [], clock));
    servers.push(...stranger);
    const user = client.folder.identity.pin;
    const { pin, endpoint } = { pin: server(1).identity.pin, endpoint: server(1).endpoint };
    const plan = {
      ...before.plan,
      version: before.plan.version + 1,
      previous: recordDigest(before),
      custodians: [...before.plan.custodians.slice(1), { pin, endpoint, shares: 1 }],
    };
    const own = { pin: server(3).identity.pin, endpoint: server(3).endpoint, shares: 1 };
    const strange = (one: Custodian, i: number): Custodian => ({ ...one, pin: new Uint8Array(32).fill(i + 1) });
    const join = encodeRunRequest({ plan: encodePlan(plan), step: 0, messages: [] });
    const joinAsNew = encodeRunRequest({
      plan: encodePlan(plan),
      step: 0,
      messages: [],
      attached: encodeRecord(before),
    });
    const staying = server(3).custodian;
    expect(await codeOf(staying?.run(join, user) as Promise<unknown>), "without a request").to.equal(
      "custody-approval",
    );
    expect(await codeOf(staying?.run(joinAsNew, user) as Promise<unknown>), "as if it had no share").to.equal(
      "custody-approval",
    );
    // For a record of the thief's own custodians, it would erase its shares in the end.
    const forged = { ...before, plan: { ...before.plan, custodians: before.plan.custodians.map(strange) } };
    const forgedPlan = encodePlan({
      ...plan,
      previous: recordDigest(forged),
      custodians: [...forged.plan.custodians, own],
    });
    const forgedJoin = encodeRunRequest({ plan: forgedPlan, step: 0, messages: [], attached: encodeRecord(forged) });
    expect(await codeOf(staying?.run(forgedJoin, user) as Promise<unknown>), "a forged record").to.equal(
      "custody-version",
    );
    expect(await codeOf(server(1).custodian?.run(join, user) as Promise<unknown>), "without the record").to.equal(
      "custody-version",
    );
    // A custodian that does not serve this client, and too few that stay.
    await permit(before, replace(0, 5));
    expect(await codeOf(rotateKey(client, "deploy", replace(0, 5)))).to.equal("custody-silent");
    const { without, custodians = [] } = replace(0, 1);
    const both = {
      without: [...without, server(3).identity.pin],
      custodians: [...custodians, ...(replace(0, 2).custodians ?? [])],
    };
    expect(await codeOf(rotateKey(client, "deploy", both))).to.equal("custody-change");
  });

  it("keeps its older shares until the new one has stored its own", async () => {
    const before = await usableRecord(client.folder, "deploy");
    await permit(before, replace(0, 1));
    const { coordination } = client.custodians;
    client.custodians.coordination = (...given) => {
      const real = coordination.apply(client.custodians, given);
      return {
        ...real,
        ask: async (custodian, step, messages) => {
          if (step === 4 && custodian === 2) throw new Error("away");
          return real.ask(custodian, step, messages);
        },
      };
    };
    expect(await codeOf(rotateKey(client, "deploy", replace(0, 1)))).to.equal("custody-silent");
    client.custodians.coordination = coordination;
    await expectSigns(before);
    const { record } = await completePending(client, "deploy");
    expect(record?.plan.custodians.at(-1)?.pin).to.deep.equal(server(1).identity.pin);
    await expectSigns(record as KeyRecord);
    const states = (await inspectKey(client, before)).map(({ state }) => state);
    expect(states, "the shares before").to.deep.equal(before.plan.custodians.map(() => "outdated"));
    expect(await keyFiles(server(0))).to.deep.equal([]);
  });

  it("takes part again after a change that was not completed", async () => {
    const before = await usableRecord(client.folder, "deploy");
    await permit(before, replace(1, 0));
    const { coordination } = client.custodians;
    client.custodians.coordination = (plan, previous) => {
      const real = coordination.call(client.custodians, plan, previous);
      return {
        ...real,
        ask: async (custodian, step, messages) => {
          if (step === 4 && plan.custodians[custodian]?.endpoint === server(4).endpoint) throw new Error("lost");
          return real.ask(custodian, step, messages);
        },
      };
    };
    expect(await codeOf(rotateKey(client, "deploy", replace(1, 0)))).to.equal("custody-silent");
    expect(await keyFiles(server(0)), "stored for the change").to.have.length(1);

    await permit(before, replace(4, 0));
    const next = await rotateKey(client, "deploy", replace(4, 0));
    client.custodians.coordination = coordination;
    expect(next.plan.custodians.map(({ pin }) => pin)).to.deep.equal([3, 1, 0].map((i) => server(i).identity.pin));
    await server(3).stop();
    await expectSigns(next);
    await server(3).start();
  });
});
