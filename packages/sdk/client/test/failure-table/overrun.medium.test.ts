import { expect, test } from 'vitest'
import { type SimulatedCluster, simulate } from '../../../../verify/sim/src/index.ts'
import { decide } from '../../src/failure-scope.ts'
import { Host } from './host.ts'
import { CELLS, runCells } from './table.ts'

test('a handler that uses up its own deadline is at fault, unlike one whose deadline an outage uses up', async () => {
  const cells = CELLS.filter(({ failure, interruption }) => failure.includes('deadline') && interruption === 'none')
  expect(await runCells(cells, 0)).toEqual([])
})

test.each([
  ['its function', 'transactionTimeoutMs', 'retry'],
  ['its function', 'signal', 'retry'],
  ['an outage', 'transactionTimeoutMs', 'wait'],
  ['an outage', 'signal', 'wait'],
])('if %s makes a transaction outlast its %s, the record must %s', async (cause, limit, expected) => {
  let action = ''
  const workload = async (cluster: SimulatedCluster): Promise<void> => {
    await cluster.createTopic('invoices')
    const host = new Host(cluster, 'billing')
    const producer = host.client.producer({ transactionalId: 'billing', transactionTimeoutMs: 5_000 })
    await producer.transaction(() => undefined)
    host.process.after(30_000, () => host.heal())
    const running = producer.transaction(
      async (transaction) => {
        await transaction.send({ topic: 'invoices', value: 'first' })
        if (cause === 'an outage') host.cut()
        else await host.process.sleep(30_000)
        await transaction.send({ topic: 'invoices', value: 'second' })
      },
      limit === 'signal' ? { signal: host.timeout(3_000) } : {},
    )
    await running.catch((error: unknown) => ({ action } = decide(error, 1, { attempts: 2, exhausted: 'dead letter' })))
    host.process.kill()
  }
  const { violation } = await simulate({ seed: 1, nodes: 1, faults: false, workload })
  expect({ violation, action }).toEqual({ violation: null, action: expected })
})
