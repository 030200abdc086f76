import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";

import { useData } from "../../web/data.js";
import { capital, count } from "../../web/format.js";
import { MAXIMUM_INPUT, type Subject, useVerdict } from "../../web/judging.js";
import { OutcomeBadge, TONES } from "../../web/outcome.js";
import { Badge, Card, Facts, From, Hex, Link, Loaded, Loading, Time, Title, Marked } from "../../web/parts.js";
import { hexOf, hexOfFile, linkedIn } from "../../web/pasted.js";
import type { Check, Verdict } from "../../web/verdict.js";
import type { Trust } from "./view.js";

export function Page(): JSX.Element {
  const trust = useData<Trust>("/trust");
  return (
    <>
      <Title>Certificates</Title>
      <p class="lead">
        Paste or drop a certificate (compact or X.509), a presentation, a trust bundle, a revocation proof, head or
        list, or a committee list. It is decoded and verified in this browser, with the same code as on devices, under
        the keys on the ledger. It is not sent to any server. Issued certificates are not on the ledger: a registrar
        finds them in its <a href="/inventory">inventory</a>.
      </p>
      <Judging />
      <Card title="Trusted keys">
        <Loaded of={trust} what="the trust">
          {(value) => <TrustFacts trust={value} />}
        </Loaded>
      </Card>
    </>
  );
}

function Judging(): JSX.Element {
  const [text, setText] = useState("");
  const [{ subject, problem }, setState] = useState<{ readonly subject?: Subject; readonly problem?: string }>({});
  const verdict = useVerdict(subject);
  const [isOver, setOver] = useState(false);
  const input = useRef<HTMLInputElement>(null);
  const newest = useRef(0);

  /** Removes the verdict, and discards a file that is still being read. */
  const clear = (): number => {
    setState({});
    return ++newest.current;
  };
  const check = async (given: () => Promise<string | undefined>): Promise<void> => {
    const mine = clear();
    try {
      const bytes = await given();
      if (bytes === undefined) throw new Error("The input is not hexadecimal, Base64, PEM or a link with #verify=.");
      if (mine === newest.current) setState({ subject: { bytes } });
    } catch (error) {
      if (mine === newest.current) setState({ problem: error instanceof Error ? error.message : String(error) });
    }
  };
  // A link can carry the object in its fragment, which browsers do not send to servers.
  useEffect(() => {
    const takeLinked = (): void => {
      const linked = linkedIn(location.hash)?.slice(0, 2 * MAXIMUM_INPUT);
      if (linked === undefined) return;
      setText(linked);
      void check(() => Promise.resolve(hexOf(linked)));
    };
    takeLinked();
    addEventListener("hashchange", takeLinked);
    return () => removeEventListener("hashchange", takeLinked);
  }, []);
  const take = (file: File | undefined): void => {
    if (file === undefined) return;
    setText("");
    void check(async () => {
      // Checked before reading: a file of gigabytes would fill the memory.
      if (file.size <= MAXIMUM_INPUT) return hexOfFile(new Uint8Array(await file.arrayBuffer()));
      const [name, size, most] = [file.name.slice(0, 80), ...[file.size, MAXIMUM_INPUT].map(count)];
      throw new Error(`${name} has ${size} bytes, above the limit of ${most}.`);
    });
  };
  return (
    <Card title="Verify">
      <div
        class={isOver ? "drop over" : "drop"}
        data-drop
        onDragOver={(event) => {
          event.preventDefault();
          setOver(true);
        }}
        onDragLeave={() => setOver(false)}
        onDrop={(event) => {
          event.preventDefault();
          setOver(false);
          take(event.dataTransfer?.files[0]);
        }}
      >
        <label for="object">Hexadecimal, Base64, PEM or a link</label>
        <textarea
          id="object"
          rows={4}
          spellcheck={false}
          maxLength={2 * MAXIMUM_INPUT}
          value={text}
          onInput={(event) => {
            setText(event.currentTarget.value);
            clear();
          }}
          placeholder="d2844e…  or drop a file here"
        />
        <div class="row">
          <button
            type="button"
            class="primary"
            onClick={() => void check(() => Promise.resolve(hexOf(text)))}
            disabled={text.trim() === ""}
          >
            Verify
          </button>
          <button type="button" onClick={() => input.current?.click()}>
            Choose a file
          </button>
          <input
            ref={input}
            type="file"
            class="sr"
            tabIndex={-1}
            aria-label="File to verify"
            onChange={({ currentTarget }) => {
              take(currentTarget.files?.[0]);
              // Otherwise, choosing the same file again would raise no event.
              currentTarget.value = "";
            }}
          />
        </div>
      </div>
      <div aria-live="polite">
        {subject !== undefined && verdict === undefined ? <Loading what="the verdict" /> : null}
        {problem === undefined ? null : (
          <p class="failed" role="alert">
            {problem}
          </p>
        )}
        {verdict === undefined ? null : <Shown verdict={verdict} />}
      </div>
    </Card>
  );
}

