// Node runs each test file in its own process. With one file, all tests share a build, a server and a browser.
import "./static.js";
import "./shippers.js";
import "./generated.js";
import "./explorer.js";
import "./records.js";
import "./long.js";
import "./figures.js";
import "./zones.js";
import "./phone.js";
import "./pages.js";
import "./search.js";
import "./changing.js";
import "./audit.js";
import "./previews.js";
import "./dialogs.js";
import "./session.js";
import "./guide.js";
import "./accessibility.js";
import { runBrowserTests } from "./browser.js";

runBrowserTests();
