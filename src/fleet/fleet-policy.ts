/** The policy of a fleet from its registration on the ledger, and the checks that precede a registration. */
import { checkX509Offered } from "../ca/core/issuance-rules.js";
import type { MeshLedger } from "../committee/client/ledger.js";
import { fleetIn, grantsAndFleets } from "./grants.js";
import type { FleetPolicy } from "./registrar.js";
import { SwarmkeepError, refused } from "../base/statements/errors.js";
import { scopeContains } from "../base/statements/scope.js";
import { MAXIMUM_SERIALS_PER_DEVICE } from "../base/statements/x509.js";
import { readMeshState } from "../committee/client/mesh-state.js";
import { isX509Offered, serialsPerDevice } from "../ca/core/crl.js";
import { type CrlTimes, spanOf } from "../ca/core/periods.js";
import { hasSecondListFormat } from "../ca/core/x509/list-format.js";
import { JOIN_METHOD } from "../base/statements/cose.js";
import { type BatchFacts, type BatchFolder, positionsJoiningBy } from "./batch-folder.js";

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
 * Checks that the fleet's devices can have X.509 certificates (docs/protocol/certificates.md, section 4.1).
 * @throws SwarmkeepError `x509-not-offered`, with the numbers
 */
export async function expectX509(ledger: MeshLedger, policy: FleetPolicy): Promise<void> {
  checkX509Offered(policy, await timesOf(ledger));
}

async function timesOf(ledger: MeshLedger): Promise<CrlTimes> {
  const [parameters, { projection }] = await Promise.all([ledger.contracts.anchor.parameters(), readMeshState(ledger)]);
  return {
    certificatePeriodSeconds: Number(parameters.certificatePeriodSeconds),
    headLifetimeSeconds: Number(parameters.headLifetimeSeconds),
    secondListFormat: hasSecondListFormat(projection.certifications),
  };
}

/**
 * Returns the length in seconds of the period to which a fleet's quota applies, at its maximum certificate lifetime.
 */
export async function quotaPeriodOf(ledger: MeshLedger, policy: FleetPolicy): Promise<number> {
  const times = await timesOf(ledger);
  return times.certificatePeriodSeconds * (isX509Offered(policy, times) ? spanOf(policy, times) : 1);
}

/** Returns the largest quota up to a policy's own with which its devices get X.509 certificates; 0 if there is none. */
export async function largestQuota(ledger: MeshLedger, policy: FleetPolicy): Promise<number> {
  const times = await timesOf(ledger);
  let quota = Math.min(policy.quota, MAXIMUM_SERIALS_PER_DEVICE);
  while (quota > 0 && !isX509Offered({ ...policy, quota }, times)) quota--;
  return quota;
}

/** Checks a policy before it is registered for good. @throws SwarmkeepError `x509-not-offered`, with the remedies */
export async function expectX509BeforeRegistration(ledger: MeshLedger, policy: FleetPolicy): Promise<void> {
  const times = await timesOf(ledger);
  if (isX509Offered(policy, times)) return;
  const quota = await largestQuota(ledger, policy);
  const remedies = [
    ...(isX509Offered(policy, { ...times, secondListFormat: true })
      ? ["have the founder run `swarmkeep mesh update-profile`"]
      : []),
    ...(quota > 0 ? [`use --quota ${quota}`] : []),
    "choose a shorter lifetime",
  ];
  throw refused(
    "x509-not-offered",
    `a fleet with a lifetime of ${policy.maximumLifetime} s and a quota of ${policy.quota} would get no X.509 certificates: a revoked device could have ${serialsPerDevice(policy, times)} entries in the revocation list, more than ${MAXIMUM_SERIALS_PER_DEVICE}`,
    `Nothing was sent. You can ${remedies.join(", or ")}. \`fleet register --compact-only\` registers such a fleet as it is.`,
  );
}

/** Whether a fleet's devices can enrol with PKCS#10 requests, and authorise a new key by a TLS handshake alone. */
export const permitsCsr = ({ joinMethods }: Pick<FleetPolicy, "joinMethods">): boolean =>
  (joinMethods & JOIN_METHOD.csr) !== 0;

/** Whether some devices of a batch can enrol only with PKCS#10 requests. */
const requiresCsr = async (batch: BatchFolder): Promise<boolean> =>
  batch.facts.tlsOnlyKeys !== undefined || (await positionsJoiningBy(batch, JOIN_METHOD.csr)).length > 0;

/** Whether a batch is meant for such requests: also a factory certificate by EST, and a pre-shared key by CoAP, sends one. */
export const needsCsr = async (batch: BatchFolder): Promise<boolean> =>
  batch.facts.hasCertificates === true ||
  (await requiresCsr(batch)) ||
  (await positionsJoiningBy(batch, JOIN_METHOD.preSharedKey)).length > 0;

/** @param what a plural noun for the message @throws SwarmkeepError `join-method` */
export function expectCsrPermitted(policy: FleetPolicy, what: string): void {
  if (permitsCsr(policy)) return;
  throw refused(
    "join-method",
    `${what} need the join method csr, which the fleet's policy leaves out`,
    "A fleet's policy cannot be changed. Put these devices into a new fleet: `swarmkeep fleet register BATCH --allow-csr`.",
  );
}

/**
 * Checks that a fleet's policy permits the certificates that the devices of a batch will request.
 * @throws SwarmkeepError `join-method`, `lifetime-too-short`, `scope-not-allowed`
 */
export async function expectBatchFits(batch: BatchFolder, policy: FleetPolicy): Promise<void> {
  if (await requiresCsr(batch)) expectCsrPermitted(policy, "devices of this batch");
  expectTermsFit(batch.facts, policy);
}

/** @throws SwarmkeepError `lifetime-too-short`, `scope-not-allowed` */
export function expectTermsFit(terms: Pick<BatchFacts, "scope" | "lifetimeSeconds">, policy: FleetPolicy): void {
  const { scope, lifetimeSeconds } = terms;
  const { maximumLifetime: longest, scopes } = policy;
  if (longest < lifetimeSeconds) {
    throw new SwarmkeepError(
      `the devices of this batch ask for certificates of ${lifetimeSeconds} s, but the fleet's --maximum-lifetime allows ${longest} s`,
      {
        kind: "usage",
        code: "lifetime-too-short",
        advice:
          "Register a fleet with a higher --maximum-lifetime, or provision the batch again with a shorter --lifetime.",
        details: { longest, lifetimeSeconds },
      },
    );
  }
  if (scopes.some((one) => scopeContains(one, scope))) return;
  throw refused(
    "scope-not-allowed",
    `the devices of this batch ask for the scope ${scope}, which is outside the fleet's ${scopes.join(", ")}`,
    "Register a fleet with that --scope, or provision the batch again within the fleet's.",
  );
}
