/** The published vectors of verifiers and small devices (docs/protocol/vectors.md). */
import { bundles } from "./bundles.js";
import { crossOrder } from "./cross-order.js";
import { formatVectors } from "./format.js";
import { memories } from "./memories.js";
import { messages } from "./messages.js";
import { presentations } from "./presentations.js";
import { crls, proofs } from "./revocations.js";
import { signatures } from "./signatures.js";
import { joins, renewals, spentSerials } from "./small-devices.js";
import { tokens } from "./tokens.js";
import { x509Encodings } from "./x509-encodings.js";
import { times } from "./times.js";
import { updates } from "./updates.js";
import { jointSignatures } from "./joint-signatures.js";
import { x509Devices } from "./x509-devices.js";

export const VECTORS_PATH = "docs/protocol/vectors.json";

export function vectorsText(): string {
  return formatVectors({
    signatures,
    bundles,
    updates,
    presentations,
    messages,
    memories,
    times,
    jointSignatures,
    x509Devices,
    x509Encodings,
    tokens,
    joins,
    renewals,
    spentSerials,
    crossOrder,
    proofs,
    crls,
  });
}
