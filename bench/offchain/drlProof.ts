/**
 * The revocation proof that a device presents with its certificate: its word of the list, the path, the head and the
 * swarm's BLS signature.
 */
import { listProof } from "../../test/ca/core/fixtures.js";
import type { OffchainFigure } from "../figure.js";

export function drlProofBytes(devices: number, goal: number): OffchainFigure {
  return {
    operation: `drlProofBytes${devices}`,
    unit: "bytes",
    goal,
    best: undefined,
    source: "elsewhere the complete list; CRLite: 26.8 kB for each 6 h",
    measure: async () => listProof({ devices, index: devices - 1 }).length,
  };
}
