/** Joins a device whose folder lies within that of the local mesh. */
import { joinDevice } from "../device/joining/join.js";
import type { JoinResult } from "../device/joining/join-types.js";

/** The passphrase lies beside the devices' folders, so a costly key derivation would protect nothing. */
const CHEAP_KDF = { n: 1024, r: 8, p: 1 } as const;

/** Does nothing if the device has used the token. @throws those of `joinDevice` */
export function joinLocally(
  { folder, passphrase, token }: Readonly<Record<"folder" | "passphrase" | "token", string>>,
  signal?: AbortSignal,
): Promise<JoinResult> {
  return joinDevice(folder, passphrase, token, { cost: CHEAP_KDF, ...(signal && { signal }) });
}
