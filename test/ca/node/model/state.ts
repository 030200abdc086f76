/** What the parties of one run have done, seen and been told. The invariants compare the mesh with this state. */
import { Wallet, id } from "ethers";

import type { SwarmkeepError } from "../../../../src/base/statements/errors.js";
import type { DeviceCertificate } from "../../../../src/ca/core/x509/x509-leaf.js";
import type { Enrolment } from "../../../../src/ca/core/request.js";
import { drawsOf } from "../replication/draws.js";
import type { ClientKey, EstMessage } from "./est-client.js";
import type { IssuingMesh } from "./issuing-mesh.js";
import type { FleetTerms, Range } from "./ledger.js";

export const INVARIANTS = {
  served: "an honest device gets its certificate",
  listed: "a revoked device is listed until its certificates end",
  oneKey: "one code certifies one key",
  isolated: "no tenant harms another",
  truthful: "what was acknowledged or reported is true",
} as const;

/** The kinds of request, in a period in which others have claimed the device's serials, that known faults affect. */
export type Circumstance = "no fresh proof" | "served before" | "over half of the quota";

/** The causes of known faults. A violation has one only if the model's own account shows that it produced the violation. */
export type Cause = "replayed serials" | "replayed slots" | "held certificates" | "returned fleet";

export interface Evidence {
  readonly circumstance?: Circumstance | undefined;
  readonly cause?: Cause | undefined;
}

export interface Violation extends Evidence {
  readonly invariant: keyof typeof INVARIANTS;
  readonly text: string;
  /** Number of lines in the history when it was found. */
  readonly after: number;
}

export interface Tenant {
  readonly name: string;
  readonly wallet: Wallet;
  readonly spaces: readonly string[];
}

const tenant = (name: string, ...spaces: string[]): Tenant => ({ name, wallet: new Wallet(id(name)), spaces });
export const HONEST_TENANTS = [
  tenant("lamps", "CN=lamps-*", "fd00:20::/32", "lamps.example"),
  tenant("pumps", "CN=pumps-*", "10.20.0.0/16"),
];
export const HOSTILE_TENANT = tenant("rival", "CN=*");

export interface Fleet extends Range, FleetTerms {
  readonly fleetId: number;
  tenant: Tenant;
  /** A fleet is `late` if it was registered while a move was copying, and `dropped` after that move. */
  standing: "registered" | "late" | "dropped";
  /** The certified serials of its devices that make no requests. */
  enrolled?: readonly Uint8Array[];
}

export interface Code {
  readonly characters: string;
  readonly expiry: number;
  /** A code is `shown` after a request that failed, and `void` once a newer code or a transfer has cancelled it. */
  state: "open" | "shown" | "used" | "void";
  /** The key that it has certified. */
  key?: string;
  /** The tenant that gave it, if nothing but a transfer has cancelled it. */
  leftBy?: Tenant | undefined;
}

export interface Device {
  readonly index: number;
  readonly fleet: Fleet;
  readonly enrolsBy: "code" | "first-boot code" | "manifest" | "factory key";
  readonly renewsBy: "simplereenroll" | "simpleenroll" | "gateway";
  readonly sends: "the same request" | "a new request" | "a new key";
  readonly firstKey: ClientKey;
  readonly enrolment: Enrolment;
  standing: "good" | "held" | "revoked";
  current?: { readonly certificate: Uint8Array; readonly key: ClientKey; readonly expires: number } | undefined;
  /** The last period in which the dishonest member has claimed its serials, and whether it was served since. */
  contested?: { readonly period: number; isServed: boolean };
  /** The period of each new certificate that a stranger has got by posting one of its requests again. */
  readonly reposted: number[];
  /** The values of k that replays have taken from it, by period. */
  readonly lost: Map<number, ReadonlySet<number>>;
  readonly codes: Code[];
  /** The keys that it has asked to have certified, in hexadecimal. */
  readonly keys: Set<string>;
  /** Every certificate that any party has received for it. */
  readonly certificates: DeviceCertificate[];
  /** Its own requests, each with the period of the quota. */
  readonly requests: (EstMessage & { readonly period: number })[];
  /** Its requests as members have forwarded them. */
  readonly forwarded: Message[];
  /** The value that the committee has last acknowledged, by kind of record. */
  readonly records: Map<string, string>;
  /** The records that were in force when its fleet left a tenant, and that this tenant has not replaced since. */
  readonly leftBy: Map<Tenant, Map<string, string>>;
  /** Every message that a registrar has sent about it. */
  readonly uploads: Message[];
}

