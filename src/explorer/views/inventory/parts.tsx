/** Components that show a registrar's private data. Its texts are user input and may be right-to-left. */
import type { JSX } from "preact";

import type { CertificateEntry, CloneWarning, DeviceStatus, RefusalEntry } from "../../../fleet/answers/answers.js";
import { type Loaded as Answer, presentViews, useData } from "../../web/data.js";
import { capital, plural } from "../../web/format.js";
import { mayReadInventory } from "../../web/names.js";
import { Badge, Card, Countdown, Facts, Folded, Loaded, Time, Marked } from "../../web/parts.js";
import { now } from "../../web/settings.js";
import { type Column, Table } from "../../web/table.js";
import { type Basis, type Inventory, type InventoryDetail, TONES } from "./view.js";

/** Number of certificates that are shown without unfolding. */
const NEWEST = 5;

/**
 * Shows a text from the registrar's inventory.
 * @param isCut shows at most two lines; the whole text is the tooltip
 */
export function Text({ of, isCut = false }: { of: string | null; isCut?: boolean }): JSX.Element | null {
  if (of === null || of === "") return null;
  return isCut ? (
    <span class="cut" title={of}>
      <bdi>{of}</bdi>
    </span>
  ) : (
    <bdi>{of}</bdi>
  );
}

export function State({ device: { state, clone } }: { device: DeviceStatus }): JSX.Element {
  return (
    <>
      <Badge tone={TONES[state]}>{state.replace("-", " ")}</Badge> {clone && <Badge tone="bad">cloned</Badge>}
    </>
  );
}

function Clone({ clone }: { clone: CloneWarning }): JSX.Element {
  const { keys, renewed, mayBeReplay, secondHolder, remedy } = clone;
  return (
    <>
      {keys.length > 0 ? "Two keys of this device keep renewing" : "This device's key has a second holder"}: it was
      copied, or a key has leaked
      {mayBeReplay ? ", or a request was replayed." : "."}
      {keys.map((key, i) => (
        <span key={key} class="block">
          <code title={key}>{key.slice(0, 16)}…</code> renewed <Time at={renewed[i] ?? 0} />
        </span>
      ))}
      {secondHolder !== undefined && (
        <span class="block">
          two parties took joint keys <Time at={secondHolder} />
        </span>
      )}
      <span class="block quiet">
        <Marked text={remedy} />
      </span>
    </>
  );
}

export function Warnings({ basis: { warnings } }: { basis: Basis }): JSX.Element | null {
  if (warnings.length === 0) return null;
  return (
    <div class="status warning" role="status">
      {warnings.map((warning) => `${capital(warning).replace(/\.$/, "")}.`).join(" ")}
    </div>
  );
}

export function Ends({ certificate: { expires } }: { certificate: CertificateEntry }): JSX.Element {
  return <Countdown to={expires} isLate={now.value > expires} />;
}

const PROTOCOLS: Readonly<Record<string, string>> = {
  own: "own",
  est: "EST",
  acme: "ACME",
  coap: "CoAP",
  unknown: "unknown; the times are outer limits",
};

/** Marks a refused certificate request that named the device but was not authenticated as coming from it. */
export function Unproven({ refusal: { isProven } }: { refusal: RefusalEntry }): JSX.Element | null {
  return isProven ? null : (
    <span class="quiet" title="The request only named the device, which anyone can do">
      {" "}
      (unproven)
    </span>
  );
}

const CERTIFICATES: readonly Column<CertificateEntry>[] = [
  { title: "Serial", width: 2.4, cell: ({ serial }) => <code>{serial}</code> },
  { title: "Protocol", cell: ({ kind }) => PROTOCOLS[kind] ?? kind },
  { title: "From", width: 1.4, cell: ({ notBefore }) => <Time at={notBefore} /> },
  { title: "Until", width: 1.4, cell: ({ expires }) => <Time at={expires} /> },
];

function Certificates({ items }: { items: readonly CertificateEntry[] }): JSX.Element {
  return (
    <Table
      label="Certificates"
      columns={CERTIFICATES}
      keyOf={({ serial }) => serial}
      items={items}
      empty="No certificate of this device is known."
    />
  );
}

function Refusal({ refusal, lastIssued }: { refusal: RefusalEntry; lastIssued: number | null }): JSX.Element {
  const { time, code, reason, remedy, isProven, isConfirmed } = refusal;
  const isPast = (lastIssued ?? 0) > time;
  return (
    <>
      <Badge tone={isPast ? "note" : "bad"}>{code}</Badge> <Time at={time} />
      {isPast ? ", before its newest certificate" : ""}: <Text of={reason} />
      <span class="block quiet">
        <bdi>
          <Marked text={remedy ?? ""} />
        </bdi>
      </span>
      {isProven ? null : (
        <span class="block quiet">Unproven: the request only named the device, which anyone can do.</span>
      )}
      {isConfirmed ? null : <span class="block quiet">Too few validators report this refusal to confirm it.</span>}
    </>
  );
}

