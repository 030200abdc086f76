/** Attestation in a validator: verdicts on evidence, and their log if the mesh has one. */
import { STAGGER_SECONDS } from "../../committee/core/stagger.js";
import {
  type CommitteeTerm,
  type DaemonHost,
  type DaemonModule,
  type ValidatorModule,
} from "../../committee/node/published.js";
import { isAttestedValidator } from "../ledger/attested-validators.js";
import { VerdictChecks } from "./verdict-checks.js";
import { verdictRoutes } from "./verdict-routes.js";
import type { AgentProofs, IssuingHost } from "../../ca/node/published.js";
import { AttestationLogState } from "../ledger/attestation-log-state.js";
import { ROUTES_WITHOUT_CREDENTIALS } from "./anonymous/switched-off.js";
import { claimRoute } from "./anonymous/claim-signing.js";

export async function openAttestation(host: DaemonHost<IssuingHost>, proofs: AgentProofs): Promise<ValidatorModule> {
  const member = await host.connect();
  const { issuing, signingStatus, nowSeconds, term } = member;
  const { projection, log } = host;
  projection.register(AttestationLogState);
  const office = (): CommitteeTerm["speaking"] => term().speaking;
  const verdictChecks = new VerdictChecks({
    office,
    everySeconds: () => Number(projection.genesis?.parameters.headSeconds ?? 0n),
    nowSeconds,
    log,
  });
  const address = host.mesh.attestationLog;
  if (address === undefined) return { routes: verdictRoutes({ issuing, proofs, verdictChecks, pending: undefined }) };

  const { openAttestationLog } = await import("./open-log.js");
  const { attestationLogRoutes } = await import("./log-routes.js");
  const opened = await openAttestationLog({ ...host, ...member, address, office, staggerSeconds: STAGGER_SECONDS });
  const { keeper, pending, signatures, deadlines } = opened;
  return {
    routes: [
      ...verdictRoutes({ issuing, proofs, verdictChecks, pending }),
      ...attestationLogRoutes(opened, signingStatus),
    ],
    // Runs in the background, because it waits for other members.
    onFinalised: (finalised) => void keeper.advance(finalised),
    isEligible: (account) =>
      isAttestedValidator(projection, deadlines.table, account, signingStatus.finalised?.timestamp ?? 0),
    onAttestation: (record) =>
      void signatures
        .take(record)
        .catch((error: unknown) => log.warn({ error }, "a record's signature was not stored")),
    logBatch: (batch) => keeper.content(batch).catch(() => undefined),
  };
}

export async function openAnonymousCredentials(host: DaemonHost<IssuingHost>): Promise<DaemonModule> {
  const member = await host.connect();
  const claims = claimRoute(member.issuing);
  const address = host.mesh.anonymousCredentials;
  if (address === undefined) return { routes: [claims, ...ROUTES_WITHOUT_CREDENTIALS] };

  const { openCredentials } = await import("./anonymous/open-credentials.js");
  const { keeper, routes } = await openCredentials({
    ...host,
    ...member,
    ...member.issuing,
    address,
    secret: member.keys.blsSecret,
    peers: () => member.term().speaking?.peers,
  });
  // Runs in the background, because it waits for other members.
  return { routes: [claims, ...routes], onFinalised: (finalised) => void keeper.advance(finalised) };
}
