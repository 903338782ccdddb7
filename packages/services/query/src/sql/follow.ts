import { MillraceError } from '@millrace/base'
import type { Client, StartPosition } from '@millrace/client'
import type { RecordDecoder } from '../decoding/record-decoder.ts'
import { Engine } from '../engine/engine.ts'
import type { QueryRow, ResultColumns } from '../engine/messages.ts'
import type { ResultNote } from '../notes.ts'
import { chunkRecords } from '../reading/sizes.ts'
import { type Token, tokenize } from '../tokens.ts'
import { DEFAULTS } from './bounds.ts'
import { Skips } from './missed.ts'
import { planQuery, type QueryPlan, type TopicPlan, withAdvice } from './plan.ts'
import { readRows } from './query.ts'
import { LoadFindings, RowWriter } from './rows.ts'

export interface FollowOptions {
  readonly decode: RecordDecoder
  /** Where to start reading. Default `latest`. */
  readonly from?: StartPosition | undefined
  /** See `QueryBounds`. */
  readonly sinceMs?: number | undefined
  /** The partitions to follow. Default: all, including those added later. */
  readonly partitions?: readonly number[] | undefined
  /** See `QueryBounds`. */
  readonly skipUndecodable?: boolean | undefined
  /** Stops the query. */
  readonly signal: AbortSignal
  /** Called first with the columns and no rows, then for each batch of records that has rows. */
  readonly onRows: (columns: ResultColumns, rows: readonly QueryRow[]) => Promise<void>
  /**
   * Receives notes about the result, such as that records could not be decoded. Each kind of note is reported only
   * once.
   */
  readonly onNote?: ((note: ResultNote) => void) | undefined
}

/**
 * Applies a statement to the records of a topic as they arrive, until `signal` is aborted. The statement must evaluate
 * each record independently.
 */
export async function followQuery(client: Client, sql: string, options: FollowOptions): Promise<void> {
  const { signal, decode, onRows } = options
  try {
    await using engine = new Engine({ maxMemoryBytes: DEFAULTS.maxMemoryBytes, signal })
    const plan = await planQuery(client, engine, sql, {
      partitions: options.partitions,
      skipUndecodable: options.skipUndecodable,
    })
    const followed = await topicToFollow(engine, plan)
    const { topic } = followed
    const findings = new LoadFindings()
    const writer = new RowWriter(decode, plan, followed, findings)
    await onRows(await engine.request('run', { sql }), [])
    const reported = new Set<ResultNote['kind']>()
    const report = (notes: readonly ResultNote[]): void => {
      for (const note of notes) {
        if (reported.has(note.kind)) continue
        reported.add(note.kind)
        options.onNote?.(note)
      }
    }
    const skips = new Skips(client)
    const oldestMs = Date.now() - (options.sinceMs ?? Infinity)
    const from = options.sinceMs === undefined ? options.from : { timestamp: Math.max(0, oldestMs) }
    for await (const records of consumeRecords(client, topic, { ...options, from })) {
      if (!reported.has('deleted')) report(await skips.before(records))
      for await (const piece of chunkRecords([records])) {
        const rows = await writer.write(piece.filter(({ timestamp }) => timestamp >= oldestMs))
        report(writer.gaps.notes)
        if (rows.length === 0) continue
        await engine.request('insert', { topic, rows, fields: writer.fields })
        const columns = await engine.request('run', { sql, findings, skipUndecodable: plan.skipUndecodable })
        for await (const found of readRows(engine)) await onRows(columns, found)
        report(await engine.request('notes', {}))
        await engine.request('clear', { topic })
      }
    }
  } catch (error) {
    if (!signal.aborted) throw withAdvice(error as Error)
  }
}

function consumeRecords(client: Client, topic: string, { from = 'latest', partitions, signal }: FollowOptions) {
  const assign = partitions?.map((partition) => ({ topic, partition, from })) ?? [{ topic, from }]
  return client.consumer({ assign, onOutOfRange: 'earliest', signal }).batches()
}

const NEEDS_OTHERS: ReadonlySet<string> = new Set(
  'distinct group having order limit union intersect except join with over values'.split(' '),
)

/** Returns the topic that the statement reads. Throws if the statement combines several records. */
async function topicToFollow(engine: Engine, { sql, topics }: QueryPlan): Promise<TopicPlan> {
  const words = tokenize(sql).filter(({ kind }) => kind === 'name')
  const word = words.find(({ text }) => NEEDS_OTHERS.has(text)) ?? secondSelect(words)
  if (word !== undefined) throw notPlain(`It has "${word.text}".`)
  const [first, second] = topics
  if (first === undefined || second !== undefined) throw notPlain('It must read one topic.')
  // Detect aggregates such as `count` by running the statement while the table is still empty. An aggregate returns a
  // row even then.
  await engine.request('run', { sql })
  if ((await engine.request('next', { max: 1 })).length > 0) throw notPlain('It aggregates over all records.')
  return first
}

function secondSelect(words: readonly Token[]): Token | undefined {
  return words.filter(({ text }) => text === 'select')[1]
}

function notPlain(why: string): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `This statement cannot follow a topic. ${why}`, {
    fix: 'Only filters can: select … from TOPIC where …',
  })
}
