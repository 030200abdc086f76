/**
 * Adds a vendor's certificates and collateral to a machine's report, from addresses that the operator names. The vendor signs all of
 * it, so that the servers need not be trusted.
 */
import { decodeCbor, encodeCbor } from "../../../base/encoding/cbor.js";
import { bytes, list, tuple, uint } from "../../../base/encoding/reader.js";
import { type HttpAnswer, httpRequest } from "../../../base/net/http-request.js";
import { readIfPresent, writeAtomically } from "../../../base/runtime/atomic-file.js";
import { type Clock, seconds, systemClock } from "../../../base/runtime/clock.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { retry } from "../../../base/runtime/retry.js";
import type { EvidenceKind } from "../../evidence/evidence.js";
import type { CollectedEvidence } from "../../evidence/evidence-file.js";
import { evidenceKind } from "../../evidence/kinds.js";
import { unlessRefused } from "../../evidence/vendor-certificate.js";
import { evidenceFromFiles } from "../../evidence/vendor-files.js";
import { type Wanted, wantedFor } from "./vendor-services.js";

type Files = readonly Uint8Array[];

/** Makes evidence of the files that the hardware or its tools have given. */
export type MakeEvidence = (files: Files, signal?: AbortSignal) => Promise<CollectedEvidence>;

/** Collateral is fetched again when it is this old, since vendors can revoke at any time, or this close to expiry. */
const RENEWAL_SECONDS = 86_400;
const REQUEST = { maximumBytes: 1 << 18, milliseconds: 15_000 } as const;
/**
 * The HTTP headers that carry the certificate chain for Intel's TCB info: in API version 4, and in earlier versions.
 */
const CHAIN_HEADERS = ["tcb-info-issuer-chain", "sgx-tcb-info-issuer-chain"];
const MAXIMUM_FILES = 8;
const LIMITS = { maximumLength: (MAXIMUM_FILES + 1) * REQUEST.maximumBytes, maximumDepth: 2 } as const;

interface Cached {
  /** Seconds since 1970. */
  readonly fetched: number;
  readonly files: Files;
}

const readCached = tuple<Cached>({ fetched: uint(), files: list(bytes(0, REQUEST.maximumBytes), 1, MAXIMUM_FILES) });

export interface CollateralOptions {
  /** Base URLs of collateral services, tried in this order for each file. Without any, nothing is fetched. */
  readonly addresses: readonly string[];
  /** File that caches the collateral that was last fetched. */
  readonly cache?: string | undefined;
  readonly clock?: Clock;
  /** Lets tests replace the vendors' root certificates. */
  readonly kindOf?: (number: number) => EvidenceKind;
}

/** Returns whether the text is a valid base URL: HTTP or HTTPS, without query or fragment. */
export function isServiceAddress(text: string): boolean {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  return url !== undefined && ["http:", "https:"].includes(url.protocol) && url.search === "" && url.hash === "";
}

/** Attempts and waiting times for the status 429. A longer Retry-After counts as a failure of that address. */
const RATE_LIMIT = { attempts: 4, defaultSeconds: 10, longestSeconds: 60 } as const;

/** Sends a request and retries on status 429, which AMD's service returns to requests within seconds of each other. */
function requestPatiently(url: URL, clock: Clock, signal: AbortSignal | undefined): Promise<HttpAnswer> {
  let delay: number | undefined;
  const request = async (): Promise<HttpAnswer> => {
    delay = undefined;
    const answer = await httpRequest(url, { ...REQUEST, signal });
    if (answer.status !== 429) return answer;
    // The header has seconds or a date (RFC 9110, section 10.2.3).
    const header = answer.headers["retry-after"] ?? "";
    const named = /^\d+$/.test(header) ? Number(header) : Math.ceil((Date.parse(header) - clock.now()) / 1_000);
    const wait = named > 0 ? named : RATE_LIMIT.defaultSeconds;
    // Add jitter, so that machines behind one address do not all retry at once.
    if (wait <= RATE_LIMIT.longestSeconds) delay = 1_000 * wait * (1 + Math.random() / 2);
    throw new Error(`status 429, it limits requests for another ${wait} s`);
  };
  return retry(request, { attempts: RATE_LIMIT.attempts, delayAfter: () => delay, clock, signal });
}

