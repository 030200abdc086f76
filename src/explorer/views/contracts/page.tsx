import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";

import { contractKey, solidityName } from "../../solidity-names.js";
import { ApiError, ask, useData } from "../../web/data.js";
import { capital, count, words } from "../../web/format.js";
import { usePageLocation } from "../../web/navigation.js";
import { Arguments, Badge, Card, Copy, Empty, Failed, Hex, Link, Loaded, Title } from "../../web/parts.js";
import type { PageProps } from "../../web/registry.js";
import { type Column, Table } from "../../web/table.js";
import { expectationOf } from "./types.js";
import type {
  ComparedContracts,
  ContractDetail,
  ContractLine,
  ContractSource,
  ReadAnswer,
  ReadFunction,
} from "./view.js";

export function Page({ path, parameters }: PageProps): JSX.Element {
  return path === "/contracts" ? <All /> : <One name={parameters["name"] ?? ""} />;
}

/**
 * Returns the columns of the contracts table, one of which shows whether the deployed code matches this explorer's
 * sources.
 * @param compared undefined until the node has answered
 */
function columnsWith(compared: ComparedContracts | undefined): readonly Column<ContractLine>[] {
  const source = ({ name }: ContractLine): JSX.Element => {
    const { isSame, earlierRelease } = compared?.items.find((one) => one.name === name) ?? {};
    return (
      <a href={`/contracts/${name}?tab=source`}>
        {isSame === undefined ? (
          "compare"
        ) : earlierRelease !== undefined ? (
          <Badge tone="good">release {earlierRelease}</Badge>
        ) : (
          <Badge tone={isSame ? "good" : "warning"}>{isSame ? "matches" : "differs"}</Badge>
        )}
      </a>
    );
  };
  return [
    {
      title: "Contract",
      width: 1.2,
      cell: ({ name }) => <Link kind="contract" value={name} label={solidityName(name)} />,
    },
    { title: "Contains", width: 3, cell: ({ about }) => about },
    { title: "Source", width: 0.8, cell: source },
    { title: "Address", width: 1.2, cell: ({ address }) => <Link kind="address" value={address} /> },
    { title: "Events", isNumber: true, width: 0.6, cell: ({ events }) => count(events) },
  ];
}

function All(): JSX.Element {
  const list = useData<{ items: readonly ContractLine[] }>("/contracts");
  const compared = useData<ComparedContracts>("/contract-sources", "never");
  return (
    <>
      <Title>Contracts</Title>
      <p class="lead">
        These contracts contain the mesh's state. They have no owner and cannot be changed. The source matches if the
        deployed code is compiled from the sources of this explorer. Code of an earlier release has that release's
        number.
      </p>
      <Loaded of={list} what="the contracts">
        {({ items }) => (
          <Table label="Contracts" columns={columnsWith(compared.value)} keyOf={({ name }) => name} items={items} />
        )}
      </Loaded>
    </>
  );
}

const TABS = ["read", "source", "interface"] as const;

function One({ name }: { name: string }): JSX.Element {
  const detail = useData<ContractDetail>(`/contracts/${name}`);
  const given = usePageLocation().search.get("tab");
  const tab = TABS.find((one) => one === given) ?? "read";
  return (
    <>
      <Title kind="Contract">{solidityName(contractKey(name) ?? name)}</Title>
      <Loaded of={detail} what="the contract">
        {(contract) => (
          <>
            <p>
              <Hex value={contract.address} /> · <Link kind="address" value={contract.address} label="history" />
            </p>
            <nav class="tabs" aria-label="Parts of the contract">
              {TABS.map((one) => (
                <a
                  key={one}
                  href={`/contracts/${name}${one === "read" ? "" : `?tab=${one}`}`}
                  aria-current={one === tab ? "page" : undefined}
                >
                  {capital(one)}
                </a>
              ))}
            </nav>
            {tab === "read" ? <Reads contract={contract} /> : null}
            {tab === "source" ? <Source name={name} /> : null}
            {tab === "interface" ? <Interface contract={contract} /> : null}
          </>
        )}
      </Loaded>
    </>
  );
}

function Reads({ contract: { name, reads } }: { contract: ContractDetail }): JSX.Element {
  return (
    <Card title="Read values">
      <p class="quiet">The node calculates the answers at the newest indexed block. No transaction is sent.</p>
      {reads.map((fragment) => (
        <Read key={fragment.signature} contract={name} fragment={fragment} />
      ))}
    </Card>
  );
}

function Interface({ contract: { writes, emits, errors } }: { contract: ContractDetail }): JSX.Element {
  return (
    <>
      <Card title="Functions that change state">
        <Signatures list={writes} />
      </Card>
      <Card title="Events">
        <Signatures list={emits} />
      </Card>
      <Card title="Errors">
        <Signatures list={errors} />
      </Card>
    </>
  );
}

const PROBLEMS = {
  changed: "This file was changed after the contracts were compiled.",
  "not installed": "This file is part of a package that is not installed beside the explorer.",
} as const;

