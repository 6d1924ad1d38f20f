// The hardware drills, in the form of ../drills/table.mjs. docs/alerts/drills.md lists them for operators.
//
// Each row boots one machine. Most of a drill is waiting for rules, so a row breaks many things at once.

import { CONFINEMENT_ROW } from "./rows/confinement.mjs";
import { EXPORTER_ROW } from "./rows/exporter.mjs";
import { FAILURES_ROW } from "./rows/failures.mjs";
import { HANGS_ROW } from "./rows/hangs.mjs";
import { KERNEL_ROW } from "./rows/kernel.mjs";

export const SETUPS = { qemu: { router: "strobe", brokers: 1, isEmulated: true } };

/** @type {import("../drills/table.mjs").Row[]} */
export const TABLE = [FAILURES_ROW, HANGS_ROW, EXPORTER_ROW, KERNEL_ROW, CONFINEMENT_ROW];
