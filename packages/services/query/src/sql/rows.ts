import type { ConsumedRecord } from '@millrace/client'
import type { RecordValue } from '@millrace/registry'
import { hasFields, shownNamesOf } from '@millrace/registry/internal'
import { comparison } from '../comparing/comparison.ts'
import { sqlTime } from '../comparing/times.ts'
import type { RecordDecoder, RecordPart } from '../decoding/record-decoder.ts'
import type { TopicColumn, TopicRow } from '../engine/messages.ts'
import { UndecodableError } from '../errors.ts'
import { Gaps } from '../notes.ts'
import { headerText, RecordView } from '../record-view.ts'
import type { QueryPlan, TopicPlan } from './plan.ts'
import type { FieldPredicate, Pushdown } from './pushdown.ts'

const isEqual = comparison('=')
const PARTS = ['key', 'value'] as const

/** The `Findings` that the writers of a query fill. */
export class LoadFindings {
  readonly names = new Map<string, Set<string>>()
  readonly hexParts = new Map<string, Set<RecordPart>>()
}

/** Turns the records of a topic into rows of SQLite. Decodes only what the statement needs. */
export class RowWriter {
  /** The problems found in the records so far. */
  readonly gaps = new Gaps()
  private readonly decoder: RecordDecoder
  private readonly pushdown: Pushdown
  private readonly parts: readonly RecordPart[]
  private readonly neededParts: readonly RecordPart[]
  private readonly partsWithFields: readonly RecordPart[]
  private readonly names: Map<string, Set<string>>
  private readonly needsNames: boolean
  private readonly hexParts = new Set<RecordPart>()
  /** The message types whose field names have been added to `names`. */
  private readonly named = new WeakSet<object>()
  private readonly skipUndecodable: boolean

  constructor(decoder: RecordDecoder, { uses, skipUndecodable }: QueryPlan, plan: TopicPlan, findings: LoadFindings) {
    const { topic, pushdown } = plan
    this.names = findings.names
    findings.hexParts.set(topic, this.hexParts)
    const { columns } = pushdown
    this.decoder = decoder
    this.pushdown = pushdown
    this.neededParts = partsOf(topic, uses.named)
    this.partsWithFields = partsOf(topic, uses.fieldsOf)
    this.needsNames = uses.fieldsOf.length > 0
    this.skipUndecodable = skipUndecodable || uses.checkedTopics.includes(topic)
    this.parts = PARTS.filter((part) => columns.has(part) || columns.has('error'))
  }

  /** The fields of values that the statement can use, also under their Protobuf JSON names; null for all. */
  get fields(): readonly string[] | null {
    const names = this.pushdown.valueFields?.flatMap((name) => [name, ...(this.names.get(name) ?? [])])
    return names === undefined ? null : [...new Set(names)]
  }

  /** Converts records to rows. Rejects if the schema registry is unavailable, because the result would be wrong. */
  async write(records: readonly ConsumedRecord[]): Promise<readonly TopicRow[]> {
    const loading = this.decoder.prepare(records, this.parts)
    if (loading !== undefined) await loading
    const rows: TopicRow[] = []
    for (const record of records) {
      const view = new RecordView(record, this.decoder)
      const row = this.toRow(view)
      if (!this.skipUndecodable) this.checkDecoded(view)
      if (row !== null) rows.push(row)
      view.report((gap) => this.gaps.add(gap, record))
    }
    return rows
  }

  private checkDecoded(view: RecordView): void {
    for (const part of this.neededParts) {
      const reason = view.errorOf(part)
      if (reason === null) continue
      const { topic, partition, offset } = view.record
      const where = `topic ${topic} partition ${partition} offset ${offset}`
      throw new UndecodableError(`The ${part} at ${where} cannot be decoded: ${reason.replace(/\.?$/, '.')}`)
    }
  }

  /** Converts a record to a row. Returns null if the pushdown rules the record out. */
  private toRow(view: RecordView): TopicRow | null {
    const { record } = view
    const { columns, key: wanted, fields } = this.pushdown
    if (wanted !== null) {
      const found = view.text('key')
      if (found === null || !isEqual(found, wanted)) return null
    }
    if (fields.some((field) => isOther(view, field))) return null
    const [key, value] = [this.cell(view, 'key'), this.cell(view, 'value')]
    const time = columns.has('time') ? sqlTime(record.timestamp) : null
    const headers = columns.has('headers') ? headersJson(record) : null
    return [record.partition, record.offset, time, key, value, headers, columns.has('error') ? view.problem() : null]
  }

  private cell(view: RecordView, part: RecordPart): string | null {
    if (!this.parts.includes(part)) return null
    const text = view.sqlText(part)
    if (view.read(part).form === 'bytes') this.hexParts.add(part)
    // Call `fields` only for its side effect: if the key or value has no fields, the view records that for the result's
    // notes.
    if (this.partsWithFields.includes(part)) view.fields(part)
    if (this.needsNames && view.read(part).form === 'schema') this.addNames(view.read(part).value)
    return text
  }

  private addNames(whole: RecordValue): void {
    const open = [whole]
    for (const value of open) {
      if (Array.isArray(value)) for (const part of value as readonly RecordValue[]) open.push(part)
      if (!hasFields(value)) continue
      for (const part of Object.values(value)) if (typeof part === 'object') open.push(part)
      const own = shownNamesOf(value)
      if (own === undefined || this.named.has(own)) continue
      this.named.add(own)
      for (const [declared, shown] of own) this.names.set(declared, (this.names.get(declared) ?? new Set()).add(shown))
    }
  }
}

function partsOf(topic: string, columns: readonly TopicColumn[]): readonly RecordPart[] {
  const own = columns.filter(({ topics }) => topics.length === 0 || topics.includes(topic))
  return PARTS.filter((part) => own.some(({ column }) => column === part))
}

/**
 * Whether a record certainly fails the predicate, and so need not be loaded. Returns false if the field name occurs
 * twice in the JSON, because SQLite uses the first occurrence and might see a different value.
 */
function isOther(view: RecordView, { name, equals }: FieldPredicate): boolean {
  const found = view.field('value', [name])
  if (found === undefined || (found !== null && isEqual(found, equals))) return false
  const { source } = view.read('value')
  return source === null || source.indexOf(`"${name}"`) === source.lastIndexOf(`"${name}"`)
}

/** Returns the headers as a JSON object. A repeated header name maps to a list of values. */
function headersJson({ headers }: ConsumedRecord): string {
  if (headers.length === 0) return '{}'
  const byName = Map.groupBy(headers, ({ key }) => key)
  return JSON.stringify(
    Object.fromEntries(
      Array.from(byName, ([name, own]) => {
        const values = own.map(({ value }) => headerText(value))
        return [name, values.length === 1 ? values[0] : values]
      }),
    ),
  )
}
