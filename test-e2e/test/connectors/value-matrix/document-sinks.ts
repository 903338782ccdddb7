// S3 and Elasticsearch have no column of the original type. What they store is compared with what they were given, and
// the copies of the JDBC sink show that this is the original value.
import type { TestServer } from '@millrace/test-servers'
import { elasticsearchSink } from '../../../../packages/connect/connect-elasticsearch/src/index.ts'
import type { TestBucket } from '../../../../packages/connect/connect-s3/e2e/bucket.ts'
import { s3Sink, s3Source } from '../../../../packages/connect/connect-s3/src/index.ts'
import {
  type Data,
  DECIMAL,
  decimalText,
  decodeValue,
  encodeValue,
  LongNumber,
  parseExactly,
  runSink,
  runSource,
  type Schema,
  withAllDigits,
} from '../../../../packages/connect/connect/src/index.ts'
import { field, type Fields, mergeEqual, type Outcomes, type Sample, schemaId, toRecordValue } from './samples.ts'

let runs = 0

/** Returns the samples as plain rows, sorted so that the schema seldom changes. */
function toRows(samples: readonly Sample[]): readonly Sample[] {
  const rows = mergeEqual(samples.map((sample) => ({ ...sample, isChangeEvent: false })))
  return rows.toSorted((one, other) => schemaId(one.schema) - schemaId(other.schema))
}

function toJson({ schema, value }: Data): unknown {
  const text = encodeValue(schema, value, { numericDecimals: true, nullIsDefault: false })
  return withAllDigits(decodeValue(null, parseExactly(`[${text}]`)))
}

/** Stores the samples in each format, and restores them with the S3 source. */
export async function checkS3(server: TestBucket, samples: readonly Sample[], outcomes: Outcomes): Promise<void> {
  const all = toRows(samples)
  const column = 'sampled'
  for (const format of ['JsonFormat', 'AvroFormat', 'ParquetFormat']) {
    const rows = format === 'JsonFormat' ? all : all.filter(({ schema }) => schema !== null)
    const { config, client } = await server.another(`matrix-${runs++}`)
    client.destroy()
    await using sink = await runSink(s3Sink, {
      ...config,
      'format.class': format,
      'flush.size': '100000',
      'json.decimal.format': 'NUMERIC',
    })
    await sink.put(rows.map((row, id) => ({ topic: 'matrix', value: toRecordValue(row, id, column) })))
    await sink.close()
    for (const { record, error } of sink.rejected) outcomes.refuse(rows[record.offset]!, format, { error, column })
    await using source = await runSource(s3Source, config)
    for (const { value } of await source.take(rows.length - sink.rejected.length, 150_000)) {
      const row = rows[field(value, 'id').value as number]!
      const restored = field({ ...value, value: withAllDigits(value.value) }, column)
      outcomes.compare(row, format, { actual: toJson(restored), expected: toJson(row) })
    }
  }
}

/** Indexes the samples, with one field for each schema. Plain JSON gets a field that the server does not parse. */
export async function checkSearch(server: TestServer, samples: readonly Sample[], outcomes: Outcomes): Promise<void> {
  const rows = toRows(samples)
  const [url, topic] = [server.settings['ENDPOINT'] ?? '', `matrix-${runs++}`]
  const columnOf = ({ schema }: Pick<Sample, 'schema'>): string => `f${schemaId(schema)}_`
  const mappings = { properties: { [columnOf({ schema: null })]: { type: 'object', enabled: false } } }
  await fetch(`${url}/${topic}`, {
    method: 'PUT',
    body: JSON.stringify({ mappings }),
    headers: { 'content-type': 'application/json' },
  })
  await using sink = await runSink(elasticsearchSink, { 'connection.url': url, 'key.ignore': 'true' })
  await sink.put(rows.map((row, id) => ({ topic, value: toRecordValue(row, id, columnOf(row)) })))
  await sink.flush()
  await fetch(`${url}/${topic}/_refresh`, { method: 'POST' })
  const found = parseExactly(await (await fetch(`${url}/${topic}/_search?size=10000`)).text())
  const { hits } = (found as { hits: { hits: readonly { _source: Fields }[] } }).hits
  const documents = new Map(hits.map(({ _source: document }) => [document['id'], document]))
  const errors = new Map(sink.rejected.map(({ record, error }) => [record.offset, error]))
  for (const [id, row] of rows.entries()) {
    const [document, column] = [documents.get(id), columnOf(row)]
    if (document === undefined) outcomes.refuse(row, 'search', { error: errors.get(id), column })
    else
      outcomes.compare(row, 'search', {
        actual: storedMeaning(row.schema, document[column]),
        expected: meaning(row.schema, row.value),
      })
  }
}

const NANOS: Readonly<Record<string, bigint>> = {
  Date: 86_400_000_000_000n,
  Timestamp: 1_000_000n,
  MicroTimestamp: 1_000n,
  NanoTimestamp: 1n,
}

function nanosPerUnit(schema: Schema | null): bigint | undefined {
  return NANOS[schema?.name?.split('.').at(-1) ?? '']
}

/** Returns a value in a comparable form, with points in time as nanoseconds. */
function meaning(schema: Schema | null, value: unknown): unknown {
  if (value === null) return null
  if (schema?.type === 'array') return (value as unknown[]).map((item) => meaning(schema.values!, item))
  const unit = nanosPerUnit(schema)
  // Infinity is about the largest 64-bit value in any unit.
  if (unit !== undefined) return BigInt(value as number) * (Number(value) > 9.2233e18 ? 1_000_000n : unit)
  if (Number.isFinite(value)) return toJson({ schema: null, value: new LongNumber((value as number).toString()) })
  if (schema?.name !== 'io.debezium.data.VariableScaleDecimal')
    return toJson({ schema: schema?.name === DECIMAL ? schema : null, value })
  const { scale, value: bytes } = value as { scale: number; value: Uint8Array }
  return toJson({ schema: null, value: new LongNumber(decimalText(bytes, scale)) })
}

/** Returns what a document's field means to the server, which reads a number in a date field as milliseconds. */
function storedMeaning(schema: Schema | null, json: unknown): unknown {
  if (json === null) return null
  if (schema?.type === 'array') return (json as unknown[]).map((item) => storedMeaning(schema.values!, item))
  if (nanosPerUnit(schema) === undefined) return toJson({ schema: null, value: json })
  if (typeof json === 'string') return BigInt(Date.parse(json)) * 1_000_000n + BigInt(json.slice(23, -1).padEnd(6, '0'))
  const [whole = '', fraction = ''] = (json as LongNumber).toString().split('.')
  return BigInt(whole + fraction.padEnd(6, '0'))
}
