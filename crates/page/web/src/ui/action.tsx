/** A button that opens a dialogue, which asks for what an action needs and tells why it failed. */

import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { tell } from "../core/notes";
import { Name } from "./name";

export interface ActionProps {
  label: string;
  /** Says what the dialogue is about, if the label is too short for it. */
  title?: string;
  kind?: "plain" | "primary" | "danger";
  /** Text that the user has to type before an action that cannot be undone. */
  typed?: string;
  /** Does it, and returns what to tell about it. What it throws is shown in the dialogue, which stays open. */
  run: (form: Form) => Promise<string>;
  /** Called when it is done and the dialogue is closed. */
  done?: () => void;
  disabled?: boolean;
  children?: ComponentChildren;
}

/** The fields of a dialogue. */
export class Form {
  constructor(private readonly data: FormData) {}

  text(name: string): string {
    const value = this.data.get(name);
    return typeof value === "string" ? value : "";
  }

  /** The number in a field, or undefined if it is empty. */
  number(name: string): number | undefined {
    const value = this.text(name).trim();
    if (value === "") return undefined;
    const number = Number(value);
    if (!Number.isFinite(number)) throw new Error(`“${value}” is not a number.`);
    return number;
  }

  has(name: string): boolean {
    return this.data.get(name) !== null;
  }

  /** The value of a field that holds JSON, such as one of arguments. */
  json(name: string): Record<string, unknown> {
    const value = this.text(name);
    const read = value === "" ? {} : (JSON.parse(value) as Record<string, unknown> | null);
    if (read === null) throw new Error("A value does not match its type.");
    return read;
  }

  file(name: string): File | undefined {
    const value = this.data.get(name);
    return value instanceof File && value.name !== "" ? value : undefined;
  }
}

export function Action(props: ActionProps) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <button type="button" class={props.kind ?? "plain"} disabled={props.disabled} onClick={() => setOpen(true)}>
        {props.label}
      </button>
      {isOpen && <Dialogue {...props} close={() => setOpen(false)} />}
    </>
  );
}

function Dialogue(props: ActionProps & { close: () => void }) {
  const { title = props.label, typed, run, done, close, kind = "primary" } = props;
  const dialogue = useRef<HTMLDialogElement>(null);
  const [error, setError] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const [given, setGiven] = useState("");
  const heading = useId();

  useEffect(() => {
    const before = document.activeElement;
    dialogue.current?.showModal();
    return () => {
      if (before instanceof HTMLElement) before.focus();
    };
  }, []);

  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (!(event.currentTarget instanceof HTMLFormElement) || isBusy) return;
    setBusy(true);
    setError(undefined);
    try {
      tell(await run(new Form(new FormData(event.currentTarget))));
      close();
      done?.();
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
      setBusy(false);
    }
  };

  return (
    <dialog ref={dialogue} aria-labelledby={heading} onClose={close}>
      <form onSubmit={(event) => void submit(event)}>
        <h2 id={heading}>{title}</h2>
        {props.children}
        {typed !== undefined && (
          <label class="field">
            <span>
              This cannot be undone. Type <strong>{<Name name={typed} />}</strong> to confirm:
            </span>
            <input
              value={given}
              onInput={(event) => setGiven(event.currentTarget.value)}
              autocomplete="off"
              spellcheck={false}
            />
          </label>
        )}
        {error !== undefined && (
          <p class="notice error" role="alert">
            {error}
          </p>
        )}
        <div class="buttons">
          <button type="button" onClick={close}>
            Cancel
          </button>
          <button
            type="submit"
            class={kind === "danger" ? "danger" : "primary"}
            disabled={isBusy || (typed !== undefined && given !== typed)}
          >
            {isBusy ? "Working…" : props.label.replace(/…$/, "")}
          </button>
        </div>
      </form>
    </dialog>
  );
}
