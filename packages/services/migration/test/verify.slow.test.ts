import type { Client } from '@millrace/client'
import { encodeBatch } from '@millrace/records'
import { expect, test } from 'vitest'
import { movedTopics, promoteWithoutSource, verifyMove, type VerifyOptions } from '../src/index.ts'
import { type MovedPartition, partitionsOf } from '../src/move/ends.ts'
import { returningId } from '../src/move/copy-back.ts'
import { answerWithoutRecords, before, ORDERS, record, Sites } from './sites.ts'

const COMPACTED = { 'cleanup.policy': 'compact' }
const STRAY = 'the source received the record at offset 1 after the promotion, and it is missing here'

async function differences(sites: Sites, sleep: VerifyOptions['sleep'] = async () => undefined): Promise<unknown[]> {
  const found: unknown[] = []
  for await (const result of verifyMove(sites, await movedTopics(sites.target), { sleep }))
    found.push(result.difference)
  return found
}

test.for([
  ['value', record('b=3')],
  ['key', record('c=2')],
  ['timestamp', record('b=2', { timestamp: 5 })],
  ['header', record('b=2', { headers: [{ key: 'trace', value: null }] })],
] as const)('a record with another %s is a difference', async ([, other]) => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.write('source', 'b=2')
  await sites.write('target', other)
  await sites.link('copied')
  expect(await differences(sites)).toEqual(['the records at offset 1 are not the same'])
})

test('the same records in other batches are no difference, nor are those that only the source has deleted', async () => {
  await using sites = await Sites.create()
  await sites.write('source', 'a=1', 'b=2', 'c=3')
  await sites.write('target', 'a=1', 'b=2')
  await sites.write('target', 'c=3')
  await sites.write('both', 'd=4')
  await sites.source.admin.deleteRecords('orders', 0, 1)
  await sites.link('promoted')
  expect(await differences(sites)).toEqual([null])
})

test('a copy that lacks the first records differs', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1', 'b=2', 'c=3')
  await sites.target.admin.deleteRecords('orders', 0, 2)
  await sites.link('copied')
  expect(await differences(sites)).toEqual(['2 records are missing at the beginning'])
})

test('a copy that is longer than its source differs until it is promoted', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.write('target', 'b=2', 'c=3')
  await sites.link('copied')
  expect(await differences(sites)).toEqual(['the source has lost 2 records that were copied'])
  await sites.link('promoted')
  expect(await differences(sites)).toEqual([null])
})

test('a copy gets time for the records that are on their way', async () => {
  await using sites = await Sites.create()
  await sites.write('source', 'a=1')
  await sites.link('copied')
  expect(await differences(sites)).toEqual(['1 records are missing at the end'])
  const arrive = async (): Promise<void> => {
    await sites.link('promoted')
    await sites.write('target', 'a=1')
  }
  expect(await differences(sites, arrive)).toEqual([null])
})

test('a partition that only the source has is a difference', async () => {
  await using sites = await Sites.create()
  await sites.link('promoted')
  await sites.source.admin.createPartitions('orders', 2)
  expect(await differences(sites)).toEqual([null, 'it cannot be compared: only the source has this partition'])
})

test('an empty topic that was created again at the source is not the same', async () => {
  await using sites = await Sites.create()
  await sites.link('copied')
  await sites.source.admin.deleteTopic('orders')
  await sites.source.admin.createTopic({ name: 'orders' })
  expect(await differences(sites)).toEqual([expect.stringContaining('is not the one that was copied')])
})

// `z=0` stands in for a record that was compacted away. It takes up an offset, but does not count, because `z=1`
// replaces it.
test.for([
  ['a deletion that only the source still has', ['a=', 'z=1'], ['z=0', 'z=1'], null],
  ['a deletion that only the copy still has', ['z=0', 'z=1'], ['a=', 'z=1'], null],
  ['a deletion that the copy has missed', ['a=1', 'a=', 'z=1'], ['a=1', 'z=0', 'z=1'], 'a'],
  ['a value that the copy has replaced since', ['a=1', 'z=1'], ['z=0', 'z=1', 'a=2'], null],
  ['another value, although the copy has replaced it since', ['a=1'], ['a=0', 'a=2'], 'a'],
  ['other headers', ['a=1'], [record('a=1', { headers: [{ key: 'trace', value: null }] })], 'a'],
] as const)('compacted topics are compared by their last values: %s', async ([, theirs, ours, key]) => {
  await using sites = await Sites.create(COMPACTED)
  await sites.write('source', ...theirs)
  await sites.write('target', ...ours)
  await sites.link('promoted')
  expect(await differences(sites)).toEqual([key === null ? null : `the last value of key "${key}" is not the same`])
})

