// Rewords a broker's error for a form. The broker names keys and options, which a form shows under other labels.

/** The label of each field, by its key in the API. */
export type FieldLabels = Record<string, string>;

const KEY = /`([^`]+)`|\bthe option (\w+)/g;
const POSITION = /\d+:\d+: parse error: /;

/** What is not the key of a field, such as a typed value, only gets quotation marks. */
export function inFormWords(message: string, labels: FieldLabels): string {
  return message.replace(POSITION, "").replace(KEY, (_, quoted?: string, option?: string) => {
    const key = quoted ?? option ?? "";
    return `“${Object.hasOwn(labels, key) ? labels[key] : key}”`;
  });
}

/** Runs `action`, and rewords what it throws. */
export async function withFormWords<T>(labels: FieldLabels, action: () => Promise<T>): Promise<T> {
  try {
    return await action();
  } catch (error) {
    if (error instanceof Error && !(error instanceof DOMException)) error.message = inFormWords(error.message, labels);
    throw error;
  }
}
