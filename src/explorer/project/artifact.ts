/** Reads one artifact of Hardhat 3 (`Artifact` in `hardhat/types/artifacts`). The file is untrusted. */
import * as v from "../../base/encoding/schema.js";
import { SwarmkeepError } from "../../base/statements/errors.js";
import { shownText } from "../decoding.js";
import { SOLIDITY_NAMES } from "../solidity-names.js";
import type { ProjectContract } from "./activity.js";
import { ABI, type ArtifactAbi, IDENTIFIER, abiOf } from "./artifact-abi.js";
import { CodePattern, type Gap, LINK } from "./code-pattern.js";

export interface Artifact {
  readonly contract: ProjectContract;
  readonly abi: ArtifactAbi;
  readonly creationCode: CodePattern;
  readonly deployedCode: CodePattern;
}

const MAXIMUM_REFERENCES = 4_096;
/** The compiler leaves PUSH32 with zeros for an immutable value. */
const IMMUTABLE = `7f${"00".repeat(32)}`;
const MESH_NAMES = new Set(Object.values(SOLIDITY_NAMES).map((name) => name.toLowerCase()));

/** The compiler puts a library's address after PUSH20. Marks without it would match any code of their length. */
const PUSHED_LINK = new RegExp(`73${LINK.source}`, "g");
const CODE = v.text(
  "code in hexadecimal digits",
  (code) => code.length % 2 === 0 && /^(0x[0-9a-f]*)?$/.test(code.replace(PUSHED_LINK, "")),
);
const ARTIFACT = v.object({
  _format: v.oneOf(["hh3-artifact-1"]),
  contractName: IDENTIFIER,
  sourceName: v.string(),
  abi: ABI,
  bytecode: CODE,
  deployedBytecode: CODE,
  immutableReferences: v.optional(
    v.record(v.list(v.object({ start: v.count, length: v.oneOf([32]) }), MAXIMUM_REFERENCES)),
  ),
});

/** @throws SwarmkeepError `artifact-invalid` */
export function readArtifact(content: Uint8Array, path: string): Artifact {
  const refuse = (problem: string): SwarmkeepError =>
    new SwarmkeepError(`${path} is not a valid artifact of Hardhat 3: ${problem}`, {
      kind: "environment",
      code: "artifact-invalid",
      advice: "Run `npx hardhat compile --force` in its project, or remove the file.",
      details: { path },
    });
  const file = v.readJson(ARTIFACT, content, v.quoting(refuse));
  const { contractName: name, deployedBytecode } = file;
  const immutables: readonly Gap[] = Object.values(file.immutableReferences ?? {}).flat();
  // Otherwise an artifact could declare most of its code immutable, and match other contracts.
  const misplaced = immutables.find(({ start }) => !deployedBytecode.startsWith(IMMUTABLE, 2 * start));
  if (misplaced !== undefined) throw refuse(`its code has no immutable value at byte ${misplaced.start}`);
  let abi: ArtifactAbi;
  try {
    abi = abiOf(file.abi);
  } catch (error) {
    throw refuse(`its ABI has an invalid entry: ${shownText(String(v.fieldsOf(error)["shortMessage"] ?? error))}`);
  }
  return {
    // A copy of a mesh's contract at another address has the same code and name, but none of its authority.
    contract: {
      name: MESH_NAMES.has(name.toLowerCase()) ? `${name} (not the mesh's)` : name,
      source: shownText(file.sourceName),
    },
    abi,
    creationCode: new CodePattern(file.bytecode),
    deployedCode: new CodePattern(deployedBytecode, immutables),
  };
}
