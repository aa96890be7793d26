/** A picture of exchanges and queues, and of the ways between them. */

import { arrange, BOX } from "../core/graph";
import { visible } from "./name";

export interface GraphNode {
  id: number;
  level: number;
  kind: "exchange" | "queue";
  name: string;
  /** The second line. */
  detail: string;
  href?: string | undefined;
  state?: "good" | "warning" | "error" | "faint" | "current" | undefined;
}

export interface GraphEdge {
  from: number;
  to: number;
  label: string;
  /** Told when the line is pointed at. */
  why?: string | undefined;
  isFaint?: boolean;
}

/** How much fits into a box and onto a line, in narrow characters. */
const NAME_MAX = 18;
const DETAIL_MAX = 28;
const LABEL_MAX = 15;

/** SVG does not break lines: what is too long for its place is cut, and told whole when pointed at. */
function cut(name: string, most: number): string {
  let [shown, width] = ["", 0];
  for (const character of visible(name)) {
    // Those of East Asia, and pictures, are about twice as wide.
    width += (character.codePointAt(0) ?? 0) >= 0x1100 ? 2 : 1;
    if (width > most) return `${shown}…`;
    shown += character;
  }
  return shown;
}

export function Graph({
  label,
  nodes,
  edges,
}: {
  label: string;
  nodes: readonly GraphNode[];
  edges: readonly GraphEdge[];
}) {
  const { width, height, at } = arrange(nodes, edges);
  return (
    <div class="scroll graph" tabIndex={0} role="region" aria-label={label}>
      <svg width={width} height={height} viewBox={`0 0 ${width} ${height}`} role="group" aria-label={label}>
        {joined(edges).map((edge) => {
          const [from, to] = [at.get(edge.from), at.get(edge.to)];
          return (
            from !== undefined &&
            to !== undefined && <Edge key={`${edge.from} ${edge.to}`} edge={edge} from={from} to={to} />
          );
        })}
        {nodes.map((node) => {
          const place = at.get(node.id);
          return place !== undefined && <Node key={node.id} node={node} at={place} />;
        })}
      </svg>
    </div>
  );
}

/** Several bindings between the same two are one line. */
function joined(edges: readonly GraphEdge[]): (GraphEdge & { count: number })[] {
  const lines = new Map<string, GraphEdge & { count: number }>();
  for (const edge of edges) {
    const key = `${edge.from} ${edge.to}`;
    const line = lines.get(key);
    if (line === undefined) lines.set(key, { ...edge, count: 1 });
    else
      lines.set(key, { ...line, count: line.count + 1, why: `${line.why ?? line.label}\n${edge.why ?? edge.label}` });
  }
  return [...lines.values()];
}

type Point = readonly [x: number, y: number];

function Edge({ edge, from, to }: { edge: GraphEdge & { count: number }; from: Point; to: Point }) {
  const [startX, startY] = [from[0] + BOX.width, from[1] + BOX.height / 2];
  const [endX, endY] = [to[0], to[1] + BOX.height / 2];
  // A way back, such as that of dead letters, goes round below the boxes.
  const isBack = endX <= startX;
  const bend = isBack ? 60 : (endX - startX) / 2;
  const [middleX, middleY] = [(startX + endX) / 2, (startY + endY) / 2];
  const label = edge.count > 1 ? `${cut(edge.label, LABEL_MAX - 4)} +${edge.count - 1}` : cut(edge.label, LABEL_MAX);
  const way = `M${startX} ${startY}C${startX + bend} ${startY + (isBack ? 50 : 0)} ${endX - bend} ${endY + (isBack ? 50 : 0)} ${endX} ${endY}`;
  return (
    <g class={edge.isFaint === true ? "edge faint" : "edge"}>
      <title>{visible(edge.why ?? edge.label)}</title>
      <path d={way} />
      <path class="tip" d={`M${endX - 7} ${endY - 4}L${endX} ${endY}L${endX - 7} ${endY + 4}`} />
      {label !== "" && (
        <text x={middleX} y={middleY + (isBack ? 46 : -5)} text-anchor="middle">
          {label}
        </text>
      )}
    </g>
  );
}

function Node({ node, at: [x, y] }: { node: GraphNode; at: Point }) {
  const shape = (
    <g class={`box ${node.kind} ${node.state ?? ""}`} transform={`translate(${x} ${y})`}>
      <title>{`${visible(node.name)}\n${node.detail}`}</title>
      <rect width={BOX.width} height={BOX.height} rx={node.kind === "exchange" ? BOX.height / 2 : 5} />
      <text x={BOX.width / 2} y={19} text-anchor="middle" class="title">
        {cut(node.name, NAME_MAX)}
      </text>
      <text x={BOX.width / 2} y={35} text-anchor="middle" class="detail">
        {cut(node.detail, DETAIL_MAX)}
      </text>
    </g>
  );
  return node.href === undefined ? shape : <a href={node.href}>{shape}</a>;
}
