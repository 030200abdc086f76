/** ACME on the local mesh: a fleet of servers, a credential, and the command of a client. */
import { join } from "node:path";

import { ZeroAddress } from "ethers";

import * as v from "../base/encoding/schema.js";
import { httpRequest } from "../base/net/http-request.js";
import { readIfPresent, readLimited, writeAtomically } from "../base/runtime/atomic-file.js";
import { SwarmkeepError } from "../base/runtime/errors.js";
import { LIGHT_KDF } from "../base/runtime/sealed-file.js";
import { KEY_TYPE } from "../base/statements/cose.js";
import { type Deadline, deadlineOf } from "../base/statements/deadlines.js";
import { shellWord } from "../base/statements/shell.js";
import { durationText } from "../base/statements/time.js";
import { lifetimeForBudget } from "../ca/core/outage-budget.js";
import { largestQuota } from "../fleet/fleet-policy.js";
import { provisioningContext } from "../registrar/batches.js";
import { JOIN_METHOD_BITS } from "../ca/client/provisioning/provisioning.js";
import { type AcmeCredential, makeAcmeCredential } from "../fleet/acme-credential.js";
import { type BatchFolder, openBatchFolder } from "../fleet/batch-folder.js";
import { eraseHandedOver } from "../fleet/delivered-keys.js";
import { provisionBatch, rebaseBatch } from "../fleet/factory.js";
import { grantInForce, grantsAndFleets } from "../fleet/grants.js";
import { expectNewFleet } from "../fleet/new-fleet.js";
import { nextBase, registerFleet } from "../fleet/registrar.js";
import { type RegistrarFolder, batchesFolder } from "../fleet/registrar-folder.js";
import { expectSeparateFleet } from "../fleet/shared-scopes.js";
import type { Progress } from "../terminal/progress.js";
import { withSender } from "../committee/client/ledger.js";
import { registrarSince } from "../committee/client/mesh-state.js";
import { publicFolder } from "./local-issuer.js";
import { type LocalMesh, until, untilRead } from "./local-mesh.js";
import { isBelowWholeGrant, ownScope } from "./own-scopes.js";
import { LOCALHOST } from "./validator-folders.js";
import { programWords } from "./program-words.js";

export const SERVERS_BATCH = "acme-servers";
const CREDENTIAL_FILE = "acme-credential.json";
const DAY = 86_400;
/** Number of devices in the server fleet. Each ACME credential uses the certificate quota of one device. */
const SERVERS = 64;
/** The quota is the highest that the revocation list supports for certificates of a day, with periods of an hour. */
const TERMS = { quota: 8, graceSeconds: 366 * DAY, joinMethods: JOIN_METHOD_BITS["identity-key"] };
const CREDENTIAL_SECONDS = { lifetime: 365 * DAY, leastLeft: 30 * DAY } as const;
/** The command that overrides each refusal. */
const OVERRIDES: Readonly<Record<string, string>> = {
  "scope-overlap": `swarmkeep fleet register ${SERVERS_BATCH} --allow-overlap --rebase`,
  "fleet-missing": `swarmkeep fleet register ${SERVERS_BATCH} --new-fleet --rebase`,
};
/** Errors that must not abort the start, because fixing them requires a running mesh. */
const GRANT_ERRORS: readonly string[] = ["no-grant", "grant-used-up", "grant-cancelled", ...Object.keys(OVERRIDES)];

export interface LocalAcme {
  readonly directory: string;
  readonly root: string;
  readonly p256Directory: string;
  readonly p256Root: string;
  readonly keyId: string;
  readonly hmacKey: string;
  /** Domains and ranges below which the credential gets certificates. */
  readonly names: readonly string[];
  /** The command that gets a first certificate, and the one that makes a credential for another server. */
  readonly next: readonly [string, string];
}

/**
 * Sets up ACME: registers the fleet of servers, and provides a credential for it.
 * @returns undefined if the fleet of servers has no grant, would overlap another fleet, or may repeat a missing one
 */
