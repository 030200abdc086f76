/** Components for shard maps: current version, next rotation, limits. */
import type { ComponentChildren, JSX } from "preact";

import type { MapStatus } from "../../../shards/ledger/shard-map-state.js";
import { presentViews, useData } from "../../web/data.js";
import { count, plural, span } from "../../web/format.js";
import { Badge, Card, Countdown, Empty, Facts, From, Link, Loaded, Name, Time } from "../../web/parts.js";
import { now } from "../../web/settings.js";
import { jointFacts } from "./joint-facts.js";
import { type Schedule, type ShardsOf, type Turn, type VersionLine, type Whose, isOver } from "./view.js";

const TONES: Readonly<Record<MapStatus, "good" | "warning" | "bad" | "note">> = {
  pending: "note",
  active: "good",
  grace: "warning",
  ended: "note",
  invalidated: "bad",
};

export const MEANINGS: Readonly<Record<MapStatus, string>> = {
  pending: "it is not valid yet",
  active: "it is in force",
  grace: "it has ended, but can still be used during the grace period",
  ended: "it has ended, and its shards are no longer available",
  invalidated: "its registrar ended it permanently, without a grace period",
};

export function Status({ status }: { status: MapStatus }): JSX.Element {
  return <Badge tone={TONES[status]}>{status}</Badge>;
}

const pathOf = ({ fleetId, subject }: Whose): string => `${fleetId}/${subject}`;

const deviceOf = ({ subject }: Whose): string => String(BigInt(subject) - 1n);

/** Links to a shard map as "fleet 1" or "device 7 of fleet 1", with their names. */
export function SubjectLink({ of: whose }: { of: Whose }): JSX.Element {
  const device = deviceOf(whose);
  return (
    <a href={`/shards/${pathOf(whose)}`}>
      {whose.subject !== "0" && (
        <>
          device {count(device)}
          <Name of={`device ${device}`} /> of{" "}
        </>
      )}
      fleet {whose.fleetId}
      <Name of={`fleet ${whose.fleetId}`} />
    </a>
  );
}

/** Shows whose shard map this is ("fleet 1", "device 7 of fleet 1"), with links. */
export function Subject({ of: whose }: { of: Whose }): JSX.Element {
  const fleet = <Link kind="fleet" value={String(whose.fleetId)} label={`fleet ${whose.fleetId}`} />;
  if (whose.subject === "0") return fleet;
  const device = deviceOf(whose);
  return (
    <>
      <Link kind="device" value={device} label={`device ${count(device)}`} /> of {fleet}
    </>
  );
}

export function VersionLink({ of }: { of: Whose & { readonly version: number } }): JSX.Element {
  return <Link kind="shards" value={`${pathOf(of)}/${of.version}`} label={`version ${of.version}`} />;
}

export function MapLink({ of }: { of: Whose }): JSX.Element {
  return <Link kind="shards" value={pathOf(of)} label="versions, holders, changes" />;
}

/** Formats "any 3 of 5 shards rebuild a key; each is kept 3 times". */
export function sharing(line: VersionLine): string {
  const { scheme, threshold, shards, replicas } = line;
  const [rebuild, is] = isOver(line) ? ["rebuilt", "was"] : ["rebuild", "is"];
  const rebuilt = scheme === "Shamir" ? `any ${threshold} of ${shards} shards` : `all ${plural(shards, "segment")}`;
  return `${rebuilt} ${rebuild} a key; each ${is} kept ${replicas === 1 ? "once" : `${replicas} times`}`;
}

export function NextTurn({ turn }: { turn: Turn | undefined }): JSX.Element {
  const time = now.value;
  if (turn === undefined) return <>the next version is due now, because the newest one was invalidated</>;
  const { kind, version, at, source } = turn;
  if (kind === "begins")
    return (
      <>
        version {version} begins <Countdown to={at} />, <Time at={at} />
        {source === undefined ? null : (
          <>
            ; on the ledger by <From source={source} />
          </>
        )}
      </>
    );
  return (
    <>
      {at < time ? <Badge tone="warning">overdue</Badge> : null} version {version} is due <Countdown to={at} />,{" "}
      <Time at={at} />
    </>
  );
}