function Source({ name }: { name: string }): JSX.Element {
  const source = useData<ContractSource>(`/contracts/${name}/source`, "never");
  return (
    <Card title="Source">
      <Loaded of={source} what="the sources">
        {({ isSame, earlierRelease, files }) =>
          isSame ? (
            <>
              <p class="answer">
                <Badge tone="good">matches</Badge> The deployed code is compiled from these {count(files.length)} files.
              </p>
              {files.map(({ path, text, problem }, i) => (
                <details key={path} class="raw" open={i === 0}>
                  <summary>
                    <code>{path}</code>
                  </summary>
                  {text === undefined ? (
                    <p class="quiet">{problem === undefined ? "" : PROBLEMS[problem]}</p>
                  ) : (
                    <>
                      <Copy text={text} />
                      <pre tabIndex={0}>{text}</pre>
                    </>
                  )}
                </details>
              ))}
            </>
          ) : earlierRelease !== undefined ? (
            <p class="answer">
              <Badge tone="good">release {earlierRelease}</Badge> The deployed code is that of an earlier release of
              Swarmkeep's contracts. To see its sources, run the explorer of the version that deployed it.
            </p>
          ) : (
            <p class="answer">
              <Badge tone="warning">does not match</Badge> The deployed code is not compiled from the sources of this
              explorer, nor is it that of an earlier release: it belongs to another version of Swarmkeep, or to another
              program.
            </p>
          )
        }
      </Loaded>
    </Card>
  );
}

function Signatures({ list }: { list: readonly string[] }): JSX.Element {
  if (list.length === 0) return <Empty>None.</Empty>;
  return (
    <ul class="signatures">
      {list.map((text) => (
        <li key={text}>
          <code class="break">{text}</code>
        </li>
      ))}
    </ul>
  );
}

function Read({
  contract,
  fragment: { signature, name, inputs, outputs },
}: {
  contract: string;
  fragment: ReadFunction;
}): JSX.Element {
  const [args, setArgs] = useState<readonly string[]>(() => inputs.map(({ type }) => (type === "bool" ? "false" : "")));
  const [answer, setAnswer] = useState<ReadAnswer>();
  const [error, setError] = useState<ApiError>();
  const [isAsked, setAsked] = useState(false);
  /** Number of the newest request: answers to earlier ones are ignored. */
  const newest = useRef(0);
  const isValid = (i: number): boolean => expectationOf(inputs[i]?.type ?? "").accepts((args[i] ?? "").trim());
  const clear = (): void => {
    newest.current++;
    setAnswer(undefined);
    setError(undefined);
  };
  const read = (): void => {
    clear();
    setAsked(true);
    if (!inputs.every((_, i) => isValid(i))) return;
    const number = newest.current;
    ask<ReadAnswer>(`/contracts/${contract}/read`, { signature, args }).then(
      (found) => {
        if (number === newest.current) setAnswer(found);
      },
      (failure: unknown) => {
        if (number === newest.current && failure instanceof ApiError) setError(failure);
      },
    );
  };
  const change = (i: number, value: string): void => {
    // Clear the displayed result, which belongs to the previous arguments.
    clear();
    setArgs(args.map((before, at) => (at === i ? value : before)));
  };
  return (
    <details
      class="read"
      onToggle={(event) => {
        if (event.currentTarget.open && inputs.length === 0 && answer === undefined) read();
      }}
    >
      <summary>
        <strong>{name}</strong>({inputs.map(({ name: input, type }) => `${type} ${input}`).join(", ")}){" "}
        <span class="quiet">→ {outputs.map(({ type }) => type).join(", ")}</span>
      </summary>
      <form
        noValidate
        onSubmit={(event) => {
          event.preventDefault();
          read();
        }}
      >
        {inputs.map(({ name: input, type }, i) => {
          const isWrong = isAsked && !isValid(i);
          return (
            <label key={input}>
              {words(input)} <span class="quiet">{type}</span>
              {type === "bool" ? (
                <select value={args[i]} onChange={({ currentTarget: { value } }) => change(i, value)}>
                  <option>false</option>
                  <option>true</option>
                </select>
              ) : (
                <input
                  value={args[i]}
                  maxLength={4_000}
                  spellcheck={false}
                  autocomplete="off"
                  aria-invalid={isWrong}
                  onInput={({ currentTarget: { value } }) => change(i, value)}
                />
              )}
              <span class={isWrong ? "wrong" : "quiet"}>
                {isWrong ? "Must be " : ""}
                {expectationOf(type).wanted}
              </span>
            </label>
          );
        })}
        <button type="submit" class="small">
          Read
        </button>
      </form>
      <div aria-live="polite">
        {error === undefined ? null : <Failed error={error} />}
        {answer === undefined ? null : (
          <>
            <p class="quiet">As of block {count(answer.block)}:</p>
            <Arguments args={answer.values} remarks={answer.remarks} />
          </>
        )}
      </div>
    </details>
  );
}
