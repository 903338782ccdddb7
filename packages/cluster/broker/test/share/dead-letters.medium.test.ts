import { ErrorCode, IoError } from '@millrace/base'
import { type BatchOptions, encodeBatch, readRecords, splitBatches } from '@millrace/records'
import type { LogSlice } from '@millrace/storage'
import { expect, test, vi } from 'vitest'
import type { UndeliverableRecords } from '../../src/index.ts'
import { Archiver } from '../../src/share/archiver.ts'
import { appendDeadLetters } from '../../src/share/dead-letters/append-api.ts'
import { DeadLetterWriter, type DeadLetterWriterDeps } from '../../src/share/dead-letters/dead-letter-writer.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const { NONE } = ErrorCode
const ENABLED = { 'errors.deadletterqueue.group.enable': 'true' }
const TOPIC = 'errors.deadletterqueue.topic.name'
const COPY = 'errors.deadletterqueue.copy.record.enable'
const bytes = (value: string): Uint8Array => new TextEncoder().encode(value)
const text = (value: Uint8Array | null): string | null => value && new TextDecoder().decode(value)

/**
 * Starts one broker with topic `jobs` (four partitions) and group `g`, whose dead letter topic `dlq.jobs` has two
 * partitions.
 */
async function setUp(topicSettings: Readonly<Record<string, string>> = {}) {
  const cluster = new VirtualCluster('dead letters', 1)
  const { controller } = cluster
  await cluster.topic('jobs', [[1], [1], [1], [1]])
  controller.createTopic('dlq.jobs', [[1], [1]], { ...ENABLED, ...topicSettings })
  controller.commit([{ name: 'featureLevel', value: { name: 'share.version', level: 2 } }])
  const configure = async (kind: 'group' | 'topic', name: string, settings: Readonly<Record<string, string>>) => {
    const operations = Object.entries(settings).map(([key, value]) => ({ name: key, operation: 'set' as const, value }))
    const resources = [{ kind: kind === 'topic' ? 2 : 32, name, operations }]
    expect(
      controller.decide({ kind: 'incrementalAlterConfigs', resources, validateOnly: false })[0]?.message,
    ).toBeNull()
    await cluster.pass(500)
  }
  await configure('group', 'g', { [TOPIC]: 'dlq.jobs', [COPY]: 'true' })
  const { context } = cluster.broker(1)
  const silentPartitions = new Set<number>()
  type Request = Parameters<typeof appendDeadLetters>[1]
  const send = (_: number, __: unknown, request: Request, done: (response: unknown) => void): void => {
    if (silentPartitions.has(request.partition)) context.world.timers.after(10_000_000, () => done(null))
    else appendDeadLetters(context.replicas, request, done)
  }
  const requests = { send, serve: () => {} } as DeadLetterWriterDeps['requests']
  const writer = new DeadLetterWriter({ ...context, requests, serving: () => true })
  const { topicId } = cluster.named(1, 'jobs')
  const begin = (partition: number, records: Partial<UndeliverableRecords>, done: (error: ErrorCode) => void): void =>
    writer.write(
      { groupId: 'g', topicId, partition },
      { firstOffset: 0, lastOffset: 0, deliveryCount: 2, cause: 'rejected', ...records },
      done,
    )
  return {
    cluster,
    writer,
    configure,
    silentPartitions,
    begin,
    write: (partition: number, records: Partial<UndeliverableRecords> = {}) =>
      cluster.answer<ErrorCode>((done) => begin(partition, records, done)),
    produce: (partition: number, values: readonly string[], options: BatchOptions = {}) => {
      const headers = [{ key: 'trace', value: bytes('7') }]
      const records = values.map((value) => ({ timestamp: 1, key: bytes('k'), value: bytes(value), headers }))
      const replica = cluster.named(1, 'jobs', partition)
      return cluster.answer((done) => replica.produced.append(encodeBatch(records, options), -1, done))
    },
    warnings: () => cluster.log.lines.filter(({ event }) => event.includes('dead letter')).map(({ event }) => event),
  }
}

async function batchesIn(cluster: VirtualCluster, partition: number): Promise<Uint8Array[]> {
  const replica = cluster.named(1, 'dlq.jobs', partition)
  const batches: Uint8Array[] = []
  for (let offset = 0; offset < replica.log.endOffset;) {
    const slice = await cluster.answer<LogSlice>((done) => {
      const limits = { maxBytes: 1_000_000, currentLeaderEpoch: -1, isolation: 0 } as const
      const cached = replica.read(offset, limits, (_, late) => done(late))
      if (cached !== null) done(cached)
    })
    batches.push(...slice.parts.flatMap(splitBatches))
    offset = slice.nextOffset
  }
  return batches
}

