// The adapter for Millrace's schema registry client.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Format } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import type { Request } from '../programs.ts'

const registry = schemaRegistry({ url: process.argv[2] ?? '' })
const file = (name: string): string => readFileSync(join(import.meta.dirname, '..', name), 'utf8')

function formatOf({ format, schema }: Request): Format<unknown> {
  if (format === 'avro') return registry.avro({ schema: JSON.parse(schema) as object })
  if (format === 'json') return registry.json({ schema: JSON.parse(schema) as object })
  const references = [{ name: 'money.proto', schema: file('money.proto') }]
  return registry.protobuf({ schema: file('order.proto'), message: 'shop.Order', references })
}

/** Converts the large integers and timestamps that Protobuf's JSON represents as strings. */
function withTypes(value: Request['value']): unknown {
  const numbers = (_: string, part: unknown): unknown =>
    typeof part === 'string' && /^\d+$/.test(part) ? Number(part) : part
  return { ...(JSON.parse(JSON.stringify(value), numbers) as object), at: new Date(String(value['at'])) }
}

async function answer(request: Request): Promise<object> {
  const [format, context] = [formatOf(request), { topic: request.topic, part: 'value' } as const]
  if (request.record !== undefined) {
    const record = Buffer.from(request.record, 'hex')
    await format.prepareDecode?.(record, context)
    return { value: format.decode(record, context) }
  }
  const given = request.format === 'protobuf' ? withTypes(request.value) : request.value
  await format.prepareEncode?.(given, context)
  return { record: Buffer.from(format.encode(given, context)).toString('hex') }
}

for await (const line of createInterface({ input: process.stdin })) {
  const found = await answer(JSON.parse(line) as Request).catch((error: unknown) => ({ error: String(error) }))
  process.stdout.write(
    `${JSON.stringify(found, (_, part: unknown) => (typeof part === 'bigint' ? String(part) : part))}\n`,
  )
}
