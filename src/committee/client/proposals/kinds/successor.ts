/** Successors: the mesh continues with other contracts, or on another chain. */
import { getAddress } from "ethers";

import { TrustAnchor__factory } from "../../../../../typechain-types/factories/TrustAnchor__factory.js";
import { fromHex0x, toHex0x } from "../../../../base/encoding/hex.js";
import { releaseOf } from "../../../../base/ledger/release.js";
import { SwarmkeepError } from "../../../../base/runtime/errors.js";
import { readMeshFile } from "../../../../base/runtime/mesh-file.js";
import { when } from "../../../../base/statements/time.js";
import { type MeshLedger, withLedger } from "../../ledger.js";
import { type MeshParameters, formatParameters, parametersAt, parseParameters } from "../../mesh/parameters.js";
import { LIFETIME, type Proposal, ProposalKind, expiryOf, optionMissing } from "../proposal-kind.js";

interface SuccessorFields {
  /** Chain of the successor. */
  readonly nextChainId: bigint;
  readonly nextAnchor: string;
  readonly nextMeshId: string;
  /** Seconds since 1970; the ledger accepts the statement until then. */
  readonly expiry: bigint;
  /** Parameters of the next contracts, for a mesh that only changes its contracts; operators approve them. */
  readonly parameters?: MeshParameters | undefined;
}

export type SuccessorProposal = Proposal<"Successor", SuccessorFields>;

interface SucceedOptions {
  readonly successor?: string;
  readonly lifetime: string;
}

export const SUCCESSOR = new ProposalKind<"Successor", SuccessorFields, SucceedOptions>({
  name: "successor",
  statements: ["Successor"],
  whileMoving: true,
  command: {
    name: "succeed",
    description: "propose the mesh's successor; with --statement, collect the committee's signature and submit it",
    options: [["--successor <file>", "mesh.json of the mesh that replaces this one"], LIFETIME],
  },
  async propose({ mesh, addresses }, options) {
    if (options.successor === undefined) throw optionMissing("succeed", "--successor");
    const next = await readMeshFile(options.successor);
    const isHere = next.chainId === mesh.chainId && getAddress(next.anchor) === getAddress(addresses.anchor);
    if (isHere || toHex0x(next.meshId) === toHex0x(mesh.meshId)) {
      throw new SwarmkeepError("a mesh cannot be its own successor", {
        kind: "usage",
        code: "same-mesh",
        advice: "Use --successor for the file of the new mesh, and --data for the founder's folder of the old one.",
      });
    }
    return {
      nextChainId: next.chainId,
      nextAnchor: next.anchor,
      nextMeshId: toHex0x(next.meshId),
      expiry: expiryOf(options),
    };
  },
  read(file) {
    const parameters = file.value("parameters");
    return {
      nextChainId: file.chainId("nextChainId"),
      nextAnchor: file.address("nextAnchor"),
      nextMeshId: file.word("nextMeshId"),
      expiry: file.time("expiry"),
      ...(parameters === undefined ? {} : { parameters: parseParameters(JSON.stringify(parameters), "parameters") }),
    };
  },
  write: ({ nextChainId, parameters }) => ({
    nextChainId: nextChainId.toString(),
    parameters: parameters && (JSON.parse(formatParameters(parameters)) as unknown),
  }),
  values: ({ nextChainId, nextAnchor, nextMeshId }) => ({
    chainId: nextChainId,
    anchor: fromHex0x(nextAnchor),
    meshId: fromHex0x(nextMeshId),
  }),
  describe: ({ meshId, chainId, anchor, nextChainId, nextAnchor, nextMeshId, expiry, parameters }) => [
    `The mesh ${meshId}`,
    `  of        chain ${chainId}, trust anchor ${anchor}`,
    `  continues as mesh ${nextMeshId}, chain ${nextChainId}, trust anchor ${nextAnchor}`,
    `  submitted until ${when(Number(expiry))}`,
    ...Object.entries(parameters ?? {}).map(([name, value]) => `  with      ${name} ${value}`),
    "The successor can be replaced only until the mesh has moved, and never at contracts of release 1.",
  ],
  call: ({ nextChainId, nextAnchor, nextMeshId, expiry }) => ({
    method: "nameSuccessor",
    values: [{ chainId: nextChainId, anchor: nextAnchor, meshId: nextMeshId, expiry }],
    action: "name the successor",
  }),
  changes: async (successor, mesh) =>
    successor.nextChainId === mesh.chainId ? withLedger(mesh, (ledger) => changesBy(ledger, successor)) : [],
});

/**
 * Returns the changes by a successor on the mesh's own chain, read from the chain. @throws SwarmkeepError
 * `wrong-successor` if its contracts are not made for this mesh, or have other parameters than the proposal
 */
async function changesBy(ledger: MeshLedger, successor: SuccessorProposal): Promise<readonly string[]> {
  const { addresses, endpoint, contracts } = ledger;
  const next = TrustAnchor__factory.connect(successor.nextAnchor, endpoint.provider);
  const release = await releaseOf(successor.nextAnchor, endpoint.provider);
  const predecessor = release === 1 ? undefined : await next.predecessor();
  if (successor.anchor !== addresses.anchor || predecessor !== addresses.anchor || (await next.start()) === 0n) {
    throw wrongSuccessor(successor, "it was not deployed for this mesh, or has no genesis yet");
  }
  const [before, after] = [await parametersAt(contracts.anchor), await parametersAt(next)];
  if (successor.parameters !== undefined && formatParameters(successor.parameters) !== formatParameters(after)) {
    throw wrongSuccessor(successor, "its parameters differ from those in the proposal");
  }
  const names = Object.keys(after) as (keyof MeshParameters)[];
  const changed = names.filter((name) => before[name] !== after[name]);
  return [
    `contracts    of release ${await ledger.release()} -> ${release}`,
    ...(changed.length === 0 ? ["parameters   unchanged"] : []),
    ...changed.map((name) => `parameter    ${name} ${before[name]} -> ${after[name]}`),
  ];
}

function wrongSuccessor({ nextAnchor }: SuccessorProposal, why: string): SwarmkeepError {
  return new SwarmkeepError(`the trust anchor ${nextAnchor} must not be approved: ${why}`, {
    kind: "refused",
    code: "wrong-successor",
    advice: "Do not approve it, and contact the author of the proposal.",
    details: { nextAnchor },
  });
}
