/** `swarmkeep explorer` with the folder of a mesh's registrar and its validators' side ports, beside the commands. */
import { cp, mkdtemp, writeFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { RemoteError } from "../../src/base/net/error-body.js";
import { freePorts } from "../../src/base/net/free-ports.js";
import { writeAccountKeystore } from "../../src/base/runtime/account-keystore.js";
import { LIGHT_KDF } from "../../src/base/runtime/sealed-file.js";
import { KEY_TYPE, REVOCATION_REASON } from "../../src/base/statements/cose.js";
import type { FleetSummary } from "../../src/fleet/answers/answers.js";
import { createRegistrarFolder } from "../../src/fleet/registrar-folder.js";
import { revokeDevices } from "../../src/fleet/revocation.js";
import { withSender } from "../../src/committee/client/ledger.js";
import type { MeshStatus } from "../../src/operator/mesh/mesh-status.js";
import type { Page } from "../../src/explorer/lines.js";
import type { CeremonyLine } from "../../src/explorer/views/ceremonies/view.js";
import type { FleetDetail, FleetLine, FleetTotals } from "../../src/explorer/views/fleets/view.js";
import type { Inventory } from "../../src/explorer/views/inventory/view.js";
import type { Overview } from "../../src/explorer/views/overview/view.js";
import type { RevocationSummary } from "../../src/explorer/views/revocation/view.js";
import type { Trends } from "../../src/explorer/views/trends/view.js";
import type { ValidatorLine } from "../../src/explorer/views/validators/view.js";
import { swarmkeepInProcess } from "../cli/in-process.js";
import { askOne, makeFleet, openFrom, provisioningOf, untilRead } from "./devices.js";
import { repeated } from "./explorer-beside.js";
import type { ScenarioMesh } from "./harness.js";
import { daemon } from "./processes.js";
import { PASSPHRASE, eventually } from "./waiting.js";

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

function totalsOf(fleets: readonly Pick<FleetDetail, "devices" | "revoked" | "held">[]) {
  const total = (name: "devices" | "revoked" | "held"): number => sum(fleets.map((fleet) => fleet[name]));
  return { devices: total("devices"), revoked: total("revoked"), held: total("held") };
}

export class Comparison {
  readonly url: string;
  readonly key: string;
  readonly #mesh: ScenarioMesh;
  readonly #folder: string;
  readonly #process: ReturnType<typeof daemon>;

  private constructor(mesh: ScenarioMesh, folder: string, process: ReturnType<typeof daemon>, address: URL) {
    this.url = address.origin;
    this.key = address.hash.slice("#key=".length);
    this.#mesh = mesh;
    this.#folder = folder;
    this.#process = process;
  }

  static async open(mesh: ScenarioMesh): Promise<Comparison> {
    const folder = await mkdtemp(join(mesh.folder, "registrar-"));
    await (await createRegistrarFolder(folder, PASSPHRASE, mesh.mesh, LIGHT_KDF)).close();
    await writeAccountKeystore(join(folder, "account.json"), PASSPHRASE, mesh.registrar, LIGHT_KDF);
    await writeFile(`${folder}.passphrase`, PASSPHRASE, { mode: 0o600 });
    const metrics = mesh.validators.map(({ place }) => `http://127.0.0.1:${place.sidePort}/metrics`);
    const words = ["explorer", "--json", "--in-memory", "--registrar-data", folder, "--metrics", ...metrics];
    const [port = 0] = await freePorts(1);
    const process = daemon([...words, "--listen", `127.0.0.1:${port}`], join(mesh.folder, "explorer.log"));
    const { inventoryUrl } = JSON.parse(await process.ready) as { inventoryUrl: string };
    return new Comparison(mesh, folder, process, new URL(inventoryUrl));
  }

  async close(): Promise<void> {
    this.#process.child.kill();
    await this.#process.ended;
  }

  /** Runs a command, by default on the registrar's folder, and returns its JSON. */
  async command<T>(...words: string[]): Promise<T> {
    const folder = ["--data", this.#folder, "--passphrase-file", `${this.#folder}.passphrase`];
    const { code, stdout, stderr } = await swarmkeepInProcess([...words, "--json", ...folder]);
    expect(code, stderr).to.equal(0);
    return JSON.parse(stdout) as T;
  }

  status(...flags: string[]): Promise<MeshStatus> {
    return this.command("mesh", "status", "--mesh", this.#mesh.meshFile, ...flags);
  }

  /** Waits until the data of a page passes a check: the explorer follows the ledger with a delay. */
  async agrees<T>(path: string, check: (answer: T) => unknown): Promise<void> {
    await eventually(
      `${path} agrees with the commands`,
      async () => {
        const response = await fetch(`${this.url}/api${path}`, { headers: { authorization: `Bearer ${this.key}` } });
        if (!response.ok) throw new Error(await response.text());
        check((await response.json()) as T);
        return true;
      },
      45,
    );
  }

  /** Adds five devices: one enrols, one revokes itself, one never comes, one is revoked by the registrar, one is refused. */
  async makeDevices(): Promise<{ readonly base: number; readonly fleetId: number }> {
    const mesh = this.#mesh;
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 5 }]);
    const { base } = fleet.batch.facts;
    await cp(fleet.batch.file(), join(this.#folder, "batches", "lamps"), { recursive: true });
    const list = join(this.#folder, "lamps.csv");
    const rows = [0, 1, 2, 3, 4].map((i) => `SN-040${i},02:00:5e:10:00:0${i},Lamp ${i},Pier ${i}`);
    await writeFile(list, ["serial number,mac,name,site", ...rows].join("\n"));
    await this.command("fleet", "inventory", "lamps", list);
    const [kept, leaving, refused] = await Promise.all([openFrom(fleet, 0), openFrom(fleet, 1), openFrom(fleet, 4)]);
    const clients = await mesh.clients();
    try {
      await Promise.all([kept.agent.enrol(), leaving.agent.enrol()]);
      await leaving.agent.revoke(REVOCATION_REASON.cessationOfOperation);
      const provisioning = { ...(await provisioningOf(fleet, 4)), scope: "grp:elsewhere" };
      const order = { provisioning, identity: refused.keystore.identity, notBefore: Math.floor(Date.now() / 1000) };
      for (const member of clients.members) {
        await eventually(`seat ${member.seat} refuses`, async () => {
          const outcome = await askOne(member, order, clients.trust).catch((error: unknown) => error);
          return outcome instanceof RemoteError && outcome.kind === "refused" ? true : undefined;
        });
      }
    } finally {
      await Promise.all([kept, leaving, refused].map(({ agent }) => agent.close()));
    }
    const request = { indexes: [base + 3], reason: REVOCATION_REASON.keyCompromise };
    const { receipt } = await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      revokeDevices(mesh.ledger, clients, sender, mesh.registrar, request),
    );
    await untilRead(mesh, receipt.blockNumber);
    return { base, fleetId: Number(fleet.fleetId) };
  }

  /** @param fleets those of the registrar */
  async expectMesh(status: MeshStatus, fleets: readonly FleetSummary[]): Promise<void> {
    const own = fleets.map(({ fleet, devices, states: { revoked, held } }) => ({
      fleetId: fleet,
      devices,
      revoked,
      held,
    }));
    const all: FleetDetail[] = [];
    for (let fleetId = 1; fleetId <= status.fleets; fleetId++) {
      await this.agrees<FleetDetail>(`/fleets/${fleetId}`, (detail) => {
        expect(detail).to.include(own.find((one) => one.fleetId === fleetId) ?? { fleetId });
        all.push(detail);
      });
    }
    const { devices, revoked, held } = totalsOf(all);
    const { office, quorum, members, head, ceremony } = status;
    await this.agrees<Overview>("/overview", (overview) => {
      expect(overview.meshId).to.equal(status.meshId);
      expect(overview.totals).to.include({ devices, revoked, held, fleets: status.fleets, validators: members.length });
      expect(overview.office).to.include({
        generation: office?.generation,
        epoch: office?.epoch,
        t: quorum.signatures,
        n: quorum.seats,
      });
      expect(overview.health.seats.map(({ account }) => account)).to.deep.equal(
        office?.committee.map((one) => one.toLowerCase()),
      );
      expect(overview.parameters).to.include(status.parameters);
    });
    await this.agrees<Page<ValidatorLine>>("/validators", ({ items }) => {
      const shown = items.map(({ account, seat, state, stake, endpoint, scope }) => [
        account,
        seat,
        state,
        stake,
        endpoint,
        scope,
      ]);
      expect(shown).to.have.deep.members(
        members.map(({ account, seat = 0, state, stake, endpoint, scope }) => [
          account.toLowerCase(),
          seat,
          state,
          stake,
          endpoint,
          scope,
        ]),
      );
    });
    await this.agrees<Page<CeremonyLine>>("/ceremonies", ({ items }) =>
      expect(items[0]?.ceremony).to.equal(String(ceremony?.number)),
    );
    await this.agrees<FleetTotals>("/fleet-totals", (totals) =>
      expect(totals).to.deep.equal({ grants: status.grants, fleets: status.fleets, devices }),
    );
    await this.agrees<Page<FleetLine>>("/fleets?order=asc&limit=200", ({ items }) =>
      expect(items.map((one) => [one.fleetId, one.devices])).to.include.deep.members(
        own.map((one) => [one.fleetId, one.devices]),
      ),
    );
    await this.agrees<RevocationSummary>("/revocation", (summary) => {
      expect(summary).to.include({ revoked, held });
      expect(summary.head?.number).to.be.at.least(head?.number ?? 1);
    });
    await this.agrees<Inventory>("/inventory", (inventory) =>
      expect({ devices: inventory.devices, ...inventory.counts }).to.include(totalsOf(own)),
    );
    for (const period of ["day", "week", "month"]) {
      await this.agrees<Trends>(`/trends?period=${period}`, ({ sums, items }) => {
        expect(sums.now).to.include({ registered: devices, revoked });
        expect(sum(items.map(({ registered }) => registered))).to.equal(devices);
      });
    }
  }

  /** @param request has a certificate issued, in case the earlier ones preceded the explorer's first sample */
  async expectRequests(request: () => Promise<unknown>): Promise<void> {
    const counted = (period: string): Promise<void> =>
      this.agrees<Trends>(`/trends?period=${period}`, ({ items }) =>
        expect(sum(items.map(({ requests = 0 }) => requests))).to.be.above(0),
      );
    await repeated(async () => {
      await request();
      for (const period of ["day", "week", "month"]) await counted(period);
    });
  }
}
