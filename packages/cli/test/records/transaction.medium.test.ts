import { createTestCluster, type TestCluster } from '@millrace/testing'
import type { Producer } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { connectTo, type Ended, jsonLines, run } from '../command.ts'
import { retryingKafka } from '../../../node/testing/test/retrying-kafka.ts'

let cluster: TestCluster
let producer: Producer

const transaction = (...args: string[]): Promise<Ended> => run(['transaction', ...args, ...connectTo(cluster)])

/** `billing` has an open transaction in partition 1 of `orders`. */
beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1 })
  await cluster.client.admin.createTopic({ name: 'orders', partitions: 2 })
  const kafka = retryingKafka(cluster)
  producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const open = await producer.transaction()
  await open.send({ topic: 'orders', messages: [{ partition: 1, value: 'open' }] })
})

afterAll(async () => {
  await producer?.disconnect()
  await cluster?.close()
})

describe('millrace transaction', () => {
  it('lists transactional ids, all or some', async () => {
    expect((await transaction('list')).stdout).toMatch(
      /^TRANSACTIONAL-ID {2}STATE {4}PRODUCER-ID\nbilling {11}Ongoing +\d+\n$/,
    )
    expect(jsonLines(await transaction('list', '--state', 'ongoing', '--json'))).toMatchObject([
      { transactionalId: 'billing', state: 'Ongoing' },
    ])
    const none = { code: 0, stdout: '', stderr: 'No transactional ids were found.\n' }
    expect(await transaction('list', '--state', 'empty')).toEqual(none)
    expect(await transaction('list', '--open-for', 'PT1H')).toEqual(none)
  })

  it('describes a transactional id, and what is open in a topic', async () => {
    expect((await transaction('describe', 'billing')).stdout).toMatch(
      /^TRANSACTIONAL-ID .*\nbilling +Ongoing +\d+ +0 +[\d.]+ m?s +1 min +orders:1\n$/,
    )
    expect((await transaction('describe', '--topic', 'orders')).stdout).toMatch(
      /^TOPIC .*\norders +1 +0 +\d+ +[\d.]+ m?s ago +billing\n$/,
    )
    expect(jsonLines(await transaction('describe', '--topic', 'orders:1', '--json'))).toMatchObject([
      { topic: 'orders', partition: 1, firstOffset: 0, transactionalId: 'billing', hangs: false },
    ])
    expect((await transaction('describe', '--topic', 'orders:0')).stderr).toBe('No open transactions were found.\n')
  })

  it('prints the error and hint of a single transactional ID without a failure count', async () => {
    const { code, stderr } = await transaction('describe', 'nobody')
    expect({ code, stderr }).toEqual({
      code: 1,
      stderr: expect.stringMatching(/^transactional id nobody: .* not found\nList .*: millrace transaction list\.\n$/),
    })
    expect((await transaction('describe', 'billing', 'nobody')).stderr).toMatch(/^1 of 2 transactional ids failed/)
  })

  it('refuses to abort what is unknown, and what its producer can still end', async () => {
    const unknown = await transaction('abort', 'nobody')
    expect(unknown).toMatchObject({ code: 1, stdout: '' })
    expect(unknown.stderr).toContain('transactional id nobody')
    expect(await transaction('abort', '--topic', 'orders')).toEqual({
      code: 1,
      stdout: '',
      stderr:
        'No hanging transactions were found.\nTo abort one that its producer can still complete: millrace transaction abort billing\n',
    })
    expect(jsonLines(await transaction('list', '--json'))).toMatchObject([{ state: 'Ongoing' }])
  })

  it('aborts the transaction of a transactional id', async () => {
    expect((await transaction('abort', '--yes', 'billing')).stdout).toBe(
      'Aborted the transaction of billing, and fenced its producer.\n',
    )
    expect(jsonLines(await transaction('describe', 'billing', '--json'))).toMatchObject([
      { state: 'Empty', startedAt: null, partitions: [] },
    ])
    expect((await transaction('describe', '--topic', 'orders')).stderr).toBe('No open transactions were found.\n')
    expect(await transaction('abort', 'billing')).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('No transaction of billing is open.'),
    })
  })

  it.each([
    [['describe'], 'No transaction was given.'],
    [['abort', 'billing', '--topic', 'orders'], '--topic cannot be combined with transactional ids.'],
    [['list', '--state', 'open'], '--state: "open" is unknown'],
    [['list', '--open-for', '5x'], '--open-for: "5x" is not a duration'],
  ])('%j fails with 2', async (args, problem) => {
    const { code, stderr } = await transaction(...args)
    expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining(problem) })
  })
})
