/** The DNS-SD service of a mesh (RFC 6763; docs/protocol/local-network.md, section 1). */
import { bytesToHex } from "@noble/hashes/utils.js";

export const SERVICE_TYPE = "_swarmkeep._tcp.local";
export const ROLES = ["validator", "neighbour"] as const;

/** A server's description of itself. None of it is authenticated. */
export interface Service {
  readonly meshId: Uint8Array;
  readonly role: (typeof ROLES)[number];
  readonly port: number;
  /** A validator's endpoint in the registry, which may differ from its local address. */
  readonly endpoint?: string | undefined;
}

/** A string of a TXT record has at most 255 bytes. */
const MAXIMUM_STRING = 255;

/** Distinguishes meshes on one network. */
export function meshKey(meshId: Uint8Array): string {
  return bytesToHex(meshId.subarray(0, 8));
}

export function textOf({ meshId, role, endpoint }: Service): string[] {
  const registered = endpoint === undefined ? [] : [`endpoint=${endpoint}`];
  const strings = ["txtvers=1", `mesh=${meshKey(meshId)}`, `role=${role}`, ...registered];
  return strings.filter(({ length }) => length <= MAXIMUM_STRING);
}

/** Returns the value of a key in a TXT record. Keys ignore case, and the first one counts (RFC 6763, section 6.4). */
export function valueIn(strings: readonly string[], key: string): string | undefined {
  return strings.find((string) => string.toLowerCase().startsWith(`${key}=`))?.slice(key.length + 1);
}
