import { readFileSync } from 'node:fs'
import { decodeValue, encodeValue, parseExactly, runSource } from '@millrace/connect'
import { describe, expect, it, onTestFinished } from 'vitest'
import { S3Server } from '../../../core/s3/test/s3-server.ts'
import { startTestRegistry } from '../../connect/test/converters/test-registry.ts'
import { createConverter, ZERO_FOR_NULL } from '../../connect/test/round-trips/converters.ts'
import { s3Source } from '../src/index.ts'
import type { Recording } from './golden/record-release.ts'
import { SAMPLE, SAMPLE_VALUES } from './sample.ts'

const AS_JSON = SAMPLE.map(({ schema, value }) => decodeValue(null, parseExactly(encodeValue(schema, value))))

describe.each(['bfbfe45b', '3521d7e3', '3bae461c', 'a2b24852', '2b69e8157', '86cf13b44', '651ab63d3'])(
  'what %s has written',
  (release) => {
    const { backups, topics } = JSON.parse(
      readFileSync(new URL(`golden/${release}.json`, import.meta.url), 'utf8'),
    ) as Recording

    it.each(backups)('is restored from $format, also from its offsets', async ({ format, objects, offsets }) => {
      await using server = await S3Server.start()
      for (const [key, body] of Object.entries(objects)) server.put(key, Buffer.from(body, 'base64'))
      await using source = await runSource(s3Source, server.config)
      const records = await source.take(2)
      expect(records.map(({ value }) => value.value)).toEqual(format === 'JsonFormat' ? AS_JSON : SAMPLE_VALUES)
      const headers = [
        { key: 'text', raw: Buffer.from('grün') },
        { key: 'none', value: null },
      ]
      expect(records).toMatchObject(['k0', 'k1'].map((value) => ({ key: { value }, headers })))
      await using resumed = await runSource(s3Source, server.config, { offsets })
      expect(await resumed.take(1)).toEqual(records.slice(1))
    })

    it.each(topics)(
      'is read by $converter, which still writes the same',
      async ({ converter: name, schema, record }) => {
        const registry = await startTestRegistry()
        onTestFinished(() => registry.close())
        const request = {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify(schema),
        }
        if (schema !== null) await fetch(`${registry.url}/subjects/orders-value/versions`, request)
        const converter = createConverter(name, registry.url, ZERO_FOR_NULL)
        const { value } = await converter.decode('orders', Buffer.from(record, 'base64'))
        expect(value).toEqual({ ...SAMPLE_VALUES[0], ...(name === 'ProtobufConverter' && { tags: ['a', '', ''] }) })
        const expected = Buffer.from(record, 'base64')
        // The schema of a Base64 decimal has become a string, which makes a second version of the subject.
        if (name === 'JsonSchemaConverter') expected.writeInt32BE(2, 1)
        expect(Buffer.from((await converter.encode('orders', SAMPLE[0]!))!)).toEqual(expected)
      },
    )
  },
)
