/** The decoders of an invitation, and of the chain file that a guest gets (see ../fuzz-target.ts). */
import { readFile } from "node:fs/promises";

import { parseChainFile } from "../../src/chain/chain-file.js";
import { formatInvitation, parseInvitation, parseSites } from "../../src/invitation/invitation.js";
import { removeScratchFolders } from "../base/runtime/scratch.js";
import { consortium } from "../chain/sites.js";
import { type FuzzTarget, fuzzTarget } from "../fuzz-target.js";

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();

export async function invitationTargets(): Promise<FuzzTarget[]> {
  const { sites, path } = await consortium();
  const chain = await readFile(path);
  await removeScratchFolders();
  const invitation = formatInvitation({
    part: { kind: "founding", name: "north", host: "north.example" },
    endpoint: "192.0.2.1:7400",
    certificate: sites[0].node.certificate,
    secret: "ab".repeat(32),
    expires: 1_900_000_000,
  });
  return [
    fuzzTarget("parseChainFile", [chain], (bytes) => parseChainFile(bytes, "chain.json")),
    fuzzTarget("parseInvitation", [Buffer.from(invitation)], (bytes) => parseInvitation(text(bytes), "north.txt")),
    fuzzTarget("parseSites", [Buffer.from("north.example b=2001:db8::1")], (bytes) =>
      parseSites(text(bytes).split(" ")),
    ),
  ];
}
