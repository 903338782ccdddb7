// The read-only steps of the benchmark.
import { DescribeLogDirsApi, DescribeProducersApi, OffsetForLeaderEpochApi } from '@millrace/protocol'
import { CLICKS, type Contents, FIRST_OFFSET, HISTORY, PAYMENTS, PROFILES, UPDATE_EVERY } from './contents.ts'
import { EARLIEST, expectSame, LATEST, LONG_TIMEOUT, type Fixture, type Step, expectSuccess } from './scene.ts'

const MAX_TIMESTAMP = -3
const EARLIEST_LOCAL = -4
const LATEST_TIERED = -5
const GROUP = 'audit'

export const textOf = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString()

/** Returns sample offsets in `history`: the first, the last, and two in the middle of a batch. */
function samples(contents: Contents): number[] {
  return [FIRST_OFFSET, contents.segmentAt(0.3) + 3, contents.segmentAt(0.9) + 7, contents.historyEnd - 1]
}

/** Fetches `profiles` at `from` and checks the keys. Returns how many of the records have been superseded. */
export async function outdatedProfiles(fixture: Fixture, from: number): Promise<number> {
  const { records } = await fixture.fetch(PROFILES, from)
  const keys = records.map(({ key }) => Buffer.from(key ?? []).readUint32BE())
  const isOutdated = (offset: number): boolean =>
    offset < fixture.contents.cleanedEnd && fixture.contents.keyOf(offset) % UPDATE_EVERY === 0
  const offsets = records.map(({ offset }) => offset)
  const all = Array.from({ length: (offsets.at(-1) ?? from + 1) + 1 - from }, (_, at) => from + at)
  expectSame('the keys of profiles', keys, offsets.map(fixture.contents.keyOf, fixture.contents))
  const latest = (offset: number): boolean => !isOutdated(offset)
  expectSame('the latest values of profiles', offsets.filter(latest), all.filter(latest))
  return offsets.filter(isOutdated).length
}

async function fetchOld(fixture: Fixture): Promise<void> {
  const { contents } = fixture
  for (const offset of samples(contents)) {
    const old = (await fixture.fetch(HISTORY, offset)).records.filter((record) => record.offset < contents.historyEnd)
    const expected = Array.from({ length: Math.max(1, old.length) }, (_, at) => offset + at)
    const found = old.map((record) => [record.offset, record.timestamp, textOf(record.value)])
    expectSame(
      `history from ${offset}`,
      found,
      expected.map((position) => [position, contents.timeOf(position), String(position)]),
    )
  }
  for (const offset of [FIRST_OFFSET, contents.cleanedEnd - 500]) await outdatedProfiles(fixture, offset)
  const middle = FIRST_OFFSET + Math.floor(contents.clicks / 2)
  expectSame('the first click', (await fixture.fetch(CLICKS, middle)).records[0]?.offset, middle)
}

async function fetchCommitted(fixture: Fixture): Promise<void> {
  const { contents } = fixture
  for (const first of [0, Math.floor(contents.transactions / 2), contents.transactions - 50]) {
    const from = contents.offsetOfTransaction(first)
    const { records, aborted } = await fixture.fetch(PAYMENTS, from, { isolation: 'read_committed' })
    const old = records.filter(({ producerId }) => producerId >= 0 && producerId < contents.transactions)
    const firstOffsets = new Map(aborted.map(({ producerId, firstOffset }) => [producerId, firstOffset]))
    const expected = Array.from({ length: Math.max(1, old.length) }, (_, at) => first + at)
    expectSame(
      `the transactions from ${from}`,
      old.map(({ producerId, offset }) => [producerId, firstOffsets.get(producerId) !== offset]),
      expected.map((transaction) => [transaction, contents.isCommitted(transaction)]),
    )
  }
}

async function listBounds(fixture: Fixture): Promise<void> {
  const { newest } = fixture.written
  const offsetAt = async (timestamp: number): Promise<number> => (await fixture.listOffset(HISTORY, timestamp)).offset
  expectSame('the earliest offset', await offsetAt(EARLIEST), FIRST_OFFSET)
  expectSame('the earliest local offset', await offsetAt(EARLIEST_LOCAL), FIRST_OFFSET)
  expectSame('the latest offset', await offsetAt(LATEST), newest.offset + 1)
  expectSame('the latest tiered offset', await offsetAt(LATEST_TIERED), -1)
  const stable = await fixture.listOffset(PAYMENTS, LATEST, { isolation: 'read_committed' })
  expectSame('the last stable offset', stable.offset, (await fixture.listOffset(PAYMENTS, LATEST)).offset)
}

