/** The times that grow with an outage budget, and those that do not (docs/protocol/times.md). */
import { expect } from "chai";

import { FakeClock } from "../../../src/base/runtime/clock.js";
import {
  brokenBounds,
  freshnessOfList,
  freshnessSeconds,
  outageBudgetSeconds,
  survivedSeconds,
} from "../../../src/base/statements/mesh-times.js";
import { checkAttestation } from "../../../src/ca/core/issuance-rules.js";
import {
  fittedToBudget,
  lifetimeForBudget,
  presetWithBudget,
  reachableOutage,
} from "../../../src/ca/core/outage-budget.js";
import { firstFailure } from "../../../src/ca/core/time-left.js";
import { budgetFinding } from "../../../src/commands/doctor/short-lifetimes.js";
import { describeOutage } from "../../../src/operator/mesh/outage-summary.js";
import { issuanceLedger } from "../../../src/ca/node/issuing/issuing.js";
import { isHeadNeeded } from "../../../src/ca/node/revocation/posting.js";
import { CHAINS, CHAIN_PARAMETERS } from "../../../src/committee/client/chains.js";
import { dailyGas } from "../../../src/committee/client/running-costs.js";
import { LedgerWatch } from "../../../src/committee/node/chain/ledger-watch.js";
import { expectRecentRevocations } from "../../../src/committee/node/network/caller.js";
import { renewalTime } from "../../../src/device/mesh/backoff.js";
import { Projection } from "../../../src/ledger/projection.js";
import { codeOf } from "../../errors.js";

const DAY = 86_400;
const { consortium, local } = CHAIN_PARAMETERS;
const PRESETS = Object.entries(CHAIN_PARAMETERS);

describe("the outage budget", () => {
  it("leaves all times of a mesh without a budget as they are", () => {
    for (const preset of [...Object.values(CHAIN_PARAMETERS), { ...local, headLifetimeSeconds: 3_600 }]) {
      const expires = preset.headLifetimeSeconds;
      const found = [freshnessSeconds(preset), freshnessOfList({ issued: 0, expires }), lifetimeForBudget(preset)];
      expect(found).to.deep.equal([expires, expires, DAY]);
    }
  });

  it("leaves a mesh with a long lifetime of its own choice as it is", () => {
    for (const expires of [7_200, DAY, DAY - 1, 7 * DAY]) {
      const times = { ...consortium, headLifetimeSeconds: expires };
      const found = [freshnessSeconds(times), freshnessOfList({ issued: 0, expires }), outageBudgetSeconds(times)];
      expect(found).to.deep.equal([expires, expires, 0]);
    }
  });

  it("keeps the times of agents' confirmations and proofs, on every chain", () => {
    for (const [name, preset] of PRESETS) {
      for (const budget of [60, 61, 1_800, DAY, 5 * DAY]) {
        const expires = presetWithBudget(preset, budget).headLifetimeSeconds;
        expect(freshnessOfList({ issued: 0, expires }), name).to.equal(preset.headLifetimeSeconds);
      }
    }
  });

  it("makes the oldest list, and a certificate just before its renewal, outlast the budget", () => {
    for (const [name, preset] of PRESETS) {
      for (const budget of [60, 120, 1_800, 3_100, 17_990, 18_000, 8 * 3_600, DAY, 5 * DAY]) {
        const times = presetWithBudget(preset, budget);
        expect(freshnessSeconds(times), name).to.equal(preset.headLifetimeSeconds);
        expect(survivedSeconds(times), name).to.be.within(budget, budget + 9);
        expect(brokenBounds(times, CHAINS[name as "base"]?.pace), name).to.deep.equal([]);
        const expires = lifetimeForBudget(times);
        expect(expires - renewalTime({ notBefore: 0, expires }, 0), name).to.be.above(budget);
      }
    }
  });

  it("a new mesh's clients survive a day by default, on every chain", () => {
    for (const [name, preset] of PRESETS) {
      const head = { issued: 0, expires: presetWithBudget(preset).headLifetimeSeconds };
      const now = preset.headLifetimeSeconds;
      const first = firstFailure({ head, fleets: [], deadlines: [], isSigning: false, now });
      expect(first?.ends, name).to.be.within(now + DAY, now + DAY + 9);
    }
  });

  it("a move reaches the longest outage that fits, up to a day, and never shortens lists", () => {
    const reached = (times: typeof local, maximumLifetime = DAY) =>
      reachableOutage(times, { secondListFormat: true, fleets: [{ fleetId: 3n, maximumLifetime, quota: 4 }] });
    expect([reached(consortium), reached(consortium, 61 * DAY), reached(local)]).to.deep.equal([DAY, 67_560, 56_040]);
    for (const times of [presetWithBudget(consortium), { ...consortium, headLifetimeSeconds: 2 * DAY }])
      expect(reached(times)).to.equal(undefined);
  });

  it("the summary of a move says how much longer a revoked device can pass", () => {
    const [day, hour] = [presetWithBudget(consortium), presetWithBudget(consortium, 3_600)];
    expect(describeOutage(day, consortium).at(-1)).to.include("pass for 30h longer than now");
    expect(describeOutage(day, hour).at(-1)).to.include("pass for 29h longer than now");
    expect(describeOutage(hour, day).join()).not.to.include("longer");
  });

  it("doctor names the move for a budget under a day, unless no move can lengthen it", () => {
    const mesh = { secondListFormat: true, fleets: [] };
    expect(budgetFinding(presetWithBudget(consortium), mesh).level).to.equal("ok");
    for (const [times, outage] of [
      [consortium, "1d"],
      [{ ...consortium, headLifetimeSeconds: DAY + 1_801 }, "1d"],
      [local, "934m"],
    ] as const) {
      const { level, remedy } = budgetFinding(times, mesh);
      expect(`${level} ${remedy}`).to.include(`warning Run \`swarmkeep mesh migrate --survive-outage ${outage}\``);
    }
    const { level, message } = budgetFinding(fittedToBudget(local, 934 * 60, mesh), mesh);
    expect(`${level} ${message}`).to.match(/^ok .* only 934m; this cannot be changed/);
  });

  it("refuses a budget that does not fit, and names the largest that does", () => {
    const fleets = [{ fleetId: 3n, maximumLifetime: 61 * DAY, quota: 4 }];
    const cases = [
      [consortium, 999_999_999 * DAY, [], "P-256 issuer", (7 * DAY * 4) / 5],
      [consortium, DAY + 3_600, fleets, "fleet 3", 1_126 * 60],
      [local, DAY, [], "periods of 1h", 934 * 60],
    ] as const;
    for (const [times, budget, fleets, cause, largest] of cases) {
      const fit = (seconds: number) => () => fittedToBudget(times, seconds, { secondListFormat: true, fleets });
      expect(fit(budget)).to.throw(cause).with.nested.property("details.largestSeconds", largest);
      expect(fit(largest)).not.to.throw();
      expect(fit(largest + 60))
        .to.throw()
        .with.property("code", "budget-too-long");
    }
  });
});