export async function provideAcme(
  local: LocalMesh,
  registrar: RegistrarFolder,
  { granted, names }: { readonly granted: string; readonly names: readonly string[] },
  progress: Progress,
): Promise<LocalAcme | undefined> {
  return progress.step("ACME", async () => {
    let batch: BatchFolder;
    try {
      batch = await serversOf(local, registrar, granted);
    } catch (error) {
      if (!(error instanceof SwarmkeepError && GRANT_ERRORS.includes(error.code))) throw error;
      const remedy = `; to allow that, run \`${OVERRIDES[error.code]}\`, and start again`;
      const detail = `left out: ${error.message} (${error.code})${error.code in OVERRIDES ? remedy : ""}`;
      return { detail, value: undefined };
    }
    const { keyId, hmacKey } = await credentialOf(local, registrar, batch);
    const { workspace, running } = local;
    const [directory, p256Directory] = ["est", "estP256"].map((port) => {
      const listening = String(running.validators[0]?.ready[port]);
      return `https://${LOCALHOST}:${listening.split(":").at(-1)}/acme/directory`;
    }) as [string, string];
    const [root, p256Root] = [
      join(publicFolder(workspace), "root.pem"),
      join(publicFolder(workspace), "p256-root.pem"),
    ];
    await untilRead(local);
    await untilServed(local, directory, root);
    await untilServed(local, p256Directory, p256Root);
    const client = ["certbot", "certonly", "--standalone", "--server", p256Directory, "-d", `www.${LOCALHOST}`];
    const folder = ["--data", registrar.folder.path, "--passphrase-file", workspace.passphraseFile];
    const further = ["fleet", "acme", SERVERS_BATCH, "--device", `index:${batch.facts.base + 1}`, ...folder];
    const line = (...words: readonly string[]): string => words.map(shellWord).join(" ");
    const next = [
      `REQUESTS_CA_BUNDLE=${line(p256Root, ...client, "--eab-kid", keyId, "--eab-hmac-key", hmacKey)}`,
      `${programWords()} ${line(...further)}`,
    ] as const;
    const value = { directory, root, p256Directory, p256Root, keyId, hmacKey, names, next };
    const lifetime = durationText(batch.facts.lifetimeSeconds);
    return { detail: `certificates of ${lifetime} for servers below ${names.join(", ")}`, value };
  });
}

/** Registers the fleet, unless an earlier start has. @throws SwarmkeepError with a code of `GRANT_ERRORS` */
export async function serversOf(
  { ledger, workspace }: LocalMesh,
  registrar: RegistrarFolder,
  granted: string,
): Promise<BatchFolder> {
  const path = join(batchesFolder(registrar), SERVERS_BATCH);
  const [context, base] = [await provisioningContext(ledger), await nextBase(ledger)];
  const made =
    (await readIfPresent(join(path, "batch.json"))) !== undefined
      ? await openBatchFolder(path)
      : await provisionBatch(path, {
          ...context,
          lots: [{ join: "identity-key", keyType: KEY_TYPE.ed25519, count: SERVERS }],
          base,
          deviceClass: 0,
          scope: ownScope(granted, SERVERS_BATCH),
          lifetimeSeconds: lifetimeForBudget(await ledger.contracts.anchor.parameters()),
          accounts: await ledger.contracts.registry.candidates(),
          devicePassphrase: workspace.passphrase,
          sealer: registrar.sealer,
          deviceCost: LIGHT_KDF,
          deliveries: 0,
        });
  // Servers enrol with ACME credentials, so nobody needs these keys.
  await eraseHandedOver(path);
  if (made.facts.registered !== undefined) {
    // The fleet is missing on the ledger while a move to new contracts is incomplete.
    const fleet = (await grantsAndFleets(ledger)).fleets.get(BigInt(made.facts.registered.fleetId));
    if (fleet?.registrar === ZeroAddress) await grantInForce(ledger, fleet.grantId);
    return made;
  }
  const batch = made.facts.base === base ? made : await rebaseBatch(made, base, context);
  const { scope } = batch.facts;
  await expectNewFleet(ledger, { account: registrar.address, folder: registrar.folder.path }, { first: batch });
  if (!(await isBelowWholeGrant(ledger, registrar.address, scope)))
    await expectSeparateFleet(ledger, registrar.address, [scope], batch.facts);
  const wanted = { ...TERMS, maximumLifetime: batch.facts.lifetimeSeconds, scopes: [scope] };
  // A mesh with periods of an hour that has moved to a budget has room for fewer serials.
  const policy = { ...wanted, quota: await largestQuota(ledger, wanted) };
  return (
    await withSender(ledger.endpoint, registrar.wallet, (sender) => registerFleet(ledger, sender, batch, { policy }))
  ).batch;
}

