/** Names who ordered a change of the revocation list, in the same words on all pages. */
import { type Sentence, link } from "../../sentence.js";
import type { ChangeLine, Origin } from "./view.js";

const ORIGINS: Readonly<Record<Origin, string>> = {
  registrar: "the registrar",
  device: "the device itself",
  proposal: "the validators' operators, or the registrar through another account",
  either: "the device, its registrar or the validators' operators",
  attestation: "the attestation policy",
  move: "a move of the mesh",
};

/**
 * Returns the words after "ordered by". The sender of the transaction may only have relayed the order. Holds, releases
 * and copies need no signature of the committee.
 */
export function ordererOf({ kind, origin, registrar }: Pick<ChangeLine, "kind" | "origin" | "registrar">): Sentence {
  return [
    ORIGINS[origin],
    ...(registrar === undefined ? [] : [" ", link("tenant", registrar)]),
    ...(kind === "revoked" && origin !== "move" ? [", signed by the committee"] : []),
  ];
}
