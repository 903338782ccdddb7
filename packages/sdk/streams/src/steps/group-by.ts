import { isDeepStrictEqual } from 'node:util'
import type { Format, FormatContext, RecordHeader } from '@millrace/client'
import type { CombinedAggregate } from '../api/aggregates.ts'
import type { OperatorFactory } from '../graph/node.ts'
import { SmallJson, throughJson } from '../json/small-json.ts'
import { refusePromise, Row, type StreamRecord } from '../row.ts'
import { JSON_FORMAT } from '../task/as-read.ts'
import { termHeaders } from '../task/source.ts'
import { forState } from '../task/state-format.ts'
import type { StepContext } from '../task/step-context.ts'
import { readTag } from '../task/writer-schemas.ts'
import { EmittedRows } from './emitted-rows.ts'
import { orNothing, type ReadableTable, type TableFunction } from './tables.ts'

/** An aggregate of a grouped table. */
export interface Grouping {
  readonly step: string
  readonly combined: CombinedAggregate<unknown>
  /** The aggregate's repartition topic. */
  readonly topic: string
  readonly store: string
}

export interface GroupBy {
  readonly table: ReadableTable
  readonly selectKey: TableFunction
  readonly key: Format<unknown>
  readonly value: Format<unknown>
  readonly groupings: readonly Grouping[]
}

/**
 * A stored key or value. JSON data is wrapped in an array. Other formats are stored in Base64, prefixed with a
 * character that identifies the kind of format.
 */
type Stored = readonly [unknown] | string

/**
 * What is stored for each table row: its group key, its value, and its contribution to each aggregate (`Terms`), or
 * null if no aggregate uses terms.
 */
type Membership = readonly [group: Stored, value: Stored, terms: unknown]

/** Wraps an error from an aggregate's function, so that it is reported under the aggregate step's name. */
class TermsError extends Error {}

/**
 * Groups a table's values by a new key. When a row changes, its old value is subtracted from its old group, and its new
 * value is added to its new group.
 */
export function groupBy(step: GroupBy): OperatorFactory {
  return (context) => {
    const writers = step.groupings.map((grouping) => new GroupWriter(context, step, grouping))
    return (row) => {
      for (const writer of writers) writer.receive(row)
    }
  }
}

class GroupWriter {
  private readonly context: StepContext
  private readonly selectKey: TableFunction
  private readonly grouping: Grouping
  private readonly keys: StoredFormat
  private readonly values: StoredFormat
  private readonly terms = new SmallJson()
  private readonly headerNames: ReturnType<typeof termHeaders>
  private readonly rows: EmittedRows<Membership>
  private readonly write: (row: Row, input: number) => void

  constructor(context: StepContext, { table, selectKey, key, value }: GroupBy, grouping: Grouping) {
    const { topic, store } = grouping
    this.context = context
    this.selectKey = selectKey
    this.grouping = grouping
    this.headerNames = termHeaders(grouping.step)
    this.keys = new StoredFormat(key, { topic, part: 'key' })
    this.values = new StoredFormat(value, { topic, part: 'value' })
    this.write = context.receiver(`write ${topic}`)
    this.rows = new EmittedRows<Membership>(context, {
      table,
      store,
      project: (record, before) => this.project(record, before),
      replace: (row, before, after) => this.replace(row, before, after),
    })
  }

  receive(row: Row): void {
    try {
      this.rows.receive(row)
    } catch (error) {
      if (error instanceof TermsError) this.context.failed(error.cause, row, this.grouping.step)
      else this.context.failed(error, row)
    }
  }

  private project(record: StreamRecord, before: Membership | null): Membership | null {
    const group = this.selectKey(record.value, record)
    refusePromise(group, 'the key')
    if (group === null) return null
    const key = this.keys.encode(group)
    const value = this.values.unlessSame(this.values.encode(record.value), before?.[1])
    const { terms } = this.grouping.combined
    if (terms === null) return [key, value, null]
    try {
      // Compute the aggregate terms from the value after it has been encoded and decoded, because that is the form in
      // which the aggregate step reads it from the repartition topic.
      return [key, value, throughJson(terms(this.values.decode(value)))]
    } catch (cause) {
      throw new TermsError('an aggregate has failed', { cause })
    }
  }

  private replace(row: Row, before: Membership | null, after: Membership | null): void {
    if (before !== null && after !== null && this.isSameGroup(before[0], after[0])) return this.send(row, before, after)
    if (before !== null) this.send(row, before, null)
    if (after !== null) this.send(row, null, after)
  }

  private isSameGroup(one: Stored, other: Stored): boolean {
    const a = this.keys.decode(one)
    const b = this.keys.decode(other)
    return a === b || this.context.keyId(a) === this.context.keyId(b)
  }

  /**
   * Emits a change to one group. If the old value can no longer be decoded, only its stored `Terms` are sent for
   * subtraction.
   */
  private send(row: Row, before: Membership | null, after: Membership | null): void {
    const old = before === null ? null : orNothing(() => this.values.decode(before[1])).value
    const headers = row.headers.length === 0 ? [] : [...row.headers]
    if (after !== null && after[2] !== null) headers.push(this.header(this.headerNames.added, after))
    if (before !== null && (before[2] !== null || old === null))
      headers.push(this.header(this.headerNames.removed, before))
    const key = this.keys.decode(((after ?? before) as Membership)[0])
    const { timestamp, value, bytes } = row
    this.write(new Row(key, after === null ? null : value, { timestamp, headers, value, bytes }, old), 0)
  }

  private header(key: string, membership: Membership): RecordHeader {
    return { key, value: this.terms.encode(membership[2] ?? {}) }
  }
}

/** Converts keys or values to `Stored` and back. */
class StoredFormat {
  private readonly format: Format<unknown>
  private readonly context: FormatContext
  private readonly prefix: string

  constructor(format: Format<unknown>, context: FormatContext) {
    this.format = forState(format, { isLenient: true })
    this.context = context
    this.prefix = this.format === format ? '=' : '$'
  }

  encode(value: unknown): Stored {
    const { format, context } = this
    if (value === undefined) throw new TypeError(`the ${context.part} for topic ${context.topic} is undefined`)
    if (format === JSON_FORMAT) return [throughJson(value)]
    return this.prefix + Buffer.from(format.encode(value, context)).toString('base64')
  }

  /** Returns `before` if it differs from `stored` only in its schema, so that a new schema alone corrects no row. */
  unlessSame(stored: Stored, before: Stored | undefined): Stored {
    if (this.format.readerSchema === undefined || typeof before !== 'string' || before === stored) return stored
    const tag = (text: Stored): string | null => readTag(Buffer.from(String(text).slice(1), 'base64'))
    if (tag(before) === tag(stored)) return stored
    return isDeepStrictEqual(orNothing(() => this.decode(before)).value, this.decode(stored)) ? before : stored
  }

  decode(stored: Stored): unknown {
    const { format, context } = this
    if (typeof stored !== 'string' && format === JSON_FORMAT) return stored[0]
    if (typeof stored === 'string' && format !== JSON_FORMAT && stored.startsWith(this.prefix))
      return format.decode(Buffer.from(stored.slice(1), 'base64'), context)
    throw new TypeError(`the ${context.part} was stored in another format`)
  }
}
