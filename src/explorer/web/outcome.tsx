/** The appearance of a verdict. */
import type { JSX } from "preact";

import { Badge } from "./parts.js";
import type { Verdict } from "./verdict.js";

export const TONES = { accepted: "good", refused: "bad", unknown: "warning" } as const;

export function OutcomeBadge({ verdict: { outcome, code } }: { verdict: Verdict }): JSX.Element {
  return <Badge tone={TONES[outcome]}>{outcome === "accepted" ? "valid" : (code ?? outcome)}</Badge>;
}
