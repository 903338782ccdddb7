import { bySimilarity, estimateRecords, MillraceError, nearestName } from '@millrace/base'
import { AuthorizationError, type Client } from '@millrace/client'
import { parseTime } from '../comparing/times.ts'
import type { Engine } from '../engine/engine.ts'
import type { Uses } from '../engine/messages.ts'
import { type OffsetRange, resolveRanges } from '../reading/ranges.ts'
import type { QueryBounds } from './bounds.ts'
import { latestStart, type Pushdown, planPushdown } from './pushdown.ts'

/** The part of a topic that a query reads. */
export interface TopicPlan {
  readonly topic: string
  readonly topicId: string
  readonly pushdown: Pushdown
  readonly ranges: readonly OffsetRange[]
  /** The end offset of each range's partition, including records of open transactions. */
  readonly written: readonly (number | null)[]
  /** The total number of offsets in the selected partitions. */
  readonly ofRecords: number
  /** The topic's partition count, including partitions that are not read. */
  readonly ofPartitions: number
  readonly maxRecords: number
  readonly isFromStart: boolean
  /** The earliest timestamp within `sinceMs`. Records that arrived late can be older, although they are in `ranges`. */
  readonly oldestMs: number
  /** Whether the bounds leave out partitions or offsets. */
  readonly isPartial: boolean
}

export interface QueryPlan {
  readonly sql: string
  readonly uses: Uses
  /** Whether what cannot be decoded counts as null in every topic, instead of failing the query. */
  readonly skipUndecodable: boolean
  readonly topics: readonly TopicPlan[]
}

/**
 * Determines the topics and ranges that a statement reads, and creates their tables. Throws if the statement cannot be
 * run.
 */
export async function planQuery(client: Client, engine: Engine, sql: string, bounds: QueryBounds): Promise<QueryPlan> {
  const names = await findTopics(client, engine, sql)
  const uses = await engine.request('uses', { sql })
  const limits = new Map<string, Limits>()
  // The engine runs one statement at a time.
  for (const topic of names) {
    const pushdown = planPushdown(sql, topic)
    const fromMs = latestStart([pushdown.fromMs, await evaluateTime(engine, pushdown.fromSql)])
    limits.set(topic, { bounds, pushdown, fromMs })
  }
  const topics = await Promise.all(Array.from(limits, ([topic, own]) => planTopic(client, topic, own)))
  return { sql, uses, skipUndecodable: bounds.skipUndecodable === true, topics }
}

/**
 * Finds the topics that a statement reads. SQLite reports one missing table at a time, so the statement is compiled
 * repeatedly until no table is missing.
 */
async function findTopics(client: Client, engine: Engine, sql: string): Promise<readonly string[]> {
  const topics: string[] = []
  for (;;) {
    const found = await engine.request('check', { sql }).catch((error: Error) => {
      throw withAdvice(error)
    })
    if (found.is === 'good') return topics
    if (found.is !== 'missing') throw new MillraceError('REQUEST_REFUSED', PROBLEMS[found.is], { fix: ONE_QUERY })
    if (topics.length === MAX_TOPICS)
      throw new MillraceError('REQUEST_REFUSED', `The statement names more than ${MAX_TOPICS} topics.`)
    // Without quotation marks SQLite parses `shop.orders` as the table `orders` of a database.
    if (topics.includes(found.table))
      throw new MillraceError('REQUEST_REFUSED', `The name of the topic ${found.table} needs quotation marks.`, {
        fix: `Write "${found.table}".`,
      })
    await checkTopic(client, found.table, sql)
    await engine.request('create', { topic: found.table })
    topics.push(found.table)
  }
}

const MAX_TOPICS = 20
const PROBLEMS = {
  several: 'There is more than one statement.',
  'no-query': 'The statement is not a query.',
}
const ONE_QUERY = 'Write one statement that begins with select, with or values. Queries change nothing.'

async function checkTopic(client: Client, name: string, sql: string): Promise<void> {
  const names = (await client.admin.listTopics()).map((topic) => topic.name)
  if (!names.includes(name)) {
    // The listing omits topics that the user may not see. Describing the topic by name reveals whether access is
    // denied.
    const denial = await client.admin.describeTopic(name).then(
      () => null,
      (error: unknown) => (error instanceof AuthorizationError ? error.needing('read') : null),
    )
    throw unknownTopic(name, names, denial)
  }
  const twin = names.find(
    (other) => other !== name && other.toLowerCase() === name.toLowerCase() && sql.includes(other),
  )
  if (twin !== undefined)
    throw new MillraceError('REQUEST_REFUSED', `SQL cannot distinguish the topics ${name} and ${twin}.`, {
      fix: 'Use one of them in a statement.',
    })
}

