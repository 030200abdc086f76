import type { JSX } from "preact";

import { type Loaded as Data, useData, useTable, withQuery } from "../../web/data.js";
import { capital, count, ether, plural } from "../../web/format.js";
import { HISTORY_COLUMNS, historyKey } from "../../web/history.js";
import { UNINDEXED_COLUMNS } from "../../web/lines.js";
import { usePageLocation } from "../../web/navigation.js";
import { Card, Empty, Facts, Failed, Loaded, Name, Title } from "../../web/parts.js";
import { ProjectSource } from "../../web/project.js";
import type { PageProps } from "../../web/registry.js";
import { LongTable, Table } from "../../web/table.js";
import type { AddressDetail, AddressState, HistoryLine, RecentTransactions } from "./view.js";

export function Page({ parameters }: PageProps): JSX.Element {
  const address = parameters["address"] ?? "";
  const state = useData<AddressState>(`/addresses/${address}/state`);
  const project = state.value?.project;
  return (
    <>
      <Title kind="Address">
        <span class="mono">{address.toLowerCase()}</span>
        <Name of={address} />
        {project && <span class="name break"> {project.name}</span>}
      </Title>
      <One address={address} state={state} />
    </>
  );
}

function One({ address, state }: { address: string; state: Data<AddressState> }): JSX.Element {
  const detail = useData<AddressDetail>(`/addresses/${address}`);
  const history = useTable<HistoryLine>(`/addresses/${address}/history`);
  if (detail.error?.code === "bad-parameter") return <Failed error={detail.error} />;
  return (
    <>
      <Card title="Summary">
        <Loaded of={detail} what="the address">
          {({ roles }) => (
            <Facts
              list={[
                [
                  "In this mesh",
                  roles.length === 0
                    ? "no role"
                    : roles.map(({ role, solidityName, path }, i) => (
                        <span key={role}>
                          {i === 0 ? "" : ", "}
                          <a href={path}>{role === "contract" ? `Contract ${solidityName}` : capital(role)}</a>
                        </span>
                      )),
                ],
              ]}
            />
          )}
        </Loaded>
        <Loaded of={state} what="its balance">
          {({ balance, nonce, codeLength, project }) => (
            <Facts
              list={[
                project && ["Contract", <ProjectSource contract={project} />],
                ["Balance", ether(balance)],
                [codeLength === 0 ? "Transactions sent" : "Nonce", count(nonce)],
                ["Code", codeLength === 0 ? "none (an account)" : plural(codeLength, "byte")],
              ]}
            />
          )}
        </Loaded>
      </Card>
      <Card title="History in this mesh">
        <LongTable
          label="History"
          columns={HISTORY_COLUMNS}
          keyOf={historyKey}
          list={history}
          empty="This address has no history in the mesh."
          filters={["fleet"]}
        />
      </Card>
      <Others address={address} />
    </>
  );
}

function Others({ address }: { address: string }): JSX.Element {
  const { pathname, search } = usePageLocation();
  const cursor = search.get("others") ?? "";
  const recent = useData<RecentTransactions>(
    withQuery(`/addresses/${address}/recent`, cursor && `cursor=${encodeURIComponent(cursor)}`),
  );
  return (
    <Card title="Other transactions" aside={recent.value && `from block ${count(recent.value.fromBlock)} on`}>
      <Loaded of={recent} what="its other transactions">
        {({ transactions, dropped, next }) => (
          <>
            {(transactions.length > 0 || dropped === 0) && (
              <Table
                label="Transactions outside the mesh"
                columns={UNINDEXED_COLUMNS}
                keyOf={({ hash }) => hash}
                items={transactions}
                empty="These blocks have no other transactions of this address."
              />
            )}
            {dropped > 0 && <Empty>The node no longer has {plural(dropped, "transaction")} of these blocks.</Empty>}
            {(cursor !== "" || next !== undefined) && (
              <p class="row">
                {cursor !== "" && <a href={pathname}>Newest transactions</a>}
                {next !== undefined && <a href={`${pathname}?others=${next}`}>Older transactions</a>}
              </p>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
