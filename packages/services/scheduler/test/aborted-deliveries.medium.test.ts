import { text } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'

const READERS = {
  consumer: ({ client }: TestCluster) =>
    client.consumer({ group: 'g', topics: ['mail'], committedOnly: false, value: text }),
  queue: ({ client }: TestCluster) => client.queue({ group: 'q', topics: ['mail'], committedOnly: false, value: text }),
}

test.each(['consumer', 'queue'] as const)(
  'a %s of uncommitted records gets those of applications, but only the committed deliveries',
  async (kind) => {
    await using cluster = await createTestCluster({ topics: { mail: { partitions: 1 } } })
    const seen: unknown[] = []
    await using reader = READERS[kind](cluster)
    void reader.run({}, ({ value }) => void seen.push(value))
    const write = (transactionalId: string, value: string, end: () => Promise<unknown>) =>
      cluster.client.producer({ transactionalId }).transaction(async (transaction) => {
        await transaction.send({ topic: 'mail', value })
        await end()
      })
    const crash = () => Promise.reject(new Error('crash'))

    const application = write('shop', 'open', () =>
      expect
        .poll(() => seen, { timeout: 20_000 })
        .toEqual(['open'])
        .then(crash),
    )
    await expect(application).rejects.toThrow('crash')
    const aborted = write('__scheduled.mail', 'reminder', async () => {
      await cluster.send('mail', [{ value: 'behind' }])
      await new Promise((resolve) => setTimeout(resolve, 500))
      expect(seen).toEqual(['open'])
      await crash()
    })
    await expect(aborted).rejects.toThrow('crash')
    await write('shop', 'pending', async () => {
      await write('__scheduled.mail', 'reminder', () => Promise.resolve())
      await expect.poll(() => seen, { timeout: 20_000 }).toEqual(['open', 'behind', 'pending', 'reminder'])
    })
  },
)
