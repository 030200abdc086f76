/**
 * Answers multicast DNS queries for one service on one link (RFC 6762, 6763). Under a flood it closes its socket, so
 * that the kernel drops the datagrams, and multicasts its records once a second, the highest rate that queries could
 * trigger.
 */
import { randomBytes, randomInt } from "node:crypto";
import type { RemoteInfo } from "node:dgram";

import { bytesToHex } from "@noble/hashes/utils.js";
import type { Answer, Question } from "dns-packet";

import { TokenBuckets } from "../token-buckets.js";
import { type Channel, type Message, openChannel } from "./channel.js";
import { type Link, addressTypeOf } from "./links.js";
import { SERVICE_TYPE, type Service, textOf } from "./service.js";

/** Lifetime of all records in seconds: RFC 6762, section 10, recommends it for those that name a host. */
const TTL = 120;
/** RFC 6762, section 6.7. */
const LEGACY_TTL = 10;
/** Minimum time between multicasts of a record (RFC 6762, section 6), and length of a pause. */
const INTERVAL_MILLISECONDS = 1_000;
/** How many datagrams, and how much processing time, the responder accepts per second before it pauses. */
const BUDGET = { datagrams: 200, milliseconds: 10 } as const;
/** One rate limit for all unicast responses, because source addresses can be forged. */
const UNICAST_RATE = { perSecond: 10, burst: 10 } as const;
const ALL_TYPES = "_services._dns-sd._udp.local";

type ServiceRecord = Exclude<Answer, { type: "OPT" }>;

export class Responder {
  readonly #link: Link;
  readonly #records: readonly ServiceRecord[];
  readonly #unicasts = new TokenBuckets(UNICAST_RATE);
  /** Records that were asked for since the last multicast. */
  readonly #due = new Set<ServiceRecord>();
  /** Undefined during a pause, and after the end. */
  #channel: Channel | undefined;
  /** The timer for the next multicast, or for the end of a pause. */
  #timer: NodeJS.Timeout | undefined;
  #sentAt = -Infinity;
  #spent = { since: -Infinity, datagrams: 0, milliseconds: 0 };
  #isClosed = false;
  /** Settles when the socket is not being opened or closed. */
  #changing: Promise<unknown> = Promise.resolve();

  private constructor(link: Link, service: Service) {
    this.#link = link;
    this.#records = recordsOf(link, service);
  }

  /** Announces the service twice (RFC 6762, section 8.3), and answers from then on. @throws SwarmkeepError `no-multicast` */
  static async open(link: Link, service: Service): Promise<Responder> {
    const responder = new Responder(link, service);
    await responder.#listen();
    responder.#schedule(responder.#records);
    return responder;
  }

  /** Withdraws the records from caches (RFC 6762, section 10.1). */
  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.#changing;
    clearTimeout(this.#timer);
    const channel = this.#channel ?? (await this.#openChannel().catch(() => undefined));
    this.#channel = undefined;
    // Do not withdraw the service type record, which other servers also announce.
    const answers = this.#records.filter(({ name }) => name !== ALL_TYPES).map((record) => ({ ...record, ttl: 0 }));
    await channel?.send({ type: "response", answers });
    await channel?.close();
  }

