/** Several versions of a key with the same number, which a thief of the client or a dishonest custodian has had stored. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";

import { expect } from "chai";

import { dealKey, storeKey } from "../../../src/custody/core/ceremony.js";
import { type KeyPlan, customerNonce, encodePlan } from "../../../src/custody/core/plan.js";
import { type KeyRecord, recordDigest } from "../../../src/custody/core/record.js";
import { encodeRunRequest } from "../../../src/custody/core/requests.js";
import { type CompleteRecord, mandatedPlan } from "../../../src/custody/core/succession.js";
import { CustodianClient } from "../../../src/custody/client/custodian-client.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { permit } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const REFRESH = 7_200;

async function complete(by: CustodianClient, plan: KeyPlan, previous: KeyRecord): Promise<CompleteRecord> {
  const coordination = by.coordination(plan, previous);
  const agreed = await dealKey({ plan, previous }, coordination);
  return { record: agreed.record, receipts: await storeKey(agreed, coordination) };
}

describe("rival versions of a key", () => {
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: typeof client;
  let liar: CustodianClient;
  let servers: CustodianServer[] = [];

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    other = await keysClient(join(path, "other"));
    servers = await startCustodians(path, 3, [client.pin], clock);
    liar = new CustodianClient((servers[0] as CustodianServer).identity);
  });
  after(async () => {
    for (const one of [client, other, liar]) one?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("do not let a thief of the client destroy the key by leaving each custodian with another one", async () => {
    const first = await createKey(client, "split", newKey(servers, 2, client.folder.identity.pin));
    const rivals: CompleteRecord[] = [];
    for (const time of [2, 3, 1]) {
      const plan = {
        ...first.plan,
        version: 2,
        previous: recordDigest(first),
        nonce: customerNonce(time, randomBytes),
      };
      rivals.push(await complete(client.custodians, plan, first));
    }
    for (const [i, target] of first.plan.custodians.entries()) {
      const { record, receipts } = rivals[i] as CompleteRecord;
      await client.custodians.finish(target, record, receipts);
    }
    const returning = new CustodianClient(client.folder.identity);
    expect(await codeOf(returning.sign(first, MESSAGE).finally(() => returning.close()))).to.equal("it worked");
  });

  it("do not let a custodian keep a former policy in force by a refresh that it has withheld", async () => {
    const users = [client, other].map(({ folder }) => folder.identity.pin);
    const key = newKey(servers, 2, client.folder.identity.pin, { users });
    const first = await createKey(client, "kept", {
      ...key,
      mandate: { standby: [], silence: 86_400, refresh: REFRESH },
    });
    await clock.advance(1_000 * REFRESH);
    const refresh = mandatedPlan(first, new Map(), new Uint8Array(16).fill(0x7f));
    const withheld = await complete(liar, refresh, first);

    const withoutOther = { without: [], policy: { users: [] } };
    await permit(client, "kept", withoutOther, clock);
    const second = await rotateKey(client, "kept", withoutOther);
    expect(second.plan.version).to.equal(withheld.record.plan.version);
    expect(await codeOf(other.custodians.sign(withheld.record, MESSAGE))).to.equal("custody-version");
    // A client that has followed the refresh finds the customer's version.
    expect(await codeOf(client.custodians.sign(withheld.record, MESSAGE))).to.equal("it worked");

    await clock.advance(1_000 * REFRESH);
    const asCustomer = mandatedPlan(second, new Map(), customerNonce(Date.now(), randomBytes));
    const body = encodeRunRequest({ plan: encodePlan(asCustomer), step: 0, messages: [] });
    const [one, two] = servers as [CustodianServer, CustodianServer];
    expect(await codeOf(two.custodian?.run(body, one.identity.pin) as Promise<unknown>)).to.equal("custody-mandate");
  });
});
