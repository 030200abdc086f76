/** Describes joint shards in the types that programs know from a registrar's maps. */
import type { JointEntry } from "../../../shards/core/joint/entry.js";
import { jointRoot } from "../../../shards/core/joint/settings.js";
import type { JointTerms } from "../../../shards/core/joint/terms.js";
import type { ShardMapTerms } from "../../../shards/core/shard-map.js";
import { KEY_LENGTH } from "../../../shards/keys/derivation.js";
import type { ShardEntry } from "../../../shards/keys/entry.js";
import { SCHEME, type Sharing } from "../../../shards/keys/splitting.js";
import type { Mesh } from "../../mesh/mesh.js";
import type { Rebuilt } from "../shards-interface.js";
import { type Certified, summaryOf } from "./files.js";

function sharingOf({ quorum }: Mesh): Sharing {
  return { scheme: SCHEME.shamir, threshold: quorum.t, shards: quorum.n };
}

export function asMapTerms({ periodSeconds, keepSeconds, settings, ...common }: JointTerms, mesh: Mesh): ShardMapTerms {
  const holders = mesh.committee.members.map(({ tlsPin, endpoint }) => ({ tlsPin, endpoint }));
  const times = { graceSeconds: keepSeconds, rotationSeconds: periodSeconds };
  return { ...common, ...sharingOf(mesh), ...times, subject: 0, replicas: 1, root: jointRoot(settings), holders };
}

export function oneTimeOf({ oneTimeKeys, oneTimeType, oneTimeRoot }: JointEntry): ShardEntry["oneTime"] {
  return { count: oneTimeKeys, type: oneTimeType, root: oneTimeRoot };
}

export function asRebuilt(certified: Certified, mesh: Mesh): Rebuilt {
  const { claims, terms, signedEntry } = certified;
  const { device, version } = claims;
  const salt = new Uint8Array(KEY_LENGTH);
  const entry = { device, version, sharing: sharingOf(mesh), salt, shards: [], oneTime: oneTimeOf(claims) };
  return { terms: asMapTerms(terms, mesh), entry, placed: signedEntry, joint: summaryOf(certified) };
}
