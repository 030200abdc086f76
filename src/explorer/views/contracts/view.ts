/** The mesh's contracts, and read access to them. */
import type { Json, Remarks } from "../../json.js";
import type { Manifest } from "../../manifest.js";

export const manifest: Manifest = {
  name: "contracts",
  title: "Contracts",
  group: "Developers",
  order: 100,
  paths: ["/contracts", "/contracts/:name"],
};

export interface ContractLine {
  /** The key in paths and parameters, such as `groupKeys`. */
  readonly name: string;
  /** The key in words. Pages show `solidityName` instead. */
  readonly title: string;
  readonly solidityName: string;
  readonly address: string;
  /** A description of what the contract stores. */
  readonly about: string;
  readonly events: number;
}

export interface ComparedCode {
  /** Whether the deployed code is compiled from the sources of this explorer. */
  readonly isSame: boolean;
  /** If `isSame` is false, the earlier contract release that matches the deployed code, if any. */
  readonly earlierRelease?: number;
}

/** Whether the code of each contract is compiled from the sources of this explorer. */
export interface ComparedContracts {
  readonly items: readonly (ComparedCode & { readonly name: string })[];
}

export interface Parameter {
  readonly name: string;
  readonly type: string;
}

export interface ReadFunction {
  /** `name(type,...)`, which identifies it in calls. */
  readonly signature: string;
  readonly name: string;
  readonly inputs: readonly Parameter[];
  readonly outputs: readonly Parameter[];
}

export interface ContractDetail extends ContractLine {
  readonly reads: readonly ReadFunction[];
  /** Events, errors and functions that change state, in the notation of the ABI. */
  readonly writes: readonly string[];
  readonly emits: readonly string[];
  readonly errors: readonly string[];
}

/** A file from which a contract was compiled. */
export interface SourceFile {
  readonly path: string;
  readonly text?: string;
  /** Reason for a missing text. */
  readonly problem?: "changed" | "not installed";
}

export interface ContractSource extends ComparedCode {
  readonly address: string;
  /** The contract's own file first; empty if the code differs. */
  readonly files: readonly SourceFile[];
}

export interface ReadAnswer {
  readonly block: number;
  readonly values: Readonly<Record<string, Json>>;
  readonly remarks?: Remarks | undefined;
}
