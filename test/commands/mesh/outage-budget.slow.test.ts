/** `--survive-outage`, and the fleets of a mesh that has a budget. */
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { join } from "node:path";

import { expect } from "chai";

import { onboard, provision } from "../../../src/api/registrar.js";
import { decodePolicy, encodePolicy } from "../../../src/attestation/evidence/policy.js";
import { withOutageBudget } from "../../../src/base/statements/mesh-times.js";
import { checkLifetimes } from "../../../src/commands/doctor/short-lifetimes.js";
import { CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { withLedger } from "../../../src/committee/client/ledger.js";
import { type MeshParameters, parametersAt, parseParameters } from "../../../src/committee/client/parameters.js";
import { openBatchFolder } from "../../../src/fleet/batch-folder.js";
import { policyOf } from "../../../src/fleet/fleet-policy.js";
import { reviewListLifetime } from "../../../src/operator/mesh/budget-move.js";
import { describeGenesis } from "../../../src/operator/mesh/founders.js";
import { migrateMesh } from "../../../src/operator/mesh/migration.js";
import { ShardMapState } from "../../../src/shards/ledger/shard-map-state.js";
import { ENCODED_POLICY } from "../../attestation/sample-policy.js";
import { scratchFolder } from "../../base/runtime/scratch.js";
import { swarmkeepInProcess } from "../../cli/in-process.js";
import { REGISTRAR } from "../../committee/client/mesh-ledger.js";
import { codeOf } from "../../errors.js";
import { openWorld } from "../../registrar/replacement/world.js";
import { withoutDiskSynchronisation } from "../../savings.js";

const DAY = 86_400;
const TIMES = { headLifetimeSeconds: 1.25 * DAY + 1_801, unbondingSeconds: 8.25 * DAY + 1 };

describe("a mesh that survives an outage of a day", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld(TIMES)));
  after(() => world.close());

  async function init(...options: string[]) {
    const folder = join(await scratchFolder(), "operator");
    const words = ["mesh", "init", "--chain", "consortium", "--fast-keystore", ...options];
    return { folder, ...(await swarmkeepInProcess(["--data", folder, ...words])) };
  }

  it("states the budget and its price at `mesh init` and before the genesis", async () => {
    const { folder, stdout } = await init();
    const parameters = parseParameters(await readFile(join(folder, "mesh-parameters.json"), "utf8"), "");
    expect(parameters).to.include(TIMES);
    for (const text of [stdout, describeGenesis({ members: [], registrars: [], parameters }, undefined, "")])
      expect(text).to.include("each other for 1d").and.to.include("revoked device for up to 31h");
  });

  it("warns before a genesis whose long lifetime of lists is not a budget", () => {
    const summary = (parameters: MeshParameters) =>
      describeGenesis({ members: [], registrars: [], parameters }, undefined, "");
    const { consortium, base } = CHAIN_PARAMETERS;
    expect(summary({ ...consortium, headLifetimeSeconds: DAY })).to.include("old ledger for up to 1d");
    for (const times of [base, withOutageBudget(base, DAY)]) expect(summary(times)).not.to.include("old ledger");
  });

  it("creates no folder for a budget that is refused", async () => {
    for (const [budget, advice] of Object.entries({
      "30d": "--survive-outage 8064m",
      "24": "at least 1m",
      "1.5h": "such as",
    })) {
      const { folder, code, stderr } = await init("--survive-outage", budget);
      expect(stderr).to.include(advice);
      expect([code, existsSync(folder)]).to.deep.equal([2, false]);
    }
  });

  it("gives new fleets certificates that outlast it, and names fleets that fall short", async () => {
    const { session } = world;
    const add = (serialNumber: string, lifetimeSeconds?: number) =>
      onboard(session, { name: "gateways", scope: "geo:u33", devices: [{ serialNumber }], lifetimeSeconds });
    const named = async (): Promise<string> => {
      const own = { account: session.account, path: session.folder };
      return JSON.stringify(await session.connected(({ ledger }) => checkLifetimes(ledger, own)));
    };
    const { fleet, warnings } = await add("A");
    const policy = await session.connected(({ ledger }) => policyOf(ledger, fleet));
    expect(policy.maximumLifetime).to.equal(92 * 3_600);
    expect(warnings).to.deep.equal([]);
    expect(await named())
      .to.include("fleet 1 ")
      .and.not.to.include(`fleet ${fleet} `);
    expect((await add("B", DAY)).warnings.join()).to.include("can expire 8h into an outage");
    expect(await named()).to.match(/the batch gateways\.2 last 1d.*device renew --lifetime 92h/);
  });

  it("a provisioned batch outlasts the outage by default, unless its scope's fleet permits less", async () => {
    const { session } = world;
    const lifetimeIn = async (batch: string, scope: string): Promise<number> =>
      (await openBatchFolder((await provision(session, { batch, scope, identityKeys: 1 })).folder)).facts
        .lifetimeSeconds;
    await onboard(session, {
      name: "brief",
      scope: "geo:u33c",
      devices: [{ serialNumber: "C" }],
      lifetimeSeconds: DAY,
    });
    expect([await lifetimeIn("new", "geo:u33b"), await lifetimeIn("more", "geo:u33c")]).to.deep.equal([
      92 * 3_600,
      DAY,
    ]);
  });

  it("doctor warns of attestation records that end within the outage, until the policy has a longer age", async () => {
    const { mesh, session } = world;
    const { fleet } = await onboard(session, { name: "attested", scope: "geo:u33e", devices: [{ serialNumber: "D" }] });
    const log = await mesh.on.ethers.deployContract("AttestationLog", [mesh.anchor], mesh.registrar);
    const file = { ...session.registrar.mesh, attestationLog: await log.getAddress() };
    const warnings = async (maximumAge: number): Promise<string> => {
      await log.changePolicy(fleet, encodePolicy({ ...decodePolicy(ENCODED_POLICY), maximumAge }));
      return JSON.stringify((await withLedger(file, checkLifetimes)).filter(({ level }) => level !== "ok"));
    };
    expect(await warnings(DAY)).to.match(/records of fleet \d+ last 1d.*92h.*attest policy set/);
    expect(await warnings(4 * DAY)).to.equal("[]");
  });

  it("begins no move to the same budget, or to one that does not fit", async () => {
    const operator = { wallet: REGISTRAR, meshFile: async () => world.session.registrar.mesh } as never;
    const options = { proposalPath: "", waitSeconds: 1, say: () => undefined, Shards: ShardMapState };
    const move = (budgetSeconds: number) => codeOf(() => migrateMesh(operator, { ...options, budgetSeconds }));
    expect([await move(DAY), await move(8 * DAY)]).to.deep.equal(["nothing-to-migrate", "budget-too-long"]);
    expect(await codeOf(() => migrateMesh(operator, options))).to.equal("nothing-to-migrate");
  });

  it("warns of fleets whose certificates would not outlast a longer budget", async () => {
    await world.session.connected(async ({ ledger }) => {
      const [current, said] = [await parametersAt(ledger.contracts.anchor), [] as string[]];
      const review = (budget: number) =>
        reviewListLifetime(ledger, current, withOutageBudget(current, budget), (line) => void said.push(line));
      await review(3_600);
      expect(said).to.deep.equal([]);
      await review(2 * DAY);
      expect(said.join()).to.include("certificates of fleet 1 ");
    });
  });
});

describe("a mesh without an outage budget", () => {
  withoutDiskSynchronisation();
  let world: Awaited<ReturnType<typeof openWorld>>;
  before(async () => (world = await openWorld()));
  after(() => world.close());

  it("a move without options proposes a budget, also at the newest contracts, and states its price", async () => {
    const folder = await scratchFolder();
    const operator = {
      wallet: REGISTRAR,
      meshFile: async () => world.session.registrar.mesh,
      folder: { file: (name: string) => join(folder, name) },
    } as never;
    // Ends the move before it deploys anything.
    const say = (line: string): void => {
      if (line.includes("longer than now")) throw new Error(line);
    };
    const move = migrateMesh(operator, { proposalPath: "", waitSeconds: 1, say, Shards: ShardMapState });
    expect(await move.catch(String)).to.match(/a revoked device can then pass for \d+h longer than now/);
  });
});
