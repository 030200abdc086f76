/** Kills a custodian at each place where it writes or sends, while it coordinates a refresh of the shares, or takes part in one. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

import { expect } from "chai";

import type { KeyRecord } from "../../../src/custody/core/record.js";
import { generateTlsKey, tlsIdentity } from "../../../src/base/net/tls-identity.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { nativeSignatures } from "../../../src/base/runtime/device-signatures.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { CustodianServer, keysClient, newKey, startCustodians } from "./custodian-servers.js";
import { IS_LONG_RUN } from "../../long-run.js";
import { withoutDiskSynchronisation } from "../../savings.js";
import { BUILT_SOURCES } from "../../tools.js";

const CHILD = fileURLToPath(new URL("custodian-child.ts", import.meta.url));
const SOURCE = fileURLToPath(new URL("../../../src/base/runtime/atomic-file.ts", import.meta.url));
const FAILPOINTS = [...readFileSync(SOURCE, "utf8").matchAll(/failpoint\("([^"]+)"\)/g)].map(([, name]) => name);
/** Those of its log, and of the requests that it gets or sends. */
const OTHERS = {
  coordinate: ["client.before-send", "client.after-answer"],
  serve: [
    "journal.before-write",
    "journal.before-sync",
    "journal.after-sync",
    "server.before-handle",
    "server.before-send",
  ],
};
/** One place for each kind of effect: a new file, a request, an erasure, an entry of the log, and an answer. */
const SHORT_FORM = {
  coordinate: ["atomic-file.after-rename", "client.after-answer"],
  serve: ["atomic-file.after-erase", "journal.before-sync", "server.before-send"],
};
const MESSAGE = new TextEncoder().encode("a message");
/** After `TURN` seconds another attempt begins. */
const [REFRESH, TURN] = [7_200, 301];

describe("a custodian that is killed", () => {
  withoutDiskSynchronisation();
  let ahead = 0;
  let path: string;
  let port = "0";
  let key: Uint8Array;
  /** The killed custodian, in this process. */
  let restarted: CustodianServer | undefined;
  let client: Awaited<ReturnType<typeof keysClient>>;
  let servers: CustodianServer[];
  let first: KeyRecord;
  let current: KeyRecord;
  const children: ChildProcess[] = [];

  /** Starts it, and waits until it serves or is gone. */
  async function start(task: "coordinate" | "serve", failpoint?: string): Promise<ChildProcess> {
    const env = { ...process.env, ...(failpoint !== undefined && { SWARMKEEP_FAILPOINT: failpoint }) };
    const words = [...BUILT_SOURCES, CHILD, join(path, "killed"), client.pin, port, String(ahead)];
    if (task === "coordinate") words.push("--look");
    const child = spawn(process.execPath, words, { env, stdio: ["pipe", "pipe", "inherit"] });
    children.push(child);
    const served = once(child.stdout, "data").then(([line]: unknown[]) => {
      port = String(line).trim().split(":")[1] as string;
    });
    await Promise.race([served, once(child, "close")]);
    return child;
  }

  async function end(child: ChildProcess): Promise<void> {
    if (child.exitCode !== null || child.signalCode !== null) return;
    const closed = once(child, "close");
    child.stdin?.end();
    await closed;
  }

  /** Another custodian looks after the key in its turn, until there is a new version. */
  async function refreshByAnother(): Promise<void> {
    for (let i = 0; i < 5; i++) {
      await servers[0]?.caretaker?.look();
      const next = await client.custodians.successor(current);
      if (next !== undefined) return void (current = next.record);
      ahead += TURN * 1_000;
    }
    throw new Error("the shares were not replaced");
  }

  before(async () => {
    path = await scratchFolder();
    client = await keysClient(join(path, "client"));
    servers = await startCustodians(path, 2, [client.pin], { now: () => Date.now() + ahead });
    key = await generateTlsKey();
    await writeFile(join(path, "killed.key"), key);
    const { pin } = await tlsIdentity(Uint8Array.from(key));
    const child = await start("serve");
    const { custodians, ...others } = newKey(servers, 2, client.folder.identity.pin);
    const killed = { pin, endpoint: `127.0.0.1:${port}`, shares: 1 };
    const mandate = { standby: [], silence: 366 * 86_400, refresh: REFRESH };
    current = first = await createKey(client, "key", { ...others, custodians: [killed, ...custodians], mandate });
    await end(child);
  });
  afterEach(() => restarted?.stop());
  after(async () => {
    for (const child of children) await end(child);
    client.close();
    for (const one of servers) await one.stop();
    await removeScratchFolders();
  });

  it("has only existing places in the short form", () => {
    for (const task of ["coordinate", "serve"] as const)
      expect([...FAILPOINTS, ...OTHERS[task]]).to.include.members(SHORT_FORM[task]);
  });

  for (const task of ["coordinate", "serve"] as const) {
    for (const [i, name] of [...FAILPOINTS, ...OTHERS[task]].entries()) {
      if (!IS_LONG_RUN && !SHORT_FORM[task].includes(name as string)) continue;
      it(`at ${name} while it ${task === "coordinate" ? "coordinates" : "takes part"} goes on with its shares`, async () => {
        const { version } = current.plan;
        ahead += 2 * REFRESH * 1_000;
        // A refresh replaces several files, removes one, and adds one entry to the log.
        const child = await start(task, `${name}:${/erase$|^journal/.test(name ?? "") ? 1 : 1 + (i % 3)}`);
        const closed = once(child, "close");
        // It takes part in what another one coordinates, which fails without it unless all have stored their shares.
        if (task === "serve") await refreshByAnother().catch(() => undefined);
        if (child.signalCode === null) await closed;
        expect(child.signalCode).to.equal("SIGKILL");

        const lead = ahead;
        const clock = { now: () => Date.now() + lead };
        restarted = await CustodianServer.start(join(path, "killed"), [client.pin], clock, key, Number(port));
        if (current.plan.version === version) await refreshByAnother();
        const signature = await client.custodians.sign(current, MESSAGE);
        expect(nativeSignatures.verifyEd25519(first.keys.ed25519, MESSAGE, signature)).to.equal(true);
        // Also with its share, without that of another one.
        await servers[1]?.stop();
        const own = await client.custodians.sign(current, MESSAGE);
        expect(nativeSignatures.verifyEd25519(first.keys.ed25519, MESSAGE, own)).to.equal(true);
        await servers[1]?.start();
      });
    }
  }
});
