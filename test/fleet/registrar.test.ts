import { expect } from "chai";
import { network } from "hardhat";

import type { BatchFolder } from "../../src/fleet/batch-folder.js";
import { appendBatch, nextBase, registerFleet } from "../../src/fleet/registrar.js";
import { type MeshLedger, withSender } from "../../src/committee/client/ledger.js";
import type { TransactionSender } from "../../src/ledger/sender.js";
import { SCOPES, openMesh } from "../contracts/mesh.js";
import { type Served, serve } from "../ledger/support/serve.js";
import { REGISTRAR, openLedger } from "../committee/client/mesh-ledger.js";

const POLICY = { scopes: SCOPES, maximumLifetime: 3_600, quota: 4, joinMethods: 1, graceSeconds: 600 };

/** The fields of a batch that its registration reads. */
function batchAt(base: number, root: number): BatchFolder {
  const facts = { manifestRoot: new Uint8Array(32).fill(root), base, count: 3 };
  // No device has a pre-shared key.
  const someRecords = async () => new Uint8Array();
  return { facts, someRecords, save: async (saved: object) => ({ facts: saved }) } as unknown as BatchFolder;
}

describe("a registrar on the ledger", () => {
  let ledger: MeshLedger;
  let served: Served;
  let send: <T>(work: (sender: TransactionSender) => Promise<T>) => Promise<T>;

  before(async () => {
    const mesh = await openMesh(await network.create());
    served = await serve(mesh.on.provider);
    ledger = await openLedger(mesh, [served.url]);
    send = (work) => withSender(ledger.endpoint, REGISTRAR, work);
  });

  after(async () => {
    ledger.close();
    await served.close();
  });

  it("registers a fleet and appends a batch, each once however often it is asked", async () => {
    const first = batchAt(await nextBase(ledger), 1);
    const registered = await send((sender) => registerFleet(ledger, sender, first, { policy: POLICY }));
    expect(registered.receipt).to.not.equal(undefined);
    const again = await send((sender) => registerFleet(ledger, sender, first, { policy: POLICY }));
    expect(again).to.deep.include({ fleetId: registered.fleetId, receipt: undefined });

    const second = batchAt(await nextBase(ledger), 2);
    const { fleetId } = await send((sender) => appendBatch(ledger, sender, second, registered.fleetId));
    expect(fleetId).to.equal(registered.fleetId);
    expect((await send((sender) => appendBatch(ledger, sender, second, fleetId))).receipt).to.equal(undefined);
  });

  it("refuses a batch whose indexes another one has taken", async () => {
    const late = batchAt(0, 3);
    const error: unknown = await send((sender) => appendBatch(ledger, sender, late, 1)).catch(
      (thrown: unknown) => thrown,
    );
    expect(error).to.have.property("code", "base-moved");
  });
});
