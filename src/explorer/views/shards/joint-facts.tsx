/** Rows that describe a version of joint shards: its schedule, signers and settings. */
import type { ComponentChildren, JSX } from "preact";

import { plural, span } from "../../web/format.js";
import { Badge, Hex, Link } from "../../web/parts.js";
import { type JointLine, type VersionLine, isOver } from "./view.js";

type Fact = readonly [string, ComponentChildren];

export function jointFacts(line: VersionLine, joint: JointLine): readonly Fact[] {
  const { settings } = joint;
  if (settings === undefined) {
    return [
      [
        "Settings",
        <>
          <Badge tone="bad">invalid</Badge> The settings of these joint shards are malformed or do not match the map
          root, so the committee generates no keys.
        </>,
      ],
    ];
  }
  const { turns, oneTimeKeys, oneTimeType, retainSeconds, owner, ownerCode } = settings;
  return [
    ["Scheme", "joint: each device combines its key from the signers' shards and a secret of its own"],
    [
      "Schedule",
      `a new key every ${span(line.rotationSeconds)}, at each device's own time; at most ${plural(turns, "turn")} in a period`,
    ],
    ["Signers", <Signers of={line} joint={joint} />],
    ["One-time keys", `${plural(oneTimeKeys, `${oneTimeType} key`)} in each turn`],
    [
      "Retention",
      `a device opens its sealed data until ${retainSeconds === 0 ? "" : `${span(retainSeconds)} after `}its key's end; the owner at any time`,
    ],
    ["Owner's public key", <Hex value={owner} />],
    [
      "Owner's code",
      <>
        <Hex value={ownerCode} />
        <div class="quiet">
          The registrar posted this owner. Confirm the code with the owner before you approve or pin it.
        </div>
      </>,
    ],
  ];
}

function Signers({ of: line, joint: { epoch, signers } }: { of: VersionLine; joint: JointLine }): JSX.Element {
  if (epoch === undefined) return <>the committee; the index has none for this version</>;
  return (
    <>
      any {line.threshold} of {line.shards} members of the committee, {isOver(line) ? "last" : "now"} that of epoch{" "}
      {epoch}:
      {signers.map((account) => (
        <div key={account}>
          <Link kind="validator" value={account} />
        </div>
      ))}
    </>
  );
}
