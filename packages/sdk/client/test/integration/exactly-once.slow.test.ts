import { setTimeout as sleep } from 'node:timers/promises'
import { createClient, json, KafkaError, type Producer, TimeoutError } from '@millrace/client'
import { describe, expect, test } from 'vitest'
import { runSnippet } from './snippets.ts'
import { connectTarget } from './target.ts'

const { connection, client, cluster, newName, newTopic } = await connectTarget()
const VALUES = Array.from({ length: 4_000 }, (_, number) => `${number}`).toSorted()

async function read(topic: string, committedOnly = true): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end', committedOnly }))
    values.push(Buffer.from(value ?? []).toString())
  return values.toSorted()
}

function transactional(transactionalId = newName()): Producer {
  return client.producer({ transactionalId })
}

describe('a transaction', () => {
  test('becomes visible when its function succeeds, and never when it fails', async () => {
    const [orders, invoices] = [await newTopic(3), await newTopic(1)]
    const producer = transactional()
    const write = (outcome: string): Promise<string> =>
      producer.transaction(async (tx) => {
        await tx.sendAll([0, 1, 2].map((partition) => ({ topic: orders, partition, value: `${outcome} ${partition}` })))
        void tx.send({ topic: invoices, value: outcome })
        if (outcome === 'aborted') throw new Error('no such customer')
        return outcome
      })
    await expect(write('aborted')).rejects.toThrow('no such customer')
    expect(await write('first')).toBe('first')
    expect(await write('second')).toBe('second')
    await expect.poll(() => read(invoices)).toEqual(['first', 'second'])
    await expect.poll(async () => (await read(orders)).length).toBe(6)
    expect((await read(orders, false)).length).toBeGreaterThanOrEqual(9)
  })

  test('is refused to a producer whose transactionalId another one has taken over', async () => {
    const topic = await newTopic(1)
    const transactionalId = newName()
    const old = transactional(transactionalId)
    const write = (producer: Producer, value: string): Promise<unknown> =>
      producer.transaction((tx) => tx.send({ topic, value }))
    await write(old, 'old')
    const replaced = old.transaction(async (tx) => {
      await tx.send({ topic, value: 'replaced' })
      await write(transactional(transactionalId), 'young')
    })
    await expect(replaced).rejects.toThrow('another producer with the same transactionalId has started')
    await expect(write(old, 'late')).rejects.toThrow(KafkaError)
    await expect.poll(() => read(topic)).toEqual(['old', 'young'])
  })

  test('that is open for too long fails with an error that says so, and the next one succeeds', async () => {
    const topic = await newTopic(1)
    const transactionalId = newName()
    const producer = client.producer({ transactionalId, transactionTimeoutMs: 1_000 })
    const state = async (): Promise<unknown> => (await client.admin.transactions.describe([transactionalId]))[0]?.state
    const slow = producer.transaction(async (tx) => {
      await tx.send({ topic, value: 'slow' })
      await sleep(1_100)
      // The cluster checks for timed-out transactions every ten seconds.
      await cluster?.advance('10s')
      await expect.poll(state).toBe('CompleteAbort')
    })
    await expect(slow).rejects.toThrow(TimeoutError)
    await expect(slow).rejects.toThrow('longer than transactionTimeoutMs (1000 ms)')
    await producer.transaction((tx) => tx.send({ topic, value: 'quick' }))
    await expect.poll(() => read(topic)).toEqual(['quick'])
  })
})

/**
 * Copies a topic in transactions, and restarts the consumer whenever it stops. Each fault is injected after a given
 * number of records.
 */
class Copy {
  readonly errors: string[] = []
  private readonly from: { readonly input: string; readonly output: string }
  private readonly faults: Map<number, (instance: Instance) => unknown>
  private readonly instances = new Set<Instance>()
  private handled = 0
  private isDone = false

  constructor(from: Copy['from'], faults: ReadonlyMap<number, (instance: Instance) => unknown>) {
    this.from = from
    this.faults = new Map(faults)
  }

  get faultsLeft(): number {
    return this.faults.size
  }