describe("a consortium with an outage budget of a day", () => {
  const parameters = presetWithBudget(consortium, DAY);
  const projection = Object.assign(new Projection(), { genesis: { parameters } }) as unknown as Projection;
  const finalised = { number: 1, timestamp: 0 };

  it("stops validators after 30 minutes without a block", async () => {
    const clock = new FakeClock(0);
    const watch = new LedgerWatch(projection, clock);
    const look = () => watch.look({ ok: true, finalised: finalised as never, error: undefined });
    look();
    await clock.advance(1_800_000);
    expect(look()).to.equal(undefined);
    await clock.advance(1_000);
    expect(look()).to.equal("the ledger produces no blocks");
  });

  it("stops holders and custodians after 31 minutes", () => {
    const at = (now: number) => () =>
      expectRecentRevocations({ ledger: { finalised, projection }, nowSeconds: () => now } as never);
    expect(at(1_860)).not.to.throw();
    expect(at(1_861)).to.throw().with.property("code", "ledger-away");
  });

  it("issues no certificate for an attestation record of 31 minutes", async () => {
    const [policy, key] = [Uint8Array.of(1), { type: 1, bytes: Uint8Array.of(2) }];
    const request = { index: 1, key, expires: DAY };
    const record = { ...request, generation: 1, policy, issued: 0, reason: 0 };
    const context = { request, device: { appraisal: policy }, ledger: issuanceLedger(projection, finalised) };
    const at = (now: number) => () => checkAttestation(record as never, { ...context, now } as never, 1);
    expect(at(1_859)).not.to.throw();
    expect(await codeOf(at(1_860))).to.equal("attestation-needed");
  });

  it("posts the same heads as without a budget, on every chain", () => {
    for (const [name, preset] of PRESETS) {
      const posting = (parameters: typeof preset) => {
        const mesh = { chainId: CHAINS[name as "base"]?.chainId ?? 77n, seats: 4, start: 0, parameters };
        const posted = { root: Uint8Array.of(0), words: 1, expires: parameters.headLifetimeSeconds };
        const isNeeded = (k: number) => isHeadNeeded({ ...posted, issued: k * preset.headSeconds }, posted, mesh, 0);
        return [dailyGas(mesh, "auto"), [1, 2, 3, 4, 5, 6].map(isNeeded)];
      };
      expect(posting(presetWithBudget(preset, DAY)), name).to.deep.equal(posting(preset));
    }
  });
});
