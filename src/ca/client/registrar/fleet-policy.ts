/** The policy of a fleet from its registration on the ledger, and its eligibility for X.509. */
import { checkX509Offered } from "../../core/issuance-rules.js";
import type { MeshLedger } from "../../../committee/client/ledger.js";
import { fleetIn, grantsAndFleets } from "./grants.js";
import type { FleetPolicy } from "./registrar.js";

/** @throws SwarmkeepError `no-such-fleet` */
export async function policyOf(ledger: MeshLedger, fleetId: number): Promise<FleetPolicy> {
  const registered = fleetIn(await grantsAndFleets(ledger), BigInt(fleetId));
  const { scopes, maximumLifetime, quota, joinMethods, graceSeconds } = registered.policy;
  return {
    scopes: [...scopes],
    maximumLifetime: Number(maximumLifetime),
    quota: Number(quota),
    joinMethods: Number(joinMethods),
    graceSeconds: Number(graceSeconds),
  };
}

/**
 * Checks that the fleet's devices can have X.509 certificates (docs/protocol.md, section 8.1).
 * @throws SwarmkeepError `x509-not-offered`, with the numbers
 */
export async function expectX509(ledger: MeshLedger, policy: FleetPolicy): Promise<void> {
  const { certificatePeriodSeconds, headLifetimeSeconds } = await ledger.contracts.anchor.parameters();
  checkX509Offered(policy, {
    certificatePeriodSeconds: Number(certificatePeriodSeconds),
    headLifetimeSeconds: Number(headLifetimeSeconds),
  });
}
