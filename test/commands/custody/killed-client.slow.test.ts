/** Kills the client at each place where it writes or sends, while it coordinates the replacement of a key's shares. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import { createKey, inspectKey, rotateKey, storedRecord } from "../../../src/custody/client/custody-keys.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import {
  type CustodianServer,
  PASSPHRASE,
  keysClient,
  newKey,
  startCustodians,
} from "../../custody/client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeep } from "../../cli/command-line.js";
import { IS_LONG_RUN } from "../../long-run.js";

const MESSAGE = new TextEncoder().encode("a message");
const SOURCE = fileURLToPath(new URL("../../../src/base/runtime/atomic-file.ts", import.meta.url));
/** The client erases no file. */
const WRITES = [...readFileSync(SOURCE, "utf8").matchAll(/failpoint\("([^"]+)"\)/g)]
  .map(([, name = ""]) => name)
  .filter((name) => !name.endsWith("erase"));
/**
 * A rotation writes the key's file three times. It sends each of three custodians eight requests: the last three have them store their
 * shares, store the key's label, and erase older shares. The short form has every second kill at a write.
 */
const FAILPOINTS = [
  ...WRITES.map((name, i) => `${name}:${1 + (i % 3)}`).filter((_, i) => IS_LONG_RUN || i % 2 === 0),
  "client.before-send:17",
  "client.after-answer:22",
];

describe("a client that is killed while it replaces the shares of a key", () => {
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[] = [];
  let first: KeyRecord;

  before(async () => {
    const path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 3, [client.pin]);
    first = await createKey(client, "deploy", newKey(servers, 2, client.folder.identity.pin));
  });
  after(async () => {
    client?.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  for (const failpoint of FAILPOINTS) {
    it(`at ${failpoint} can use the key, and rotate it again`, async () => {
      const environment = { SWARMKEEP_PASSPHRASE: PASSPHRASE, SWARMKEEP_FAILPOINT: failpoint };
      const { code, stderr } = await swarmkeep(["keys", "rotate", "deploy", "--data", client.folder.path], environment);
      expect(code, stderr).to.equal(null);
      const signature = await client.custodians.sign(await storedRecord(client.folder, "deploy"), MESSAGE);
      expect(isSignature(first, MESSAGE, signature)).to.equal(true);

      const next = await client.folder.alone(() => rotateKey(client, "deploy", { without: [] }));
      expect((await inspectKey(client, next)).map(({ state }) => state)).to.deep.equal(Array(3).fill("current"));
      for (const target of next.plan.custodians) {
        expect((await client.custodians.status(target, next.plan.keyId)).records, "versions").to.have.length(1);
      }
    });
  }
});
