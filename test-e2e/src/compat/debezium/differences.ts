import type { ChangeRecord, Recording } from './reader.ts'
import { parseJson } from './recordings.ts'

/**
 * A difference between two connectors' records. Records of one topic that differ in the same field count as one
 * difference.
 */
export interface Difference {
  readonly capture: string
  /** The topic name without the connector's prefix, or `PREFIX` if the name is only the prefix. */
  readonly topic: string
  /**
   * The differing field, such as `value.payload.after.total`, or a kind of unmatched record, such as
   * `missing tombstone`.
   */
  readonly path: string
  /** The values of the first record that differs. */
  readonly debezium: string
  readonly millrace: string
  records: number
}

interface Parsed {
  readonly key: unknown
  readonly value: unknown
  readonly headers: unknown
  readonly partition: number
}

type Found = (path: string, debezium: unknown, millrace: unknown) => void

/** Fields that differ in every run: timestamps and the run ID. */
const TIMES = /^value\.payload\.(source\.)?ts_(ms|us|ns)$|^headers\.__debezium\.context\.runId\./
/**
 * Matches the fields that hold positions in the database's log. Their values cannot be compared, because they differ
 * between runs, and between snapshots that begin at different times.
 */
const POSITIONS = /^value\.payload\.(source\.(lsn|txId|xmin|sequence|file|pos|gtid|thread)|transaction\.id)$/
/** Fields that hold the time at which the script ran. */
const TIMES_OF_RUN = /^value\.payload\.(before|after)\.stamp_now$/
/** The ID field in the transaction metadata topic, which also differs between runs. */
const TRANSACTION_ID = /^(key|value)\.payload\.id$/
const ABSENT = 'absent'

export interface CompareOptions {
  /** Whether both connectors have read the same database. */
  readonly isSameRun: boolean
}

export function findDifferences(
  debezium: Recording,
  millrace: Recording,
  { isSameRun }: CompareOptions,
): readonly Difference[] {
  const found = new Map<string, Difference>()
  const { capture } = debezium
  const add = (topic: string, path: string, values: readonly unknown[]): void => {
    const known = found.get(`${topic} ${path}`)
    if (known !== undefined) known.records++
    else
      found.set(`${topic} ${path}`, {
        capture,
        topic,
        path,
        debezium: shown(values[0]),
        millrace: shown(values[1]),
        records: 1,
      })
  }
  if (debezium.failure !== null || millrace.failure !== null)
    add('', 'failure of the task', [debezium.failure ?? ABSENT, millrace.failure ?? ABSENT])
  const topics = new Set([...debezium.records, ...millrace.records].map(({ topic }) => topic))
  for (const topic of topics) {
    const name = topic === capture ? 'PREFIX' : topic.slice(capture.length + 1)
    const [theirs, ours] = [debezium, millrace].map(({ records }) => records.filter((record) => record.topic === topic))
    for (const [their, our] of paired(theirs ?? [], ours ?? []))
      if (our === null) add(name, `missing ${operationOf(their!)}`, [identityOf(their!), ABSENT])
      else if (their === null) add(name, `additional ${operationOf(our)}`, [ABSENT, identityOf(our)])
      else
        compare('', parsed(their), parsed(our), (path, ...values) => {
          const isOfSnapshot = /"op":"r"|"ddl":/.test(their.value ?? '')
          const isIgnored =
            TIMES.test(path) ||
            (isPosition(topic, path) && (!isSameRun || isOfSnapshot)) ||
            (!isSameRun && TIMES_OF_RUN.test(path))
          if (!isIgnored || typeof values[0] !== typeof values[1]) add(name, path, values)
        })
  }
  return [...found.values()]
}

function isPosition(topic: string, path: string): boolean {
  return POSITIONS.test(path) || (topic.endsWith('.transaction') && TRANSACTION_ID.test(path))
}

