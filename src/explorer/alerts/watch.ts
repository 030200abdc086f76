/**
 * Watches the mesh by the operator's rules. Alerts are on disk before they are sent, and their delivery is recorded: a
 * restart neither loses nor repeats one, except if the process ends between a delivery and its record.
 */
import * as v from "../../base/encoding/schema.js";
import { withoutCredentials } from "../../ledger/endpoint.js";
import { JsonPoster } from "../../base/net/json-poster.js";
import { readIfPresent, writeAtomically } from "../../base/runtime/atomic-file.js";
import { pause } from "../../base/runtime/clock.js";
import { WorkQueue } from "../../base/runtime/work-queue.js";
import { type Alert, type Waiting, identityOf, undelivered, unfinished, updated, withDelivery } from "./alerts.js";
import type { AlertSettings } from "./file.js";
import { type Origin, type Delivery, toAlertmanager, toWebhook } from "./messages.js";
import { type Observation, conditionsOf } from "./rules.js";

export interface WatchOptions {
  readonly settings: AlertSettings;
  readonly origin: Origin;
  /** File for alerts; undefined to keep them in memory. */
  readonly path: string | undefined;
  readonly observe: () => Observation;
  /** Milliseconds between observations. */
  readonly everyMs?: number;
  /** Called when deliveries to an address begin to fail. */
  readonly onProblem: (message: string) => void;
}

interface Destination {
  readonly name: "alertmanager" | "webhook";
  /** Address without credentials, path and query, which may be secret. */
  readonly label: string;
  readonly poster: JsonPoster;
  /** Failures since the last success, and the time of the next attempt. */
  failures: number;
  next: number;
  /** Time at which active alerts were last repeated. */
  repeated: number;
}

const DEFAULT_EVERY = 5_000;
const TIMEOUT_MILLISECONDS = 10_000;
const MAXIMUM_ANSWER_BYTES = 65_536;
const MAXIMUM_STATE_BYTES = 4 << 20;
const ALERTS_IN_MESSAGE = 100;
/** Seconds until the next attempt after the first failure; doubled after each further one. */
const FIRST_RETRY = 5;
const LAST_RETRY = 300;
/** How often active alerts are resent. Alertmanager expects this, and forgets alerts when it restarts. */
const REPEAT_SECONDS = 60;
const ALERTMANAGER_PATH = "api/v2/alerts";

const ALERT = v.looseObject({
  // A later version may have stored a rule that this version lacks.
  rule: v.custom<Alert["rule"]>((rule) => typeof rule === "string", "a string"),
  ...v.each(["validator", "subject"], v.exactOptional(v.string())),
  summary: v.string(),
  path: v.string(),
  start: v.number(),
  end: v.exactOptional(v.number()),
  delivered: v.record(v.oneOf(["firing", "resolved"])),
});

export class AlertWatch {
  readonly #options: WatchOptions;
  readonly #destinations: readonly Destination[];
  readonly #stop = new AbortController();
  #alerts: readonly Alert[];
  #waiting: Waiting = new Map();
  /** The JSON that was last written to the file of alerts. */
  #stored: string;
  readonly #writes = new WorkQueue();

  private constructor(options: WatchOptions, alerts: readonly Alert[]) {
    this.#options = options;
    this.#alerts = alerts;
    this.#stored = JSON.stringify(alerts);
    this.#destinations = destinationsOf(options.settings);
  }

  /**
   * Creates the watcher, with the alerts that an earlier run has stored.
   * @throws SwarmkeepError those of files
   */
  static async open(options: WatchOptions): Promise<AlertWatch> {
    const bytes = options.path === undefined ? undefined : await readIfPresent(options.path, MAXIMUM_STATE_BYTES);
    const known = bytes === undefined ? [] : v.readJson(v.array(ALERT), bytes, v.damagedFile(String(options.path)));
    return new AlertWatch(options, known);
  }

  /** Evaluates the rules and delivers alerts at regular intervals, until `close`. */
  async run(): Promise<void> {
    const { signal } = this.#stop;
    const { everyMs = DEFAULT_EVERY, onProblem } = this.#options;
    let reported = "";
    while (!signal.aborted) {
      try {
        await this.#step();
        reported = "";
      } catch (error) {
        const message = `alerts are not up to date: ${error instanceof Error ? error.message : String(error)}`;
        if (message !== reported && !signal.aborted) onProblem(message);
        reported = message;
      }
      await pause(everyMs, signal);
    }
  }