function unknownTopic(name: string, names: readonly string[], denial: Error | null): Error {
  const nearest = nearestName(name, names)
  const similar = [...new Set([...(nearest === null ? [] : [nearest]), ...bySimilarity(name, names)])].slice(0, 3)
  const hidden = denial === null ? '.' : `, or you may not see it: ${denial.message}`
  return new MillraceError('REQUEST_REFUSED', `There is no topic ${name}${hidden}`, {
    ...(denial !== null && { cause: denial }),
    fix:
      similar.length === 0
        ? 'The cluster has no topics that you may read.'
        : `Similar topics: ${similar.map(asTable).join(', ')}.`,
  })
}

/** Quotes a topic name for use in SQL, if necessary. */
function asTable(topic: string): string {
  return /^[a-z_]\w*$/i.test(topic) ? topic : `"${topic}"`
}

async function evaluateTime(engine: Engine, expression: string | null): Promise<number | null> {
  if (expression === null) return null
  await engine.request('run', { sql: `select ${expression}` })
  const [[time] = []] = await engine.request('next', { max: 1 })
  return parseTime(String(time))
}

interface Limits {
  readonly bounds: QueryBounds
  readonly pushdown: Pushdown
  readonly fromMs: number | null
}

async function planTopic(client: Client, topic: string, { bounds, pushdown, fromMs }: Limits): Promise<TopicPlan> {
  const { to, sinceMs, maxRecords } = bounds
  const oldestMs = Date.now() - (sinceMs ?? Infinity)
  const from = sinceMs === undefined ? bounds.from : { timestamp: Math.max(0, oldestMs) }
  const { topicId, partitions: described } = await client.admin.describeTopic(topic)
  const known = described.map(({ partition }) => partition)
  const partitions = partitionsToRead(known, { bounds, pushdown })
  const all = await resolveRanges(client, topic, { partitions })
  const given =
    from === undefined && to === undefined ? all : await resolveRanges(client, topic, { from, to, partitions })
  const later =
    fromMs === null || fromMs === 0
      ? all
      : await resolveRanges(client, topic, { from: { timestamp: fromMs }, partitions })
  const ranges = given.map((range, at) => {
    const start = Math.max(range.start, later[at]?.start ?? 0, pushdown.startOffset ?? 0)
    return { ...range, start, end: Math.max(start, Math.min(range.end, pushdown.endOffset)) }
  })
  return {
    topic,
    topicId,
    pushdown,
    ranges,
    written: await client.admin.partitionOffsets(ranges, 'latest'),
    ofRecords: estimateRecords(all),
    ofPartitions: known.length,
    maxRecords: maxRecords ?? Number.POSITIVE_INFINITY,
    isFromStart: bounds.from !== undefined,
    oldestMs,
    isPartial:
      all.some((whole, at) => leavesOut(given[at] as OffsetRange, whole)) ||
      known.some((partition) => bounds.partitions?.includes(partition) === false),
  }
}

/** Whether `range` lacks offsets of `whole`. Sizes do not show that, because records arrive between two lookups. */
function leavesOut(range: OffsetRange, whole: OffsetRange): boolean {
  return whole.end > whole.start && (range.start > whole.start || range.end < whole.end)
}

/**
 * Selects the partitions to read. Only these partitions need a leader. A nonexistent partition in `bounds` is kept, so
 * that it causes an error later. A nonexistent partition in the statement is dropped, since that condition simply
 * matches nothing.
 */
function partitionsToRead(
  known: readonly number[],
  { bounds, pushdown }: Omit<Limits, 'fromMs'>,
): readonly number[] | undefined {
  if (pushdown.partitions === null) return bounds.partitions
  const named = pushdown.partitions.filter((partition) => known.includes(partition))
  return bounds.partitions === undefined
    ? named
    : bounds.partitions.filter((partition) => !known.includes(partition) || named.includes(partition))
}

const ADVICE = [
  [
    /^no such column/,
    "The columns are partition, offset, time, key, value, headers and error. A field of the value is value->>'name', and strings go in 'single quotes'.",
  ],
  [
    /^near /,
    'Topic names that contain dots or hyphens, or are SQL keywords, need double quotes: "shop.orders", "group".',
  ],
  [
    /malformed JSON/,
    "Some values are not JSON. Leave them out with: where json_valid(value). A nested field is value->'a'->>'b'.",
  ],
] as const

/** Adds a suggested fix to a known SQLite error. */
export function withAdvice(error: Error): Error {
  const fix = ADVICE.find(([pattern]) => pattern.test(error.message))?.[1]
  if (fix === undefined || !(error instanceof MillraceError)) return error
  return new MillraceError(error.code, error.message, { fix, cause: error })
}
