/** Renders the pages. */
import { render } from "preact";

import { takeKey } from "./access-key.js";
import { listen } from "./data.js";
import { Frame } from "./frame.js";
import { keepHealth } from "./health.js";
import { followLinks, keepScroll } from "./navigation.js";

takeKey();
// A printed address that is opened in a tab with the same page does not load it again.
addEventListener("hashchange", takeKey);
addEventListener("click", followLinks);
listen();
keepHealth();
keepScroll();
render(<Frame />, document.getElementById("app") as HTMLElement);
