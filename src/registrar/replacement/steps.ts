/** The steps of the operation `replace`. Each finds out from the ledger whether an earlier call has done it. */
import { bytesToHex } from "@noble/hashes/utils.js";

import { SwarmkeepError } from "../../base/runtime/errors.js";
import { failpoint } from "../../base/runtime/failpoint.js";
import { retry } from "../../base/runtime/retry.js";
import { quotedText } from "../../base/statements/text.js";
import { hashOfKey } from "../../ca/core/enrolment-codes.js";
import { patternName } from "../../ca/core/names/device-names.js";
import { COMMON_NAMES, DNS_NAMES, pageOf } from "../../ca/core/names/device-page.js";
import { expectServerProfile } from "../../ca/core/profiles/device-profile.js";
import { expectSoundKey } from "../../fleet/former-ca/compromised-keys.js";
import { type BatchFolder, discardBatch, openBatchFolder } from "../../fleet/batch-folder.js";
import { checkDeviceSettings, expectRowCurrent } from "../../fleet/device-settings.js";
import { expectBatchFits, policyOf } from "../../fleet/fleet-policy.js";
import { openInventory } from "../../fleet/inventory/inventory.js";
import { isSameLabel } from "../../fleet/inventory/labels.js";
import { readRevoked, revokedAlready } from "../../fleet/revocation.js";
import { storedSerials, unsentPages } from "../../fleet/serial-file.js";
import { SETTINGS } from "../../fleet/setting-kinds.js";
import { authorOf } from "../audit/orders.js";
import type { Connection } from "../connections.js";
import { recordedCertificates } from "../enrolments.js";
import { untilNextSecond } from "../idempotency/next-second.js";
import type { RegisterResult } from "../operations/register-types.js";
import { register } from "../operations/register.js";
import type { ReplaceRequest, ReplaceResult } from "../operations/replace-types.js";
import { revoke } from "../operations/revoke.js";
import { keepProfile } from "../profiles/keeping.js";
import type { RegistrarSession } from "../session.js";
import { settingsContext } from "../settings.js";
import { expectRegistrable, expectWayPermitted } from "./checks.js";
import { NOTHING, deliveryOf, handOut } from "./hand-out.js";
import { type Lineage, type Predecessor, expectNewKey, lineageOf, listedHashOf } from "./lineage.js";
import { type Spare, spareOf } from "./spare.js";
import { begunSuccessor, provisionSuccessor, successorName } from "./successor.js";
import { type Way, wayOf } from "./way.js";

/** Attempts to get an index while other registrars take the next one first. */
const ATTEMPTS = 5;

interface Replacement {
  readonly turn: RegistrarSession;
  readonly connection: Connection;
  readonly request: ReplaceRequest;
  readonly lineage: Lineage;
  readonly way: Way;
  readonly spare: Spare | undefined;
}

interface Registration {
  readonly batch: BatchFolder;
  readonly isRepeated: boolean;
  readonly warnings: readonly string[];
}

export async function carryOut(
  turn: RegistrarSession,
  connection: Connection,
  request: ReplaceRequest,
): Promise<ReplaceResult> {
  const lineage = await lineageOf(turn, connection, request);
  const { predecessor } = lineage;
  const way = wayOf(predecessor, request);
  await expectSoundKey(turn.folder, way.key?.key);
  const spare = await spareOf(turn, connection, lineage, request);
  await expectWayPermitted(connection.ledger, predecessor, way);
  const kept = await keepProfile(turn, connection, predecessor.fleetId);
  if (way.credential?.kind === "acme") expectServerProfile(kept.profile, predecessor.fleetId);
  if (way.key) await expectNewKey(turn, connection, lineage, bytesToHex(hashOfKey(way.key.key)));
  const replacement = { turn, connection, request, lineage, way, spare };
  const { batch, isRepeated, warnings } = await retry(() => exchange(replacement), {
    attempts: ATTEMPTS,
    delayAfter: (error) => (error instanceof SwarmkeepError && error.code === "base-moved" ? 0 : undefined),
  });
  failpoint("replace.after-registration");
  const { fleetId, device } = predecessor;
  const successor = batch.facts.base;
  const hasEnrolled = isRepeated && (await recordedCertificates(turn, connection, fleetId, successor)).length > 0;
  if (isRepeated && !hasEnrolled) await untilNextSecond();
  const handed = hasEnrolled
    ? NOTHING
    : await handOut(turn, connection, { predecessor, batch, way, author: authorOf(request) });
  failpoint("replace.after-hand-out");
  const again = `device ${device.index} was replaced earlier; to replace its successor too, name that as index:${successor}`;
  return {
    fleet: fleetId,
    predecessor: device.index,
    successor,
    batch: successorName(predecessor),
    isRepeated,
    ...(await deliveryOf(batch)),
    ...handed,
    warnings: [
      ...lineage.warnings,
      ...kept.warnings,
      ...(isRepeated ? [again] : []),
      ...(spare?.warnings ?? []),
      ...(spare?.unused
        ? [`the spare was registered as device ${spare.unused.index}, which is revoked with its token or delivery`]
        : []),
      ...warnings,
      ...(await nameWarnings(turn, predecessor, successor)),
      ...handed.warnings,
    ],
  };
}

