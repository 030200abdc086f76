/**
 * Discovers a mesh's servers on one link (RFC 6762, 6763). Anyone on the link can respond, so the result is only a list
 * of addresses to try, and each sender may contribute a limited number of them.
 */
import { randomInt } from "node:crypto";

import type { Answer, Question } from "dns-packet";

import { systemClock } from "../../runtime/clock.js";
import { formatEndpoint } from "../endpoint.js";
import { TokenBuckets } from "../token-buckets.js";
import { openChannel } from "./channel.js";
import { type Link, addressTypeOf } from "./links.js";
import { ROLES, SERVICE_TYPE, type Service, meshKey, valueIn } from "./service.js";

export interface Found extends Pick<Service, "role" | "endpoint"> {
  /** `address:port` on the link. */
  readonly local: string;
}

/**
 * Milliseconds to wait after each query. The interval between queries doubles (RFC 6762, section 5.2). The first two
 * queries are always sent.
 */
const INTERVALS = [1_000, 2_000, 1_300] as const;
/** Milliseconds after a question within which servers answer, unless they have just sent their records. */
const ANSWER_MILLISECONDS = 300;
const MAXIMUM = { senders: 64, instancesOfSender: 16, hostsOfSender: 16, found: 32, entriesOfQuestion: 12 } as const;
/** The rate limit for decoding one sender's messages. */
const SENDER_RATE = { perSecond: 32, burst: 128, maximumKeys: 1_024 } as const;

interface Instance {
  /** The instance name, in its original case. */
  readonly name: string;
  ttl?: number;
  server?: { readonly target: string; readonly port: number };
  text?: readonly string[];
}

/**
 * The DNS records received from one sender, by name in lower case. Senders are kept apart, so that one cannot replace
 * another's records.
 */
class Claims {
  readonly instances = new Map<string, Instance>();
  readonly addresses = new Map<string, string>();

  /** @param isOther whether a TXT record is of another mesh */
  add(records: readonly Answer[], link: Link, isOther: (text: readonly string[]) => boolean): void {
    const foreign = records.filter((record) => record.type === "TXT" && isOther(stringsOf(record.data)));
    for (const record of records) {
      if (record.type !== "PTR" && record.type !== "SRV" && record.type !== "TXT") continue;
      const name = record.type === "PTR" ? record.data : record.name;
      const key = name.toLowerCase();
      // Skip invalid names, which could not be encoded in a follow-up query.
      if (!key.endsWith(`.${SERVICE_TYPE}`) || !isName(name)) continue;
      if (record.ttl === 0 || foreign.some((one) => one.name === name)) this.instances.delete(key);
      else if (this.instances.has(key) || this.instances.size < MAXIMUM.instancesOfSender) {
        const instance = this.instances.get(key) ?? { name };
        this.instances.set(key, instance);
        if (record.type === "PTR") instance.ttl = record.ttl ?? 0;
        else if (record.type === "TXT") instance.text = stringsOf(record.data);
        else if (record.type === "SRV" && isName(record.data.target)) instance.server = record.data;
      }
    }
    const targets = new Set([...this.instances.values()].map(({ server }) => server?.target.toLowerCase()));
    for (const record of records) {
      // Only addresses of the link: a sender must not direct devices to other networks, or to their own loopback.
      if ((record.type !== "A" && record.type !== "AAAA") || record.ttl === 0 || !link.has(record.data)) continue;
      const host = record.name.toLowerCase();
      if (targets.has(host) && this.addresses.size < MAXIMUM.hostsOfSender) this.addresses.set(host, record.data);
    }
  }

  /** The server, if its records are complete and usable. */
  serverOf({ server, text = [] }: Instance): Found | undefined {
    const host = server && this.addresses.get(server.target.toLowerCase());
    const role = ROLES.find((one) => one === valueIn(text, "role"));
    if (server === undefined || server.port === 0 || host === undefined || role === undefined) return undefined;
    return { role, local: formatEndpoint({ host, port: server.port }), endpoint: valueIn(text, "endpoint") };
  }

