/** Successors: the mesh continues with other contracts, or on another chain. */
import { ZeroHash, getAddress } from "ethers";

import { fromHex0x, toHex0x } from "../../../base/encoding/hex.js";
import { RELEASES } from "../../../ledger/release.js";
import { SwarmkeepError } from "../../../base/runtime/errors.js";
import { readMeshFile } from "../../../base/runtime/mesh-file.js";
import { when } from "../../../base/statements/time.js";
import { type MeshLedger, withLedger } from "../../../committee/client/ledger.js";
import {
  type MeshParameters,
  formatParameters,
  parseParameters,
  parametersAsJson,
} from "../../../committee/client/parameters.js";
import { describeOutage } from "../../mesh/outage-summary.js";
import { lossesBy, parametersInForce, reviewSuccessor, wrongSuccessor } from "../../mesh/successor-review.js";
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

/** Naming this successor withdraws a naming: nobody controls the address, and the mesh id is zero. */
export const NO_SUCCESSOR = { nextAnchor: "0x000000000000000000000000000000000000dEaD", nextMeshId: ZeroHash } as const;

const NOT_A_MOVE =
  "This is another mesh or chain: nothing moves there, and before release 4 it can prevent every later move.";

function isMove({ chainId, meshId, nextChainId, nextMeshId }: SuccessorProposal): boolean {
  return nextChainId === chainId && BigInt(nextMeshId) === BigInt(meshId);
}

function isWithdrawal({ chainId, nextChainId, nextAnchor, nextMeshId }: SuccessorProposal): boolean {
  return nextChainId === chainId && nextAnchor === NO_SUCCESSOR.nextAnchor && nextMeshId === NO_SUCCESSOR.nextMeshId;
}

interface SucceedOptions {
  readonly successor?: string;
  readonly lifetime: string;
}

export const SUCCESSOR = new ProposalKind<"Successor", SuccessorFields, SucceedOptions>({
  name: "successor",
  statements: ["Successor"],
  whileMoving: true,
  isPermanent: true,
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
        advice: "Use --successor for the file of the new mesh, and --mesh for that of the old one.",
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
    parameters: parameters && parametersAsJson(parameters),
  }),
  values: ({ nextChainId, nextAnchor, nextMeshId }) => ({
    chainId: nextChainId,
    anchor: fromHex0x(nextAnchor),
    meshId: fromHex0x(nextMeshId),
  }),
  describe(proposal) {
    const { meshId, chainId, anchor, nextChainId, nextAnchor, nextMeshId, expiry, parameters } = proposal;
    return [
      `The mesh ${meshId}`,
      `  of        chain ${chainId}, trust anchor ${anchor}`,
      isWithdrawal(proposal)
        ? "  withdraws the naming of its successor, and keeps its contracts"
        : `  continues as mesh ${nextMeshId}, chain ${nextChainId}, trust anchor ${nextAnchor}`,
      `  submitted until ${when(Number(expiry))}`,
      ...Object.entries(parameters ?? {}).map(([name, value]) => `  with      ${name} ${value}`),
      ...(isMove(proposal) || isWithdrawal(proposal) ? [] : [NOT_A_MOVE]),
      "The successor can be replaced only until the mesh has moved, and never at contracts of release 1.",
    ];
  },
  // Review every successor on the same chain, because anchors before release 4 trust it regardless of its mesh id.
  needsLedger: ({ chainId, nextChainId }) => nextChainId === chainId,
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
 * `wrong-successor` if its contracts are not genuine, or have other parameters than the proposal
 */
async function changesBy(ledger: MeshLedger, successor: SuccessorProposal): Promise<readonly string[]> {
  const { nextAnchor } = successor;
  if (successor.anchor !== ledger.addresses.anchor) {
    throw wrongSuccessor(nextAnchor, `the proposal is not for the mesh's trust anchor ${ledger.addresses.anchor}`);
  }
  const { namesAgain, guardsMoves } = RELEASES[await ledger.release()];
  if (isWithdrawal(successor) && namesAgain) return [`successor    ${ledger.places.next?.anchor ?? "none"} -> none`];
  if (successor.nextMeshId.toLowerCase() !== toHex0x(ledger.mesh.meshId)) {
    if (guardsMoves)
      return [
        "successor    another mesh, which is only announced: nothing moves there, and it is not checked",
        "warning      it can stop contracts that were built with `DeviceMessages` of version 0.3.0",
      ];
    throw wrongSuccessor(nextAnchor, "it was not deployed for this mesh, and naming it could prevent every later move");
  }
  const { release, parameters: after } = await reviewSuccessor(ledger, nextAnchor);
  const before = await parametersInForce(ledger);
  if (successor.parameters !== undefined && formatParameters(successor.parameters) !== formatParameters(after)) {
    throw wrongSuccessor(nextAnchor, "its parameters differ from those in the proposal");
  }
  const names = Object.keys(after) as (keyof MeshParameters)[];
  const changed = names.filter((name) => before[name] !== after[name]);
  return [
    `contracts    of release ${await ledger.release()} -> ${release}`,
    "verified     the root CA's signature, the code of all contracts, and the transactions that created them",
    ...(changed.length === 0 ? ["parameters   unchanged"] : []),
    ...changed.map((name) => `parameter    ${name} ${before[name]} -> ${after[name]}`),
    ...(changed.includes("headLifetimeSeconds") ? describeOutage(after, before) : []),
    ...(await lossesBy(ledger, nextAnchor)),
  ];
}