async function lettersIn(cluster: VirtualCluster, partition: number) {
  return (await batchesIn(cluster, partition))
    .flatMap((batch) => readRecords(batch, 0))
    .map(({ key, value, headers }) => ({
      key: text(key),
      value: text(value),
      headers: headers.map((header) => `${header.key}=${text(header.value)}`),
    }))
}

test('a dead letter is a copy of the record with the headers of Kafka, in the partition of its origin modulo the count', async () => {
  const { cluster, produce, write } = await setUp()
  await produce(3, ['a', 'b', 'c'], { codec: 'gzip' })
  expect(await write(3, { firstOffset: 1, lastOffset: 1 })).toBe(NONE)
  const failure = ['topic=jobs', 'partition=3', 'offset=1', 'group=g', 'delivery.count=2']
  const headers = [...failure, 'message=Offset rejected by client.'].map((header) => `__dlq.errors.${header}`)
  expect(await lettersIn(cluster, 1)).toEqual([{ key: 'k', value: 'b', headers: ['trace=7', ...headers] }])
})

test('a dead letter has only the headers of the failure unless the group copies records', async () => {
  const { cluster, configure, produce, write, warnings } = await setUp()
  await configure('group', 'g', { [COPY]: 'false' })
  await produce(0, ['a'])
  await write(0, { cause: 'exhausted' })
  const [letter] = await lettersIn(cluster, 0)
  expect(letter).toMatchObject({ key: null, value: null, headers: { length: 6 } })
  expect(letter?.headers[5]).toBe('__dlq.errors.message=Offset delivery count exceeded the threshold.')
  expect(warnings()).toEqual([])
})

test('a record that was deleted or is too large becomes a dead letter without its value, with a warning', async () => {
  const { cluster, produce, write, warnings } = await setUp({ 'max.message.bytes': '1000' })
  await produce(0, ['deleted', 'x'.repeat(900), 'small'])
  await cluster.answer((done) => cluster.named(1, 'jobs').deleteRecords(1, done))
  expect(await write(0, { lastOffset: 2 })).toBe(NONE)
  expect((await lettersIn(cluster, 0)).map(({ value }) => value)).toEqual([null, null, 'small'])
  expect(warnings()).toEqual([expect.stringContaining('was deleted'), expect.stringContaining('max.message.bytes')])
})

test('random ranges of several partitions are each written once and in order, in batches that the topic allows', async () => {
  const { cluster, produce, begin } = await setUp({ 'max.message.bytes': '2000' })
  const { random } = cluster
  const expected = [0, 1, 2, 3].map((from) =>
    Array.from({ length: 60 }, (_, offset) => `${from}/${offset}/${'x'.repeat(random.below(900))}`),
  )
  for (const [partition, values] of expected.entries())
    for (let at = 0; at < 60; at += 10)
      await produce(partition, values.slice(at, at + 10), { codec: random.below(2) === 0 ? 'none' : 'lz4' })
  const next = [0, 0, 0, 0]
  const errors: ErrorCode[] = []
  let calls = 0
  while (next.some((offset) => offset < 60)) {
    const partition = random.below(4)
    const firstOffset = next[partition] as number
    if (firstOffset === 60) continue
    const lastOffset = Math.min(59, firstOffset + random.below(15))
    next[partition] = lastOffset + 1
    calls++
    begin(partition, { firstOffset, lastOffset }, (error) => errors.push(error))
    await cluster.pass(random.below(3))
  }
  await cluster.until(() => errors.length === calls)
  expect(errors).toEqual(Array.from({ length: calls }, () => NONE))
  for (const [from, values] of expected.entries()) {
    const written = (await lettersIn(cluster, from % 2)).map(({ value }) => value)
    expect(written.filter((value) => value?.startsWith(`${from}/`))).toEqual(values)
    expect(Math.max(...(await batchesIn(cluster, from % 2)).map(({ length }) => length))).toBeLessThanOrEqual(2000)
  }
})

test('a dead letter partition that does not respond fails its own writes and delays no others', async () => {
  const { cluster, silentPartitions, produce, begin, write } = await setUp()
  await produce(0, ['a'])
  await produce(1, ['b'])
  silentPartitions.add(0)
  const errors: ErrorCode[] = []
  begin(0, {}, (error) => errors.push(error))
  expect(await write(1)).toBe(NONE)
  begin(0, {}, (error) => errors.push(error))
  expect(errors).toEqual([])
  await cluster.pass(11_000)
  expect(errors).toEqual([ErrorCode.REQUEST_TIMED_OUT, ErrorCode.REQUEST_TIMED_OUT])
})

