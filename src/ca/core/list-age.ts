/** A verifier's limit on the age of revocation data. It sees revocations sooner, and survives only shorter outages. */
import { Refusal } from "../../base/encoding/refusal.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { when } from "../../base/statements/time.js";

/** @throws SwarmkeepError `bad-list-age` */
export function expectAgeLimit(seconds: number | undefined): void {
  if (seconds === undefined || (Number.isSafeInteger(seconds) && seconds > 0)) return;
  throw new SwarmkeepError(`maximumListAgeSeconds must be a positive whole number, not ${seconds}`, {
    kind: "usage",
    code: "bad-list-age",
    advice: "Allow several intervals between heads, or omit it to accept a list until it expires.",
    details: { seconds },
  });
}

/** @throws Refusal `head-stale`; SwarmkeepError `bad-list-age` */
export function checkListAge(issued: number, now: number, limitSeconds: number | undefined): void {
  expectAgeLimit(limitSeconds);
  if (limitSeconds === undefined || now - issued <= limitSeconds) return;
  throw new Refusal(
    "head-stale",
    `the head of ${when(issued)} is ${now - issued} s old, but this verifier accepts at most ${limitSeconds} s`,
    { advice: "Use a newer head or revocation proof. During an outage of the mesh, there is none." },
  );
}