export interface Message {
  readonly path: string;
  readonly body: Uint8Array;
}

export interface SignerRefusal {
  readonly seat: number;
  readonly error: SwarmkeepError;
}

export interface RunOptions {
  readonly seed: number;
  readonly steps: number;
  /** Behaves as on the contracts up to release 4. */
  readonly hasUndatedTransfers?: boolean;
  /** Takes most steps from `same-members.ts`, which other runs never draw. */
  readonly keepsMembers?: boolean;
  /** Replaces the drawn behaviour of all devices. */
  readonly habits?: Partial<Pick<Device, "enrolsBy" | "renewsBy" | "sends">>;
  /** Replaces the usual ending. */
  readonly ending?: (run: Run) => Promise<void>;
}

export class Run {
  readonly mesh: IssuingMesh;
  readonly options: RunOptions;
  readonly draws: ReturnType<typeof drawsOf>;
  readonly devices: Device[] = [];
  /** The messages of members to each other while they sign. */
  readonly signingMessages: Message[] = [];
  /** The refusals that honest members have got for these messages. */
  readonly refusals: SignerRefusal[] = [];
  readonly history: string[] = [];
  readonly violations: Violation[] = [];
  /** The members that hide their serials and certificates from the others, besides the dishonest one. */
  readonly liars = new Set<number>();
  isMoving = false;
  /** Whether a member may lack a record that it has not had the time to fetch. */
  isSpreading = false;
  #unique = 0;

  constructor(mesh: IssuingMesh, options: RunOptions) {
    [this.mesh, this.options, this.draws] = [mesh, options, drawsOf(options.seed)];
  }

  get now(): number {
    return this.mesh.world.now;
  }

  /** The member in the last seat is dishonest. */
  get dishonest(): number {
    return this.mesh.committee.at(-1) as number;
  }

  get honest(): readonly number[] {
    return this.mesh.committee.slice(0, -1);
  }

  one<T>(items: readonly T[]): T {
    return items[Math.floor(this.draws.draw() * items.length)] as T;
  }

  chance(probability: number): boolean {
    return this.draws.draw() < probability;
  }

  unique(): number {
    return ++this.#unique;
  }

  devicesOf(fleet: Fleet): Device[] {
    return this.devices.filter((device) => device.fleet === fleet);
  }

  note(text: string): void {
    this.history.push(`${new Date(1_000 * this.now).toISOString().slice(0, 19)} ${text}`);
  }

  /** Records a violation unless the invariant holds. The run continues, so that one fault does not hide another. */
  check(invariant: Violation["invariant"], holds: boolean, text: string, { circumstance, cause }: Evidence = {}): void {
    const isSame = (known: Violation) =>
      known.text === text && known.circumstance === circumstance && known.cause === cause;
    if (holds || this.violations.some(isSame)) return;
    this.violations.push({ invariant, text, circumstance, cause, after: this.history.length });
  }

  /** Waits for the minute within which members fetch each other's records. */
  async spread(): Promise<void> {
    if (this.isSpreading) await this.mesh.pass(90);
    this.isSpreading = false;
  }
}

/** A step acts on one device, on its fleet, or on the whole mesh. */
export type Step = (run: Run, device: Device) => Promise<void> | void;
