import type { ByteReader } from './byte-reader.ts'
import { type JsonNode, readJson } from './json.ts'

const REPLACE = 0
const INSERT = 1

/** Applies JSON diffs to the previous value. MySQL logs such diffs with `binlog_row_value_options=PARTIAL_JSON`. */
export function applyJsonDiffs(before: JsonNode, diffs: ByteReader): JsonNode {
  const copy = structuredClone(before)
  // Wrap the root in an array, so that a diff with the path `$` can replace the whole value.
  const root: JsonNode[] = [copy]
  while (diffs.remaining > 0) {
    const operation = diffs.u8()
    const steps = parsePath(diffs.text(diffs.lengthEncoded()))
    const value = operation === REPLACE || operation === INSERT ? readJson(diffs.slice(diffs.lengthEncoded())) : null
    change(root, steps, { operation, value })
  }
  return root[0] as JsonNode
}

type Step = string | number

/** Splits a JSON path into steps. For example, `$.a[1]."b c"` becomes `a`, `1` and `b c`. */
function parsePath(path: string): readonly Step[] {
  return Array.from(path.matchAll(/\[(\d+)\]|\.("(?:[^"\\]|\\.)*"|[^.[]+)/g), ([, index, name = '']) => {
    if (index !== undefined) return Number(index)
    return name.startsWith('"') ? (JSON.parse(name) as string) : name
  })
}

function change(
  root: JsonNode[],
  steps: readonly Step[],
  { operation, value }: { readonly operation: number; readonly value: JsonNode | null },
): void {
  let parent: JsonNode = root
  const path: readonly Step[] = [0, ...steps]
  for (const step of path.slice(0, -1)) parent = getChild(parent, step)
  const last = path.at(-1) ?? 0
  if (Array.isArray(parent) && typeof last === 'number') {
    if (value === null) parent.splice(last, 1)
    else parent.splice(last, operation === REPLACE ? 1 : 0, value)
  } else if (parent instanceof Map && typeof last === 'string') {
    if (value === null) parent.delete(last)
    else if (parent.has(last)) parent.set(last, value)
    else insert(parent, last, value)
  } else throw mismatchError(path)
}

function getChild(parent: JsonNode, step: Step): JsonNode {
  const child = Array.isArray(parent)
    ? parent[step as number]
    : parent instanceof Map
      ? parent.get(String(step))
      : undefined
  if (child === undefined) throw mismatchError([step])
  return child
}

function mismatchError(path: readonly Step[]): Error {
  return new Error(`A partial update of a JSON value does not apply to the previous value, at ${path.join('.')}.`)
}

/** Inserts a key in MySQL's order: by length, then by bytes. */
function insert(object: Map<string, JsonNode>, key: string, value: JsonNode): void {
  const entries = [...object, [key, value] as const].toSorted(([a], [b]) => {
    const [one, other] = [Buffer.from(a), Buffer.from(b)]
    return one.length - other.length || Buffer.compare(one, other)
  })
  object.clear()
  for (const [name, own] of entries) object.set(name, own)
}
