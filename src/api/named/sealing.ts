/** Types and constants that the exports of `swarmkeep/sealing` name. test/api.test.ts finds those that are missing. */
export type { Clock } from "../../base/runtime/clock.js";
export type { ErrorKind, ErrorOptions } from "../../base/statements/errors.js";
export type { DataContext, Origin } from "../../sealing/keys/sealed-data.js";
export type { ShardErrorCode } from "../../shards/core/errors.js";
export type { Retained, RetainedVersion } from "../../shards/keys/fleet-key.js";
export type { Pieces } from "../../shards/keys/pieces.js";
