// A small service with its test cluster. `project-kinds.ts` compiles it as an ES module and as CommonJS, and runs it in
// every kind of project.
import { equal, ok } from 'node:assert/strict'
import { type Client, createClient, type Format, KafkaError } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster, type TestCluster } from '@millrace/testing'

interface Order {
  readonly id: number
}

type Compression = 'gzip' | 'snappy' | 'lz4' | 'zstd'

/** A long timeout, because the machine may be busy. */
const TIMEOUT_MS = 200_000
const AVRO = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'int' }] } as const
const PROTOBUF = 'syntax = "proto3"; message Order { int64 id = 1; }'
/** The Order message as an encoded `FileDescriptorProto`, which is the form that some clients register. */
const DESCRIPTOR = 'CgtvcmRlci5wcm90byITCgVPcmRlchIKCgJpZBgBIAEoA2IGcHJvdG8z'

/** Answers one order with an invoice, in a compressed batch. */
async function bill(client: Client, name: string, value: Format<Order>, compression: Compression): Promise<void> {
  const invoices = client.producer({ value, compression })
  for await (const order of client.consumer({ group: name, topics: [`orders-${name}`], value })) {
    await invoices.send({ topic: `invoices-${name}`, value: { id: (order.value?.id ?? 0) + 1 } })
    break
  }
}

async function useFormats(cluster: TestCluster, client: Client, isBundled: boolean): Promise<void> {
  const registry = schemaRegistry({ url: cluster.registry, requestTimeoutMs: TIMEOUT_MS })
  const formats: readonly (readonly [string, Format<Order>, Compression])[] = [
    ['avro', registry.avro({ schema: AVRO }), 'zstd'],
    ['protobuf', registry.protobuf<Order>({ schema: PROTOBUF }), isBundled ? 'gzip' : 'snappy'],
    ['descriptor', registry.protobuf<Order>({ schema: DESCRIPTOR }), 'gzip'],
    ['json', registry.json<Order>({ schema: { type: 'object', required: ['id'] } }), isBundled ? 'gzip' : 'lz4'],
  ]
  for (const [name, value, compression] of formats) {
    await client.admin.createTopics([{ name: `orders-${name}` }, { name: `invoices-${name}` }])
    await cluster.send(`orders-${name}`, [{ value: { id: 7 } }], { value })
    await bill(client, name, value, compression)
    const invoices = await cluster.records(`invoices-${name}`, { count: 1, value })
    equal(JSON.stringify(invoices.map((invoice) => invoice.value)), '[{"id":8}]')
  }
}

/**
 * Runs the service, and prints a line on success. With `isBundled`, it avoids packages with native code, which a bundle
 * lacks.
 */
export async function runService({ isBundled = false } = {}): Promise<void> {
  const cluster = await createTestCluster({ registry: true, timeoutMs: TIMEOUT_MS })
  const client = createClient({ bootstrap: cluster.bootstrap })
  try {
    await useFormats(cluster, client, isBundled)
    // `instanceof` works only if the program and the test cluster share the same classes.
    const refusal = await cluster.client.admin.createTopic({ name: 'orders-avro' }).catch((error: unknown) => error)
    ok(refusal instanceof KafkaError)
  } finally {
    await client.close()
    await cluster.close()
  }
  process.stdout.write(`the service ran on ${'bun' in process.versions ? 'Bun' : process.version}\n`)
}
