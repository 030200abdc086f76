/** Compares the manual's table of default lifetimes with the parameters that the commands choose. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import { survivedSeconds } from "../../src/base/statements/mesh-times.js";
import { lifetimeForBudget, presetWithBudget } from "../../src/ca/core/outage-budget.js";
import { parametersFor } from "../../src/commands/invitations/create.js";
import { CHAIN_PARAMETERS } from "../../src/committee/client/chains.js";
import type { MeshParameters } from "../../src/committee/client/parameters.js";
import type { Site } from "../../src/invitation/invitation.js";
import { parseDuration } from "../../src/base/runtime/option-values.js";
import { parsed } from "../cli/parsed.js";

/** Formats a time as the table does: in half hours, rounded down. */
const timeText = (seconds: number): string => `${Math.floor(seconds / 1_800) / 2} hours`;

describe("the manual's default lifetimes", () => {
  const [, section = ""] =
    /^## Default lifetimes\n(.*?)^## /ms.exec(readFileSync("docs/protocol/times.md", "utf8")) ?? [];
  const rows = section.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));
  const presets = Object.entries(CHAIN_PARAMETERS).map(([name, preset]) => [name, presetWithBudget(preset)] as const);

  function expectRow(name: string, parameters: MeshParameters): void {
    const row = rows.find((cells) => cells[1]?.match(/[^`]+/g)?.includes(name));
    const times = [parameters.headLifetimeSeconds, lifetimeForBudget(parameters)];
    expect(row?.slice(2, -1), name).to.deep.equal(times.map(timeText));
    expect([survivedSeconds(parameters), parameters.certificatePeriodSeconds]).to.deep.equal([86_400, 86_400]);
  }

  it("states the lifetimes in a mesh of `mesh create`", async () => {
    const { options } = await parsed(["mesh", "create", "--site", "a", "b", "c", "d"]);
    expectRow("mesh create", parametersFor(options["site"] as Site[], options));
  });

  it("states the lifetimes in a mesh of `mesh init`, for each chain", () => {
    for (const [name, parameters] of presets) expectRow(name, parameters);
  });

  it("the records of a new appraisal policy last as long as default certificates, on every chain", async () => {
    const { options } = await parsed(["attest", "policy", "init", "--from", "evidence"]);
    const lifetime = parseDuration(String(options["lifetime"]), "--lifetime");
    for (const [name, parameters] of presets) expect(lifetime, name).to.be.at.least(lifetimeForBudget(parameters));
    expect(section).to.contain(`\`attest policy init\` last ${lifetime / 86_400} days`);
  });
});