  #openChannel(): Promise<Channel> {
    return openChannel({
      link: this.#link,
      kind: "query",
      onDatagram: (_sender, receive) => this.#spend(receive),
      onMessage: (message, sender) => this.#answer(message, sender),
    });
  }

  async #listen(): Promise<void> {
    this.#channel = await this.#openChannel();
    for (const record of this.#records) this.#due.add(record);
    this.#multicast();
  }

  #spend(receive: () => void): void {
    if (this.#channel === undefined) return;
    const begun = performance.now();
    if (begun - this.#spent.since >= INTERVAL_MILLISECONDS)
      this.#spent = { since: begun, datagrams: 0, milliseconds: 0 };
    receive();
    this.#spent.milliseconds += performance.now() - begun;
    if (++this.#spent.datagrams >= BUDGET.datagrams || this.#spent.milliseconds >= BUDGET.milliseconds) this.#pause();
  }

  #pause(): void {
    if (this.#isClosed) return;
    const channel = this.#channel;
    this.#channel = undefined;
    // Close on the next turn, because a unicast response may still be queued.
    this.#changing = new Promise((resolve) => setImmediate(resolve)).then(() => channel?.close());
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      this.#timer = undefined;
      if (!this.#isClosed) this.#changing = this.#listen().catch(() => this.#pause());
    }, INTERVAL_MILLISECONDS);
  }

  #answer({ id, questions, answers: known }: Message, sender: RemoteInfo): void {
    const answers = this.#records.filter(
      (record) => questions.some((question) => isAnswer(record, question)) && !isKnown(record, known),
    );
    if (answers.length === 0) return;
    if (sender.port === this.#link.port) return this.#schedule(answers);
    // The query comes from a plain DNS client, such as dig, which receives no multicast. Answer it by unicast (RFC
    // 6762, section 6.7).
    if (sender.port === 0 || this.#unicasts.take("") > 0) return;
    const brief = (record: ServiceRecord): ServiceRecord => ({ ...record, ttl: LEGACY_TTL, flush: false });
    const repeated = questions.filter((question) => answers.some((record) => isAnswer(record, question))).slice(0, 1);
    const records = { answers: answers.map(brief), additionals: this.#beside(answers).map(brief) };
    void this.#channel?.send({ type: "response", id, questions: repeated, ...records }, sender);
  }

  /** The delay is random, so that the answers of many servers do not collide (RFC 6762, section 6). */
  #schedule(records: readonly ServiceRecord[]): void {
    for (const record of records) this.#due.add(record);
    const delay = Math.max(randomInt(20, 120), this.#sentAt + INTERVAL_MILLISECONDS - performance.now());
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      this.#multicast();
    }, Math.ceil(delay));
  }

  #multicast(): void {
    const answers = [...this.#due];
    this.#due.clear();
    this.#sentAt = performance.now();
    void this.#channel?.send({ type: "response", answers, additionals: this.#beside(answers) });
  }

  /** The records that a client would ask for next (RFC 6763, section 12). */
  #beside(answers: readonly ServiceRecord[]): ServiceRecord[] {
    return this.#records.filter((record) => record.type !== "PTR" && !answers.includes(record));
  }
}

/**
 * The names have 64 random bits, and are new at each start. So they are unique without probing (RFC 6762, section 8.1),
 * and do not identify a device.
 */
function recordsOf({ address }: Link, service: Service): ServiceRecord[] {
  const label = bytesToHex(randomBytes(8));
  const [instance, host] = [`${service.role}-${label}.${SERVICE_TYPE}`, `swarmkeep-${label}.local`];
  const unique = { ttl: TTL, flush: true };
  return [
    { type: "PTR", name: ALL_TYPES, ttl: TTL, data: SERVICE_TYPE },
    { type: "PTR", name: SERVICE_TYPE, ttl: TTL, data: instance },
    { type: "SRV", name: instance, ...unique, data: { target: host, port: service.port } },
    { type: "TXT", name: instance, ...unique, data: textOf(service) },
    { type: addressTypeOf({ address }), name: host, ...unique, data: address },
    // Says that the host has no other addresses (RFC 6762, section 6.1).
    { type: "NSEC", name: host, ...unique, data: { nextDomain: host, rrtypes: [addressTypeOf({ address })] } },
  ];
}

function isAnswer(record: ServiceRecord, { name, type }: Question): boolean {
  if (name.toLowerCase() !== record.name) return false;
  // NSEC answers a question for the address family that the host does not have.
  if (record.type === "NSEC") return (type === "A" || type === "AAAA") && !record.data.rrtypes.includes(type);
  return type === record.type || (type as string) === "ANY";
}

/** Whether the question says that its sender has the record for at least half its lifetime (RFC 6762, section 7.1). */
function isKnown(record: ServiceRecord, known: readonly Answer[]): boolean {
  return known.some(
    (one) => one.type === "PTR" && record.type === "PTR" && one.data === record.data && (one.ttl ?? 0) >= TTL / 2,
  );
}
