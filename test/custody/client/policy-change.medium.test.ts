/** Changes of a key's policy, and a custodian with a damaged file, on loopback. */
import { readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { type Custodian, needsApproval } from "../../../src/custody/core/plan.js";
import { cancelChange } from "../../../src/custody/client/changes.js";
import { type Rotation, approveRotation, createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { newKeyOf } from "../../../src/custody/client/new-key.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { approveAll, permit } from "./approving.js";
import {
  type CustodianServer,
  REVOKED_DEVICE,
  codeOf,
  keysClient,
  newKey,
  startCustodians,
} from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const DELAY = 7_200;

describe("the policy of a key in custody", () => {
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 3, [client.pin], clock);
  });
  after(async () => {
    client.close();
    other.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("changes only after an approval and then the delay of the policy in force, and can be stopped until then", async () => {
    const users = [client, other].map(({ folder }) => folder.identity.pin);
    const key = newKey(servers, 2, users[0] as Uint8Array, { users, dailyLimit: 1, deletionDelay: DELAY });
    const first = await createKey(client, "deploy", key);
    // The next policy's shorter delay does not count.
    const looser: Rotation = { without: [], policy: { dailyLimit: 0, deletionDelay: 3_600 } };
    const attempt = (): Promise<unknown> => codeOf(rotateKey(client, "deploy", looser));

    expect(await attempt()).to.equal("custody-approval");
    await clock.advance(DELAY * 1_000);
    expect(await attempt(), "the delay alone").to.equal("custody-approval");
    expect(await codeOf(approveRotation(other, first, looser)), "a user").to.equal("custody-approver");
    await approveAll(client, "deploy");
    await clock.advance((DELAY - 1) * 1_000);
    expect(await attempt(), "the approval alone").to.equal("custody-approval");
    await cancelChange(other, first);
    await clock.advance(1_000);
    expect(await attempt(), "cancelled").to.equal("custody-approval");

    await approveAll(client, "deploy", 2);
    await clock.advance(DELAY * 1_000);
    const second = await rotateKey(client, "deploy", looser);
    expect(second.plan.policy).to.deep.equal({ ...first.plan.policy, ...looser.policy });
    expect(second.keys.ed25519).to.deep.equal(first.keys.ed25519);
    for (let i = 0; i < 2; i++) expect(await client.custodians.sign(second, MESSAGE)).to.have.length(64);
  });

  it("changes only with as many approvals as its operations take, and keeps them through a refresh", async () => {
    const users = [client.folder.identity.pin, other.folder.identity.pin, new Uint8Array(32).fill(7)];
    const key = newKey(servers, 2, users[0] as Uint8Array, { users, approvals: 2 });
    expect((await createKey(client, "strict", key)).plan.policy.approvers).to.have.length(3);
    const looser = { without: [], policy: { approvals: 0 } };
    await permit(client, "strict", looser, clock);
    expect(await codeOf(rotateKey(client, "strict", looser))).to.equal("custody-approval");
    await approveAll(client, "strict", 3);
    await rotateKey(client, "strict", { without: [] });
    await clock.advance(3_600_000);
    expect((await rotateKey(client, "strict", looser)).plan.version).to.equal(3);
  });

  it("protects the addresses and devices of custodians too", async () => {
    const { plan } = await createKey(client, "placed", newKey(servers, 2, client.folder.identity.pin));
    const first = plan.custodians[0] as Custodian;
    for (const change of [{ endpoint: first.endpoint.replace("127.0.0.1", "localhost") }, { device: 5 }]) {
      const next = { ...plan, custodians: plan.custodians.with(0, { ...first, ...change }) };
      expect(needsApproval(next, plan), JSON.stringify(change)).to.equal(true);
    }
    const rotation = { without: [], custodians: [{ ...first, device: 5 }] };
    expect(await codeOf(rotateKey(client, "placed", rotation))).to.equal("custody-approval");
  });

  it("has a gateway replaced whose device it names, once that is revoked", async () => {
    const spare = await startCustodians(join(await scratchFolder(), "spare"), 1, [client.pin], clock);
    try {
      const [revoked, ...others] = [...servers, ...spare].map(
        ({ identity, endpoint }, i) => `${Buffer.from(identity.pin).toString("hex")}@${endpoint}#${REVOKED_DEVICE + i}`,
      );
      const settings = { custodians: [revoked as string, ...others.slice(0, 2)], standby: others.slice(2) };
      const first = await createKey(client, "gateways", newKeyOf(settings, client.folder.identity.pin));
      await servers[1]?.caretaker?.look();
      const { custodians } = (await client.custodians.successor(first))?.record.plan ?? {};
      expect(custodians?.map(({ device }) => (device ?? 0) - REVOKED_DEVICE)).to.deep.equal([3, 1, 2]);
    } finally {
      await spare[0]?.stop();
    }
  });

  it("does not concern a custodian's other keys if the file of one is damaged", async () => {
    const [server] = servers as [CustodianServer];
    const keys = join(server.folder, "custody", "keys");
    const [damaged] = await readdir(keys);
    const record = await createKey(client, "other", newKey(servers, 2, client.folder.identity.pin));
    await server.stop();
    await writeFile(join(keys, damaged as string), "damaged");
    await server.start();
    await servers[1]?.stop();
    expect(await client.custodians.sign(record, MESSAGE)).to.have.length(64);
  });
});
