/** The state of a mesh, as its administrators see it. */
import { expect } from "chai";

import type { Finding } from "../../../src/commands/doctor/finding.js";
import { eventually } from "../../e2e/waiting.js";
import { SITES } from "../production-page.js";
import { expectIssuanceAndRevocation } from "./devices.js";
import type { ProductionMesh } from "./mesh.js";
import { roleOf } from "./roles.js";

export interface Member {
  readonly account: string;
  readonly operatorName?: string;
  readonly seat?: number;
  readonly version?: string;
  /** In wei. */
  readonly stake: string;
}

/** A part of `mesh status --json`. */
export interface Status {
  readonly meshId: string;
  readonly rootFingerprint: string;
  readonly office: { readonly generation: number; readonly epoch: number };
  readonly signing: { readonly ready: number };
  readonly members: readonly Member[];
}

export async function statusOn(mesh: ProductionMesh, name: string): Promise<Status> {
  const script = `swarmkeep-as ${roleOf(name)} mesh status --json`;
  return JSON.parse(await mesh.on(name).run(script)) as Status;
}

/** Returns the validator of an operator that has a seat. */
export function memberOf({ members }: Status, operator: string): Member {
  const member = members.find(({ operatorName, seat }) => operatorName === operator && seat !== undefined);
  if (member === undefined) throw new Error(`${operator} has no seat: ${JSON.stringify(members)}`);
  return member;
}

/** Waits until all four members of a committee after this epoch are ready to sign. */
export function committeeAfter(mesh: ProductionMesh, name: string, epoch: number): Promise<Status> {
  const look = async (): Promise<Status> => {
    const status = await statusOn(mesh, name);
    expect(status.office.epoch, "the epoch").to.be.above(epoch);
    expect(status.signing.ready, JSON.stringify(status.members)).to.equal(SITES.length);
    return status;
  };
  return eventually("a new committee signs", look, 900);
}

export async function doctorsRemarks(mesh: ProductionMesh, name: string): Promise<string[]> {
  const { stdout } = await mesh.on(name).attempt(`swarmkeep-as ${roleOf(name)} doctor --json`);
  return (JSON.parse(stdout) as { findings: Finding[] }).findings
    .filter(({ level, permanent }) => level !== "ok" || permanent)
    .map(({ check, message }) => `${name}: ${check}: ${message}`);
}

/** Waits until the validator and the node of each site take part. */
export async function expectSitesWorking(mesh: ProductionMesh, sites: readonly string[] = SITES): Promise<void> {
  for (const name of sites) {
    await mesh.on(name).until("curl -sS --fail http://127.0.0.1:9464/health");
    await mesh.on(name).until(`swarmkeep-as validator chain status | grep -E '^voting +${name}'`);
  }
  await mesh.on(sites[0] as string).until("swarmkeep-as validator mesh status --check");
}

/** Checks `chain status` on each of these servers, whose firewalls admit no connection to a reader. */
export async function expectNobodyUnreachable(mesh: ProductionMesh, names: readonly string[]): Promise<void> {
  const statusOf = (name: string): Promise<string> => mesh.on(name).run(`swarmkeep-as ${roleOf(name)} chain status`);
  for (const shown of await Promise.all(names.map(statusOf)))
    expect(shown)
      .to.match(/^connected .* reader$/m)
      .and.not.contain("unreachable");
}

/** With one validator stopped, a quorum needs all others. */
export async function expectSigningWithout(mesh: ProductionMesh, site: string, serial: string): Promise<void> {
  await mesh.on(site).run("systemctl stop swarmkeep-validator");
  await expectIssuanceAndRevocation(mesh, serial);
}
