import { Fragment, type JSX } from "preact";

import { useData } from "../../web/data.js";
import { count, ether, plural, span } from "../../web/format.js";
import { EVENT_COLUMNS } from "../../web/lines.js";
import { useHealth } from "../../web/health.js";
import {
  Badge,
  Card,
  Countdown,
  Empty,
  Facts,
  From,
  Hex,
  Link,
  Loaded,
  Loading,
  Time,
  Title,
  Value,
  Marked,
} from "../../web/parts.js";
import { now } from "../../web/settings.js";
import { Table } from "../../web/table.js";
import { PresenceBadge, Sign, Unbroken, reasonOf, signOf } from "./parts.js";
import { isNobody } from "../../wording.js";
import type { Health, Level, Overview } from "./view.js";
import { useOverdue } from "../inventory/parts.js";
import { SwarmPicture } from "../swarm/picture.js";
import { timeLeftText } from "../../../base/statements/time.js";
import { endText, failingText } from "../../../ca/core/failure-text.js";

export function Page(): JSX.Element {
  const overview = useData<Overview>("/overview", "blocks");
  const overdue = useOverdue();
  return (
    <>
      <Title>Overview</Title>
      <SwarmPicture overview={overview.value} />
      <State overdue={overdue.devices ?? 0} />
      <Loaded of={overview} what="the overview">
        {(value) => <Shown overview={value} overdue={overdue} />}
      </Loaded>
    </>
  );
}

function Shown({ overview, overdue }: { overview: Overview; overdue: ReturnType<typeof useOverdue> }): JSX.Element {
  const { office, deadlines, totals, recent, parameters, meshId, genesis, asOf } = overview;
  const state = useHealth();
  const isStale = state?.isStale === true;
  // Prefer the regularly polled health, which the banner above shows too. The overview is reloaded only with new
  // blocks, and a validator may fail while there are none.
  const health = state?.health ?? overview.health;
  return (
    <>
      <div class={isStale ? "tiles outdated" : "tiles"}>
        <Tile
          title="Epoch"
          value={office === undefined ? "none" : count(office.epoch)}
          note={office === undefined ? "no committee in office" : <Term office={office} />}
          href="/epochs"
        />
        <Tile
          title="Quorum"
          value={office === undefined ? "none" : `${office.t} of ${office.n}`}
          note={
            health.spare === undefined
              ? ""
              : `${isStale ? "last known: " : ""}${spareInWords(health.spare, health.ledgerNodes)}${health.validatorsAsked || health.spare <= 0 ? "" : ", if all are up"}`
          }
        />
        {health.timeLeft === undefined ? null : <TimeLeft {...health.timeLeft} />}
        <Tile
          title="Overdue devices"
          value={overdue.devices === undefined ? "unknown" : count(overdue.devices)}
          note={overdue.note}
          href="/inventory?state=overdue"
        />
        {health.ledgerNodes === undefined ? null : (
          <Tile
            title="Ledger nodes"
            value={`${health.ledgerNodes.voting} of ${health.ledgerNodes.total} vote`}
            note={`${health.ledgerNodes.needed} are needed`}
          />
        )}
        <Tile
          title="Revocation head"
          value={overview.head === undefined ? "none" : <HeadAge issued={overview.head.issued} />}
          note={
            overview.head === undefined ? (
              "on the ledger"
            ) : (
              <>
                <Expiry at={overview.head.expires} isLate={asOf > overview.head.expires} />
              </>
            )
          }
          href="/revocation"
        />
        {overview.beacon === undefined ? null : (
          <Tile
            title="Beacon"
            value={<code title={overview.beacon.value}>{overview.beacon.value.slice(0, 10)}…</code>}
            note={
              <>
                drew epoch {count(overview.beacon.epoch)}, <Ago at={overview.beacon.source.time} />
              </>
            }
            href={`/epochs/${overview.beacon.epoch}`}
          />
        )}
        <Tile
          title="Devices"
          value={count(totals.devices)}
          note={`${plural(totals.fleets, "fleet")}, ${count(totals.revoked)} revoked${totals.held === 0 ? "" : `, ${count(totals.held)} held`}`}
          href="/fleets"
        />
        <Tile
          title="Cost today"
          value={ether(totals.feesToday, 3)}
          note={`${count(totals.gasToday)} gas since midnight UTC${totals.oneOffFeesToday === "0" ? "" : `; one-off ${ether(totals.oneOffFeesToday, 3)}`}; yesterday ${ether(totals.feesYesterday)}`}
          href="/gas"
        />
      </div>
      <div class="columns">
        <Card title="Committee in office" aside={office === undefined ? undefined : <From source={office.source} />}>
          {office === undefined ? (
            <Empty>No committee is in office yet: the key ceremony has to succeed first.</Empty>
          ) : (
            <ol class={isStale ? "seats outdated" : "seats"}>
              {health.seats.map((one) => {
                const { seat, account, endpoint, scope, sound, words, silent, isDown, condition, seen } = one;
                const reason = reasonOf(one);
                return (
                  <li key={seat} class={sound && !isDown ? "" : "unsound"}>
                    <span class="seat">{seat}</span>
                    <span>
                      {isNobody(account) ? "nobody accepted this seat" : <Link kind="validator" value={account} />}
                      <span class="quiet block">
                        {isNobody(account)
                          ? "until the next handover"
                          : `${endpoint === "" ? "no endpoint" : endpoint} · ${scope === "" ? "no scope" : scope}`}
                        {seen === undefined ? null : (
                          <>
                            {" "}
                            · seen <Time at={seen.source.time} ago />
                          </>
                        )}
                        {reason === undefined ? "" : ` · ${reason}`}
                      </span>
                    </span>
                    {silent !== undefined || (sound && condition !== undefined) ? (
                      <PresenceBadge of={one} />
                    ) : (
                      <Badge tone={sound ? (health.validatorsAsked ? "good" : "note") : "bad"}>{words}</Badge>
                    )}
                  </li>
                );
              })}
            </ol>
          )}
        </Card>
        <Card title="Next deadlines">
          {deadlines.length === 0 ? (
            <Empty>There are no deadlines.</Empty>
          ) : (
            <ul class="deadlines">
              {deadlines.map(({ title, at, path, isOverdue }) => (
                <li key={title}>
                  <a href={path}>{title}</a>
                  <span>
                    <Due at={at} isOverdue={isOverdue} />{" "}
                    <span class="quiet">
                      <Time at={at} />
                    </span>
                  </span>
                </li>
              ))}
            </ul>
          )}
        </Card>
      </div>
      <Card title="Recent events" aside={<a href="/events">All events</a>}>
        <Table
          label="Newest events"
          columns={EVENT_COLUMNS}
          keyOf={({ id }) => id}
          items={recent}
          empty="There are no events yet."
        />
      </Card>
      <Card title="This mesh">
        <Facts
          list={[
            ["Mesh id", <Hex value={meshId} />],
            genesis !== undefined && ["Started", <From source={genesis} />],
            ...Object.entries(parameters).map(
              ([name, value]) => [LABELS[name] ?? name, <Parameter name={name} value={value} />] as const,
            ),
          ]}
        />
      </Card>
    </>
  );
}

