/** The API's documents, as far as the page reads them. What a node may leave out is optional. */

import type { Details } from "./samples";

export type MessageStats = Partial<Record<`${string}_details`, Details>>;

export interface Overview {
  cluster_name: string;
  node: string;
  product_version?: string;
  rabbitmq_version: string;
  message_stats?: MessageStats;
  /** Counts the messages that streams retain as ready. */
  queue_totals?: Totals;
  /** The same without streams. */
  backlog?: Totals;
  object_totals: Partial<Record<"connections" | "channels" | "queues" | "exchanges" | "consumers", number>>;
  alarms?: string[];
}

export interface Totals {
  messages?: number;
  messages_ready?: number;
  messages_unacknowledged?: number;
  messages_details?: Details;
  messages_ready_details?: Details;
  messages_unacknowledged_details?: Details;
}

export interface Node {
  name: string;
  running: boolean;
  being_drained?: boolean;
  uptime?: number;
  mem_used?: number;
  mem_limit?: number;
  mem_alarm?: boolean;
  disk_free?: number;
  disk_free_limit?: number;
  disk_free_alarm?: boolean;
  disk_free_details?: Details;
  product_version?: string;
  fd_used?: number;
  fd_total?: number;
}

export interface Cluster {
  node: string;
  nodes: Member[];
  groups: Group[];
  waiting: string | null;
  lost_majority?: LostMajority;
}

/** The groups for which the answering node cannot reach a majority. */
export interface LostMajority {
  groups: number[];
  missing: string[];
  refused: string;
}

export interface Member {
  id: number;
  name: string;
  address: string;
  zone?: string;
  live: boolean;
  state: "joining" | "up" | "draining" | "leaving";
  replicas: number;
  leads: number[];
}

export interface Group {
  id: number;
  leader: string | null;
  members: string[];
  wanted: string[];
}

/** The move of a queue to another group. */
export interface Move {
  from: number;
  to: number;
  phase: string;
  failures: number;
  error: string | null;
}

export interface Queue extends Totals {
  role?: "mqtt-state";
  name: string;
  vhost: string;
  type: string;
  state?: string;
  durable: boolean;
  auto_delete: boolean;
  exclusive: boolean;
  arguments: Record<string, unknown>;
  policy?: string | null;
  operator_policy?: string | null;
  effective_policy_definition?: Record<string, unknown> | null;
  group?: number;
  group_size?: number;
  move?: Move;
  consumers?: number;
  message_bytes?: number;
  message_stats?: MessageStats;
  leader?: string | null;
  members?: string[];
  online?: string[];
  consumer_details?: Consumer[];
  head_message_timestamp?: number | null;
  messages_delayed?: number;
  messages_dlx?: number;
  /** Those of `messages_dlx` that have nowhere to go. */
  messages_parked?: number;
  message_fates?: { published: number; consumed: number; held: number; discarded: Record<string, number> };
  /** In seconds. */
  head_message_age?: number | null;
  paused?: boolean;
  idle_since?: string;
  memory?: number;
  /** Of a stream. */
  first_offset?: number;
  next_offset?: number;
}

/** What publishers and consumers of the stream protocol have in common. */
export interface StreamClient {
  queue: { name: string; vhost: string };
  connection_details: { name: string; user: string };
}

export interface StreamPublisher extends StreamClient {
  publisher_id: number;
  reference: string;
  published: number;
  confirmed: number;
}

export interface StreamConsumer extends StreamClient {
  subscription_id: number;
  activity_status: string;
  offset?: number | null;
  offset_lag?: number;
  properties: Record<string, string>;
}

/** A consumer's stored offset, or a named publisher's last publishing id. */
export interface Tracked {
  /** Null for an entry that an older version stored under the `hash` of its name. */
  name: string | null;
  hash?: string;
  offset?: number;
  offset_lag?: number;
  publishing_id?: number;
}

export interface PageOf<T> {
  total_count: number;
  filtered_count: number;
  page: number;
  page_count: number;
  items: T[];
}