  async run(transactionalId: string): Promise<void> {
    while (!this.isDone) {
      const own = createClient({ ...connection, metadataMaxAgeMs: 1_000 })
      const instance = { transactionalId, client: own }
      const consumer = own.consumer({ group: `${this.from.input}-copy`, topics: [this.from.input] })
      this.instances.add(instance)
      await consumer
        .runInTransactions(own.producer({ transactionalId }), async (records, tx) => {
          await tx.sendAll(records.map(({ key, value }) => ({ topic: this.from.output, key, value })))
          this.handled += records.length
          const [at = Infinity, fault] = [...this.faults][0] ?? []
          if (at > this.handled) return
          this.faults.delete(at)
          await fault?.(instance)
        })
        .catch((error: Error) => this.errors.push(error.message))
      this.instances.delete(instance)
      await own.close()
    }
  }

  stop(): void {
    this.isDone = true
    for (const instance of this.instances) void instance.client.close()
  }
}

interface Instance {
  readonly transactionalId: string
  readonly client: typeof client
}

test('a group that has handled all records has no lag, although a marker follows the last one', async () => {
  const [topic, group] = [await newTopic(1), newName()]
  const producer = transactional()
  const consumer = client.consumer({ group, topics: [topic], from: 'earliest', commitIntervalMs: 100 })
  const running = consumer.run(() => undefined)
  const totalLag = async (): Promise<number> => (await client.admin.groups.lag(group)).total
  for (const value of ['first', 'second']) {
    await producer.transaction((tx) => tx.send({ topic, value }))
    await expect.poll(totalLag).toBe(0)
    await expect.poll(async () => (await consumer.lag()).map(({ lag }) => lag)).toEqual([0])
  }
  await consumer.close()
  await running
})

describe('a copy of a topic by two instances', () => {
  async function copied(
    faults: ReadonlyMap<number, (instance: Instance) => unknown>,
  ): Promise<{ readonly errors: readonly string[]; readonly values: readonly string[] }> {
    const [input, output] = [await newTopic(4), await newTopic(3)]
    // Use small batches to get many transactions, one per batch.
    await client
      .producer({ maxBatchBytes: 1_000 })
      .sendAll(VALUES.map((value) => ({ topic: input, key: value, value })))
    const copy = new Copy({ input, output }, faults)
    const running = [newName(), newName()].map((transactionalId) => copy.run(transactionalId))
    await expect.poll(async () => (await read(output)).length, { interval: 500 }).toBeGreaterThanOrEqual(VALUES.length)
    copy.stop()
    await Promise.all(running)
    expect(copy.faultsLeft).toBe(0)
    return { errors: copy.errors, values: await read(output) }
  }

  test('has every record exactly once while one is closed, fails and is fenced', async () => {
    const { errors, values } = await copied(
      new Map<number, (instance: Instance) => unknown>([
        [250, (instance) => void instance.client.close()],
        [
          650,
          () => {
            throw new Error('a bug')
          },
        ],
        [1_000, ({ transactionalId }) => client.producer({ transactionalId }).transaction(() => undefined)],
      ]),
    )
    expect(values).toEqual(VALUES)
    expect(errors).toContain('a bug')
    expect(errors.join()).toContain('another producer with the same transactionalId has started')
  })

  test.skipIf(cluster === null)('has every record exactly once when a broker is killed', async () => {
    const nodes = cluster as NonNullable<typeof cluster>
    const { values } = await copied(
      new Map([
        [250, () => nodes.kill(1)],
        [1_000, () => nodes.start(1)],
        [1_300, () => nodes.kill(2)],
        [1_800, () => nodes.start(2)],
      ]),
    )
    expect(values).toEqual(VALUES)
  })
})

test('the example in the manual writes an invoice for each order', async () => {
  const [orders, invoices] = [await newTopic(1), await newTopic(1)]
  await client.producer({ value: json() }).sendAll([1, 2].map((id) => ({ topic: orders, key: 'k', value: { id } })))
  const own = createClient(connection)
  const invoiceFor = ({ id }: { readonly id: number }): unknown => ({ order: id })
  const texts = { orders, invoices, billing: newName(), 'billing-1': newName() }
  const running = runSnippet('develop/transactions', 'Process records exactly once', {
    scope: { client: own, json, invoiceFor },
    texts,
  })
  await expect.poll(() => read(invoices)).toEqual(['{"order":1}', '{"order":2}'])
  await own.close()
  await running
})
