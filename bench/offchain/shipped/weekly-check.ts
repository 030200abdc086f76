/** A handover to the same members at which their weekly check of all records is due. */
import type { LocalMesh } from "../../../src/local/local-mesh.js";
import { CHECK_SECONDS } from "../../../src/ca/node/issuing/same-members.js";
import { note } from "../progress.js";
import { approveHandover, untilCopied } from "../requested-handover.js";
import { peakMegabytes } from "../revoked-million.js";
import { generateDevices } from "./generated-fleet.js";
import { LONGEST_SECONDS, MILLION, nowSeconds, pidsOf, withShippedMesh } from "./mesh.js";
import { addPlant } from "./plant.js";
import { during } from "./renewals.js";

async function measureOn(local: LocalMesh, count: number): Promise<Record<string, number>> {
  await generateDevices(local, await addPlant(local, 1), count - 1, nowSeconds() - CHECK_SECONDS);
  const requestHandover = await approveHandover(local);
  const { cost, bytes, seconds } = await during(local, () =>
    Promise.all([requestHandover(), untilCopied(local, LONGEST_SECONDS, "record of certificates checked")]),
  );
  const peaks = await Promise.all(pidsOf(local).map(peakMegabytes));
  note(`the handover took ${seconds.toFixed(0)} s, with peaks of ${peaks.map(Math.round).join(", ")} MB`);
  return { weeklyCheckMegabytes: bytes / 1e6, weeklyCheckProcessorSeconds: Math.max(...cost) / 1000 };
}

export const measureWeeklyCheck = (count = MILLION): Promise<Record<string, number>> =>
  withShippedMesh((local) => measureOn(local, count));
