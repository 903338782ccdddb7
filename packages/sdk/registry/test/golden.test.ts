import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { schemaRegistry } from '../src/index.ts'
import { FakeRegistry } from './fake-registry.ts'
import { formats } from './golden/formats.ts'
import { values } from './golden/schemas.ts'

interface Recorded {
  readonly records: Readonly<Record<string, string>>
  readonly answers: Readonly<Record<string, unknown>>
}

const { records, answers } = JSON.parse(
  readFileSync(new URL('golden/confluent.json', import.meta.url), 'utf8'),
) as Recorded
const cases = Object.entries(values).map(([name, value]) => ({
  name,
  value,
  bytes: Buffer.from(records[name]!, 'base64'),
}))

test.each(cases)("the bytes of Confluent's client decode: $name", async ({ name, value, bytes }) => {
  await using server = await FakeRegistry.start(answers)
  const registry = schemaRegistry({ url: server.url })
  const format = name.startsWith('json')
    ? registry.json()
    : name.startsWith('proto')
      ? registry.protobuf()
      : registry.avro()
  const context = { topic: 'orders', part: 'value' } as const
  await format.prepareDecode?.(bytes, context)
  expect(format.decode(bytes, context)).toStrictEqual(value)
})

test.each(cases)("a value becomes the same bytes as in Confluent's client: $name", async ({ name, value, bytes }) => {
  await using server = await FakeRegistry.start()
  const format = formats(server.url)[name as keyof typeof values]
  const context = { topic: 'orders', part: 'value' } as const
  await format.prepareEncode?.(value, context)
  const encoded = Buffer.from(format.encode(value, context))
  expect(encoded.readUInt32BE(1)).toBeGreaterThan(0)
  // Ignore the schema IDs, which depend on the registry, and the JSON whitespace, which differs in Python.
  const [ours, theirs] = [encoded, bytes].map((all) => {
    const payload = all.subarray(5)
    return name === 'json' ? JSON.parse(payload.toString()) : payload.toString('hex')
  })
  expect(ours).toStrictEqual(theirs)
})
