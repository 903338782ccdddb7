// Compares this library's results with the recorded results of Kafka Streams for the same input.
import { testDriver } from '@millrace/streams'
import { topology } from './topologies.ts'

export interface Recording {
  readonly in: readonly (readonly [topic: string, key: string, value: number | null, time: number])[]
  readonly out: readonly Result[]
}

type Result = readonly [key: string, value: string | null, time: number]

interface Rule {
  /** Normalizes results for comparison. */
  readonly form: (results: readonly Result[]) => readonly string[]
  /** Leaves out results that only Kafka Streams has. docs/streams/from-kafka-streams.md has the reasons. */
  readonly without?: (results: readonly Result[], records: Recording['in']) => readonly Result[]
  /**
   * Filters out the results in which Millrace intentionally differs from Kafka Streams. It is applied to the output of
   * both. docs/streams/from-kafka-streams.md explains the differences.
   */
  readonly except?: (results: readonly Result[], records: Recording['in']) => readonly Result[]
}

const asText = ([key, value]: Result): string => `${key} ${value}`

/** The last result of each key, without deleted ones. */
function latest(results: readonly Result[]): Result[] {
  const entries = new Map<string, Result>()
  for (const result of results) {
    if (result[1] === null) entries.delete(result[0])
    else entries.set(result[0], result)
  }
  return [...entries.values()]
}

const each: Rule = { form: (results) => results.map((result) => result.join(' ')) }
const anyOrder: Rule = { form: (results) => results.map(asText).sort() }
const lastOfKey: Rule = { form: (results) => latest(results).map(asText).sort() }

/** The window in the key of a result. */
function windowOf([name]: Result): { readonly key: string; readonly start: number; readonly end: number } {
  const [key = '', start, end] = name.split(/[@-]/)
  return { key, start: Number(start), end: Number(end) }
}

/**
 * Removes session results that lie within a larger session. Kafka Streams does not retract the result of an ended
 * session when a late record merges it into another.
 */
function withoutStaleSessions(results: readonly Result[]): Result[] {
  const sessions = latest(results).map((result) => ({ result, ...windowOf(result) }))
  const ends = new Map<string, number>()
  return sessions
    .sort((a, b) => a.start - b.start || b.end - a.end)
    .filter(({ key, end }) => {
      if (end <= (ends.get(key) ?? -Infinity)) return false
      ends.set(key, end)
      return true
    })
    .map(({ result }) => result)
}

const SLIDE_MS = 10_000
const GRACE_MS = 30_000

/**
 * Removes the results of sliding windows that a partly late record affects. A record is partly late if the window that
 * ends at it has closed, but later windows that contain it are still open. Millrace counts the record in those open
 * windows. Kafka Streams does not, and also omits the window that starts just after the record.
 */
function withoutHalfLate(results: readonly Result[], records: Recording['in']): Result[] {
  let latest = -Infinity
  const halfLate = records.filter(([, , , time]) => {
    latest = Math.max(latest, time)
    const closed = latest - GRACE_MS
    return time < closed && time + SLIDE_MS >= closed
  })
  const times = timesBy(halfLate, ([, key]) => key)
  return results.filter((result) => {
    const { key, start, end } = windowOf(result)
    const own = times.get(key) ?? []
    return (own[firstFrom(own, start - 1)] ?? Infinity) > end
  })
}

const WITHIN_MS = 3000

/**
 * Removes outer join results that report a record as unmatched although it has a match. Kafka Streams emits such a
 * result immediately for an out-of-order record, ignoring the grace period, and emits the joined result later. Millrace
 * waits, and emits only the joined result.
 */
function withoutPremature(results: readonly Result[], records: Recording['in']): Result[] {
  const times = timesBy(records, ([topic, key]) => `${topic} ${key}`)
  return results.filter(([key, value, time]) => {
    const [left, right] = value?.split('+') ?? []
    if (left !== 'null' && right !== 'null') return true
    const others = times.get(`${left === 'null' ? 'a' : 'b'} ${key}`) ?? []
    return (others[firstFrom(others, time - WITHIN_MS)] ?? Infinity) > time + WITHIN_MS
  })
}

/** Returns the sorted record timestamps, grouped by `nameOf`. */
function timesBy(
  records: Recording['in'],
  nameOf: (record: Recording['in'][number]) => string,
): ReadonlyMap<string, readonly number[]> {
  const groups = Map.groupBy(records, nameOf)
  return new Map(Array.from(groups, ([name, group]) => [name, group.map(([, , , time]) => time).sort((a, b) => a - b)]))
}

/** The index of the first number that is not below `min`. */
function firstFrom(sorted: readonly number[], min: number): number {
  let [low, high] = [0, sorted.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if ((sorted[middle] as number) < min) low = middle + 1
    else high = middle
  }
  return low
}

/** The comparison rule for each topology. */
export const RULES: Readonly<Record<string, Rule>> = {
  count: each,
  're-keyed sum': each,
  're-grouped table': each,
  'stream-table join': each,
  'inner join': each,
  tumbling: lastOfKey,
  hopping: lastOfKey,
  sliding: { ...lastOfKey, except: withoutHalfLate },
  'table-table join': each,
  'foreign-key join': anyOrder,
  session: { ...lastOfKey, without: withoutStaleSessions },
  suppressed: anyOrder,
  'left join': { ...anyOrder, without: withoutPremature },
  'outer join': { ...anyOrder, without: withoutPremature },
}

/** Returns the results of Millrace and of Kafka Streams, normalized for comparison. */
export function compare(
  name: string,
  recording: Recording,
): { readonly ours: readonly string[]; readonly theirs: readonly string[] } {
  const rule = RULES[name]
  if (rule === undefined) throw new Error(`there is no rule for ${name}`)
  const form = (results: readonly Result[]): readonly string[] =>
    rule.form(rule.except?.(results, recording.in) ?? results)
  const theirs = rule.without?.(recording.out, recording.in) ?? recording.out
  return { ours: form(resultsOf(name, recording)), theirs: form(theirs) }
}

function resultsOf(name: string, { in: records }: Recording): Result[] {
  const driver = testDriver(topology(name))
  for (const [topic, key, value, timestamp] of records) driver.topic(topic).send({ key, value, timestamp })
  const results = driver.topic<string, string>('out').read()
  return results.map(({ key, value, timestamp }) => [key ?? '', value, timestamp])
}