function spareInWords(spare: number, nodes: Overview["health"]["ledgerNodes"]): string {
  if (nodes?.isHalted === true) return "the ledger has halted";
  if (spare < 0) return "are needed, and fewer sign";
  const unit = nodes === undefined ? "more seat" : "more site";
  return spare === 0 ? `no ${unit} may fail` : `${plural(spare, unit)} may fail`;
}

const LABELS: Readonly<Record<string, string>> = {
  committeeSize: "Seats of the first committee",
  admission: "Admission of validators",
  slashBps: "Slashed for an offence",
  minimumStake: "Minimum stake to register; half of it to remain eligible",
  phaseSeconds: "Length of a ceremony's phase",
  unbondingSeconds: "From exit to withdrawal",
  tickSeconds: "Interval of signed statements",
  headSeconds: "Interval of revocation heads",
  headLifetimeSeconds: "Validity of a revocation head",
  finalityBlocks: "Blocks to finality",
  certificatePeriodSeconds: "Period of certificate quotas",
  recoverySeconds: "Window of a recovery",
  epochSeconds: "Length of an epoch",
  probationSeconds: "Probation of a new committee",
  probationHeads: "Scheduled heads until the end of a probation",
  probesPerEpoch: "Probes by each member in an epoch",
  rewardBps: "Paid out of the reward pool each epoch",
};

/** Descriptions of special parameter values. */
const MEANINGS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  admission: { 0: "by the committee", 1: "open to every account with a stake" },
  finalityBlocks: { 0: "as the chain reports it" },
  epochSeconds: { 0: "unlimited: there are no scheduled rotations" },
  probesPerEpoch: { 0: "none" },
};

function Parameter({ name, value }: { name: string; value: string }): JSX.Element {
  const meaning = MEANINGS[name]?.[value];
  if (meaning !== undefined) return <>{meaning}</>;
  if (name === "slashBps") return <>{Number(value) / 100}% of the stake, less for a missing dealing</>;
  if (name === "rewardBps") return <>{Number(value) / 100}%</>;
  return <Value value={value} name={name} />;
}

