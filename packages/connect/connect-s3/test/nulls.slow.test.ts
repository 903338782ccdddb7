// Tests that an explicit null is not replaced with the field's default. The case arises because a nullable column with
// a DEFAULT becomes an optional field with a default.
import { type Properties, runSink, runSource, type Schema } from '@millrace/connect'
import { describe, expect, it } from 'vitest'
import { s3Sink, s3Source } from '../src/index.ts'
import { S3Server } from '../../../core/s3/test/s3-server.ts'

const DISCOUNT = { name: 'discount', schema: { type: 'int32', optional: true, default: 10 } } as const
const COUNT = { name: 'count', schema: { type: 'int32', default: 1 } } as const
const OLD: Schema = { type: 'struct', name: 'Order', version: 1, fields: [DISCOUNT] }
const NEW: Schema = { ...OLD, version: 2, fields: [DISCOUNT, COUNT, { ...DISCOUNT, name: 'tax' }] }

describe.each(['JsonFormat', 'AvroFormat', 'ParquetFormat'])('%s', (format) => {
  /** Stores one record with the current schema and one with an older schema, and returns the file's records. */
  async function stored(settings: Properties): Promise<readonly unknown[]> {
    await using server = await S3Server.start()
    const own = { 'format.class': format, 'flush.size': '2', 'schema.compatibility': 'BACKWARD' }
    await using sink = await runSink(s3Sink, { ...server.config, ...own, ...settings })
    await sink.put([
      { topic: 'orders', value: { schema: NEW, value: { discount: null, count: null, tax: null } } },
      { topic: 'orders', value: { schema: OLD, value: { discount: null } } },
    ])
    await sink.close()
    await using source = await runSource(s3Source, server.config)
    return (await source.take(2)).map(({ value }) => value.value)
  }

  it('stores null, and defaults only for fields that are missing or cannot be null', async () => {
    expect(await stored({})).toEqual([
      { discount: null, count: 1, tax: null },
      { discount: null, count: 1, tax: 10 },
    ])
  })

  it('stores defaults with replace.null.with.default=true', async () => {
    const row = { discount: 10, count: 1, tax: 10 }
    expect(await stored({ 'replace.null.with.default': 'true' })).toEqual([row, row])
  })
})
