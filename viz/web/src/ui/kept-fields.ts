// The fields of a dialog that survive the end of a session. The same user finds them filled in on opening it again.
//
// They pass through the tab's session storage, so a dialog with a password or a token uses plain `useFields`.

import { useLayoutEffect, useState } from "preact/hooks";
import { offerUnsavedWork, takeUnsavedWork } from "../app/unsaved-work";
import { useFields } from "./field";

/** `name` says what the dialog is about, so that the text for one alert does not turn up in the dialog of another. */
export function useKeptFields<K extends string>(name: string, initial: Record<K, string>) {
  const [kept] = useState(() => takeUnsavedWork<Record<K, string>>(name));
  const fields = useFields(kept ?? initial);
  useLayoutEffect(() => offerUnsavedWork(name, fields.values), [name, fields.values]);
  return fields;
}