export interface Consumer {
  consumer_tag: string;
  /** Missing on a node of a release that has only AMQP 0-9-1. */
  protocol?: string;
  queue: { name: string; vhost: string };
  ack_required: boolean;
  exclusive: boolean;
  active?: boolean;
  activity_status?: string;
  prefetch_count: number;
  messages_unacknowledged?: number;
  /** Of a consumer of a stream. */
  offset?: number | null;
  offset_lag?: number;
  arguments?: Record<string, unknown>;
  channel_details: {
    name?: string;
    number?: number;
    user?: string;
    connection_name?: string;
    peer_host?: string;
    peer_port?: number;
  };
}

export interface Binding {
  source: string;
  vhost: string;
  destination: string;
  destination_type: "queue" | "exchange";
  routing_key: string;
  arguments: Record<string, unknown>;
  properties_key: string;
}

export interface Exchange {
  name: string;
  vhost: string;
  type: string;
  durable: boolean;
  auto_delete: boolean;
  internal: boolean;
  arguments: Record<string, unknown>;
  messages_delayed?: number;
  policy?: string | null;
  message_stats?: MessageStats;
}

export interface Connection {
  name: string;
  user_provided_name?: string | null;
  container_id?: string;
  vhost: string;
  user: string;
  node: string;
  state: string;
  blocked_reason?: string;
  protocol: string;
  ssl: boolean;
  ssl_protocol?: string | null;
  ssl_cipher?: string | null;
  auth_mechanism?: string;
  connected_at: number;
  /** The end of a link in this cluster is `direct`: it has no socket. */
  type: "network" | "direct";
  channels: number;
  channel_max?: number;
  frame_max?: number;
  timeout?: number;
  recv_oct?: number;
  send_oct?: number;
  recv_oct_details?: Details;
  send_oct_details?: Details;
  client_properties?: Record<string, unknown>;
}

/** A session of AMQP 1.0. */
export interface Session {
  channel_number: number;
  remote_incoming_window: number;
  outgoing_unsettled_deliveries: number;
  incoming_links: IncomingLink[];
  outgoing_links: OutgoingLink[];
}

export interface SessionLink {
  handle: number;
  link_name: string;
  delivery_count: number;
  credit: number;
}

export interface IncomingLink extends SessionLink {
  target_address: string | null;
  snd_settle_mode: string;
  unconfirmed_messages: number;
}

export interface OutgoingLink extends SessionLink {
  source_address: string | null;
  queue_name: string;
  send_settled: boolean;
  unsettled_deliveries: number;
  filter: LinkFilter[];
}

export interface LinkFilter {
  name: string;
  value: string;
}

export interface Channel {
  name: string;
  number: number;
  vhost: string;
  user: string;
  node: string;
  state?: string;
  confirm: boolean;
  transactional: boolean;
  prefetch_count: number;
  global_prefetch_count?: number;
  consumer_count: number;
  messages_unacknowledged: number;
  messages_unconfirmed?: number;
  message_stats?: MessageStats;
  connection_details?: { name: string };
  consumer_details?: Consumer[];
}

export interface Vhost extends Totals {
  name: string;
  description?: string;
  tags?: string[];
  default_queue_type?: string;
  tracing?: boolean;
  protected_from_deletion?: boolean;
  backlog?: Totals;
  message_stats?: MessageStats;
}

export interface User {
  name: string;
  tags: string[] | string;
  password_hash?: string;
  limits?: Record<string, number>;
}

export interface Permission {
  user: string;
  vhost: string;
  configure: string;
  write: string;
  read: string;
}

export interface TopicPermission {
  user: string;
  vhost: string;
  exchange: string;
  write: string;
  read: string;
}

export interface Policy {
  name: string;
  vhost: string;
  pattern: string;
  "apply-to": string;
  priority: number;
  definition: Record<string, unknown>;
}

export interface LinkEnd {
  uri: string;
  queue?: string;
  exchange?: string;
  address?: string;
}

/** A shovel or a federation link. */
export interface LinkStatus {
  vhost: string;
  id: string;
  kind: "shovel" | "exchange" | "queue";
  name: string;
  upstream: string | null;
  source: LinkEnd | null;
  destination: LinkEnd | null;
  node: string;
  state: "starting" | "running" | "blocked" | "failed" | "stopped";
  reason: string | null;
  forwarded: number;
  pending: number;
}

export interface Parameter {
  vhost: string;
  name: string;
  value: Record<string, unknown>;
}
