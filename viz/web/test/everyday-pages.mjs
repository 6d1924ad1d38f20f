// What a Grafana user does first, in one browser against one Strobe. Build the program first.
// With STROBE_SCREENS=FOLDER, the layout checks also save pictures.

import "./everyday/queries.mjs";
import "./everyday/logs.mjs";
import "./everyday/time.mjs";
import "./everyday/editing.mjs";