/** Archives offsets 0 to 2 of partition 0, retrying as a real share partition would. */
function archive({ cluster, writer }: Awaited<ReturnType<typeof setUp>>) {
  type ArchiverArgs = ConstructorParameters<typeof Archiver>
  const [counts, counters] = [{ archiving: 3 }, { deadLetters: 0 }]
  const machine = {
    counts,
    undeliverable: () => [{ firstOffset: 3 - counts.archiving, lastOffset: 2, deliveryCount: 1, cause: 'rejected' }],
    archived: ({ lastOffset }: UndeliverableRecords) => (counts.archiving = 2 - lastOffset),
  }
  const replica = cluster.named(1, 'jobs')
  const deps = { world: cluster.broker(1).context.world, log: { warn: () => {} }, deadLetters: writer, counters }
  const archiver: Archiver = new Archiver(
    { key: { groupId: 'g', topicId: replica.topicId, partition: 0 }, replica, deps } as unknown as ArchiverArgs[0],
    { commit: (_: number, done: () => void) => done() } as unknown as ArchiverArgs[1],
    { machine, changed: () => archiver.update() } as unknown as ArchiverArgs[2],
  )
  archiver.update()
  return { counts, counters }
}

test('retries do not repeat the dead letters before a record that cannot be read for a while', async () => {
  const parts = await setUp()
  const { cluster, produce } = parts
  for (const value of ['a', 'b', 'c']) await produce(0, [value])
  const replica = cluster.named(1, 'jobs')
  const read = replica.read.bind(replica)
  const failing = vi.spyOn(replica, 'read').mockImplementation((offset, limits, done) => {
    if (offset !== 1) return read(offset, limits, done)
    done(new IoError('EMFILE', 'open', 'segment'), undefined as never)
    return null
  })
  const { counts, counters } = archive(parts)
  await cluster.pass(5_000)
  failing.mockRestore()
  await cluster.until(() => counts.archiving === 0)
  expect((await lettersIn(cluster, 0)).map(({ value }) => value)).toEqual(['a', 'b', 'c'])
  expect(counters.deadLetters).toBe(3)
})

test('retries do not repeat the batches that were committed before the dead letter topic refused one', async () => {
  const parts = await setUp({ 'max.message.bytes': '1000' })
  const { cluster, produce } = parts
  const values = ['a', 'b', 'c'].map((letter) => letter.repeat(500))
  await produce(0, values)
  const { produced } = cluster.named(1, 'dlq.jobs')
  vi.spyOn(produced, 'append')
    .mockImplementationOnce(produced.constructor.prototype.append)
    .mockImplementationOnce((_, __, done) => done(ErrorCode.KAFKA_STORAGE_ERROR, -1, -1, -1))
  const { counts } = archive(parts)
  await cluster.until(() => counts.archiving === 0)
  expect((await lettersIn(cluster, 0)).map(({ value }) => value)).toEqual(values)
})

test.each([
  ['is deleted', null, 'does not exist'],
  ['no longer accepts dead letters', { 'errors.deadletterqueue.group.enable': 'false' }, 'does not accept'],
  ['is compacted', { 'cleanup.policy': 'compact' }, 'is compacted'],
])('writes fail with one warning a minute when the topic %s', async (_, settings, problem) => {
  const { cluster, configure, produce, write, warnings } = await setUp()
  await produce(0, ['a'])
  if (settings === null) cluster.controller.deleteTopic('dlq.jobs')
  else await configure('topic', 'dlq.jobs', settings)
  await cluster.pass(500)
  for (let attempt = 0; attempt < 3; attempt++) expect(await write(0)).toBe(ErrorCode.INVALID_CONFIG)
  expect(warnings()).toEqual([expect.stringContaining(`topic "dlq.jobs" ${problem}`)])
  await cluster.pass(60_000)
  await write(0)
  expect(warnings()).toHaveLength(2)
})

test('records that wait for their dead letters are archived without them once the group has no topic any more', async () => {
  const { cluster, writer, configure, produce, write } = await setUp()
  await produce(0, ['a'])
  expect(writer.isEnabled('g')).toBe(true)
  await configure('group', 'g', { [TOPIC]: '' })
  expect(writer.isEnabled('g')).toBe(false)
  expect(await write(0)).toBe(NONE)
  expect(await lettersIn(cluster, 0)).toEqual([])
})
