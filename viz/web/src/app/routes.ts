// The route table. A page is a folder in pages/ and a line here; its code loads when it is first opened.
// The first route that matches wins, and the menu lists its entries in this order.

import { AlertCount } from "./alert-count";
import { withStyle } from "./page-style";
import type { Route } from "./route-match";

const alerts = () => import("../pages/alerts");
const signIn = () => import("../pages/sign-in");

// biome-ignore format: one line per route
export const ROUTES: readonly Route[] = [
  { path: "/", title: "Fleet", isInMenu: true, startsEarly: true, load: () => withStyle("fleet.css", import("../pages/fleet")) },
  { path: "/host/:id", title: "Host", menuPath: "/", startsEarly: true, keepsState: true, hasTime: true, load: () => withStyle("host.css", import("../pages/host")) },
  { path: "/containers", title: "Containers", menuPath: "/", load: () => withStyle("fleet.css", import("../pages/containers")) },
  { path: "/filesystems", title: "File systems", menuPath: "/", load: () => withStyle("fleet.css", import("../pages/filesystems")) },
  { path: "/compare", title: "Compare hosts", menuPath: "/", keepsState: true, hasTime: true, load: () => withStyle("host.css", import("../pages/compare")) },
  { path: "/services", title: "Services", isInMenu: true, load: () => import("../pages/services") },
  { path: "/services/detail", title: "Service", menuPath: "/services", keepsState: true, hasTime: true, load: () => withStyle("host.css", import("../pages/services/detail")) },
  { path: "/dashboards", title: "Dashboards", isInMenu: true, load: () => import("../pages/dashboards") },
  { path: "/dashboards/add", title: "Add to a dashboard", menuPath: "/dashboards", load: () => import("../pages/dashboards/list/add") },
  { path: "/d/:uid/:slug?", title: "Dashboard", menuPath: "/dashboards", keepsState: true, hasTime: true, load: () => import("../pages/dashboards/view") },
  { path: "/explore", title: "Explore", isInMenu: true, keepsState: true, hasTime: true, load: () => import("../pages/explore") },
  { path: "/series", title: "Series", menuPath: "/explore", keepsState: true, load: () => import("../pages/series") },
  { path: "/logs", title: "Logs", isInMenu: true, keepsState: true, hasTime: true, load: () => import("../pages/logs") },
  // The token in a notification's link grants access by itself.
  { path: "/alerts/:section(link)", title: "Alerts", audience: "everyone", load: alerts },
  { path: "/alerts/:section?", title: "Alerts", isInMenu: true, badge: AlertCount, load: alerts },
  { path: "/checks", title: "Checks", isInMenu: true, load: () => import("../pages/checks") },
  { path: "/checks/detail", title: "Check", menuPath: "/checks", keepsState: true, load: () => import("../pages/checks/detail") },
  { path: "/settings", title: "Settings", isInMenu: true, load: () => import("../pages/settings") },
  { path: "/targets", title: "Targets", menuPath: "/settings", load: () => import("../pages/targets") },
  // Brokers serve every team, so an account that is limited by labels does not see them.
  { path: "/cluster", title: "Cluster", menuPath: "/settings", audience: "whole-fleet", startsEarly: true, load: () => import("../pages/cluster") },
  { path: "/changes", title: "What changed?", hasTime: true, load: () => import("../pages/changes") },
  { path: "/access/:section?", title: "Account", menuPath: "/settings", load: () => import("../pages/account") },
  { path: "/:section(sign-in|setup)", title: "Sign in", audience: "signed-out", load: signIn },
  { path: "/:section(trust|local-sign-in)", title: "Sign in", audience: "everyone", load: signIn },
];
