/** Findings about the P-256 issuer, the roots' CRLs and the company chain, by the validators' `/health`. */
import { DEADLINES } from "../../../base/statements/deadlines.js";
import { type RootDeadline, UNLINKED } from "../../../ca/core/roots/document-deadlines.js";
import { capital, span } from "../../wording.js";
import type { Facts } from "./facts.js";
import type { Finding } from "./view.js";

const ISSUER = "P-256 issuer";
const TITLES: Partial<Record<RootDeadline["subject"], string>> = {
  "root-crl": "Root CRL",
  "company-chain": "Company chain",
};

function deadlineFinding({ subject, ends, warnsFrom }: RootDeadline, now: number): Finding | undefined {
  const { name, command, stops } = DEADLINES[subject];
  const title = TITLES[subject] ?? ISSUER;
  if (now < warnsFrom) return undefined;
  const remedy = `Run \`swarmkeep ${command}\` with the root CA.`;
  if (now <= ends) {
    const problem = `${name} expires in ${span(ends - now)}`;
    return { level: "warning", title, detail: `${capital(problem)}.`, brief: problem.replace(/^the /, ""), remedy };
  }
  const missing = subject === "company-chain" ? UNLINKED : "no P-256 issuer is certified";
  const problem = ends === 0 ? missing : `${name} expired ${span(now - ends)} ago`;
  return {
    level: "bad",
    title,
    detail: `${capital(problem)}: ${stops}.`,
    brief: problem.replace(/^the /, ""),
    remedy,
  };
}

/** Returns at most one finding for each title, the worst. */
export function issuerFindings({ issuer, now }: Pick<Facts, "issuer" | "now">): Finding[] {
  if (issuer === undefined) return [];
  const { deadlines, warnings } = issuer;
  const late = deadlines.flatMap((deadline) => deadlineFinding(deadline, now) ?? []);
  const detail = warnings.map((warning) => `${capital(warning)}.`).join(" ");
  const good = deadlines.flatMap(({ subject, ends }): Finding | [] => {
    const left = span(Math.max(0, ends - now));
    const title = TITLES[subject];
    if (title !== undefined) return { level: "good", title, detail: `Valid for another ${left}.` };
    if (subject !== "p256-issuer") return [];
    if (ends === 0) return { level: "note", title: ISSUER, detail: "Experimental; it is being added." };
    return { level: "good", title: ISSUER, detail: `Experimental; certified for another ${left}.` };
  });
  const worstFirst: Finding[] = [
    ...late.filter(({ level }) => level === "bad"),
    ...(detail === "" ? [] : [{ level: "warning", title: ISSUER, detail, brief: "P-256 issuer" } as const]),
    ...late,
    ...good,
  ];
  return worstFirst.filter((finding, at) => at === worstFirst.findIndex(({ title }) => title === finding.title));
}
