import {
  binaryType,
  type ChangeEvents,
  createFilter,
  fixedStruct,
  type Pattern,
  type Row,
  topicName,
  TRANSACTION_BLOCK,
  type ValueType,
} from '@millrace/cdc'
import { OPTIONAL_STRING, type Schema, type SourcePosition, type SourceRecord, STRING } from '@millrace/connect'
import type { PostgresConfig } from '../config.ts'
import { SOURCE } from './source-info.ts'

const NAME = 'io.debezium.connector.postgresql'
const KEY = fixedStruct(`${NAME}.MessageKey`, { prefix: OPTIONAL_STRING })

function valueSchema(content: Schema): Schema {
  const message = fixedStruct(`${NAME}.Message`, {
    prefix: OPTIONAL_STRING,
    content: Object.freeze({ ...content, optional: true }),
  })
  return fixedStruct(`${NAME}.MessageValue`, {
    op: STRING,
    ts_ms: Object.freeze({ type: 'int64', optional: true } as const),
    source: SOURCE,
    transaction: TRANSACTION_BLOCK,
    message,
  })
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
