/**
 * The allowlist of transactions that daemons send automatically. They sign no other transactions (docs/operate/spending.md).
 */
import type { Interface } from "ethers";

import { AnonymousCredentials__factory } from "../../../typechain-types/factories/AnonymousCredentials__factory.js";
import { type AnyContractName, INTERFACES } from "../contracts.js";

export type Daemon = "validator run" | "shards run" | "keys run";

export interface Purpose {
  readonly name: string;
  readonly daemon: Daemon;
  readonly functions: Partial<Record<AnyContractName | "credentials", readonly string[]>>;
  /**
   * Whether outside parties can trigger these transactions. Such a purpose may use only part of the daily fee limit.
   */
  readonly isRationed?: true;
  /** Whether the transaction pays the stake. No other transaction may transfer funds. */
  readonly isStake?: true;
}

export const PURPOSES: readonly Purpose[] = [
  { name: "registration", daemon: "validator run", functions: { registry: ["register"] }, isStake: true },
  { name: "registry entry", daemon: "validator run", functions: { registry: ["update", "exit"] } },
  {
    name: "ceremonies",
    daemon: "validator run",
    functions: {
      ceremony: ["startKeyGeneration", "accept", "deal", "complain", "malformed", "acknowledge", "advance", "activate"],
      generations: ["activateRekey", "activateRecovery"],
      credentials: ["setKey"],
    },
  },
  {
    name: "rotation",
    daemon: "validator run",
    functions: { rotation: ["postBeacon"], ceremony: ["startResharing"], groupKeys: ["revertOffice"] },
  },
  {
    name: "measurement",
    daemon: "validator run",
    functions: { measurement: ["commitReport", "revealReport", "settle"], reputation: ["credit"], rewards: ["allot"] },
  },
  { name: "freezes", daemon: "validator run", functions: { rotation: ["freeze"] }, isRationed: true },
  { name: "weights", daemon: "validator run", functions: { rotation: ["refresh"] }, isRationed: true },
  {
    name: "heads",
    daemon: "validator run",
    functions: { revocations: ["postHead", "postCheckpoint"] },
    isRationed: true,
  },
  { name: "revocations", daemon: "validator run", functions: { revocations: ["revoke"] }, isRationed: true },
  {
    name: "attestation",
    daemon: "validator run",
    functions: { attestations: ["append", "confirmCandidates"] },
    isRationed: true,
  },
  {
    name: "late records",
    daemon: "validator run",
    functions: { registry: ["adoptAgain"], shards: ["adopt", "adoptLimits", "adoptLate"] },
    isRationed: true,
  },
  {
    name: "late revocations",
    daemon: "validator run",
    functions: { revocations: ["adopt", "adoptLate", "revokeUncopied"] },
    isRationed: true,
  },
  { name: "holds", daemon: "validator run", functions: { attestations: ["enforce"] }, isRationed: true },
  { name: "shard maps", daemon: "shards run", functions: { shards: ["rotate", "replaceHolders"] } },
  { name: "key directory", daemon: "keys run", functions: { directory: ["changeRecords"] } },
];

export const CALLED_CONTRACTS: Readonly<Record<string, Interface>> = {
  ...INTERFACES,
  credentials: AnonymousCredentials__factory.createInterface(),
};

/** Returns the purposes of a daemon by the selectors of their functions. */
export function purposesOf(daemon: Daemon): ReadonlyMap<string, Purpose> {
  const found = new Map<string, Purpose>();
  for (const purpose of PURPOSES.filter((one) => one.daemon === daemon)) {
    for (const [contract, names] of Object.entries(purpose.functions)) {
      CALLED_CONTRACTS[contract]?.forEachFunction(({ name, selector }) => {
        if (names.includes(name)) found.set(selector, purpose);
      });
    }
  }
  return found;
}
