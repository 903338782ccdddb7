import type { Format, FormatContext, RecordHeader } from '@millrace/client'
import type { CombinedAggregate } from '../api/aggregates.ts'
import type { OperatorFactory } from '../graph/node.ts'
import { refusePromise, Row, type StreamRecord } from '../row.ts'
import { JSON_FORMAT } from '../task/as-read.ts'
import { ADDED_TERMS, REMOVED_TERMS } from '../task/source.ts'
import { forState } from '../task/state-format.ts'
import type { StepContext } from '../task/step-context.ts'
import { EmittedRows } from './emitted-rows.ts'
import { orNothing, type ReadableTable, type TableFunction } from './tables.ts'

/** An aggregate of a grouped table. */
export interface Grouping {
  readonly step: string
  readonly combined: CombinedAggregate<unknown>
  /** Its repartition topic. */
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

/** A row's group, its value, and the `Terms` of that value as JSON. */
type Membership = readonly [group: string, value: string, terms: string]

const NO_TERMS = '{}'

/** Wraps the error of an aggregate's function, which is reported with the name of that step. */
class TermsError extends Error {}

/** Rekeys the values of a table: a change is subtracted from the old group and added to the new one. */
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
  private readonly keys: StoredText
  private readonly values: StoredText
  private readonly rows: EmittedRows<Membership>
  private readonly write: (row: Row, input: number) => void

  constructor(context: StepContext, { table, selectKey, key, value }: GroupBy, grouping: Grouping) {
    const { topic, store } = grouping
    this.context = context
    this.selectKey = selectKey
    this.grouping = grouping
    this.keys = new StoredText(key, { topic, part: 'key' })
    this.values = new StoredText(value, { topic, part: 'value' })
    this.write = context.receiver(`write ${topic}`)
    this.rows = new EmittedRows<Membership>(context, {
      table,
      store,
      project: (record) => this.project(record),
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

  private project(record: StreamRecord): Membership | null {
    const group = this.selectKey(record.value, record)
    refusePromise(group, 'the key')
    if (group === null) return null
    const [key, value] = [this.keys.encode(group), this.values.encode(record.value)]
    const { terms } = this.grouping.combined
    if (terms === null) return [key, value, NO_TERMS]
    try {
      // An aggregate gets the value as it comes out of the repartition topic.
      return [key, value, JSON.stringify(terms(this.values.decode(value)))]
    } catch (cause) {
      throw new TermsError('an aggregate has failed', { cause })
    }
  }

  private replace(row: Row, before: Membership | null, after: Membership | null): void {
    const groupId = ([group]: Membership): string => this.context.keyId(this.keys.decode(group))
    if (before !== null && after !== null && (before[0] === after[0] || groupId(before) === groupId(after)))
      return this.send(row, before, after)
    if (before !== null) this.send(row, before, null)
    if (after !== null) this.send(row, null, after)
  }

  /** Writes a change of one group. If the format can no longer read the old value, its terms are subtracted alone. */
  private send(row: Row, before: Membership | null, after: Membership | null): void {
    const old = before === null ? null : orNothing(() => this.values.decode(before[1])).value
    const headers = [...row.headers]
    if (after !== null && after[2] !== NO_TERMS) headers.push(this.header(ADDED_TERMS, after))
    if (before !== null && (before[2] !== NO_TERMS || old === null)) headers.push(this.header(REMOVED_TERMS, before))
    const key = this.keys.decode(((after ?? before) as Membership)[0])
    const { timestamp, value, bytes } = row
    this.write(new Row(key, after === null ? null : value, { timestamp, headers, value, bytes }, old), 0)
  }

  private header(prefix: string, [, , terms]: Membership): RecordHeader {
    return { key: prefix + this.grouping.step, value: Buffer.from(terms) }
  }
}

/** Converts keys or values to JSON, or to Base64 after a character that tells the kind of format. */
class StoredText {
  private readonly format: Format<unknown>
  private readonly context: FormatContext
  private readonly prefix: string

  constructor(format: Format<unknown>, context: FormatContext) {
    this.format = forState(format)
    this.context = context
    this.prefix = this.format === format ? '=' : '$'
  }

  encode(value: unknown): string {
    const { format, context } = this
    if (value === undefined) throw new TypeError(`the ${context.part} for topic ${context.topic} is undefined`)
    if (format === JSON_FORMAT) return JSON.stringify(value)
    return this.prefix + Buffer.from(format.encode(value, context)).toString('base64')
  }

  decode(text: string): unknown {
    if (this.format === JSON_FORMAT) return JSON.parse(text)
    if (!text.startsWith(this.prefix)) throw new TypeError(`the ${this.context.part} was stored in another format`)
    return this.format.decode(Buffer.from(text.slice(1), 'base64'), this.context)
  }
}