/** Revokes the predecessor and registers the successor. @throws SwarmkeepError `base-moved` */
async function exchange(replacement: Replacement): Promise<Registration> {
  const { turn, connection, request, lineage, spare } = replacement;
  const { predecessor } = lineage;
  const begun = await begunSuccessor(turn, connection.ledger, predecessor);
  if (begun !== undefined) await expectContinued(replacement, begun);
  const { batch, warnings } = begun === undefined ? await prepare(replacement) : { batch: begun, warnings: [] };
  failpoint("replace.before-revocation");
  await revoke(turn, { devices: [predecessor.device.index], reason: request.reason, orderedBy: request.orderedBy });
  failpoint("replace.after-revocation");
  if (spare?.unused !== undefined)
    await revoke(turn, { devices: [spare.unused.index], reason: "superseded", orderedBy: request.orderedBy });
  const registered = await register(turn, { batch: successorName(predecessor), fleet: predecessor.fleetId });
  await expectSettingsSent(turn, registered);
  const ofChannelKeys = registered.uploads.flatMap(({ account, problem }) =>
    problem === undefined
      ? []
      : `the validator ${account} lacks the channel key, which \`fleet run\` sends later: ${problem}`,
  );
  return {
    batch: await openBatchFolder(batch.path),
    isRepeated: registered.gasUsed === null,
    warnings: [...warnings, ...registered.warnings, ...ofChannelKeys],
  };
}

/** Writes the successor's batch if all checks pass. */
async function prepare({
  turn,
  connection,
  request,
  lineage,
  way,
  spare,
}: Replacement): Promise<Omit<Registration, "isRepeated">> {
  const [{ ledger }, { predecessor }] = [connection, lineage];
  const { fleetId, device } = predecessor;
  const warnings = await expectRegistrable(turn, ledger, lineage, spare, request);
  const context = { ...settingsContext(ledger, turn.registrar), validators: connection.validators };
  await expectRowCurrent(context, { fleetId, batch: device.batch, index: device.index });
  const batch = await provisionSuccessor(turn, predecessor, way, spare, request.devicePassphrase);
  try {
    await expectBatchFits(batch, await policyOf(ledger, fleetId));
    const wasRevoked = await readRevoked(ledger);
    const isRevoked = (index: number): boolean =>
      index === device.index || index === spare?.unused?.index || wasRevoked(index);
    await checkDeviceSettings(
      { ...settingsContext(ledger, turn.registrar), isRevoked },
      { fleetId, batch: successorName(predecessor) },
    );
  } catch (error) {
    await discardBatch(batch);
    throw error;
  }
  return { batch, warnings };
}

/** @throws SwarmkeepError `already-replaced` if the request cannot be a repetition of the one that began `batch` */
async function expectContinued(replacement: Replacement, batch: BatchFolder): Promise<void> {
  const [{ index }, { base, registered }] = [replacement.lineage.predecessor.device, batch.facts];
  const difference = await differenceOf(replacement, batch);
  if (difference === undefined) return;
  const first = registered === undefined ? "Repeat the first request to complete it. Then name" : "Name";
  throw new SwarmkeepError(`device ${index} has a successor already, device ${base}, which ${difference}`, {
    kind: "refused",
    code: "already-replaced",
    advice: `${first} the successor as index:${base} to replace it too.`,
    details: { index, successor: base },
  });
}

/** Describes how an existing successor differs from the requested one. */
async function differenceOf(
  { turn, connection, lineage: { predecessor }, way, spare }: Replacement,
  batch: BatchFolder,
): Promise<string | undefined> {
  const { base, firstBoot, registered } = batch.facts;
  if (registered !== undefined && (await revokedAlready(connection.ledger, [base])).length > 0) return "is revoked";
  const listed = firstBoot === undefined ? way.key?.key : undefined;
  if (listed !== undefined && bytesToHex(hashOfKey(listed)) !== (await listedHashOf(batch, base)))
    return "has another key";
  const own = await openInventory(turn.folder, undefined, [successorName(predecessor)]);
  const { serial, mac } = (await own.device(base)) ?? {};
  // Otherwise a request for the old hardware would get the spare's credential.
  const wanted = spare ?? (batch.facts.isSpare ? predecessor.device : { serial });
  if (!isSameLabel("serial", serial, wanted.serial))
    return serial === undefined ? "has no serial number" : `has the serial number ${quotedText(serial)}`;
  return spare?.mac === undefined || spare.mac === mac ? undefined : "has another MAC address";
}

/** A registration only warns of this, but a successor that enrolled now would lack its names. */
async function expectSettingsSent(turn: RegistrarSession, { fleet, base, warnings }: RegisterResult): Promise<void> {
  for (const { kind } of Object.values(SETTINGS)) {
    if (!(await unsentPages(turn.folder, fleet, kind)).includes(pageOf(base))) continue;
    throw new SwarmkeepError(`the successor, device ${base}, still lacks its ${kind.what}: ${warnings.join("; ")}`, {
      kind: "network",
      code: "too-few-validators",
      advice: "Run the command again: it continues this replacement.",
    });
  }
}

/** A pattern with the index, or with a label that a spare changes, gives the successor another name. */
async function nameWarnings(
  turn: RegistrarSession,
  { fleetId, device }: Predecessor,
  successor: number,
): Promise<string[]> {
  const { serials: names } = await storedSerials(turn.folder, fleetId, COMMON_NAMES);
  const [before, now = "the default"] = [names.get(device.index), names.get(successor)];
  const { serials } = await storedSerials(turn.folder, fleetId);
  const { serials: listed, hostPatterns = [] } = await storedSerials(turn.folder, fleetId, DNS_NAMES);
  const hostsOf = (index: number) => [
    listed.get(index),
    ...hostPatterns.map((pattern) => patternName(pattern, index, serials.get(index))),
  ];
  const hosts = hostsOf(successor);
  return [
    ...changed("common name", before, now),
    ...hostsOf(device.index).flatMap((host, i) => changed("host name", host, hosts[i] ?? "none")),
  ];
}

function changed(what: string, before: string | undefined, now: string): string[] {
  return before === undefined || before === now ? [] : [`the ${what} changes from ${before} to ${now}`];
}
