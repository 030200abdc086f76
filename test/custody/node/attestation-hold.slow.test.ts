/** Gateways that run as custodians and follow a chain in this process, on which one of them is put on hold for its attestation. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes } from "ethers";
import { network } from "hardhat";

import { type Target, custodianText } from "../../../src/custody/core/mandate.js";
import type { KeyRecord } from "../../../src/custody/core/record.js";
import { freePorts } from "../../../src/base/net/free-ports.js";
import { createKey } from "../../../src/custody/client/custody-keys.js";
import { newKeyOf } from "../../../src/custody/client/new-key.js";
import { isSignature } from "../../../src/custody/client/signatures.js";
import { DeadlineTable } from "../../../src/attestation/core/attestation-deadlines.js";
import { FakeClock, systemClock } from "../../../src/base/runtime/clock.js";
import { openDataFolder } from "../../../src/base/runtime/data-folder.js";
import { silentLogger } from "../../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../../src/base/runtime/sealed-file.js";
import { startHolder } from "../../../src/daemon/holder.js";
import { initialiseHolder, openHolder } from "../../../src/daemon/holder-folder.js";
import { enforce, logDeadlines, withLog } from "../../contracts/attestation-log-fixture.js";
import { Proxy } from "../../ledger/support/proxy.js";
import { serve } from "../../ledger/support/serve.js";
import { PASSPHRASE, keysClient } from "../client/custodian-servers.js";
import { removeScratchFolders, scratchFolder } from "../../base/runtime/scratch.js";
import { TEST_MESH } from "../../base/runtime/test-mesh-file.js";

const MESSAGE = new TextEncoder().encode("a message");
const DEVICES = [3, 4, 5, 6];
const HELD = 4;
/** Longer than the clock of this test runs. */
const SILENCE = 365 * 86_400;
const PATIENCE = 100_000;

describe("a custodian that fails its attestation", () => {
  const stops: (() => unknown)[] = [];
  after(async () => {
    for (const stop of stops.toReversed()) await stop();
    await removeScratchFolders();
  });

  it("is replaced without a person once the ledger has its hold, under the same public key", async () => {
    const { mesh, log } = await withLog(await network.create());
    const { provider, networkHelpers } = mesh.on;
    await log.connect(mesh.registrar).changePolicy(1, "0x821901");
    const served = await serve(provider);
    stops.push(() => served.close());
    const proxy = await new Proxy(served.url).start();
    stops.push(() => proxy.stop());
    const file = {
      ...TEST_MESH,
      meshId: getBytes(mesh.meshId),
      anchor: await mesh.anchor.getAddress(),
      deployedBlock: 0,
      rpc: [proxy.url],
      attestationLog: await log.getAddress(),
    };
    const path = await scratchFolder();
    const client = await keysClient(join(path, "client"));
    stops.push(() => client.close());

    const clock = new FakeClock(Date.now());
    const ports = await freePorts(DEVICES.length);
    const targets: Target[] = [];
    for (const [i, device] of DEVICES.entries()) {
      const endpoint = `127.0.0.1:${ports[i]}`;
      const folder = await openDataFolder(join(path, `gateway-${device}`), "holder");
      stops.push(() => folder.close());
      const settings = { listen: endpoint, endpoint, quotaBytes: 1, customers: [client.pin] };
      const { pin } = await initialiseHolder(folder, PASSPHRASE, settings, LIGHT_KDF);
      const opened = await openHolder(folder, PASSPHRASE);
      const holder = await startHolder({ folder, ...opened, mesh: file, log: silentLogger, clock });
      stops.push(() => holder.stop());
      targets.push({ pin, endpoint, device });
    }
    const named = targets.map(custodianText);
    const settings = { custodians: named.slice(0, 3), standby: named.slice(3), silence: SILENCE };
    const first = await createKey(client, "deploy", newKeyOf(settings, client.folder.identity.pin));

    // A failed record has its own time as deadline.
    const now = await networkHelpers.time.latest();
    const table = new DeadlineTable().after(
      DEVICES.map((index) => ({
        index,
        fleetId: 1,
        term: 1,
        issued: now,
        deadline: index === HELD ? now : now + 9_000,
      })),
    );
    await logDeadlines(mesh, log, table);
    await enforce(mesh, log, table);
    expect(await Promise.all(DEVICES.map((index) => log.isHeld(index)))).to.deep.equal([false, true, false, false]);
    await networkHelpers.mine(100);

    const sharesOfHeld = (): Promise<string[]> => readdir(join(path, `gateway-${HELD}`, "custody", "keys"));
    // Custodians look at their keys once a minute.
    for (const until = Date.now() + PATIENCE; (await sharesOfHeld()).length > 0 && Date.now() < until;) {
      await clock.advance(10_000);
      await systemClock.sleep(200);
    }
    expect(await sharesOfHeld()).to.deep.equal([]);
    const next = (await client.custodians.successor(first))?.record as KeyRecord;
    expect(next.plan.custodians.map(({ device }) => device)).to.deep.equal([3, 6, 5]);
    expect(next.keys.ed25519).to.deep.equal(first.keys.ed25519);
    expect(isSignature(first, MESSAGE, await client.custodians.sign(first, MESSAGE))).to.equal(true);
  });
});