async function listByTime(fixture: Fixture): Promise<void> {
  const { contents } = fixture
  for (const offset of samples(contents)) {
    const timestamp = contents.timeOf(offset)
    const expected = { offset, timestamp, leaderEpoch: contents.epochOf(offset) }
    expectSame(`the offset at ${timestamp - 1}`, await fixture.listOffset(HISTORY, timestamp - 1), expected)
  }
  const future = await fixture.listOffset(HISTORY, fixture.written.newest.timestamp + 1)
  expectSame('the offset after the newest record', future.offset, -1)
}

async function listNewest(fixture: Fixture): Promise<void> {
  const { offset, timestamp } = await fixture.listOffset(HISTORY, MAX_TIMESTAMP)
  expectSame('the newest record', { offset, timestamp }, fixture.written.newest)
}

async function findEpochEnds(fixture: Fixture): Promise<void> {
  const { contents } = fixture
  for (const leaderEpoch of samples(contents).map(contents.epochOf, contents)) {
    const partitions = [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch }]
    const { topics } = await fixture.ask(OffsetForLeaderEpochApi, 4, {
      replicaId: -1,
      topics: [{ topic: HISTORY, partitions }],
    })
    const { endOffset } = expectSuccess('OffsetForLeaderEpoch', topics[0]?.partitions[0])
    expectSame(`the end of epoch ${leaderEpoch}`, endOffset, contents.startOfEpoch(leaderEpoch + 1))
  }
}

async function describeProducers(fixture: Fixture): Promise<void> {
  const { transactions } = fixture.contents
  const { topics } = await fixture.ask(DescribeProducersApi, 0, { topics: [{ name: PAYMENTS, partitionIndexes: [0] }] })
  const { activeProducers, errorMessage } = expectSuccess('DescribeProducers', topics[0]?.partitions[0])
  const old = activeProducers.filter(
    (producer) => producer.producerId < transactions && producer.currentTxnStartOffset === -1,
  )
  const distinct = new Set(old.map(({ producerId }) => producerId)).size
  // Expect every producer of the generated log, unless an error message indicates that the broker truncated the list.
  // In a truncated list, one entry may be the benchmark's own producer, and the rest must come from the generated log.
  const expected = errorMessage === null ? transactions : Math.max(1, activeProducers.length - 1, old.length)
  expectSame('the number of old producers', distinct, expected)
}

async function describeLogDirs(fixture: Fixture): Promise<void> {
  const { results } = await fixture.ask(DescribeLogDirsApi, 2, { topics: null })
  const { topics } = expectSuccess('DescribeLogDirs', results[0])
  for (const [topic, bytes] of fixture.written.topicBytes) {
    const partitions = topics.find(({ name }) => name === topic)?.partitions ?? []
    const size = partitions.reduce((sum, { partitionSize }) => sum + partitionSize, 0)
    // Require the exact size only for `profiles`. The other topics may be larger, because the benchmark appends to
    // them.
    expectSame(`the size of ${topic}`, topic === PROFILES ? size : Math.min(size, bytes), bytes)
  }
}

async function consumeInGroup({ client, contents, written }: Fixture): Promise<void> {
  const offset = contents.segmentAt(0.5) + 1
  await client.admin.groups.alterOffsets(GROUP, [{ topic: HISTORY, partition: 0, offset }], LONG_TIMEOUT)
  const { total } = await client.admin.groups.lag(GROUP, LONG_TIMEOUT)
  expectSame('the lag', total, written.newest.offset + 1 - offset)
  for await (const record of client.consumer({ group: GROUP, topics: [HISTORY] }))
    return expectSame('the first record of the group', record.offset, offset)
}

/**
 * Waits until the metrics report the group's lag in seconds. To compute that lag, the node must look up the timestamp
 * of the group's next record.
 */
function scrapeMetrics(fixture: Fixture): Promise<void> {
  const lag = new RegExp(`^kafka_consumergroup_group_lag_seconds\\{.*"${GROUP}".*\\} [1-9]`, 'm')
  return fixture.until(async () =>
    lag.test(await (await fetch(`http://127.0.0.1:${fixture.node.httpPort}/metrics`)).text()),
  )
}

export const READING_STEPS: readonly Step[] = [
  { name: 'Fetch of old records', run: fetchOld },
  { name: 'Fetch, read_committed', run: fetchCommitted },
  { name: 'ListOffsets, earliest and latest', run: listBounds },
  { name: 'ListOffsets by time', run: listByTime },
  { name: 'ListOffsets, largest timestamp', run: listNewest },
  { name: 'OffsetForLeaderEpoch', run: findEpochEnds },
  { name: 'DescribeProducers', run: describeProducers },
  { name: 'DescribeLogDirs', run: describeLogDirs },
  { name: 'a group', run: consumeInGroup },
  { name: 'metrics', run: scrapeMetrics },
]
