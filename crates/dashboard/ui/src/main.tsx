import { render } from "preact";
import "uplot/dist/uPlot.min.css";
import "./styles/base.css";
import "./styles/layout.css";
import "./styles/components.css";
import "./styles/bars.css";
import { App } from "./app";
import { listenForKeys } from "./keyboard";
import { followLinks } from "./router";

followLinks();
listenForKeys();
render(<App />, document.body);
