/** Keeps a service announced on interfaces that may come up, go down and change their address. */
import { pause } from "../../runtime/clock.js";
import { type Link, linksOf, noLink } from "./links.js";
import { Responder } from "./responder.js";
import type { Service } from "./service.js";

/** The server behind a service on one link. */
export interface Offer {
  readonly service: Service;
  close?(): Promise<void>;
}

export type AnnouncingEvent =
  | { readonly event: "announced" | "withdrawn"; readonly address: string; readonly port: number }
  | { readonly event: "failed"; readonly error: unknown };

export interface AnnouncingOptions {
  /** The interfaces to announce on, by name or address. */
  readonly interfaces: readonly string[];
  /** Returns the service to announce on a link. It is retried later if it throws. */
  readonly offer: (link: Link) => Promise<Offer> | Offer;
  /** The service is withdrawn while this returns false. */
  readonly isReady?: () => Promise<boolean>;
  /** Receives announcements, withdrawals and failures. A persistent failure is reported only once. */
  readonly onEvent: (event: AnnouncingEvent) => void;
}

/** Time between two checks of the interfaces: longer while nothing has failed and `isReady` is not given. */
const CHECK_MILLISECONDS = { watchful: 2_000, settled: 15_000 } as const;

/** Resolves after `signal` was aborted and the service was withdrawn. */
export async function keepAnnounced(options: AnnouncingOptions, signal: AbortSignal): Promise<void> {
  const { interfaces, offer, isReady = async () => true, onEvent } = options;
  /** The functions that withdraw the service, by link address. */
  const open = new Map<string, () => Promise<void>>();

  async function announce(link: Link): Promise<void> {
    const offered = await offer(link);
    const responder = await Responder.open(link, offered.service).catch(async (error: unknown) => {
      await offered.close?.();
      throw error;
    });
    const place = { address: link.address, port: offered.service.port };
    open.set(link.address, async () => {
      open.delete(link.address);
      await responder.close();
      await offered.close?.();
      onEvent({ event: "withdrawn", ...place });
    });
    onEvent({ event: "announced", ...place });
  }

  /** @returns the failures */
  async function update(): Promise<unknown[]> {
    const failures: unknown[] = interfaces.filter((name) => linksOf([name]).length === 0).map(noLink);
    const links = (await isReady()) ? linksOf(interfaces) : [];
    for (const [address, withdraw] of open) if (!links.some((link) => link.address === address)) await withdraw();
    for (const link of links) if (!open.has(link.address)) await announce(link).catch((error) => failures.push(error));
    return failures;
  }

  let reported: readonly string[] = [];
  while (!signal.aborted) {
    const failures = await update().catch((error: unknown) => [error]);
    for (const error of failures) if (!reported.includes(String(error))) onEvent({ event: "failed", error });
    reported = failures.map(String);
    const isSettled = failures.length === 0 && options.isReady === undefined;
    await pause(CHECK_MILLISECONDS[isSettled ? "settled" : "watchful"], signal);
  }
  for (const withdraw of open.values()) await withdraw();
}
