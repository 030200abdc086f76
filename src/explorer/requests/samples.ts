/** Reads the counters of answered certificate requests from a validator's metrics, in Prometheus' text format. */
import { CA_PATH } from "../../ca/core/paths.js";

export interface Counters {
  /** Requests that were answered with a signature. */
  readonly answers: number;
  /** The total duration and the number of all responses, including errors. */
  readonly seconds: number;
  readonly timed: number;
}

/** Routes of EST and ACME at which a certificate is requested. */
const OTHER_ROUTES = /route="[^"]*\/(?:simpleenroll|simplereenroll|finalize)(?:\/[^"]*)?"/;
const LINE =
  /^(swarmkeep_(?:http|est|p256_est)_(?:answers_total|duration_seconds_sum|duration_seconds_count))\{([^}]*)\} ([0-9.e+-]+)/i;

/** Sums the counters for certificate requests in a validator's metrics. Returns zeros if it has answered none. */
export function countersIn(text: string): Counters {
  const sums = { answers: 0, seconds: 0, timed: 0 };
  for (const line of text.split("\n")) {
    const [, name = "", labels = "", value = ""] = LINE.exec(line) ?? [];
    const number = Number(value);
    const isRequest =
      [CA_PATH.issue, CA_PATH.renew, CA_PATH.certificate].some((path) => labels.includes(`route="${path}"`)) ||
      OTHER_ROUTES.test(labels);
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
