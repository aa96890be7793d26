/** Fields of forms, each with its label. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { type Kind, type Row, rowsOf, written } from "../core/values";

interface FieldProps {
  name: string;
  label: string;
  value?: string | number | undefined;
  hint?: string;
  type?: "text" | "number" | "password" | "file";
  required?: boolean;
  onInput?: (value: string) => void;
}

export function Field({ name, label, value, hint, type = "text", required = false, onInput }: FieldProps) {
  return (
    <label class="field">
      <span>{label}</span>
      <input
        name={name}
        {...(type === "password" || type === "file" ? { type } : {})}
        inputMode={type === "number" ? "numeric" : undefined}
        defaultValue={value === undefined ? undefined : String(value)}
        required={required}
        autocomplete={type === "password" ? "new-password" : "off"}
        spellcheck={false}
        onInput={onInput === undefined ? undefined : (event) => onInput(event.currentTarget.value)}
      />
      {hint !== undefined && <small>{hint}</small>}
    </label>
  );
}

export function Area({
  name,
  label,
  value = "",
  rows = 5,
}: {
  name: string;
  label: string;
  value?: string;
  rows?: number;
}) {
  return (
    <label class="field">
      <span>{label}</span>
      <textarea name={name} rows={rows} spellcheck={false} dir="auto" defaultValue={value} />
    </label>
  );
}

interface ChoiceProps {
  name: string;
  label: string;
  options: readonly (string | readonly [value: string, text: string])[];
  value?: string | undefined;
  onChange?: (value: string) => void;
}

export function Choice({ name, label, options, value, onChange }: ChoiceProps) {
  return (
    <label class="field">
      <span>{label}</span>
      <select
        name={name}
        onChange={onChange === undefined ? undefined : (event) => onChange(event.currentTarget.value)}
      >
        {options.map((option) => {
          const [key, text] = typeof option === "string" ? [option, option] : option;
          return (
            <option key={key} value={key} selected={key === value}>
              {text}
            </option>
          );
        })}
      </select>
    </label>
  );
}

export function Check({ name, label, checked = false }: { name: string; label: ComponentChildren; checked?: boolean }) {
  return (
    <label class="check">
      <input type="checkbox" name={name} defaultChecked={checked} />
      <span>{label}</span>
    </label>
  );
}

interface ValuesProps {
  name: string;
  label: string;
  /** Keys that are offered, with the kind of their values. */
  known?: Readonly<Record<string, Kind>>;
  value?: Record<string, unknown>;
  onChange?: (values: Record<string, unknown> | undefined) => void;
}

/** Edits an object whose keys and kinds of values are free, such as arguments, headers or a policy's definition. */
export function Values({ name, label, known = {}, value = {}, onChange }: ValuesProps) {
  const [rows, setRows] = useState(() => rowsOf(value));
  const { json, error } = written(rows);

  const change = (id: number, part: Partial<Row>): void => {
    let next = rows.map((row) => (row.id === id ? { ...row, ...part } : row));
    const last = next.at(-1);
    if (last !== undefined && last.key !== "") next = [...next, { id: last.id + 1, key: "", kind: "text", value: "" }];
    setRows(next);
    onChange?.(written(next).values);
  };

  return (
    <fieldset class="values">
      <legend>{label}</legend>
      <datalist id={`${name}-known`}>
        {Object.keys(known).map((key) => (
          <option key={key} value={key} />
        ))}
      </datalist>
      {rows.map((row) => (
        <div class="row" key={row.id}>
          <input
            aria-label={`${label}: name`}
            placeholder="name"
            list={`${name}-known`}
            value={row.key}
            spellcheck={false}
            onInput={(event) => {
              const key = event.currentTarget.value;
              const kind = Object.hasOwn(known, key) ? (known[key] ?? row.kind) : row.kind;
              change(row.id, { key, kind, ...(kind === "boolean" && row.value === "" ? { value: "true" } : {}) });
            }}
          />
          <select
            aria-label={`${label}: type`}
            value={row.kind}
            onChange={(event) =>
              change(row.id, {
                kind: event.currentTarget.value as Kind,
                value: event.currentTarget.value === "boolean" ? "true" : row.value,
              })
            }
          >
            {["text", "number", "boolean", "JSON"].map((kind) => (
              <option key={kind}>{kind}</option>
            ))}
          </select>
          {row.kind === "boolean" ? (
            <select
              aria-label={`${label}: value`}
              value={row.value}
              onChange={(event) => change(row.id, { value: event.currentTarget.value })}
            >
              <option>true</option>
              <option>false</option>
            </select>
          ) : (
            <input
              aria-label={`${label}: value`}
              placeholder="value"
              value={row.value}
              spellcheck={false}
              onInput={(event) => change(row.id, { value: event.currentTarget.value })}
            />
          )}
        </div>
      ))}
      {error !== undefined && <small class="bad">{error}</small>}
      <input type="hidden" name={name} value={json} />
    </fieldset>
  );
}
