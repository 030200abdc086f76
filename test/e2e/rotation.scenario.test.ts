/** Scenario: the committee changes automatically while devices send requests, and the keys remain. */
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";
import type { Browser, Page } from "playwright-core";

import { type RunningExplorer, startExplorer } from "../../src/explorer/explorer.js";
import { withSender } from "../../src/committee/client/ledger.js";
import { payIntoPool } from "../../src/operator/validators/rewards.js";
import { KEY_TYPE } from "../../src/base/statements/cose.js";
import { swarmkeep } from "../cli/command-line.js";
import { DESK, EPOCH_SHOWN, noBrowser, openPage, picture, settled, startBrowser, until } from "../explorer/browser.js";
import { makeFleet, openFrom } from "./devices.js";
import { expectPages } from "./explorer-beside.js";
import { expectEpochs, expectGas, expectService } from "./explorer-committees.js";
import { ScenarioMesh, tellLogsOnFailure } from "./harness.js";
import type { ValidatorProcess } from "./validator-process.js";
import { changedAccount } from "./acme-account.js";
import { eventually } from "./waiting.js";

/** Short times that seven processes on one core can still meet. */
const ROTATING = {
  committeeSize: 4,
  epochSeconds: 12,
  phaseSeconds: 30,
  // No committee fails here, and a probation ends with its heads.
  probationSeconds: 300,
  probationHeads: 2,
  headSeconds: 4,
} as const;

/** Amount in wei that the registrar pays into the pool. */
const PAID = 10n ** 16n;

