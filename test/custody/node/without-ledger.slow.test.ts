/** A validator and two gateways that start as custodians while their chain cannot be reached. */
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import { type Target, custodianText } from "../../../src/custody/core/mandate.js";
import { createClient } from "../../../src/base/net/client.js";
import { parseEndpoint } from "../../../src/base/net/endpoint.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { createKey, rotateKey } from "../../../src/custody/client/custody-keys.js";
import { deleteKey } from "../../../src/custody/client/changes.js";
import { newKeyOf } from "../../../src/custody/client/new-key.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { PATH } from "../../../src/committee/core/api.js";
import { FakeClock } from "../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { type Logger, silentLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { startValidator } from "../../../src/daemon/daemon.js";
import { initialiseValidator, openKeys } from "../../../src/daemon/settings.js";
import { startHolder } from "../../../src/daemon/holder.js";
import { initialiseHolder, openHolder } from "../../../src/daemon/holder-folder.js";
import { withLog } from "../../contracts/attestation-log-fixture.js";
import { Proxy } from "../../ledger/support/proxy.js";
import { serve } from "../../ledger/support/serve.js";
import { eventually } from "../../e2e/waiting.js";
import { deleteApproved } from "../client/approving.js";
import { PASSPHRASE, codeOf, keysClient } from "../client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";

const MESSAGE = new TextEncoder().encode("a message");

/** A log, and promises for its messages. */
function watchedLog(): { readonly log: Logger; logged(message: string): Promise<void> } {
  const events = new EventTarget();
  const info = (...given: readonly unknown[]): void => void events.dispatchEvent(new Event(String(given.at(-1))));
  return {
    log: Object.assign(Object.create(silentLogger) as Logger, { info }),
    logged: (message) => new Promise((resolve) => events.addEventListener(message, () => resolve())),
  };
}

describe("custodians that start while the chain cannot be reached", () => {
  const stops: (() => unknown)[] = [];
  after(async () => {
    for (const stop of stops.toReversed()) await stop();
    await removeScratchFolders();
  });

  it("create, use, rotate and delete keys, and go on when it is back", async () => {
    const { mesh } = await withLog(await network.create());
    const served = await serve(mesh.on.provider);
    stops.push(() => served.close());
    const proxy = await new Proxy(served.url).start();
    stops.push(() => proxy.stop());
    const anchor = await mesh.anchor.getAddress();
    const file = { ...TEST_MESH, meshId: getBytes(mesh.meshId), anchor, deployedBlock: 0, rpc: [proxy.url] };
    const path = await scratchFolder();
    const client = await keysClient(join(path, "client"));
    stops.push(() => client.close());
    const [sidePort = 0, ...ports] = await freePorts(4);
    await proxy.stop();

    const clock = new FakeClock(Date.now());
    const targets: Target[] = [];
    const starting: Promise<{ stop(): Promise<void> }>[] = [];
    const deleted: Promise<void>[] = [];
    for (const [i, port] of ports.entries()) {
      const endpoint = `127.0.0.1:${port}`;
      const folder = await openDataFolder(join(path, `custodian-${i}`), i === 0 ? "validator" : "holder");
      stops.push(() => folder.close());
      const { log, logged } = watchedLog();
      const serving = logged("serving custody keys without the ledger");
      deleted.push(logged("custody keys deleted"));
      const shared = { listen: endpoint, endpoint, customers: [client.pin] };
      if (i === 0) {
        const settings = { ...shared, scope: "geo:eu", sidePort };
        await initialiseValidator(folder, PASSPHRASE, { settings, cost: LIGHT_KDF });
        const keys = await openKeys(folder, PASSPHRASE);
        starting.push(startValidator({ folder, keys, settings, mesh: file, log, clock }));
        targets.push({ pin: keys.tls.pin, endpoint });
      } else {
        const { pin } = await initialiseHolder(folder, PASSPHRASE, { ...shared, quotaBytes: 1 }, LIGHT_KDF);
        starting.push(startHolder({ folder, ...(await openHolder(folder, PASSPHRASE)), mesh: file, log, clock }));
        targets.push({ pin, endpoint });
      }
      await Promise.race([serving, ...starting]);
    }
    let back: Promise<unknown> | undefined;
    const returned = async () => {
      await (back ??= proxy.start());
      return Promise.all(starting);
    };
    stops.push(async () => Promise.all((await returned()).map((one) => one.stop())));

    const key = newKeyOf({ custodians: targets.map(custodianText) }, client.folder.identity.pin);
    await createKey(client, "kept", key);
    const kept = await rotateKey(client, "kept", { without: [] });
    expect(isSignature(kept, MESSAGE, await client.custodians.sign(kept, MESSAGE))).to.equal(true);
    const { pin, endpoint } = targets[0] as Target;
    const device = createClient({ endpoint: parseEndpoint(endpoint), trust: { kind: "pin", pin } });
    stops.push(() => device.close());
    // The three share one thread, so that the rotation may have made the server shed load.
    const refusal = await eventually("it sheds no load", async () => {
      const code = await codeOf(device.request({ method: "GET", path: PATH.status }));
      return code === "overloaded" ? undefined : code;
    });
    expect(refusal).to.equal("ledger-away");
    // The validator's folder has never read the ledger.
    const health = async (): Promise<unknown> => (await fetch(`http://127.0.0.1:${sidePort}/health`)).json();
    expect(await health()).to.nested.include({ ok: false, cause: "ledger", "endpoints[0].state": "unreachable" });

    const gone = await createKey(client, "gone", { ...key, policy: { ...key.policy, deletionDelay: 3_600 } });
    // Neither a clock that is behind at the request nor one that is ahead later ends the time in which it can be cancelled.
    const now = clock.now();
    clock.set(now - 7_200_000);
    const due = await deleteApproved(client, "gone");
    expect(due).to.be.closeTo(Math.floor(now / 1000) + 3_600, 2);
    clock.set(now + 365 * 86_400_000);
    await clock.advance(10_000);
    // Unlike a status, a repeated request waits for an erasure that has begun.
    expect(await deleteKey(client, gone, false)).to.equal(due);
    clock.set(now);
    for (const one of gone.plan.custodians)
      expect((await client.custodians.status(one, gone.plan.keyId)).records).to.have.lengthOf(1);
    clock.set(now + 365 * 86_400_000);
    await clock.advance(3_700_000);
    await Promise.all(deleted);
    clock.set(now + 3_700_000);
    expect((await client.custodians.status(targets[0] as Target, gone.plan.keyId)).records).to.deep.equal([]);

    await returned();
    expect((await rotateKey(client, "kept", { without: [] })).plan.version).to.equal(3);
    expect(await health()).to.have.property("lostRevocations");
  });
});
