import { SeededRandom } from '@millrace/runtime'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, inject, it } from 'vitest'
import { hexText, RecordDecoder } from '../../src/index.ts'
import { avroCase } from './random-records/avro.ts'
import { jsonSchemaCase } from './random-records/json-schema.ts'
import { protobufCase } from './random-records/protobuf.ts'
import { comparable, Draws } from './random-records/samples.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'

/** Parses JSON for a comparison that ignores field order but keeps the exact digits of numbers. */
function unordered(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) => context?.source ?? value)
}

let cluster: TestCluster
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true })
})
afterAll(() => cluster.close())

it.each([
  ['AVRO', avroCase, 'avro'],
  ['PROTOBUF', protobufCase, 'protobuf'],
  ['JSON', jsonSchemaCase, 'json'],
] as const)(
  'random values of %s are shown as they were written, and programs get their types',
  async (type, caseOf, name) => {
    const draws = new Draws(new SeededRandom(`${SEED} ${type}`))
    const registry = schemaRegistry({ url: cluster.registry })
    const decoder = new RecordDecoder({ registry })
    const program = { avro: registry.avro(), json: registry.json(), protobuf: registry.protobuf() }[name]
    for (let at = 0; at < 12 * inject('depth'); at++) {
      const { samples, ...schema } = caseOf(draws)
      const context = { topic: `${name}-${at}`, part: 'value' } as const
      const [text, values] = [registry.jsonText({ type, ...schema }), registry.values({ type, ...schema })]
      await Promise.all([text.prepareEncode?.('', context), values.prepareEncode?.(null, context)])
      for (const sample of samples) {
        const value = Buffer.from(text.encode(sample.shown, context))
        const record = { topic: context.topic, partition: 0, offset: 0, timestamp: 0, key: null, value, headers: [] }
        await Promise.all([decoder.prepare([record]), program.prepareDecode?.(value, context)])
        const given = type === 'PROTOBUF' ? JSON.stringify(sample.given) : sample.shown
        expect({
          ...schema,
          shown: unordered(decoder.decode(record, 'value')?.text ?? 'null'),
          program: comparable(program.decode(value, context)),
          again: [values.encode(decoder.read(record, 'value').value, context), text.encode(given, context)].map(
            hexText,
          ),
        }).toEqual({
          ...schema,
          shown: unordered(sample.shown),
          program: comparable(sample.program),
          again: [value, value].map(hexText),
        })
      }
    }
  },
)
