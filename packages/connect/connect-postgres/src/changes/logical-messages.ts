import {
  binaryType,
  type ChangeEvents,
  createFilter,
  type Pattern,
  type Row,
  struct,
  topicName,
  TRANSACTION_BLOCK,
  type ValueType,
} from '@millrace/cdc'
import { OPTIONAL_STRING, type Schema, type SourcePosition, type SourceRecord, STRING } from '@millrace/connect'
import type { PostgresConfig } from '../config.ts'
import { SOURCE } from './source-info.ts'

const NAME = 'io.debezium.connector.postgresql'
const KEY = struct(`${NAME}.MessageKey`, [{ name: 'prefix', schema: OPTIONAL_STRING }], { version: 1 })

function valueSchema(content: Schema): Schema {
  const message = struct(
    `${NAME}.Message`,
    [
      { name: 'prefix', schema: OPTIONAL_STRING },
      { name: 'content', schema: Object.freeze({ ...content, optional: true }) },
    ],
    { version: 1 },
  )
  const fields = [
    { name: 'op', schema: STRING },
    { name: 'ts_ms', schema: Object.freeze({ type: 'int64', optional: true } as const) },
    { name: 'source', schema: SOURCE },
    { name: 'transaction', schema: TRANSACTION_BLOCK },
    { name: 'message', schema: message },
  ]
  return struct(`${NAME}.MessageValue`, fields, { version: 1 })
}

/** Builds the records for logical decoding messages, which applications write with `pg_logical_emit_message`. */
export class LogicalMessages {
  private readonly events: ChangeEvents
  private readonly topic: string
  private readonly includes: Pattern
  private readonly content: ValueType<Uint8Array>
  private readonly schema: Schema

  constructor(config: PostgresConfig, events: ChangeEvents) {
    this.events = events
    this.topic = topicName([config['topic.prefix'], 'message'].join(config['topic.delimiter']))
    this.includes = createFilter(config['message.prefix.include.list'], config['message.prefix.exclude.list'])
    this.content = binaryType(config['binary.handling.mode'])
    this.schema = valueSchema(this.content.schema)
  }

  records(
    message: { readonly prefix: string; readonly content: Buffer; readonly source: Row },
    position: SourcePosition,
  ): readonly SourceRecord[] {
    const { prefix, content, source } = message
    if (!this.includes(prefix)) return []
    const value = {
      op: 'm',
      ts_ms: Date.now(),
      source,
      transaction: this.events.partOfTransaction('message'),
      message: { prefix, content: this.content.convert(content) },
    }
    const { sourcePartition, sourceOffset } = position
    const key = { schema: KEY, value: { prefix } }
    return [{ topic: this.topic, key, value: { schema: this.schema, value }, sourcePartition, sourceOffset }]
  }
}
