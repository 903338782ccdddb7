// Tests that Kafka's kafka-transactions tool finds and aborts transactions, including hanging ones.
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { hasKafka, kafkaTool } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { CLI } from '../../src/harness/cluster/node-program.ts'

const TOPIC = 'orders'
/** An age above the maximum transaction timeout, so that `find-hanging` considers the transaction. */
const TWENTY_MINUTES_MS = 20 * 60_000
/** A row of `find-hanging`: topic, partition, producer id and epoch, coordinator epoch, first offset. */
const HANGING = /^orders\s+1\s+\d+\s+\d+\s+-?\d+\s+(\d+)\s/m
const execute = promisify(execFile)

describe.skipIf(!hasKafka)('kafka-transactions', () => {
  let cluster: TestCluster
  const producers: Producer[] = []

  beforeAll(async () => {
    const properties = {
      'transaction.state.log.num.partitions': '1',
      // Postpone the transaction timeout check. It rewrites open transactions to the log, which would restore a
      // transaction that a test has removed.
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '3600000',
    }
    cluster = await createTestCluster({ nodes: 1, properties })
    await cluster.client.admin.createTopic({ name: TOPIC, partitions: 2 })
  })

  afterAll(async () => {
    await Promise.all(producers.map((producer) => producer.disconnect()))
    await cluster?.close()
  })

  async function tool(...args: string[]): Promise<string> {
    const { status, out, err } = await kafkaTool('transactions', [
      '--bootstrap-server',
      cluster.bootstrap.join(','),
      ...args,
    ])
    if (status !== 0) throw new Error(`kafka-transactions ended with exit code ${status}: ${err}`)
    return out
  }

  /** Leaves a transaction open. */
  async function begin(transactionalId: string, partition: number, timestamp = Date.now()): Promise<void> {
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId, idempotent: true, maxInFlightRequests: 1 })
    producers.push(producer)
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: TOPIC, messages: [{ partition, value: 'open', timestamp: `${timestamp}` }] })
  }

  /** Deletes a transactional ID from the coordinator's log, so that the coordinator forgets it on restart. */
  async function forget(transactionalId: string): Promise<void> {
    // Use the client ID of Kafka's tools, the only one that may write to internal topics.
    const client = createClient({ bootstrap: [...cluster.bootstrap], clientId: '__admin_client' })
    const key = Buffer.concat([Buffer.from([0, 0, 0, transactionalId.length]), Buffer.from(transactionalId)])
    await client.producer().send({ topic: '__transaction_state', partition: 0, key, value: null })
    await client.close()
    cluster.kill(1)
    await cluster.start(1)
  }

  async function committedValues(partition: number): Promise<string[]> {
    const values: string[] = []
    const assign = [{ topic: TOPIC, partition }]
    for await (const { value } of cluster.client.consumer({ assign, until: 'end', committedOnly: true }))
      values.push(Buffer.from(value ?? []).toString())
    return values
  }

  it('lists and describes transactions and their producers', async () => {
    await begin('billing', 0)
    expect(await tool('list')).toMatch(/^billing\s+1\s+\d+\s+Ongoing\s*$/m)
    expect(await tool('describe', '--transactional-id', 'billing')).toMatch(/^1\s+billing\s+.*\sOngoing\s.*orders-0/m)
    expect(await tool('describe-producers', '--topic', TOPIC, '--partition', '0')).toMatch(/^\d+\s+0\s+.*\s0\s*$/m)
    expect(await tool('find-hanging', '--broker-id', '1')).not.toContain(TOPIC)
  })

  /** For each tool, a function that aborts the hanging transaction in partition 1. */
  const aborts: Record<string, (start: string) => Promise<string>> = {
    'kafka-transactions': (start) => tool('abort', '--topic', TOPIC, '--partition', '1', '--start-offset', start),
    'millrace transaction': async () => {
      const args = ['transaction', 'abort', '--yes', '--topic', TOPIC, '-b', cluster.bootstrap.join(',')]
      return (await execute(process.execPath, [CLI, ...args])).stdout
    },
  }

  it.each(Object.entries(aborts))(
    'readers go on when %s has aborted a transaction whose coordinator has forgotten it',
    async (name, abort) => {
      const before = await committedValues(1)
      await begin('lost', 1, Date.now() - TWENTY_MINUTES_MS)
      await cluster.client.producer().send({ topic: TOPIC, partition: 1, value: name })
      await forget('lost')
      const hanging = await tool('find-hanging', '--broker-id', '1')
      expect(hanging).toMatch(HANGING)
      expect(await committedValues(1)).toEqual(before)
      await abort(HANGING.exec(hanging)?.[1] ?? '')
      await expect.poll(() => committedValues(1)).toEqual([...before, name])
      expect(await tool('find-hanging', '--broker-id', '1')).not.toMatch(HANGING)
    },
  )

  it('a young transaction is not aborted, because its coordinator may only be starting', async () => {
    await begin('young', 1)
    await forget('young')
    const args = ['transaction', 'abort', '--yes', '--topic', `${TOPIC}:1`, '-b', cluster.bootstrap.join(',')]
    await expect(execute(process.execPath, [CLI, ...args])).rejects.toThrow(/too recent.*\n.*15 min/)
    expect(await tool('describe-producers', '--topic', TOPIC, '--partition', '1')).toMatch(/\s\d+\s*$/m)
  })
})
