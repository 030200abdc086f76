/** The record of a campaign, one line of JSON for each event. All times are seconds since 1970. */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";

import type { Fault } from "./plan.js";

export type Operation = "enrol" | "renew" | "fetch CRL" | "revoke itself" | "revoke";

interface Events {
  fault: Fault;
  /** The cause of a site's fault was removed. */
  healed: { site: number };
  /** The site serves devices again, and its node votes. */
  recovered: { site: number };
  /** A request has ended. It was acknowledged unless it has an error. */
  request: { operation: Operation; device: number; began: number; serial?: string; error?: string };
  /** A signed head or CRL was first seen. `revoked` is complete for the devices from `from` to before `to`. */
  list: { form: "head" | "CRL"; issued: number; expires: number; from: number; to: number; revoked: number[] };
  /** A device has asked one member for its part of a certificate, and for a recent head. */
  probe: { site: number; ok: boolean; detail?: string };
  /** Whether `/health` of a site reports `signs`. */
  health: { site: number; ok: boolean; detail?: string };
  /** The verdict of `mesh status --check`. */
  status: { ok: boolean; detail?: string };
  block: { site: number; number: number; hash: string };
  /** The next three are events of the ledger, with the time of their block. */
  revoked: { device: number; time: number };
  slashed: { account: string; offence: string; time: number };
  rotated: { epoch: number; time: number };
  /** The members' record of certificates and the ledger's revocations, read from `began` on. */
  audit: { began: number; serials: string[]; revoked: number[] };
  /** A daemon has exited by itself. */
  exit: { site: number; daemon: string; code: number | string };
  end: object;
}

export type Event<Type extends keyof Events = keyof Events> = {
  [One in Type]: Readonly<{ type: One; at: number } & Events[One]>;
}[Type];
export type History = readonly Event[];

const FILE = "history.jsonl";

export const now = (): number => Date.now() / 1_000;

export function eventsOf<Type extends keyof Events>(history: History, type: Type): Event<Type>[] {
  return history.filter((event) => event.type === type) as Event<Type>[];
}

export function readHistory(folder: string): History {
  const lines = readFileSync(join(folder, FILE), "utf8").trim().split("\n");
  return lines.map((line) => JSON.parse(line) as Event);
}

export class Recorder {
  readonly history: Event[] = [];
  /** The folder of the history and the logs. */
  readonly folder: string;

  constructor(folder: string) {
    this.folder = folder;
  }

  add<Type extends keyof Events>(type: Type, fields: Events[Type]): void {
    const event = { type, at: now(), ...fields } as Event;
    this.history.push(event);
    appendFileSync(join(this.folder, FILE), `${JSON.stringify(event)}\n`);
  }
}
