/** Every function of the contracts that changes state: as a move, or with the reason why the model leaves it out. */
import { CEREMONY_MOVES } from "./ceremony.js";
import { INTERNAL_MOVES } from "./internal.js";
import { OPEN_MOVES } from "./open.js";
import { REGISTRAR_MOVES } from "./registrar.js";
import { ROOT_MOVES } from "./root.js";
import { SWARM_MOVES } from "./swarm.js";
import { VALIDATOR_MOVES } from "./validator.js";

export const MOVES = {
  ...SWARM_MOVES,
  ...ROOT_MOVES,
  ...REGISTRAR_MOVES,
  ...VALIDATOR_MOVES,
  ...CEREMONY_MOVES,
  ...OPEN_MOVES,
  ...INTERNAL_MOVES,
};

export type MoveName = keyof typeof MOVES;

export const namesOf = (moves: Partial<typeof MOVES>): MoveName[] => Object.keys(moves) as MoveName[];

export const LEFT_OUT: Readonly<Record<string, string>> = {
  "ceremony.complain": "It judges a sealed share, and the model's dealings have none. See KeyCeremony.fuzz.test.ts.",
  "ceremony.malformed": "It needs a malformed dealing, and then acts like a complaint. See KeyCeremony.slow.test.ts.",
  "recovery.adoptTheft": "Only the group keys call it, as a part of `takeOver`. See Recovery.theft.slow.test.ts.",
  "attestations.enforce": "It needs no key, and applies deadlines that the swarm signed. See AttestationHolds.test.ts.",
  "attestations.confirmCandidates": "Like `enforce`, it only applies signed deadlines. See AttestedDraw.slow.test.ts.",
};
