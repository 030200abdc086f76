import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";

import { count } from "../../web/format.js";
import { useData } from "../../web/data.js";
import { Card, Copy, Loaded, Loading, Title, Marked } from "../../web/parts.js";
import { type Column, Table } from "../../web/table.js";
import type { ApiDescription, ApiErrorLine, ApiParameter, ApiRoute } from "./view.js";

const PARAMETERS: readonly Column<ApiParameter>[] = [
  { title: "Parameter", width: 0.8, cell: ({ name }) => <code>{name}</code> },
  { title: "Meaning", width: 2.5, cell: ({ about }) => <Marked text={about} /> },
  { title: "Value", width: 2, cell: ({ wanted }) => <span class="break">{wanted}</span> },
  {
    title: "Default",
    width: 0.7,
    cell: ({ isInPath, otherwise }) =>
      isInPath ? <span class="quiet">in the path</span> : (otherwise ?? <span class="quiet">none</span>),
  },
];

const ERRORS: readonly Column<ApiErrorLine>[] = [
  { title: "Status", width: 0.4, cell: ({ status }) => status },
  { title: "Code", width: 1, cell: ({ code }) => <code>{code}</code> },
  { title: "When", width: 3.5, cell: ({ when }) => <Marked text={when} /> },
];

export function Page(): JSX.Element {
  const description = useData<ApiDescription>("/routes", "never");
  return (
    <>
      <Title>JSON API</Title>
      <p class="lead">
        Programs read the same data as these pages: every path is below <code>{location.origin}/api</code>. Nothing can
        be changed. The examples are requested from this explorer when you open them.
      </p>
      <Loaded of={description} what="the API">
        {(api) => <Shown api={api} />}
      </Loaded>
    </>
  );
}

function Shown({ api: { groups, lists, errors, refused, limits } }: { api: ApiDescription }): JSX.Element {
  return (
    <>
      <Card title="Lists">
        <p>
          Lists return <code>{"{items, next}"}</code>. Give <code>next</code> as <code>cursor</code> for the next page;
          without <code>next</code> it was the last one. A search without an index covers up to 2,000 rows for each
          request, so that a page may have few items, or none, and still a <code>next</code>.
        </p>
        <Table label="Parameters of all lists" columns={PARAMETERS} keyOf={({ name }) => name} items={lists} />
      </Card>
      <Card title="Errors and limits">
        <p>
          A client may send {count(limits.requests)} requests at once and in each further {limits.seconds} s, with
          bodies of at most {count(limits.bodyBytes)} bytes. An error has a stable <code>code</code>, and says what to
          do.
        </p>
        <Table label="Errors of all paths" columns={ERRORS} keyOf={({ code }) => code} items={errors} />
        <Example path={refused} />
      </Card>
      {groups.map(({ title, routes }) => (
        <Card key={title} title={title} id={`routes-${title.toLowerCase().replace(/\W+/g, "-")}`}>
          {routes.map((route) => (
            <Route key={`${route.method} ${route.path}`} route={route} />
          ))}
        </Card>
      ))}
    </>
  );
}

function Route({ route }: { route: ApiRoute }): JSX.Element {
  const { method, path, about, parameters, isList, errors, body, example } = route;
  const [isOpen, setOpen] = useState(false);
  return (
    <details class="route" onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>
        <code>
          {method === "GET" ? "" : `${method} `}/api{path}
        </code>{" "}
        <span class="quiet">
          <Marked text={about} />
          {isList ? " (list)" : ""}
        </span>
      </summary>
      {isOpen ? (
        <>
          {parameters.length === 0 ? null : (
            <Table label={`Parameters of ${path}`} columns={PARAMETERS} keyOf={({ name }) => name} items={parameters} />
          )}
          {body === undefined ? null : (
            <p>
              Body: <Marked text={body.about} />.
            </p>
          )}
          {errors.length === 0 ? null : (
            <Table label={`Errors of ${path}`} columns={ERRORS} keyOf={({ code }) => code} items={errors} />
          )}
          {path === "/live" ? null : example === undefined ? (
            <p class="quiet">This mesh has no data for an example yet.</p>
          ) : (
            <Example path={example} body={body?.example} />
          )}
        </>
      ) : null}
    </details>
  );
}

/** Maximum number of characters of an answer that are shown. */
const SHOWN = 4_000;

/** A request as a command, and its answer from this explorer. */
function Example({ path, body }: { path: string; body?: unknown }): JSX.Element {
  const [answer, setAnswer] = useState<string>();
  const url = `${location.origin}/api${path}`;
  const sent = JSON.stringify(body);
  const options = sent === undefined ? "" : ` -H 'content-type: application/json' -d '${sent}'`;
  const command = `curl${options} '${url}'`;
  useEffect(() => {
    const stop = new AbortController();
    const post = { method: "POST", headers: { "content-type": "application/json" }, body: sent ?? "" };
    fetch(url, { ...(sent === undefined ? {} : post), signal: stop.signal })
      .then(async (response) => {
        const text = JSON.stringify(await response.json(), undefined, 2);
        const more = text.length > SHOWN ? `\n… (${count(text.length)} characters)` : "";
        setAnswer(`HTTP ${response.status}\n${text.slice(0, SHOWN)}${more}`);
      })
      .catch((error: unknown) => {
        if (!stop.signal.aborted) setAnswer(`No answer: ${String(error)}`);
      });
    return () => stop.abort();
  }, [url, sent]);
  return (
    <div class="example">
      <p class="hex">
        <code>{command}</code> <Copy text={command} />
      </p>
      {/* Focusable, so that it can be scrolled with the keyboard. */}
      {answer === undefined ? <Loading what="the example" /> : <pre tabIndex={0}>{answer}</pre>}
    </div>
  );
}
