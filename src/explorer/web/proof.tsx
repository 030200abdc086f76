/**
 * A device's revocation proof: created by the server, verified in the browser with the verifier's code, and available
 * for copying.
 */
import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";

import type { Proof } from "../views/revocation/view.js";
import { useData } from "./data.js";
import { count } from "./format.js";
import { type Subject, useVerdict } from "./judging.js";
import { OutcomeBadge } from "./outcome.js";
import { now } from "./settings.js";
import { Badge, Copy, Countdown, Empty, Facts, From, Loaded } from "./parts.js";

/**
 * Shows a device's revocation proof, and the result of verifying it.
 * @param isRefused whether the ledger now lists the device as revoked or held, if known; the proof may lag some seconds
 *   behind
 */
export function ProofBox({ index, isRefused }: { index: number; isRefused?: boolean }): JSX.Element {
  const proof = useData<Proof>(`/revocation/proofs/${index}`);
  const [isAsked, setAsked] = useState(false);
  const shown = proof.value?.proof;
  const subject = useMemo<Subject | undefined>(
    () => (isAsked && shown !== undefined ? { bytes: shown, index } : undefined),
    [isAsked, shown, index],
  );
  const verdict = useVerdict(subject);
  if (proof.value === undefined && proof.error?.code === "not-found")
    return <Empty>A proof requires a head of the revocation list, and there is none on the ledger yet.</Empty>;
  return (
    <Loaded of={proof} what="the proof">
      {({ head, proof: bytes, listed }) => (
        <>
          <p>
            {listed ? <Badge tone="bad">refused</Badge> : <Badge tone="note">not listed</Badge>} A verifier only needs
            these {bytes.length / 2} bytes: the device's word of the list, its Merkle path, and head{" "}
            {count(head.number)} with the committee's signature.
          </p>
          {isRefused === undefined || isRefused === listed ? null : (
            <p>
              <Badge tone="warning">older</Badge> Head {count(head.number)} was issued before the device's last change:
              under the next head it is {isRefused ? "refused" : "not listed"}.
            </p>
          )}
          <Facts
            list={[
              ["Head", <From source={head.source} />],
              ["Valid", <Fresh until={head.expires} />],
            ]}
          />
          <div class="row">
            <Copy text={bytes} label="Copy the proof" />
            <button type="button" class="small" onClick={() => setAsked(true)}>
              Verify it here
            </button>
          </div>
          {verdict === undefined ? null : (
            <p role="status">
              <OutcomeBadge verdict={verdict} /> {verdict.words}
            </p>
          )}
          <pre class="bytes" tabIndex={0} aria-label="Proof in hexadecimal">
            {bytes}
          </pre>
        </>
      )}
    </Loaded>
  );
}

function Fresh({ until }: { until: number }): JSX.Element {
  const isOver = now.value > until;
  return (
    <>
      {isOver ? <Badge tone="warning">expired</Badge> : "expires"} <Countdown to={until} />
      {isOver ? ": verifiers refuse it; a new one appears here with the next head" : null}
    </>
  );
}