function compare(path: string, debezium: unknown, millrace: unknown, found: Found): void {
  if (debezium === millrace) return
  const [theirs, ours] = [entriesOf(debezium), entriesOf(millrace)]
  if (theirs === null || ours === null || Array.isArray(debezium) !== Array.isArray(millrace))
    return found(path, debezium, millrace)
  const order = [...theirs.keys()].filter((name) => ours.has(name)).join()
  if (Array.isArray(debezium) && order !== [...ours.keys()].filter((name) => theirs.has(name)).join())
    found(`${path} order`, order, [...ours.keys()].join())
  for (const name of new Set([...theirs.keys(), ...ours.keys()])) {
    const inner = path === '' ? name : `${path}.${name}`
    if (!theirs.has(name)) found(inner, ABSENT, ours.get(name))
    else if (!ours.has(name)) found(inner, theirs.get(name), ABSENT)
    else compare(inner, theirs.get(name), ours.get(name), found)
  }
}

/**
 * Returns a value's children by name, or null for a scalar. Schema fields and headers are keyed by name rather than
 * position.
 */
function entriesOf(value: unknown): ReadonlyMap<string, unknown> | null {
  if (typeof value !== 'object' || value === null) return null
  if (!Array.isArray(value)) return new Map(Object.entries(value))
  return new Map(
    value.map((item: unknown, at) => {
      const { field, key } = (item ?? {}) as { readonly field?: string; readonly key?: string }
      return [field ?? key ?? String(at), item]
    }),
  )
}

function parsed({ key, value, headers, partition }: ChangeRecord): Parsed {
  return {
    key: key === null ? null : parseJson(key),
    value: value === null ? null : parseJson(value),
    headers: headers.map((header) => ({ ...header, value: header.value === null ? null : parseJson(header.value) })),
    partition,
  }
}

/**
 * Returns the key that pairs a record with its counterpart from the other connector. A row change is identified by its
 * operation and key, and a schema change by its DDL. A transaction record is identified by its event count, because
 * transaction IDs differ between runs.
 */
function identityOf({ key, value }: ChangeRecord): string {
  if (value === null) return `tombstone ${payloadOf(key)}`
  const { payload = {} } = JSON.parse(value) as {
    payload?: { op?: string; status?: string; event_count?: number; ddl?: string }
  }
  if (payload.ddl !== undefined) return payload.ddl.replace(/\s*\*\/$/, '')
  if (payload.status !== undefined)
    return `${payload.status} of a transaction with ${payload.event_count ?? 'its'} events`
  return `${payload.op ?? 'other'} ${payloadOf(key)}`
}

function operationOf(record: ChangeRecord): string {
  return identityOf(record).split(' ')[0] ?? ''
}

function payloadOf(key: string | null): string {
  const { payload = null } = JSON.parse(key ?? '{}') as { payload?: unknown }
  return JSON.stringify(payload)
}

/** Pairs the records of a topic by the longest common sequence of operations and keys. */
function paired(
  debezium: readonly ChangeRecord[],
  millrace: readonly ChangeRecord[],
): readonly (readonly [ChangeRecord | null, ChangeRecord | null])[] {
  const [theirs, ours] = [debezium.map(identityOf), millrace.map(identityOf)]
  const lengths = theirs.map(() => ours.map(() => 0))
  const lengthAt = (one: number, other: number): number => lengths[one]?.[other] ?? 0
  for (let one = theirs.length - 1; one >= 0; one--)
    for (let other = ours.length - 1; other >= 0; other--)
      lengths[one]![other] =
        theirs[one] === ours[other]
          ? 1 + lengthAt(one + 1, other + 1)
          : Math.max(lengthAt(one + 1, other), lengthAt(one, other + 1))
  const pairs: (readonly [ChangeRecord | null, ChangeRecord | null])[] = []
  let [one, other] = [0, 0]
  while (one < theirs.length || other < ours.length)
    if (one < theirs.length && other < ours.length && theirs[one] === ours[other])
      pairs.push([debezium[one++]!, millrace[other++]!])
    else if (other >= ours.length || (one < theirs.length && lengthAt(one + 1, other) >= lengthAt(one, other + 1)))
      pairs.push([debezium[one++]!, null])
    else pairs.push([null, millrace[other++]!])
  return pairs
}

function shown(value: unknown): string {
  if (typeof value === 'string' || typeof value === 'bigint') return String(value)
  return JSON.stringify(value, (_name, inner: unknown) => (typeof inner === 'bigint' ? String(inner) : inner)) ?? ABSENT
}
