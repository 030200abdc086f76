/** The logs of custodians on loopback: complete and merged, and what shows that a custodian changed its own. */
import { expect } from "chai";

import {
  type AuditHead,
  type ChainedEntry,
  decodeEntry,
  encodeEntry,
  firstHash,
  hashOfEntry,
  signHead,
} from "../../../src/custody/core/audit.js";
import type { ShownLog } from "../../../src/custody/core/audit-check.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { auditKey } from "../../../src/custody/client/audit.js";
import { deleteKey } from "../../../src/custody/client/changes.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { messageSigner } from "../../../src/custody/node/custodian.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { deleteApproved } from "./approving.js";
import { type CustodianServer, codeOf, keysClient, newKey, startCustodians } from "./custodian-servers.js";

const text = (content: string): Uint8Array => new TextEncoder().encode(content);

describe("the audit of a key in custody", () => {
  let servers: CustodianServer[];
  let client: Awaited<ReturnType<typeof keysClient>>;
  let other: typeof client;
  let record: KeyRecord;

  before(async () => {
    const parent = await scratchFolder();
    client = await keysClient(`${parent}/client`);
    other = await keysClient(`${parent}/other`);
    servers = await startCustodians(parent, 3, [client.pin]);
    const users = [client, other].map(({ folder }) => folder.identity.pin);
    record = await createKey(client, "deploy", newKey(servers, 2, users[0] as Uint8Array, { users, dailyLimit: 3 }));
  });
  after(async () => {
    client.close();
    other.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  /** An audit in which the first custodian shows `change` of its log, signed anew. */
  const auditOf = async (change: (log: readonly ChainedEntry["entry"][]) => readonly ChainedEntry["entry"][]) => {
    const [liar] = servers as [CustodianServer];
    const custodians = Object.create(client.custodians, {
      audit: {
        value: async (...[target, keyId]: Parameters<typeof client.custodians.audit>): Promise<ShownLog> => {
          const log = await client.custodians.audit(target, keyId);
          if (target.endpoint !== liar.endpoint) return log;
          let hash = firstHash(keyId);
          const entries = change(log.entries.map((one) => decodeEntry(one).entry)).map((entry) => {
            const encoded = encodeEntry({ previous: hash, entry });
            hash = hashOfEntry(encoded);
            return encoded;
          });
          const head: AuditHead = signHead(keyId, { sequence: entries.length, hash }, messageSigner(liar.identity));
          return { head, first: 1, entries };
        },
      },
    }) as typeof client.custodians;
    const { findings } = await auditKey({ ...client, custodians }, record);
    return findings.map(({ problem, custodian }) => `${problem} ${custodian?.endpoint === liar.endpoint}`);
  };

  it("lists who did what, by how many custodians, and what was refused", async () => {
    for (const one of [client, other]) await one.custodians.sign(record, text("release"));
    const stranger = await keysClient(await scratchFolder());
    expect(await codeOf(stranger.custodians.sign(record, text("forged")))).to.equal("custody-user");
    stranger.close();
    const { events, findings } = await auditKey(client, record);
    expect(findings).to.deep.equal([]);
    const [created, ...used] = events;
    expect(created).to.include({ action: "store-shares", version: 1 });
    expect(created?.custodians).to.have.length(3);
    const rows = used.map(({ action, user, refusal }) => [action, Buffer.from(user).toString("hex"), refusal]);
    // Within a second, the order of events at different custodians is not known.
    const signed = used.filter(({ refusal }) => refusal === "");
    expect(rows.filter(([, , refusal]) => refusal === "")).to.have.deep.members([
      ["sign", client.pin, ""],
      ["sign", other.pin, ""],
    ]);
    for (const event of signed) expect(event.custodians).to.have.length(2);
    expect(new Set(rows.filter(([, , refusal]) => refusal !== "").map((row) => row.join()))).to.deep.equal(
      new Set([["sign", stranger.pin, "custody-user"].join()]),
    );
    const none = await keysClient(await scratchFolder());
    expect((await auditKey(none, record)).findings.map(({ problem }) => problem)).to.deep.equal(
      Array(3).fill("unreachable"),
    );
    none.close();
  });

  it("goes on after a restart, and has deletions", async () => {
    const [first] = servers as [CustodianServer];
    await first.stop();
    await first.start();
    await deleteApproved(client, "deploy");
    await deleteKey(other, record, true);
    const { events, findings } = await auditKey(client, record);
    expect(findings).to.deep.equal([]);
    expect(events.slice(-2).map(({ action, custodians }) => [action, custodians.length])).to.deep.equal([
      ["request-deletion", 3],
      ["cancel-deletion", 3],
    ]);
  });

  it("finds a log that was cut, and one with omitted, reordered or altered entries", async () => {
    expect(await auditOf((log) => log)).to.deep.equal([]);
    expect(await auditOf((log) => log.slice(0, -1))).to.deep.equal(["truncated true"]);
    expect(
      await auditOf((log) =>
        log.toSpliced(1, 1, ...log.slice(1, 2).map((one) => ({ ...one, user: new Uint8Array(32) }))),
      ),
    ).to.include("fork true");
    expect(await auditOf((log) => [...log.slice(0, -2), ...log.slice(-2).toReversed()])).to.include("fork true");
    expect(await auditOf((log) => [...log.slice(1), ...log.slice(0, 1)])).to.include("fork true");
  });
});
