// The steps that append records, and those that remove them.
import { existsSync } from 'node:fs'
import { opendir } from 'node:fs/promises'
import { join } from 'node:path'
import { encodeBatch } from '@millrace/records'
import { CLICK_BYTES, CLICK_PARTITIONS, CLICKS, FIRST_OFFSET, HISTORY, MIB, PAYMENTS, PROFILES } from './contents.ts'
import { fileName } from './log-files.ts'
import { outdatedProfiles, textOf } from './reading-steps.ts'
import { EARLIEST, expectSame, LATEST, LONG_TIMEOUT, type Fixture, type Step } from './scene.ts'

/** A value so large that a segment of `history` or `payments` holds only one. */
const LARGE_VALUE = new Uint8Array(0.6 * MIB)

/** Appends two batches to force a segment roll. Reads the second back, and returns its offset and timestamp. */
async function roll(fixture: Fixture, topic: string): Promise<{ offset: number; timestamp: number }> {
  const { offset: end } = await fixture.listOffset(topic, LATEST)
  const newest = { offset: end + 1, timestamp: Date.now() }
  for (const before of [1, 0]) {
    const batch = encodeBatch([{ timestamp: newest.timestamp - before, key: null, value: LARGE_VALUE }])
    expectSame(`the offset in ${topic}`, await fixture.produce(topic, batch), [newest.offset - before])
  }
  const [record] = (await fixture.fetch(topic, newest.offset)).records
  expectSame('the new record', [record?.offset, record?.value?.length], [newest.offset, LARGE_VALUE.length])
  await fixture.until(() => existsSync(join(fixture.node.data, `${topic}-0`, fileName(newest.offset, 'log'))))
  return newest
}

async function rollHistory(fixture: Fixture): Promise<void> {
  fixture.written.newest = await roll(fixture, HISTORY)
}

/**
 * Sends the batch with this sequence number to all partitions of `clicks`, and checks the returned offsets. The batch
 * may be a duplicate of an earlier batch.
 */
export async function click(fixture: Fixture, baseSequence: number): Promise<void> {
  const producer = { producerId: fixture.contents.clickProducer, producerEpoch: 0, baseSequence }
  const batch = encodeBatch([{ timestamp: Date.now(), key: null, value: new Uint8Array(CLICK_BYTES) }], producer)
  const expected = CLICK_PARTITIONS.map(() => FIRST_OFFSET + baseSequence)
  expectSame(`the offsets of click ${baseSequence}`, await fixture.produce(CLICKS, batch, CLICK_PARTITIONS), expected)
  fixture.written.clicks = Math.max(fixture.written.clicks, baseSequence + 1)
}

async function produceIdempotently(fixture: Fixture): Promise<void> {
  const { clicks } = fixture.written
  for (const sequence of [clicks - 1, clicks, clicks]) await click(fixture, sequence)
  const producerId = Math.floor(fixture.contents.transactions / 2)
  const pay = (baseSequence: number): Promise<unknown> => {
    const records = [{ timestamp: Date.now(), key: null, value: null }]
    return fixture.produce(PAYMENTS, encodeBatch(records, { producerId, producerEpoch: 0, baseSequence }))
  }
  expectSame('a duplicate of an old producer', await pay(0), [fixture.contents.offsetOfTransaction(producerId)])
  expectSame('a gap of an old producer', await pay(2), ['OUT_OF_ORDER_SEQUENCE_NUMBER'])
}

async function transact(fixture: Fixture): Promise<void> {
  const { offset: from } = await fixture.listOffset(PAYMENTS, LATEST)
  const producer = fixture.client.producer({ transactionalId: 'payer' })
  const undo = new Error('abort this transaction')
  await producer
    .transaction(async (tx) => {
      await tx.send({ topic: PAYMENTS, value: 'aborted' })
      throw undo
    })
    .catch((error: unknown) => (error === undo ? null : Promise.reject(error)))
  await producer.transaction((tx) => tx.send({ topic: PAYMENTS, value: 'committed' }))
  const committed = { isolation: 'read_committed' } as const
  await fixture.until(async () => (await fixture.listOffset(PAYMENTS, LATEST, committed)).offset >= from + 4)
  const { records, aborted } = await fixture.fetch(PAYMENTS, from, committed)
  const found = [aborted.map(({ firstOffset }) => firstOffset), textOf(records[0]?.value ?? null)]
  expectSame('the aborted transaction', found, [[from], 'aborted'])
}

