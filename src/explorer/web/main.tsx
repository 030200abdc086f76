/** Renders the pages. */
import { render } from "preact";

import { KEY_NAME, judgeOfferedKey, takeKey } from "./access-key.js";
import { askViews, listen } from "./data.js";
import { Frame } from "./frame.js";
import { keepHealth } from "./health.js";
import { followLinks, keepScroll } from "./navigation.js";

takeKey();
judgeOfferedKey();
// Opening the printed URL in a tab that already shows the page changes only the fragment, without a reload.
addEventListener("hashchange", () => {
  if (takeKey()) askViews();
});
// A link in one tab gives its key to all others.
addEventListener("storage", (event) => {
  if ((event as StorageEvent).key === KEY_NAME) askViews();
});
addEventListener("click", followLinks);
listen();
keepHealth();
keepScroll();
render(<Frame />, document.getElementById("app") as HTMLElement);
