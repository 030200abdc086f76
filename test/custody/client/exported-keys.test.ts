/** Keys that other clients have exported, under a name that has a key already. */
import { join } from "node:path";

import { expect } from "chai";

import { ed, g1 } from "../../../src/base/crypto/group.js";
import { type KeyRecord, encodeRecord, recordDigest } from "../../../src/custody/core/record.js";
import { addRecord, exportedRecord } from "../../../src/custody/client/exported-keys.js";
import { inventedRecord } from "../core/directory-fixture.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { codeOf, keysClient } from "./custodian-servers.js";

describe("the record of another client's key", () => {
  after(removeScratchFolders);

  it("refuses an exported key record unless both public keys are valid", () => {
    const { plan, keys: invented } = inventedRecord([1, 1, 1], 2);
    const keys = { ...invented, ed25519: ed.encode(ed.base), bls: g1.encode(g1.base) };
    const infinity = Uint8Array.of(0xc0, ...new Uint8Array(47));
    for (const [field, forged] of [
      ["ed25519", { ...keys, ed25519: new Uint8Array(32) }],
      ["bls", { ...keys, bls: new Uint8Array(48).fill(0xa0) }],
      ["bls", { ...keys, bls: infinity }],
    ] as const) {
      expect(() => exportedRecord(encodeRecord({ plan, keys: forged })), field).to.throw(`record.${field}`);
    }
    expect(exportedRecord(encodeRecord({ plan, keys })).plan).to.deep.equal(plan);
  });

  it("replaces an imported key record only with a later version of the same key", async () => {
    const client = await keysClient(join(await scratchFolder(), "client"));
    const first = inventedRecord([1, 1, 1], 2);
    const { plan, keys } = first;
    const next: KeyRecord = { keys, plan: { ...plan, version: 2, previous: recordDigest(first) } };
    const add = (record: KeyRecord): Promise<unknown> => codeOf(addRecord(client, "deploy", record));
    expect(await add(first)).to.equal("it worked");
    for (const [what, forged] of Object.entries({
      "another kind": { keys, plan: { ...next.plan, kind: "prf" as const } },
      "another id": { keys, plan: { ...next.plan, keyId: new Uint8Array(16) } },
      "another customer": { keys, plan: { ...next.plan, customer: new Uint8Array(32) } },
      "another Ed25519 key": { ...next, keys: { ...keys, ed25519: new Uint8Array(32) } },
      "another BLS key": { ...next, keys: { ...keys, bls: new Uint8Array(48) } },
    })) {
      expect(await add(forged), what).to.equal("key-exists");
    }
    expect([await add(next), await add(first)]).to.deep.equal(["it worked", "key-exists"]);

    const unfinished = { receipts: [new Uint8Array(1)], custodians: plan.custodians };
    await client.folder.write("deploy", { record: next, pending: undefined, unfinished });
    expect(await add(next)).to.equal("it worked");
    expect((await client.folder.read("deploy")).unfinished, "what is left to do").not.to.equal(undefined);
    client.close();
  });
});
