/** Places the seats on a ring and the candidates below it, and decides what each one shows. */
import { plural } from "../../web/format.js";
import { isNobody } from "../../wording.js";
import { type Health, PREPARING, type Seat } from "../overview/view.js";
import type { Point } from "./layout.js";
import type { Swarm, SwarmValidator } from "./view.js";

/** `up` also stands for a validator of which nothing is known except the ledger's record. */
export type Presence = "up" | "doubtful" | "down" | "vacant";

export interface ValidatorNode extends Point {
  /** Stays the same while a validator moves between the ring and the candidates. */
  readonly key: string;
  readonly radius: number;
  /** Undefined for a candidate. */
  readonly seat?: number;
  /** Of a seat: its direction from the centre, in radians. */
  readonly angle?: number;
  readonly device?: SwarmValidator["device"];
  readonly presence: Presence;
  /** Undefined where there is no room for it. */
  readonly name?: string | undefined;
  readonly words: string;
  readonly path: string;
}

export interface Committee {
  readonly width: number;
  readonly height: number;
  /** The centre and radius of the ring. All points are relative to the upper left corner. */
  readonly ring: Point & { readonly radius: number };
  readonly nodes: readonly ValidatorNode[];
  /** The caption of the candidates, if there are any. */
  readonly candidates?: { readonly y: number; readonly words: string };
}

const WIDTH = 300;
/** Numbers of seats and of candidates up to which their names fit. */
const [NAMED_SEATS, NAMED_CANDIDATES] = [9, 3];

/** @param nameOf returns the name of a validator, if it has one */
export function committeeOf(
  { seats, silentCandidates }: Pick<Health, "seats" | "silentCandidates">,
  { validators, moreCandidates }: Omit<Swarm, "clusters">,
  nameOf: (account: string, device: SwarmValidator["device"]) => string | undefined,
): Committee {
  const isNamed = seats.length <= NAMED_SEATS;
  const radius = isNamed ? 106 : 132;
  const ring = { x: WIDTH / 2, y: radius + (isNamed ? 42 : 18), radius };
  const describe = (account: string, role: string, state: string, hasRoom: boolean) => {
    const device = validators.find((one) => one.account === account)?.device;
    const label = nameOf(account, device);
    const name = label ?? (device === undefined ? `${account.slice(0, 8)}…` : `device ${device.index}`);
    const words = `${role}, ${name}${device === undefined || label === undefined ? "" : ` (device ${device.index})`}: ${state}`;
    return { key: account, device, name: hasRoom ? name : undefined, words, path: `/validators/${account}` };
  };
  const seated = seats.map((one, i): ValidatorNode => {
    const { seat, account, condition, silent, words } = one;
    const state = one.isPreparing ? PREPARING : (condition?.state ?? words);
    // An even number of seats is turned by half a step, which keeps names away from the sides.
    const angle = (2 * Math.PI * (i + (seats.length % 2 === 0 ? 0.5 : 0))) / seats.length - Math.PI / 2;
    const place = { seat, angle, x: ring.x + radius * Math.cos(angle), y: ring.y + radius * Math.sin(angle) };
    const node = { ...place, radius: Math.min(20, (Math.PI * radius) / seats.length - 1), presence: presenceOf(one) };
    return isNobody(account)
      ? { ...node, key: `seat ${seat}`, words: `Seat ${seat}: empty`, path: "/ceremonies" }
      : {
          ...node,
          ...describe(account, `Seat ${seat}`, silent ?? (one.sound ? state : words), isNamed),
        };
  });
  const others = validators.filter(({ account }) => !seats.some((seat) => seat.account === account));
  const bottom = 2 * ring.y;
  if (others.length === 0) return { width: WIDTH, height: bottom, ring, nodes: seated };
  const hasRoom = others.length <= NAMED_CANDIDATES;
  const waiting = others.map(({ account, isEligible }, i): ValidatorNode => {
    const absence = silentCandidates.find((one) => one.account === account);
    const state = absence?.silent ?? (isEligible ? "can be drawn" : "cannot be drawn now");
    return {
      x: ring.x + (i - (others.length - 1) / 2) * Math.min(hasRoom ? 92 : 38, WIDTH / others.length),
      y: bottom + 40,
      radius: 15,
      presence: presenceOf({ sound: isEligible, account, ...absence }),
      ...describe(account, "Candidate", state, hasRoom),
    };
  });
  const all = others.length + moreCandidates;
  const words = moreCandidates === 0 ? plural(all, "candidate") : `${others.length} of ${plural(all, "candidate")}`;
  const height = bottom + (hasRoom ? 78 : 60);
  return { width: WIDTH, height, ring, nodes: [...seated, ...waiting], candidates: { y: bottom, words } };
}

function presenceOf({
  account,
  sound,
  silent,
  isDown,
}: Pick<Seat, "account" | "sound" | "silent" | "isDown">): Presence {
  if (isNobody(account)) return "vacant";
  if (isDown === true || !sound) return "down";
  return silent === undefined ? "up" : "doubtful";
}