/**
 * Requests the registrar's report of a device; undefined if the explorer has no registrar's data, or the device belongs
 * to another registrar.
 */
export function useReport(index: string): Answer<InventoryDetail> | undefined {
  const isPresent = presentViews.value?.has("inventory") === true;
  const report = useData<InventoryDetail>(isPresent ? `/inventory/devices/${index}` : undefined, "blocks");
  // Omit the report silently if the reader has no access key, since the rest of a device's page is public.
  const isLeftOut = ["not-found", "bad-parameter", "explorer-key-missing"].includes(report.error?.code ?? "");
  return isPresent && !isLeftOut ? report : undefined;
}

/**
 * Shows the registrar's private report on a device.
 * @param hasAttestation whether the page shows the device's attestation from its records
 * @param listed the device's state on the revocation list, as the rest of the page shows it; the report may be older
 */
export function ReportCards({
  report,
  hasAttestation,
  listed,
}: {
  report: Answer<InventoryDetail>;
  hasAttestation: boolean;
  listed: "revoked" | "held" | undefined;
}): JSX.Element {
  return (
    <Loaded of={report.error === undefined ? report : { ...report, value: undefined }} what="the registrar's data">
      {(detail) => {
        const { device, asOf } = detail;
        // If validators did not return the record of certificates, an empty field means unknown.
        const none = detail.warnings.length > 0 && device.certificate === null ? "none known" : "none";
        const { certificate, certificates, lastRenewal, lastRefusal, lastIssued, attestation } = device;
        return (
          <>
            <Warnings basis={detail} />
            <Card
              title="Certificates"
              aside={
                <span class="quiet">
                  private, as of <Time at={asOf} />
                </span>
              }
            >
              <Facts
                list={[
                  ["State", <State device={{ ...device, state: listed ?? detail.stateIfUnlisted }} />],
                  device.clone !== undefined && ["Warning", <Clone clone={device.clone} />],
                  certificate !== null && [
                    "End of its last certificate",
                    <>
                      <Time at={certificate.expires} /> (<Ends certificate={certificate} />)
                    </>,
                  ],
                  ["Last renewal", lastRenewal === null ? none : <Time at={lastRenewal} />],
                  [
                    "Last refusal",
                    lastRefusal === null ? none : <Refusal refusal={lastRefusal} lastIssued={lastIssued} />,
                  ],
                  !hasAttestation &&
                    attestation.state !== "not-required" && [
                      "Attestation",
                      <Badge
                        tone={
                          attestation.state === "good" ? "good" : attestation.state === "failed" ? "bad" : "warning"
                        }
                      >
                        {attestation.state.replace("-", " ")}
                      </Badge>,
                    ],
                ]}
              />
              <Certificates items={certificates.slice(0, NEWEST)} />
              {certificates.length <= NEWEST ? null : (
                <Folded title={plural(certificates.length - NEWEST, "earlier certificate")}>
                  <Certificates items={certificates.slice(NEWEST)} />
                </Folded>
              )}
            </Card>
            <Card title="Inventory" aside={<span class="quiet">private</span>}>
              <dl class="facts">
                {[
                  ["Serial number", device.serialNumber],
                  ["MAC address", device.mac],
                  ["Name", device.name],
                  ["Batch", device.batch ?? "not in this registrar's folder"],
                  ...Object.entries(device.columns),
                ].map(([heading = "", value = null], i) =>
                  value === null || value === "" ? null : (
                    <div key={i}>
                      <dt class="break">
                        <Text of={heading} />
                      </dt>
                      <dd>
                        <Text of={value} />
                      </dd>
                    </div>
                  ),
                )}
              </dl>
            </Card>
          </>
        );
      }}
    </Loaded>
  );
}

const hasInventory = (): boolean => presentViews.value?.has("inventory") === true;

/** Returns the number of the registrar's overdue devices, if it is known, with a note for a tile. */
export function useOverdue(): { readonly devices?: number; readonly note: string } {
  const { value, error } = useData<Inventory>(mayReadInventory.value ? "/inventory" : undefined, "blocks");
  if (!hasInventory()) return { note: "private: needs a registrar's inventory" };
  if (!mayReadInventory.value) return { note: "private: needs the inventory's access key" };
  const devices = error === undefined ? value?.counts.overdue : undefined;
  return typeof devices === "number" ? { devices, note: "stopped renewing" } : { note: "see the inventory" };
}
