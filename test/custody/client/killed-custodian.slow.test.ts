/** A custodian that is killed while it writes an entry of its log. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readdir, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import type { KeyRecord } from "../../../src/custody/core/record.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";
import { BUILT_SOURCES } from "../../tools.js";

const child = fileURLToPath(new URL("custodian-child.ts", import.meta.url));
const text = (content: string): Uint8Array => new TextEncoder().encode(content);

describe("a custodian that is killed while it writes its log", () => {
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[] = [];
  let killed: ChildProcess | undefined;

  afterEach(async () => {
    killed?.kill("SIGKILL");
    client.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  for (const isTorn of [false, true]) {
    it(`continues the chain, ${isTorn ? "without an entry that the disk lost" : "with the entry"}, and has sent no part`, async () => {
      const parent = await scratchFolder();
      const folder = join(parent, "killed");
      client = await keysClient(join(parent, "client"));
      const key = await generateTlsKey();
      await writeFile(`${folder}.key`, key);
      // The third entry, after the shares and one signature.
      killed = spawn(process.execPath, [...BUILT_SOURCES, child, folder, client.pin], {
        env: { ...process.env, SWARMKEEP_FAILPOINT: "journal.before-sync:3" },
        stdio: ["pipe", "pipe", "inherit"],
      });
      const gone = once(killed, "close");
      const [line] = (await once(killed.stdout as NodeJS.ReadableStream, "data")) as [Buffer];
      const endpoint = line.toString().trim();
      servers = await startCustodians(parent, 2, [client.pin]);
      const [stays, stops] = servers as [CustodianServer, CustodianServer];
      const { pin } = await tlsIdentity(Uint8Array.from(key));
      const settings = newKey(servers, 2, client.folder.identity.pin);
      const record: KeyRecord = await createKey(client, "deploy", {
        ...settings,
        custodians: [{ pin, endpoint, shares: 1 }, ...settings.custodians],
      });
      await stops.stop();
      await client.custodians.sign(record, text("first"));
      expect(await codeOf(client.custodians.sign(record, text("second")))).to.equal("custody-too-few");
      expect((await gone)[1]).to.equal("SIGKILL");

      if (isTorn) {
        const log = join(folder, "custody", "audit", Buffer.from(record.plan.keyId).toString("hex"));
        const [segment = ""] = await readdir(log);
        await truncate(join(log, segment), (await stat(join(log, segment))).size - 5);
      }
      const again = await CustodianServer.start(folder, [client.pin], undefined, key);
      servers.push(again);
      await stops.start();
      await stays.stop();
      const moved = record.plan.custodians.map((one) =>
        one.endpoint === endpoint ? { ...one, endpoint: again.endpoint } : one,
      );
      const current = { ...record, plan: { ...record.plan, custodians: moved } };
      // The digest of the record has changed with the address, so that custodians refuse it and have another entry.
      expect(await codeOf(client.custodians.sign(current, text("third")))).to.equal("custody-version");
      const { events, findings } = await auditKey(client, current);
      expect(findings.map(({ problem }) => problem)).to.deep.equal(["unreachable"]);
      const signed = events.filter(({ action }) => action === "sign").map(({ refusal }) => refusal);
      expect(signed).to.deep.equal([...(isTorn ? [""] : ["", ""]), "custody-version"]);
    });
  }
});
