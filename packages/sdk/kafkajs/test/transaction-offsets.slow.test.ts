import { connect, type Socket } from 'node:net'
import { createTestCluster } from '@millrace/testing'
import { expect, it, vi } from 'vitest'
import { type ISocketFactory, Kafka, logLevel, type Offsets } from '../src/index.ts'

it('uncommittedOffsets omits an offset only while a committed transaction has stored it', async () => {
  const topics = { orders: { records: [{ value: 'v' }] } }
  await using cluster = await createTestCluster({ topics, secured: false, timeoutMs: 30_000 })
  const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ transactionalId: 'billing' })
  const consumer = kafka.consumer({ groupId: 'billing' })
  try {
    await producer.connect()
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    const handled = Promise.withResolvers<() => Offsets>()
    await consumer.run({ autoCommit: false, eachBatch: async (batch) => handled.resolve(batch.uncommittedOffsets) })
    const uncommitted = await handled.promise
    const counts: number[] = []
    for (const end of ['abort', 'commit'] as const) {
      const transaction = await producer.transaction()
      await transaction.sendOffsets({ consumerGroupId: 'billing', ...uncommitted() })
      await transaction[end]()
      counts.push(uncommitted().topics.length)
    }
    await consumer.commitOffsets([{ topic: 'orders', partition: 0, offset: '0' }])
    expect([...counts, uncommitted().topics.length]).toEqual([1, 0, 1])
  } finally {
    await Promise.all([consumer.disconnect(), producer.disconnect()])
  }
})

it('a delayed automatic commit does not undo the transaction of the next batch', async () => {
  await using cluster = await createTestCluster({ topics: { orders: {} }, secured: false, timeoutMs: 30_000 })
  const sockets: Socket[] = []
  const socketFactory: ISocketFactory = ({ host, port, onConnect }) => {
    const socket = connect(port, host, onConnect)
    sockets.push(socket)
    return socket
  }
  const connection = { brokers: cluster.bootstrap, logLevel: logLevel.NOTHING, connectionTimeout: 30_000 }
  const producer = new Kafka(connection).producer({ transactionalId: 'billing' })
  const consumer = new Kafka({ ...connection, socketFactory }).consumer({ groupId: 'billing' })
  const automatic = new Promise((resolve) => consumer.on(consumer.events.COMMIT_OFFSETS, resolve))
  const checked = Promise.withResolvers<void>()
  try {
    await producer.connect()
    // Write a large backlog, because only then does the consumer start a batch while the previous commit is in flight.
    await producer.send({
      topic: 'orders',
      messages: Array.from({ length: 3_000 }, () => ({ value: 'v'.repeat(1_000) })),
    })
    await consumer.subscribe({ topic: 'orders', fromBeginning: true })
    await consumer.run({
      eachBatchAutoResolve: false,
      async eachBatch({ batch, resolveOffset, uncommittedOffsets, pause }) {
        const offset = batch.firstOffset() as string
        const transaction = await producer.transaction()
        resolveOffset(offset)
        await transaction.sendOffsets({ consumerGroupId: 'billing', ...uncommittedOffsets() })
        await transaction.commit()
        if (offset === '0') return sockets.forEach(delayWrites)
        pause()
        await automatic
        // Poll, because the transaction marker can be written after the commit has returned.
        const check = async () =>
          expect(await cluster.client.admin.groups.offsets('billing')).toMatchObject([{ offset: 2 }])
        await vi.waitFor(check, 10_000).then(() => checked.resolve(), checked.reject)
      },
    })
    await expect(checked.promise).resolves.toBeUndefined()
  } finally {
    await Promise.all([consumer.disconnect(), producer.disconnect()])
  }
})

function delayWrites(socket: Socket): void {
  socket.cork()
  setTimeout(() => socket.uncork(), 500)
}
