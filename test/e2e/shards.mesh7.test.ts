/**
 * Scenario: keys in shards, with the commands of a registrar and of a device's owner. The fleet was provisioned before
 * its master existed, so its devices get the roots of their shards with the first ones.
 */
import { statSync } from "node:fs";
import { cp, readFile, readdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import { getBytes, keccak256 } from "ethers";

import { freePorts } from "../../src/base/net/free-ports.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { silentLogger } from "../../src/base/runtime/log.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import type { Page } from "../../src/explorer/lines.js";
import type { OfferLine, Schedule, VersionDetail, VersionLine } from "../../src/explorer/views/shards/view.js";
import { encodeHolders } from "../../src/shards/core/shard-map.js";
import { parseNetworkKey, startIpfsNode } from "../../src/shards/store/ipfs-node.js";
import { shardTopic } from "../../src/shards/store/ipfs-store.js";
import { type Fleet, makeFleet, openFrom, untilRead } from "./devices.js";
import { expectPages } from "./explorer-beside.js";
import { type ScenarioMesh, sharedMesh, tellLogsOnFailure } from "./harness.js";
import { command, daemon, succeed } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

/** `IShardMap.Status`. */
const STATUSES = ["none", "pending", "active", "grace", "ended", "invalidated"];

describe("keys in shards in a swarm of processes", () => {
  let mesh: ScenarioMesh;
  let fleet: Fleet;
  let fleetId = "";
  let registrar = "";
  let device = "";
  /** Version that is active. */
  let newest = "1";
  let gateway: ReturnType<typeof daemon> | undefined;
  tellLogsOnFailure(() => mesh);
  after(async () => {
    gateway?.child.kill("SIGTERM");
    expect(await gateway?.ended).to.be.oneOf([0, undefined]);
  });

  const file = (name: string): string => join(mesh.folder, `shards-${name}`);
  const run = (version: number): string => join(registrar, "shards", `${fleetId}-0-${version}`);
  const shards = (name: string, ...words: string[]): string[] => ["shards", name, "--data", registrar, ...words];
  const ofFleet = (name: string, ...words: string[]): string[] => shards(name, "--fleet", fleetId, ...words);
  const own = (name: string, ...words: string[]): string[] => ["device", name, "--data", device, ...words];
  const generate = (): string[] => ofFleet("generate", "--no-joint", "--one-time-keys", "4", "--lifetime", "2h");

  before(async () => {
    mesh = await sharedMesh();
    fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.p256, count: 2 }]);
    fleetId = String(fleet.batch.facts.registered?.fleetId);
    registrar = file("registrar");
    await (await createRegistrarFolder(registrar, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(join(registrar, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await cp(fleet.batch.path, join(registrar, "batches", "lamps"), { recursive: true });
    await succeed(shards("init"));
    const opened = await openFrom(fleet, 0);
    device = opened.path;
    await opened.agent.enrol();
    await opened.agent.close();
  });

  /** Waits until all members have read the newest block. */
  async function read(): Promise<void> {
    await untilRead(mesh, await mesh.ledger.endpoint.provider.getBlockNumber());
  }

  async function refused(words: readonly string[], code: string): Promise<string> {
    const { code: exit, stderr } = await command(words).ended;
    expect(exit, stderr).to.be.greaterThan(0);
    expect(stderr).to.contain(`(${code})`);
    return stderr;
  }

  it("a run that was killed continues, and repeats no completed step", async () => {
    // At its sixth file, the shards are delivered to their holders, and the entries are not.
    const { signal } = await command(generate(), { SWARMKEEP_FAILPOINT: "atomic-file.before-rename:6" }).ended;
    expect(signal).to.equal("SIGKILL");
    const entries = await readFile(join(run(1), "devices.bin"));
    const left = JSON.parse(await readFile(join(run(1), "run.json"), "utf8")) as object;
    expect(left).to.include({ generated: 2, placed: 0, isOnLedger: false });
    expect(await succeed(generate())).to.contain(`version      1 of fleet ${fleetId}: 2 devices`);
    expect(await readFile(join(run(1), "devices.bin"))).to.deep.equal(entries);
    await read();
  });

  it("the first reconstruct after enrolment needs no further step", async () => {
    expect(await succeed(own("reconstruct"))).to.contain("3 of 5 shards of version 1");
  });

  it("a device signs once with each key, and seals and opens data", async () => {
    await writeFile(file("firmware"), "release 7");
    const signed = await succeed(own("sign", file("firmware"), "--out", file("signature"), "--offline"));
    const root = /--one-time-root ([0-9a-f]{64})/.exec(signed)?.[1] ?? "";
    const verify = ["shards", "verify", file("firmware"), "--signature", file("signature"), "--one-time-root", root];
    expect(await succeed(verify)).to.contain("key 0 of 4");
    const onMesh = await succeed([...verify.slice(0, -2), "--mesh", mesh.meshFile, `--fleet=${fleetId}`]);
    expect(onMesh).to.contain(`device       ${fleet.batch.facts.base} of fleet ${fleetId}`);
    const iv = await succeed(own("iv", file("firmware"), "--offline"));
    expect(iv).to.match(/^[0-9a-f]{32}$/);
    await succeed(own("seal", file("firmware"), "--out", file("sealed"), "--offline"));
    expect((await readFile(file("sealed"))).subarray(1, 17).toString("hex")).to.equal(iv);
    await succeed(own("open", file("sealed"), "--out", file("opened"), "--offline"));
    expect(await readFile(file("opened"), "utf8")).to.equal("release 7");
  });

  it("a gateway added by its registrar stores shards of the next version, also in a private IPFS network", async () => {
    const data = ["--data", file("gateway")];
    const [port = 0, ipfsPort = 0] = await freePorts(2);
    const endpoint = `127.0.0.1:${port}`;
    const ipfs = ["--ipfs", `127.0.0.1:${ipfsPort}`, "--ipfs-network", file("swarm.key")];
    const made = await succeed(["holder", "init", ...data, "--listen", endpoint, ...ipfs, "--fast-keystore"]);
    const pin = /pin +(0x[0-9a-f]{64})/.exec(made)?.[1] ?? "";
    gateway = daemon(["holder", "run", ...data, "--mesh", mesh.meshFile], file("gateway.log"));
    await gateway.ready;
    const index = String(fleet.batch.facts.base + 1);
    await succeed(shards("offer", "--device", index, "--pin", pin, "--endpoint", endpoint));
    // The gateway accepts shards only once the offer is final in its view, and a version omits a busy gateway.
    await eventually("a version has shards with the gateway", async () => {
      newest = /version +(\d+)/.exec(await succeed(generate()))?.[1] ?? "";
      await read();
      return (await command(ofFleet("check")).ended).stdout.includes(`good         ${endpoint}: `) ? true : undefined;
    });
    const node = await startIpfsNode({
      listen: { host: "127.0.0.1", port: 0 },
      peers: [{ host: "127.0.0.1", port: ipfsPort }],
      keys: {
        seed: new Uint8Array(32),
        network: parseNetworkKey(await readFile(file("swarm.key"), "utf8"), "swarm.key"),
      },
      block: async () => undefined,
      log: silentLogger,
    });
    try {
      const topic = shardTopic(mesh.mesh.meshId, `${fleetId}-0-${newest}`);
      await eventually("it announces the version", async () => (await node.providers(topic))[0]);
    } finally {
      await node.close();
    }
  });

  it("holders delete the old version, and data sealed under it still opens, also for the registrar", async () => {
    await succeed(ofFleet("invalidate", "--version", "1"));
    await read();
    const kept = async (): Promise<string[]> =>
      (await Promise.all(mesh.validators.map(({ place }) => readdir(join(place.folder, "shards"))))).flat();
    await eventually("holders delete the version that is over", async () =>
      (await kept()).includes(`${fleetId}-0-1.pack`) ? undefined : true,
    );
    expect(await succeed(own("reconstruct"))).to.contain(`of version ${newest}`);
    expect(await succeed(own("open", file("sealed"), "--out", "-", "--offline"))).to.equal("release 7");
    expect(await succeed(shards("open", file("sealed"), "--out", "-"))).to.equal("release 7");
  });

  it("a device follows a new master once the operators have approved it", async () => {
    const code = /approve-shard-master (\w+)/.exec(await succeed(shards("replace-master", "--yes")))?.[1] ?? "";
    expect(await succeed(shards("master-code"))).to.contain(` ${code} --fleet`);
    newest = /version +(\d+)/.exec(await succeed(generate()))?.[1] ?? "";
    await read();
    const approve = (given: string, folder: string): string[] => [
      "validator",
      "approve-shard-master",
      given,
      "--fleet",
      fleetId,
      "--data",
      folder,
    ];
    const mistyped = code.replace(/^./, (digit) => (digit === "0" ? "1" : "0"));
    expect((await command(approve(mistyped, mesh.validator(1).place.folder)).ended).stderr).to.contain(
      "(bad-master-code)",
    );
    expect((await command(own("reconstruct")).ended).stderr).to.contain("(master-not-approved)");
    for (const { place } of mesh.validators) await succeed(approve(code, place.folder));
    expect(await succeed(own("reconstruct"))).to.contain(`of version ${newest}`);
    expect(await succeed(own("open", file("sealed"), "--out", "-", "--offline"))).to.equal("release 7");
  });

  it("a holder with corrupted shards is identified and replaced, and the device works without it", async () => {
    // Shards are placed by their hashes, so a given validator may have none.
    const packs = mesh.validators.map(({ place: { folder, port } }) => {
      const pack = join(folder, "shards", `${fleetId}-0-${newest}.pack`);
      return { pack, port, size: statSync(pack, { throwIfNoEntry: false })?.size ?? 0 };
    });
    const { pack, port } = packs.reduce((largest, one) => (one.size > largest.size ? one : largest));
    const content = await readFile(pack);
    await writeFile(
      pack,
      content.map((byte, at) => (at < 84 ? byte : byte ^ 1)),
    );
    const failing = await command(ofFleet("check")).ended;
    expect(failing.code, failing.stderr).to.equal(4);
    expect(failing.stderr).to.contain("(holders-failed)");
    expect(failing.stdout).to.contain(`failed       127.0.0.1:${port}: `);
    const checked = await succeed(ofFleet("check", "--replace"));
    expect(checked).to.contain(`version      ${newest} of fleet ${fleetId}`);
    expect(checked).to.contain(`failed       127.0.0.1:${port}: `);
    expect(checked).to.match(/replaced +[1-9]/);
    await read();
    await rm(join(device, "shards.cbor"));
    expect(await succeed(own("reconstruct"))).to.contain(`of version ${newest}`);
  });

  it("a revoked device gets no shards, and an error that distinguishes a revocation from a hold", async () => {
    await succeed(own("revoke", "--reason", "cessationOfOperation"));
    const index = fleet.batch.facts.base;
    await eventually("the revocation is on the ledger", async () => {
      const word = await mesh.ledger.contracts.revocations.effective(Math.floor(index / 256));
      return ((word >> BigInt(index % 256)) & 1n) === 1n ? true : undefined;
    });
    await read();
    expect(await readdir(device)).to.not.include("shards.cbor");
    await rm(join(device, "shard-exclusion"));
    expect(await refused(own("reconstruct"), "revoked")).to.contain("a revocation is permanent");
    const again = await succeed(["revoke", "--data", registrar, "--device", `index:${index}`]);
    expect(again.trim(), "asked for again it costs nothing").to.equal(`before       ${index}: already revoked`);
  });

  it("the explorer shows the versions of the ledger, and the version and the holders of `shards check`", async () => {
    const { shards: contract } = mesh.ledger.contracts;
    await expectPages(mesh.meshFile, async (page) => {
      // The command prints its findings also if a holder fails.
      const { stdout } = await command(ofFleet("check", "--json")).ended;
      const checked = JSON.parse(stdout) as { version: number; holders: { holder: string }[] };
      const { current, latest } = await page<Schedule>(`/shards/${fleetId}/0`);
      expect(current?.version).to.equal(checked.version);
      expect(latest.version).to.equal(Number(await contract.latestVersion(fleetId, 0)));
      const { items } = await page<Page<VersionLine>>(`/shard-versions/${fleetId}/0?limit=200`);
      expect(items).to.have.length(latest.version);
      for (const line of items) {
        const { terms, holdersHash } = await contract.mapOf(fleetId, 0, line.version);
        const status = await contract.statusAt(fleetId, 0, line.version, Math.floor(Date.now() / 1000));
        expect(line).to.include({ root: terms.root, status: STATUSES[Number(status)] });
        for (const name of ["threshold", "shards", "replicas", "validFrom", "rotationSeconds"] as const)
          expect(line[name], name).to.equal(Number(terms[name]));
        // An invalidation ends a version at once, whatever its terms say.
        expect(line.graceSeconds).to.equal(line.status === "invalidated" ? 0 : Number(terms.graceSeconds));
        const { keepers = [] } = await page<VersionDetail>(`/shards/${fleetId}/0/${line.version}`);
        const holders = keepers.map(({ tlsPin, endpoint }) => ({ tlsPin: getBytes(tlsPin), endpoint }));
        expect(keccak256(encodeHolders(holders)), `holders of version ${line.version}`).to.equal(holdersHash);
        if (line.version !== checked.version) continue;
        expect(line.validUntil).to.equal(Number(terms.validUntil));
        expect(holders.map(({ endpoint }) => endpoint)).to.include.members(checked.holders.map(({ holder }) => holder));
      }
      const offers = await page<Page<OfferLine>>(`/shard-offers/${fleetId}`);
      expect(offers.items.map((offer) => offer.device)).to.deep.equal([fleet.batch.facts.base + 1]);
    });
  });
});
