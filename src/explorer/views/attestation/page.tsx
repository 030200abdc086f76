import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { count, plural, span } from "../../web/format.js";
import { Badge, Card, Digest, Facts, Link, Loaded, Name, Time, Title, Marked } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable } from "../../web/table.js";
import { StateBadge } from "./parts.js";
import type { AttestationTotals, BatchLine, FleetPolicyLine, RecordLine } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/attestation" ? <All /> : <One index={parameters["index"] ?? ""} />;
}

function Policy({ line: { policy, isOfFleet } }: { line: RecordLine }): JSX.Element {
  return (
    <>
      <Digest value={policy} /> {isOfFleet ? null : <span class="quiet">not the fleet's</span>}
    </>
  );
}

const STATE: Column<RecordLine> = {
  title: "State",
  width: 0.9,
  cell: ({ state, isOfFleet }) => <StateBadge state={state} isOfFleet={isOfFleet} />,
};
const DEVICE: Column<RecordLine> = {
  title: "Device",
  width: 1.1,
  cell: ({ device }) => (
    <a href={`/attestation/${device}`}>
      {count(device)}
      <Name of={`device ${device}`} />
    </a>
  ),
};
const FLEET: Column<RecordLine> = {
  title: "Fleet",
  width: 1,
  cell: ({ fleetId }) => (fleetId === undefined ? null : <Link kind="fleet" value={String(fleetId)} />),
};
const SINCE: Column<RecordLine> = { title: "Since", width: 1.2, cell: ({ since }) => <Time at={since} /> };
const UNTIL: Column<RecordLine> = { title: "Record until", width: 1.2, cell: ({ expires }) => <Time at={expires} /> };
const EVIDENCE: Column<RecordLine> = { title: "Evidence", width: 0.8, cell: ({ evidence }) => evidence };
const POLICY: Column<RecordLine> = { title: "Policy", width: 1.4, cell: (line) => <Policy line={line} /> };
const VERDICT: Column<RecordLine> = { title: "Why", width: 3, cell: ({ verdict }) => verdict };

const FAILED = [DEVICE, FLEET, VERDICT, SINCE, EVIDENCE, POLICY] as const;
const DEVICES = [DEVICE, STATE, FLEET, SINCE, UNTIL, EVIDENCE, POLICY] as const;
const RECORDS = [
  { title: "Issued", width: 1.2, cell: ({ issued }: RecordLine) => <Time at={issued} /> },
  STATE,
  { ...VERDICT, title: "Verdict" },
  UNTIL,
  EVIDENCE,
  POLICY,
] as const;

const POLICIES: readonly Column<FleetPolicyLine>[] = [
  { title: "Fleet", width: 1, cell: ({ fleetId }) => <Link kind="fleet" value={String(fleetId)} /> },
  {
    title: "Devices attested",
    width: 1.1,
    cell: ({ attested, devices }) => `${count(attested)} of ${count(devices)}`,
  },
  {
    title: "Evidence",
    width: 1.3,
    cell: ({ evidence }) => (evidence.length === 0 ? <Badge tone="bad">not a policy</Badge> : evidence.join(", ")),
  },
  { title: "Records valid for", width: 1, cell: ({ maximumAge }) => span(maximumAge) },
  { title: "Policy", width: 1.1, cell: ({ policy }) => <Digest value={policy} /> },
  { title: "Version", isNumber: true, width: 0.6, cell: ({ version }) => version },
  { title: "Set by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const BATCHES: readonly Column<BatchLine>[] = [
  { title: "Batch", isNumber: true, width: 0.6, cell: ({ number }) => count(number) },
  { title: "Time", width: 1.2, cell: ({ source }) => <Time at={source.time} /> },
  { title: "Records", isNumber: true, width: 0.8, cell: ({ records }) => count(records) },
  { title: "Root", width: 1.2, cell: ({ root }) => <Digest value={root} /> },
  { title: "Transaction", width: 1.2, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

function Totals({ totals }: { totals: AttestationTotals }): JSX.Element {
  const { attested, failed, expired, batches, unread } = totals;
  return (
    <>
      <Facts
        list={[
          [
            "Attested",
            <Badge tone={attested > 0 && unread === 0 ? "good" : "note"}>{plural(attested, "device")}</Badge>,
          ],
          ["Failed", <Badge tone={failed > 0 ? "bad" : "note"}>{plural(failed, "device")}</Badge>],
          ["Record expired", <Badge tone={expired > 0 ? "warning" : "note"}>{plural(expired, "device")}</Badge>],
        ]}
      />
      {unread === 0 ? null : (
        <p class="quiet">
          The records of {unread === batches ? "all batches" : plural(unread, "batch", "batches")} are missing here: the
          ledger has only their root. Start the explorer with --metrics to read them from validators.
        </p>
      )}
    </>
  );
}

const SET_POLICY = `swarmkeep attest evidence --out good.evidence
swarmkeep attest policy init --from good.evidence --out policy.json
swarmkeep attest policy set policy.json --fleet NUMBER`;

/** Explains how to get the first record. */
function FirstRecord({ hasPolicy }: { hasPolicy: boolean }): JSX.Element {
  return (
    <Card title="No device has attested yet">
      {hasPolicy ? null : (
        <>
          <p>
            Devices attest only if their fleet has a policy. Collect evidence on a good machine with a TPM, and as the
            registrar make it the policy of one of your <a href="/fleets">fleets</a>:
          </p>
          <pre tabIndex={0}>
            <Marked text={SET_POLICY} />
          </pre>
        </>
      )}
      <p>
        A device's record appears here after its next <Marked text="`swarmkeep device enroll`" /> or{" "}
        <Marked text="`swarmkeep device renew`" />. The guide is <code>docs/options/attestation.md</code>.
      </p>
    </Card>
  );
}

function All(): JSX.Element {
  const totals = useData<AttestationTotals>("/attestation", "blocks");
  const failed = useTable<RecordLine>("/attestation/failed", { freshness: "blocks", prefix: "failed" });
  const devices = useTable<RecordLine>("/attestation/devices", { freshness: "blocks" });
  const policies = useTable<FleetPolicyLine>("/attestation/policies", { freshness: "blocks", prefix: "policies" });
  const batches = useTable<BatchLine>("/attestation/batches", { prefix: "batches" });
  const isComplete = totals.value?.unread === 0;
  const hasPolicy = (policies.items?.length ?? 0) > 0 || policies.place.query !== "";
  return (
    <>
      <Title>Attestation</Title>
      <p class="lead">
        Devices show evidence of the software that they run. The committee judges it by the policy of their fleet, and
        signs a record.
      </p>
      {totals.value?.batches === 0 && policies.items !== undefined ? <FirstRecord hasPolicy={hasPolicy} /> : null}
      <Card title="Devices by their newest record">
        <Loaded of={totals} what="the numbers">
          {(value) => <Totals totals={value} />}
        </Loaded>
      </Card>
      <Card title="Failed devices">
        <LongTable
          label="Failed devices"
          columns={FAILED}
          keyOf={({ id }) => id}
          list={failed}
          filters={["fleet"]}
          empty={isComplete ? "No device fails." : "No device fails according to the records that were read."}
        />
      </Card>
      <Card title="All devices">
        <LongTable
          label="All devices"
          columns={DEVICES}
          keyOf={({ id }) => id}
          list={devices}
          filters={["fleet"]}
          empty={isComplete ? "There are no records yet." : "No record was read."}
        />
      </Card>
      <Card title="Policies of fleets">
        <LongTable
          label="Policies of fleets"
          columns={POLICIES}
          keyOf={({ id }) => id}
          list={policies}
          filters={["fleet"]}
          empty="No fleet has a policy on the ledger."
        />
      </Card>
      <Card title="Batches on the ledger">
        <LongTable
          label="Batches"
          columns={BATCHES}
          keyOf={({ number }) => number}
          list={batches}
          empty="There are no batches yet."
        />
      </Card>
    </>
  );
}

function One({ index }: { index: string }): JSX.Element {
  const records = useTable<RecordLine>(`/attestation/devices/${encodeURIComponent(index)}`, { freshness: "blocks" });
  return (
    <>
      <Title kind="Attestation of device">
        {index}
        <Name of={`device ${index}`} />
      </Title>
      <p class="lead">
        <a href={`/devices/${encodeURIComponent(index)}`}>Certificates, fleet and revocation of this device</a>
      </p>
      <Card title="Records">
        <LongTable
          label="Records"
          columns={RECORDS}
          keyOf={({ id }) => id}
          list={records}
          empty="There are no records of this device."
        />
      </Card>
    </>
  );
}
