/** Says on every page that an access key is from an earlier start, since private data is otherwise left out silently. */
import type { JSX } from "preact";

import { forgetKey, isLinkOld } from "./access-key.js";
import { access, askViews } from "./data.js";

export function KeyNotice(): JSX.Element | null {
  const isStoredOld = access.value === "refused";
  if (access.value === undefined || access.value === "unneeded" || !(isStoredOld || isLinkOld.value)) return null;
  const dismiss = (): void => {
    isLinkOld.value = false;
    if (!isStoredOld) return;
    forgetKey();
    askViews();
  };
  const hasGoodKey = access.value === "accepted";
  return (
    <div class={hasGoodKey ? "status note key" : "status warning key"} role="status" data-key="old">
      <span>
        <strong>
          {isLinkOld.value ? "This link's" : "This browser's"} access key is not from the explorer's present start.
        </strong>{" "}
        {hasGoodKey
          ? "The browser keeps its current key. If the mesh is new too, the link may lead to something else than it did."
          : "Names, certificates and other private data are hidden. Open a link that was printed since that start."}
      </span>
      <button type="button" class="small" onClick={dismiss}>
        Dismiss
      </button>
    </div>
  );
}
