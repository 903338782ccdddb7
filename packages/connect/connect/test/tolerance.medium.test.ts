import type { TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, inject, it, onTestFinished } from 'vitest'
import type { SinkConnector, SinkContext, SourceConnector, SourceContext } from '../src/connector.ts'
import { runSource } from '../src/harness/run-source.ts'
import { pause } from '../src/pause.ts'
import type { SourceRecord } from '../src/record.ts'
import { STRING } from '../src/schema.ts'
import { startTestRegistry } from './converters/test-registry.ts'
import { drawOf } from './draw.ts'
import { configure, startCluster, startTestWorker } from './workers.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

let cluster: TestCluster
beforeAll(async () => {
  cluster = await startCluster()
  await cluster.client.admin.createTopic({ name: 'a.b', partitions: 1 })
})
afterAll(() => cluster?.close())

/** Overrides for a valid record, or null for input that the task cannot read. */
type Input = Partial<SourceRecord> | null

const VALID: Input = {}
const FAULTS: readonly Input[] = [
  null,
  { value: { schema: STRING, value: 5 } },
  { value: { schema: STRING, value: 'x'.repeat(5_000) } },
  { key: { schema: null, value: null } },
  { topic: 'Order Line' },
  { topic: 'a_b' },
  { timestamp: Number.NaN },
  { timestamp: 2 ** 50 },
]

const STRICT_TOPIC = {
  'max.message.bytes': '2000',
  'cleanup.policy': 'compact',
  'message.timestamp.after.max.ms': '3600000',
}

function listSource(inputs: readonly Input[], pollSize = 4): SourceConnector {
  return {
    kind: 'source',
    name: 'list',
    version: '1',
    config: {},
    exactlyOnce: () => true,
    endsTransactions: () => true,
    createTask() {
      let context: SourceContext<unknown>
      let next = 0
      const read = (input: Input) => {
        const data = { schema: STRING, value: String(next++) }
        const endsTransaction = next % 10 === 0
        const position = { sourcePartition: {}, sourceOffset: { next }, endsTransaction }
        if (input !== null) return { topic: context.connector, key: data, value: data, ...position, ...input }
        context.reject(position, new Error('unreadable'))
        return position
      }
      return {
        start: (given) => void (context = given),
        poll: async () =>
          next < inputs.length ? inputs.slice(next, next + pollSize).map(read) : pause(50).then(() => []),
      }
    },
  }
}

it.each([
  ['disabled', 'poll'],
  ['enabled', 'poll'],
  ['enabled', 'interval'],
  ['enabled', 'connector'],
])(
  `writes each record or counts it as skipped: exactly-once %s, boundary %s, seed ${SEED}`,
  async (support, boundary) => {
    const name = `${support}-${boundary}`
    const draw = drawOf(SEED)
    const inputs: Input[] = Array.from({ length: 22 * inject('depth') }, () => VALID)
    for (let round = 0; round < inject('depth'); round++)
      for (const fault of FAULTS) inputs.splice(draw(0, inputs.length), 0, fault)
    await cluster.client.admin.createTopic({ name, partitions: 1, configs: STRICT_TOPIC })
    await using worker = await startTestWorker(cluster, {
      connectors: [listSource(inputs, boundary === 'poll' ? inputs.length : draw(1, 8))],
      properties: { 'group.id': `group-${name}`, 'exactly.once.source.support': support },
    })
    await configure(worker, name, {
      'connector.class': 'list',
      'errors.tolerance': 'all',
      'transaction.boundary': boundary,
      'value.converter': 'JsonConverter',
    })
    const runner = () => worker.assignments.runner(name, 0)
    await expect
      .poll(() => worker.offsets.get(name, {})?.['next'] === inputs.length || Boolean(runner()?.failures), {
        timeout: 60_000,
      })
      .toBe(true)
    const valid = inputs.flatMap((input, at) => (input === VALID ? [String(at)] : []))
    const skipped = inputs.length - valid.length
    expect({ ...runner()?.counts, failures: runner()?.failures }).toEqual({
      records: valid.length,
      failed: skipped,
      skipped,
      failures: 0,
    })
    const records = await cluster.records(name, { count: valid.length })
    expect(records.map(({ key }) => String(key))).toEqual(valid)
  },
)

it.each(['enabled', 'disabled'].flatMap((support) => FAULTS.map((fault, kind) => [kind, support, fault] as const)))(
  `writes nothing past the fault %i unless errors are tolerated: exactly-once %s, seed ${SEED}`,
  async (kind, support, fault) => {
    const name = `strict-${kind}-${support}`
    const draw = drawOf(SEED + kind)
    const inputs = Array.from({ length: 30 }, (): Input => VALID).with(draw(1, 20), fault)
    await cluster.client.admin.createTopic({ name, partitions: 1, configs: STRICT_TOPIC })
    await using worker = await startTestWorker(cluster, {
      connectors: [listSource(inputs, draw(1, 30))],
      properties: { 'group.id': name, 'exactly.once.source.support': support },
    })
    await configure(worker, name, { 'connector.class': 'list', 'value.converter': 'JsonConverter' })
    await expect.poll(() => worker.assignments.runner(name, 0)?.failures, { timeout: 60_000 }).toBeGreaterThan(0)
    const committed = worker.offsets.get(name, {})?.['next'] ?? 0
    const keys = new Set<number>()
    for await (const { key } of cluster.client.consumer({ assign: [{ topic: name }], until: 'end' }))
      keys.add(Number(Buffer.from(key ?? []).toString()))
    expect([...keys]).toEqual(Array.from({ length: keys.size }, (_, at) => at))
    expect(keys.size).toBeLessThanOrEqual(inputs.indexOf(fault))
    expect(committed).toBeLessThanOrEqual(keys.size)
  },
)

it('fails a task that rejects its input, unless errors are tolerated', async () => {
  const strict = await runSource(listSource([null, VALID]), {})
  await expect(strict.take(1)).rejects.toThrow('unreadable')
  await using tolerant = await runSource(listSource([null, VALID]), { 'errors.tolerance': 'all' })
  expect(await tolerant.take(1)).toHaveLength(1)
  expect(tolerant.rejected).toHaveLength(1)
})

it('counts a record once if neither its key nor its value can be converted, and one that its sink rejects', async () => {
  const registry = await startTestRegistry()
  onTestFinished(() => registry.close())
  const rejecting: SinkConnector = {
    kind: 'sink',
    name: 'rejecting',
    version: '1',
    config: {},
    createTask() {
      let context: SinkContext<unknown>
      return {
        start: (given) => void (context = given),
        async put(records) {
          for (const record of records) await context.reject(record, new Error('malformed'), 'ignore')
        },
      }
    },
  }
  await cluster.client.admin.createTopic({ name: 'bad', partitions: 1 })
  await cluster.send('bad', [{ key: 'text', value: 'text' }, { value: '{"schema":null,"payload":1}' }])
  await using worker = await startTestWorker(cluster, { connectors: [rejecting] })
  await configure(worker, 'sink', {
    'connector.class': 'rejecting',
    topics: 'bad',
    'errors.tolerance': 'all',
    'key.converter': 'AvroConverter',
    'key.converter.schema.registry.url': registry.url,
    'value.converter': 'JsonConverter',
  })
  await expect
    .poll(() => worker.assignments.runner('sink', 0)?.counts, { timeout: 60_000 })
    .toMatchObject({ failed: 2, skipped: 2 })
})
