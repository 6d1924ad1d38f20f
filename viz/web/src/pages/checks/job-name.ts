// The name of a job as it was typed. Its `check` has only ASCII letters, digits and a few signs.

import type { ListedCheck } from "../../api/generated";

type NamedCheck = Pick<ListedCheck, "instance" | "check"> & Partial<Pick<ListedCheck, "labels">>;

/** A job with a host has its typed name in this label, if its `check` cannot hold that. */
export const TITLE_LABEL = "job_title";

/** Returns the name of a job, or null for any other check. */
export function jobName({ instance, check, labels }: NamedCheck): string | null {
  const [, label] = /^job:(.+)/.exec(check) ?? [];
  if (!label) return null;

  // The broker encodes only the characters that a list of labels cannot have.
  const title = labels?.[TITLE_LABEL];
  if (title) return title.replace(/%(25|2C|22)/g, decodeURIComponent);

  // A job without a host is listed under its title, which has the spaces and other characters that its label lacks.
  const isHashedTitle = /[^\w. -]/.test(instance) && /(^|-)[0-9a-f]{6,}$/.test(label);
  return isHashedTitle || check === jobLabel(instance) ? instance : label;
}

/** Returns `check` for people to read: a job has its typed name. */
export function checkText(listed: NamedCheck): string {
  const name = jobName(listed);
  return name === null ? listed.check : `job:${name}`;
}

/** The broker lists the job "Nightly backup" as `job:Nightly-backup`. */
export function jobLabel(title: string): string {
  return `job:${title.replaceAll(" ", "-")}`;
}
