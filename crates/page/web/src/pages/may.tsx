/** The permission tester: may this user do that? */

import { useState } from "preact/hooks";
import { request } from "../core/client";
import { here } from "../core/router";
import { administrates, me } from "../core/user";
import { Form } from "../ui/action";
import { Choice, Field } from "../ui/field";
import { Name } from "../ui/name";
import { Notice } from "../ui/notice";
import { VhostField } from "../ui/vhosts";

interface Answer {
  user: string;
  name: string;
  configure: Right | null;
  write: Right;
  read: Right;
}

interface Right {
  allowed: boolean;
  pattern: string | null;
  text: string;
}

export function May() {
  return (
    <>
      <h1>Test permissions</h1>
      <p>Check what a user is allowed to do. The queue or exchange does not have to exist.</p>
      <Tester />
    </>
  );
}

export function Tester({ user }: { user?: string }) {
  const [kind, setKind] = useState("queue");
  const [answer, setAnswer] = useState<Answer>();
  const [error, setError] = useState<string>();

  const test = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault();
    if (!(event.currentTarget instanceof HTMLFormElement)) return;
    const form = new Form(new FormData(event.currentTarget));
    const body = {
      user: user ?? form.text("user"),
      vhost: form.text("vhost"),
      kind,
      name: form.text("name"),
      ...(kind === "topic" ? { routing_key: form.text("key") } : {}),
    };
    try {
      setAnswer(await request<Answer>("quorate/may", { method: "POST", body }));
      setError(undefined);
    } catch (failure) {
      setAnswer(undefined);
      setError(failure instanceof Error ? failure.message : String(failure));
    }
  };

  return (
    <section class="card">
      <form class="line" onSubmit={(event) => void test(event)}>
        {user === undefined &&
          (administrates() ? (
            <Field name="user" label="User" value={here.value.query.get("user") ?? me.value?.name} required />
          ) : (
            <input type="hidden" name="user" value={me.value?.name} />
          ))}
        <VhostField />
        <Choice
          name="kind"
          label="Resource type"
          options={[
            ["queue", "a queue"],
            ["exchange", "an exchange"],
            ["topic", "a topic exchange and key"],
          ]}
          onChange={setKind}
        />
        <Field name="name" label="Resource name" />
        {kind === "topic" && <Field name="key" label="Routing key" />}
        <button type="submit" class="primary">
          Test
        </button>
      </form>
      {error !== undefined && <Notice kind="error">{error}</Notice>}
      {answer !== undefined && (
        <ul class="rights" aria-live="polite">
          {answer.configure !== null && <Line what="declare and delete" right={answer.configure} answer={answer} />}
          <Line what={kind === "queue" ? "bind the queue" : "publish to"} right={answer.write} answer={answer} />
          <Line what={kind === "queue" ? "consume from" : "bind from"} right={answer.read} answer={answer} />
        </ul>
      )}
    </section>
  );
}

function Line({ what, right, answer }: { what: string; right: Right; answer: Answer }) {
  return (
    <li class={right.allowed ? "good" : "error"}>
      <b>
        {right.allowed ? "✓" : "✗"} <Name name={answer.user} /> {right.allowed ? "may" : "may not"} {what}{" "}
        <Name name={answer.name} empty="the default exchange" />
      </b>
      <small>
        <Name name={right.text} />
      </small>
    </li>
  );
}
