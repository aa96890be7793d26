/** Publishes a message, to an exchange or straight to a queue. */

import { request } from "../core/client";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Area, Check, Field, Values } from "../ui/field";

const PROPERTIES = {
  content_type: "text",
  content_encoding: "text",
  correlation_id: "text",
  message_id: "text",
  reply_to: "text",
  type: "text",
  app_id: "text",
  expiration: "text",
  priority: "number",
  timestamp: "number",
} as const;

interface PublishProps {
  vhost: string;
  /** The name in paths: the default exchange is `amq.default`. */
  exchange: string;
  /** The routing key, where it is given. */
  routingKey?: string;
  done: () => void;
}

export function Publish({ vhost, exchange, routingKey, done }: PublishProps) {
  return (
    <Action
      label="Publish…"
      title="Publish a message"
      kind="primary"
      run={async (form) => {
        const properties = {
          ...form.json("properties"),
          headers: form.json("headers"),
          delivery_mode: form.has("persistent") ? 2 : 1,
        };
        const body = {
          routing_key: routingKey ?? form.text("key"),
          properties,
          payload: form.text("payload"),
          payload_encoding: "string",
        };
        const { routed } = await request<{ routed: boolean }>(path`exchanges/${vhost}/${exchange}/publish`, {
          method: "POST",
          body,
        });
        if (!routed) throw new Error("The message was dropped: no queue matches this routing key and these headers.");
        return "Message published.";
      }}
      done={done}
    >
      {routingKey === undefined && <Field name="key" label="Routing key" />}
      <Area name="payload" label="Message" />
      <Check name="persistent" label="Persistent" checked />
      <details>
        <summary>Headers and properties</summary>
        <Values name="headers" label="Headers" />
        <Values name="properties" label="Properties" known={PROPERTIES} />
      </details>
    </Action>
  );
}
