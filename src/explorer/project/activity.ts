/** Calls, events and errors of a user's own contracts, as the API returns them. */
import type { Args } from "../json.js";

/** A contract of the Hardhat project whose artifacts the explorer reads. It is never a contract of the mesh. */
export interface ProjectContract {
  readonly name: string;
  /** Its Solidity file, such as `contracts/Alarms.sol`. */
  readonly source: string;
}

/** A call, an event or a custom error. */
export interface ProjectItem {
  /** `constructor` for a deployment. */
  readonly name: string;
  /** Null if the arguments are not in the regular encoding. */
  readonly args: Args | null;
  /** The contract whose ABI has decoded it. */
  readonly contract: ProjectContract;
  /** `code` if the address has the code of that contract. `selector` if only the selector or topic matches: a guess. */
  readonly match: "code" | "selector";
}

export interface ProjectEvent extends ProjectItem {
  /** Position among all logs of its transaction. */
  readonly place: number;
}

/** The parts of a transaction that the project's artifacts explain. */
export interface ProjectActivity {
  /** The called or deployed contract, if its code is that of an artifact. */
  readonly contract: ProjectContract | null;
  readonly call: ProjectItem | null;
  readonly events: readonly ProjectEvent[];
  /** Address of the deployed contract. */
  readonly created: string | null;
  readonly failed: boolean;
}
