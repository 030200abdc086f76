/** Numbers of shares that the client derives from its trust, for new keys and when they are dealt anew. */
import { join } from "node:path";

import { expect } from "chai";

import type { KeyRecord } from "../../../src/custody/core/record.js";
import { type WeightInputs, weighCustodians } from "../../../src/custody/core/weights.js";
import { newKeyFor } from "../../../src/custody/client/choosing.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { custodianText } from "../../../src/custody/core/mandate.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { weighingOf } from "../../../src/custody/client/weighing.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { permit } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, startCustodians } from "./custodian-servers.js";

const MESSAGE = new TextEncoder().encode("a message");
const sharesOf = ({ plan }: KeyRecord): number[] => plan.custodians.map(({ shares }) => shares);

describe("a key with more shares than custodians", () => {
  const clock = new FakeClock();
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[] = [];
  let first: KeyRecord;

  const target = (i: number) => {
    const { identity, endpoint } = servers[i] as CustodianServer;
    return { pin: identity.pin, endpoint, shares: 1 };
  };
  const replayed = async (record: KeyRecord): Promise<number[]> =>
    weighCustodians((await weighingOf(client.folder, "deploy", record.plan)) as WeightInputs).map(
      ({ shares }) => shares,
    );

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 5, [client.pin], clock);
  });
  after(async () => {
    client?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("gives more to the custodian that is trusted most", async () => {
    client.custodians.trust?.note(target(2).pin, { kind: "correct", milliseconds: 1 });
    const custodians = [0, 1, 2, 3].map((i) => custodianText(target(i)));
    first = await createKey(client, "deploy", await newKeyFor(client, "deploy", { custodians, shares: 5 }));
    expect([first.plan.threshold, sharesOf(first)]).to.deep.equal([3, [1, 1, 2, 1]]);
    expect(await replayed(first)).to.deep.equal(sharesOf(first));
    const byHand = { custodians: [...custodians.slice(1), `${custodians[0]},2`], shares: 5 };
    expect(await codeOf(newKeyFor(client, "other", byHand))).to.equal("which-shares");
  });

  it("adapts the numbers when its custodians change, and keeps those that were approved although trust moves on", async () => {
    client.custodians.trust?.note(target(2).pin, { kind: "wrong" });
    expect(await codeOf(rotateKey(client, "deploy", { without: [], shares: 5 }))).to.equal("custody-approval");
    client.custodians.trust?.note(target(3).pin, { kind: "correct", milliseconds: 1 });
    const rotation = { without: [target(0).pin], custodians: [target(4)] };
    await permit(client, "deploy", rotation, clock);
    expect(await replayed(first), "the version in force").to.deep.equal([1, 1, 2, 1]);
    client.custodians.trust?.note(target(3).pin, { kind: "failed" });
    client.custodians.trust?.note(target(4).pin, { kind: "correct", milliseconds: 1 });
    const second = await rotateKey(client, "deploy", rotation);
    expect(sharesOf(second)).to.deep.equal([1, 1, 2, 1]);
    expect(second.plan.custodians[2]?.pin).to.deep.equal(target(3).pin);
    expect(isSignature(first, MESSAGE, await client.custodians.sign(second, MESSAGE))).to.equal(true);
  });
});