/** Shows whether the mesh works; greyed out if that information is outdated. */
function State({ overdue }: { overdue: number }): JSX.Element {
  const state = useHealth();
  if (state === undefined) return <Loading what="the state of the mesh" />;
  const { health, isStale, next } = state;
  const { level, title, words, remedy, findings, asOf, validatorsAsked } = health;
  const sign = signOf(state);
  const shown = (one: Level): Level => (one === "good" && !validatorsAsked ? "note" : one);
  const told = findings.filter(({ detail, path }) => path !== undefined && words.includes(detail));
  const others = findings.filter((finding) => !told.includes(finding));
  return (
    <section class={`health ${sign === "stale" ? sign : level}`} aria-labelledby="health">
      <h2 id="health" data-level={isStale ? "stale" : level}>
        <Sign level={sign} />
        {isStale ? "The state of the mesh is unknown" : title}
        {isStale ? (
          <span class="aged">
            last known <Time at={asOf} />
          </span>
        ) : null}
      </h2>
      {overdue === 0 ? null : (
        <p>
          <strong class="late">{plural(overdue, "device")} stopped renewing.</strong>{" "}
          <a href="/inventory?state=overdue">See overdue devices</a>
        </p>
      )}
      <p class="answer">
        {isStale ? "At that time: " : ""}
        <Unbroken text={words} />{" "}
        <span class="quiet">
          {told.map(({ title: name, path }, i) => (
            <Fragment key={name}>
              {i === 0 ? "See " : ", "}
              <a href={path}>{name.toLowerCase()}</a>
            </Fragment>
          ))}
        </span>
      </p>
      {remedy === undefined || isStale ? null : (
        <p>
          <strong>What to do:</strong> <Marked text={remedy} />
        </p>
      )}
      {validatorsAsked || health.seats.length === 0 ? null : (
        <p>
          This view has no report from the validators, and shows an outage late. Start the explorer with{" "}
          <code class="unbroken">--ask-validators</code>.
        </p>
      )}
      {next === undefined ? null : <p>{next}</p>}
      <ul>
        {others.map(({ level: one, title: name, detail, path }) => (
          <li key={name} class={shown(one)}>
            <Sign level={shown(one)} />
            <span>
              <strong>{path === undefined ? name : <a href={path}>{name}</a>}</strong> <Unbroken text={detail} />
            </span>
          </li>
        ))}
      </ul>
    </section>
  );
}

function TimeLeft(first: NonNullable<Health["timeLeft"]>): JSX.Element {
  const left = first.ends - now.value;
  return left > 0 ? (
    <Tile
      title="Time left"
      value={timeLeftText(left)}
      note={`if nothing more is signed: devices fail at ${endText(first)}`}
    />
  ) : (
    <Tile title="Time left" value={<span class="late">none</span>} note={failingText(first)} />
  );
}

function Expiry({ at, isLate }: { at: number; isLate: boolean }): JSX.Element {
  return (
    <>
      {now.value > at ? "expired" : "expires"} <Countdown to={at} isLate={isLate} />
    </>
  );
}

/** Time after a deadline in which a transaction for it can be expected. */
const DUE_SECONDS = 60;

function Due({ at, isOverdue }: { at: number; isOverdue: boolean }): JSX.Element {
  const past = now.value - at;
  return past > 0 && past < DUE_SECONDS && !isOverdue ? <>due now</> : <Countdown to={at} isLate={isOverdue} />;
}

function Term({ office }: { office: NonNullable<Overview["office"]> }): JSX.Element {
  if (office.until === undefined)
    return (
      <>
        in office since <Time at={office.source.time} />; no rotation is scheduled
      </>
    );
  return (
    <>
      <Until at={office.until} /> (<Countdown to={office.until} isLate={false} />)
      {office.handoverSeconds === undefined ? "" : `; the last rotation took ${span(office.handoverSeconds)}`}
    </>
  );
}

function Until({ at }: { at: number }): JSX.Element {
  const isOver = now.value > at;
  return (
    <>
      {isOver ? "its term ended" : "until"} <Time at={at} />
    </>
  );
}

function Ago({ at }: { at: number }): JSX.Element {
  return <>{span(Math.max(0, now.value - at))} ago</>;
}

function HeadAge({ issued }: { issued: number }): JSX.Element {
  return <>{span(Math.max(0, now.value - issued))} old</>;
}

function Tile({
  title,
  value,
  note,
  href,
}: {
  title: string;
  value: preact.ComponentChildren;
  note: preact.ComponentChildren;
  href?: string;
}): JSX.Element {
  return (
    <div class="tile">
      <h3>{href === undefined ? title : <a href={href}>{title}</a>}</h3>
      <p class="big">{value}</p>
      <p class="quiet">{note}</p>
    </div>
  );
}