/** Names of facts that are times in seconds. */
const TIMES = ["Valid from", "Expires", "Head issued", "Head expires", "Issued", "Next update"];
const SIGNS = { passed: "✓", failed: "✕", open: "–" } as const;
const SPOKEN = { passed: "passed", failed: "failed", open: "not checked" } as const;

function Shown({ verdict }: { verdict: Verdict }): JSX.Element {
  const { outcome, kind, words, code, advice, checks, facts, index } = verdict;
  return (
    <div class={`verdict ${TONES[outcome]}`} data-verdict={code ?? outcome}>
      <p class="answer">
        <OutcomeBadge verdict={verdict} /> {kind === undefined ? "" : <strong>{capital(kind)}. </strong>}
        {words}{" "}
        {advice === undefined ? (
          ""
        ) : (
          <span class="quiet">
            <Marked text={advice} />
          </span>
        )}
      </p>
      <ul class="checks">
        {checks.map((one: Check) => (
          <li key={one.title} class={one.state}>
            <span aria-hidden="true">{SIGNS[one.state]}</span> <span class="sr">{SPOKEN[one.state]}: </span>
            <strong>{one.title}</strong> {one.words}
          </li>
        ))}
      </ul>
      <Facts
        list={facts.map(([name, value]) => [
          name,
          name === "Device" && index !== undefined ? (
            <Link kind="device" value={value} />
          ) : name === "Validator" ? (
            <Link kind="validator" value={value} />
          ) : TIMES.includes(name) ? (
            <Time at={Number(value)} />
          ) : (
            <span class="break">{value}</span>
          ),
        ])}
      />
    </div>
  );
}

function TrustFacts({ trust }: { trust: Trust }): JSX.Element {
  return (
    <>
      <Facts
        list={[
          ["Mesh id", <Hex value={`0x${trust.meshId}`} />],
          ["Root CA's key (P-256)", <Hex value={trust.rootKey} />],
        ]}
      />
      {trust.generations.map(({ generation, bls, ed25519, office, crossCertificate }) => (
        <div key={generation}>
          <h3>Keys of generation {generation}</h3>
          <Facts
            list={[
              ["BLS12-381 group key", <Hex value={bls} />],
              ["Ed25519 group key", <Hex value={ed25519} />],
              ["First in office", <From source={office} />],
              crossCertificate !== undefined && ["Certified by the root CA", <From source={crossCertificate.source} />],
              crossCertificate !== undefined && [
                "Certificate valid",
                <>
                  from <Time at={crossCertificate.notBefore} /> until <Time at={crossCertificate.notAfter} />
                </>,
              ],
              crossCertificate === undefined && ["Certified by the root CA", <Badge tone="warning">not yet</Badge>],
            ]}
          />
        </div>
      ))}
    </>
  );
}
