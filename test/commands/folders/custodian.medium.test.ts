/** Keys in custody after the folders of their client and of a custodian were restored. */
import { join } from "node:path";

import { expect } from "chai";

import { createKey } from "../../../src/custody/client/custody-keys.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import {
  type CustodianServer,
  PASSPHRASE,
  keysClient,
  newKey,
  openKeysClient,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { json } from "./roles.js";

describe("a key in custody", () => {
  let servers: CustodianServer[] = [];
  after(async () => {
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("signs for a restored client, with the share of a restored custodian", async () => {
    const top = await scratchFolder();
    const [folder, file] = [join(top, "client"), join(top, "backup")];
    const client = await keysClient(folder);
    servers = await startCustodians(top, 3, [client.pin]);
    const [restored, other] = servers as [CustodianServer, CustodianServer];
    const created = await createKey(client, "deploy", newKey(servers, 2, client.folder.identity.pin)).finally(() =>
      client.close(),
    );
    for (const path of [folder, restored.folder]) {
      await json(["backup", "--data", path, "--out", file], PASSPHRASE);
      if (path === restored.folder) await restored.stop();
      await json(["restore", file, "--data", path, "--replace"], PASSPHRASE);
    }
    await restored.start();
    await other.stop();
    const again = await openKeysClient(folder, PASSPHRASE);
    const { record } = await again.folder.read("deploy");
    const message = Uint8Array.of(1);
    const signature = await again.custodians.sign(record ?? expect.fail(), message).finally(() => again.close());
    expect(isSignature(created, message, signature)).to.equal(true);
  });
});
