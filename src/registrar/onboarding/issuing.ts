/** Issues join tokens: sends their codes to the validators, and stores them. */
import { type Report, during } from "../../base/runtime/activity.js";
import { seconds, systemClock } from "../../base/runtime/clock.js";
import { encodeJoinToken } from "../../ca/client/provisioning/join-token.js";
import { registrarSince } from "../../committee/client/mesh-state.js";
import type { GenerationTrust } from "../../committee/core/succession.js";
import type { BatchFolder } from "../../fleet/batch-folder.js";
import { type GivenCode, inLaterSecond, sendCodes } from "../../fleet/enrolment-code.js";
import { type ProvisioningContext, provisionings } from "../../fleet/factory.js";
import type { InventoryDevice } from "../../fleet/inventory/inventory.js";
import { noteCodes } from "../audit/orders.js";
import { provisioningContext } from "../batches.js";
import type { Connection } from "../connections.js";
import type { RegistrarSession } from "../session.js";
import type { OnboardPlan } from "./plan.js";
import { type StoredToken, readTokens, saveTokens } from "./token-store.js";

/** The facts from which a fleet's tokens are made now. */
export interface Issuing extends Pick<StoredToken, "issuer"> {
  readonly turn: RegistrarSession;
  readonly connection: Connection;
  readonly fleetId: number;
  readonly since: number | undefined;
  readonly context: ProvisioningContext;
  readonly groupKeys: GenerationTrust;
}

export async function issuingFor(turn: RegistrarSession, connection: Connection, fleetId: number): Promise<Issuing> {
  const { ledger } = connection;
  const [context, since] = [await provisioningContext(ledger), await registrarSince(ledger, fleetId)];
  const issuer = `${turn.account} ${since ?? 0} ${ledger.addresses.fleets}`;
  // A committee has answered before the fleet's registration, so the mesh has group keys.
  return { turn, connection, fleetId, since, context, issuer, groupKeys: context.groupKeys as GenerationTrust };
}

/** @param devices of `batch`, ascending @throws SwarmkeepError `too-few-validators` */
export async function issueTokens(
  { turn: { registrar }, connection, fleetId, since, context, issuer, groupKeys }: Issuing,
  { author, tokenSeconds }: OnboardPlan,
  batch: BatchFolder,
  devices: readonly InventoryDevice[],
): Promise<{ readonly tokens: StoredToken[]; readonly missed: string[] }> {
  const { base, scope, firstBoot } = batch.facts;
  const indexes = devices.map(({ index }) => index);
  const send = async (report: Report): Promise<GivenCode[]> => {
    // Even a failed upload can cancel the earlier codes, so a later request must not count them as valid.
    const earlier = await readTokens(registrar.sealer, batch, indexes);
    const doubtful = indexes.flatMap((index) => earlier.get(index) ?? []).map((one) => ({ ...one, issuer: "" }));
    await saveTokens(registrar.sealer, batch, doubtful);
    let sent = 0;
    return sendCodes(connection.ledger, await connection.validators(), registrar.wallet, batch, {
      fleetId,
      scope,
      since,
      indexes,
      lifetimeSeconds: tokenSeconds,
      note(codes) {
        report(`${sent} of ${indexes.length}`, sent / indexes.length);
        sent += codes.length;
        return noteCodes(registrar.folder, author, "code", codes);
      },
    });
  };
  const codes = firstBoot === undefined ? [] : await inLaterSecond(() => during("sending the codes", send));
  const [at, issued] = [provisionings(await batch.records(), batch.facts, context), seconds(systemClock)];
  const tokens = devices.map(({ index, serial }, i): StoredToken => {
    const code = codes[i] ? { characters: codes[i].code, expires: codes[i].expiry } : null;
    const provisioning = { ...at(code === null ? index - base : 0), index, groupKeys };
    const token = encodeJoinToken({ serialNumber: serial as string, issued, code, provisioning });
    return { index, token, expires: code?.expires ?? null, generation: groupKeys.generation, issuer };
  });
  await saveTokens(registrar.sealer, batch, tokens);
  const failed = codes.flatMap(({ validators }) => validators.filter(({ error }) => error !== undefined));
  return { tokens, missed: [...new Set(failed.map(({ account }) => account))] };
}
