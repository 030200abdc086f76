/** Changes of the revocation list on the pages of several views. */
import type { JSX } from "preact";

import { Link } from "../../web/parts.js";
import type { ChangeLine, Origin } from "./view.js";

const ORIGINS: Readonly<Record<Origin, string>> = {
  registrar: "the registrar",
  device: "the device itself",
  proposal: "the validators' operators, or the registrar through another account",
  either: "the device, its registrar or the validators' operators",
  attestation: "the attestation policy",
  move: "a move of the mesh",
};

/** Names who asked for a change; the sender of its transaction may only have relayed it. */
export function Orderer({
  change: { origin, registrar },
}: {
  change: Pick<ChangeLine, "origin" | "registrar">;
}): JSX.Element {
  return (
    <span>
      {ORIGINS[origin]}
      {registrar === undefined ? null : (
        <>
          {" "}
          <Link kind="tenant" value={registrar} />
        </>
      )}
    </span>
  );
}
