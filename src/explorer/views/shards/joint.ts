/** The settings and signers of a version of joint shards. */
import { fromHex0x } from "../../../base/encoding/hex.js";
import { KEY_TYPE } from "../../../base/statements/cose.js";
import { quorumOf } from "../../../base/statements/quorum.js";
import { jointSettingsOf } from "../../../shards/core/joint/settings.js";
import { masterCode, ownerFingerprint } from "../../../shards/core/master-approval.js";
import { ownerKeyText } from "../../../shards/keys/owner-public-key.js";
import type { Database } from "../../database.js";
import { type EventRow, argsOf, listOf, numberOf } from "../../records.js";
import type { VersionRow } from "./table.js";
import type { JointLine, VersionLine } from "./view.js";

/**
 * Returns the fields that differ for a joint version, whose numbers of shards on the ledger are unused.
 * @param end the end of the version, including its grace
 */
export function jointFields(
  database: Database,
  row: VersionRow,
  end: number,
): Pick<VersionLine, "scheme" | "threshold" | "shards" | "replicas" | "joint"> {
  const sql = "SELECT * FROM events WHERE name = 'OfficeTaken' AND time <= ? ORDER BY id DESC LIMIT 1";
  const office = database.get<EventRow>(sql, end);
  const args = office && argsOf(office);
  const signers = listOf(args ?? {}, "committee").map((account) => account.toLowerCase());
  return {
    scheme: "joint",
    threshold: signers.length === 0 ? 0 : quorumOf(signers.length).t,
    shards: signers.length,
    replicas: 0,
    joint: { settings: settingsOf(row), epoch: args && numberOf(args, "epoch"), signers },
  };
}

function settingsOf({ root, holders }: VersionRow): JointLine["settings"] {
  try {
    const { owner, oneTimeType, ...numbers } = jointSettingsOf(fromHex0x(root), holders);
    return {
      ...numbers,
      oneTimeType: oneTimeType === KEY_TYPE.ed25519 ? "Ed25519" : "P-256",
      owner: ownerKeyText(owner),
      ownerCode: masterCode(ownerFingerprint(owner)),
    };
  } catch {
    return undefined;
  }
}