  close(): void {
    this.#stop.abort();
    for (const { poster } of this.#destinations) poster.close();
  }

  async #step(): Promise<void> {
    const { settings, observe } = this.#options;
    const observation = observe();
    const now = Math.floor(observation.now);
    const limits = new Map([...settings.rules].map(([name, rule]) => [name, rule.limits]));
    const known = { alerts: this.#alerts, waiting: this.#waiting };
    const { alerts, waiting } = updated(known, conditionsOf(observation, limits), settings.rules, now);
    this.#waiting = waiting;
    await this.#keep(alerts);
    await Promise.all(this.#destinations.map((destination) => this.#deliver(destination, now)));
  }

  /** Saves the alerts. Writes are sequential, so the newest state wins. The next call retries a failed write. */
  async #keep(alerts: readonly Alert[]): Promise<void> {
    const names = this.#destinations.map(({ name }) => name);
    this.#alerts = unfinished(alerts, names);
    const { path } = this.#options;
    if (path === undefined) return;
    await this.#writes.run(async () => {
      const text = JSON.stringify(this.#alerts);
      if (text === this.#stored) return;
      await writeAtomically(path, text);
      this.#stored = text;
    });
  }

  async #deliver(destination: Destination, now: number): Promise<void> {
    const { name } = destination;
    // Loop, because an alert that ended before its first delivery needs two messages: "firing", then "resolved".
    while (now >= destination.next && !this.#stop.signal.aborted) {
      const list = this.#alerts
        .flatMap((alert): Delivery[] => {
          const state = undelivered(alert, name);
          return state === undefined ? [] : [{ alert, state }];
        })
        .slice(0, ALERTS_IN_MESSAGE);
      if (list.length === 0) break;
      if (!(await this.#send(destination, list, now))) return;
      const sent = new Map(list.map(({ alert, state }) => [identityOf(alert), state]));
      await this.#keep(
        this.#alerts.map((alert) => {
          const state = sent.get(identityOf(alert));
          return state === undefined ? alert : withDelivery(alert, name, state);
        }),
      );
    }
    if (name !== "alertmanager" || now < destination.next || now - destination.repeated < REPEAT_SECONDS) return;
    destination.repeated = now;
    const active = this.#alerts
      .filter(({ end }) => end === undefined)
      .map((alert) => ({ alert, state: "firing" }) as const);
    if (active.length > 0) await this.#send(destination, active, now);
  }

  /** Returns whether the message was accepted. */
  async #send(destination: Destination, list: readonly Delivery[], now: number): Promise<boolean> {
    const { origin, onProblem } = this.#options;
    const { name, poster, label } = destination;
    const body = name === "webhook" ? toWebhook(list, origin) : toAlertmanager(list, origin, now);
    let problem: string;
    try {
      const { status } = await poster.post(body, TIMEOUT_MILLISECONDS);
      if (status >= 200 && status < 300) {
        destination.failures = 0;
        return true;
      }
      problem = `HTTP ${status}`;
    } catch (error) {
      problem = error instanceof Error && error.message !== "" ? error.message : "no answer";
    }
    if (destination.failures === 0 && !this.#stop.signal.aborted)
      onProblem(`alerts cannot be delivered to the ${name} at ${label} (${problem}); they are kept and sent later`);
    destination.next = now + Math.min(LAST_RETRY, FIRST_RETRY * 2 ** destination.failures);
    destination.failures++;
    return false;
  }
}

function destinationsOf({ alertmanager, webhook }: AlertSettings): readonly Destination[] {
  const open = (name: Destination["name"], address: string): Destination => {
    const { url, authorization } = withoutCredentials(address);
    const poster = new JsonPoster(url, authorization, MAXIMUM_ANSWER_BYTES);
    return { name, label: new URL(url).origin, poster, failures: 0, next: 0, repeated: 0 };
  };
  return [
    ...(alertmanager === undefined
      ? []
      : [open("alertmanager", new URL(ALERTMANAGER_PATH, alertmanager.replace(/\/?$/, "/")).href)]),
    ...(webhook === undefined ? [] : [open("webhook", webhook)]),
  ];
}
