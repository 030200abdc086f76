/** Renders the pages. */
import { render } from "preact";

import { takeKey } from "./access-key.js";
import { listen } from "./data.js";
import { Frame } from "./frame.js";
import { keepHealth } from "./health.js";
import { followLinks, keepScroll } from "./navigation.js";

takeKey();
// Opening the printed URL in a tab that already shows the page changes only the fragment, without a reload.
addEventListener("hashchange", takeKey);
addEventListener("click", followLinks);
listen();
keepHealth();
keepScroll();
render(<Frame />, document.getElementById("app") as HTMLElement);
