/** The dialogues that return, move or delete found messages, and their progress. */

import { useEffect, useRef, useState } from "preact/hooks";
import { count, plural } from "../core/format";
import { change, type Order, type Report } from "../core/search";
import { Action, type Form } from "../ui/action";
import { Check, Field } from "../ui/field";
import { Name } from "../ui/name";
import { Notice } from "../ui/notice";

const VERBS = {
  Return: {
    past: "returned",
    effect:
      "Each dead letter goes to the queue in which it died, with its routing key and a fresh delivery count. A parked message becomes ready again.",
  },
  Move: { past: "moved", effect: "Messages keep their headers and routing keys." },
  Delete: { past: "deleted", effect: "Deleted messages are not dead-lettered, and cannot be restored." },
};

const UNVERIFIED =
  " by an unverified origin: they were migrated or restored, or their publisher wrote the x-death header, and may have no right to that queue.";

export interface Outcome {
  text: string;
  sum: Report;
}

interface Props {
  verb: keyof typeof VERBS;
  base: string;
  queue: string;
  selector: string;
  /** Limits the change to parked messages. */
  parked?: true;
  /** Names the only message to change. */
  id?: string;
  disabled: boolean;
  report: (outcome: Outcome) => void;
  removed: (id: string | undefined) => void;
}

export function Change({ verb, base, queue, selector, parked, id, disabled, report, removed }: Props) {
  const [progress, setProgress] = useState("");
  const running = useRef<AbortController>(null);
  const isAll = id === undefined;

  const run = async (form: Form): Promise<string> => {
    running.current = new AbortController();
    const { signal } = running.current;
    const order: Order = { dry_run: form.has("dry"), ...(isAll ? { selector: selector.trim() || "TRUE" } : { id }) };
    if (parked) order.parked = parked;
    if (verb === "Move") order.to = form.text("to");
    let text = "";
    let done = 0;
    for await (const sum of change(`${base}/${verb.toLowerCase()}`, order)) {
      done = sum.done;
      text = `${plural(done, "message")} ${order.dry_run ? "would be " : ""}${VERBS[verb].past}${sum.next === null ? "" : " so far"}.`;
      report({ text, sum });
      if (signal.aborted) break;
      setProgress(`${count(sum.examined)} examined, ${text}`);
      if (sum.stopped !== null) throw new Error(`Stopped early: ${sum.stopped}`);
    }
    if (done > 0 && !order.dry_run) removed(id);
    return text;
  };
  const stop = (): void => {
    running.current?.abort();
    setProgress("");
  };

  return (
    <Action
      label={`${verb} ${isAll ? "all matches" : "message"}…`}
      title={`${verb} ${isAll ? "all matching messages, also those not shown" : "this message"}?`}
      {...(verb === "Delete" && { kind: "danger" })}
      {...(verb === "Delete" && isAll && { typed: queue })}
      disabled={disabled}
      run={run}
    >
      <p>{VERBS[verb].effect}</p>
      {verb === "Move" && <Field name="to" label="Destination queue" required />}
      {isAll && <Check name="dry" label="Dry run: only count them" />}
      <Progress text={progress} stop={stop} />
    </Action>
  );
}

/** Stops the run when its dialogue closes. */
function Progress({ text, stop }: { text: string; stop: () => void }) {
  const atClose = useRef(stop);
  useEffect(() => atClose.current, []);
  return <p role="status">{text}</p>;
}

export function Summary({ text, sum: { results, stopped } }: Outcome) {
  const isWhole =
    stopped === null && results.every(({ skipped, unverified }) => skipped === null && unverified !== true);
  return (
    <Notice kind={isWhole ? "info" : "warning"}>
      <p>
        {text} {stopped !== null && `Stopped early: ${stopped}`}
      </p>
      {results
        .filter(({ queue, skipped }) => queue !== null || skipped !== null)
        .map(({ queue, skipped, unverified, messages }, at) => (
          <p key={at}>
            {count(messages)}
            {queue !== null && (
              <>
                {" "}
                for <Name name={queue} />
              </>
            )}
            {skipped !== null && ` skipped: ${skipped}`}
            {skipped === null && unverified === true && UNVERIFIED}
          </p>
        ))}
    </Notice>
  );
}
