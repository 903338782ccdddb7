// Measures what schema validation costs a node, in CPU time and in throughput, with records of 1 KB.
// Takes three minutes. Needs Linux.
import { readFileSync } from 'node:fs'
import { type Client, type Format, type Producer } from '@millrace/client'
import { schemaRegistry, type SchemaRegistry } from '@millrace/registry'
import { startRegistry } from '../../faults/registries/registries.ts'
import { cpuMs } from '../../harness/cluster/proc.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { sum } from '../../harness/report/statistics.ts'
import { Stage } from '../../harness/trial/stage.ts'

const USAGE = `npm run bench -- validation-cost [options]

  --turns N        of 6,000 records for each side of a measurement (default 10)
  --level LEVEL    measure only id or payload
  --batch-bytes N  default 65536
  --rounds N       default 5

Each measurement alternates between a validated topic and one without validation.`
const options = benchmark(USAGE, { turns: '10', level: null, 'batch-bytes': '65536', rounds: '5' })
const turns = options.whole('turns', 1)
const batchBytes = options.whole('batch-bytes', 1)
const record = options.record('validation-cost', 'Validation')

const WINDOW = 2_000
const SLICE = 3 * WINDOW
const TEXTS = Array.from({ length: 10 }, (_, at) => `text${at}`)
const NUMBERS = Array.from({ length: 10 }, (_, at) => `number${at}`)
const VALUE = Object.fromEntries<unknown>([
  ...TEXTS.map((name) => [name, name.padEnd(95, 'x')] as const),
  ...NUMBERS.map((name, at) => [name, 1000 * at + 1] as const),
])
const fields = <T>(field: (name: string, isText: boolean, at: number) => T): T[] =>
  Object.keys(VALUE).map((name, at) => field(name, TEXTS.includes(name), at))

const FORMATS = {
  avro: (registry) => {
    const own = fields((name, isText) => ({ name, type: isText ? 'string' : 'int' }))
    return registry.avro({ schema: { type: 'record', name: 'Event', fields: own } })
  },
  protobuf: (registry) => {
    const own = fields((name, isText, at) => `${isText ? 'string' : 'int32'} ${name} = ${at + 1};`)
    return registry.protobuf({ schema: `syntax = "proto3"; message Event { ${own.join(' ')} }` })
  },
  json: (registry) => {
    const own = fields((name, isText) => [name, { type: isText ? 'string' : 'integer' }] as const)
    return registry.json({ schema: { type: 'object', properties: Object.fromEntries(own) } })
  },
} satisfies Record<string, (registry: SchemaRegistry) => Format<unknown>>

const CASES = [
  { row: 'None (the noise of the method)', format: 'avro', level: null },
  { row: 'Schema ID', format: 'avro', level: 'id' },
  { row: 'Avro payload', format: 'avro', level: 'payload' },
  { row: 'Protobuf payload', format: 'protobuf', level: 'payload' },
  { row: 'JSON payload', format: 'json', level: 'payload' },
] as const

await using stage = new Stage()
const lines = [...FEW_INTERNAL_PARTITIONS, 'transaction.state.log.replication.factor=1']
const { cluster, client } = await stage.open(prepareCluster(1, lines))

/** The CPU time of the node and of its validation process. */
function nodeCpuMs(): number {
  const pid = cluster.node(1).pid
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? []
  return sum([pid, ...children.map(Number)].map(cpuMs))
}

interface Cost {
  readonly name: string
  cpuMs: number
  ms: number
}

async function write(producer: Producer, value: Uint8Array, cost: Cost): Promise<void> {
  const window = Array.from({ length: WINDOW }, () => ({ topic: cost.name, value }))
  const [startMs, startCpuMs] = [performance.now(), nodeCpuMs()]
  let sending: Promise<unknown> = Promise.resolve()
  for (let sent = 0; sent < SLICE; sent += WINDOW) {
    const previous = sending
    sending = producer.sendAll(window)
    await previous
  }
  await sending
  cost.cpuMs += nodeCpuMs() - startCpuMs
  cost.ms += performance.now() - startMs
}

/** Writes the same records to a topic and to the unchecked one, in short turns, so that both meet the same noise. */
async function measure(client: Client, topic: string, value: Uint8Array): Promise<readonly [Cost, Cost]> {
  await using producer = client.producer({ compression: 'none', batchBytes, maxBatchBytes: batchBytes })
  const sides: readonly [Cost, Cost] = [
    { name: topic, cpuMs: 0, ms: 0 },
    { name: 'unchecked', cpuMs: 0, ms: 0 },
  ]
  for (let turn = 0; turn < turns; turn++)
    for (const side of turn % 2 === 0 ? sides : sides.toReversed()) await write(producer, value, side)
  for (const { name } of sides) await client.admin.deleteRecords(name, 0, -1)
  return sides
}

const registry = schemaRegistry({ url: await startRegistry(stage) })
const small = { 'segment.bytes': String(128 << 20), 'file.delete.delay.ms': '0' }
await client.admin.createTopic({ name: 'unchecked', partitions: 1, configs: small })
const prepared = []
for (const [at, { row, format: name, level }] of CASES.entries()) {
  if (level !== null && level !== (options.values.level ?? level)) continue
  const context = { topic: `case-${at}`, part: 'value' } as const
  const validation = level && { 'confluent.value.schema.validation': 'true', 'schema.validation.level': level }
  await client.admin.createTopic({ name: context.topic, partitions: 1, configs: { ...small, ...validation } })
  const format = FORMATS[name](registry)
  await format.prepareEncode?.(VALUE, context)
  prepared.push({ row, topic: context.topic, value: format.encode(VALUE, context) })
}
// The first round lets the compilers come to rest.
for (const { topic, value } of prepared) await measure(client, topic, value)
for (let round = 0; round < options.whole('rounds', 1); round++)
  for (const { row, topic, value } of prepared) {
    const [own, unchecked] = await measure(client, topic, value)
    record(row, 'CPU time per record', (1000 * own.cpuMs) / (turns * SLICE), 'µs')
    record(row, 'CPU time, of unchecked', (100 * own.cpuMs) / unchecked.cpuMs, '%')
    record(row, 'Rate', (1000 * turns * SLICE) / own.ms, 'records/s')
    record(row, 'Rate, of unchecked', (100 * unchecked.ms) / own.ms, '%')
  }
await options.finish()