/** Returns the body, and the certificates in its headers. @throws SwarmkeepError `collateral-unavailable` */
async function fetchOne(
  addresses: readonly string[],
  paths: Wanted,
  clock: Clock,
  signal: AbortSignal | undefined,
): Promise<Files> {
  const problems: string[] = [];
  for (const url of addresses.flatMap((address) => paths.map((path) => new URL(path, address.replace(/\/?$/, "/"))))) {
    let answer: HttpAnswer;
    try {
      answer = await requestPatiently(url, clock, signal);
    } catch (error) {
      signal?.throwIfAborted();
      problems.push(`${url.host}: ${(error as Error).message}`);
      continue;
    }
    const { status, headers, body } = answer;
    const chain = CHAIN_HEADERS.flatMap((name) => headers[name] ?? []).slice(0, 1);
    if (status === 200) return [body, ...chain.map((text) => Buffer.from(text))];
    problems.push(`${url.host}: status ${status}`);
  }
  const [name] = (paths[0] ?? "").replace(/[0-9a-f]{128}/, "CHIP").split("?");
  throw new SwarmkeepError(`no address has ${name} (${[...new Set(problems)].join("; ")})`, {
    kind: "network",
    code: "collateral-unavailable",
    advice:
      "Give --collateral the address of AMD's or Intel's service, or of a cache of it, without its paths, and try again.",
  });
}

/** Reads the cached collateral. Returns undefined if the file is missing or damaged; the next download replaces it. */
async function loadCache(path: string | undefined): Promise<Cached | undefined> {
  const content = path === undefined ? undefined : await readIfPresent(path, LIMITS.maximumLength);
  return content && unlessRefused(() => readCached(decodeCbor(content, "collateral", LIMITS), "collateral"));
}

/**
 * Fetched collateral is cached only if the evidence verifies with it. If a refresh fails, the cached collateral is used
 * until it expires.
 * @returns a function that throws SwarmkeepError `collateral-unavailable`, and the errors of invalid evidence
 */
export function withCollateral({
  addresses,
  cache,
  clock = systemClock,
  kindOf = evidenceKind,
}: CollateralOptions): MakeEvidence {
  return async (own, signal) => {
    const sets = addresses.length === 0 ? [] : wantedFor(own);
    if (sets.length === 0) return evidenceFromFiles(own);
    const now = seconds(clock);
    /**
     * Prefer the files from the collateral service to those that the virtual machine's host supplied, which may be
     * outdated.
     */
    const validAt = (time: number, files: Files): CollectedEvidence => {
      const made = evidenceFromFiles([...files, ...own]);
      kindOf(made.kind).verify(made.evidence, time);
      return made;
    };
    const cached = await loadCache(cache);
    const isRecent = cached !== undefined && cached.fetched <= now && now < cached.fetched + RENEWAL_SECONDS;
    const lasting = isRecent && unlessRefused(() => validAt(now + RENEWAL_SECONDS, cached.files));
    if (lasting) return lasting;

    const failures: SwarmkeepError[] = [];
    for (const set of sets) {
      const files: Uint8Array[] = [];
      let made: CollectedEvidence;
      try {
        for (const paths of set) files.push(...(await fetchOne(addresses, paths, clock, signal)));
        made = validAt(now, files);
      } catch (error) {
        // If the vendor has revoked a certificate, do not fall back to cached collateral, which would hide it.
        if (!(error instanceof SwarmkeepError) || error.code === "evidence-revoked" || signal?.aborted) throw error;
        failures.push(error);
        continue;
      }
      if (cache !== undefined) await writeAtomically(cache, encodeCbor([now, files]));
      return made;
    }
    const earlier = unlessRefused(() => validAt(now, cached?.files ?? []));
    if (earlier !== undefined) return earlier;
    throw failures.find(({ code }) => code !== "collateral-unavailable") ?? failures[0];
  };
}
