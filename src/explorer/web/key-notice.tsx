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
        <strong>{isLinkOld.value ? "This link's" : "This browser's"} access key is old.</strong>{" "}
        {hasGoodKey
          ? "The browser keeps its current key. If the mesh was replaced too, this page may differ from the one that was linked."
          : "Names, certificates and other private data are hidden. The key changes when the explorer starts: open a link that was printed since then."}
      </span>
      <button type="button" class="small" onClick={dismiss}>
        Dismiss
      </button>
    </div>
  );
}
