/** Searches a queue, and returns, moves or deletes the messages that match. */

import { useEffect, useRef, useState } from "preact/hooks";
import type { Queue } from "../core/documents";
import { count, plural, time } from "../core/format";
import { type Findings, search } from "../core/search";
import { path } from "../core/url";
import { Badge } from "../ui/facts";
import { QueueLink } from "../ui/name";
import { Notice } from "../ui/notice";
import { MessageCard } from "./messages";
import { Change, type Outcome, Summary } from "./search-actions";

export function Search({ queue: { vhost, name }, changed }: { queue: Queue; changed: () => void }) {
  const base = path`quorate/queues/${vhost}/${name}/messages`;
  const [selector, setSelector] = useState("");
  const [onlyParked, setOnlyParked] = useState(false);
  const scope = onlyParked ? ({ parked: true } as const) : {};
  const [findings, setFindings] = useState<Findings>();
  const [outcome, setOutcome] = useState<Outcome>();
  const [error, setError] = useState<string>();
  const [isBusy, setBusy] = useState(false);
  const running = useRef<AbortController>(null);
  useEffect(() => () => running.current?.abort(), []);

  const find = async (before: Findings): Promise<void> => {
    running.current = new AbortController();
    const { signal } = running.current;
    setBusy(true);
    setError(undefined);
    try {
      for await (const sum of search(base, before)) {
        setFindings(sum);
        if (signal.aborted) break;
      }
    } catch (failure) {
      setError(failure instanceof Error ? failure.message : String(failure));
    }
    setBusy(false);
  };
  const removed = (id: string | undefined): void => {
    setFindings((old) =>
      old === undefined || id === undefined
        ? undefined
        : { ...old, messages: old.messages.filter((one) => one.id !== id) },
    );
    changed();
  };
  // An edited selector is not that of the messages shown.
  const common = {
    base,
    queue: name,
    selector,
    ...scope,
    disabled: isBusy || selector !== findings?.selector || scope.parked !== findings.parked,
    report: setOutcome,
    removed,
  };

  return (
    <section aria-label="Find messages">
      <h2>Find, return, move or delete messages</h2>
      <form
        class="tools"
        onSubmit={(event) => {
          event.preventDefault();
          setFindings(undefined);
          setOutcome(undefined);
          void find({ selector, ...scope, messages: [], examined: 0 });
        }}
      >
        <input
          aria-label="Selector"
          placeholder="tenant = 'acme'"
          size={32}
          spellcheck={false}
          value={selector}
          onInput={(event) => setSelector(event.currentTarget.value)}
        />
        <label>
          <input
            type="checkbox"
            checked={onlyParked}
            onChange={(event) => setOnlyParked(event.currentTarget.checked)}
          />{" "}
          Only parked
        </label>
        <button type="submit" disabled={isBusy}>
          Find
        </button>
        {isBusy && (
          <button type="button" onClick={() => running.current?.abort()}>
            Stop
          </button>
        )}
        <span class="quiet">A JMS selector on headers. Leave it empty for all ready, delayed and parked messages.</span>
      </form>
      {error !== undefined && <Notice kind="error">{error}</Notice>}
      {outcome !== undefined && <Summary {...outcome} />}
      {findings !== undefined && (
        <>
          <p role="status">
            {count(findings.messages.length)} found in {plural(findings.examined, "message")}
            {findings.next === null ? "." : " so far."}
          </p>
          {findings.messages.length > 0 && (
            <div class="tools">
              <Change {...common} verb="Return" />
              <Change {...common} verb="Move" />
              <Change {...common} verb="Delete" />
            </div>
          )}
          <ol class="messages">
            {findings.messages.map((message, at) => (
              <MessageCard key={message.id} message={message} number={at + 1} vhost={vhost} queue={name}>
                <div class="tools">
                  {message.origin !== null && <Change {...common} verb="Return" id={message.id} />}
                  <Change {...common} verb="Move" id={message.id} />
                  <Change {...common} verb="Delete" id={message.id} />
                  {message.parked !== undefined && (
                    <Badge>
                      parked: {message.parked.reason.replace("_", " ")}, {message.parked.cause.replace("_", " ")}
                    </Badge>
                  )}
                  {message.origin !== null && message.parked === undefined && (
                    <span>
                      Dead letter from <QueueLink vhost={vhost} name={message.origin} />
                    </span>
                  )}
                  {message.origin_unverified === true && <Badge>origin unverified</Badge>}
                  {message.delayed_until !== null && <Badge>delayed until {time(message.delayed_until)}</Badge>}
                </div>
              </MessageCard>
            ))}
          </ol>
          {findings.next !== null && (
            <button type="button" disabled={isBusy} onClick={() => void find(findings)}>
              Find more
            </button>
          )}
        </>
      )}
    </section>
  );
}
