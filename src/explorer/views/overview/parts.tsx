/** The state of the mesh on the pages of several views. */
import type { JSX } from "preact";

import { type KnownHealth, useHealth } from "../../web/health.js";
import { span } from "../../web/format.js";
import { Badge, Countdown, Time, Marked } from "../../web/parts.js";
import { now } from "../../web/settings.js";
import { type Level, type Overview, PREPARING, type Seat } from "./view.js";

const SIGNS: Readonly<Record<Level | "stale", string>> = { good: "✓", note: "i", warning: "!", bad: "✕", stale: "?" };
const SPOKEN: Readonly<Record<Level | "stale", string>> = {
  good: "good",
  note: "note",
  warning: "warning",
  bad: "bad",
  stale: "unknown",
};

export function Sign({ level }: { level: Level | "stale" }): JSX.Element {
  return (
    <span class="sign">
      <span aria-hidden="true">{SIGNS[level]}</span>
      <span class="sr">{SPOKEN[level]}: </span>
    </span>
  );
}

/** Returns the sign for the whole mesh. A tick needs the validators' own reports. */
export function signOf({ health: { level, validatorsAsked }, isStale }: KnownHealth): Level | "stale" {
  if (isStale) return "stale";
  if (level === "warning" || level === "bad") return level;
  return validatorsAsked ? "good" : "stale";
}

/** When the next rotation begins, and how long the last one took. */
export function Rotation({ office }: { office: NonNullable<Overview["office"]> }): JSX.Element {
  const { handoverSeconds: took } = office;
  return (
    <>
      <NextRotation office={office} />
      {took === undefined ? "" : ` The last one took ${span(took)}.`}
    </>
  );
}

function NextRotation({
  office: { until, rotationBegan, epoch },
}: {
  office: NonNullable<Overview["office"]>;
}): JSX.Element {
  const isStopped = useHealth()?.health.obstacle?.isCertain === true;
  if (rotationBegan === undefined && until === undefined) return <>No rotation is scheduled in this mesh.</>;
  if (isStopped) return <>No rotation can complete while the mesh cannot sign, so epoch {epoch} goes on.</>;
  if (rotationBegan !== undefined)
    return (
      <>
        The rotation after epoch {epoch} began <Time at={rotationBegan} ago />.
      </>
    );
  const due = <Countdown to={until ?? 0} isLate={false} />;
  return now.value > (until ?? 0) ? (
    <>
      The rotation after epoch {epoch} was due {due}, and has not begun.
    </>
  ) : (
    <>
      The next rotation begins after epoch {epoch}, {due}.
    </>
  );
}

/** Renders a text with its shortened addresses in monospace, and without line breaks inside them. */
export function Unbroken({ text }: { text: string }): JSX.Element {
  const parts = text.split(/(0x[0-9a-f]{6}…[0-9a-f]{4})/);
  return (
    <>{parts.map((part, i) => (i % 2 === 0 ? <Marked text={part} /> : <span class="mono unbroken">{part}</span>))}</>
  );
}

/** Whether the swarm signs, in one line. */
export function HealthLine(): JSX.Element | null {
  const state = useHealth();
  if (state === undefined) return null;
  const { health, isStale } = state;
  const level = signOf(state);
  return (
    <p class={`health-line ${level}`}>
      <Sign level={level} />
      <span>
        {isStale ? (
          <>
            Last known state, <Time at={health.asOf} />:{" "}
          </>
        ) : null}
        <Unbroken text={health.words} />
        {isStale || health.remedy === undefined ? null : <Marked text={` ${health.remedy}`} />}
      </span>
    </p>
  );
}

type Presence = Pick<Seat, "silent" | "isDown" | "isPreparing" | "condition">;
const TONES = { signs: "good", waits: "warning", refuses: "bad", unreachable: "bad" } as const;

/** Shows the state that a validator reports; without a report, that it is down or may be. */
export function PresenceBadge({ of: { silent, isDown, isPreparing, condition } }: { of: Presence }): JSX.Element {
  if (isPreparing) return <Badge tone="note">{PREPARING}</Badge>;
  return (
    <Badge tone={condition ? TONES[condition.state] : isDown ? "bad" : "warning"}>
      <span title={condition?.reason ?? silent}>{condition?.state ?? (isDown ? "down" : "silent")}</span>
    </Badge>
  );
}

/** Returns why a validator does not sign, or may be down. */
export function reasonOf({ isPreparing, condition, silent }: Presence): string | undefined {
  return isPreparing ? undefined : (condition?.reason ?? silent);
}

/** Returns what is known about whether a validator's process runs; undefined if nothing is. */
export function usePresence(account: string): Presence | undefined {
  const { seats = [], silentCandidates = [] } = useHealth()?.health ?? {};
  const found = [...seats, ...silentCandidates].find((one) => one.account === account);
  return (found?.silent ?? found?.condition) === undefined ? undefined : found;
}

/**
 * A validator's seat in office.
 * @param seat 0 for none
 * @param isExplained shows beside it why the validator may be down
 */
export function SeatBadge({
  account,
  seat,
  isExplained = false,
}: {
  account: string;
  seat: number;
  isExplained?: boolean;
}): JSX.Element {
  const presence = usePresence(account);
  const absence = presence && reasonOf(presence);
  return (
    <>
      {seat > 0 ? (
        <Badge tone={absence === undefined ? "good" : "note"}>seat {seat}</Badge>
      ) : isExplained ? (
        "not in office"
      ) : null}{" "}
      {absence !== undefined && isExplained ? (
        <span class="quiet">
          {absence}
          {presence?.isDown || presence?.condition ? "" : ", and may be down"}
        </span>
      ) : null}
    </>
  );
}
