/** Scenario: validators start, join and sign at a node that has dropped the mesh's first blocks. */
import { readFile } from "node:fs/promises";

import { expect } from "chai";

import { SNAPSHOT_BLOCKS, SNAPSHOT_PATH, decodeSnapshotHeader } from "../../src/ledger/snapshot.js";
import { createClient } from "../../src/base/net/client.js";
import { parseEndpoint } from "../../src/base/net/endpoint.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { holdDevices } from "../../src/fleet/revocation.js";
import { blockTime, withSender, withLedger } from "../../src/committee/client/ledger.js";
import { Proxy } from "../ledger/support/proxy.js";
import { refuseBefore } from "../ledger/support/pruning.js";
import { codeOf } from "../errors.js";
import { type Fleet, askOne, makeFleet, openFrom, provisioningOf } from "./devices.js";
import { ON_DEMAND, rotateUntil } from "./epochs.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import { succeed, command } from "./processes.js";
import type { ValidatorProcess } from "./validator-process.js";
import { eventually } from "./waiting.js";
import { readMeshFile } from "../../src/base/runtime/mesh-file.js";
import { newestCrossCertificate } from "../../src/operator/mesh/certification.js";
import { startExplorer } from "../../src/explorer/explorer.js";
import type { Overview } from "../../src/explorer/views/overview/view.js";

describe("a mesh whose nodes drop history", function () {
  this.timeout(1_200_000);
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let proxy: Proxy;
  let pruned: { readonly meshFile: string };
  tellLogsOnFailure(() => mesh);

  const founders = (): ValidatorProcess[] => mesh.validators.slice(0, 4);

  /** Mines at least `blocks` empty blocks, up to that of a snapshot, and waits until these validators serve it. */
  async function nextSnapshot(validators: readonly ValidatorProcess[], blocks = 1): Promise<void> {
    const { endpoint } = mesh.ledger;
    const newest = Number(await endpoint.send("eth_blockNumber"));
    const block = Math.ceil((newest + blocks) / SNAPSHOT_BLOCKS) * SNAPSHOT_BLOCKS;
    await endpoint.send("anvil_mine", [block - newest, 0]);
    for (const { place } of validators) {
      const client = createClient({
        endpoint: parseEndpoint(`127.0.0.1:${place.port}`),
        trust: { kind: "unverified" },
      });
      const isSigned = async (): Promise<true | undefined> => {
        const { body } = await client.request({ method: "GET", path: SNAPSHOT_PATH.header });
        return decodeSnapshotHeader(body).block >= block || undefined;
      };
      await eventually(`validator ${place.number} serves snapshot ${block}`, isSigned, 300).finally(() =>
        client.close(),
      );
    }
  }

  /** Returns the origin of the state at the last start. */
  async function originOf({ logFile }: ValidatorProcess): Promise<unknown> {
    const lines = (await readFile(logFile, "utf8")).split("\n");
    const line = lines.findLast((one) => one.includes("the state of the ledger was read"));
    return (JSON.parse(line ?? "{}") as { origin?: unknown }).origin;
  }

  before(async () => {
    mesh = await ScenarioMesh.found({
      validators: 5,
      parameters: { ...ON_DEMAND, committeeSize: 4 },
      skipsWaits: true,
      start: async ({ validators }) => void (await Promise.all(validators.slice(0, 4).map((one) => one.start()))),
    });
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 3 }]);
    const { blockNumber } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      holdDevices(mesh.ledger, sender, "hold", [fleet.batch.facts.base]),
    );
    await nextSnapshot(founders(), 128);
    proxy = await new Proxy(mesh.node.url).start();
    refuseBefore(proxy, blockNumber + 1);
    pruned = { meshFile: await mesh.meshFileWith([proxy.url]) };
  });

  after(async () => {
    await mesh?.close();
    await proxy?.stop();
  });

  async function enrol(position: number): Promise<void> {
    const { agent } = await openFrom(fleet, position);
    await agent.enrol({ attempts: 30 }).finally(() => agent.close());
  }

  it("answers commands and fills an explorer from the swarm's snapshot", async () => {
    const { account } = mesh.validator(1).place;
    const show = (file: string) =>
      succeed(["validator", "history", `--account=${account}`, `--mesh=${file}`, "--json"]);
    expect(JSON.parse(await show(pruned.meshFile))).to.include({ account, state: "active", fromEpoch: "1" });
    const verified = await command(["beacon", "verify", `--mesh=${pruned.meshFile}`, "--json"]).ended;
    expect(verified.stdout + verified.stderr)
      .to.contain("history-missing")
      .and.contain(proxy.url);

    const file = await readMeshFile(pruned.meshFile);
    const certificate = await withLedger(file, newestCrossCertificate);
    expect(certificate?.encoded).to.deep.equal((await newestCrossCertificate(mesh.ledger))?.encoded).and.exist;
    const { anchor, chainId, deployedBlock: firstBlock } = file;
    const explorer = await startExplorer({ rpc: proxy.url, anchor, chainId, firstBlock, port: 0 });
    try {
      await eventually("the explorer is up to date", async () => explorer.status().phase === "live" || undefined);
      expect(explorer.status().eventsFrom).to.be.above(firstBlock);
      const { office } = (await (await fetch(`${explorer.url}/api/overview`)).json()) as Overview;
      expect(office?.seats.map((seat) => seat.account.toLowerCase())).to.include(account.toLowerCase());
    } finally {
      await explorer.close();
    }
  });

  it("restarts validators from their files: they have their shares, and know of a hold in a dropped block", async () => {
    // No quorum is without one of them.
    const restarted = [mesh.validator(3), mesh.validator(4)] as const;
    await Promise.all(restarted.map((one) => one.restart(pruned)));
    expect(await Promise.all(restarted.map(originOf))).to.deep.equal(["file", "file"]);
    await enrol(1);
    const provisioning = await provisioningOf(fleet, 0);
    const { agent, keystore } = await openFrom(fleet, 0);
    await agent.close();
    const order = { provisioning, identity: keystore.identity, notBefore: await blockTime(mesh.ledger.endpoint) };
    const { trust } = await mesh.clients();
    expect(await codeOf(askOne(await mesh.memberOf(restarted[0]), order, trust))).to.equal("revoked");
  });

  it("lets a newcomer start from the swarm's snapshot, take a seat, and sign with the same state", async () => {
    const [leaving, stopped, newcomer] = [mesh.validator(1), mesh.validator(2), mesh.validator(5)];
    const { registry, groupKeys } = mesh.ledger.contracts;
    const { account } = newcomer.place;
    await newcomer.start(pruned);
    await eventually(
      "the newcomer is a candidate",
      async () => (await registry.eligibleAmong([account])) === 1n || undefined,
    );
    expect(await originOf(newcomer)).to.equal("swarm");

    await succeed(["validator", "exit", `--data=${leaving.place.folder}`, `--mesh=${mesh.meshFile}`]);
    const isSeated = async (): Promise<boolean> =>
      (await groupKeys.committee()).includes(account) && !(await groupKeys.inProbation());
    await rotateUntil(mesh, "the newcomer has a seat", isSeated);
    await newcomer.inOffice();
    // Three of four are left, all behind the proxy, so each signature has a part of the newcomer.
    await Promise.all([leaving.kill(), stopped.kill()]);
    await nextSnapshot([newcomer]);
    await enrol(2);
  });
});