test('a value that the source replaces and removes during the comparison is no difference', async () => {
  await using sites = await Sites.create(COMPACTED)
  // Simulate compaction removing both a=1 and a=2 after the reader has passed a=1.
  await sites.write('source', 'a=1', 'z=0', 'z=1')
  await sites.write('target', 'a=1', 'a=2', 'z=1')
  await sites.link('copied')
  let polls = 0
  const source = before(sites.source, 'partitionOffsets', async () => {
    if (++polls === 2) await sites.write('source', 'a=3')
  })
  const { value } = await verifyMove({ source, target: sites.target }, await movedTopics(sites.target)).next()
  expect(value).toMatchObject({ end: 3, difference: null })
})

test.for([
  [10, null],
  [Infinity, 'it cannot be compared: orders-0 has records from offset 0 on, but its broker does not send them'],
] as const)('a source that answers %d times without its records does not differ', async ([times, difference]) => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.link('copied')
  answerWithoutRecords(sites.source, times)
  expect(await differences(sites)).toEqual([difference])
})

/** Writes a record in a transaction, which the returned function commits. */
async function begin(client: Client): Promise<() => Promise<void>> {
  const [sent, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const ended = client.producer({ transactionalId: 'streams' }).transaction(async (transaction) => {
    await transaction.send({ topic: 'orders', key: 'a', value: '1' })
    sent.resolve()
    await done.promise
  })
  await sent.promise
  return async () => {
    done.resolve()
    await ended
    await expect.poll(() => client.admin.partitionOffsets([ORDERS], 'last-stable')).toEqual([2])
  }
}

test.for([
  ['gets time for', true, null],
  ['differs without', false, 'the transaction at offset 0 is open here, but not at the source'],
] as const)('a compacted copy %s a marker that the source has just written', async ([, arrives, difference]) => {
  await using sites = await Sites.create(COMPACTED)
  const [commitThere, commitHere] = [await begin(sites.source), await begin(sites.target)]
  await sites.link('copied')
  let polls = 0
  const source = before(sites.source, 'partitionOffsets', async () => {
    if (++polls === 2) await commitThere()
  })
  const sleep = async (): Promise<void> => (arrives ? commitHere() : undefined)
  const topics = await movedTopics(sites.target)
  const { value } = await verifyMove({ source, target: sites.target }, topics, { sleep }).next()
  await commitHere()
  expect(value).toMatchObject({ end: 1, difference })
})

test('a source that has lost records from before the promotion differs', async () => {
  await using sites = await Sites.create()
  await sites.write('both', 'a=1')
  await sites.write('target', 'b=2')
  await sites.link('copied')
  await promoteWithoutSource(sites.target, [])
  await sites.write('target', 'c=3')
  expect(await differences(sites)).toEqual(['the source has lost 1 records that were copied'])
})

test.for([
  ['a value differs', 'a=2', false, STRAY],
  ['a deletion differs', 'a=', false, STRAY],
  ['one that has gone back does not', 'a=2', true, null],
] as const)(
  'of the records that the source got after the promotion and whose keys are newer here, %s',
  async ([, late, hasGoneBack, difference]) => {
    await using sites = await Sites.create(COMPACTED)
    await sites.write('both', 'a=1')
    await sites.link('copied')
    await promoteWithoutSource(sites.target, [])
    const [moved] = partitionsOf(await movedTopics(sites.target))
    const returned = { producerId: returningId(moved as MovedPartition), producerEpoch: 0, baseSequence: 0 }
    await sites.source.admin.writeBatch(ORDERS, encodeBatch([record(late)], hasGoneBack ? returned : {}))
    // A tombstone for an unused key simulates a record that compaction has removed.
    await sites.write('target', 'z=', 'a=3')
    expect(await differences(sites)).toEqual([difference])
  },
)
