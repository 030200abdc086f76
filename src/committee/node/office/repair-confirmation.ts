/** Asks the process at a validator's registered address whether a repair order is its own. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { createClient } from "../../../base/net/client.js";
import { parseEndpoint } from "../../../base/net/endpoint.js";
import { RemoteError } from "../../../base/net/error-body.js";
import type { Contact } from "../../../ledger/members.js";
import { PATH } from "../../core/api.js";
import { type RepairRequest, encodeRepairRequest } from "../../core/repair.js";
import type { MemberChannel } from "../network/peers.js";

/** `denied` is any other answer of a process with the registered TLS key, such as one that is still starting. */
export type Confirmation = "confirmed" | "denied" | "unreachable";

/** Milliseconds for the answer. Shorter than the late member's timeout for the commitments. */
const TIMEOUT = 3_000;

/** Never rejects. */
export async function askForConfirmation(
  { credentials, connections }: Pick<MemberChannel, "credentials" | "connections">,
  { endpoint, tlsPin }: Contact,
  order: RepairRequest,
  signal: AbortSignal = AbortSignal.timeout(TIMEOUT),
): Promise<Confirmation> {
  let client;
  try {
    const trust = { kind: "pin", pin: fromHex0x(tlsPin) } as const;
    client = createClient({
      isDirect: true,
      endpoint: parseEndpoint(endpoint),
      trust,
      credentials,
      shared: connections,
    });
    await client.request({ method: "POST", path: PATH.repairConfirm, body: encodeRepairRequest(order), signal });
    return "confirmed";
  } catch (error) {
    return error instanceof RemoteError ? "denied" : "unreachable";
  } finally {
    client?.close();
  }
}
