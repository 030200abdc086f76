/** Reads the counters of answered certificate requests from a validator's metrics, in Prometheus' text format. */
import { CA_PATH } from "../../ca/core/paths.js";

export interface Counters {
  /** Requests that were answered with a signature. */
  readonly answers: number;
  /** Time that all answers took together, and their number, with errors. */
  readonly seconds: number;
  readonly timed: number;
}

/** Routes of EST and ACME at which a certificate is requested. */
const OTHER_ROUTES = /route="[^"]*\/(?:simpleenroll|simplereenroll|finalize)(?:\/[^"]*)?"/;
const LINE =
  /^(swarmkeep_(?:http|est|p256_est)_(?:answers_total|duration_seconds_sum|duration_seconds_count))\{([^}]*)\} ([0-9.e+-]+)/i;

/** Returns zeros for a validator that has not answered any request. */
export function countersIn(text: string): Counters {
  const sums = { answers: 0, seconds: 0, timed: 0 };
  for (const line of text.split("\n")) {
    const [, name = "", labels = "", value = ""] = LINE.exec(line) ?? [];
    const number = Number(value);
    const isRequest = labels.includes(`route="${CA_PATH.issue}"`) || OTHER_ROUTES.test(labels);
    if (!isRequest || !Number.isFinite(number) || number < 0) continue;
    if (name.endsWith("_sum")) sums.seconds += number;
    else if (name.endsWith("_count")) sums.timed += number;
    else if (labels.includes('status="200"')) sums.answers += number;
  }
  return sums;
}

/** Differences to the previous sample. A restarted validator counts from zero. */
export function addedSince(before: Counters, now: Counters): Counters {
  const isRestarted = now.answers < before.answers || now.timed < before.timed;
  if (isRestarted) return now;
  return {
    answers: now.answers - before.answers,
    seconds: Math.max(0, now.seconds - before.seconds),
    timed: now.timed - before.timed,
  };
}
