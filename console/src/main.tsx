import { createRoot } from "react-dom/client";
import { redeemLink } from "./api/login";
import { App } from "./shell/App";
import "./styles/console.css";

redeemLink();
addEventListener("hashchange", redeemLink);

const root = document.getElementById("root");
if (root) createRoot(root).render(<App />);
