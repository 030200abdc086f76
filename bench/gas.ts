/** Figures on the ledger, in the order of docs/design/figures.md. */
import type { GasFigure } from "./figure.js";
import { attestBatch1024PerRecord, attestEnforceOf1M, attestSingle } from "./gas/attestation.js";
import { presentationOnChain, setCredentialKey } from "./gas/anonymous-credentials.js";
import { custodyAccountCall } from "./gas/custodyAccountCall.js";
import { dealing32 } from "./gas/dealing32.js";
import { deployment } from "./gas/deployment.js";
import { dispute17, disputeEd25519 } from "./gas/dispute.js";
import { draw16of10000 } from "./gas/draw16of10000.js";
import { genesis7 } from "./gas/genesis7.js";
import {
  anchorLogs1,
  anchorLogs8,
  updateKeyDirectory1,
  updateKeyDirectory100000,
  updateKeyDirectoryFirst,
} from "./gas/key-directory.js";
import { keyGeneration16, keyGeneration7 } from "./gas/key-generation.js";
import { MEASUREMENT } from "./gas/measurement.js";
import { postBeacon } from "./gas/postBeacon.js";
import { postCheckpoint, postHead } from "./gas/posts.js";
import { registerFleet1M } from "./gas/registerFleet1M.js";
import { registerValidator } from "./gas/registerValidator.js";
import { reshareDealing32 } from "./gas/reshareDealing32.js";
import { revoke1, revoke256Dense, revoke256Scattered } from "./gas/revocation.js";
import { rotation16, rotation7 } from "./gas/rotation.js";
import { rotateFleetShards, rotateFleetShards1, rotateFleetShards1000, shardMapPerDevice } from "./gas/shard-maps.js";
import { updateWeightOf10000 } from "./gas/updateWeightOf10000.js";
import { verifySwarmSignature } from "./gas/verifySwarmSignature.js";

export const GAS: readonly GasFigure[] = [
  verifySwarmSignature,
  dispute17,
  disputeEd25519,
  dealing32,
  draw16of10000,
  updateWeightOf10000,
  postBeacon,
  registerFleet1M,
  revoke256Dense,
  revoke256Scattered,
  rotateFleetShards1,
  rotateFleetShards1000,
  rotateFleetShards,
  shardMapPerDevice,
  updateKeyDirectoryFirst,
  updateKeyDirectory1,
  updateKeyDirectory100000,
  anchorLogs1,
  anchorLogs8,
  attestSingle,
  attestBatch1024PerRecord,
  attestEnforceOf1M,
  presentationOnChain,
  setCredentialKey,
  registerValidator,
  genesis7,
  revoke1,
  postHead,
  postCheckpoint,
  deployment,
  keyGeneration7,
  keyGeneration16,
  reshareDealing32,
  rotation7,
  rotation16,
  custodyAccountCall,
  ...MEASUREMENT,
];
