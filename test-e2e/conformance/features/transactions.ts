import { eventually, expectEqual, expectRejected } from '../core/checks.ts'
import type { PlainRecord } from '../core/operations.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

const EARLIEST = -2
const PARTITIONS = 2

/** Writes records in a transaction of a producer, and ends it. */
async function transact(
  context: TestContext,
  producer: string,
  { topic, records, commit }: { readonly topic: string; readonly records: readonly PlainRecord[]; commit: boolean },
): Promise<void> {
  await context.ask('begin', { producer })
  await context.ask('write', { producer, topic, records })
  await context.ask('end', { producer, commit })
}

function values(records: readonly PlainRecord[]): string[] {
  return records.map(({ partition, value }) => `${partition} ${Buffer.from(value ?? '', 'base64').toString()}`).sort()
}

/**
 * Checks the records visible with `read_committed`, first with the reference client and then with the client under
 * test.
 */
async function expectCommitted(context: TestContext, topic: string, records: readonly PlainRecord[]): Promise<void> {
  const expected = values(records)
  await eventually('the markers of the transaction (Fetch with read_committed)', async () => {
    const found = values(await context.reference.committedRecords(topic))
    return found.length >= expected.length || `${found.length} of ${expected.length} records are readable`
  })
  expectEqual('committed records', values(await context.reference.committedRecords(topic)), expected)
  const from = Object.fromEntries(records.map(({ partition }) => [partition, EARLIEST]))
  const args = { topic, from, count: expected.length, timeoutMs: 20_000, committedOnly: true }
  expectEqual('committed records that the client reads', values((await context.ask('fetch', args)).records), expected)
}

async function commitsAndAborts(context: TestContext): Promise<void> {
  const topic = await context.topic(PARTITIONS)
  const producer = 'only'
  const committed: PlainRecord[] = []
  await context.ask('openProducer', { producer, transactionalId: context.name })
  // Each transaction begins while the previous one's markers are still being written.
  for (let number = 0; number < 10; number++) {
    const commit = number % 2 === 1
    const records = sampleRecords(PARTITIONS, 3, `${number}-${commit ? 'committed' : 'aborted'}`)
    await transact(context, producer, { topic, records, commit })
    if (commit) committed.push(...records)
  }
  await context.ask('begin', { producer })
  await context.ask('write', { producer, topic, records: sampleRecords(PARTITIONS, 3, 'open') })
  await expectCommitted(context, topic, committed)
  await context.ask('end', { producer, commit: false })
}

async function fences(context: TestContext): Promise<void> {
  const topic = await context.topic(PARTITIONS)
  const transactionalId = context.name
  await context.ask('openProducer', { producer: 'old', transactionalId })
  await context.ask('begin', { producer: 'old' })
  await context.ask('write', { producer: 'old', topic, records: sampleRecords(PARTITIONS, 2, 'old') })
  await context.ask('openProducer', { producer: 'new', transactionalId })
  const records = sampleRecords(PARTITIONS, 2, 'new')
  await transact(context, 'new', { topic, records, commit: true })
  const late = context.ask('end', { producer: 'old', commit: true })
  await expectRejected('the commit of the older producer (EndTxn)', late, /fenced|newer producer|epoch/i)
  await expectCommitted(context, topic, records)
}

async function survivesCrash(context: TestContext): Promise<void> {
  const topic = await context.topic(PARTITIONS)
  const transactionalId = context.name
  await context.ask('openProducer', { producer: 'first', transactionalId })
  await context.ask('begin', { producer: 'first' })
  await context.ask('write', { producer: 'first', topic, records: sampleRecords(PARTITIONS, 2, 'lost') })
  await context.crash()
  const plain = sampleRecords(PARTITIONS, 1, 'plain')
  await context.reference.seed(topic, plain)
  expectEqual('records behind the open transaction', await context.reference.committedRecords(topic), [])
  await context.ask('openProducer', { producer: 'second', transactionalId })
  const kept = sampleRecords(PARTITIONS, 2, 'kept')
  await transact(context, 'second', { topic, records: kept, commit: true })
  await expectCommitted(context, topic, [...plain, ...kept])
}

const COUNT = 20

/** Reads records, then writes copies of them and commits the group's offsets in a single transaction. */
async function commitsOffsets(context: TestContext): Promise<void> {
  const { reference, group } = context
  const input = await context.topic()
  const output = `${input}-copies`
  await reference.createTopic(output, 1)
  try {
    const records = sampleRecords(1, COUNT)
    await reference.seed(input, records)
    const [producer, member] = ['copy', 'only']
    await context.ask('join', { member, group, topic: input, protocol: 'classic' })
    let read = 0
    await eventually('all records of the topic (Fetch)', async () => {
      read += (await context.ask('poll', { member, timeoutMs: 500 })).records.length
      return read === COUNT || `${read} of ${COUNT} records`
    })
    await context.ask('openProducer', { producer, transactionalId: context.name })
    for (const commit of [false, true]) {
      await context.ask('begin', { producer })
      await context.ask('write', { producer, topic: output, records })
      await context.ask('writeOffsets', { producer, member })
      await context.ask('end', { producer, commit })
      expectEqual(
        'committed offsets (OffsetFetch)',
        await reference.committed(group, input, 1),
        commit ? { 0: COUNT } : {},
      )
    }
    await expectCommitted(context, output, records)
  } finally {
    await reference.client.admin.deleteTopic(output)
  }
}

export const transactionFeatures: readonly Feature[] = [
  {
    name: 'transactions',
    shows: 'readers of committed records get whole transactions, and none that was aborted or is open',
    run: commitsAndAborts,
  },
  {
    name: 'transaction-fencing',
    shows: 'a second producer with the same transactional id aborts the transaction of the first one',
    run: fences,
  },
  {
    name: 'transaction-crash',
    shows: 'a producer that starts again after a crash aborts what it had begun',
    run: survivesCrash,
  },
  {
    name: 'transaction-offsets',
    shows: 'offsets of a group are committed together with records, or not at all',
    run: commitsOffsets,
  },
]
