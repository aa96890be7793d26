/** Objects whose keys and kinds of values are free, such as arguments, as rows that people edit. */

export type Kind = "text" | "number" | "boolean" | "JSON";

export interface Row {
  id: number;
  key: string;
  kind: Kind;
  value: string;
}

/** Turns an object into rows, with an empty one at the end for the next key. */
export function rowsOf(value: Readonly<Record<string, unknown>>): Row[] {
  const rows = Object.entries(value).map(([key, held], id): Row => {
    const kind = kindOf(held);
    return { id, key, kind, value: typeof held === "string" ? held : JSON.stringify(held) };
  });
  return [...rows, { id: rows.length, key: "", kind: "text", value: "" }];
}

export interface Written {
  /** The object as JSON, or `null` while a value is not of its kind. */
  json: string;
  error?: string;
  values?: Record<string, unknown>;
}

/** Turns rows into an object. Rows without a key do not count. */
export function written(rows: readonly Row[]): Written {
  try {
    const named = rows.filter((row) => row.key !== "");
    const values = Object.fromEntries(named.map((row) => [row.key, valueOf(row)]));
    return { json: JSON.stringify(values), values };
  } catch (error) {
    return { json: "null", error: (error as Error).message };
  }
}

function kindOf(value: unknown): Kind {
  if (typeof value === "string") return "text";
  if (typeof value === "number") return "number";
  return typeof value === "boolean" ? "boolean" : "JSON";
}

function valueOf({ key, kind, value }: Row): unknown {
  if (kind === "text") return value;
  if (kind === "boolean") return value === "true";
  if (kind === "number" && value.trim() !== "" && Number.isFinite(Number(value))) return Number(value);
  if (kind === "JSON") {
    try {
      return JSON.parse(value);
    } catch {
      // Told below, as for a number.
    }
  }
  throw new Error(`The value of “${key}” is not ${kind === "number" ? "a number" : "valid JSON"}.`);
}