export const WRITING_STEPS: readonly Step[] = [
  { name: 'a roll among many segments', run: rollHistory },
  { name: 'a roll among many producers', run: async (fixture) => void (await roll(fixture, PAYMENTS)) },
  { name: 'idempotent producers', run: produceIdempotently },
  { name: 'transactions', run: transact },
]

/** Waits until no entry of the directory matches `isRemoved`. */
function untilRemoved(fixture: Fixture, directory: string, isRemoved: (name: string) => boolean): Promise<void> {
  return fixture.until(async () => {
    for await (const { name } of await opendir(directory, { bufferSize: 4096 })) if (isRemoved(name)) return false
    return true
  })
}

/** Waits until `history` starts at this offset and the earlier segments are gone from disk. */
async function untilHistoryStarts(fixture: Fixture, start: number): Promise<void> {
  await fixture.until(async () => (await fixture.listOffset(HISTORY, EARLIEST)).offset >= start)
  await untilRemoved(fixture, join(fixture.node.data, `${HISTORY}-0`), (name) => Number.parseInt(name, 10) < start)
  expectSame('the log start', (await fixture.listOffset(HISTORY, EARLIEST)).offset, start)
  expectSame('the first record', textOf((await fixture.fetch(HISTORY, start)).records[0]?.value ?? null), String(start))
}

async function deleteRecords(fixture: Fixture): Promise<void> {
  const { contents, client } = fixture
  const payment = contents.offsetOfTransaction(Math.floor(contents.transactions / 2))
  expectSame('the start of payments', await client.admin.deleteRecords(PAYMENTS, 0, payment, LONG_TIMEOUT), payment)
  await client.admin.deleteRecords(HISTORY, 0, contents.segmentAt(0.2), LONG_TIMEOUT)
  await untilHistoryStarts(fixture, contents.segmentAt(0.2))
}

async function lowerRetention(fixture: Fixture): Promise<void> {
  const start = fixture.contents.segmentAt(0.6)
  const retentionMs = Date.now() - fixture.contents.timeOf(start)
  await fixture.client.admin.alterTopicConfigs(HISTORY, { 'retention.ms': String(retentionMs) }, LONG_TIMEOUT)
  await untilHistoryStarts(fixture, start)
}

async function compact(fixture: Fixture): Promise<void> {
  const { contents, client, node } = fixture
  await client.admin.alterTopicConfigs(PROFILES, { 'min.cleanable.dirty.ratio': '0' }, LONG_TIMEOUT)
  const isDone = (line: string): boolean => line.includes(`"cleanedEnd":${contents.profilesEnd}`)
  await fixture.until(() => node.output().some(isDone))
  for (const from of [FIRST_OFFSET, contents.cleanedEnd - 500, contents.profilesEnd - 500])
    expectSame(`outdated values from ${from} on`, await outdatedProfiles(fixture, from), 0)
}

async function deleteTopics(fixture: Fixture): Promise<void> {
  const topics = [...fixture.written.topicBytes.keys()]
  await fixture.client.admin.deleteTopics(topics, LONG_TIMEOUT)
  await untilRemoved(fixture, fixture.node.data, (name) => topics.some((topic) => name.startsWith(`${topic}-`)))
}

export const REMOVING_STEPS: readonly Step[] = [
  { name: 'DeleteRecords', run: deleteRecords },
  { name: 'a lower retention.ms', run: lowerRetention },
  { name: 'compaction', run: compact },
  { name: 'deletion of the topics', run: deleteTopics },
]
