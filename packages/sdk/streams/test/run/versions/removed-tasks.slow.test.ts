import { type App, streams } from '@millrace/streams'
import { expect, it } from 'vitest'
import { start } from '../partitions/counting.ts'
import { startCluster } from '../workers.ts'

function copying(...inputs: string[]): App {
  const app = streams('app')
  for (const input of inputs) app.stream(input).to('out')
  return app
}

it('aborts the transaction that a removed task has left open, and no other', async () => {
  await using cluster = await startCluster({ topics: { events: {}, notes: {}, out: {} } })
  await (await start(cluster, copying('events', 'notes'))).close()
  const end = Promise.withResolvers<void>()
  const others = ['app-notes-eu-0', 'web-notes-0']
  const outcomes = Promise.allSettled(
    ['app-notes-0', ...others].map((transactionalId) =>
      cluster.client.producer({ transactionalId, transactionTimeoutMs: 600_000 }).transaction(async (transaction) => {
        await transaction.send({ topic: 'out', value: transactionalId })
        await end.promise
      }),
    ),
  )
  const open = async (): Promise<string[]> =>
    (await cluster.client.admin.transactions.list({ states: ['Ongoing'] })).map((own) => own.transactionalId)
  await expect.poll(open).toHaveLength(3)
  await using _ = await start(cluster, copying('events'))
  await expect.poll(open).toEqual(others)
  end.resolve()
  expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled'])
})
