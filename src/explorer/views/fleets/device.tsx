/** The page of one device. */
import type { JSX } from "preact";

import { useData } from "../../web/data.js";
import { capital, count } from "../../web/format.js";
import { nameOf } from "../../web/names.js";
import { Badge, Card, Empty, Facts, From, Hex, Link, Loaded, Time, Title, Words } from "../../web/parts.js";
import { ProofBox } from "../../web/proof.js";
import { Table } from "../../web/table.js";
import { AttestationCard } from "../attestation/parts.js";
import { ReportCards, Text, useReport } from "../inventory/parts.js";
import { ordererOf } from "../revocation/orderer.js";
import { ShardsCard } from "../shards/parts.js";
import { policyFacts, tenant } from "./parts.js";
import type { DeviceDetail } from "./view.js";

/** Names who ordered a revocation or hold, and the number of its devices. */
function Ordered({ change }: { change: DeviceDetail["changes"][number] }): JSX.Element {
  const { id, count: many, source } = change;
  return (
    <>
      Ordered by <Words parts={ordererOf(change)} />
      {many === 1 ? "" : ", "}
      {many === 1 ? null : <a href={`/revocation/changes/${id}`}>for {count(many)} devices</a>}, in transaction{" "}
      <From source={source} />.
    </>
  );
}

export function Device({ index }: { index: string }): JSX.Element {
  const detail = useData<DeviceDetail>(`/devices/${index}`, "blocks");
  const report = useReport(index);
  const label = nameOf(`device ${index}`);
  return (
    <>
      <Title kind="Device">
        {index}
        {label === undefined ? null : (
          <span class="name">
            {" "}
            <span class="kind">·</span> <Text of={label} />
          </span>
        )}
      </Title>
      <Loaded of={detail} what="the device">
        {(device) => {
          const { attestation } = device;
          // Even without indexed attestation records, the registrar's report may contain the verdict.
          const hasAttestation = attestation !== undefined && attestation.state !== "unknown";
          const isFailing = attestation !== undefined && attestation.state !== "attested";
          const revocation = device.changes.find(({ kind }) => kind === "revoked");
          const hold = device.changes.findLast(
            ({ kind, reason }, i, all) =>
              kind === "held" && !all.slice(i).some((one) => one.kind === "released" && !one.reason === !reason),
          );
          return (
            <>
              {attestation === undefined || (!hasAttestation && report?.value !== undefined) ? null : (
                <AttestationCard index={device.index} attestation={attestation} />
              )}
              {report === undefined ? null : (
                <ReportCards
                  report={report}
                  hasAttestation={hasAttestation}
                  listed={device.revoked ? "revoked" : device.held ? "held" : undefined}
                />
              )}
              <Card title="Revocation">
                {revocation !== undefined ? (
                  <p class="answer bad">
                    <Badge tone="bad">revoked</Badge> Permanently revoked since <Time at={revocation.source.time} />,
                    reason: {revocation.reason}. <Ordered change={revocation} />
                  </p>
                ) : device.held && hold !== undefined ? (
                  <p class="answer warning">
                    <Badge tone="warning">held</Badge> Held{" "}
                    {hold.reason === "" ? "by its registrar" : "because of its attestation"} since{" "}
                    <Time at={hold.source.time} />; it is refused until it is released. <Ordered change={hold} />
                  </p>
                ) : (
                  <p class="answer">
                    <Badge tone={isFailing ? "note" : "good"}>not revoked</Badge> The device is not on the revocation
                    list.
                  </p>
                )}
                {device.changes.length === 0 ? (
                  <Empty>There are no changes.</Empty>
                ) : (
                  <Table
                    label="Changes in the revocation list"
                    columns={[
                      {
                        title: "When",
                        cell: ({ source }: DeviceDetail["changes"][number]) => <Time at={source.time} />,
                      },
                      {
                        title: "What",
                        width: 2,
                        cell: ({ kind, reason }) => `${capital(kind)}${reason === "" ? "" : `: ${reason}`}`,
                      },
                      {
                        title: "Ordered by",
                        width: 1.8,
                        cell: (change) => <Words parts={ordererOf(change)} />,
                      },
                      {
                        title: "Submitted by",
                        cell: ({ by }) => (by === undefined ? null : <Link kind="address" value={by} />),
                      },
                      { title: "Transaction", cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
                    ]}
                    keyOf={({ id }) => id}
                    items={device.changes}
                  />
                )}
              </Card>
              <Card title="Revocation proof">
                <ProofBox index={device.index} isRefused={revocation !== undefined || device.held} />
              </Card>
              <ShardsCard of="device" index={device.index} isRefused={revocation !== undefined || device.held} />
              <Card title="Registration">
                <Facts
                  list={[
                    [
                      "Fleet",
                      <Link
                        kind="fleet"
                        value={String(device.fleet.fleetId)}
                        label={`Fleet ${device.fleet.fleetId}`}
                      />,
                    ],
                    ["Registrar", tenant(device.fleet.registrar)],
                    [
                      "Batch",
                      `${device.batch.batch}, of devices ${count(device.batch.base)} to ${count(device.batch.base + device.batch.count - 1)}`,
                    ],
                    ["Manifest root", <Hex value={device.batch.manifestRoot} />],
                    ["Registered", <From source={device.batch.source} />],
                    ["Position in the revocation list", `bit ${device.bit} of word ${count(device.word)}`],
                    ...policyFacts(device.fleet.policy),
                  ]}
                />
              </Card>
            </>
          );
        }}
      </Loaded>
    </>
  );
}
