import { type Client, type Consumer, text } from '@millrace/client'
import type { Row } from '../../harness/databases/connection.ts'
import { ANNOUNCED } from './application.ts'

interface ChangeEvent {
  readonly op: string
  readonly after?: Row | null
  readonly source: { readonly table: string; readonly snapshot: string }
  readonly message?: { readonly prefix: string; readonly content: string }
}

const PAYLOAD = ',"payload":'

/** Extracts a record's JSON payload, skipping the much larger schema. */
export function payloadOf(value: string): string {
  return value.slice(value.indexOf(PAYLOAD) + PAYLOAD.length, -1)
}

/** Parses JSON with numbers as strings, because some have more digits than JavaScript can represent. */
function parsed(json: string): unknown {
  const revive = (_: string, value: unknown, context?: { readonly source?: string }): unknown =>
    typeof value === 'number' ? context?.source : value
  return JSON.parse(json, revive as Parameters<typeof JSON.parse>[1])
}

/** Rebuilds the rows of each table by applying the records of its topic in order. */
export class Replay {
  records = 0
  /** Whether the last record was a non-final row of the initial snapshot. */
  isInSnapshot = false
  hasChanges = false
  /**
   * `messages` holds the transactional logical messages that have arrived. `announced` holds the expected messages: one
   * for each streamed row that is marked `ANNOUNCED`.
   */
  readonly messages = new Set<string>()
  readonly announced = new Set<string>()
  /** The records as lines of JSON, by topic. */
  readonly lines = new Map<string, string[]>()
  private readonly rows = new Map<string, Map<string, Row>>()
  /**
   * For each topic, the rows of the most recently changed table. Tombstones are applied to that table, because they
   * carry no table name and several tables can share a topic.
   */
  private readonly lastRows = new Map<string, Map<string, Row>>()
  private readonly consumer: Consumer<string, string>
  private readonly reading: Promise<void>

  constructor(client: Client, topics: readonly string[]) {
    this.consumer = client.consumer({ assign: topics.map((topic) => ({ topic })), key: text, value: text })
    for (const topic of topics) this.lines.set(topic, [])
    this.reading = this.read()
    // Avoid an unhandled rejection. `close` rethrows the error.
    this.reading.catch(() => undefined)
  }

  rowsOf(topic: string, table: string): Map<string, Row> {
    const rows = this.rows.get(`${topic} ${table}`) ?? new Map<string, Row>()
    this.rows.set(`${topic} ${table}`, rows)
    return rows
  }

  async close(): Promise<void> {
    this.consumer.close()
    await this.reading
  }

  private async read(): Promise<void> {
    for await (const { topic, offset, key, value } of this.consumer) {
      this.records++
      const payload = value === null ? 'null' : payloadOf(value)
      // Copy the string, because a slice would keep the whole record with its schema in memory.
      const line = Buffer.from(`{"offset":${offset},"key":${key},"value":${payload}}`).toString()
      this.lines.get(topic)?.push(line)
      if (value !== null) this.apply(topic, key, parsed(payload) as ChangeEvent)
      else if (key !== null) this.lastRows.get(topic)?.delete(key)
    }
  }

  private apply(topic: string, key: string | null, { op, after, source, message }: ChangeEvent): void {
    this.hasChanges ||= op !== 'r'
    this.isInSnapshot = !this.hasChanges && source.snapshot !== 'last'
    if (message?.prefix === 'transactional') this.messages.add(Buffer.from(message.content, 'base64').toString())
    if (op === 'c' && after?.['text'] === ANNOUNCED) this.announced.add(String(after['entry']))
    const rows = this.rowsOf(topic, source.table)
    this.lastRows.set(topic, rows)
    if (op === 't') rows.clear()
    // Rows without a key are only ever appended.
    else if (after) rows.set(key ?? `row ${this.records}`, after)
    else if (key !== null) rows.delete(key)
  }
}
