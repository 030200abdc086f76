import type { JSX } from "preact";

import { useData, useTable } from "../../web/data.js";
import { plural, short } from "../../web/format.js";
import { ContractEvents } from "../../web/lines.js";
import { Badge, Card, Digest, Empty, Facts, From, Hex, Link, Loaded, Marked, Time, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, LongTable } from "../../web/table.js";
import { Custodians } from "./custodians.js";
import type { CurrentKey, CustodianLine, KeyLine, KeyStandings, KeyTotals, KeyVersion } from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  const { customer = "", key = "" } = parameters;
  return path === "/keys" ? <All /> : <One customer={customer} keyId={key} />;
}

const pathOf = ({ customer, keyId }: Pick<KeyLine, "customer" | "keyId">): string => `${customer}/${keyId}`;
const USES = {
  ed25519: "Ed25519, signs",
  x25519: "X25519, decrypts",
  prf: "PRF, derives",
  bls: "BLS, signs",
  p256: "P-256, signs",
  secp256k1: "secp256k1, signs",
} as const;
const uses = ({ kind }: KeyLine): string => USES[kind];
const sharesOf = ({ custodians }: KeyLine): number => custodians.reduce((sum, { shares }) => sum + shares, 0);
const sharing = (line: KeyLine): string => `any ${line.threshold} of ${plural(sharesOf(line), "share")}`;

const KEYS: readonly Column<KeyLine>[] = [
  {
    title: "Key",
    width: 1.4,
    cell: (line) => <Link kind="key" value={pathOf(line)} label={short(line.keyId)} />,
  },
  { title: "Kind", width: 1.2, cell: uses },
  { title: "Version", isNumber: true, width: 0.6, cell: ({ version }) => version },
  { title: "Uses", width: 1.2, cell: sharing },
  { title: "Custodians", isNumber: true, width: 0.8, cell: ({ custodians }) => custodians.length },
  { title: "Policy", width: 1.2, cell: ({ policy }) => <Digest value={policy} /> },
  { title: "Customer", width: 1.2, cell: ({ customer }) => <Digest value={customer} /> },
  { title: "Listed by", width: 1.1, cell: ({ source }) => <Link kind="transaction" value={source.hash} /> },
];

const NO_KEYS =
  "There are no keys yet. `swarmkeep up` prints the commands for a first key. In another mesh, run `swarmkeep keys init --mesh mesh.json`, fund the account that it prints, and run `swarmkeep keys create deploy --threshold 2 --custodians 3`.";

function All(): JSX.Element {
  const totals = useData<KeyTotals>("/key-totals");
  const keys = useTable<KeyLine>("/keys", { freshness: "blocks" });
  return (
    <>
      <Title>Keys in custody</Title>
      <p class="lead">
        Custodians hold these keys in shares: no custodian has a complete key. The ledger keeps a single hash for all
        keys of a customer.{" "}
        {totals.value === undefined
          ? ""
          : `The directory lists ${plural(totals.value.keys, "key")} of ${plural(totals.value.customers, "customer")}.`}
      </p>
      <Card title="Keys">
        {totals.value?.keys === 0 ? (
          <Empty>
            <Marked text={NO_KEYS} />
          </Empty>
        ) : (
          <LongTable label="Keys" columns={KEYS} keyOf={({ id }) => id} list={keys} />
        )}
      </Card>
      <ContractEvents contract="directory" label="Events of the directory" />
    </>
  );
}

function Custodian({ one: { validator, pin } }: { one: CustodianLine }): JSX.Element {
  return validator === undefined ? (
    <>
      <Digest value={pin} /> <span class="quiet">(not a validator)</span>
    </>
  ) : (
    <Link kind="validator" value={validator} />
  );
}

function Change({ change, version }: KeyVersion): JSX.Element {
  if (change === undefined) return <span class="quiet">{version === 1 ? "created" : "first listed"}</span>;
  const { joined, left, isSharingNew, isPolicyNew } = change;
  const moves = [...left.map((one) => ["left", one] as const), ...joined.map((one) => ["joined", one] as const)];
  const others = [isSharingNew && "new threshold or shares", isPolicyNew && "new policy"].filter(Boolean).join(", ");
  if (moves.length === 0) return <>{others || "same custodians and policy"}</>;
  return (
    <span>
      {left.length > 0 && joined.length > 0 ? <Badge tone="note">repair or move</Badge> : null} {others}
      {moves.map(([verb, one]) => (
        <span key={one.pin} class="block">
          {verb}: <Custodian one={one} />
        </span>
      ))}
    </span>
  );
}

const VERSIONS: readonly Column<KeyVersion>[] = [
  { title: "Version", width: 0.6, cell: ({ version }) => version },
  { title: "Change", width: 2.6, cell: (line) => <Change {...line} /> },
  { title: "Uses", width: 1.3, cell: sharing },
  { title: "Custodians", isNumber: true, width: 0.9, cell: ({ custodians }) => custodians.length },
  { title: "Policy", width: 1.2, cell: ({ policy }) => <Digest value={policy} /> },
  { title: "Record", width: 1.2, cell: ({ record }) => <Digest value={record} /> },
  {
    title: "Listed",
    width: 1.2,
    cell: ({ source }) => (
      <a href={`/transactions/${source.hash}`}>
        <Time at={source.time} ago />
      </a>
    ),
  },
];

function One({ customer, keyId }: { customer: string; keyId: string }): JSX.Element {
  const path = [customer, keyId].map(encodeURIComponent).join("/");
  const key = useData<CurrentKey>(`/keys/${path}`, "blocks");
  const standings = useData<KeyStandings>(`/key-standings/${path}`, "blocks");
  const name = standings.value !== undefined && "name" in standings.value ? standings.value.name : short(keyId);
  const versions = useTable<KeyVersion>(`/key-versions/${path}`, { freshness: "blocks", prefix: "versions" });
  return (
    <>
      <Title kind="Key in custody">{name}</Title>
      <Loaded of={key} what="the key">
        {(line) => (
          <>
            <Custodians line={line} standings={standings} />
            <Card title={`Version ${line.version}`}>
              <Facts
                list={[
                  ["Id", <Hex value={line.keyId} />],
                  ["Kind", uses(line)],
                  ["Public key", <Hex value={line.publicKey} />],
                  ["Uses", sharing(line)],
                  ["Policy (SHA-256)", <Hex value={line.policy} />],
                  ["Record (SHA-256)", <Hex value={line.record} />],
                  ["Customer's key (SHA-256)", <Hex value={line.customer} />],
                  ["On the ledger", <From source={line.source} />],
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
      <Card title="Versions">
        <p class="quiet">
          The public key is the same in all versions. Custodians repair a key by replacing a faulty one, and its
          customer can move it to others. The ledger shows both in the same way.
        </p>
        <LongTable label="Versions" columns={VERSIONS} keyOf={({ id }) => id} list={versions} />
      </Card>
    </>
  );
}
