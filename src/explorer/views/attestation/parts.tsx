/** Attestation on the pages of other views. */
import type { JSX } from "preact";

import { Badge, Card, Time } from "../../web/parts.js";
import type { DeviceAttestation } from "./view.js";

const TONES = {
  attested: "good",
  failed: "bad",
  expired: "warning",
  missing: "warning",
  unknown: "note",
} as const;

/** Green needs the policy of the device's fleet: under any other, the device may have chosen what passes. */
export function StateBadge({
  state,
  isOfFleet,
}: {
  state: DeviceAttestation["state"];
  isOfFleet: boolean;
}): JSX.Element {
  return <Badge tone={state === "attested" && !isOfFleet ? "note" : TONES[state]}>{state}</Badge>;
}

function Verdict({ attestation: { state, record } }: { attestation: DeviceAttestation }): JSX.Element {
  if (record === undefined) {
    return state === "missing" ? (
      <>Its fleet has a policy, but the device has no record.</>
    ) : (
      <>Its fleet has a policy, and records are missing here. Start the explorer with --metrics to read them.</>
    );
  }
  if (state === "unknown") return <>It passed its last known attestation, but later records are missing here.</>;
  if (state === "expired") {
    return (
      <>
        Its last record ended at <Time at={record.expires} />.
      </>
    );
  }
  return (
    <>
      Since <Time at={record.since} />, by evidence of the kind {record.evidence}. {record.verdict}.
    </>
  );
}

export function AttestationCard({
  index,
  attestation,
}: {
  index: number;
  attestation: DeviceAttestation;
}): JSX.Element {
  const { state, isRequired, record } = attestation;
  return (
    <Card
      title="Attestation"
      aside={record === undefined ? undefined : <a href={`/attestation/${index}`}>All its records</a>}
    >
      <p class="answer">
        <StateBadge state={state} isOfFleet={record?.isOfFleet === true} /> <Verdict attestation={attestation} />
      </p>
      {record === undefined || record.isOfFleet ? null : (
        <p class="quiet">
          {isRequired ? "The record is under another policy than that of its fleet." : "Its fleet has no policy."}
        </p>
      )}
    </Card>
  );
}