  /** Questions for the records that a responder left out. */
  missing({ name, server, text }: Instance, link: Link): Question[] {
    const lacksAddress = server !== undefined && !this.addresses.has(server.target.toLowerCase());
    return [
      ...(server === undefined ? [{ name, type: "SRV" } as const] : []),
      ...(text === undefined ? [{ name, type: "TXT" } as const] : []),
      ...(lacksAddress ? [{ name: server.target, type: addressTypeOf(link) }] : []),
    ];
  }
}

/**
 * Asks two or three times, and returns after 1.3 s if it has found a server, at the latest after 4.3 s.
 * @throws SwarmkeepError `no-multicast`; the signal's reason
 */
export async function browse(link: Link, meshId: Uint8Array, signal?: AbortSignal): Promise<Found[]> {
  const senders = new Map<string, Claims>();
  const messages = new TokenBuckets(SENDER_RATE);
  const isOther = (text: readonly string[]): boolean => valueIn(text, "mesh")?.toLowerCase() !== meshKey(meshId);
  const channel = await openChannel({
    link,
    kind: "response",
    onDatagram({ address, port }, receive) {
      // Responses from other ports are ignored (RFC 6762, section 6).
      if (port === link.port && messages.take(address) === 0) receive();
    },
    onMessage({ answers, additionals }, { address }) {
      const claims = senders.get(address) ?? new Claims();
      claims.add([...answers, ...additionals], link, isOther);
      if (claims.instances.size === 0) senders.delete(address);
      else if (senders.size < MAXIMUM.senders) senders.set(address, claims);
    },
  });
  try {
    for (const [round, interval] of INTERVALS.entries()) {
      await channel.send({ type: "query", ...questionOf([...senders.values()], link) });
      for (const milliseconds of [ANSWER_MILLISECONDS, interval - ANSWER_MILLISECONDS]) {
        await systemClock.sleep(milliseconds, signal);
        const found = round === 0 ? [] : choose([...senders.values()]);
        if (found.length > 0) return found;
      }
    }
    return [];
  } finally {
    await channel.close();
  }
}

/** Builds a query that lists the known servers, so that only other servers respond (RFC 6762, section 7.1). */
function questionOf(senders: readonly Claims[], link: Link): { questions: Question[]; answers: Answer[] } {
  const all = shuffled(senders.flatMap((claims) => [...claims.instances.values()].map((one) => ({ claims, one }))));
  const known = all.filter(({ claims, one }) => one.ttl !== undefined && claims.serverOf(one) !== undefined);
  const missing = all.flatMap(({ claims, one }) => claims.missing(one, link)).slice(0, MAXIMUM.entriesOfQuestion);
  return {
    questions: [{ name: SERVICE_TYPE, type: "PTR" }, ...missing],
    answers: known
      .slice(0, MAXIMUM.entriesOfQuestion - missing.length)
      .map(({ one }) => ({ type: "PTR", name: SERVICE_TYPE, ttl: one.ttl, data: one.name })),
  };
}

/** Takes one server of each sender in turn, in random order. */
function choose(senders: readonly Claims[]): Found[] {
  const ranked = shuffled(senders).flatMap((claims) =>
    shuffled([...claims.instances.values()].flatMap((one) => claims.serverOf(one) ?? [])).map((found, rank) => ({
      found,
      rank,
    })),
  );
  // Deduplicate on all fields, so that a sender cannot hide another server by repeating its address.
  const distinct = new Map(
    ranked.toSorted((a, b) => a.rank - b.rank).map(({ found }) => [JSON.stringify(found), found]),
  );
  return [...distinct.values()].slice(0, MAXIMUM.found);
}

function shuffled<T>(items: readonly T[]): T[] {
  const drawn = items.map((item) => ({ item, lot: randomInt(2 ** 32) }));
  return drawn.toSorted((a, b) => a.lot - b.lot).map(({ item }) => item);
}

/** Whether a decoded name can be encoded again: its labels may have had dots, or bytes that are not UTF-8. */
function isName(name: string): boolean {
  const isLabel = (label: string): boolean => label !== "" && Buffer.byteLength(label) <= 63;
  return Buffer.byteLength(name) <= 253 && name.split(".").every(isLabel);
}

/** The first strings of a TXT record. */
function stringsOf(data: string | Buffer | readonly (string | Buffer)[]): string[] {
  return [data].flat().slice(0, 16).map(String);
}