describe("rotation of the committee", function () {
  this.timeout(900_000);
  let mesh: ScenarioMesh;
  let watching: { explorer: RunningExplorer; browser: Browser; page: Page } | undefined;
  tellLogsOnFailure(() => mesh);

  before(async () => {
    mesh = await ScenarioMesh.found({ validators: 7, parameters: ROTATING });
  });

  after(async () => {
    await watching?.browser.close();
    await watching?.explorer.close();
    await mesh?.close();
  });

  /** Keeps the overview open in a browser, if one is installed. */
  async function watch(): Promise<typeof watching> {
    if (noBrowser() !== undefined) return undefined;
    const { anchor, chainId } = mesh.mesh;
    const explorer = await startExplorer({
      rpc: mesh.node.url,
      webSocket: mesh.node.webSocketUrl,
      anchor,
      chainId,
      port: 0,
    });
    const browser = await startBrowser();
    const { page } = await openPage(await browser.newContext({ viewport: DESK }), explorer.url);
    await page.goto(explorer.url);
    await settled(page);
    return { explorer, browser, page };
  }

  /** Expects the explanation of the draw on the pages of the epoch, of its ceremony and of a validator. */
  async function expectExplained({ explorer, page }: NonNullable<typeof watching>, drawn: number): Promise<void> {
    await page.goto(`${explorer.url}/epochs/${drawn}`);
    await until(page, "/Order of the draw, replayed/.test(document.querySelector('main').innerText)");
    await picture(page, "epoch");
    await page
      .getByRole("link", { name: /^Ceremony/ })
      .first()
      .click();
    await until(page, "/Resharing/.test(document.querySelector('main').innerText)");
    await picture(page, "resharing");
    for (const { place } of mesh.validators) {
      await page.goto(`${explorer.url}/validators/${place.account}`);
      await until(page, "/(drawn in place|not drawn: )/.test(document.querySelector('main').innerText)");
    }
  }

  async function epoch(): Promise<bigint> {
    return mesh.ledger.contracts.groupKeys.epoch();
  }

  async function untilEpoch(wanted: bigint): Promise<void> {
    await eventually(`epoch ${wanted} has begun`, async () => ((await epoch()) >= wanted ? true : undefined), 300);
  }

  /** Returns the qualities on the ledger by account. */
  async function qualities(): Promise<Map<string, bigint>> {
    const { measurement, registry } = mesh.ledger.contracts;
    const ranks = Array.from({ length: mesh.size }, (_, rank) => rank);
    const accounts = await registry.candidatesAt(ranks);
    const of = async (rank: number): Promise<[string, bigint]> => [
      accounts[rank] as string,
      await measurement.qualityOf(rank),
    ];
    return new Map(await Promise.all(ranks.map(of)));
  }

  /** Stops a candidate out of office at the beginning of an epoch, so that it has responded to one probe at most. */
  async function stopOne(): Promise<ValidatorProcess> {
    const committee = new Set(await mesh.ledger.contracts.groupKeys.committee());
    const idle = mesh.validators.find(({ place }) => !committee.has(place.account)) as ValidatorProcess;
    await idle.kill();
    return idle;
  }

  async function expectMeasured(stopped: ValidatorProcess): Promise<void> {
    const { reputation, rewards } = mesh.ledger.contracts;
    await eventually(
      "all candidates are measured, and the one that was stopped has sunk below the others",
      async () => {
        const { [stopped.place.account]: its = 0n, ...others } = Object.fromEntries(await qualities());
        return Object.values(others).every((quality) => quality > its) ? true : undefined;
      },
      300,
    );
    await stopped.start();
    const scores = await Promise.all(mesh.validators.map(({ place }) => reputation.recordOf(place.account)));
    expect(scores.filter(({ epochs, points }) => epochs > 0n && points > 0n)).to.have.length.of.at.least(4);
    await eventually("members are owed rewards", async () => ((await rewards.totalOwed()) > 0n ? true : undefined));
  }

  /** Runs the commands that verify a draw and explain a validator's state. */
  async function expectTold(drawn: bigint): Promise<void> {
    const told = async (...words: string[]): Promise<Record<string, unknown>> => {
      const { code, stdout, stderr } = await swarmkeep([...words, "--mesh", mesh.meshFile, "--json"], {});
      expect(code, stderr).to.equal(0);
      return JSON.parse(stdout) as Record<string, unknown>;
    };
    const { candidates } = (await told("committee", "explain", "--epoch", String(drawn))) as {
      candidates: { account: string; weight: number; units: number; outcome: string }[];
    };
    expect(candidates).to.have.length(mesh.size);
    expect(candidates.some(({ outcome }) => outcome === "seated")).to.equal(true);
    // The command computes each weight again, and refuses those that do not follow from quality and reputation.
    for (const { weight, units } of candidates) expect(weight).to.be.within(1, units);
    const [member = ""] = await mesh.ledger.contracts.groupKeys.committee();
    const { served } = (await told("validator", "history", "--account", member)) as { served: { seat: number }[] };
    expect(served).to.have.length.of.at.least(1);
  }

  it("two handovers: certificates before, during and after under one public key, old shares erased, a stopped candidate measured, and members paid", async () => {
    const { groupKeys, registry } = mesh.ledger.contracts;
    const key = await groupKeys.edKey();
    const fleet = await makeFleet(mesh, [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: 1 }]);
    const expectAccount = await changedAccount(mesh, fleet);
    const first = await epoch();
    const { agent } = await openFrom(fleet, 0);
    const certificates = [await agent.enrol({ attempts: 20 })];
    await withSender(mesh.ledger.endpoint, mesh.registrar.privateKey, (sender) =>
      payIntoPool(mesh.ledger, sender, { amount: PAID, grantId: undefined }),
    );
    const ceremonies = new Set<bigint>();
    watching = await watch();
    let stopped: ValidatorProcess | undefined;
    // Epochs go on while a renewal takes its time, so each step waits for one after the last that it saw.
    let seen = first;
    for (let i = 1n; i <= 2n; i++) {
      await untilEpoch(seen + 1n);
      if (i === 2n) stopped = await stopOne();
      certificates.push(await agent.renew({ attempts: 30 }));
      const office = await groupKeys.office();
      seen = office.epoch;
      ceremonies.add(office.ceremony);
      // The same page, without reloading.
      if (watching !== undefined) await until(watching.page, `${EPOCH_SHOWN} >= ${first + i}`);
    }
    expect(await groupKeys.edKey()).to.equal(key);
    expect(agent.trust?.committee?.epoch).to.be.greaterThan(Number(first));
    expect(new Set(certificates.map(({ serial }) => Buffer.from(serial).toString("hex"))).size).to.equal(3);
    expect(await registry.queryFilter(registry.filters.Slashed())).to.deep.equal([]);
    expect([...ceremonies]).to.have.length(2);
    await agent.close();
    if (watching !== undefined) {
      await picture(watching.page, "overview");
      await expectExplained(watching, Number(first) + 1);
    }
    if (stopped !== undefined) await expectMeasured(stopped);
    await expectTold(first + 1n);
    await expectAccount(mesh.validators.filter((one) => one !== stopped));
    // Two committees later, no member has data of the ceremony that generated the keys.
    await eventually(
      "the shares of the first committee are erased",
      async () => {
        const left = await Promise.all(
          mesh.validators.map(async ({ place }) =>
            (await readdir(join(place.folder, "ceremonies"))).includes("1.sealed"),
          ),
        );
        return left.includes(true) ? undefined : true;
      },
      300,
    );
    const logs = await Promise.all(mesh.validators.map(({ logFile }) => readFile(logFile, "utf8")));
    expect(logs.some((log) => log.includes("old shares erased"))).to.equal(true);
    // Without validators nothing changes any more, so the pages can be compared with the commands exactly.
    await watching?.page.close();
    await Promise.all(mesh.validators.map((validator) => validator.kill()));
    await expectPages(mesh.meshFile, async (read) => {
      await expectEpochs(mesh, read, first + 1n);
      await expectService(mesh, read, PAID);
      await expectGas(mesh, read);
    });
  });
});