/** The current version and its validity, for the pages of devices and maps. */
export function inForce({ current, latest, turn }: Schedule): readonly (readonly [string, ComponentChildren])[] {
  const shown = current ?? latest;
  const holders = shown.holders === undefined ? "" : `, by ${plural(shown.holders, "holder")}`;
  return [
    [
      "In force",
      current === undefined ? (
        <>
          <Badge tone="bad">none</Badge> the newest, <VersionLink of={latest} />, is {latest.status}:{" "}
          {MEANINGS[latest.status]}
        </>
      ) : (
        <>
          <Status status={current.status} /> <VersionLink of={current} />, on the ledger by{" "}
          <From source={current.source} />
        </>
      ),
    ],
    [shown.joint === undefined ? "Rotates" : "Next version", <NextTurn turn={turn} />],
    ["Valid", <Term of={shown} />],
    ...(shown.joint === undefined ? [["Scheme", sharing(shown) + holders] as const] : jointFacts(shown, shown.joint)),
  ];
}

/** Validity of a version, and its grace period. */
export function Term({ of: { validFrom, validUntil, graceSeconds } }: { of: VersionLine }): JSX.Element {
  if (validUntil === validFrom && graceSeconds === 0)
    return (
      <>
        never: it was ended before its start at <Time at={validFrom} />
      </>
    );
  return (
    <>
      <Time at={validFrom} /> to <Time at={validUntil} /> (<Countdown to={validUntil} />
      ), {graceSeconds === 0 ? "without grace" : `and ${span(graceSeconds)} of grace`}
    </>
  );
}

type Limits = ShardsOf["limits"];

/** Lists the limits; renders nothing if there are none. */
export function LimitList({ limits }: { limits: Limits }): JSX.Element | null {
  if (limits.length === 0) return null;
  return (
    <>
      <h3>Limits</h3>
      <ul class="story">
        {limits.map(({ kind, name, until, bites, source }) => (
          <li key={`${kind} ${name}`}>
            {bites ? <Badge tone="bad">excluded</Badge> : <Badge tone="note">not in effect</Badge>}{" "}
            {kind === "device" ? "This device can fetch" : `Devices certified within ${name} can fetch`} no shards after{" "}
            <Time at={until} /> of versions that began before; by <From source={source} />
          </li>
        ))}
      </ul>
    </>
  );
}

/**
 * Shard map on the page of a device or a fleet; absent if the mesh has no shard maps.
 * @param isRefused whether the device is revoked or held, which excludes it from its fleet's map
 */
export function ShardsCard({
  of,
  index,
  isRefused = false,
}: {
  of: "device" | "fleet";
  index: number;
  isRefused?: boolean;
}): JSX.Element | null {
  const isPresent = presentViews.value?.has("shards") === true;
  // Requested again with each block, since validity and limits change with time.
  const shards = useData<ShardsOf>(isPresent ? `/shards-of/${of}/${index}` : undefined, "blocks");
  if (!isPresent) return null;
  return (
    <Card title="Shard map">
      <Loaded of={shards} what="its shards">
        {({ schedule, limits, period }) =>
          schedule === undefined ? (
            <Empty>
              There is no shard map on the ledger for {of === "device" ? "it or its fleet" : "it"}: its keys are not
              kept in shards.
            </Empty>
          ) : (
            <>
              {isRefused ? (
                <p>
                  <Badge tone="bad">refused</Badge> The device gets no shards while it is revoked or held, whatever the
                  map says.
                </p>
              ) : null}
              <Facts
                list={[
                  [
                    "Shard map",
                    <>
                      {of === "fleet" ? "" : schedule.subject === "0" ? "of its fleet: " : "its own: "}
                      <MapLink of={schedule} />
                    </>,
                  ],
                  period && [
                    "Period",
                    <>
                      number {count(period.number)}, from <Time at={period.from} /> to <Time at={period.until} />
                    </>,
                  ],
                  ...inForce(schedule),
                ]}
              />
              <LimitList limits={limits} />
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
