/** Compares the manual's table of default lifetimes with the parameters that the commands choose. */
import { readFileSync } from "node:fs";

import { expect } from "chai";

import { lifetimeForBudget } from "../../src/ca/core/outage-budget.js";
import { parametersFor } from "../../src/commands/invitations/create.js";
import { CHAINS, CHAIN_PARAMETERS, DEFAULT_CHAIN } from "../../src/committee/client/chains.js";
import { LOCAL_PARAMETERS, type MeshParameters } from "../../src/committee/client/parameters.js";
import type { Site } from "../../src/invitation/invitation.js";
import { UP_LIFETIMES } from "../../src/local/up.js";
import { parsed } from "../cli/parsed.js";

/** Formats a time as the table does: in minutes or half hours, rounded down, unless it is shorter than a minute. */
function timeText(seconds: number): string {
  if (seconds < 60) return `${seconds} s`;
  return seconds < 7_200 ? `${Math.floor(seconds / 60)} minutes` : `${Math.floor(seconds / 1_800) / 2} hours`;
}

describe("the manual's default lifetimes", () => {
  const [, section = ""] =
    /^## Default lifetimes\n(.*?)^## /ms.exec(readFileSync("docs/protocol/times.md", "utf8")) ?? [];
  const rows = section.split("\n").map((line) => line.split("|").map((cell) => cell.trim()));

  function expectRow(name: string, parameters: MeshParameters, finalitySeconds = 0): void {
    const { headLifetimeSeconds: list, headSeconds, certificatePeriodSeconds: period } = parameters;
    const times = [list, list - headSeconds - finalitySeconds, lifetimeForBudget(parameters), period];
    const row = rows.find((cells) => cells[1]?.match(/[^`]+/g)?.includes(name));
    expect(row?.slice(2, -1), name).to.deep.equal(times.map(timeText));
  }

  it("states the lifetimes in a mesh of `mesh create` and of `up`", async () => {
    const { options } = await parsed(["mesh", "create", "--site", "a", "b", "c", "d"]);
    expectRow("mesh create", parametersFor(options["site"] as Site[], options));
    expectRow("up", { ...LOCAL_PARAMETERS, ...UP_LIFETIMES });
  });

  it("states the lifetimes in a mesh of `mesh init`, for each chain", async () => {
    expect((await parsed(["mesh", "init"])).options).not.to.have.property("surviveOutage");
    expectRow("mesh init", CHAIN_PARAMETERS[DEFAULT_CHAIN], CHAINS[DEFAULT_CHAIN].pace.finalitySeconds);
    for (const [name, parameters] of Object.entries(CHAIN_PARAMETERS)) {
      expectRow(name, parameters, Object.entries(CHAINS).find(([chain]) => chain === name)?.[1].pace.finalitySeconds);
    }
  });

  it("states the lifetime of certificates of `fleet provision`", async () => {
    const { options } = await parsed(["fleet", "provision", "lamps", "--identity-keys", "1", "--scope", "grp:a"]);
    expect(section).to.contain(`\`fleet provision\` last ${String(options["lifetime"]).replace("h", " hours")}`);
  });
});
