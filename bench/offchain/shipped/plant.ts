/** The large fleet: some devices with real tokens, and a batch whose joins and certificates are generated. */
import { decodeJoinToken } from "../../../src/ca/client/provisioning/join-token.js";
import { renewalTime } from "../../../src/device/mesh/backoff.js";
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { PLANT, addDevices, asRegistrar, listOf, scopeOf, serialNumbers, tokensOf } from "./commands.js";
import { nowSeconds } from "./mesh.js";

/** Devices of one batch of the fleet. */
export interface Devices {
  readonly fleetId: number;
  /** The first index. */
  readonly base: number;
  readonly count: number;
  /** The lifetime of certificates that `fleet add` has chosen, in seconds. */
  readonly lifetime: number;
  /** When they were added, in seconds since 1970. */
  readonly time: number;
}

/** Returns the average number of seconds between two certificates of an agent. */
export const renewalSeconds = ({ lifetime }: Devices): number => renewalTime({ notBefore: 0, expires: lifetime }, 0.5);

/** Creates the fleet with `fleet add`. */
export async function addPlant(local: LocalMesh, count: number): Promise<Devices & { readonly tokens: string[] }> {
  await addDevices(local, PLANT, serialNumbers("M", 0, count));
  const tokens = await tokensOf(local, PLANT);
  const { index, enrolment, lifetimeSeconds } = decodeJoinToken(tokens[0] as string).provisioning;
  return { fleetId: enrolment.fleetId, base: index, count, lifetime: lifetimeSeconds, time: nowSeconds(), tokens };
}

/** Registers further devices as `fleet add` does, but without their tokens, which would take a quarter of an hour. */
export async function appendToPlant(local: LocalMesh, first: Devices, count: number): Promise<void> {
  const list = await listOf(local, serialNumbers("M", first.count, count));
  const terms = ["--first-boot", "agent", "--scope", scopeOf(PLANT), "--lifetime", `${first.lifetime}s`];
  await asRegistrar(local, ["fleet", "provision", "rest", "--inventory", list, ...terms]);
  await asRegistrar(local, ["fleet", "append", "rest", "--fleet", String(first.fleetId)]);
}
