import { isDeepStrictEqual } from 'node:util'
import type { ConsumedRecord } from '@millrace/client'
import type { Registry } from '@millrace/registry-server'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { MemoryLogger } from '../../../../cluster/runtime/src/index.ts'
import type { Data } from '../../src/record.ts'
import { SinkConversion, type SinkConversionDeps } from '../../src/tasks/sink-conversion.ts'
import { startTestRegistry } from '../converters/test-registry.ts'
import { createConverter } from './converters.ts'
import { comparable, RandomData, sample, seeds } from './random-data.ts'

const DEFAULT_FOR_NULL = {
  'value.converter.replace.null.with.default': 'true',
  'value.converter.ignore.default.for.nullables': 'false',
}

let registry: Registry
beforeAll(async () => {
  registry = await startTestRegistry()
})
afterAll(() => registry.close())

/** Writes a value with its nulls, and reads it as a sink whose converter may replace them. */
async function readInSink(name: string, topic: string, data: Data): Promise<{ isExact: boolean; isWarned: boolean }> {
  const encoded = await createConverter(name, registry.url).encode(topic, data)
  const [value, other] = [name, 'ByteArrayConverter'].map((own) => createConverter(own, registry.url, DEFAULT_FOR_NULL))
  const deps = { converters: { key: other, value, header: other }, transforms: [], deadLetters: { isEnabled: false } }
  const warnings: string[] = []
  const context = { properties: {}, log: new MemoryLogger(), warn: (text: string) => void warnings.push(text) }
  const record = { topic, key: null, value: Buffer.from(encoded as Uint8Array), headers: [] }
  const conversion = new SinkConversion(deps as unknown as SinkConversionDeps, context)
  const read = await conversion.convert(record as unknown as ConsumedRecord, { source: { topic, partition: 0 } })
  const isExact = isDeepStrictEqual(comparable(read?.value as Data), comparable(data))
  return { isExact, isWarned: warnings.length > 0 }
}

it.each(['JsonConverter', 'JsonSchemaConverter', 'AvroConverter'])(
  'a sink with %s gets each null of a random value, or warns',
  async (name) => {
    const silent: number[] = []
    for (const seed of seeds(150)) {
      const { isExact, isWarned } = await readInSink(name, `${name}-${seed}`, sample(new RandomData(seed).struct()))
      if (!isExact && !isWarned) silent.push(seed)
    }
    expect(silent, 'the seeds whose value changed without a warning').toEqual([])
  },
)
