import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { describe, expect, it } from 'vitest'
import type { Properties } from '../src/connector.ts'
import { STRING } from '../src/schema.ts'
import { COMMON_KEYS } from '../src/settings/common-keys.ts'
import { validConfig } from '../src/settings/config-values.ts'
import { conversionDeps } from '../src/tasks/conversion-deps.ts'
import { SourceConversion } from '../src/tasks/source-conversion.ts'
import { LOG } from './logs.ts'

describe.each(['AvroConverter', 'JsonSchemaConverter', 'ProtobufConverter'])('a tolerant task with %s', (converter) => {
  it.each<[string, string, number, Properties]>([
    ['fails', 'is unavailable', 50301, {}],
    ['fails', 'is unavailable beyond the retry timeout', 50301, { 'errors.retry.timeout': '1' }],
    ['fails', 'is read-only', 42205, {}],
    ['fails', 'returns an unknown error', 400, {}],
    ['fails', 'lacks the configured schema', 40403, { 'value.converter.use.schema.id': '7' }],
    ['skips', 'finds the schema incompatible', 409, {}],
    ['skips', 'finds the schema invalid', 42201, {}],
  ])('%s if the registry %s', async (expected, _, code, settings) => {
    await using server = createServer((_request, response) =>
      response
        .writeHead(Number(String(code).slice(0, 3)), { connection: 'close' })
        .end(JSON.stringify({ error_code: code, message: 'injected' })),
    )
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const properties = {
      name: 'copy',
      'connector.class': 'list',
      'errors.tolerance': 'all',
      'key.converter': 'StringConverter',
      'value.converter': converter,
      'value.converter.schema.registry.url': url,
      ...settings,
    }
    const counts = { failed: 0, skipped: 0 }
    const conversion = new SourceConversion(
      conversionDeps({ log: LOG, signal: new AbortController().signal, counts }, validConfig(COMMON_KEYS, properties), {
        properties,
        worker: {},
        registries: { value: { url, retries: 0 } },
      }),
    )
    const schema = { type: 'struct', name: 'Order', fields: [{ name: 'id', schema: STRING }] } as const
    const record = { topic: 'orders', value: { schema, value: { id: 'a' } }, sourcePartition: {}, sourceOffset: {} }
    const outcome = await Promise.resolve(conversion.convert(record)).catch(String)
    expect(JSON.stringify(outcome)).toMatch(expected === 'skips' ? /^null$/ : /injected/)
    expect(counts.skipped).toBe(expected === 'skips' ? 1 : 0)
  })
})
