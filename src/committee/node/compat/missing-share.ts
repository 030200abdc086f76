/** Validators up to version 0.5.0 cannot confirm a repair order. Their status shows only whether they lack a share. */
import type { Client } from "../../../base/net/client.js";
import { PATH, decodeStatus } from "../../core/api.js";

/** A validator that has not read the committee of `epoch` yet may report no seat although it has its share. */
export async function reportsMissingShare(client: Client, epoch: number, signal: AbortSignal): Promise<boolean> {
  const status = decodeStatus((await client.request({ method: "GET", path: PATH.status, signal })).body);
  return status.epoch === epoch && status.seat === 0;
}
