import { expect, test } from 'vitest'
import { type SimulatedCluster, simulate } from '../../../../verify/sim/src/index.ts'
import { decide } from '../../src/failure-scope.ts'
import { Host } from './host.ts'
import { CELLS, runCells } from './table.ts'

const RECORD = { topic: 'invoices', value: 'valid' }

/** Returns what follows if a handler fails in its last attempt. */
async function actionAfter(handler: (host: Host) => Promise<unknown>): Promise<string> {
  let action = ''
  const workload = async (cluster: SimulatedCluster): Promise<void> => {
    await cluster.createTopic(RECORD.topic)
    const host = new Host(cluster, 'billing')
    host.process.after(30_000, () => host.heal())
    await handler(host).catch((error: unknown) => {
      action = decide(error, 1, { attempts: 1, exhausted: 'dead letter' }).action
    })
    host.process.kill()
  }
  expect((await simulate({ seed: 1, nodes: 1, faults: false, workload })).violation).toBeNull()
  return action
}

test.each([
  ['wait', false],
  ['dead letter', true],
])('a deadline that passes before the send means %s (the handler checks it: %s)', async (expected, isChecked) => {
  const action = await actionAfter(async (host) => {
    const signal = host.timeout(100)
    await host.process.sleep(200)
    if (isChecked) signal.throwIfAborted()
    await host.client.producer().send(RECORD, { signal })
  })
  expect(action).toBe(expected)
})

test.each([
  ['a slow database', 'transactionTimeoutMs'],
  ['a slow database', 'signal'],
  ['an outage', 'transactionTimeoutMs'],
  ['an outage', 'signal'],
  ['an outage after long work', 'signal'],
  ['an outage that blocks another producer', 'signal'],
])('if %s makes a transaction outlast its %s, the record waits', async (cause, limit) => {
  const action = await actionAfter(async (host) => {
    const producer = host.client.producer({ transactionalId: 'billing', transactionTimeoutMs: 5_000 })
    await producer.transaction(() => undefined)
    await producer.transaction(
      async (transaction) => {
        await transaction.send(RECORD)
        if (cause.includes('long work')) await host.process.sleep(2_000)
        if (cause.includes('outage')) host.cut()
        else await host.process.sleep(30_000)
        await (cause.includes('another') ? host.client.producer() : transaction).send(RECORD)
      },
      limit === 'signal' ? { signal: host.timeout(3_000) } : {},
    )
  })
  expect(action).toBe('wait')
})

test('every way to consume gives a record up for a deadline only if the handler throws it', async () => {
  const cells = CELLS.filter(({ failure, interruption }) => failure.includes('deadline') && interruption === 'none')
  expect(await runCells(cells, 0)).toEqual([])
})