/** Replaces the ACME credential if it expires soon. @returns a message for the user if it was replaced */
export async function renewCredential(local: LocalMesh, registrar: RegistrarFolder): Promise<string | undefined> {
  const path = local.workspace.folder.file(CREDENTIAL_FILE);
  const before = new TextDecoder().decode(await readIfPresent(path));
  const { keyId } = await credentialOf(
    local,
    registrar,
    await openBatchFolder(join(batchesFolder(registrar), SERVERS_BATCH)),
  );
  return before.includes(keyId) ? undefined : `New accounts of ACME need the renewed credential in ${path}.`;
}

/** Returns the end of the stored credential, if there is one. */
export async function credentialDeadline({ workspace }: LocalMesh): Promise<Deadline | undefined> {
  const path = workspace.folder.file(CREDENTIAL_FILE);
  const kept = await storedCredential(path);
  if (kept === undefined) return undefined;
  return deadlineOf("acme-credential", kept.expiry, {
    name: `the credential for ACME in ${path}`,
    warnsFrom: kept.expiry - CREDENTIAL_SECONDS.leastLeft,
    commands: ["up --acme"],
  });
}

const CREDENTIAL = v.looseObject({
  ...v.each(["keyId", "hmacKey", "scope"], v.string()),
  expiry: v.safeInteger,
  /** The generation of the group keys for which the credential was made. A credential without it is replaced. */
  generation: v.optional(v.number()),
  /** The time of the fleet's last change of registrar when the credential was made, if there was one. */
  registrarSince: v.optional(v.number()),
});
type StoredCredential = v.InferOutput<typeof CREDENTIAL>;

/**
 * Reads the stored ACME credential.
 * @returns undefined if the file is missing or damaged
 */
async function storedCredential(path: string): Promise<StoredCredential | undefined> {
  try {
    return v.tryJson(CREDENTIAL, await readLimited(path));
  } catch {
    return undefined;
  }
}

/** Reuses the stored credential across restarts, since ACME clients are configured with it. */
async function credentialOf(local: LocalMesh, registrar: RegistrarFolder, batch: BatchFolder): Promise<AcmeCredential> {
  const { ledger, workspace } = local;
  const path = workspace.folder.file(CREDENTIAL_FILE);
  // A credential is encrypted to the group keys, so a new key generation invalidates it.
  const generation = Number(await ledger.contracts.groupKeys.generation());
  // Its signature covers the time of the fleet's last change of registrar.
  const { registered } = batch.facts;
  const since = registered && (await registrarSince(ledger, registered.fleetId));
  const kept = await storedCredential(path);
  const isValid = kept?.generation === generation && kept.registrarSince === since;
  if (isValid && kept.expiry > Date.now() / 1_000 + CREDENTIAL_SECONDS.leastLeft) return kept;
  const order = { index: batch.facts.base, lifetimeSeconds: CREDENTIAL_SECONDS.lifetime };
  const made = await makeAcmeCredential(ledger, registrar.wallet, batch, order);
  await writeAtomically(path, `${JSON.stringify({ ...made, generation, registrarSince: since })}\n`);
  return made;
}

/** Waits until the validator has a certificate that a client accepts. */
async function untilServed({ running }: LocalMesh, directory: string, root: string): Promise<void> {
  const request = { ca: Buffer.from(await readLimited(root)), agent: false, maximumBytes: 8_192, milliseconds: 5_000 };
  let state = "";
  const isServed = async (): Promise<boolean> => {
    state = await httpRequest(directory, request).then(({ status }) => `status ${status}`, String);
    return state === "status 200";
  };
  await until(running, `${directory} answers`, 120, isServed, async () => state);
}
