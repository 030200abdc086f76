/** Vectors of the order in which a small device replaces its cross-certificate (docs/protocol/small-devices.md, section 7). */
import { type Section, expecting } from "./format.js";
import { DAY, FIRST, SECOND, p256Signer } from "./keys.js";
import { BUNDLE_1, CROSS_1, CROSS_ENDS, FOUNDED, PINS, ROOT, cross, root } from "./trust-objects.js";

const LATER = { notBefore: FOUNDED + DAY + 1 };
const [NEXT, LONGER] = [cross(ROOT, FIRST, LATER), cross(ROOT, FIRST, { notAfter: CROSS_ENDS + 1 })];

export const crossOrder: Section = {
  defaults: { ...PINS, bundle: BUNDLE_1, stored: CROSS_1, offered: CROSS_1 },
  cases: [
    expecting("accepted", "the same dates"),
    expecting("accepted", "a start one second later", { offered: NEXT }),
    expecting("root-old", "a start one second earlier", { stored: NEXT }),
    expecting("accepted", "a later end with an earlier start", { stored: NEXT, offered: LONGER }),
    expecting("root-old", "an earlier end with a later start", { stored: LONGER, offered: NEXT }),
    expecting("accepted", "an earlier start for other keys", { stored: cross(ROOT, SECOND, LATER) }),
    expecting("accepted", "an earlier start under another root key", {
      stored: cross(root(p256Signer("former root")), FIRST, LATER),
    }),
  ],
};
